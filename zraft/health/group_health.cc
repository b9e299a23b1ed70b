// SPDX-License-Identifier: Apache-2.0
//
// See group_health.h.
#include "zraft/health/group_health.h"

#include <algorithm>
#include <set>
#include <sstream>
#include <tuple>
#include <utility>

#include "zraft/admin/advice.h"
#include "zraft/admin/change_plan.h"
#include "zraft/admin/copy_gate.h"
#include "zraft/net/peer_name.h"
#include "zraft/raft/lineage.h"
#include "zraft/raft/quorum.h"
#include "zraft/roles/roles.h"

namespace zraft::health {
namespace {

using client::MemberStatus;
using net::MemberRole;
using Remedy = Advice::Action;
using Line = client::CommandWords;
using node::Obstacle;

constexpr std::uint64_t notable_memory_bytes = std::uint64_t{64} << 20;

std::string with_commas(const std::set<std::string>& words) {
  std::string text;
  for (const std::string& word : words) text += (text.empty() ? "" : ", ") + word;
  return text;
}

class GroupHealth {
 public:
  GroupHealth(std::string name, const std::vector<const MemberStatus*>& present, const Evidence& evidence,
              std::vector<Problem>& problems)
      : name_(std::move(name)), evidence_(evidence), problems_(problems) {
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

  CheckedGroup check() {
    const bool has_rival = check_other_groups();
    if (led_ == nullptr && !members_.empty() && !has_rival) check_majority();
    const std::size_t told_without_leader = problems_.size();
    for (const MemberStatus* row : members_) {
      if (row->status.group_id == id_) check_member(*row);
    }
    if (const net::PeerStatus* best = client::best_informed(reports_, id_)) {
      check_memory(*best);
    }
    if (led_ != nullptr) check_conditions();
    for (const MemberStatus* row : forming_) check_forming(*row);
    for (const raft::Member& member : membership_.members) {
      if (find(member.id) == nullptr) check_absent(member);
    }
    if (led_ == nullptr && problems_.size() > first_) {
      Problem& main = problems_.at(std::max(told_without_leader, first_ + 1) - 1);
      main.stops = Stops::everything;
      main.cause = Obstacle::no_leader;
    }
    return {membership_, led_};
  }

 private:
  void tell(std::string text, Advice advice = {}) { problems_.push_back({name_, std::move(text), std::move(advice)}); }

  [[nodiscard]] bool is_continued(raft::GroupId id) const {
    return std::ranges::any_of(reports_, [id](const auto& row) { return raft::continues(row.membership, id); });
  }
  // True if the leader of the group `id` shows a store that has never had a key.
  [[nodiscard]] bool is_unused(raft::GroupId id) const {
    const auto is_empty = [](const net::PeerStatus& row) {
      return row.has_revisions && row.data_bytes == 0 && row.history_bytes == 0;
    };
    const auto shows_it = [&](const net::PeerStatus& row) {
      return row.group_id == id && row.is(MemberRole::leader) && row.applied == row.last && is_empty(row);
    };
    return std::ranges::any_of(reports_, shows_it);
  }
  // Ranks the members of all groups with this name. The group of the highest-ranked member is treated as the real one.
  [[nodiscard]] std::tuple<bool, bool, bool, bool, raft::Index, raft::GroupId> rank(const net::PeerStatus& row) const {
    const bool is_needed = !row.leader.empty() || !client::is_needless(row, reports_);
    const bool works = !row.leader.empty() || client::has_majority(reports_, row.group_id, row.membership);
    return {!is_continued(row.group_id), is_needed, works, !is_unused(row.group_id), row.last, row.group_id};
  }
  [[nodiscard]] const MemberStatus* find(raft::NodeId self) const {
    const auto found = std::ranges::find_if(
        members_, [&](const MemberStatus* row) { return row->status.group_id == id_ && row->status.self == self; });
    return found == members_.end() ? nullptr : *found;
  }
  // If the node of `member` does not answer, returns the status entry that holds the error. Otherwise returns null.
  [[nodiscard]] const MemberStatus* silence_of(const raft::Member& member) const {
    const auto found = failed_.find(member.peer);
    const bool answers = found == failed_.end() || found->second->error.code == Code::not_found;
    return answers || find(member.id) != nullptr ? nullptr : found->second;
  }

  // Reports members of other groups with the same name. Returns true if the operator must first decide which to keep.
  bool check_other_groups() {
    std::set<raft::GroupId> told;
    for (const MemberStatus* row : members_) {
      const net::PeerStatus& other = row->status;
      if (other.group_id == id_) continue;
      if (client::is_beyond_recovery(other, reports_)) continue;  // add_copies_beyond_recovery() reports such a member
      if (other.leader.empty() && client::is_needless(other, reports_)) {
        tell_left_over(*row);
      } else if (other.is(MemberRole::loading)) {
        if (!is_continued(other.group_id)) told.insert(other.group_id);
        tell(row->peer + ": " + client::problem_of(other), {Remedy::wait});
      } else if (is_continued(other.group_id)) {
        tell_former(*row);
      } else if (told.insert(other.group_id).second) {
        tell_rival(*row);
      }
    }
    return !told.empty();
  }

  // Returns the --hosts value for a command that deletes the member `copy`. Besides the node of `copy`, the value names
  // a node of the surviving group. The command needs that group's status to check that the deletion is safe.
  [[nodiscard]] std::string hosts_for(const MemberStatus& copy) const {
    return led_ == nullptr || led_->address == copy.address ? copy.address : copy.address + "," + led_->address;
  }

  void tell_left_over(const MemberStatus& row) {
    const std::string text = row.peer + ": the group continues without it, and does not need its data: ";
    if (row.status.serves_only_peers) return tell(text + rejoining_of_etcd);
    const Line line = client::deletion_of(hosts_for(row), name_, row.peer);
    tell(text + "run: " + client::shell_line(line), {Remedy::run, row.peer, line});
  }

  // Reports a member whose group was recovered without it. The member may have writes that the recovered group lacks.
  void tell_former(const MemberStatus& row) {
    const std::string text = row.peer + ": its group was rebuilt without it, and ";
    if (!row.status.is(MemberRole::damaged)) return tell(text + "it stops when it hears of that", {Remedy::wait});
    tell(text + "it is damaged, so it may have writes that the group lacks: " + row.status.problem +
             ". Restore its files, and restart it. To give it up: " + how_to_give_up(row),
         {Remedy::decide, row.peer});
  }

  [[nodiscard]] Line destruction_of(const MemberStatus& at) const {
    return client::command_of(at.address, "destroy", {name_}, {"--id", std::to_string(at.status.group_id.value)});
  }

  // Describes the group `id`, so that an operator can choose between two groups with the same name.
  [[nodiscard]] std::string description_of(raft::GroupId id) const {
    std::set<std::string> peers;
    const net::PeerStatus* newest = nullptr;
    bool is_led = false;
    for (const net::PeerStatus& row : reports_) {
      if (row.group_id != id) continue;
      peers.insert(row.peer);
      is_led = is_led || !row.leader.empty();
      if (newest == nullptr || client::has_newer_log(row, *newest)) newest = &row;
    }
    const std::string data =
        is_unused(id)
            ? "has never had a key"
            : "has " + std::to_string(newest->last.value) + " log entries" +
                  (newest->data_bytes == 0 ? "" : " and " + std::to_string(newest->data_bytes) + " bytes of data");
    return "is at " + with_commas(peers) + ", " + (is_led ? "takes writes" : "has no leader") + ", and " + data;
  }

  // Reports a second group with the same name. An operator, never a script, must choose which group to delete. That
  // holds even if one group has no keys, because it may get a key before the deletion runs.
  void tell_rival(const MemberStatus& row) {
    const MemberStatus& own = **std::ranges::find(members_, id_, [](const auto* one) { return one->status.group_id; });
    const bool do_both_lead = led_ != nullptr && !row.status.leader.empty();
    const std::string text = std::string("two different groups have this name") +
                             (do_both_lead ? ", and both take writes" : "") + ". The first " + description_of(id_) +
                             ". The second " + description_of(row.status.group_id) + ". ";
    if (has_etcd_flags_) {
      return tell(text +
                  "Save both with etcdctl snapshot save, and choose. At each node of the one that you give up, " +
                  rejoining_of_etcd);
    }
    tell(text + "Save what you need with zraft backup, and choose. To give up the first: " +
         client::shell_line(destruction_of(own)) +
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
    // An election takes a moment after a start or a failure, so do not suggest `zraft recover` while one can succeed.
    if (std::ranges::any_of(members_, is_loading) || (!membership_.voters.empty() && can_elect(will_vote))) {
      return tell_election(text);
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
    if (const std::string deleted = deleted_at(); !deleted.empty()) {
      return tell(text + "an operator has deleted its copies at " + deleted + ". If the group was to be destroyed, " +
                      "run: " + client::shell_line(destruction_of(*newest)) + ". To bring it back from the copy that " +
                      "is left, " + how,
                  {Remedy::decide, rebuild.node, rebuild.command});
    }
    const std::string finish = has_etcd_flags_ ? ""
                                               : ". If you have destroyed the group on purpose: " +
                                                     client::shell_line(destruction_of(*newest));
    tell(text + "too few voters have their data. If their disks are only not mounted, mount them. Otherwise " + how +
             finish,
         rebuild);
  }

  // Reports a group that has no leader although a majority of its voters runs. Waiting helps only if the voters can
  // reach each other.
  void tell_election(const std::string& text) {
    std::set<std::string> moved;
    bool has_stayed = false;
    bool is_hopeless = true;
    for (const MemberStatus* row : members_) {
      const raft::Member* const listed = membership_.find(row->status.self);
      if (row->status.group_id != id_) continue;
      is_hopeless = is_hopeless && row->status.condition.obstacle == Obstacle::no_leader;
      if (listed == nullptr || !membership_.is_voter(listed->id)) continue;
      has_stayed = has_stayed || row->address == net::address_in(listed->peer);
      moved.insert(listed->peer + " answers at " + row->address);
    }
    // The voters cannot find each other if all of them have moved to new addresses. One voter at its listed address
    // would be enough: the others would connect to it, and it would learn their new addresses.
    if (!has_stayed && moved.size() > 1) {
      return tell(text + "its nodes have other addresses than the group lists: " + with_commas(moved) +
                  ". Give them the listed addresses again, or follow \"If all addresses have changed\" in the manual");
    }
    if (is_hopeless) {
      return tell(text + "its members run, but have long failed to elect one. Mend the network or the certificates " +
                  "between their nodes, or a problem below; their logs name the cause");
    }
    tell(text + "the members elect one. If this lasts, their nodes cannot reach each other, or have a problem below",
         {Remedy::wait});
  }

  // Returns the members, separated by commas, whose nodes have recorded that an operator has deleted their data.
  [[nodiscard]] std::string deleted_at() const {
    std::set<std::string> peers;
    for (const raft::Member& member : membership_.members) {
      const auto node = evidence_.cluster.nodes.find(net::address_in(member.peer));
      if (node != evidence_.cluster.nodes.end() && node->second.deleted.contains(name_)) peers.insert(member.peer);
    }
    return with_commas(peers);
  }

  // `forming` is a node that waits to get a member of the group. Returns the member that it would replace, or null if
  // the membership lists none for that node.
  [[nodiscard]] const raft::Member* member_for(const MemberStatus& forming) const {
    const auto found = std::ranges::find_if(membership_.members, [&](const raft::Member& member) {
      const bool has_its_name = !has_etcd_flags_ && net::name_in(member.peer) == net::name_in(forming.peer);
      return has_its_name || net::address_in(member.peer) == forming.address;
    });
    return found == membership_.members.end() ? nullptr : &*found;
  }

  // True if the waiting node `forming` can join the group although the group has no leader. That is possible if the
  // group is new, or if the node replaces one of two voters and the other voter has survived.
  [[nodiscard]] bool can_join(const MemberStatus& forming) const {
    const raft::Member* const lost = member_for(forming);
    if (lost == nullptr) return false;
    const auto is_new = [this](const net::PeerStatus& row) {
      return row.group_id != id_ || client::is_needless(row, {}) ||
             (evidence_.notes.first_term != nullptr && evidence_.notes.first_term(row) == row.term);
    };
    const auto is_survivor = [lost](const net::PeerStatus& row) { return client::can_go_on_alone(row, lost->id); };
    return forming.status.version_newest < versions::v14 || std::ranges::all_of(reports_, is_new) ||
           std::ranges::any_of(reports_, is_survivor);
  }

  // True if the voters for which `will_vote` holds can elect a leader. With exactly two voters, a voter that has lost
  // log entries counts as well, if the other one has lost none (raft/quorum.h).
  [[nodiscard]] bool can_elect(const auto& will_vote) const {
    const auto is_incomplete = [this](raft::NodeId id) {
      return find(id) != nullptr && find(id)->status.is(MemberRole::incomplete);
    };
    const auto is_there = [&](raft::NodeId id) { return will_vote(id) || is_incomplete(id); };
    return raft::is_quorum(membership_, is_there, is_incomplete);
  }

  void check_member(const MemberStatus& row) {
    const net::PeerStatus& member = row.status;
    // A member that was removed while its node was down does not know of the removal, so check the group's membership.
    const bool has_joined =
        member.membership.find(member.self) != nullptr || raft::was_removed(membership_, member.self);
    const bool is_left_over = has_joined && member.leader.empty() && membership_.find(member.self) == nullptr;
    if (is_left_over && client::check_deletion(member, reports_)) return tell_left_over(row);
    if (led_ == nullptr && member.problem.empty()) return;
    const std::string problem = client::problem_of(member);
    if (problem.empty()) return;
    // True if a membership change was interrupted after starting this member and before adding it to the group. The
    // group does not depend on such a member.
    const bool is_unlisted = membership_.find(member.self) == nullptr && member.last == raft::Index{};
    if (is_unlisted && member.problem.empty() && !member.is(MemberRole::loading)) return;
    if (member.is(MemberRole::damaged) && led_ != nullptr && client::check_deletion(member, reports_)) {
      return tell_damaged(row);
    }
    if (member.problem.empty() && member.condition.obstacle == Obstacle::no_leader && !member.is_joining()) {
      return tell(row.peer + ": it has long heard nothing of the leader " + led_->status.leader +
                      ": mend the network or the certificates between their nodes",
                  {Remedy::decide, row.peer});
    }
    tell(row.peer + ": " + problem, {member.problem.empty() ? Remedy::wait : Remedy::decide, row.peer});
  }

  void check_memory(const net::PeerStatus& store) {
    for (const raft::Member& member : store.membership.members) {
      if (std::ranges::count(store.too_small, member.id) == 0) continue;
      tell(client::problem_of_small(member.peer, store.memory_needed), {Remedy::decide, member.peer});
    }
  }

  // Returns a hint on how much memory the store needs, for a node that does not answer. The node may have been killed
  // while it loaded the store, before it could report that it has too little memory.
  [[nodiscard]] std::string with_memory() const {
    const net::PeerStatus* const best = client::best_informed(reports_, id_);
    if (best == nullptr || best->memory_needed < notable_memory_bytes) return {};
    return ", with at least " + std::to_string(best->memory_needed >> 20) + " MiB of memory";
  }

  // Reports what stops the group's reads or writes, as the leader describes it in its status. If the leader does not
  // answer, uses the status of a follower, which shows at least whether the store has reached a limit.
  void check_conditions() {
    const MemberStatus* decisive = led_;
    for (const MemberStatus* row : members_) {
      const bool leads = row->status.group_id == id_ && row->status.is(MemberRole::leader);
      if (leads && decisive->status.term <= row->status.term) decisive = row;
    }
    if (const node::Condition& condition = decisive->status.condition; !condition.can_write) {
      const bool may_pass = condition.obstacle == Obstacle::no_commit || condition.obstacle == Obstacle::backlog;
      Problem& told = tell_condition(*decisive, may_pass ? Remedy::wait : Remedy::decide);
      told.stops = condition.can_read ? Stops::writes : Stops::everything;
    }
    // Checks whether any voter has disk space. A leader without space does not report that writes have stopped: it
    // expects to hand over leadership, and cannot see whether the other voters are full too.
    const bool has_any_room = std::ranges::any_of(membership_.voters, [this](raft::NodeId id) {
      return find(id) == nullptr || !node::is_of_disk(find(id)->status.condition.obstacle);
    });
    for (const MemberStatus* row : members_) {
      const node::Condition& own = row->status.condition;
      if (row->status.group_id != id_ || !own.can_write || own.obstacle == Obstacle::none) continue;
      Problem& told = tell_condition(*row, Remedy::decide);
      if (row == decisive && !has_any_room) told.stops = Stops::writes;
    }
  }

  // Adds a problem for whatever hinders the member `row` (node::Condition), and returns that problem. If check_member()
  // has already reported the same text, returns the existing problem.
  Problem& tell_condition(const MemberStatus& row, Remedy remedy) {
    const node::Condition& condition = row.status.condition;
    const bool is_shared = node::is_of_store(condition.obstacle);
    const std::string text = is_shared ? condition.why : row.peer + ": " + condition.why;
    auto told = std::ranges::find(problems_.begin() + static_cast<std::ptrdiff_t>(first_), problems_.end(), text,
                                  &Problem::text);
    if (told == problems_.end()) told = problems_.insert(told, {name_, text, {remedy, is_shared ? "" : row.peer}});
    told->cause = condition.obstacle;
    return *told;
  }

  // Reports a damaged member, and leaves the repair to an operator: if the disk or the program is the cause, a new
  // member would fail too.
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

  // Reports what a node without a member is waiting for. If the node was started with etcd's flags, the advised etcdctl
  // command is copied from the node's status, because only that node knows the arguments.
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
      // A silent learner is reported only if the group has no leader, because the learner may then have the newest
      // data.
      if (!is_to_vote && led_ != nullptr) return;
      if (silence->error.code == Code::loading) return tell(member.peer + ": " + silence->error.text, {Remedy::wait});
      return tell(member.peer + " does not answer (" + silence->error.text + "): start this node" + with_memory() +
                      if_lost(member) + if_paused(),
                  {Remedy::start, member.peer});
    }
    if (!is_to_vote || std::ranges::any_of(forming_, [&](auto* row) { return member_for(*row) == &member; })) return;
    const bool can_replace = led_ != nullptr && !has_etcd_flags_;
    const bool has_other_group = std::ranges::any_of(members_, [&](const MemberStatus* row) {
      return row->address == net::address_in(member.peer) && row->status.group_id != id_ &&
             !client::is_needless(row->status, reports_);
    });
    if (has_other_group) return;  // check_other_groups() has reported that group
    const Line line = client::renewal_of(can_replace ? led_->address : "", name_, member.peer);
    tell(member.peer + ": " +
             (can_replace ? client::problem_of_lost(name_, member.peer, true) : "its node has no data for it"),
         can_replace ? Advice{Remedy::run, member.peer, line} : Advice{Remedy::wait});
  }

  [[nodiscard]] std::string if_paused() const {
    const auto is_paused = [](const Spare& spare) { return spare.state == Spare::State::paused; };
    const bool waits = led_ != nullptr && !evidence_.spares.empty() && std::ranges::all_of(evidence_.spares, is_paused);
    return waits ? ". No spare replaces it until you run: zraft spares resume" : "";
  }

  // Returns advice on how to replace `member` if it is lost. Empty without a leader, which a membership change needs.
  [[nodiscard]] std::string if_lost(const raft::Member& member) const {
    if (led_ == nullptr) return {};
    if (!has_etcd_flags_) {
      return ". If it is lost for good: " +
             client::shell_line(client::command_of({}, "replace", {name_, member.peer, "NEW"}));
    }
    std::ostringstream id;
    id << std::hex
       << (evidence_.notes.public_id == nullptr ? member.id.value : evidence_.notes.public_id(membership_, member.id));
    return ". If it is lost for good: etcdctl member remove " + id.str() + ", and then add another node";
  }

  const std::string name_;
  const Evidence& evidence_;
  const std::map<std::string, const MemberStatus*>& failed_ = evidence_.failed;
  std::vector<Problem>& problems_;
  const std::size_t first_ = problems_.size();  // index of this group's first problem
  std::vector<const MemberStatus*> members_;    // the members of all groups with this name
  std::vector<const MemberStatus*> forming_;
  std::vector<net::PeerStatus> reports_;  // the status of each of `members_`
  raft::GroupId id_;
  raft::Membership membership_;
  const MemberStatus* led_ = nullptr;  // a member that knows a leader
  bool has_etcd_flags_ = false;
};

}  // namespace

// A member of the group `_roles` is replaced, not just deleted, because every node needs the access roles stored there.
std::string how_to_give_up(const MemberStatus& copy) {
  if (copy.status.serves_only_peers) return rejoining_of_etcd;
  const std::string& group = copy.status.group;
  return client::shell_line(group == roles::roles_group
                                ? client::command_of({}, "replace", {group, copy.peer, copy.peer}, {"--force"})
                                : client::deletion_of(copy.address, group, copy.peer, {"--force"}));
}

CheckedGroup check_group(const std::string& name, const std::vector<const MemberStatus*>& present,
                         const Evidence& evidence, std::vector<Problem>& problems) {
  return GroupHealth(name, present, evidence, problems).check();
}

}  // namespace zraft::health
