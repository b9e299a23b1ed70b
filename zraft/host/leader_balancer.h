// SPDX-License-Identifier: Apache-2.0
//
// Spreads the leaders of many groups over the nodes (Options::balance_leaders). Each node reports how many groups it
// leads in its beats, the periodic messages between hosts. About once a second, a node that leads clearly more groups
// than another node transfers a few of them. The target member must have the same priority, must have been reachable
// for a while, and must be up to date.
//
// A transfer that a client requests does not change the counts, and its group is not moved until the next election. The
// group still counts for the former leader, until that member leads again or restarts. So the balancer neither undoes
// such a transfer nor compensates for it with other groups.
//
// A node that has given up a leadership by itself, for example because its disk is full or it is stopping, pauses: it
// neither receives nor transfers leaderships. Otherwise its groups would move back and forth.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "zraft/directories/catalogue.h"
#include "zraft/node/loop.h"

namespace zraft::host {

class Group;
struct ShardContext;

// How many groups a node leads, and when it may balance them. Shared by the shards of the node.
struct LeaderCount {
  std::atomic<std::uint32_t> groups = 0;
  std::atomic<Instant> paused_until = Instant{};
  std::atomic<Instant> next_step = Instant{};  // no shard moves leaders before this time
};

// Keeps one member's contribution to LeaderCount::groups up to date: 1 while the member counts as a leader for
// balancing, and otherwise 0. Runs on the loop of the member's shard.
class CountedLeader {
 public:
  // Requires: the arguments outlive this object.
  CountedLeader(ShardContext& shard, const Group& group) : shard_(shard), group_(group) {}
  ~CountedLeader() { set(false); }
  CountedLeader(const CountedLeader&) = delete;
  CountedLeader& operator=(const CountedLeader&) = delete;

  void update();  // call when the leader may have changed
  void on_handover(raft::NodeId target);
  // Call on_request() when the balancer or a client requests a transfer, and on_answer() when that request ends.
  void on_request() { ++requests_; }
  void on_answer() { --requests_; }
  [[nodiscard]] bool is_counted() const { return is_counted_; }

 private:
  void set(bool counts);

  ShardContext& shard_;
  const Group& group_;
  bool is_counted_ = false;
  bool has_left_on_request_ = false;
  std::uint32_t requests_ = 0;  // requests for a transfer that have no answer yet
};

// Transfers leaderships of one shard's groups to nodes that lead fewer groups. Runs on the shard's loop.
class LeaderBalancer {
 public:
  using Members = std::vector<std::pair<directories::PeerKey, Group*>>;  // the shard's members, sorted by key
  static constexpr Duration reached_for = Duration::seconds(10);
  static constexpr Duration pause_after_trouble = Duration::seconds(300);

  // Requires: the arguments outlive this object.
  LeaderBalancer(ShardContext& shard, const Members& members) : shard_(shard), members_(members) {}

  // Returns the number of groups that this node leads, for its periodic messages to the other hosts. Returns nullopt
  // while balancing is off or paused at this node.
  [[nodiscard]] std::optional<std::uint32_t> count() const;
  void on_beat();

 private:
  using Counts = std::map<std::string, std::uint32_t>;  // number of groups that each other node leads, by address
  struct Target {
    raft::NodeId member;
    Counts::iterator node;
  };

  [[nodiscard]] std::optional<Target> target_for(Group& group, Counts& counts) const;
  [[nodiscard]] bool claim_step(Instant seen);
  void hand_over(Group& group, raft::NodeId target);

  ShardContext& shard_;
  const Members& members_;
  Instant next_check_;
  std::size_t next_member_ = 0;  // where in `members_` the next step begins
};

}  // namespace zraft::host
