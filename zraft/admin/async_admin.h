// SPDX-License-Identifier: Apache-2.0
//
// The administration of groups, on an event loop. `done` is called on the loop. For threads: client.h, which also
// describes the errors.
//
// To create a group, all hosts are asked first whether they can run the peer, and then the peers are started. If one
// cannot be started, the others are removed again, unless they have had a leader. The error names where data remains.
//
// A change of members reads the membership from the leader, does the next step, and repeats this. So it continues after
// a change of the leader or a lost answer, and an interrupted change can be repeated.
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

// See Client::create_group().
void create_group(node::Loop& loop, AsyncClient& session, NewGroup group, Instant deadline, Random random,
                  MoveOnlyFunction<void(Result<>)> done);

// The first membership of the group. `id_of` gets each peer. Errors: bad_request, too_large.
[[nodiscard]] Result<raft::Membership> membership_of(const NewGroup& group,
                                                     const std::function<raft::NodeId(const net::PeerName&)>& id_of);
// Any number but 0, because it selects the shard.
[[nodiscard]] inline raft::GroupId draw_group_id(Random& random) { return {std::max<std::uint64_t>(random.next(), 1)}; }

// Nodes of different clusters refuse each other, so they cannot have members of the same group. Requires: all `hosts`
// ("host:port") have answered a request of this client. Errors: wrong_owner.
[[nodiscard]] Result<> check_clusters(AsyncClient& session, const std::vector<std::string>& hosts);

// See Client::ensure_group(). With `node`, the name of the node at the client's home: see LocalMember::ensure_group().
void ensure_group(node::Loop& loop, AsyncClient& session, NewGroup group, Instant deadline, Random random,
                  MoveOnlyFunction<void(Result<>)> done, std::string node = {});

// Starts the first peer of a group with an initial state. Calls `done` when the peer is durable, or with an error if
// nothing remains of it.
using Bring = MoveOnlyFunction<void(const net::RestorePeer& first, MoveOnlyFunction<void(Result<>)> done)>;

// Creates a group with an initial state. `bring` starts the first peer; the others start empty and receive the state
// from it. `timeout` does not include `bring`. `term`: of the last entry in that state. `digest`: of that state;
// unless it is 0, it becomes the upper half of the group's id. Errors: those of create_group().
void restore_group(node::Loop& loop, AsyncClient& session, NewGroup group, Bring bring, Duration timeout, Random random,
                   MoveOnlyFunction<void(Result<>)> done, raft::Term term = {}, std::uint32_t digest = 0);

// --- gather_status.cc ---

// A host whose member was removed from the group can name one that is still in it.
enum class Former : std::uint8_t { is_the_end, leads_on };

// Errors: bad_request (it is empty).
[[nodiscard]] Result<> check_group_name(const std::string& group);

struct AllGroups {};
using Scope = std::variant<AllGroups, std::string>;  // all groups, or those with this name
// An empty Settings::group has always meant all groups, for the status only.
[[nodiscard]] inline Scope scope_of(const Settings& settings) {
  return settings.group.empty() ? Scope(AllGroups{}) : settings.group;
}

// Collects the status of all members, sorted by peer. Starts with `hosts`, and continues with the members that they
// name. An empty name gives one row, with the error of check_group_name().
void gather_status(node::Loop& loop, AsyncClient& session, std::vector<std::string> hosts, const Scope& group,
                   Instant deadline, MoveOnlyFunction<void(std::vector<MemberStatus>)> done,
                   Former former = Former::is_the_end);

// A node that has answered.
struct NodeReport {
  std::string name = {};
  net::NodeStatus status = {};
  std::set<std::string> deleted = {};  // groups without a leader, of which an operator has deleted this node's member
};
struct ClusterStatus {
  std::vector<MemberStatus> members = {};
  std::map<std::string, NodeReport> nodes = {};  // by address; only with Reach::cluster
  std::vector<std::string> hosts = {};           // the addresses that the caller has named
};
// With `cluster`, the spares in the settings of the nodes are asked too, because they may have the newest copy. A spare
// that does not answer has a row like a member.
enum class Reach : std::uint8_t { members, cluster };

// Collects the status of a group, or of all, again and again. It remembers the hosts that have answered, in case that
// those in the settings fail later.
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

// A gathering gives a silent node up after about a second. It may only be slow, so this one asks until the deadline.
// `before`: the result of the previous round. Requires: `reader` lives until `done` was called.
void gather_patiently(node::Loop& loop, AsyncClient& session, StatusReader& reader, Instant deadline,
                      MoveOnlyFunction<void(ClusterStatus)> done, ClusterStatus before = {});
// The same with Reach::cluster, for a thread. `settings`: those of the client. Requires: the thread may block.
[[nodiscard]] ClusterStatus examine_cluster(Client& client, const Settings& settings, Duration timeout);
// Of the members that have answered.
[[nodiscard]] std::vector<net::PeerStatus> statuses_in(const std::vector<MemberStatus>& rows);
// For the rows of one name. Errors: conflict (groups with different ids have leaders).
[[nodiscard]] Result<> check_one_group(const std::vector<MemberStatus>& rows);

// --- members.cc ---

// See Client::change_members().
void change_members(node::Loop& loop, AsyncClient& session, MemberChange change, Instant deadline, Random random,
                    Progress progress, MoveOnlyFunction<void(Result<>)> done, net::Requesters requesters = {});

// See Client::transfer_leadership().
void transfer_leadership(node::Loop& loop, AsyncClient& session, std::string group, std::string peer, Instant deadline,
                         MoveOnlyFunction<void(Result<std::string>)> done, net::Requesters requesters = {});

// --- destroy_group.cc ---

// See Client::destroy().
void destroy(node::Loop& loop, AsyncClient& session, Destruction wanted, Instant deadline,
             MoveOnlyFunction<void(Result<std::vector<std::string>>)> done);

struct DeletionOptions {
  bool is_checked = true;  // by copy_gate.h
  bool is_dry_run = false;
  bool ends_group = false;  // see net::DestroyPeer
};
// Deletes the member of one row, which has answered. May call `done` at once. Errors: conflict, and those of its node.
void destroy_copy(AsyncClient& client, const std::vector<MemberStatus>& rows, const MemberStatus& copy,
                  DeletionOptions options, Instant deadline, MoveOnlyFunction<void(Result<>)> done,
                  net::Requesters requesters = {});

}  // namespace zraft::client
