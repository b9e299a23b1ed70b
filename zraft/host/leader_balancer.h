// SPDX-License-Identifier: Apache-2.0
//
// Spreads the leaders of many groups over the nodes (Options::balance_leaders). Each node tells the others in its beats
// how many groups it leads. A node that leads clearly more than another one hands a few of them over, about once a
// second. The other member must have the same priority, must have been reached for a while, and must be up to date.
//
// A transfer on request does not change the counts, and its group is not moved until the next election. The group goes
// on counting for the former leader, until that member leads again or restarts. So the balancer neither undoes such a
// transfer, nor makes up for it with other groups.
//
// A node that has given way to another leader by itself, as when its disk is full or when it stops, pauses: it neither
// takes nor gives. Otherwise its groups would go back and forth.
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

// Adds 1 to LeaderCount::groups while its member counts as a leader. Runs on the loop of its shard.
class CountedLeader {
 public:
  // Requires: the arguments outlive this object.
  CountedLeader(ShardContext& shard, const Group& group) : shard_(shard), group_(group) {}
  ~CountedLeader() { set(false); }
  CountedLeader(const CountedLeader&) = delete;
  CountedLeader& operator=(const CountedLeader&) = delete;

  void update();  // call when the leader may have changed
  void on_handover(raft::NodeId target);
  // Call when the balancer or a client asks for a transfer, and when that request ends.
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

// One for each shard. Runs on its loop.
class LeaderBalancer {
 public:
  using Members = std::vector<std::pair<directories::PeerKey, Group*>>;  // sorted
  static constexpr Duration reached_for = Duration::seconds(10);
  static constexpr Duration pause_after_trouble = Duration::seconds(300);

  // Requires: the arguments outlive this object.
  LeaderBalancer(ShardContext& shard, const Members& members) : shard_(shard), members_(members) {}

  // Returns the number of groups that this node leads, for its beats. Empty: the node does not balance leaders now.
  [[nodiscard]] std::optional<std::uint32_t> count() const;
  void on_beat();

 private:
  using Counts = std::map<std::string, std::uint32_t>;  // of other nodes, by address
  struct Target {
    raft::NodeId member;
    Counts::iterator node;
  };

  [[nodiscard]] std::optional<Target> target_for(Group& group, Counts& counts) const;
  [[nodiscard]] bool claim_step(Instant seen);
  void hand_over(Group& group, raft::NodeId target);

  ShardContext& shard_;
  const Members& members_;
  Instant next_look_;
  std::size_t next_member_ = 0;  // where in `members_` the next step begins
};

}  // namespace zraft::host
