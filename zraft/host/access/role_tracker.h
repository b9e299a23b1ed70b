// SPDX-License-Identifier: Apache-2.0
//
// What a node knows of the roles of clients. Normally its member of the group `_roles` reports them. Without such a
// report, the node does not conclude that there are none. It asks the other nodes:
//
//   1. It asks at its start, before it starts a member, and when an unknown node or group calls it.
//   2. If one of them has the group, the node is guarded, and notes that in the file `zraft.guarded`.
//   3. A guarded node reads the roles at the group's leader, again and again. Without a leader, they are unknown.
//   4. If the group lists a member that the node has lost, the node has it replaced by a new one.
//   5. The node stays guarded until it sees that an operator has destroyed the group.
//   6. An empty node with Options::initial_nodes treats the roles as unknown until a majority of those nodes has
//      answered. No empty node starts a member of a group until a majority of the group's voters has answered.
//   7. An empty node without such nodes is open, so a client can give it a `_roles` of its own. If a larger group
//      with this name then lists the node, the roles are unknown, and the node starts no member.
//
// The file also has etcd's users with the role root, because a member that does not run cannot name them.
//
// All methods run on the loop of the host.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "zraft/client/admin.h"
#include "zraft/client/async_client.h"
#include "zraft/host/shards.h"
#include "zraft/snapshots/task_queue.h"

namespace zraft::host {

class Formations;

class RoleTracker {
 public:
  using Changed = std::function<void(const roles::KnownRoles& before)>;

  RoleTracker(const HostParts& parts, const Formations& formations, Changed changed);
  ~RoleTracker() { loop_.cancel(timer_); }

  // Reads the file, and blocks. Errors: io.
  [[nodiscard]] Result<> open();
  [[nodiscard]] const roles::KnownRoles& roles() const { return roles_; }
  void on_loaded();
  void on_report(roles::KnownRoles own);  // see ShardEvents::roles_read
  void on_stranger();                     // a node has connected, or has sent a message for a member that is not here

  void on_roots(raft::GroupId group, const std::vector<Bytes>& users);  // see kv::Store::root_users()
  // True if etcd's users let the client do everything, when this node's member last ran.
  [[nodiscard]] bool was_root(raft::GroupId group, const node::Principal* client) const;

  // True if the request starts a member, and must wait for after_look(), because its group's nodes may have roles.
  [[nodiscard]] bool must_ask_before(const net::RequestBody& request);
  // True from the start until the other nodes have been asked.
  [[nodiscard]] bool is_starting() const { return is_starting_ && !parts_.shards.is_loading(); }
  [[nodiscard]] bool can_look() const { return may_ask_ && !parts_.shards.is_loading(); }
  void after_look(node::Task task);  // Requires: can_look()

  // Refuses a member of a group whose nodes may have other roles. Errors: busy, loading.
  [[nodiscard]] Result<> check_start(const net::RequestBody& request) const;
  // For the status of this node's members. Empty: it knows the roles, or its member of `_roles` tells why not.
  [[nodiscard]] std::string problem(const std::string& group) const;
  // True if this node refuses the clients of the group until an operator acts.
  [[nodiscard]] bool refuses_clients(const std::string& group) const;

 private:
  using Rows = std::vector<client::MemberStatus>;
  using State = roles::KnownRoles::State;

  void meet(const std::string& address);
  [[nodiscard]] bool has_heard_majority(const std::vector<std::string>& others, bool counts_self) const;
  void look_soon(Duration pause);
  void look();
  void take(const Rows& rows);
  void find_rival(const Rows& rows);
  [[nodiscard]] bool has_ended(const Rows& rows) const;
  [[nodiscard]] bool is_own_group(const net::PeerStatus& row) const;
  void join(const std::vector<net::PeerStatus>& copies);
  void read_at(const client::MemberStatus& leader);
  void end_look();
  void publish();
  void set_guarded(std::set<std::string> addresses);
  void set_rival(std::optional<roles::KnownRoles> rival);
  void set_open();
  void save();
  [[nodiscard]] bool is_destroyed(raft::GroupId group) const;
  [[nodiscard]] client::AsyncClient& client();

  const HostParts parts_;
  HostContext& host_ = parts_.host;
  const Formations& formations_;
  const Changed changed_;
  node::Loop& loop_ = host_.loop();
  const bool may_ask_ = host_.seams.front().names_nodes;  // otherwise no client has a name, and roles have no effect
  roles::KnownRoles roles_;                               // those that count
  roles::KnownRoles own_;                                 // as its member has reported
  roles::KnownRoles told_;                                // by the other nodes
  std::set<std::string> member_addresses_;  // the addresses of the group's members, as in the file; empty: not guarded
  std::set<std::string> met_;               // addresses of other nodes
  std::set<std::string> asked_;             // in the last look
  std::set<std::string> heard_;             // the addresses in `asked_` that have answered
  std::vector<std::string> awaited_;        // Options::initial_nodes, until a majority has answered
  std::map<raft::GroupId, std::set<std::string>> roots_;  // no entry: authentication is off
  std::optional<roles::KnownRoles> rival_;                // see 7
  raft::NodeId own_id_;                                   // see Survey::own_id
  Instant looked_at_;
  bool had_member_ = false;    // as in the file
  bool is_replacing_ = false;  // the group may be about to list own_id_, so no other member of it may start here
  bool is_starting_ = false;
  bool is_looking_ = false;
  bool is_due_ = false;              // another look must follow the present one
  std::vector<node::Task> waiting_;  // for the next look
  std::vector<node::Task> served_;   // for the present one
  std::unique_ptr<client::AsyncClient> client_;
  snapshots::TaskQueue saves_;
  std::uint64_t saves_begun_ = 0;
  node::TimerId timer_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::host
