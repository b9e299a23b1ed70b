// SPDX-License-Identifier: Apache-2.0
//
// See object_store.h. In a directory, an object is written as NAME.zraft-tmp, synced, and renamed.
#include "zraft/archive/object_store.h"

#include <algorithm>
#include <string_view>
#include <utility>

namespace zraft::archive {
namespace {

constexpr std::string_view unfinished_suffix = ".zraft-tmp";
constexpr std::size_t read_ahead_bytes = std::size_t{8} << 20;

std::string folder_of(const std::string& name) { return name.contains('/') ? name.substr(0, name.rfind('/')) : ""; }
std::string path_in(const std::string& folder, const std::string& name) {
  return folder.empty() ? name : folder + "/" + name;
}

class NewFile final : public backup::Output {
 public:
  NewFile(storage::Files& files, std::string path, std::unique_ptr<storage::File> file)
      : files_(files), path_(std::move(path)), file_(std::move(file)) {}
  ~NewFile() override {
    if (std::exchange(file_, nullptr) != nullptr) static_cast<void>(files_.remove(temporary_));
  }
  NewFile(const NewFile&) = delete;
  NewFile& operator=(const NewFile&) = delete;
  NewFile(NewFile&&) = delete;
  NewFile& operator=(NewFile&&) = delete;

  Result<> append(BytesView bytes) override {
    return file_->write_now(std::exchange(size_, size_ + bytes.size()), bytes);
  }
  Result<> finish() override {
    Result<> done = file_->sync();
    if (done) done = files_.rename(temporary_, path_);
    if (!done) return done;
    file_.reset();
    return files_.sync_directory(folder_of(path_));
  }

 private:
  storage::Files& files_;
  const std::string path_;
  const std::string temporary_ = path_ + std::string(unfinished_suffix);
  std::unique_ptr<storage::File> file_;  // null once the file has its final name
  std::uint64_t size_ = 0;
};

class Directory final : public ObjectStore {
 public:
  Directory(storage::Files& files, std::string path) : files_(files), path_(std::move(path)) {}

  [[nodiscard]] std::string place_of(const std::string& name) const override {
    return name.empty() || path_.ends_with('/') ? path_ + name : path_ + "/" + name;
  }

  Result<> put(const std::string& name, BytesView bytes) override {
    const auto output = begin(name, bytes.size());
    const Result<> written = output ? (*output)->append(bytes) : fail(output);
    return written ? (*output)->finish() : written;
  }

  Result<std::unique_ptr<backup::Output>> begin(const std::string& name, std::uint64_t /*size*/) override {
    const std::string temporary = name + std::string(unfinished_suffix);
    Result<> ready = name.contains('/') ? files_.make_directory(folder_of(name)) : Result<>();
    if (ready) ready = remove(temporary);
    auto file = ready ? files_.open(temporary, storage::OpenMode::create) : fail(ready);
    if (!file) return fail(file);
    return std::make_unique<NewFile>(files_, name, std::move(*file));
  }

  Result<Bytes> get(const std::string& name, std::uint64_t offset, std::size_t length) override {
    const auto file = files_.open(name, storage::OpenMode::read);
    if (!file && is_missing(name)) return fail(Code::not_found, place_of(name) + " is missing");
    const Result<std::uint64_t> size = file ? (*file)->size() : fail(file);
    if (!size) return fail(size);
    return (*file)->read_once(offset, std::min<std::uint64_t>(length, *size - std::min(offset, *size)));
  }

  Result<std::vector<Listed>> list(const std::string& folder) override {
    const auto names = names_in(folder);
    if (!names) return fail(names);
    std::vector<Listed> listed;
    for (const std::string& name : *names) {
      if (name.ends_with(unfinished_suffix)) continue;
      const std::string path = path_in(folder, name);
      const auto type = files_.type_of(path);
      if (!type) return fail(type);
      if (type->kind == storage::FileType::Kind::directory) listed.push_back({.name = name, .is_folder = true});
      if (type->kind != storage::FileType::Kind::file) continue;
      listed.push_back({.name = name, .size = files_.size_of(path).value_or(0)});
    }
    return listed;
  }

  Result<> remove(const std::string& name) override {
    Result<> removed = files_.remove(name);
    if (removed || is_missing(name)) return {};
    const auto others = files_.list(name);
    return others && !others->empty() ? Result<>() : removed;  // a folder that still holds other files stays
  }

  Result<> remove_unfinished(const std::string& folder, const Chooser& is_abandoned) override {
    const auto names = names_in(folder);
    if (!names) return fail(names);
    for (const std::string& name : *names) {
      if (!name.ends_with(unfinished_suffix)) continue;
      if (!is_abandoned(name.substr(0, name.size() - unfinished_suffix.size()))) continue;
      if (Result<> removed = remove(path_in(folder, name)); !removed) return removed;
    }
    return {};
  }

 private:
  [[nodiscard]] bool is_missing(const std::string& name) { return !files_.exists(name).value_or(true); }
  [[nodiscard]] Result<std::vector<std::string>> names_in(const std::string& folder) {
    auto names = files_.list(folder);
    return !names && is_missing(folder) ? std::vector<std::string>() : std::move(names);
  }

  storage::Files& files_;
  const std::string path_;
};

}  // namespace

std::unique_ptr<ObjectStore> directory_store(storage::Files& files, std::string path) {
  return std::make_unique<Directory>(files, std::move(path));
}

backup::BackupReader::Read reader_of(ObjectStore& store, std::string name) {
  return [&store, name = std::move(name), start = std::uint64_t{0}, ahead = Bytes()](
             std::uint64_t offset, std::size_t length) mutable -> Result<Bytes> {
    if (offset < start || offset + length > start + ahead.size()) {
      // Read only 4 KiB ahead at offset 0, because some callers need only the header.
      Result<Bytes> read = store.get(name, offset, std::max(length, std::min(read_ahead_bytes, (offset + 1) << 12U)));
      if (!read) return read;
      start = offset;
      ahead = std::move(*read);
    }
    return ahead.substr(offset - start, length);
  };
}

Result<> download(ObjectStore& store, const std::string& name, storage::Files& files, const std::string& path) {
  const auto file = files.open(path, storage::OpenMode::create);
  if (!file) return fail(file);
  for (std::uint64_t offset = 0;; offset += read_ahead_bytes) {
    const Result<Bytes> piece = store.get(name, offset, read_ahead_bytes);
    const Result<> written = piece ? (*file)->write_now(offset, *piece) : fail(piece);
    if (!written || piece->size() < read_ahead_bytes) return written;
  }
}

}  // namespace zraft::archive
