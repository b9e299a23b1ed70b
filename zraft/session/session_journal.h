// SPDX-License-Identifier: Apache-2.0
//
// The journal holds the sessions that the bookmarks of a DiskStateMachine leave out (bookmarks.h). It is one of two
// alternating files of the member, and consists of pieces: first a whole session table, then changes
// (SessionTable::encode_changes). Each piece begins at a multiple of 4096 bytes, so that a torn write damages no
// earlier piece:
//
//   u64 length, the bytes, zeros
//
// A bookmark names a file, a size, and the checksum of that many bytes. These bytes are durable before the bookmark is
// committed. A crash may undo commits, so a file is only appended to until no durable bookmark can name it any more.
// All functions block.
#pragma once

#include <cstdint>
#include <functional>

#include "zraft/session/session_table.h"

namespace zraft::session {

// Access to the two journal files, where `file` is 0 or 1. The functions are null if the member has no journal files.
struct JournalFiles {
  // Returns the first `size` bytes, or fewer. Errors: io, busy.
  std::function<Result<Bytes>(std::uint8_t file, std::uint64_t size)> read = nullptr;
  // Writes the bytes durably. A write at offset 0 replaces the whole file. Errors: no_space, io.
  std::function<Result<>(std::uint8_t file, std::uint64_t offset, BytesView bytes)> write = nullptr;
};

struct JournalEnd {
  std::uint8_t file = 0;
  std::uint64_t size = 0;
  std::uint32_t checksum = 0;
  raft::Index index;  // the last log entry whose session changes the journal contains
};

// Rebuilds the session table from the journal up to `end`. Errors: corrupt (also if the file is missing or unreadable),
// unsupported, busy.
[[nodiscard]] Result<SessionTable> read_journal(const JournalFiles& files, const JournalEnd& end);
// Appends `piece`, which encodes a whole session table or the changes to one. The journal then covers the log up to
// `index`. Returns the new end of the journal.
[[nodiscard]] Result<JournalEnd> append_to_journal(const JournalFiles& files, JournalEnd end, BytesView piece,
                                                   raft::Index index);

}  // namespace zraft::session
