// SPDX-License-Identifier: Apache-2.0
//
// One member of a search: a real core with its clock and its disk, as a copyable value. It handles the output of the
// core as a node does, and checks the invariants that involve no other member (member_laws.h).
#pragma once

#include <bitset>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "test/model/bounds.h"

namespace zraft::model {

using Inputs = std::bitset<std::variant_size_v<raft::Input>>;  // one bit for each alternative of raft::Input

// A request that has no answer yet. Its id encodes the Kind of the action and Details::number.
struct Request {
  raft::RequestId id;
  bool was_met = false;  // the change needs no commit: its membership was already in force, or a founder made it
};
constexpr std::uint64_t numbers_of_kind = 10;
[[nodiscard]] constexpr Kind kind_of(raft::RequestId id) { return static_cast<Kind>((id.value - 1) / numbers_of_kind); }
[[nodiscard]] constexpr std::size_t number_of(raft::RequestId id) { return (id.value - 1) % numbers_of_kind; }

// What one action has caused outside the member.
struct Effects {
  std::vector<raft::Message> sent;
  std::vector<raft::ReadReady> reads;
  std::optional<raft::Index> changed_to;  // if a change has completed, the index of the committed membership
  Inputs inputs;
  std::string broken;  // the violated invariant; empty if there is none
};

// What an action needs besides its kind.
struct Details {
  std::uint32_t number = 0;  // the number of a read, the argument of an action, or how many moments pass
  const raft::Message* message = nullptr;
  const raft::SnapshotMeta* snapshot = nullptr;
};

using OnOutput = std::function<void(raft::NodeId, const raft::Output&)>;

struct Member {
  Member(raft::NodeId id, const Bounds& bounds);

  // Performs an action. Returns nullopt if it is not possible now; the caller must then discard this Member.
  [[nodiscard]] std::optional<Effects> take(Kind kind, const Details& details, const Bounds& bounds,
                                            const OnOutput& on_output);

  std::optional<raft::Core> core;  // never empty; optional only because a Core is not assignable
  Instant now;
  raft::Recovered disk;
  std::optional<raft::Recovered> copy;
  std::vector<raft::Write> writes;  // the writes that are not durable yet
  std::optional<raft::Fetch> fetch;
  std::vector<Request> open;
  std::uint64_t attempts = 0;
  bool hangs = false;
  // With Bounds::has_old_log, `old` has the entries up to the base of the disk, and `before_old` precedes them.
  raft::Position before_old;
  std::vector<raft::Record> old;
  std::vector<raft::ReadOldLog> old_reads;  // the reads that the disk has not answered yet
};

[[nodiscard]] inline bool has_small_log(const raft::Core& core) {
  return core.config().log_bytes_max == small_log_bytes;
}

// Returns the term of the entry at `index` on the disk, or nullopt if it is missing or a snapshot covers it.
[[nodiscard]] std::optional<raft::Term> term_on(const raft::Recovered& disk, raft::Index index);

}  // namespace zraft::model
