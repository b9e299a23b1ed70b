// SPDX-License-Identifier: Apache-2.0
//
// Finds the groups that count this node as a voter although it has no member of them, as after a lost disk. Such a node
// is not ready: an operator who renewed the next disk would take a second copy from these groups.
//
// A node cannot know what it has lost. So it asks the other nodes for their groups when it starts its first member, and
// when one of them sends a message for a group that it does not have. It asks again as long as a member is missing. All
// methods run on the loop of the host.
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
  // Another node has sent a message for a member of this group, and the message was not accepted.
  void on_turned_away(raft::GroupId group);
  // Why this node is not ready. Empty: no member is known to be missing.
  [[nodiscard]] std::string problem() const;
  // A peer that has told of a missing member, and no longer answers. Empty: there is none.
  [[nodiscard]] std::string silent_peer() const;

 private:
  void look();
  void take(const Survey& survey, const std::set<std::string>& silent);
  [[nodiscard]] bool has_member_of(const std::string& group) const;
  [[nodiscard]] bool is_missing(const net::PeerStatus& other) const;

  const HostParts parts_;
  const Formations& formations_;
  node::Loop& loop_ = parts_.host.loop();
  // The peer that lists this node, by the name of the group.
  std::map<std::string, std::string> missing_;
  std::set<std::string> silent_;         // the addresses that did not answer the last look
  std::set<std::string> addresses_;      // to ask, besides those of the connected nodes
  std::set<raft::GroupId> turned_away_;  // the groups that have caused a look since `forget_at_`
  Instant forget_at_;
  bool has_started_member_ = !parts_.shards.is_empty();
  bool is_first_look_ = false;  // since the first member was started
  bool is_looking_ = false;     // or a timer is set
  bool must_look_again_ = false;
  std::optional<Instant> warn_at_;
  std::unique_ptr<client::AsyncClient> client_;
  node::TimerId timer_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::host
