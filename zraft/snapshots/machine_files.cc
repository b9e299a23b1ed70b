// SPDX-License-Identifier: Apache-2.0
//
// See machine_files.h.
#include "zraft/snapshots/machine_files.h"

#include <algorithm>

#include "zraft/snapshots/machine_mark.h"
#include "zraft/storage/directory.h"

namespace zraft::snapshots {
namespace {

constexpr int measured_depth = 4;

std::string journal_path_of(raft::GroupId log, std::uint8_t file) {
  return storage::join(journal_directory_of(log), std::to_string(file));
}

// NOLINTNEXTLINE(misc-no-recursion): measured_depth
std::uint64_t bytes_below(storage::Files& files, const std::string& path, int depth) {
  const storage::FileType type = files.type_of(path).value_or(storage::FileType{});
  if (type.is_link && depth > 0) return 0;
  if (type.kind == storage::FileType::Kind::file) return files.size_of(path).value_or(0);
  const auto names = files.list(path);
  if (!names) return 0;
  std::uint64_t bytes = 0;
  for (const std::string& name : *names) {
    if (depth < measured_depth) bytes += bytes_below(files, storage::join(path, name), depth + 1);
  }
  return bytes;
}

}  // namespace

std::string journal_directory_of(raft::GroupId log) {
  return storage::join(journals_directory, storage::hex(log.value));
}

bool is_name_of_journal(const std::string& name) {
  const std::size_t digits = std::min(name.find_first_not_of("0123456789"), name.size());
  return digits > 0 && digits <= 3 && (digits == name.size() || name.substr(digits) == ".tmp");
}

Result<Bytes> read_journal_file(storage::Files& files, raft::GroupId log, std::uint8_t file, std::uint64_t size) {
  const auto opened = files.open(journal_path_of(log, file), storage::OpenMode::read);
  if (!opened) return fail(opened);
  const Result<std::uint64_t> there = (*opened)->size();
  if (!there) return fail(there);
  return (*opened)->read(0, std::min(size, *there));
}

Result<> write_journal_file(storage::Files& files, raft::GroupId log, std::uint8_t file, std::uint64_t offset,
                            BytesView bytes) {
  if (offset == 0) {
    const Result<> made = files.make_directory(journal_directory_of(log));
    return made ? storage::replace_file(files, journal_path_of(log, file), bytes) : made;
  }
  const auto opened = files.open(journal_path_of(log, file), storage::OpenMode::read_write);
  if (!opened) return fail(opened);
  const Result<> written = (*opened)->write_now(offset, bytes);
  return written ? (*opened)->sync() : written;
}

std::uint64_t machine_bytes(storage::Files& files, raft::GroupId log) {
  return bytes_below(files, machine_directory_of(log), 0);
}

}  // namespace zraft::snapshots
