// SPDX-License-Identifier: Apache-2.0
//
// The bytes of messages and writes. docs/core_reference.md has their layout. The decoders accept any input, and return
// only what the core can take: they are all that stands between a peer or a disk and its CHECKs.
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

// A checksum of the first members, which tells apart two groups with one id. 0: this member has not heard it yet.
using Origin = std::uint32_t;

// 2 adds records with several entries. Only bytes that have such a record get this number.
constexpr std::uint8_t first_format = 1;
constexpr std::uint8_t batch_format = 2;
constexpr std::uint8_t newest_format = batch_format;

struct Envelope {
  raft::GroupId group;
  Origin origin = 0;
  Bytes address;  // of the sender
  raft::Message message;
  Snapshot snapshot = {};                        // of an OfferSnapshot
  std::uint8_t newest_readable = newest_format;  // by the sender
};
[[nodiscard]] Bytes encode(const Envelope& envelope);
// Errors: corrupt, unsupported.
[[nodiscard]] Result<Envelope> decode_envelope(BytesView bytes);

// What each write repeats.
struct Standing {
  std::uint64_t life = 0;    // drawn when the member starts without data
  std::uint64_t number = 0;  // of the write
  std::uint64_t stored = 0;  // the user had reported the writes up to this one
  raft::GroupId group;
  raft::NodeId self;
  Origin origin = 0;
  raft::HardState hard_state;
  Duration promise;  // for which a lease may rely on this member after its end
};
// That of a member which create() or join() has just made.
[[nodiscard]] inline raft::HardState first_hard_state(bool joins) {
  return {.term = {joins ? 0U : 1U}, .vote = {}, .is_incomplete = joins};
}
// Each entry replaces those from its index on. With a snapshot, the write replaces all earlier ones.
[[nodiscard]] Bytes encode_write(const Standing& standing, const Snapshot* snapshot,
                                 std::span<const raft::Record> entries);

struct Stored {
  Standing standing;  // `number` is the highest that was seen, also in a torn write
  Snapshot snapshot;
  std::vector<raft::Record> entries;  // after the snapshot
};
// Errors: not_found, corrupt, unsupported, wrong_owner.
[[nodiscard]] Result<Stored> decode_writes(const std::vector<Bytes>& files);

}  // namespace zraft::core
