// SPDX-License-Identifier: Apache-2.0
//
// Reads the files of a snapshot for a state machine. Returns only data whose checksum was verified (I41).
#include <algorithm>
#include <utility>

#include "zraft/node/snapshots.h"
#include "zraft/storage/directory.h"
#include "zraft/storage/snapshot_files.h"
#include "zraft/storage/snapshot_paths.h"
#include "zraft/storage/snapshot_store.h"

namespace zraft::storage {
namespace {

// The files that the session layer adds to those of the state machine.
bool is_of_zraft(const std::string& path) { return path == "zraft.sessions" || path == node::bookmark_file; }

class Reader final : public node::SnapshotReader {
 public:
  Reader(Files& files, std::string path, SnapshotManifest manifest, Cancelled is_cancelled, SnapshotPaths paths)
      : files_(files),
        path_(std::move(path)),
        manifest_(std::move(manifest)),
        is_cancelled_(std::move(is_cancelled)),
        paths_(std::move(paths)) {}
  // After a crash, the next start removes the tree.
  ~Reader() override {
    if (!tree_.empty()) static_cast<void>(remove_tree(files_, tree_));
  }
  Reader(const Reader&) = delete;
  Reader& operator=(const Reader&) = delete;

  // Errors: corrupt, io.
  Result<> read_paths() {
    if (!paths_.contains(paths_file)) return {};
    const auto bytes = read(paths_file, 0, SIZE_MAX);
    if (!bytes) return fail(bytes);
    auto paths = original_paths(std::move(paths_), *bytes);
    if (!paths) return fail(paths.error().code, path_ + ": " + paths.error().text);
    paths_ = std::move(*paths);
    return {};
  }

  [[nodiscard]] std::vector<std::string> files() const override {
    std::vector<std::string> names;
    for (const auto& [path, file] : paths_) {
      if (file) names.push_back(path);
    }
    return names;
  }

  Result<std::uint64_t> size(const std::string& name) override {
    auto file = find(name);
    if (!file) return fail(file);
    return (*file)->size;
  }

  Result<Bytes> read(const std::string& name, std::uint64_t offset, std::size_t length) override {
    if (is_cancelled_ && is_cancelled_()) return fail(Code::stopped, "this member stops, and needs no state");
    auto file = find(name);
    if (!file) return fail(file);
    Bytes bytes;
    if (offset >= (*file)->size) return bytes;
    length = static_cast<std::size_t>(std::min<std::uint64_t>(length, (*file)->size - offset));
    bytes.reserve(length);
    while (bytes.size() < length) {
      const std::uint64_t at = offset + bytes.size();
      if (auto loaded = load(**file, at / snapshot_chunk_size); !loaded) return fail(loaded);
      bytes.append(BytesView(chunk_).substr(at % snapshot_chunk_size, length - bytes.size()));
    }
    return bytes;
  }

  Result<std::string> directory() override {
    if (auto known = files_.system_path(path_); !known) return known;
    const auto go_on = [this](std::size_t) { return !is_cancelled_ || !is_cancelled_(); };
    if (auto right = verify_files(files_, path_, manifest_, go_on); !right) return fail(right);
    if (auto linked = link_tree(); !linked) return fail(linked);
    return files_.system_path(tree_);
  }

  Result<std::shared_ptr<const node::OpenPart>> open_part(const std::string& name) override {
    auto file = find(name);
    if (!file) return fail(file);
    return open_part_of_snapshot(files_, join(path_, (*file)->name), (*file)->size);
  }

  void in_parallel(std::size_t count, const Job& job) override {
    files_.in_parallel(count, [&](std::size_t number) {
      Reader own(files_, path_, manifest_, is_cancelled_, paths_);
      job(number, own);
    });
  }

 private:
  // Makes a directory beside the snapshot that has only the files of the state machine, with their paths.
  Result<> link_tree() {
    const std::string beside = path_.substr(0, path_.rfind('/') + 1);
    tree_ = beside + snapshot_name(tree_prefix, manifest_.meta.last);
    if (auto removed = remove_tree(files_, tree_); !removed) return removed;
    if (auto made = files_.make_directory(tree_); !made) return made;
    for (const auto& [path, file] : paths_) {
      if (is_of_zraft(path)) continue;
      const std::string to = join(tree_, path);
      if (auto made = files_.make_directory(to.substr(0, to.rfind('/'))); !made) return made;
      if (!file) continue;
      const SnapshotFile& about = manifest_.files[*file];
      const std::string from = join(path_, about.name);
      if (files_.link(from, to)) continue;  // not every file system has hard links
      if (auto copied = copy_file_of_snapshot(files_, from, to, about); !copied) return copied;
    }
    return {};
  }

  Result<const SnapshotFile*> find(const std::string& name) const {
    const auto at = paths_.find(name);
    if (at != paths_.end() && at->second) return &manifest_.files[*at->second];
    return fail(Code::not_found, path_ + ": the snapshot has no file `" + name + "`");
  }

  // Loads the chunk into chunk_. State machines read files from start to end, so one open file and one chunk are
  // enough.
  Result<> load(const SnapshotFile& file, std::uint64_t chunk) {
    if (loaded_ == std::pair(&file, chunk)) return {};
    loaded_.first = nullptr;
    const std::string path = join(path_, file.name);
    if (opened_ != &file) {
      auto opened = open_file_of_snapshot(files_, path, file.size);
      if (!opened) return fail(opened);
      file_ = std::move(*opened);
      opened_ = &file;
    }
    auto bytes = read_chunk(*file_, path, file, chunk, Reading::once);
    if (!bytes) return fail(bytes);
    chunk_ = std::move(*bytes);
    loaded_ = {&file, chunk};
    return {};
  }

  Files& files_;
  const std::string path_;
  const SnapshotManifest manifest_;
  const Cancelled is_cancelled_;
  SnapshotPaths paths_;
  std::string tree_;  // empty: there is none
  std::unique_ptr<File> file_;
  const SnapshotFile* opened_ = nullptr;  // the file that file_ refers to
  Bytes chunk_;
  std::pair<const SnapshotFile*, std::uint64_t> loaded_;  // the chunk in chunk_; null: none
};

}  // namespace

Result<std::unique_ptr<node::SnapshotReader>> open_snapshot(Files& files, const std::string& directory,
                                                            raft::Position position, Cancelled is_cancelled) {
  const std::string path = join(directory, snapshot_name(complete_prefix, position));
  auto present = files.exists(path);
  if (!present) return fail(present);
  if (!*present) return fail(Code::not_found, path + ": the snapshot does not exist");
  auto manifest = read_complete(files, path, position);
  if (!manifest) return fail(manifest);
  SnapshotPaths paths = stored_paths(*manifest);
  auto reader = std::make_unique<Reader>(files, path, std::move(*manifest), std::move(is_cancelled), std::move(paths));
  if (auto read = reader->read_paths(); !read) return fail(read);
  return reader;
}

}  // namespace zraft::storage
