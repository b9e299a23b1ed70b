// SPDX-License-Identifier: Apache-2.0
//
// See candidacy.h.
#include "zraft/etcd/cluster/candidacy.h"

#include <algorithm>
#include <utility>

#include "zraft/etcd/cluster/initial_cluster.h"
#include "zraft/etcd/cluster/member_changes.h"
#include "zraft/etcd/group/notes.h"
#include "zraft/net/address.h"
#include "zraft/net/peer_name.h"
#include "zraft/net/url.h"

namespace zraft::etcd {
namespace {

using host::Step;
using host::Wait;
using For = Wait::For;

// The last term in a data directory that `etcdutl snapshot restore` has made.
constexpr raft::Term restored_term{1};

constexpr const char* advice_without_majority =
    "If too few of them have their data, restart one that has it with --force-new-cluster";

// True if the URLs may name the same socket. A host name may resolve to any address.
bool may_be_same(const std::string& url, const std::string& other) {
  const auto one = net::parse_address(address_of_url(url).value_or(""));
  const auto two = net::parse_address(address_of_url(other).value_or(""));
  const auto is_name = [](const std::string& host) {
    return !host.contains(':') && host.find_first_not_of("0123456789.") != std::string::npos;
  };
  return one && two && one->port == two->port && (one->host == two->host || is_name(one->host) || is_name(two->host));
}

// True if the group that `note` describes was founded on the same etcd data that this node has.
bool has_same_origin(const Candidacy& own, const ClusterNote& note) {
  if (!note.is_imported) return false;
  if (own.last.term != restored_term) return note.first_term != restored_term;
  return note.first_term == restored_term && note.imported_bytes == own.store_bytes;
}

bool has_started(const raft::Membership& membership, const raft::Member& member) {
  return !member_note_of(membership, member).name.empty();
}

void set_public_id(raft::Membership& membership, raft::NodeId id, std::uint64_t public_id) {
  MemberNote note = member_note_of(membership, *membership.find(id));
  note.id = public_id;
  membership.notes[id] = encode(note);
}

// If the step founds a group or replaces a member, records the member ids that etcd's clients will see. The ids go into
// MemberNotes (group/notes.h), which needs group version 14. A new group gets the ids in its first membership, because
// its members learn the group version only after they have applied the log.
void keep_public_ids(Step& step) {
  if (auto* found = std::get_if<host::Found>(&step); found != nullptr && found->start.version >= versions::v14) {
    raft::Membership& first = found->start.membership;
    for (const raft::Member& member : first.members) set_public_id(first, member.id, member.id.value);
  }
  auto* const replace = std::get_if<host::Replace>(&step);
  if (replace == nullptr || replace->through.version < versions::v14) return;
  if (!replace->change.wanted.notes.contains(replace->id)) return;
  set_public_id(replace->change.wanted, replace->id, public_id_of(replace->through.membership, replace->change.lost));
}

class EtcdFormingRules final : public host::FormingRules {
 public:
  explicit EtcdFormingRules(Candidacy own) : own_(std::move(own)) {}

  // True if the member with the status `row` belongs to the group that this node should be part of. A node without etcd
  // data accepts any group made by `zraft create` or `zraft restore`; such a group has no ClusterNote (group/notes.h).
  // The group need not list the node. Otherwise two empty nodes that `zraft recover` has dropped would found a second
  // group.
  [[nodiscard]] bool is_own_group(const net::PeerStatus& row) const override {
    if (row.membership.members.empty()) return false;
    const ClusterNote note = cluster_note_of(row);
    if (own_.has_data) return note.id == own_.cluster_id && has_same_origin(own_, note) && !is_restored_again(row);
    return own_.joins_only || note.id == own_.cluster_id || note.initial_id == own_.cluster_id ||
           !row.membership.notes.contains({}) || (own_.takes_commands && own_member(row, own_.node) != nullptr);
  }

