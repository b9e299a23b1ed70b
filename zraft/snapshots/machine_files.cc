// SPDX-License-Identifier: Apache-2.0
//
// See machine_files.h.
#include "zraft/snapshots/machine_files.h"

#include <algorithm>
#include <optional>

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

constexpr std::size_t journal_note_size = 17;

struct JournalNote {
  std::uint8_t file = 0;
  std::uint64_t size = 0;
  std::uint32_t checksum = 0;
};

std::string note_path_of(raft::GroupId log) { return storage::join(snapshot_directory_of(log), "journal"); }

// Reads the note, a file that describes a valid prefix of the session journal (see write_noted_journal()). Returns
// nullopt if the note does not exist or is torn.
Result<std::optional<JournalNote>> read_journal_note(storage::Files& snapshot_files, raft::GroupId log) {
  const auto is_there = snapshot_files.exists(note_path_of(log));
  if (is_there && !*is_there) return std::nullopt;
  const auto opened = is_there ? snapshot_files.open(note_path_of(log), storage::OpenMode::read) : fail(is_there);
  const auto size = opened ? (*opened)->size() : fail(opened);
  if (size && *size != journal_note_size) return std::nullopt;
  const auto bytes = size ? (*opened)->read(0, journal_note_size) : fail(size);
  if (!bytes) return fail(bytes);
  Decoder from(*bytes);
  const JournalNote note{.file = from.u8(), .size = from.u64(), .checksum = from.u32()};
  const BytesView covered = BytesView(*bytes).substr(0, journal_note_size - sizeof(std::uint32_t));
  return from.u32() == crc32c(covered) ? std::optional(note) : std::nullopt;
}

Bytes bytes_of(const JournalNote& note) {
  Bytes bytes;
  Encoder to(bytes);
  to.u8(note.file);
  to.u64(note.size);
  to.u32(note.checksum);
  to.u32(crc32c(bytes));
  return bytes;
}

Result<> create_journal_note(storage::Files& snapshot_files, raft::GroupId log, const JournalNote& note) {
  const Result<> made = snapshot_files.make_directory(snapshot_directory_of(log));
  return made ? storage::replace_file(snapshot_files, note_path_of(log), bytes_of(note)) : made;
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
  const auto noted = read_journal_note(snapshot_files, log);
  if (!noted) return fail(noted);
  const bool goes_on = *noted && (*noted)->file == file && (*noted)->size == offset;
  if (Result<> gone = goes_on ? Result<>() : forget_journal_note(snapshot_files, log); !gone) return gone;
  const auto before = goes_on || offset == 0 ? Bytes() : read_journal_file(files, log, file, offset);
  if (!before) return fail(before);
  if (Result<> written = write_journal_file(files, log, file, offset, bytes); !written) return written;
  const JournalNote note{file, offset + bytes.size(), crc32c(bytes, goes_on ? (*noted)->checksum : crc32c(*before))};
  if (!goes_on) return create_journal_note(snapshot_files, log, note);
  // This write of the note needs no sync: if it is lost, the previous note still describes a valid prefix of the
  // journal.
  const auto opened = snapshot_files.open(note_path_of(log), storage::OpenMode::read_write);
  return opened ? (*opened)->write_now(0, bytes_of(note)) : fail(opened);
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
  return *note ? create_journal_note(snapshot_files, to, **note) : Result<>();
}

Result<bool> is_journal_intact(storage::Files& files, storage::Files& snapshot_files, raft::GroupId log) {
  const auto noted = read_journal_note(snapshot_files, log);
  if (!noted) return fail(noted);
  if (!*noted) return true;
  const JournalNote& note = **noted;
  const auto is_there = files.exists(journal_path_of(log, note.file));
  if (!is_there || !*is_there) return is_there;
  const auto bytes = read_journal_file(files, log, note.file, note.size);
  if (!bytes) return fail(bytes);
  return bytes->size() == note.size && crc32c(*bytes) == note.checksum;
}

std::uint64_t machine_bytes(storage::Files& files, raft::GroupId log) {
  return bytes_below(files, machine_directory_of(log), 0);
}

}  // namespace zraft::snapshots
