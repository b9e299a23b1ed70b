// SPDX-License-Identifier: Apache-2.0
//
// See bookmarks.h.
#include "zraft/session/bookmarks.h"

#include <algorithm>
#include <string>
#include <utility>

#include "zraft/base/checksum.h"
#include "zraft/base/codec.h"
#include "zraft/base/versions.h"
#include "zraft/node/snapshots.h"
#include "zraft/session/machine_files.h"

namespace zraft::session {
namespace {

constexpr BytesView bookmark_magic = "zraftbmk";
constexpr std::uint16_t bookmark_format = 1;
constexpr std::uint16_t format_with_journal = 2;
// Each commit stores the sessions again, as part of the state machine's bookmark. That gets expensive, so the sessions
// move to a journal file when both of these hold:
// - The sessions take at least `small_sessions_bytes`.
// - Since the last move, commits have stored `repeated_bytes_max` of session data in total. Storing that much costs
//   about as much as the sync after a write to the journal.
constexpr std::size_t small_sessions_bytes = std::size_t{16} << 10;
constexpr std::uint64_t repeated_bytes_max = std::uint64_t{256} << 10;
// The journal alternates between two files. It starts over in the other file when it reaches the larger of two sizes:
// `small_journal_bytes`, and `tables_in_journal` times the size of the session table.
constexpr std::uint64_t small_journal_bytes = std::uint64_t{16} << 20;
constexpr std::uint64_t tables_in_journal = 4;

template <class T>
std::unexpected<Error> failed_in(const char* function, const Result<T>& result) {
  return fail(result.error().code, std::string(function) + " of the state machine has failed: " + result.error().text);
}

// Encodes a bookmark, which the state machine stores with each commit. `sessions` is the encoded session table or, with
// a journal, the changes since the end of the journal.
Bytes bookmark_of(std::uint64_t owner, raft::Index index, const std::optional<JournalEnd>& journal,
                  BytesView sessions) {
  Bytes bytes;
  Encoder to(bytes);
  to.raw(bookmark_magic);
  to.u16(journal ? format_with_journal : bookmark_format);
  to.u64(owner);
  to.u64(index.value);
  if (journal) {
    to.u8(journal->file);
    to.u64(journal->size);
    to.u32(journal->checksum);
    to.u64(journal->index.value);
  }
  to.raw(sessions);
  to.u32(crc32c(bytes));
  return bytes;
}

}  // namespace

Bytes encode_bookmark(std::uint64_t owner, raft::Index index, const SessionTable& table) {
  return bookmark_of(owner, index, std::nullopt, table.encode());
}

Result<Bookmark> decode_bookmark(BytesView bytes) {
  const BytesView covered = bytes.substr(0, bytes.size() - std::min(bytes.size(), sizeof(std::uint32_t)));
  Decoder from(covered);
  const bool has_magic = from.raw(bookmark_magic.size()) == bookmark_magic;
  const std::uint16_t format = from.u16();
  const std::uint64_t owner = from.u64();
  const raft::Index index{from.u64()};
  if (!has_magic || from.failed() || Decoder(bytes.substr(covered.size())).u32() != crc32c(covered)) {
    return fail(Code::corrupt, "the bookmark has a wrong checksum");
  }
  if (format == format_with_journal) {
    const JournalEnd end{.file = from.u8(), .size = from.u64(), .checksum = from.u32(), .index = {from.u64()}};
    if (from.failed() || end.file > 1) return fail(Code::corrupt, "the bookmark is invalid");
    return Bookmark{owner, index, SessionTable(false), end, Bytes(from.rest())};
  }
  if (format != bookmark_format) {
    return fail(Code::unsupported, "the bookmark has version " + std::to_string(format) + ": run a newer build");
  }
  auto table = SessionTable::decode(from.rest(), false);
  if (!table) return fail(table);
  return Bookmark{.owner = owner, .index = index, .table = std::move(*table)};
}

Result<Stored> Bookmarks::load() {
  if (const Result<> opened = machine_.open(place_.place); !opened) return failed_in("open()", opened);
  if (place_.measure) disk_bytes_ = place_.measure();
  if (place_.is_restoring) return Stored{.doubt = "the restore of its state machine was interrupted"};
  Result<Bytes> bytes = machine_.bookmark();
  if (!bytes) return failed_in("bookmark()", bytes);
  if (bytes->empty() && place_.has_history) {
    return Stored{.doubt = "its state machine has files, but bookmark() finds no bookmark"};
  }
  if (bytes->empty()) {
    Stored stored{.is_new = true};
    if (const Result<> committed = end_batch({}, stored.table); !committed) return fail(committed);
    if (const Result<> synced = sync(); !synced) return fail(synced);
    return stored;
  }
  Result<Bookmark> bookmark = decode_bookmark(*bytes);
  if (!bookmark && bookmark.error().code != Code::corrupt) return fail(bookmark);
  if (!bookmark) return Stored{.doubt = breach("bookmark() returns other bytes than commit() has got")};
  // The stored state belongs to another member, so loading must fail. If it were only marked as untrusted
  // (Stored::doubt), a snapshot would be restored over that member's state.
  if (bookmark->owner != place_.owner && bookmark->index != raft::Index{}) {
    return fail(Code::wrong_owner,
                "open() of the state machine has opened the state of another member or group: keep each state in "
                "its own MachinePlace::directory. Nothing was changed");
  }
  if (const Result<> loaded = load_journal(*bookmark); !loaded) {
    return loaded.error().code == Code::corrupt ? Result<Stored>(Stored{.doubt = loaded.error().text}) : fail(loaded);
  }
  bookmark_ = std::move(*bytes);
  return Stored{.index = bookmark->index, .table = std::move(bookmark->table)};
}

Result<> Bookmarks::load_journal(Bookmark& bookmark) {
  if (!bookmark.journal) return {};
  Result<SessionTable> table = read_journal(place_.journal, *bookmark.journal);
  if (!table) return fail(table);
  table->begin_changes();
  if (Result<> applied = table->apply_changes(bookmark.changes); !applied) return applied;
  bookmark.table = std::move(*table);
  journal_ = bookmark.journal;
  return {};
}

// Moves the sessions from the state machine's bookmark to the journal file, if storing them with each commit has become
// too expensive. Called after a commit. A failed write to the journal is no error: the bookmarks just stay large.
Result<> Bookmarks::write_journal_if_due(raft::Index index, SessionTable& table, BytesView sessions) {
  const bool is_due = sessions.size() >= small_sessions_bytes && repeated_bytes_ >= repeated_bytes_max;
  repeated_bytes_ = is_due ? 0 : repeated_bytes_ + sessions.size();
  if (!is_due || table.version() < versions::v12 || place_.journal.write == nullptr) return {};
  const bool goes_on = journal_ && journal_->size < std::max(small_journal_bytes, table.memory() * tables_in_journal);
  // Sync the state machine before the journal starts over in its other file. Otherwise a crash could bring back an old
  // commit whose bookmark refers to the overwritten file.
  if (Result<> synced = goes_on ? Result<>() : sync(); !synced) return synced;
  const JournalEnd other{.file = static_cast<std::uint8_t>(journal_ ? 1 - journal_->file : 0), .index = {}};
  const Result<JournalEnd> end = goes_on ? append_to_journal(place_.journal, *journal_, sessions, index)
                                         : append_to_journal(place_.journal, other, table.encode(), index);
  if (!end) return {};
  journal_ = *end;
  table.begin_changes();
  return {};
}

Result<> Bookmarks::end_batch(raft::Index index, SessionTable& table) {
  const Bytes sessions = journal_ ? table.encode_changes(journal_->index) : table.encode();
  bookmark_ = bookmark_of(place_.owner, index, journal_, sessions);
  if (const Result<> committed = machine_.commit(bookmark_); !committed) return failed_in("commit()", committed);
  if (!place_.is_restoring)
    return std::exchange(is_read_back_, true) ? write_journal_if_due(index, table, sessions) : read_back();
  if (Result<> synced = sync(); !synced) return synced;
  return set_restoring(false);
}

Result<> Bookmarks::sync() {
  if (const Result<> synced = machine_.sync(); !synced) return failed_in("sync()", synced);
  if (place_.measure) disk_bytes_ = place_.measure();
  return read_back();
}

Result<> Bookmarks::read_back() {
  const Result<Bytes> stored = machine_.bookmark();
  if (!stored) return failed_in("bookmark()", stored);
  if (*stored == bookmark_) return {};
  return fail(Code::corrupt, breach("bookmark() does not return the bytes of the last commit(); store them as binary "
                                    "data, and give each member its own files"));
}

Result<node::SnapshotTask> Bookmarks::snapshot() {
  Result<node::SnapshotTask> task = machine_.snapshot();
  return task ? with_file(std::move(*task), node::bookmark_file, bookmark_) : std::move(task);
}

// A DiskStateMachine's snapshot includes its bookmark (applied index and sessions), but a plain StateMachine's does
// not. Both are accepted, so a program that switches to a DiskStateMachine can still restore its old snapshots.
Result<> Bookmarks::restore(node::SnapshotReader& reader) {
  const Result<Bytes> captured = read_file(reader, node::bookmark_file);
  if (!captured && captured.error().code != Code::not_found) return fail(captured);
  if (Result<> noted = set_restoring(true); !noted) return noted;
  journal_.reset();
  if (Result<> restored = machine_.restore(reader); !restored) return restored;
  const Result<Bytes> stored = machine_.bookmark();
  if (!stored) return failed_in("bookmark()", stored);
  if (!captured || *stored == *captured) return {};
  return fail(Code::unsupported,
              breach("after restore(), the bookmark is not that of the snapshot. The task of snapshot() must write the "
                     "state and the bookmark as they were at the call, and restore() must replace both. If the "
                     "snapshot is wrong, correct the program at all members, then run `zraft replace` for this one"));
}

Result<> Bookmarks::set_restoring(bool is_restoring) {
  place_.is_restoring = is_restoring;
  return place_.set_restoring == nullptr ? Result<>() : place_.set_restoring(is_restoring);
}

}  // namespace zraft::session
