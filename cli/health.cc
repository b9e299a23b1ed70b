// SPDX-License-Identifier: Apache-2.0
//
// See health.h.
#include "cli/health.h"

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "zraft/admin/advice.h"
#include "zraft/admin/change_plan.h"
#include "zraft/admin/copy_gate.h"
#include "zraft/admin/json.h"
#include "zraft/base/printable.h"
#include "zraft/etcd/group/notes.h"
#include "zraft/net/peer_name.h"
#include "zraft/raft/lineage.h"
#include "zraft/raft/quorum.h"
#include "zraft/roles/roles.h"

namespace zraft::cli {
namespace {

using client::MemberStatus;
using net::MemberRole;
using Remedy = Advice::Action;
using Line = client::CommandWords;

constexpr std::uint64_t small_write_bytes = 256;
constexpr std::uint64_t notable_memory_bytes = std::uint64_t{64} << 20;
constexpr const char* rejoining_of_etcd =
    "stop the node, move its data directory away, and start it with --initial-cluster-state existing";

bool is_present(const MemberStatus& row) { return row.error.code == Code::ok && !row.status.is(MemberRole::removed); }

// All that the nodes report under one name.
class GroupHealth {
 public:
  GroupHealth(std::string name, const std::vector<const MemberStatus*>& present,
              const std::map<std::string, const MemberStatus*>& failed, std::vector<HealthProblem>& problems)
      : name_(std::move(name)), failed_(failed), problems_(problems) {
    for (const MemberStatus* row : present) {
      (client::is_candidate(row->status) ? forming_ : members_).push_back(row);
      if (!client::is_candidate(row->status)) reports_.push_back(row->status);
      has_etcd_flags_ = has_etcd_flags_ || row->status.serves_only_peers;
    }
    if (members_.empty()) return;
    id_ = (*std::ranges::max_element(members_, {}, [this](const MemberStatus* row) {
            return rank(row->status);
          }))->status.group_id;
    if (const net::PeerStatus* best = client::best_informed(reports_, id_)) {
      membership_ = client::with_promised_votes(best->membership, reports_);
    }
    for (const MemberStatus* row : members_) {
      if (row->status.group_id == id_ && !row->status.leader.empty()) led_ = row;
    }
  }

  [[nodiscard]] const raft::Membership& membership() const { return membership_; }
  [[nodiscard]] const MemberStatus* led() const { return led_; }

  void check() {
    const bool has_rival = check_other_groups();
    if (led_ == nullptr && !members_.empty() && !has_rival) check_majority();
    for (const MemberStatus* row : members_) {
      if (row->status.group_id == id_) check_member(*row);
    }
    if (const net::PeerStatus* best = client::best_informed(reports_, id_)) {
      check_memory(*best);
      check_quota(*best);
    }
    for (const MemberStatus* row : forming_) check_forming(*row);
    for (const raft::Member& member : membership_.members) {
      if (find(member.id) == nullptr) check_absent(member);
    }
  }

 private:
  void tell(std::string text, Advice advice = {}) { problems_.push_back({name_, std::move(text), std::move(advice)}); }

  [[nodiscard]] bool is_continued(raft::GroupId id) const {
    return std::ranges::any_of(reports_, [id](const auto& row) { return raft::continues(row.membership, id); });
  }
  // True for a store that has never had a key.
  [[nodiscard]] bool is_unused(raft::GroupId id) const {
    const auto is_empty = [](const net::PeerStatus& row) {
      return row.has_revisions && row.data_bytes == 0 && row.history_bytes == 0;
    };
    const auto shows_it = [&](const net::PeerStatus& row) {
      return row.group_id == id && row.is(MemberRole::leader) && row.applied == row.last && is_empty(row);
    };
    return std::ranges::any_of(reports_, shows_it);
  }
  // The group of the highest member is the one that the name stands for.
  [[nodiscard]] std::tuple<bool, bool, bool, raft::Index, raft::GroupId> rank(const net::PeerStatus& row) const {
    const bool is_needed = !row.leader.empty() || !client::is_needless(row, reports_);
    const bool works = !row.leader.empty() || client::has_majority(reports_, row.group_id, row.membership);
    return {!is_continued(row.group_id), is_needed && !is_unused(row.group_id), works, row.last, row.group_id};
  }
  [[nodiscard]] const MemberStatus* find(raft::NodeId self) const {
    const auto found = std::ranges::find_if(
        members_, [&](const MemberStatus* row) { return row->status.group_id == id_ && row->status.self == self; });
    return found == members_.end() ? nullptr : *found;
  }
  // Null: the node of this member answers.
  [[nodiscard]] const MemberStatus* silence_of(const raft::Member& member) const {
    const auto found = failed_.find(member.peer);
    const bool answers = found == failed_.end() || found->second->error.code == Code::not_found;
    return answers || find(member.id) != nullptr ? nullptr : found->second;
  }

