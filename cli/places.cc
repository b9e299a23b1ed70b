// SPDX-License-Identifier: Apache-2.0
//
// See places.h.
#include "cli/places.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <utility>

#include "cli/printing.h"
#include "zraft/archive/format.h"
#include "zraft/storage/real_files.h"

namespace zraft::cli {

Result<Folder> open_folder(const Command& command, const std::string& place, const LogSink& log) {
  if (is_url(place)) {
    const LogSink plain = [](LogLevel, std::string_view text) { print_problem("zraft: " + std::string(text) + "\n"); };
    auto bucket = open_bucket(place, command.timeout * 2, log == nullptr ? plain : log);
    if (!bucket) return fail(bucket);
    return Folder{.loop = nullptr, .files = nullptr, .store = std::move(*bucket)};
  }
  if (std::error_code error; !std::filesystem::is_directory(place, error)) {
    return fail(Code::not_found, place + ": there is no such directory");
  }
  auto loop = net::EventLoop::open();
  auto files = loop ? storage::RealFiles::look_at(**loop, place) : fail(loop);
  if (!files) return fail(files);
  auto store = archive::directory_store(**files, place);
  return Folder{.loop = std::move(*loop), .files = std::move(*files), .store = std::move(store)};
}

Result<Object> open_object(const Command& command, const std::string& place) {
  const std::size_t slash = place.rfind('/');
  const std::string folder = slash == std::string::npos ? "." : place.substr(0, slash + 1);
  const std::string name = slash == std::string::npos ? place : place.substr(slash + 1);
  if (name.empty() || name == "." || name == ".." || folder.ends_with("://")) {
    return fail(Code::bad_request, place + " is not the name of a file");
  }
  auto opened = open_folder(command, folder);
  if (!opened) return fail(opened);
  return Object{.folder = std::move(*opened), .name = name};
}

Result<> Object::check_absent() const {
  const Result<Bytes> start = store().get(name, 0, 1);
  if (!start) return start.error().code == Code::not_found ? Result<>() : fail(start);
  return fail(Code::already_present,
              store().place_of(name) + " exists already; choose another name, or remove it first");
}

// If listing the folder `place` is denied, this function still checks whether `place` is a single backup, because the
// credentials may allow reading but not listing.
Result<bool> is_archive(const Command& command, const std::string& place) {
  if (std::error_code error; !is_url(place)) return place != "-" && std::filesystem::is_directory(place, error);
  const auto folder = open_folder(command, place);
  const auto listed = folder ? folder->store->list("") : fail(folder);
  if (listed && !listed->empty()) return true;
  if (!listed && (!folder || listed.error().code != Code::denied)) return fail(listed);
  const Result<Object> object = open_object(command, place);
  const Result<> absent = object ? object->check_absent() : Result<>();
  if (!absent && absent.error().code == Code::already_present) return false;
  if (!listed) return fail(listed);
  return absent ? fail(Code::not_found, place + ": the bucket has no such backup or archive") : fail(absent);
}

Result<> upload(const std::string& file, const Object& to) {
  std::error_code error;
  std::ifstream from(file, std::ios::binary);
  const auto output = to.store().begin(to.name, std::filesystem::file_size(file, error));
  if (!output) return fail(output);
  std::string part(std::size_t{1} << 20, '\0');
  while (from.read(part.data(), static_cast<std::streamsize>(part.size())) || from.gcount() > 0) {
    const BytesView bytes(part.data(), static_cast<std::size_t>(from.gcount()));
    if (Result<> sent = (*output)->append(bytes); !sent) return sent;
  }
  if (!from.eof()) return fail(Code::io, "cannot read " + file + " again");
  const Result<> absent = to.check_absent();
  return absent ? (*output)->finish() : absent;
}

Result<> download(const Command& command, const std::string& url, const std::string& file) {
  const Result<Object> from = open_object(command, url);
  const Result<Object> to = from ? open_object(command, file) : fail(from);
  return to ? archive::download(from->store(), from->name, *to->folder.files, to->name) : fail(to);
}

Result<backup::Backup> describe_backup_at(const Command& command, const std::string& place) {
  if (!is_url(place)) return backup::describe_backup(place);
  const Result<Object> object = open_object(command, place);
  const auto header =
      object ? backup::read_backup_header(archive::reader_of(object->store(), object->name)) : fail(object);
  if (!header) return fail(header);
  return backup::summary_of(*header, place, 0);
}

Result<std::vector<std::string>> files_in(const Command& command, const std::string& place) {
  std::vector<std::string> names;
  if (!is_url(place)) {
    std::error_code error;
    for (const auto& entry : std::filesystem::directory_iterator(place, error)) {
      if (std::filesystem::is_regular_file(entry.symlink_status(error))) names.push_back(entry.path().filename());
    }
    return names;
  }
  const Result<Folder> folder = open_folder(command, place);
  const auto listed = folder ? folder->store->list("") : fail(folder);
  if (!listed) return fail(listed);
  for (const archive::ObjectStore::Listed& one : *listed) {
    if (!one.is_folder) names.push_back(one.name);
  }
  return names;
}

Result<> remove_file(const Command& command, const std::string& place) {
  const Result<Object> object = open_object(command, place);
  return object ? object->store().remove(object->name) : fail(object);
}

}  // namespace zraft::cli