  [[nodiscard]] bool is_own_member(const raft::Membership& membership, const raft::Member& member,
                                   const std::string& /*node*/) const override {
    if (own_.has_data) return public_id_of(membership, member.id) == own_.self.id;
    // With `takes_commands`, the node recognizes its member by name instead of by peer URL. The exception is a member
    // that etcdctl has just added: it has no name yet, so its URLs are compared below.
    const auto has_own_name = [&](const raft::Member& one) {
      return net::name_in(one.peer) == own_.node || member_note_of(membership, one).name == own_.self.name;
    };
    if (own_.takes_commands &&
        (std::ranges::any_of(membership.members, has_own_name) || has_started(membership, member))) {
      return has_own_name(member);
    }
    const auto is_same = [](const auto& one, const auto& other) {
      return address_of_url(one) == address_of_url(other);
    };
    const std::vector<std::string> urls = member_of(membership, member).peer_urls;
    return std::ranges::find_first_of(urls, own_.self.peer_urls, is_same) != urls.end();
  }

  [[nodiscard]] std::optional<raft::Term> first_term(const net::PeerStatus& row) const override {
    return row.membership.notes.contains({}) ? cluster_note_of(row).first_term : FormingRules::first_term(row);
  }

  [[nodiscard]] bool may_yield(const net::PeerStatus& member, const net::PeerStatus& rival) const override {
    const ClusterNote ours = cluster_note_of(member);
    const ClusterNote theirs = cluster_note_of(rival);
    if (ours.id != theirs.id || !ours.is_imported) return ours.id == theirs.id && !theirs.is_imported;
    return has_same_origin({.last = {ours.first_term, ours.first_index}, .store_bytes = ours.imported_bytes}, theirs);
  }

  [[nodiscard]] Step amend(Step step, const host::Survey& survey) const override {
    keep_public_ids(step);
    const auto* const wait = std::get_if<Wait>(&step);
    if (auto* why = std::get_if<Error>(&step)) {
      // The error would stop the node. With `takes_commands` the node may also run other groups, so it waits instead.
      if (own_.takes_commands) return Wait{For::choice, why->text, "See zraft health"};
      why->text =
          "this node was the only voter, and has lost its data. Restart a learner with --force-new-cluster, or restore "
          "a snapshot";
    }
    if (const auto* join = std::get_if<host::Join>(&step)) return amend_join(step, join->through);
    if (const auto* replace = std::get_if<host::Replace>(&step)) return amend_join(step, replace->through);
    if (wait != nullptr && !survey.member && !wait->about.membership.members.empty() && wait->what != For::destroyed) {
      return amend_join(step, wait->about);
    }
    if (wait != nullptr && survey.member) return amend_for_member(*wait, *survey.member);
    const bool has_group = std::ranges::any_of(survey.others, [this](const auto& row) { return is_own_group(row); });
    if (survey.member || has_group || (wait != nullptr && wait->what == For::destroyed)) return step;
    return amend_founding(std::move(step), survey);
  }

 private:
  // True if this node's etcd data comes from a later snapshot restore than the one that the group in `row` began with.
  // That is so if the data is freshly restored, but this node's member has already published client URLs in the group.
  [[nodiscard]] bool is_restored_again(const net::PeerStatus& row) const {
    const raft::Member* self = own_member(row, own_.node);
    return own_.last.term == restored_term && self != nullptr && !member_of(row.membership, *self).client_urls.empty();
  }

  // Returns the step with which this node takes over `member`, or nullopt if that is not possible now. `member` was
  // added by etcdctl and has never started. `row` must be the leader's status. The node keeps the member's id, which is
  // safe because no data directory uses that id yet. This works in any group version.
  [[nodiscard]] std::optional<host::Replace> claim_of(const net::PeerStatus& row, const raft::Member& member) const {
    if (!row.is(net::MemberRole::leader) || row.membership.is_joint()) return std::nullopt;
    if (has_started(row.membership, member) || row.membership.is_voter(member.id)) return std::nullopt;
    Member self = own_.self;
    self.id = public_id_of(row.membership, member.id);
    Changed started = with_started(row, self, own_.node);
    if (!started || *started == row.membership) return std::nullopt;
    return host::Replace{{row.group, row.membership_index, std::move(*started)}, row, member.peer, member.id};
  }

