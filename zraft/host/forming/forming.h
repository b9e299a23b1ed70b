// SPDX-License-Identifier: Apache-2.0
//
// The rules by which a node gets its member of a group. The pure function next_step() computes the next step from the
// desired group, the node's records on disk, and the answers of the other nodes. formations.h performs the steps.
//
//   1. A node that finds the group joins it, and gets all data from its leader. The node uses only an id that it has
//      drawn itself since its start, because another data directory may have the id that the group lists. So it first
//      has the listed member replaced (raft/replacement.cc). This also holds for the first members, except the founder.
//   2. Otherwise the nodes report to each other the last position of the data that they bring. As in an election, the
//      newest data among a majority has every acknowledged write, so its node founds the group. If no node has data, a
//      fixed order decides.
//   3. Only a founder has a log, so only it can become the first leader, and it needs the votes of a majority. A node
//      has one member. So if two nodes found a group at the same time, at most one of the groups gets a leader.
//   4. If a group can never get its first leader, its member "gives way": the node destroys it, and returns to rule 1.
//   5. A node neither founds a group nor brings back a member that an operator has destroyed there.
//   6. An empty node that has seen a group of this name in use does not help to found another, even if that group does
//      not list it, or its nodes stop answering. This lasts until those nodes are empty candidates too, or until this
//      node restarts.
//
// The founder draws a random group id. Suppose that enough nodes to found the group lose their disks while all others
// are down. They then found a second group, as at a first start. Its different id keeps the data of the two groups
// apart.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "zraft/admin/copy_gate.h"
#include "zraft/admin/first_ids.h"
#include "zraft/base/random.h"
#include "zraft/directories/catalogue.h"
#include "zraft/net/wire.h"

