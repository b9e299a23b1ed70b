// SPDX-License-Identifier: Apache-2.0
//
// How a node comes to have its member of a group. One pure function gives the next step from what the node wants, what
// its disk remembers, and what the other nodes answer. formations.h performs the steps.
//
//   1. A node that finds the group joins it, and gets all data from its leader. It only ever takes an id that it has
//      drawn itself, since its start, because another directory may have the one that the group lists. So it first has
//      that member replaced (raft/replacement.cc). This also holds for the first members, except for the founder.
//   2. Otherwise the nodes tell each other where the data ends that they bring. As in an election, the newest data
//      among a majority has every acknowledged write. Its node founds the group; without data, a fixed one does.
//   3. Only a founder has a log, so only it can become the first leader, and it needs the votes of a majority. A node
//      has one member. So if two nodes found a group at the same time, at most one of the groups gets a leader.
//   4. A member of a group that can never get its first leader gives way, and its node begins again with 1.
//   5. A node neither founds a group nor brings back a member that an operator has destroyed there.
//   6. An empty node that has seen a group of this name in use helps to found no other, even if that group does not
//      list it, or its nodes fall silent. This lasts until these nodes are empty candidates too, or until this node
//      restarts.
//
// The founder draws a random group id. If so many nodes lose their disks that they may found the group, while all
// others are down, they found a second group, as at a first start. Its id keeps the others from mixing the data.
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

