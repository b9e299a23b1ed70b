// SPDX-License-Identifier: Apache-2.0
//
// See forming.h.
#include "zraft/etcd/cluster/forming.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "zraft/base/versions.h"
#include "zraft/etcd/cluster/initial_cluster.h"
#include "zraft/etcd/group/notes.h"
#include "zraft/net/address.h"

namespace zraft::etcd {
namespace {

constexpr const char* forming_role = "forming";
constexpr const char* founding_role = "founding";
constexpr raft::Position first_entries{{1}, {2}};  // a group without data starts with its members and its version
constexpr raft::Term restored_term{1};             // the term of a directory that etcdutl has made

using Rows = std::vector<net::PeerStatus>;

bool is_candidate(const net::PeerStatus& row) { return row.role == forming_role || row.role == founding_role; }

// True if the URLs may name the same socket. A host name may resolve to any address.
bool may_be_same(const std::string& url, const std::string& other) {
  const auto one = net::parse_address(address_of_url(url).value_or(""));
  const auto two = net::parse_address(address_of_url(other).value_or(""));
  const auto is_name = [](const std::string& host) {
    return !host.contains(':') && host.find_first_not_of("0123456789.") != std::string::npos;
  };
  return one && two && one->port == two->port && (one->host == two->host || is_name(one->host) || is_name(two->host));
}

const raft::Member* own_member(const Candidacy& own, const raft::Membership& membership) {
  if (own.has_data) return membership.find({own.self.id});
  const auto is_own = [&own](const std::string& theirs) {
    return std::ranges::any_of(own.self.peer_urls,
                               [&](const std::string& url) { return address_of_url(url) == address_of_url(theirs); });
  };
  const auto found = std::ranges::find_if(membership.members, [&](const raft::Member& member) {
    return std::ranges::any_of(member_of(membership, member).peer_urls, is_own);
  });
  return found == membership.members.end() ? nullptr : &*found;
}

// True if the group was founded on the same etcd data of which this node has a copy.
bool has_same_origin(const Candidacy& own, const ClusterNote& note) {
  if (!note.is_imported) return false;
  if (own.last.term != restored_term) return note.first_term != restored_term;
  return note.first_term == restored_term && note.imported_bytes == own.store_bytes;
}

// True if the same snapshot was restored here again, after this member had run in that group and told its client URLs.
bool is_restored_again(const Candidacy& own, const raft::Membership& membership) {
  const raft::Member* self = own_member(own, membership);
  return own.last.term == restored_term && self != nullptr && !member_of(membership, *self).client_urls.empty();
}

bool is_own_group(const Candidacy& own, const net::PeerStatus& row) {
  if (is_candidate(row) || row.membership.members.empty()) return false;
  const ClusterNote note = cluster_note_of(row);
  if (own.has_data) {
    return note.id == own.cluster_id && has_same_origin(own, note) && !is_restored_again(own, row.membership);
  }
  return own.joins_only || note.id == own.cluster_id || note.initial_id == own.cluster_id;
}

Step step_into(const Candidacy& own, const net::PeerStatus& row) {
  const ClusterNote note = cluster_note_of(row);
  if (own.has_data && note.first_index < own.committed) {
    return Error{
        Code::conflict,
        "etcd has acknowledged writes up to index " + std::to_string(own.committed.value) +
            " here, but the other nodes began with its data up to index " + std::to_string(note.first_index.value) +
            ". To give these writes up, move away " + own.places +
            ", and start this node again. To keep them, and give up all writes since the swap, stop the other "
            "nodes and move their data away. Then start this node with --force-new-cluster, and add them again "
            "with etcdctl member add"};
  }
  const raft::Member* self = own_member(own, row.membership);
  if (self == nullptr && own.has_data && row.is(net::MemberRole::leader)) return removal_of(own.places);
  if (self == nullptr) {
    return Wait{"the cluster of " + row.peer + " has no member for this node. Add it with: etcdctl member add " +
                own.self.name + " --peer-urls=" + own.self.peer_urls.front() +
                (own.has_data ? ", and move away " + own.places : "")};
  }
  const bool is_incomplete = has_seen_election(row);
  if (!is_incomplete && raft::Position{note.first_term, note.first_index} < own.last) {
    return Wait{"etcd's log is longer here than at " + row.peer + ", so another node must join it first"};
  }
  raft::Membership others = row.membership;
  const raft::NodeId id = self->id;
  std::erase_if(others.members, [id](const raft::Member& member) { return member.id == id; });
  for (auto* ids : {&others.voters, &others.outgoing, &others.promoting, &others.leaving}) std::erase(*ids, id);
  others.notes.erase(id);
  if (others.voters.empty()) {
    return Error{Code::conflict,
                 "this node was the only voter, and has lost its data. Restart a learner with "
                 "--force-new-cluster, or restore a snapshot"};
  }
  return Join{.through = row,
              .start = {.group = row.group,
                        .group_id = row.group_id,
                        .backend = row.backend,
                        .self = id,
                        .peer = own.node + "@" + address_of(*self),
                        .membership = std::move(others),
                        .version = std::max(row.version, versions::v10),
                        .is_incomplete = is_incomplete}};
}

// Chooses the member through which to join: preferably one whose group lists this node, then a leader, then the longest
// log. Waits if even that member has an empty log, because it has only just joined.
Step join(const Candidacy& own, const Rows& rows) {
  const net::PeerStatus& best = *std::ranges::max_element(rows, {}, [&own](const net::PeerStatus& row) {
    return std::tuple(own_member(own, row.membership) != nullptr, row.is(net::MemberRole::leader), !row.leader.empty(),
                      has_seen_election(row), row.last, ~row.group_id.value);
  });
  if (best.last == raft::Index{}) return Wait{best.peer + " has joined the cluster, but has not received its data yet"};
  return step_into(own, best);
}

Step found(const Candidacy& own, const Rows& candidates, bool is_complete) {
  raft::Membership membership;
  for (const Member& member : own.members) {
    if (own.is_forced && member.id != own.self.id) continue;
    const auto row = std::ranges::find(candidates, raft::NodeId{member.id}, &net::PeerStatus::self);
    const std::string node = row == candidates.end() ? "" : row->peer.substr(0, row->peer.find('@'));
    const Result<> put = put_member(membership, member, member.id == own.self.id ? own.node : node);
    if (!put) return put.error();
    if (!member.is_learner || own.is_forced) membership.voters.push_back({member.id});
  }
  std::ranges::sort(membership.voters);
  const raft::Position first = own.has_data ? own.last : first_entries;
  membership.notes[{}] = encode(ClusterNote{.id = own.cluster_id,
                                            .initial_id = own.initial_id,
                                            .first_term = first.term,
                                            .first_index = first.index,
                                            .is_imported = own.has_data,
                                            .imported_bytes = own.store_bytes});
  if (Result<> good = membership.valid(); !good) return good.error();
  return Found{.membership = std::move(membership), .is_complete = is_complete};
}

// Decides which node founds the group. `candidates`: the other candidates of the same cluster.
Step elect(const Candidacy& own, const Rows& candidates) {
  const auto rank = [](raft::Position last, std::uint64_t id) { return std::tuple(last, ~id); };
  std::size_t voters = 0;
  std::size_t present = 0;
  std::string missing;
  for (const Member& member : own.members) {
    const auto row = std::ranges::find(candidates, raft::NodeId{member.id}, &net::PeerStatus::self);
    const bool is_there = row != candidates.end();
    if (is_there && row->role == founding_role) {
      return Wait{.why = row->peer + " founds the cluster", .is_for_founder = true};
    }
    if (is_there && !own.has_data && row->last != raft::Index{}) return Wait{row->peer + " has data of etcd"};
    if (member.is_learner) continue;
    ++voters;
    if (member.id == own.self.id || (is_there && (row->last != raft::Index{}) == own.has_data)) {
      ++present;
    } else {
      missing += (missing.empty() ? "" : ", ") + member.name + " at " + member.peer_urls.front();
    }
  }
  if (own.is_forced) return found(own, {}, /*is_complete=*/own.members.size() == 1);
  if (present <= voters / 2) {
    return Wait{own.has_data ? "a majority of the members must run zraft on their data of etcd. Missing: " + missing +
                                   ". If their data is lost, start this node with --force-new-cluster"
                             : "a majority of the first members must run. Missing: " + missing};
  }
  for (const net::PeerStatus& row : candidates) {
    const auto member = std::ranges::find(own.members, row.self.value, &Member::id);
    if (member == own.members.end() || member->is_learner) continue;
    const bool is_better = rank(own.last, own.self.id) < rank({row.term, row.last}, row.self.value);
    if (is_better || own.self.is_learner) {
      return Wait{.why = row.peer + " is to found the cluster", .is_for_founder = true};
    }
  }
  return found(own, candidates, present == voters);
}

}  // namespace

Result<Candidacy> candidacy_of(const ClusterSettings& settings, const std::string& node) {
  auto members = parse_initial_cluster(settings.initial_cluster, settings.initial_token);
  if (!members) return fail(members);
  const std::string name = settings.member_name.empty() ? node : settings.member_name;
  const auto self = std::ranges::find(*members, name, &Member::name);
  if (self == members->end()) {
    return fail(Code::bad_request, "initial_cluster does not name this member, \"" + name + "\": add " + name + "=URL");
  }
  for (const std::string& url : settings.peer_urls) {
    if (std::ranges::any_of(self->peer_urls, [&url](const auto& other) { return may_be_same(url, other); })) continue;
    return fail(Code::bad_request, "this member advertises the peer URL " + url + ", but initial_cluster has " + name +
                                       "=" + self->peer_urls.front() + ": make them the same");
  }
  return Candidacy{.node = node,
                   .cluster_id = cluster_id_of(*members),
                   .self = *self,
                   .members = *members,
                   .joins_only = settings.initial_state == ClusterSettings::State::existing};
}

Error removal_of(const std::string& places) {
  return {Code::not_found,
          "the member has been permanently removed from the cluster, by etcdctl member remove or by "
          "--force-new-cluster at another member. Its data is kept. To join again, move away " +
              places + ", run etcdctl member add, and start this node with the flags that it prints"};
}

// The status has an empty membership, so that nobody mistakes a candidate for a member.
net::PeerStatus status_of(const Candidacy& own, const std::string& group, bool is_founding) {
  net::PeerStatus status;
  status.group = group;
  status.group_id = {own.joins_only ? 0 : own.cluster_id};
  status.peer = own.node + "@" + address_of_urls(own.self.peer_urls).value_or("");
  status.self = {own.self.id};
  status.role = is_founding ? founding_role : forming_role;
  status.term = own.last.term;
  status.last = own.last.index;
  status.commit = own.committed;
  return status;
}

Step next_step(const Candidacy& own, const Rows& others) {
  Rows members;
  Rows candidates;
  std::string strangers;
  bool is_expected = false;  // another cluster lists this node as a member
  for (const net::PeerStatus& row : others) {
    if (is_own_group(own, row)) {
      members.push_back(row);
    } else if (is_candidate(row) && row.group_id.value == own.cluster_id) {
      candidates.push_back(row);
    } else if (row.is(net::MemberRole::loading, net::MemberRole::damaged)) {
      return Wait{row.peer + " has a member that is " + row.role};
    } else if (row.group_id.value != 0 && !row.is(net::MemberRole::removed) && !own.joins_only) {
      strangers += ". " + row.peer + " has other data, or another initial cluster or token";
      is_expected = is_expected || (!own.has_data && own_member(own, row.membership) != nullptr);
    }
  }
  if (!members.empty()) return join(own, members);
  if (own.has_lost_data) {
    return Wait{.why =
                    "its data is gone, and no other node answers for the cluster. Bring the data back, or restore a "
                    "snapshot. To begin empty, move away " +
                    own.places + ", and start this node again",
                .needs_operator = true};
  }
  if (own.joins_only) return Wait{"the initial state is existing, but no node of the initial cluster has a member"};
  Step step = elect(own, candidates);
  const auto running = std::ranges::find_if(others, [](const auto& row) { return !row.leader.empty(); });
  if (own.has_data && running != others.end() && std::holds_alternative<Wait>(step)) {
    return Wait{.why = (cluster_note_of(*running).id == own.cluster_id ? "" : "cluster ID mismatch: ") + running->peer +
                       " has other data than the files of etcd here, and a leader. To join its cluster, move away " +
                       own.places + ", and start this node with --initial-cluster-state existing. To go back to a " +
                       "snapshot, restore it on all members",
                .needs_operator = true};
  }
  // Several nodes with the same new settings probably mean a fresh start. A single node has more likely lost its data.
  if (is_expected && own.members.size() == 1) step = Wait{"another cluster has a member at this address"};
  if (is_expected) strangers += ". To join that cluster, start with --initial-cluster-state existing";
  if (auto* wait = std::get_if<Wait>(&step)) wait->why += strangers;
  return step;
}

// True if `member` yields to `rival`, a second group that a simultaneous founding or --force-new-cluster has created.
bool gives_way(const net::PeerStatus& member, const net::PeerStatus& rival, const Rows& others) {
  const auto is_in_use = [&member](const net::PeerStatus& row) {
    return row.group_id == member.group_id && has_seen_election(row);
  };
  if (is_in_use(member) || std::ranges::any_of(others, is_in_use)) return false;
  const ClusterNote own = cluster_note_of(member);
  const ClusterNote theirs = cluster_note_of(rival);
  if (!own.is_imported) return !theirs.is_imported;
  return has_same_origin({.last = {own.first_term, own.first_index}, .store_bytes = own.imported_bytes}, theirs);
}

// A term above the first one proves an election, because the term rises only after a majority has granted a pre-vote.
bool has_seen_election(const net::PeerStatus& member) { return cluster_note_of(member).first_term < member.term; }

}  // namespace zraft::etcd