namespace zraft::host {

using Statuses = std::vector<net::PeerStatus>;

using client::first_entries;
using client::is_candidate;

// How long a node delays a step that a late answer from a slow node could prove wrong. If an earlier group still lists
// this node, its members connect here at least once a second. The delay is longer than that, so this node notices them.
constexpr Duration forming_delay = Duration::milliseconds(1'100);

// The input of next_step(): what a node knows after one round of queries.
struct Survey {
  // The statuses of the members and candidates on other nodes. A candidate is a node that wants the group and has no
  // member yet (candidate_of()), not a Raft candidate.
  Statuses others = {};
  std::vector<std::string> without = {};               // the peers that answered, but have no member
  std::optional<net::PeerStatus> member = {};          // this node's own member, if it has one
  std::optional<directories::PeerKey> destroyed = {};  // the last member that an operator has destroyed here
  bool may_begin_again = false;  // true if a request allows a new group, although `destroyed` is set
  // The address of a node that has connected to reach a member here, but does not answer queries. Empty if there is
  // none.
  std::string silent_caller = {};
  std::string calling_etcd = {};            // the address from which an etcd member has just connected
  std::map<std::string, Statuses> at = {};  // the statuses in `others`, by the address that was queried
  std::set<std::string> used_at = {};       // the addresses at which a group of this name was seen in use
  Duration uptime = forming_delay;          // how long this node has been running
  raft::GroupId new_id = {1};               // a random id for the group, in case this node founds it
  // A random id for this node's next member. It stays the same from round to round until that member has started.
  raft::NodeId own_id = {};
  std::set<std::string> own_at = {};   // the addresses that lead to this node
  bool is_called = true;               // true if another node has connected to this one to reach a member
  std::set<std::string> twin_at = {};  // the addresses that lead to another node with this node's name
};

struct Found {
  net::StartPeer start = {};
  // If true, the node founds the group only after next_step() has returned this step for `forming_delay`, because a
  // slow node may still answer.
  bool needs_delay = false;
};
struct Replace {
  net::ChangeMembers change = {};
  net::PeerStatus through = {};  // the member to which `change` is sent
  std::string lost_peer = {};    // the NAME@HOST:PORT under which the group lists this node
  raft::NodeId id = {};          // the id of this node's new member, once the change has succeeded
  // If true, the node first waits for `forming_delay`, because a client that is restoring the group may yet start
  // `lost_peer` itself.
  bool needs_delay = false;
};
struct Join {
  net::StartPeer start = {};
  net::PeerStatus through = {};  // the existing member from whose status `start` was built
};
struct GiveWay {
  net::PeerStatus member = {};
  // If this node gives way to a rival group with the same name: the address of a member of that group. Otherwise empty.
  std::string address = {};
  // If true, the node first waits for `forming_delay`, because a client that is creating the group may yet start the
  // missing members.
  bool needs_delay = false;
};
struct Wait {
  enum class For : std::uint8_t {
    moment,           // a short wait that is not logged
    answer,           // another node must answer, or become ready
    nodes,            // more nodes of the initial membership must be running
    founder,          // another node is to found the group
    group,            // other nodes must create the group, because this node never founds it
    addition,         // an operator must add a member for this node
    second_addition,  // like `addition`, but the group has removed an earlier member of this node
    replacement,      // an operator must replace the member, because the leader is older than version 14
    leader,           // this node gets no vote until the others have elected a leader
    choice,           // an operator must choose between this member's data and another group
    // This node's member was removed. This kind of wait, and the kinds below it, are logged without delay.
    removed,
    twin,  // a copy of this member runs at the member's address, from another directory
    destroyed,
  };
  For what = For::moment;
  std::string why = {};
  std::string advice = {};                 // for the operator; set if waiting alone may not help
  net::PeerStatus about = {};              // the status that causes the wait, if there is one
  std::vector<std::string> addition = {};  // the words of the command that adds this node to the group
};
struct Formed {};  // the member of this node knows a leader
// The result of next_step(). An Error means that the node cannot get a member.
using Step = std::variant<Found, Replace, Join, GiveWay, Wait, Formed, Error>;

// Hooks that adapt the rules at the top of this file. The defaults apply to groups of the library. A front end, such as
// the etcd API, overrides them if it stores its own facts about the group and its members.
class FormingRules {
 public:
  virtual ~FormingRules() = default;
  // False if the member belongs to an unrelated group with the same name.
  [[nodiscard]] virtual bool is_own_group(const net::PeerStatus& /*member*/) const { return true; }
  [[nodiscard]] virtual bool is_own_member(const raft::Membership& membership, const raft::Member& member,
                                           const std::string& node) const;
  // Returns the member that the membership in `row` lists for the node named `node`, or null.
  [[nodiscard]] const raft::Member* own_member(const net::PeerStatus& row, const std::string& node) const;
  // Returns the term in which the founder began the group of this member, or nullopt if the status does not show it.
  [[nodiscard]] virtual std::optional<raft::Term> first_term(const net::PeerStatus& member) const;
  // True if `member` may be destroyed so that its node can join the group of `rival`. The rival group must have all the
  // data with which the group of `member` was founded.
  [[nodiscard]] virtual bool may_yield(const net::PeerStatus& member, const net::PeerStatus& rival) const;
  // Called last in next_step(). Returns the step to perform, which may differ from `step`.
  [[nodiscard]] virtual Step amend(Step step, const Survey& /*survey*/) const { return step; }
};

// The group that a node wants.
struct DesiredGroup {
  std::string group = {};
  std::string backend = {};
  std::string node = {};                    // the name of this node
  std::string address = {};                 // the address at which the other nodes reach this node
  raft::Membership first = {};              // the first membership, if this node founds the group
  raft::NodeId self = {};                   // this node's id in `first`
  std::vector<std::string> addresses = {};  // the addresses of the other nodes
  // The node founds a group only together with nodes that report the same cluster id. 0: it never founds a group.
  std::uint64_t cluster_id = 0;
  // If true, all voters of `first` must be running to found the group. If false, a majority is enough.
  bool needs_all = false;
  bool keeps_ids = false;                    // if false, the founder replaces the ids in `first` with new ones
  raft::Position last = {};                  // the last log position of this node's existing data; 0 if it has none
  raft::Version version = versions::newest;  // the newest protocol version that this node supports
  std::shared_ptr<const FormingRules> rules = std::make_shared<FormingRules>();
};

[[nodiscard]] Step next_step(const DesiredGroup& desired, const Survey& survey);

// Updates `used_at`, the addresses at which this node has seen a group of the desired name in use. A group is in use if
// it has had an election. While `used_at` is not empty, this node must not help to found a second group (rule 6).
void note_groups_in_use(const DesiredGroup& desired, const Survey& survey, std::set<std::string>& used_at);

// True if `member` matches `destroyed`, this node's record of a destroyed member. A record without a member id matches
// every member of its group.
[[nodiscard]] inline bool is_among_destroyed(std::optional<directories::PeerKey> destroyed,
                                             directories::PeerKey member) {
  return destroyed == member || destroyed == directories::PeerKey{member.first, {}};
}

// Draws a value for Survey::own_id. The node's name and the time are mixed in, so the id differs between nodes, and
// between restarts, even if the random seed is the same.
[[nodiscard]] inline raft::NodeId draw_own_id(Random& random, std::string_view node, Instant now) {
  return {mix(mix(random.next(), node), static_cast<std::uint64_t>(now.ns)) | 1};
}

// Returns the request that starts an empty member with the id `id`, in the group of the existing member `through`.
// Requires: no other data directory has ever used `id`.
[[nodiscard]] net::StartPeer start_of_joiner(const net::PeerStatus& through, raft::NodeId id, std::string peer);
// Returns the status that a node reports while it has no member. `is_founding`: the node will found the group itself.
[[nodiscard]] net::PeerStatus candidate_of(const DesiredGroup& desired, bool is_founding = false);
// Whether the group of this member has had an election, as far as the member knows.
[[nodiscard]] bool has_seen_election(const FormingRules& rules, const net::PeerStatus& member);
// True if the member's log has only the entries that every new group begins with.
[[nodiscard]] bool is_blank(const net::PeerStatus& member);

}  // namespace zraft::host