  [[nodiscard]] Step amend_join(Step step, const net::PeerStatus& row) const {
    const ClusterNote note = cluster_note_of(row);
    if (own_.has_data && note.first_index < own_.committed) {
      return Error{
          Code::conflict,
          "etcd has acknowledged writes up to index " + std::to_string(own_.committed.value) +
              " here, but the other nodes began with its data up to index " + std::to_string(note.first_index.value) +
              ". To give these writes up, move away " + own_.places +
              ", and start this node again. To keep them, and give up all writes since the swap, stop the other "
              "nodes and move their data away. Then start this node with --force-new-cluster, and add them again "
              "with etcdctl member add"};
    }
    auto* const wait = std::get_if<Wait>(&step);
    if (wait == nullptr && !host::has_seen_election(*this, row) &&
        raft::Position{note.first_term, note.first_index} < own_.last) {
      return Wait{For::answer,
                  "etcd's log is longer here than at " + row.peer + ", so another node must join it first"};
    }
    if (std::holds_alternative<host::Join>(step)) return step;
    if (const raft::Member* const own = own_member(row, own_.node)) {
      if (auto claim = claim_of(row, *own)) return std::move(*claim);
      if (wait != nullptr && !own_.takes_commands) {
        wait->advice = wait->what == For::leader ? advice_without_majority
                                                 : "Upgrade the leader, or run etcdctl member remove and member add";
      }
      return step;
    }
    if (own_.has_data && row.is(net::MemberRole::leader)) return removal_of(own_.places);
    if (own_.takes_commands && !own_.has_data) return step;
    const std::string urls = "--peer-urls=" + net::join_list(own_.self.peer_urls);
    return Wait{.what = For::addition,
                .why = "the cluster of " + row.peer + " has no member for this node. Add it with: etcdctl member add " +
                       own_.self.name + " " + urls + (own_.has_data ? ", and move away " + own_.places : ""),
                .addition = {"etcdctl", "member", "add", own_.self.name, urls}};
  }

  // Rewrites the messages in `wait` in etcd's terms, for a node that already has a member. A conflict with another
  // cluster is reported as "cluster ID mismatch". Start scripts such as Bitnami's may delete this node's data when they
  // see that text. So the text is left out if the other cluster began empty by accident, that is, if it has the same id
  // and no imported data.
  [[nodiscard]] Wait amend_for_member(Wait wait, const net::PeerStatus& member) const {
    if (own_.takes_commands) return wait;
    if (wait.what == For::removed) wait.advice.clear();  // the error of removal_of() has the advice
    if (wait.what == For::leader) wait.advice = advice_without_majority;
    if (wait.what != For::choice) return wait;
    const ClusterNote theirs = cluster_note_of(wait.about);
    if (theirs.id != cluster_note_of(member).id || theirs.is_imported) wait.why = "cluster ID mismatch: " + wait.why;
    wait.advice =
        "To go on with this data, stop the nodes of that cluster and move their data away; if then no majority is "
        "left, restart this node with --force-new-cluster. To give it up, move away " +
        own_.places + ", and start this node with --initial-cluster-state existing";
    return wait;
  }