  // Returns true if the operator must settle which group to keep, before anything else.
  bool check_other_groups() {
    std::set<raft::GroupId> told;
    for (const MemberStatus* row : members_) {
      const net::PeerStatus& other = row->status;
      if (other.group_id == id_) continue;
      if (client::is_beyond_recovery(other, reports_)) continue;  // see add_copies_beyond_recovery()
      if (other.leader.empty() && client::is_needless(other, reports_)) {
        tell_left_over(*row);
      } else if (is_continued(other.group_id)) {
        tell(row->peer + ": its group was rebuilt without it, and it stops when it hears of that", {Remedy::wait});
      } else if (other.is(MemberRole::loading)) {
        told.insert(other.group_id);
        tell(row->peer + ": " + client::problem_of(other), {Remedy::wait});
      } else if (told.insert(other.group_id).second) {
        tell_rival(*row);
      }
    }
    return !told.empty();
  }

  void tell_left_over(const MemberStatus& row) {
    const std::string text = row.peer + ": the group continues without it, and does not need its data: ";
    if (row.status.serves_only_peers) return tell(text + rejoining_of_etcd);
    const Line line = client::command_of(row.address, "destroy", {name_, row.peer});
    tell(text + "run: " + client::shell_line(line), {Remedy::run, row.peer, line});
  }

  [[nodiscard]] Line destruction_of(const MemberStatus& at) const {
    return client::command_of(at.address, "destroy", {name_}, {"--id", std::to_string(at.status.group_id.value)});
  }

  void tell_rival(const MemberStatus& row) {
    const MemberStatus& own = **std::ranges::find(members_, id_, [](const auto* one) { return one->status.group_id; });
    const std::string text = "two different groups have this name, one at " + own.peer + " and one at " + row.peer +
                             (led_ != nullptr && !row.status.leader.empty() ? ", and both take writes. " : ". ");
    if (has_etcd_flags_) {
      return tell(text +
                  "Save both with etcdctl snapshot save, and choose. At each node of the one that you give up, " +
                  rejoining_of_etcd);
    }
    if (is_unused(row.status.group_id)) {
      return tell(text + "The second has never had a key. Delete it: " + client::shell_line(destruction_of(row)),
                  {Remedy::run, row.peer, destruction_of(row)});
    }
    tell(text + "Each may have writes that the other lacks. Save both with zraft backup, and choose. To give up the " +
         "first: " + client::shell_line(destruction_of(own)) +
         ". To give up the second: " + client::shell_line(destruction_of(row)));
  }

