// SPDX-License-Identifier: Apache-2.0
//
// One member of a search: a real core with its clock and its disk, as a value. It does with the output of the core what
// a node does, and checks the laws that need no other member (member_laws.h).
#pragma once

#include <bitset>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "test/model/bounds.h"

namespace zraft::model {

using Inputs = std::bitset<std::variant_size_v<raft::Input>>;  // by their place in raft::Input

// A request that has no answer yet. Its id tells the action, and Details::number.
struct Request {
  raft::RequestId id;
  bool was_met = false;  // a change to the membership that was in force, or that of a founder
};
constexpr std::uint64_t numbers_of_kind = 10;
[[nodiscard]] constexpr Kind kind_of(raft::RequestId id) { return static_cast<Kind>((id.value - 1) / numbers_of_kind); }
[[nodiscard]] constexpr std::size_t number_of(raft::RequestId id) { return (id.value - 1) % numbers_of_kind; }

// What one action has caused outside the member.
struct Effects {
  std::vector<raft::Message> sent;
  std::vector<raft::ReadReady> reads;
  std::optional<raft::Index> changed_to;  // the committed membership, if a change is complete
  Inputs inputs;
  std::string broken;  // a law; empty: none
};

// What an action needs besides its kind.
struct Details {
  std::uint32_t number = 0;  // of a read, the form of an action, or the moments that pass
  const raft::Message* message = nullptr;
  const raft::SnapshotMeta* snapshot = nullptr;
};

using OnOutput = std::function<void(raft::NodeId, const raft::Output&)>;

struct Member {
  Member(raft::NodeId id, const Bounds& bounds);

  // Returns nothing if the action is not possible now. The member is of no use then.
  [[nodiscard]] std::optional<Effects> take(Kind kind, const Details& details, const Bounds& bounds,
                                            const OnOutput& on_output);

  std::optional<raft::Core> core;  // never empty, but a core cannot be assigned to
  Instant now;
  raft::Recovered disk;
  std::optional<raft::Recovered> copy;
  std::vector<raft::Write> writes;  // in progress
  std::optional<raft::Fetch> fetch;
  std::vector<Request> open;
  std::uint64_t attempts = 0;
  bool hangs = false;
  // With Bounds::has_old_log: the entries up to the base of the disk, and the one before them.
  raft::Position before_old;
  std::vector<raft::Record> old;
  std::vector<raft::ReadOldLog> old_reads;  // in progress
};

[[nodiscard]] inline bool has_small_log(const raft::Core& core) {
  return core.config().log_bytes_max == small_log_bytes;
}

// The term of an entry on the disk. Empty: it is not there, or a snapshot covers it.
[[nodiscard]] std::optional<raft::Term> term_on(const raft::Recovered& disk, raft::Index index);

}  // namespace zraft::model
