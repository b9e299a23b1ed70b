// SPDX-License-Identifier: Apache-2.0
//
// See machine_files.h.
#include "zraft/snapshots/machine_files.h"

#include <algorithm>

#include "zraft/base/checksum.h"
#include "zraft/base/codec.h"
#include "zraft/snapshots/machine_mark.h"
#include "zraft/snapshots/peer_snapshots.h"
#include "zraft/storage/directory.h"
#include "zraft/storage/snapshot_files.h"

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

constexpr std::size_t journal_note_size = 13;

std::string note_path_of(raft::GroupId log) { return storage::join(snapshot_directory_of(log), "journal"); }

// Empty: there is none.
Result<Bytes> read_journal_note(storage::Files& snapshot_files, raft::GroupId log) {
  const auto is_there = snapshot_files.exists(note_path_of(log));
  if (!is_there) return fail(is_there);
  return *is_there ? storage::read_file(snapshot_files, note_path_of(log), journal_note_size) : Bytes();
}

Result<> write_journal_note(storage::Files& snapshot_files, raft::GroupId log, BytesView note) {
  const Result<> made = snapshot_files.make_directory(snapshot_directory_of(log));
  return made ? storage::replace_file(snapshot_files, note_path_of(log), note) : made;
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

Result<> write_noted_journal(storage::Files& files, storage::Files& snapshot_files, raft::GroupId log,
                             std::uint8_t file, std::uint64_t offset, BytesView bytes) {
  if (offset != 0) return write_journal_file(files, log, file, offset, bytes);
  if (Result<> gone = forget_journal_note(snapshot_files, log); !gone) return gone;
  if (Result<> written = write_journal_file(files, log, file, offset, bytes); !written) return written;
  Bytes note;
  Encoder to(note);
  to.u8(file);
  to.u64(bytes.size());
  to.u32(crc32c(bytes));
  return write_journal_note(snapshot_files, log, note);
}

Result<> forget_journal_note(storage::Files& snapshot_files, raft::GroupId log) {
  const auto is_there = snapshot_files.exists(note_path_of(log));
  if (!is_there) return fail(is_there);
  if (!*is_there) return {};
  const Result<> removed = snapshot_files.remove(note_path_of(log));
  return removed ? snapshot_files.sync_directory(snapshot_directory_of(log)) : removed;
}

Result<> copy_journal_note(storage::Files& snapshot_files, raft::GroupId from, raft::GroupId to) {
  const auto note = read_journal_note(snapshot_files, from);
  if (!note) return fail(note);
  return note->empty() ? Result<>() : write_journal_note(snapshot_files, to, *note);
}

Result<bool> is_journal_intact(storage::Files& files, storage::Files& snapshot_files, raft::GroupId log) {
  const auto note = read_journal_note(snapshot_files, log);
  if (!note) return fail(note);
  if (note->empty()) return true;
  Decoder from(*note);
  const std::uint8_t file = from.u8();
  const std::uint64_t size = from.u64();
  const auto is_there = files.exists(journal_path_of(log, file));
  if (!is_there || !*is_there) return is_there;
  const auto piece = read_journal_file(files, log, file, size);
  if (!piece) return fail(piece);
  return piece->size() == size && crc32c(*piece) == from.u32();
}

std::uint64_t machine_bytes(storage::Files& files, raft::GroupId log) {
  return bytes_below(files, machine_directory_of(log), 0);
}

}  // namespace zraft::snapshots
