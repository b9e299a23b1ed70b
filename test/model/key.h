// SPDX-License-Identifier: Apache-2.0
//
// The key of a state. The search treats two states with the same key as equal, so the key must contain everything that
// a rule of the core can read. key.cc names every field of the core and of its messages, so a new field breaks its
// build. key.cc is the only file that sees the private parts of the core.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

namespace zraft::raft {
class Core;
struct Message;
struct Output;
struct SnapshotMeta;
}  // namespace zraft::raft

namespace zraft::model {

struct Bounds;
struct Member;

[[nodiscard]] std::string key_of(const Member& member, const Bounds& bounds);
[[nodiscard]] std::string key_of(const raft::Message& message, const Bounds& bounds);
[[nodiscard]] std::string key_of(const raft::SnapshotMeta& snapshot, const Bounds& bounds);

// The number of messages that the core holds back until a write is durable.
[[nodiscard]] std::size_t held_promises(const raft::Core& core);
[[nodiscard]] bool has_had_leader(const raft::Core& core);  // true if the core has had a leader since its start
// Removes the random part of the election timeout, because the search chooses when a timer expires. Call this before
// each step().
void make_timeouts_shortest(raft::Core& core);
// Like Core::take_output(), but with deterministic attempt numbers. The core draws them at random, which would make
// equal states differ. Here they depend only on the member and on `attempts`, which counts the draws.
[[nodiscard]] raft::Output take_output(raft::Core& core, std::uint64_t& attempts);

}  // namespace zraft::model
