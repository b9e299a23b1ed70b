// SPDX-License-Identifier: Apache-2.0
//
// Where the members of the group serve clients of etcd. Each node tells only its own address. A member that is dead
// must keep it, or health checks of the cluster would leave that member out. So this node asks the others from time to
// time, and keeps their answers, also across its own restart. The text that it saves has one line for each member:
//
//   ID HOST:PORT
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "zraft/etcd/group/group_client.h"

namespace zraft::etcd {

class ClientUrls {
 public:
  // Returns false if it has failed; then it is called again later.
  using Save = std::function<bool(const std::string& text)>;

  // `saved`: the last text that `save` got; invalid lines are ignored. Requires: the group outlives this object.
  ClientUrls(GroupClient& group, std::string_view saved, Save save);

  // Asks all members now. Calls `then` when all have answered, or after half a second.
  void refresh(std::move_only_function<void()> then);
  // Empty: the member has no open port that clients can reach, or has never answered.
  [[nodiscard]] std::string url_of(const raft::Member& member) const;

 private:
  void look();
  void take(raft::NodeId id, const net::Reply& reply);
  void save();

  GroupClient& group_;
  const Save save_;
  std::map<raft::NodeId, std::string> addresses_;  // empty: the member has said that it has none
  std::string saved_;
  raft::Membership asked_;  // at the last look
  Instant asked_at_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::etcd
