// SPDX-License-Identifier: Apache-2.0
//
// Lets a spare take the place of a voter that has been silent for long (Options::spares), in the groups that this host
// leads. There are two steps, and the membership shows which is next, so any later leader goes on from there:
//   1. A spare is added as a learner.
//   2. When it has caught up, one change gives it the vote and removes the silent voter.
// So the number of voters never changes. If the voter returns between the steps, the learner stays for the next time.
// Each time that spare_after passes again without step 2, another spare is added. A silent voter that is a spare itself
// may have lost its disk, so it gets a new member.
// An operator may be replacing the same voter. So no spare acts while a learner is about to become a voter. If that
// learner is silent for spare_after too, the spare wins, and the learner stays a learner.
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

// The members from which this leader hears nothing. An idle group sends no messages. There, a member counts as heard if
// its node answers and it has all entries. Requires: the status has its contacts.
[[nodiscard]] std::set<raft::NodeId> silent_members(const net::PeerStatus& leader, Duration election_timeout);

struct Replacement {
  std::vector<std::string> to_add = {};       // step 1: the spares to try, in order
  std::vector<raft::Membership> wanted = {};  // step 2, for each spare that is a learner and answers
};
// The possible steps to replace `dead`. Empty if there is no spare, or the other voters are no working majority.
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
    std::uint64_t round = 0;  // in which it was last seen
    std::size_t attempts = 0;
    std::set<std::string> told = {};
    std::optional<std::pair<net::PeerStatus, raft::NodeId>> due = {};  // a voter to replace, while it waits in queue_
  };

  void look();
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
  void tell(const net::PeerStatus& leader, const std::string& text);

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
