// SPDX-License-Identifier: Apache-2.0
//
// Asynchronous administration of groups, on an event loop. Each `done` callback runs on that loop. client.h has the
// blocking versions, and describes the errors.
//
// Creating a group first checks that every host can run its peer, and then starts the peers. If a peer cannot be
// started, the others are removed again, unless they have had a leader. The error lists the hosts where data remains.
//
// A membership change reads the membership from the leader, performs the next step, and repeats. It therefore survives
// a leader change or a lost reply, and an interrupted change can be run again.
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/client/admin.h"
#include "zraft/client/async_client.h"
#include "zraft/client/members.h"

namespace zraft::client {

class Client;

// --- create_group.cc, ensure_group.cc ---

// Creates a group on all its peers. Asynchronous version of Client::create_group().
void create_group(node::Loop& loop, AsyncClient& session, NewGroup group, Instant deadline, Random random,
                  MoveOnlyFunction<void(Result<>)> done);

// Builds the initial membership of the group. `id_of` returns the id for each peer. Errors: bad_request, too_large.
[[nodiscard]] Result<raft::Membership> membership_of(const NewGroup& group,
                                                     const std::function<raft::NodeId(const net::PeerName&)>& id_of);
// Returns a random group id other than 0. The low bits must stay random, because a host picks a group's shard by the id
// modulo the number of shards.
[[nodiscard]] inline raft::GroupId draw_group_id(Random& random) { return {std::max<std::uint64_t>(random.next(), 1)}; }

// Checks that all `hosts` ("host:port") belong to one cluster. Nodes of different clusters refuse each other, so they
// cannot share a group. Requires: every host has answered a request of this client. Errors: wrong_owner.
[[nodiscard]] Result<> check_clusters(AsyncClient& session, const std::vector<std::string>& hosts);

// Forms the group unless it exists, and waits for a leader, like Client::ensure_group(). A client that runs inside a
// node passes that node's name as `node`, and gets the behavior of LocalMember::ensure_group().
void ensure_group(node::Loop& loop, AsyncClient& session, NewGroup group, Instant deadline, Random random,
                  MoveOnlyFunction<void(Result<>)> done, std::string node = {});

// A function that starts the first peer of a restored group, and gives it the initial state. It calls `done` when the
// peer is durable. After a failure, it leaves nothing of the peer behind, and calls `done` with the error.
using Bring = MoveOnlyFunction<void(const net::RestorePeer& first, MoveOnlyFunction<void(Result<>)> done)>;

// Creates a group with an initial state. `bring` starts the first peer, and the other peers fetch the state from that
// peer. `timeout` excludes the time that `bring` takes. `term` is the term of the state's last entry. `digest` is a
// hash that identifies the restore; unless 0, it becomes the upper half of the group id.
// Errors: those of create_group().
void restore_group(node::Loop& loop, AsyncClient& session, NewGroup group, Bring bring, Duration timeout, Random random,
                   MoveOnlyFunction<void(Result<>)> done, raft::Term term = {}, std::uint32_t digest = 0);

// --- gather_status.cc ---

// Whether gather_status() follows a redirect from a former member of the group to a current member. `is_the_end`
// ignores the redirect, and `leads_on` follows it.
enum class Former : std::uint8_t { is_the_end, leads_on };

// Errors: bad_request (the name is empty).
[[nodiscard]] Result<> check_group_name(const std::string& group);

struct AllGroups {};
using Scope = std::variant<AllGroups, std::string>;  // all groups, or those with this name
// Returns the groups that a status request covers: Settings::group, or all groups if that name is empty. In other
// requests, an empty name does not mean all groups.
[[nodiscard]] inline Scope scope_of(const Settings& settings) {
  return settings.group.empty() ? Scope(AllGroups{}) : settings.group;
}

// Collects the status of all members, sorted by peer. Queries `hosts` first, and then the members that their replies
// list. An empty group name gives a single row, with the error of check_group_name().
void gather_status(node::Loop& loop, AsyncClient& session, std::vector<std::string> hosts, const Scope& group,
                   Instant deadline, MoveOnlyFunction<void(std::vector<MemberStatus>)> done,
                   Former former = Former::is_the_end);

// The report of a node that has answered a status request.
struct NodeReport {
  std::string name = {};
  net::NodeStatus status = {};
  std::set<std::string> deleted = {};  // leaderless groups for which an operator has deleted this node's member
};
struct ClusterStatus {
  std::vector<MemberStatus> members = {};
  std::map<std::string, NodeReport> nodes = {};  // the report of each node, by address; filled only with Reach::cluster
  std::vector<std::string> hosts = {};           // the addresses that the caller has named
};
// Which nodes a status request queries. `cluster` means the members and also the spare nodes from the nodes' settings,
// because a spare may have the newest data. A spare that does not answer still appears in the result.
enum class Reach : std::uint8_t { members, cluster };

// Collects the status of one group or of all groups, repeatedly. Remembers the hosts that have answered, in case the
// configured hosts fail later.
class StatusReader {
 public:
  explicit StatusReader(std::vector<std::string> hosts = {}, Scope group = AllGroups{}, Reach reach = Reach::members)
      : given_(std::move(hosts)), group_(std::move(group)), reach_(reach) {}
  // Requires: this object lives until `done` was called.
  void gather(node::Loop& loop, AsyncClient& session, Instant deadline, MoveOnlyFunction<void(ClusterStatus)> done);

