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

// A checksum of the group's first membership, which tells apart two groups with one id. 0 until this member learns it.
using Origin = std::uint32_t;

// Format 2 adds records with several entries. Only a message or write that contains such a record is marked with it.
constexpr std::uint8_t first_format = 1;
constexpr std::uint8_t batch_format = 2;
constexpr std::uint8_t newest_format = batch_format;

struct Envelope {
  raft::GroupId group;
  Origin origin = 0;
  Bytes address;  // of the sender
  raft::Message message;
  Snapshot snapshot = {};                        // set only if `message` is an OfferSnapshot
  std::uint8_t newest_readable = newest_format;  // the newest format that the sender can read
};
[[nodiscard]] Bytes encode(const Envelope& envelope);
// Errors: corrupt, unsupported.
[[nodiscard]] Result<Envelope> decode_envelope(BytesView bytes);

// The fields that every write contains.
struct RepeatedFields {
  std::uint64_t life = 0;    // identifies this incarnation; chosen at random when the member starts without data
  std::uint64_t number = 0;  // the number of this write
  std::uint64_t stored = 0;  // the user had reported all writes up to this number as stored
  raft::GroupId group;
  raft::NodeId self;
  Origin origin = 0;
  raft::HardState hard_state;
  Duration promise;  // for how long a leader's lease may still rely on this member after it stops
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
  RepeatedFields repeated;  // `number` is the highest that was seen, also in a torn write
  Snapshot snapshot;
  std::vector<raft::Record> entries;  // after the snapshot
};
// Replays the writes, from the newest complete write that begins anew (has a snapshot) up to the first write that is
// missing or damaged. That write counts as torn by a crash, and is ignored together with all later writes. The result
// is `corrupt` instead if a later write shows that the torn write was reported as stored, or if a newer write that
// begins anew follows damaged bytes in a file. If no complete write begins anew, the result is not_found if the torn
// write is recognisable as a member's first, and else `corrupt`. Errors: not_found, corrupt, unsupported, wrong_owner.
[[nodiscard]] Result<Stored> decode_writes(const std::vector<Bytes>& files);

}  // namespace zraft::core
