// SPDX-License-Identifier: Apache-2.0
//
// The key of a state. The search takes two states with the same key for one, so the key must contain everything that a
// rule of the core can read. key.cc names every field of the core and of its messages: a new field breaks its build. It
// is the only file that sees the private parts of the core.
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

// The number of messages that wait for the disk.
[[nodiscard]] std::size_t held_promises(const raft::Core& core);
[[nodiscard]] bool has_had_leader(const raft::Core& core);  // since its start
// The search chooses when a timer expires, so each election timeout is the shortest. Call this before each step().
void make_timeouts_shortest(raft::Core& core);
// Core::take_output(). The number of an attempt is random, and would tell equal states apart. Here it depends only on
// the member, and on `attempts`, which counts them.
[[nodiscard]] raft::Output take_output(raft::Core& core, std::uint64_t& attempts);

}  // namespace zraft::model
