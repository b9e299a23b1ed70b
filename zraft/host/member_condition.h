// SPDX-License-Identifier: Apache-2.0
//
// Reports whether one running member can read and write, why not, and which resource runs out next (node/condition.h).
// It enforces no limits itself, but queries the parts that refuse writes: node::Node for disk and log, and the store
// for its quota.
//
// Runs on the loop of the member.
#pragma once

#include <optional>
#include <string>

#include "zraft/host/machine_rules.h"
#include "zraft/net/wire.h"
#include "zraft/node/condition.h"
#include "zraft/node/node.h"

namespace zraft::host {

class MemberCondition {
 public:
  // The referenced objects outlive this one.
  struct Member {
    const ShardContext& shard;
    const directories::CatalogueEntry& entry;
    const node::Node& node;
    const MachineRules& rules;
  };
  explicit MemberCondition(const Member& member) : member_(member) {}

  // Sets `status.condition`, and also `status.problem` if an obstacle keeps the member from doing its work in the
  // group. Lowers `status.quota_bytes` to what the disk can hold. Requires: the other fields are set.
  void add_to(net::PeerStatus& status) const;

  [[nodiscard]] Duration leaderless_for() const { return now() - leaderless_since_.value_or(now()); }

  void on_leader_changed();
  // Call when this member, as the leader, has applied the first entry of its term.
  void on_leadership_applied() { leads_unapplied_since_.reset(); }
  void on_store_changed();
  void on_disk_short();
  // Call with the leader's reply to a write that this member has forwarded.
  void on_forwarded(const net::Reply& reply);

 private:
  struct Finding {
    node::Obstacle obstacle = node::Obstacle::none;
    std::string why = {};
    bool stops_writes = false;  // true if this member's clients cannot write
    bool stops_reads = false;
    bool is_problem = false;  // true if the member cannot do its work in the group
  };
  // Records that the leader has refused a forwarded write for lack of disk space.
  struct LeadersRefusal {
    Instant at;
    // The store's count of puts at the time `at`. Once the count changes, the refusal is out of date.
    std::uint64_t puts = 0;
  };

  [[nodiscard]] Finding of_leadership() const;
  [[nodiscard]] Finding of_disk(const node::GrowthGuard::Shortage& shortage) const;
  [[nodiscard]] Finding of_log() const;
  [[nodiscard]] Finding of_machine() const;
  [[nodiscard]] Finding of_commits() const;
  [[nodiscard]] Finding of_store() const;
  [[nodiscard]] Finding of_leaders_disk() const;
  [[nodiscard]] std::string stall(Duration at_least) const;
  [[nodiscard]] Instant now() const { return member_.shard.loop.now(); }
  [[nodiscard]] const raft::Core& core() const { return member_.node.core(); }

  const Member member_;
  std::optional<Instant> leaderless_since_ = now();
  std::optional<Instant> leads_unapplied_since_;
  std::optional<raft::Term> led_;
  // The index of the last entry that the store has refused. It starts at the end of the log, so that refusals are
  // ignored while the log is replayed after a restart.
  raft::Index store_refused_index_ = core().log().last().index;
  std::optional<Instant> store_refused_at_;
  std::optional<LeadersRefusal> leaders_refusal_;
  Instant quiet_until_;  // no further disk warning is logged before this time
};

}  // namespace zraft::host
