// SPDX-License-Identifier: Apache-2.0
//
// What zraft does with the data directory for a member with a DiskStateMachine: it measures the files of the machine,
// and keeps the journal of its sessions (session/session_journal.h) in a directory beside them. All functions block.
#pragma once

#include <cstdint>
#include <string>

#include "zraft/raft/numbers.h"
#include "zraft/storage/file.h"

namespace zraft::snapshots {

// Each member has one directory in it, named after its log, once it needs one.
constexpr const char* journals_directory = "sessions";
[[nodiscard]] std::string journal_directory_of(raft::GroupId log);
// Whether the name is that of a file of the journal, or of its temporary file.
[[nodiscard]] bool is_name_of_journal(const std::string& name);

// See session::JournalFiles.
[[nodiscard]] Result<Bytes> read_journal_file(storage::Files& files, raft::GroupId log, std::uint8_t file,
                                              std::uint64_t size);
[[nodiscard]] Result<> write_journal_file(storage::Files& files, raft::GroupId log, std::uint8_t file,
                                          std::uint64_t offset, BytesView bytes);

// Only the bookmark in the state machine says how much of the journal it needs, and a recovery cannot read that. So the
// file `journal` beside the member's snapshots notes a beginning of the journal, which after a crash may lack the last
// pieces: u8 file, u64 size, u32 checksum of that many bytes, u32 checksum of the note. This is write_journal_file()
// with that note.
[[nodiscard]] Result<> write_noted_journal(storage::Files& files, storage::Files& snapshot_files, raft::GroupId log,
                                           std::uint8_t file, std::uint64_t offset, BytesView bytes);
[[nodiscard]] Result<> forget_journal_note(storage::Files& snapshot_files, raft::GroupId log);
[[nodiscard]] Result<> copy_journal_note(storage::Files& snapshot_files, raft::GroupId from, raft::GroupId to);
// False if the noted bytes are missing or damaged. Errors: io.
[[nodiscard]] Result<bool> is_journal_intact(storage::Files& files, storage::Files& snapshot_files, raft::GroupId log);

// The size of the files of the machine, as far as they can be seen. Symbolic links in its directory do not count.
[[nodiscard]] std::uint64_t machine_bytes(storage::Files& files, raft::GroupId log);

}  // namespace zraft::snapshots
