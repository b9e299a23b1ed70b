// SPDX-License-Identifier: Apache-2.0
//
// Finds the groups that count this node as a voter although it has no member of them, for example after a lost disk.
// Such a node reports that it is not ready. Otherwise an operator might replace the next node's disk, and these groups
// would lose a second replica.
//
// A node cannot know what it has lost. So it polls the other nodes for their groups when it starts its first member,
// and when one of them sends a message for a group that it does not have. It keeps polling as long as a member is
// missing. All methods run on the loop of the host.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>

#include "zraft/host/forming/formations.h"

namespace zraft::host {

class MissingMembers {
 public:
  // Requires: `formations` outlives this object.
  MissingMembers(const HostParts& parts, const Formations& formations) : parts_(parts), formations_(formations) {}
  ~MissingMembers() { loop_.cancel(timer_); }
  MissingMembers(const MissingMembers&) = delete;
  MissingMembers& operator=(const MissingMembers&) = delete;

  // Call before a member of a group with this membership is started here.
  void on_start(const raft::Membership& membership);
  // Called when another node has sent a message for a member of this group, and no member here has accepted it.
  void on_turned_away(raft::GroupId group);
  // Returns why this node is not ready, or an empty string if no member is known to be missing.
  [[nodiscard]] std::string problem() const;
  // Returns a peer that has reported a missing member and no longer answers, or an empty string if there is none.
  [[nodiscard]] std::string silent_peer() const;

 private:
  void poll();
  void take(const Survey& survey, const std::set<std::string>& silent);
  [[nodiscard]] bool has_member_of(const std::string& group) const;
  [[nodiscard]] bool is_missing(const net::PeerStatus& other) const;

  const HostParts parts_;
  const Formations& formations_;
  node::Loop& loop_ = parts_.host.loop();
  // Maps the name of each group whose member is missing here to the peer that still lists this node as a voter.
  std::map<std::string, std::string> missing_;
  std::set<std::string> silent_;     // the addresses that did not answer the last poll
  std::set<std::string> addresses_;  // addresses to poll, besides those of the connected nodes
  // The groups that have triggered a poll, by sending a message for a member that this node lacks. A group triggers no
  // second poll until this set is cleared, at `forget_at_`.
  std::set<raft::GroupId> turned_away_;
  Instant forget_at_;
  bool has_started_member_ = !parts_.shards.is_empty();
  bool is_first_poll_ = false;  // true during the poll that follows the start of this node's first member
  bool is_polling_ = false;     // true during a poll, and during the pause after it
  bool must_poll_again_ = false;
  std::optional<Instant> warn_at_;
  std::unique_ptr<client::AsyncClient> client_;
  node::TimerId timer_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::host
