// SPDX-License-Identifier: Apache-2.0
//
// File operations for a member with a DiskStateMachine: measures the size of the machine's files, and stores the
// journal of its sessions (session/session_journal.h) in a directory beside them. All functions block.
#pragma once

#include <cstdint>
#include <string>

#include "zraft/raft/numbers.h"
#include "zraft/storage/file.h"

namespace zraft::snapshots {

// The directory for session journals. A member gets a subdirectory, named after its log id, when it first needs one.
constexpr const char* journals_directory = "sessions";
[[nodiscard]] std::string journal_directory_of(raft::GroupId log);
// True if `name` is that of a journal file, or of its temporary file.
[[nodiscard]] bool is_name_of_journal(const std::string& name);

// These implement session::JournalFiles. A read returns the first `size` bytes, or fewer. A write is durable, and
// replaces the file if `offset` is 0.
[[nodiscard]] Result<Bytes> read_journal_file(storage::Files& files, raft::GroupId log, std::uint8_t file,
                                              std::uint64_t size);
[[nodiscard]] Result<> write_journal_file(storage::Files& files, raft::GroupId log, std::uint8_t file,
                                          std::uint64_t offset, BytesView bytes);

// Like write_journal_file(), but also updates the note, a file named `journal` beside the member's snapshots. The note
// holds the size and checksum of a prefix of the journal; after a crash, that prefix may omit the last writes. A
// recovery checks the journal against the note, because it cannot read the state machine's bookmark, which alone says
// how much of the journal is needed.
// Layout of the note: u8 file, u64 size, u32 checksum of that many bytes, u32 checksum of the note.
[[nodiscard]] Result<> write_noted_journal(storage::Files& files, storage::Files& snapshot_files, raft::GroupId log,
                                           std::uint8_t file, std::uint64_t offset, BytesView bytes);
[[nodiscard]] Result<> forget_journal_note(storage::Files& snapshot_files, raft::GroupId log);
[[nodiscard]] Result<> copy_journal_note(storage::Files& snapshot_files, raft::GroupId from, raft::GroupId to);
// Checks the session journal against the size and checksum that write_noted_journal() has recorded. False if that part
// of the journal is missing or damaged. Errors: io.
[[nodiscard]] Result<bool> is_journal_intact(storage::Files& files, storage::Files& snapshot_files, raft::GroupId log);

// The total size of the state machine's files. Skips unreadable entries, and symbolic links within its directory.
[[nodiscard]] std::uint64_t machine_bytes(storage::Files& files, raft::GroupId log);

}  // namespace zraft::snapshots