  void check_majority() {
    const std::string text = "no leader, so it accepts no writes: ";
    const auto will_vote = [this](raft::NodeId id) {
      const MemberStatus* row = find(id);
      return row != nullptr && (client::can_vote(row->status) || row->status.is(MemberRole::loading));
    };
    const auto is_loading = [](const MemberStatus* row) { return row->status.is(MemberRole::loading); };
    if (std::ranges::any_of(forming_, [this](const MemberStatus* row) { return can_join(*row); })) {
      return tell(text + "nodes are about to join it", {Remedy::wait});
    }
    // After a start or a failure, an election takes a moment. Nobody should think of zraft recover then.
    if (std::ranges::any_of(members_, is_loading) || (!membership_.voters.empty() && can_elect(will_vote))) {
      return tell(text + "the members elect one. If this lasts, their nodes cannot reach each other, or have a " +
                      "problem below",
                  {Remedy::wait});
    }
    const MemberStatus* newest = nullptr;
    for (const MemberStatus* row : members_) {
      if (row->status.group_id != id_ || row->status.last == raft::Index{}) continue;
      if (newest == nullptr || client::has_newer_log(row->status, newest->status)) newest = row;
    }
    const bool is_any_silent =
        std::ranges::any_of(membership_.members, [this](const auto& member) { return silence_of(member) != nullptr; });
    const std::string start = "a majority of the voters must run and reach each other";
    const auto has_failed = [this](raft::NodeId id) {
      return find(id) != nullptr && find(id)->status.is(MemberRole::stopped);
    };
    if (!membership_.voters.empty() && can_elect([&](raft::NodeId id) { return will_vote(id) || has_failed(id); })) {
      return tell(text + "members have failed, and keep their data. Mend the cause below, and restart their nodes");
    }
    if (newest == nullptr) {
      return tell(text + (is_any_silent ? start
                                        : "no member has a usable copy. If the cause below is in your state machine, "
                                          "mend it and restart the nodes. Else mount their disks, or restore a backup"),
                  {is_any_silent ? Remedy::wait : Remedy::decide});
    }
    const auto damaged = std::ranges::find_if(members_, [this](const MemberStatus* row) {
      return row->status.group_id == id_ && row->status.is(MemberRole::damaged);
    });
    const Advice rebuild = has_etcd_flags_
                               ? Advice{Remedy::restart_with, newest->peer, {"--force-new-cluster"}}
                               : Advice{Remedy::run_stopped, newest->peer,
                                        client::command_of({}, "recover", {name_}, {"--data", "DIR", "--apply"})};
    const std::string how = (has_etcd_flags_ ? "restart the node of " + newest->peer + " once with "
                                             : "stop the node of " + newest->peer + ", and run there: ") +
                            client::shell_line(rebuild.command);
    if (damaged != members_.end()) {
      return tell(text + (*damaged)->peer +
                      " is damaged, and may have the newest copy. Restore its files, and restart " +
                      "it. To give that copy up, stop its node. Then " + how,
                  {is_any_silent ? Remedy::wait : Remedy::decide});
    }
    if (is_any_silent) return tell(text + start + ". If a majority is lost for good, " + how, {Remedy::wait});
    const std::string finish = has_etcd_flags_ ? ""
                                               : ". If you have destroyed the group on purpose: " +
                                                     client::shell_line(destruction_of(*newest));
    tell(text + "too few voters have their data. If their disks are only not mounted, mount them. Otherwise " + how +
             finish,
         rebuild);
  }

  // The member for which a node without data would get a successor. Null: there is none.
  [[nodiscard]] const raft::Member* member_for(const MemberStatus& forming) const {
    const auto found = std::ranges::find_if(membership_.members, [&](const raft::Member& member) {
      const bool has_its_name = !has_etcd_flags_ && net::name_in(member.peer) == net::name_in(forming.peer);
      return has_its_name || net::address_in(member.peer) == forming.address;
    });
    return found == membership_.members.end() ? nullptr : &*found;
  }

  // Without a leader, a node without data gets a member only in a new group, or from the other one of two voters.
  [[nodiscard]] bool can_join(const MemberStatus& forming) const {
    const raft::Member* const lost = member_for(forming);
    if (lost == nullptr) return false;
    const auto is_new = [this](const net::PeerStatus& row) {
      return row.group_id != id_ || client::is_needless(row, {}) || etcd::cluster_note_of(row).first_term == row.term;
    };
    const auto is_survivor = [lost](const net::PeerStatus& row) { return client::can_go_on_alone(row, lost->id); };
    return forming.status.version_newest < versions::v14 || std::ranges::all_of(reports_, is_new) ||
           std::ranges::any_of(reports_, is_survivor);
  }

  // In a group of two, a member that has lost its data counts as well (raft/quorum.h).
  [[nodiscard]] bool can_elect(const auto& will_vote) const {
    const auto is_incomplete = [this](raft::NodeId id) {
      return find(id) != nullptr && find(id)->status.is(MemberRole::incomplete);
    };
    const auto is_there = [&](raft::NodeId id) { return will_vote(id) || is_incomplete(id); };
    return raft::is_quorum(membership_, is_there, is_incomplete);
  }