 private:
  std::vector<std::string> given_;
  Scope group_;
  Reach reach_;
  std::set<std::string> met_;
};

// Repeats reader.gather() until all nodes have answered or the deadline has passed. One call is not enough for a slow
// node, because gather() waits only about a second. `before` is the result of the previous call.
// Requires: `reader` lives until `done` was called.
void gather_patiently(node::Loop& loop, AsyncClient& session, StatusReader& reader, Instant deadline,
                      MoveOnlyFunction<void(ClusterStatus)> done, ClusterStatus before = {});
// Blocking version of gather_patiently(), with Reach::cluster. `settings` are the settings of `client`.
// Requires: the calling thread may block.
[[nodiscard]] ClusterStatus examine_cluster(Client& client, const Settings& settings, Duration timeout);
// Returns the statuses of the members that have answered.
[[nodiscard]] std::vector<net::PeerStatus> statuses_in(const std::vector<MemberStatus>& rows);
// Checks that `rows`, which all have the same group name, show at most one group with a leader.
// Errors: conflict (groups with different ids have leaders).
[[nodiscard]] Result<> check_one_group(const std::vector<MemberStatus>& rows);

// --- members.cc ---

// Adds, removes, promotes or demotes members. Asynchronous version of Client::change_members().
void change_members(node::Loop& loop, AsyncClient& session, MemberChange change, Instant deadline, Random random,
                    Progress progress, MoveOnlyFunction<void(Result<>)> done, net::Requesters requesters = {});

// Makes `peer` the leader. Asynchronous version of Client::transfer_leadership().
void transfer_leadership(node::Loop& loop, AsyncClient& session, std::string group, std::string peer, Instant deadline,
                         MoveOnlyFunction<void(Result<std::string>)> done, net::Requesters requesters = {});

// --- destroy_group.cc ---

// Stops members and deletes their data. Asynchronous version of Client::destroy().
void destroy(node::Loop& loop, AsyncClient& session, Destruction wanted, Instant deadline,
             MoveOnlyFunction<void(Result<std::vector<std::string>>)> done);

struct DeletionOptions {
  bool is_checked = true;  // if true, the member is deleted only if check_deletion() (copy_gate.h) finds that safe
  bool is_dry_run = false;
  bool ends_group = false;  // the whole group is being destroyed; see net::DestroyPeer
};
// Deletes the member that the row `copy` describes. May call `done` before it returns. Requires: the member has
// answered the status request. Errors: conflict, and any error that the member's node returns.
void destroy_copy(AsyncClient& client, const std::vector<MemberStatus>& rows, const MemberStatus& copy,
                  DeletionOptions options, Instant deadline, MoveOnlyFunction<void(Result<>)> done,
                  net::Requesters requesters = {});

}  // namespace zraft::client
