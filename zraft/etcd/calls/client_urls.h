// SPDX-License-Identifier: Apache-2.0
//
// The addresses at which the members serve etcd clients. Each node reports only its own address. A dead member must
// keep its address, or health checks of the cluster would omit that member. So this node queries the others when the
// members or the leader change, and saves their answers across its own restarts. The saved text has one line for each
// member:
//
//   ID HOST:PORT
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "zraft/base/move_only_function.h"
#include "zraft/etcd/group/group_client.h"

namespace zraft::etcd {

class ClientUrls {
 public:
  // Saves the text. Returns false on failure; the save is then retried later.
  using Save = std::function<bool(const std::string& text)>;

  // `saved`: the last text that `save` got; invalid lines are ignored. Requires: the group outlives this object.
  ClientUrls(GroupClient& group, std::string_view saved, Save save);
  ~ClientUrls() { group_.loop().cancel(timer_); }
  ClientUrls(const ClientUrls&) = delete;
  ClientUrls& operator=(const ClientUrls&) = delete;

  // Requests the address of every member now. Calls `then` when all have answered, or after a timeout: half of the
  // election timeout, but at least half a second.
  void refresh(MoveOnlyFunction<void()> then);
  // Returns an empty URL if the member has no open port that clients can reach, or has never answered.
  [[nodiscard]] std::string url_of(const raft::Member& member) const;

 private:
  void on_status();
  void ask(Duration pause);
  void take(raft::NodeId id, const net::Reply& reply);
  void save();
  [[nodiscard]] std::string text() const;

  GroupClient& group_;
  const Save save_;
  std::map<raft::NodeId, std::string> addresses_;  // an empty address: the member reported no address
  std::string saved_;
  std::pair<raft::Membership, std::string> asked_;  // the membership and the leader that caused the last refresh
  node::TimerId timer_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::etcd
