// SPDX-License-Identifier: Apache-2.0
//
// The encoding of messages and writes. Both are released formats. The decoders accept any input, and return only what
// the core can handle: nothing else keeps a peer or a disk from failing a CHECK of the core. Numbers are little-endian,
// checksums are CRC32C, `bytes` follow their u32 length, and entries are records (raft/record.h) without gaps. Later
// formats will keep the first four fields of a message, and the header of a write.
//
//   message    "ZM", u8 format, bytes head, u32 checksum of all bytes before it, the entries of an append
//   head       u8 newest format that the sender reads, u64 group, u32 origin, bytes address of the sender, u64 sender,
//              u64 receiver, u64 term, u8 is an offer. Then a snapshot in an offer. Otherwise u32 number of records,
//              and the number and fields of the message (raft/message_fields.h)
//   snapshot   u64 term, u64 index, u64 index of the membership, i64 cluster time, bytes membership, bytes state
//
//   write      header, body
//   header     "ZW", u8 format, u8 begins anew, u64 life, u64 number, u64 stored (0 in the first write after a start),
//              u64 length of the body, u32 checksum of the body, u32 checksum of the 40 bytes before it
//   body       u64 group, u64 member, u32 origin, u64 term, u8 has voted, if so u64 vote, u8 is incomplete, i64 promise
//              in nanoseconds, a snapshot if the write begins anew (index 0: there is none), entries
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "zraft/raft/core.h"

namespace zraft::core {

struct Snapshot {
  raft::SnapshotMeta meta;
  Bytes state;
};

// A checksum of the group's first membership. It tells apart two groups that have the same id. 0: not known yet.
using Origin = std::uint32_t;

// Format 2 adds records with several entries. A message or write without such a record is still marked as format 1.
constexpr std::uint8_t first_format = 1;
constexpr std::uint8_t batch_format = 2;
constexpr std::uint8_t newest_format = batch_format;

struct Envelope {
  raft::GroupId group;
  Origin origin = 0;
  Bytes address;  // the address of the sender
  raft::Message message;
  Snapshot snapshot = {};                        // set only if `message` is an OfferSnapshot
  std::uint8_t newest_readable = newest_format;  // the newest format that the sender can read
};
[[nodiscard]] Bytes encode(const Envelope& envelope);
// Errors: corrupt, unsupported.
[[nodiscard]] Result<Envelope> decode_envelope(BytesView bytes);

// The fields that every write contains.
struct RepeatedFields {
  // A random number that tells the writes of two members apart. It is drawn when the member starts without data.
  std::uint64_t life = 0;
  std::uint64_t number = 0;  // the number of this write
  // At the time of this write, the user had reported all writes up to this number as stored.
  std::uint64_t stored = 0;
  raft::GroupId group;
  raft::NodeId self;
  Origin origin = 0;
  raft::HardState hard_state;
  Duration promise;  // how long a lease that this member has granted to a leader may still last
};
// Returns the hard state of a member that create() or join() has just made.
[[nodiscard]] inline raft::HardState first_hard_state(bool joins) {
  return {.term = {joins ? 0U : 1U}, .vote = {}, .is_incomplete = joins};
}
// Encodes a write. On replay, each entry replaces the earlier entries from its index on. A write with a snapshot
// "begins anew": it replaces all earlier writes.
[[nodiscard]] Bytes encode_write(const RepeatedFields& repeated, const Snapshot* snapshot,
                                 std::span<const raft::Record> entries);

struct Stored {
  // The fields of the last replayed write. But `number` is the highest number found, even if that write was torn.
  RepeatedFields repeated;
  Snapshot snapshot;
  std::vector<raft::Record> entries;  // the log entries after the snapshot
};
// Replays the stored writes. Starts at the newest complete write that has a snapshot, and stops at the first write that
// is missing or damaged. That write counts as torn by a crash, and is ignored together with all later writes.
// Errors:
//   corrupt       a later write shows that the torn write was reported as stored; or a newer write with a snapshot
//                 follows damaged bytes in a file; or a complete write has invalid content; or no complete write has
//                 a snapshot (but see not_found)
//   not_found     nothing is stored, except perhaps the torn first write of the member
//   unsupported   a write has a newer format
//   wrong_owner   the writes of two members are mixed
[[nodiscard]] Result<Stored> decode_writes(const std::vector<Bytes>& files);

}  // namespace zraft::core
