// SPDX-License-Identifier: Apache-2.0
//
// Tracks the roles of clients on this node. Normally the node's member of the group `_roles` reports them. Without such
// a report, the node does not conclude that there are no roles. It polls the other nodes:
//
//   1. It polls at its start, before it starts a member, and when an unknown node or group contacts it.
//   2. If another node has `_roles`, this node becomes "guarded", and records that in the file `zraft.guarded`.
//   3. A guarded node keeps reading the roles from the leader of `_roles`. Without a leader, the roles are unknown.
//   4. If `_roles` lists a member whose data this node has lost, the node requests a new member in its place.
//   5. The node stays guarded until it sees that an operator has destroyed `_roles`.
//   6. An empty node with Options::initial_nodes treats the roles as unknown until a majority of those nodes has
//      answered. No empty node starts a member of a group until a majority of the group's voters has answered.
//   7. An empty node without initial_nodes admits every client, so a client can create a separate `_roles` on it. If a
//      larger `_roles` (the "rival") then lists the node, the roles are unknown, and the node starts no member.
//
// `zraft.guarded` also lists etcd's users with the role root, because a member that does not run cannot report them.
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

  // Reads the file `zraft.guarded`. Blocks. Errors: io.
  [[nodiscard]] Result<> open();
  [[nodiscard]] const roles::KnownRoles& roles() const { return roles_; }
  void on_loaded();
  void on_report(roles::KnownRoles own);  // takes the roles that this node's member of `_roles` has read
  // Schedules a poll. Called when a node has connected, or has sent a message for a member that is not here.
  void on_unknown_sender();

  // Records the users of etcd who have the role root in this group. `users` is empty if authentication is off.
  void on_roots(raft::GroupId group, const std::vector<Bytes>& users);
  // True if `client` was a root user of etcd in this group when this node's member of the group last ran. Also true if
  // authentication was off at that time.
  [[nodiscard]] bool was_root(raft::GroupId group, const node::Principal* client) const;

  // True if the request would start a member, and this node must first poll the group's other nodes to learn whether
  // they have roles. The caller then delays the request with after_poll().
  [[nodiscard]] bool must_ask_before(const net::RequestBody& request);
  // True from the time the shards have loaded until the first poll of the other nodes ends.
  [[nodiscard]] bool is_starting() const { return is_starting_ && !parts_.shards.is_loading(); }
  [[nodiscard]] bool can_poll() const { return may_ask_ && !parts_.shards.is_loading(); }
  void after_poll(node::Task task);  // Requires: can_poll()

  // Fails if the request would start a member of a group whose nodes may have other roles than this node. Errors: busy,
  // loading.
  [[nodiscard]] Result<> check_start(const net::RequestBody& request) const;
  // Returns the problem with the roles, to be shown in the status of this node's member of `group`. Empty if the node
  // knows the roles, or if its member of `_roles` reports the problem itself.
  [[nodiscard]] std::string problem(const std::string& group) const;
  // True if this node refuses the clients of the group until an operator acts.
  [[nodiscard]] bool refuses_clients(const std::string& group) const;

 private:
  using Rows = std::vector<client::MemberStatus>;
  using State = roles::KnownRoles::State;

  void meet(const std::string& address);
  [[nodiscard]] bool has_heard_majority(const std::vector<std::string>& others, bool counts_self) const;
  void poll_soon(Duration pause);
  void poll();
  void take(const Rows& rows);
  void find_rival(const Rows& rows);
  [[nodiscard]] bool has_ended(const Rows& rows) const;
  [[nodiscard]] bool is_own_group(const net::PeerStatus& row) const;
  void join(const std::vector<net::PeerStatus>& copies);
  void read_at(const client::MemberStatus& leader);
  void end_poll();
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
  // False if certificates carry no names. Roles then have no effect, and this node never polls.
  const bool may_ask_ = host_.seams.front().names_nodes;
  roles::KnownRoles roles_;        // the roles in effect
  roles::KnownRoles own_;          // the roles that this node's member of `_roles` has reported
  roles::KnownRoles from_others_;  // the roles that the other nodes have reported
  // The addresses of the members of `_roles`, as saved in `zraft.guarded`. Empty if this node knows of no such group.
  std::set<std::string> member_addresses_;
  std::set<std::string> met_;    // the addresses of other nodes to include in the next poll
  std::set<std::string> asked_;  // the addresses that the last poll has queried
  std::set<std::string> heard_;  // the addresses in `asked_` that have answered
  // The addresses from Options::initial_nodes. An empty node treats the roles as unknown until a majority of them has
  // answered. The list is then cleared.
  std::vector<std::string> awaited_;
  std::map<raft::GroupId, std::set<std::string>> roots_;  // etcd's root users; no entry if authentication is off
  // Set if this node is listed in a second group named `_roles` that is larger than the node's own `_roles` group.
  std::optional<roles::KnownRoles> rival_;
  raft::NodeId own_id_;  // the random id for this node's next member of `_roles`
  Instant polled_at_;
  bool had_member_ = false;  // whether this node had a member of `_roles`; saved in `zraft.guarded`
  // True while a request to replace this node's lost member of `_roles` may still take effect. The new member will have
  // the id `own_id_`. No other member of `_roles` may start here meanwhile.
  bool is_replacing_ = false;
  bool is_starting_ = false;
  bool is_polling_ = false;
  bool is_due_ = false;              // another poll must follow the current one
  std::vector<node::Task> waiting_;  // tasks to run after the next poll
  std::vector<node::Task> served_;   // tasks to run after the current poll
  std::unique_ptr<client::AsyncClient> client_;
  snapshots::TaskQueue saves_;
  std::uint64_t saves_begun_ = 0;
  node::TimerId timer_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::host
