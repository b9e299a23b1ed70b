// SPDX-License-Identifier: Apache-2.0
//
// Replaces a voter that has been silent for spare_after with a spare node (Options::spares), in the groups that this
// host leads. There are two steps. The membership shows which one is next, so a later leader can continue:
//   1. A spare is added as a learner.
//   2. When the spare has caught up, one change makes it a voter and removes the silent voter.
// So the number of voters never changes. If the voter returns between the steps, the learner stays for the next time.
// Each time that spare_after passes again without step 2, another spare is added. A silent voter that is a spare itself
// may have lost its disk, so it gets a new member.
// An operator may be replacing the same voter, so no spare is used while a learner is about to become a voter. If that
// learner is silent for spare_after too, the spare gets the vote, and the learner stays a learner.
// Before each step, the leader asks the spare whether it is paused (spare_pause.h).
// Each leader measures the silence by itself. All methods run on the loop of the host.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "zraft/client/async_client.h"
#include "zraft/host/shards.h"

namespace zraft::host {

// Returns the members from which the leader has heard nothing for an election timeout. An idle group sends no messages,
// so a member is not counted as silent if it has all entries and its node is reachable. Requires: `leader.contacts` is
// filled in.
[[nodiscard]] std::set<raft::NodeId> silent_members(const net::PeerStatus& leader, Duration election_timeout);

struct Replacement {
  std::vector<std::string> to_add = {};  // the spares to try to add as learners, in order
  // For each spare that is already a learner and answers: the membership in which that spare replaces the silent voter.
  std::vector<raft::Membership> wanted = {};
};
// Returns the possible steps to replace `dead`. Empty if there is no spare, if a membership change is in progress, or
// if the voters that answer are no majority.
[[nodiscard]] Replacement next_replacement(const net::PeerStatus& leader, raft::NodeId dead,
                                           const std::set<raft::NodeId>& silent,
                                           const std::vector<std::string>& spares);

class Spares {
 public:
  explicit Spares(const HostParts& parts);
  ~Spares() { loop_.cancel(timer_); }

 private:
  struct Led {
    raft::Term term = {};
    std::map<raft::NodeId, Instant> silent_since = {};
    std::uint64_t round = 0;  // the number of the last poll() in which the group had a silent member
    std::size_t attempts = 0;
    std::set<std::string> logged = {};
    // The leader's status and the voter to replace. Set while the group waits in `queue_`.
    std::optional<std::pair<net::PeerStatus, raft::NodeId>> due = {};
  };

  void poll();
  void take(const net::PeerStatus& leader);
  void serve_queue();
  void replace(const net::PeerStatus& leader, raft::NodeId dead);
  void end_change(raft::GroupId group);
  void unless_paused(const net::PeerStatus& leader, const std::string& spare, const std::function<void()>& step);
  void add(const net::PeerStatus& leader, const std::string& spare);
  void ask(const std::string& spare, net::RequestBody request, std::function<void(const net::Reply&)> then);
  void give_up(const net::PeerStatus& leader, const std::string& spare, const std::string& why);
  void enlist(const net::PeerStatus& leader, const raft::Member& spare);
  void change(const net::PeerStatus& leader, const net::ChangeMembers& wanted, const std::string& news,
              bool may_repeat = true);
  void warn_once(const net::PeerStatus& leader, const std::string& text);

  const HostParts parts_;
  HostContext& host_ = parts_.host;
  node::Loop& loop_ = host_.loop();
  std::map<raft::GroupId, Led> led_;  // the groups with a silent member
  std::uint64_t round_ = 0;
  std::deque<raft::GroupId> queue_;
  std::set<raft::GroupId> changing_;
  std::unique_ptr<client::AsyncClient> client_;
  node::TimerId timer_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::host