  [[nodiscard]] Step amend_founding(Step step, const host::Survey& survey) const {
    auto* const found = std::get_if<host::Found>(&step);
    if (found != nullptr && own_.is_forced) found->needs_delay = own_.members.size() > 1;
    if (found != nullptr && !survey.calling_etcd.empty() && !own_.has_data) {
      return Wait{For::answer, "this node has no data, but etcd at " + survey.calling_etcd +
                                   " takes it for a member. Swap the members that have data, or stop that etcd to "
                                   "begin empty"};
    }
    if (found != nullptr && !survey.calling_etcd.empty() && own_.is_forced) {
      return Wait{For::answer,
                  "force_new_cluster is set, but etcd at " + survey.calling_etcd +
                      " still takes this node for a member, so two clusters would take writes",
                  "Remove force_new_cluster, or stop that etcd"};
    }
    const auto* const wait = std::get_if<Wait>(&step);
    if (wait != nullptr && wait->what == For::group) {
      if (!own_.has_lost_data) {
        return Wait{For::group, "the initial state is existing, but no node of the initial cluster has a member"};
      }
      return Wait{For::group, "its data is gone, and no other node answers for the cluster",
                  "Bring the data back, or restore a snapshot. To begin empty, move away " + own_.places +
                      ", and start this node again"};
    }
    // The operator must decide, because the other nodes already have a group that is in use.
    if (wait != nullptr && wait->what == For::choice) {
      return Wait{For::choice, wait->why,
                  std::string("To join that group, start this node with ") +
                      (own_.takes_commands ? "initial_cluster_state = existing" : "--initial-cluster-state existing") +
                      ", and add it if it is no member yet. " + wait->advice};
    }
    const auto running = std::ranges::find_if(survey.others, [](const auto& row) { return !row.leader.empty(); });
    if (own_.has_data && running != survey.others.end() && wait != nullptr) {
      return Wait{For::choice,
                  (cluster_note_of(*running).id == own_.cluster_id ? "" : "cluster ID mismatch: ") + running->peer +
                      " has other data than the files of etcd here, and a leader",
                  "To join its cluster, move away " + own_.places +
                      ", and start this node with --initial-cluster-state existing. To go back to a snapshot, restore "
                      "it on all members"};
    }
    return with_foreign_nodes(std::move(step), survey.others);
  }

  [[nodiscard]] Step with_foreign_nodes(Step step, const host::Statuses& others) const {
    std::string more;
    bool is_expected = false;  // another cluster lists this node as a member
    for (const net::PeerStatus& row : others) {
      const bool is_known = host::is_candidate(row) ? row.group_id.value == own_.cluster_id || row.group_id.value == 0
                                                    : row.membership.members.empty();
      if (is_known) continue;
      more += ". " + row.peer + " has other data, or another initial cluster or token";
      is_expected = is_expected || (!own_.has_data && own_member(row, own_.node) != nullptr);
    }
    // Another cluster lists this node as a member, but the node has no data and its settings name no other member. It
    // has probably lost its data. So it waits instead of founding a cluster, even if the other cluster was never used.
    if (is_expected && own_.members.size() == 1)
      step = Wait{For::choice, "another cluster has a member at this address"};
    if (is_expected) more += ". To join that cluster, start with --initial-cluster-state existing";
    auto* const wait = std::get_if<Wait>(&step);
    if (wait != nullptr && wait->what == For::nodes && own_.has_data) {
      wait->why = "a majority of the members must run zraft on their data of etcd" +
                  wait->why.substr(wait->why.find('.')) +
                  ". If their data is lost, start this node with --force-new-cluster";
    }
    if (wait != nullptr) wait->why += more;
    return step;
  }

  const Candidacy own_;
};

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

Result<host::DesiredGroup> desired_group(const Candidacy& own, const std::string& group) {
  host::DesiredGroup desired{.group = group,
                             .backend = "memory-counted",
                             .node = own.node,
                             .address = address_of_urls(own.self.peer_urls).value_or(""),
                             .self = {own.self.id},
                             .cluster_id = own.joins_only ? 0 : own.cluster_id,
                             .keeps_ids = true,
                             .last = own.last,
                             .rules = std::make_shared<EtcdFormingRules>(own)};
  for (const Member& member : own.members) {
    const bool is_self = member.id == own.self.id;
    if (!is_self) desired.addresses.push_back(address_of_urls(member.peer_urls).value_or(""));
    if (own.joins_only || (own.is_forced && !is_self)) continue;
    if (const Result<> put = put_member(desired.first, member, is_self ? own.node : ""); !put) return fail(put);
    if (!member.is_learner || own.is_forced) desired.first.voters.push_back({member.id});
  }
  std::ranges::sort(desired.first.voters);
  const raft::Position first = own.has_data ? own.last : host::first_entries;
  desired.first.notes[{}] = encode(ClusterNote{.id = own.cluster_id,
                                               .initial_id = own.initial_id,
                                               .first_term = first.term,
                                               .first_index = first.index,
                                               .is_imported = own.has_data,
                                               .imported_bytes = own.store_bytes});
  if (const Result<> good = desired.first.valid(); !good && !own.joins_only) return fail(good);
  return desired;
}

}  // namespace zraft::etcd
