// SPDX-License-Identifier: Apache-2.0
//
// See bookmarks.h.
#include "zraft/session/bookmarks.h"

#include <algorithm>
#include <string>
#include <utility>

#include "zraft/base/checksum.h"
#include "zraft/base/codec.h"
#include "zraft/node/snapshots.h"
#include "zraft/session/machine_files.h"

namespace zraft::session {
namespace {

constexpr BytesView bookmark_magic = "zraftbmk";
constexpr std::uint16_t bookmark_format = 1;

template <class T>
std::unexpected<Error> failed_in(const char* function, const Result<T>& result) {
  return fail(result.error().code, std::string(function) + " of the state machine has failed: " + result.error().text);
}

}  // namespace

Bytes encode_bookmark(std::uint64_t owner, raft::Index index, const SessionTable& table) {
  Bytes bytes;
  Encoder to(bytes);
  to.raw(bookmark_magic);
  to.u16(bookmark_format);
  to.u64(owner);
  to.u64(index.value);
  to.raw(table.encode());
  to.u32(crc32c(bytes));
  return bytes;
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
  if (format != bookmark_format) {
    return fail(Code::unsupported, "the bookmark has version " + std::to_string(format) + ": run a newer build");
  }
  auto table = SessionTable::decode(from.rest(), false);
  if (!table) return fail(table);
  return Bookmark{.owner = owner, .index = index, .table = std::move(*table)};
}

Result<Stored> Bookmarks::load() {
  if (const Result<> opened = machine_.open(place_.place); !opened) return failed_in("open()", opened);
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
  // A snapshot must not replace the state of somebody else.
  if (bookmark->owner != place_.owner && bookmark->index != raft::Index{}) {
    return fail(Code::wrong_owner,
                "open() of the state machine has opened the state of another member or group: keep each state in "
                "its own MachinePlace::directory. Nothing was changed");
  }
  bookmark_ = std::move(*bytes);
  return Stored{.index = bookmark->index, .table = std::move(bookmark->table)};
}

Result<> Bookmarks::end_batch(raft::Index index, const SessionTable& table) {
  bookmark_ = encode_bookmark(place_.owner, index, table);
  if (const Result<> committed = machine_.commit(bookmark_); !committed) return failed_in("commit()", committed);
  if (!place_.is_restoring) return std::exchange(is_read_back_, true) ? Result<>() : read_back();
  if (Result<> synced = sync(); !synced) return synced;
  return set_restoring(false);
}

Result<> Bookmarks::sync() {
  if (const Result<> synced = machine_.sync(); !synced) return failed_in("sync()", synced);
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

// The snapshot of a StateMachine has no bookmark. A program that moves its state to the disk can still read it.
Result<> Bookmarks::restore(node::SnapshotReader& reader) {
  const Result<Bytes> captured = read_file(reader, node::bookmark_file);
  if (!captured && captured.error().code != Code::not_found) return fail(captured);
  if (Result<> noted = set_restoring(true); !noted) return noted;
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
