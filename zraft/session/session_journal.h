// SPDX-License-Identifier: Apache-2.0
//
// The sessions that the bookmarks of a DiskStateMachine leave out (bookmarks.h). They are in one of two files of the
// member, in pieces: first a whole table, then changes (SessionTable::encode_changes). Each piece begins at a multiple
// of 4096 bytes, so that a torn write damages no earlier one:
//
//   u64 length, the bytes, zeros
//
// A bookmark names a file, a size, and the checksum of that many bytes. These were durable before its commit. A crash
// may undo commits, so a file only grows, until no durable bookmark can name it any more. All functions block.
#pragma once

#include <cstdint>
#include <functional>

#include "zraft/session/session_table.h"

namespace zraft::session {

// Null functions: the member has no such files. `file` is 0 or 1.
struct JournalFiles {
  // Returns the first `size` bytes, or fewer. Errors: io, busy.
  std::function<Result<Bytes>(std::uint8_t file, std::uint64_t size)> read = nullptr;
  // Durable. With the offset 0, it replaces the file. Errors: no_space, io.
  std::function<Result<>(std::uint8_t file, std::uint64_t offset, BytesView bytes)> write = nullptr;
};

struct JournalEnd {
  std::uint8_t file = 0;
  std::uint64_t size = 0;
  std::uint32_t checksum = 0;
  raft::Index index;  // of the last entry that it contains
};

// Errors: corrupt (also if the file is missing or unreadable), unsupported, busy.
[[nodiscard]] Result<SessionTable> read_journal(const JournalFiles& files, const JournalEnd& end);
// Adds a piece, with which the journal reaches `index`. Returns the new end.
[[nodiscard]] Result<JournalEnd> append_to_journal(const JournalFiles& files, JournalEnd end, BytesView piece,
                                                   raft::Index index);

}  // namespace zraft::session