  void check_member(const MemberStatus& row) {
    const net::PeerStatus& member = row.status;
    // Its node did not run when it was removed, and so it cannot know.
    const bool has_joined =
        member.membership.find(member.self) != nullptr || raft::was_removed(membership_, member.self);
    const bool is_left_over = has_joined && member.leader.empty() && membership_.find(member.self) == nullptr;
    if (is_left_over && client::check_deletion(member, reports_)) return tell_left_over(row);
    if (led_ == nullptr && member.problem.empty()) return;
    const std::string problem = client::problem_of(member);
    if (problem.empty()) return;
    // An interrupted change has started this member, and has not added it. The group does not count on it.
    const bool is_unlisted = membership_.find(member.self) == nullptr && member.last == raft::Index{};
    if (is_unlisted && member.problem.empty() && !member.is(MemberRole::loading)) return;
    if (member.is(MemberRole::damaged) && led_ != nullptr && client::check_deletion(member, reports_)) {
      return tell_damaged(row);
    }
    tell(row.peer + ": " + problem, {member.problem.empty() ? Remedy::wait : Remedy::decide, row.peer});
  }

  void check_memory(const net::PeerStatus& store) {
    for (const raft::Member& member : store.membership.members) {
      if (std::ranges::count(store.too_small, member.id) == 0) continue;
      tell(client::problem_of_small(member.peer, store.memory_needed), {Remedy::decide, member.peer});
    }
  }

  // A node that is killed while it loads its store has not told anybody how little memory it has.
  [[nodiscard]] std::string with_memory() const {
    const net::PeerStatus* const best = client::best_informed(reports_, id_);
    if (best == nullptr || best->memory_needed < notable_memory_bytes) return {};
    return ", with at least " + std::to_string(best->memory_needed >> 20) + " MiB of memory";
  }

  // The status does not say whether a chosen quota or the memory is the limit.
  void check_quota(const net::PeerStatus& store) {
    const bool is_full = store.quota_bytes != 0 && store.quota_bytes < store.data_bytes + small_write_bytes;
    if (!is_full && !store.has_alarm) return;
    const std::string quota = has_etcd_flags_ ? "--quota-backend-bytes" : "the quota with zraft store";
    tell("its store is full or has an alarm, and refuses writes that add data: delete keys and compact, or raise " +
         quota + ", as far as the memory of the nodes allows" +
         (store.has_alarm ? ". Then run: etcdctl alarm disarm" : ""));
  }

  // A new member would fail too if the cause is the disk or the program, so a person must read the cause.
  void tell_damaged(const MemberStatus& row) {
    const std::string text = row.peer + ": " + row.status.problem;
    if (row.status.fetching.bytes_total > 0) return tell(text + ". It fetches a snapshot", {Remedy::wait, row.peer});
    const std::string others = ". The others have all its writes. To fetch them anew, ";
    if (has_etcd_flags_) {
      return tell(text + others + rejoining_of_etcd, {Remedy::decide, row.peer});
    }
    const Line line = client::renewal_of(led_->address, name_, row.peer);
    tell(text + others + "run: " + client::shell_line(line), {Remedy::decide, row.peer, line});
  }

  // The node says what it waits for. With etcd's flags, only it knows the arguments of the command that adds it.
  void check_forming(const MemberStatus& row) {
    const std::string& problem = row.status.problem;
    Advice advice{Remedy::wait, row.peer};
    const Line& addition = row.status.addition;
    const raft::Member* const lost = member_for(row);
    const net::PeerStatus* const best = client::best_informed(reports_, id_);
    const bool has_old_leader = best != nullptr && best->is(MemberRole::leader) &&
                                best->version_newest < versions::v14 && versions::v14 <= row.status.version_newest;
    if (lost != nullptr && has_old_leader) {
      advice = has_etcd_flags_ ? Advice{Remedy::decide, row.peer}
                               : Advice{Remedy::run, row.peer, client::renewal_of(led_->address, name_, lost->peer)};
    } else if (led_ != nullptr && !has_etcd_flags_ && !addition.empty()) {
      advice = {Remedy::run, row.peer, client::command_of(led_->address, "add", {name_, row.peer})};
    } else if (led_ != nullptr && !addition.empty() && addition.front() == "etcdctl") {
      advice = {Remedy::run, row.peer, {"etcdctl", "--endpoints", led_->status.etcd_address}};
      advice.command.insert(advice.command.end(), addition.begin() + 1, addition.end());
    }
    tell(row.peer + ": " + (problem.empty() ? "it is about to form or join the group" : problem), std::move(advice));
  }

