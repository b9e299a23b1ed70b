// SPDX-License-Identifier: Apache-2.0
//
// One member of a search: a real core with its clock and its disk, as a value. It does with the output of the core what
// a node does, and checks the laws that need no other member.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "test/model/bounds.h"

namespace zraft::model {

// What one action has caused outside the member.
struct Effects {
  std::vector<raft::Message> sent;
  std::vector<raft::ReadReady> reads;
  std::string broken;  // a law; empty: none
};

// What an action needs besides its kind.
struct Details {
  std::uint32_t number = 0;  // of a read, a change or a target; the moments that pass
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
  std::uint64_t attempts = 0;
  bool hangs = false;
  // With Bounds::has_old_log: the entries up to the base of the disk, and the one before them.
  raft::Position before_old;
  std::vector<raft::Record> old;
  std::vector<raft::ReadOldLog> old_reads;  // in progress
};

// The term of an entry on the disk. Empty: it is not there, or a snapshot covers it.
[[nodiscard]] std::optional<raft::Term> term_on(const raft::Recovered& disk, raft::Index index);

}  // namespace zraft::model