// How long a node waits before a step that slow nodes could make wrong. The wait also reveals members of an earlier
// group that the wish does not name, because they connect to this node at least once a second.
constexpr Duration forming_patience = Duration::milliseconds(1'100);

// What a node knows when it decides.
struct Survey {
  Statuses others = {};                                // members and candidates
  std::vector<std::string> without = {};               // the peers that answered, but have no member
  std::optional<net::PeerStatus> member = {};          // of this node
  std::optional<directories::PeerKey> destroyed = {};  // the last member that an operator has destroyed here
  bool may_begin_again = false;                        // somebody has asked for a new group since
  std::string silent_caller = {};                      // takes this node for a member of something, and does not answer
  std::string calling_etcd = {};                       // see Callers
  std::map<std::string, Statuses> at = {};             // `others` again, by the address that was asked
  std::set<std::string> used_at = {};                  // see note_groups_in_use()
  Duration uptime = forming_patience;                  // of this node
  raft::GroupId new_id = {1};                          // random
  raft::NodeId own_id = {};                            // random; it stays until this node has started a member with it
  std::set<std::string> own_at = {};                   // the addresses that lead to this node
  bool is_called = true;                               // another node has connected to this one, for a member
  std::set<std::string> twin_at = {};                  // those that lead to another node with the same name
};

struct Found {
  net::StartPeer start = {};
  bool is_hasty = false;  // a slow node may still answer, so the step must be the same for forming_patience
};
struct Replace {
  net::ChangeMembers change = {};
  net::PeerStatus through = {};  // the member that decides on the change
  std::string lost_peer = {};    // as the group lists this node
  raft::NodeId id = {};          // the own id of this node, once the change has succeeded
  bool is_hasty = false;         // the creator of the group may be about to start the listed member
};
struct Join {
  net::StartPeer start = {};
  net::PeerStatus through = {};  // a member of the group
};
struct GiveWay {
  net::PeerStatus member = {};
  std::string address = {};  // of a member of the other group; empty: there is none
  bool is_hasty = false;     // the creator of the group may be about to start the other members
};
struct Wait {
  enum class For : std::uint8_t {
    moment,           // not worth telling
    answer,           // of a node that is not ready
    nodes,            // more of the first members
    founder,          // another node
    group,            // that this node does not found
    addition,         // the group has no member for this node
    second_addition,  // the same, because it has removed one
    replacement,      // by an operator, because the leader has a version before 14
    leader,           // this node gets no vote until the others have one
    choice,           // between this member's data and another group
    removed,          // this member was removed. This and the later ones are told at once
    twin,             // another directory has this member, at its address
    destroyed,
  };
  For what = For::moment;
  std::string why = {};
  std::string advice = {};                 // waiting alone may not help
  net::PeerStatus about = {};              // the answer that is the reason, if there is one
  std::vector<std::string> addition = {};  // see net::PeerStatus
};
struct Formed {};  // the member of this node knows a leader
// An Error means that the node cannot have its member.
using Step = std::variant<Found, Replace, Join, GiveWay, Wait, Formed, Error>;

// What a front end that stores facts about the group and its members adds to the rules. These are the library's own.
class FormingRules {
 public:
  virtual ~FormingRules() = default;
  // False if the member belongs to a group that only has the same name.
  [[nodiscard]] virtual bool is_own_group(const net::PeerStatus& /*member*/) const { return true; }
  [[nodiscard]] virtual bool is_own_member(const raft::Membership& membership, const raft::Member& member,
                                           const std::string& node) const;
  // The member of `node` in the membership of `row`. Null: there is none.
  [[nodiscard]] const raft::Member* own_member(const net::PeerStatus& row, const std::string& node) const;
  // The term in which the founder began the group of this member. Nothing: the member does not show it.
  [[nodiscard]] virtual std::optional<raft::Term> first_term(const net::PeerStatus& member) const;
  // True if the group of `rival` has all that `member` was founded with.
  [[nodiscard]] virtual bool may_yield(const net::PeerStatus& member, const net::PeerStatus& rival) const;
  // Has the last word.
  [[nodiscard]] virtual Step amend(Step step, const Survey& /*survey*/) const { return step; }
};

// The group that a node wants.
struct DesiredGroup {
  std::string group = {};
  std::string backend = {};
  std::string node = {};                     // the name of this node
  std::string address = {};                  // at which the others reach it
  raft::Membership first = {};               // as this node would found it
  raft::NodeId self = {};                    // in `first`
  std::vector<std::string> addresses = {};   // of the other nodes
  std::uint64_t cluster_id = 0;              // only candidates with the same one count; 0: this node never founds
  bool needs_all = false;                    // false: a majority of the voters founds the group
  bool keeps_ids = false;                    // false: the ids in `first` only tell the candidates apart
  raft::Position last = {};                  // of the data that this node brings; 0: none
  raft::Version version = versions::newest;  // the latest that this node supports
  std::shared_ptr<const FormingRules> rules = std::make_shared<FormingRules>();
};

[[nodiscard]] Step next_step(const DesiredGroup& desired, const Survey& survey);

// Updates `used_at` from one round of answers. It has the addresses at which an empty node has seen a group that has
// had an election (rule 6). While it has any, the node must not report itself as a candidate of its cluster.
void note_groups_in_use(const DesiredGroup& desired, const Survey& survey, std::set<std::string>& used_at);

// `destroyed`: what the node remembers. Without the id of a member, it stands for the whole group.
[[nodiscard]] inline bool is_among_destroyed(std::optional<directories::PeerKey> destroyed,
                                             directories::PeerKey member) {
  return destroyed == member || destroyed == directories::PeerKey{member.first, {}};
}

// For Survey::own_id. It also differs between nodes and starts that have the same seed.
[[nodiscard]] inline raft::NodeId draw_own_id(Random& random, std::string_view node, Instant now) {
  return {mix(mix(random.next(), node), static_cast<std::uint64_t>(now.ns)) | 1};
}

// Starts an empty member in the group of `through`. Requires: no other directory has had this id.
[[nodiscard]] net::StartPeer start_of_joiner(const net::PeerStatus& through, raft::NodeId id, std::string peer);
// The status that a node without a member reports. `is_founding`: it has decided to found the group.
[[nodiscard]] net::PeerStatus candidate_of(const DesiredGroup& desired, bool is_founding = false);
// Whether the group of this member has had an election, as far as the member knows.
[[nodiscard]] bool has_seen_election(const FormingRules& rules, const net::PeerStatus& member);
// True if the log of the member has nothing but what each new group begins with.
[[nodiscard]] bool is_blank(const net::PeerStatus& member);

}  // namespace zraft::host