  void check_absent(const raft::Member& member) {
    const bool is_to_vote = membership_.will_vote(member.id);
    if (const MemberStatus* silence = silence_of(member)) {
      // Without a leader, a learner may have the newest copy.
      if (!is_to_vote && led_ != nullptr) return;
      if (silence->error.code == Code::loading) return tell(member.peer + ": " + silence->error.text, {Remedy::wait});
      return tell(member.peer + " does not answer (" + silence->error.text + "): start this node" + with_memory() +
                      if_lost(member),
                  {Remedy::start, member.peer});
    }
    if (!is_to_vote || std::ranges::any_of(forming_, [&](auto* row) { return member_for(*row) == &member; })) return;
    const bool can_replace = led_ != nullptr && !has_etcd_flags_;
    const bool has_other_group = std::ranges::any_of(members_, [&](const MemberStatus* row) {
      return row->address == net::address_in(member.peer) && row->status.group_id != id_ &&
             !client::is_needless(row->status, reports_);
    });
    if (has_other_group) return;  // which was told
    const Line line = client::renewal_of(can_replace ? led_->address : "", name_, member.peer);
    tell(member.peer + ": " +
             (can_replace ? client::problem_of_lost(name_, member.peer, true) : "its node has no data for it"),
         can_replace ? Advice{Remedy::run, member.peer, line} : Advice{Remedy::wait});
  }

  // Members can be changed only with a leader.
  [[nodiscard]] std::string if_lost(const raft::Member& member) const {
    if (led_ == nullptr) return {};
    if (!has_etcd_flags_) {
      return ". If it is lost for good: " +
             client::shell_line(client::command_of({}, "replace", {name_, member.peer, "NEW"}));
    }
    std::ostringstream id;
    id << std::hex << etcd::public_id_of(membership_, member.id);
    return ". If it is lost for good: etcdctl member remove " + id.str() + ", and then add another node";
  }

  const std::string name_;
  const std::map<std::string, const MemberStatus*>& failed_;  // by peer
  std::vector<HealthProblem>& problems_;
  std::vector<const MemberStatus*> members_;  // of any group with the name
  std::vector<const MemberStatus*> forming_;
  std::vector<net::PeerStatus> reports_;  // of members_
  raft::GroupId id_;
  raft::Membership membership_;
  const MemberStatus* led_ = nullptr;  // a member that knows a leader
  bool has_etcd_flags_ = false;
};

// A node without a member of the group `_roles` refuses its clients.
void add_nodes_without_roles(const std::vector<MemberStatus>& rows, const GroupHealth& of_roles,
                             std::vector<HealthProblem>& to) {
  std::set<std::string> told;
  for (const HealthProblem& problem : to) {
    if (problem.group == roles::roles_group) told.insert(net::name_in(problem.advice.node));
  }
  for (const raft::Member& member : of_roles.membership().members) told.insert(net::name_in(member.peer));
  for (const MemberStatus& row : rows) {
    if (!is_present(row) || !told.insert(net::name_in(row.peer)).second) continue;
    const Line arguments{roles::roles_group, row.peer};
    const MemberStatus* const led = of_roles.led();
    to.push_back({roles::roles_group,
                  row.peer + ": its node does not know what clients may do; run: " +
                      client::shell_line(client::command_of({}, "add", arguments)),
                  led == nullptr ? Advice{Remedy::wait}
                                 : Advice{Remedy::run, row.peer,
                                          client::command_of(led->address + "," + row.address, "add", arguments)}});
  }
}

// Nodes that restart while `_roles` has no majority refuse all clients, even if their own groups work.
void add_weak_roles(const std::vector<MemberStatus>& rows, const GroupHealth& of_roles,
                    std::vector<HealthProblem>& to) {
  const raft::Membership& own = of_roles.membership();
  const auto failures_of = [](const raft::Membership& group) { return (std::ssize(group.voters) - 1) / 2; };
  for (const MemberStatus& row : rows) {
    const raft::Membership& other = row.status.membership;
    if (!is_present(row) || !other.is_voter(row.status.self) || failures_of(other) <= failures_of(own)) continue;
    const auto learner = std::ranges::find_if(own.members, [&](const raft::Member& member) {
      return !own.is_voter(member.id) && net::name_in(member.peer) == net::name_in(row.peer);
    });
    if (learner == own.members.end()) continue;
    const Line arguments{roles::roles_group, learner->peer};
    return to.push_back({roles::roles_group,
                         "it survives fewer failures than " + row.status.group + ", whose clients need it; run: " +
                             client::shell_line(client::command_of({}, "add", arguments)),
                         {Remedy::run, learner->peer, client::command_of(of_roles.led()->address, "add", arguments)}});
  }
}

// An operator expects that a node without a vote in another group can be switched off.
void add_roles_on_former_nodes(const std::vector<MemberStatus>& rows, const GroupHealth& of_roles,
                               std::vector<HealthProblem>& to) {
  std::set<std::string> in_use;
  for (const MemberStatus& row : rows) {
    const raft::Membership& other = row.status.membership;
    if (row.status.group == roles::roles_group || !is_present(row)) continue;
    for (const raft::Member& member : other.members) {
      if (other.will_vote(member.id)) in_use.insert(net::name_in(member.peer));
    }
  }
  const raft::Membership& own = of_roles.membership();
  std::vector<std::string> former;
  std::string learner;
  for (const raft::Member& member : own.members) {
    const std::string node = net::name_in(member.peer);
    if (own.is_voter(member.id) && !in_use.empty() && !in_use.contains(node)) former.push_back(member.peer);
    if (!own.is_voter(member.id) && in_use.contains(node)) learner = member.peer;
  }
  if (2 * former.size() < own.voters.size() || (own.voters.size() < 2 && learner.empty())) return;
  const std::string verb = learner.empty() ? "demote" : "promote";
  const Line arguments{roles::roles_group, learner.empty() ? former.front() : learner};
  to.push_back({roles::roles_group,
                "it has no majority without nodes that vote in no other group; run: " +
                    client::shell_line(client::command_of({}, verb, arguments)),
                {Remedy::run, arguments.back(), client::command_of(of_roles.led()->address, verb, arguments)}});
}

// Such a member stops as soon as it hears of the recovery, and then counts as removed.
void add_copies_beyond_recovery(const std::vector<MemberStatus>& rows, std::vector<HealthProblem>& to) {
  std::map<std::string, std::vector<net::PeerStatus>> by_name;
  for (const MemberStatus& row : rows) {
    if (is_present(row) && !row.status.membership.removed.empty()) by_name[row.status.group].push_back(row.status);
  }
  for (const MemberStatus& row : rows) {
    const std::string& group = row.status.group;
    if (!by_name.contains(group) || !client::is_beyond_recovery(row.status, by_name.at(group))) continue;
    const Line save = client::command_of({}, "backup", {group, "FILE"}, {"--data", "DIR"});
    // A node must not be without the roles.
    const Line drop = group == roles::roles_group
                          ? client::command_of({}, "replace", {group, row.peer, row.peer}, {"--force"})
                          : client::command_of(row.address, "destroy", {group, row.peer}, {"--force"});
    to.push_back(
        {group,
         row.peer + " has a newer copy than the one from which the group was recovered. To save it, stop its " +
             "node, and run there: " + client::shell_line(save) +
             ". To give it up: " + (row.status.serves_only_peers ? rejoining_of_etcd : client::shell_line(drop)),
         {Remedy::decide, row.peer}});
  }
}

// `zraft recover` is refused while any node that it asks hangs, also one of another group.
void start_nodes_before_recovery(const std::map<std::string, const MemberStatus*>& failed,
                                 std::vector<HealthProblem>& problems) {
  const auto action_of = [](const HealthProblem& problem) { return problem.advice.action; };
  if (std::ranges::count(problems, Remedy::run_stopped, action_of) == 0) return;
  for (const auto& [peer, row] : failed) {
    const auto is_told = [&node = peer](const HealthProblem& problem) { return problem.advice.node == node; };
    const bool answers = row->error.code == Code::not_found || row->error.code == Code::loading;
    if (answers || std::ranges::any_of(problems, is_told)) continue;
    problems.push_back({"", peer + ": " + row->error.text + "; start this node", {Remedy::start, peer}});
  }
  auto recovery = std::ranges::find(problems, Remedy::run_stopped, action_of);
  for (auto later = recovery; later != problems.end(); ++later) {
    if (action_of(*later) == Remedy::start) std::rotate(recovery++, later, later + 1);
  }
}

}  // namespace

std::vector<HealthProblem> health_problems(const std::vector<MemberStatus>& rows) {
  std::map<std::string, std::vector<const MemberStatus*>> groups;
  std::map<std::string, const MemberStatus*> failed;
  for (const MemberStatus& row : rows) {
    if (is_present(row)) groups[row.status.group].push_back(&row);
    if (row.error.code != Code::ok) failed.emplace(row.peer, &row);
  }
  std::vector<HealthProblem> problems;
  add_copies_beyond_recovery(rows, problems);
  std::set<std::string> members_of_all;  // answering or not
  for (const auto& [name, present] : groups) {
    const std::ptrdiff_t before = std::ssize(problems);
    GroupHealth group(name, present, failed, problems);
    group.check();
    for (const raft::Member& member : group.membership().members) members_of_all.insert(member.peer);
    if (name != roles::roles_group) continue;
    add_nodes_without_roles(rows, group, problems);
    for (const auto add : {add_weak_roles, add_roles_on_former_nodes}) {
      const bool has_problem = std::ranges::count(problems, name, &HealthProblem::group) != 0;
      if (group.led() != nullptr && !has_problem) add(rows, group, problems);  // one change at a time
    }
    std::ranges::rotate(problems, problems.begin() + before);  // other advice works only if the roles are known
  }
  for (const auto& [peer, row] : failed) {
    const bool answers = row->error.code == Code::not_found;
    // A node without the requested group is not a problem.
    if (members_of_all.contains(peer) || (answers && !groups.empty())) continue;
    problems.push_back(
        {"",
         peer + ": " + row->error.text + (answers ? "; " : "; start this node, or ") + "check --hosts and --group",
         {answers ? Remedy::decide : Remedy::start, peer}});
  }
  start_nodes_before_recovery(failed, problems);
  for (const MemberStatus& row : groups.empty() ? rows : std::vector<MemberStatus>()) {
    if (!row.status.is(MemberRole::removed)) continue;
    const Line line = client::command_of({}, "recover", {row.status.group}, {"--data", "DIR", "--peer", row.peer});
    problems.push_back({row.status.group,
                        "only the copy of the removed " + row.peer + " was found. Name a member in --hosts. If all " +
                            "are lost, stop that node, and look at the copy: " + client::shell_line(line),
                        {Remedy::decide, row.peer, line}});
  }
  // A node without groups has no row.
  if (groups.empty() && problems.empty()) {
    problems.push_back({"",
                        "the nodes have no groups: if they had some, mount their disks and restart them, or run "
                        "zraft restore; if they are new, run zraft create"});
  }
  return problems;
}

std::string health_text(const std::vector<HealthProblem>& problems) {
  if (problems.empty()) return "healthy\n";
  std::string text;
  for (const HealthProblem& problem : problems) {
    text += (problem.group.empty() ? "" : "group " + problem.group + ": ") + printable(problem.text, "\n") + "\n";
  }
  return text;
}

std::string health_json(const std::vector<HealthProblem>& problems, const std::vector<std::string>& options) {
  constexpr std::array actions{"decide", "wait", "start", "run", "run_stopped", "restart_with"};
  client::Json list = client::Json::array();
  for (const HealthProblem& problem : problems) {
    Advice advice = problem.advice;
    if (!advice.command.empty() && advice.command.front() == "zraft") {
      advice.command.insert(advice.command.begin() + 1, options.begin(), options.end());
    }
    list.push_back({{"group", problem.group},
                    {"text", problem.text},
                    {"action", actions.at(static_cast<std::size_t>(advice.action))},
                    {"node", advice.node},
                    {"command", advice.command}});
  }
  return client::line_of({{"healthy", problems.empty()}, {"problems", std::move(list)}});
}

}  // namespace zraft::cli
