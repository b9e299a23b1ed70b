// SPDX-License-Identifier: Apache-2.0
//
// See liveness.h. A run is deterministic, so it ends as soon as it reaches a state of an earlier successful run.
#include "test/model/liveness.h"

#include <span>
#include <utility>

namespace zraft::model {
namespace {

constexpr int timeouts_max = 40;  // a run's limit in election timeouts; the core's longest wait is ten
constexpr std::size_t messages_max = 2'000;

// Returns `membership`, and each membership that results from promoting some of its learners.
std::vector<raft::Membership> with_promotions(const raft::Membership& membership) {
  std::vector<raft::Membership> all = {membership};
  for (const raft::NodeId learner : membership.promoting) {
    for (std::size_t at = 0, count = all.size(); at < count; ++at) {
      all.push_back(all[at]);
      all.back().voters.push_back(learner);
    }
  }
  return all;
}

}  // namespace

// True if a working majority remains without `failed`. The last committed membership needs one, and so does each later
// membership that a member may act on. That includes promotions, because a leader may promote a learner that has only
// just failed. A member whose state machine hangs cannot install a snapshot, so it does not count if snapshots are on.
bool Liveness::has_majority(const Group& group, Set failed, bool counts_damage) const {
  const auto facts = [&](raft::NodeId id) { return steps_.facts(group.members[id.value - 1]); };
  const auto hangs = [&](raft::NodeId id) { return counts_damage && steps_.member(group.members[id.value - 1]).hangs; };
  const auto lives = [&](raft::NodeId id) {
    return !has(failed, id.value - 1) && !facts(id).is_removed && !(hangs(id) && steps_.bounds().has_snapshots());
  };
  const auto is_incomplete = [&](raft::NodeId id) {
    return counts_damage && (facts(id).is_incomplete || has(group.outdated, id.value - 1));
  };
  const auto can_lead = [&](raft::NodeId id) {
    const raft::Term last_term = steps_.member(group.members[id.value - 1]).core->log().last().term;
    const bool lacks_log = steps_.bounds().has_founder && id.value != 1 && last_term.value < 2;
    return lives(id) && !hangs(id) && !is_incomplete(id) && !lacks_log;
  };
  bool is_known = false;  // some member has a membership that passed these checks
  for (std::size_t member = 0; member < steps_.bounds().members; ++member) {
    const raft::Core& core = *steps_.member(group.members[member]).core;
    std::size_t voters_before = 0;
    for (const auto& [index, membership] : core.log().memberships()) {
      // An uncommitted single step from three voters to two needs both to be complete (Core::may_have_third_voter()).
      const bool is_single_step = std::exchange(voters_before, membership.voters.size()) == 3 &&
                                  membership.voters.size() == 2 && !membership.is_joint();
      if (index.value < group.membership || membership.voters.empty()) continue;
      if (is_single_step && core.commit() < index && std::ranges::any_of(membership.voters, is_incomplete))
        return false;
      const auto works = [&](const raft::Membership& one) { return is_quorum(one, lives, is_incomplete); };
      if (!std::ranges::all_of(with_promotions(membership), works)) return false;
      if (std::ranges::none_of(membership.voters, can_lead)) return false;
      is_known = true;
    }
  }
  return is_known || !counts_damage;
}

std::vector<Failure> Liveness::failures(const Group& group) {
  const std::uint64_t every = steps_.bounds().heals_every;
  ++asked_;
  if (asked_ > every && asked_ % every != 0) return {};
  if (!has_majority(group, group.stopped) && has_majority(group, group.stopped, false)) return {};
  std::vector<Failure> all = {{.dead = group.stopped}};
  for (std::size_t member = 0; member < steps_.bounds().members; ++member) {
    const auto failed = static_cast<Set>(group.stopped | only(member));
    if (!model::runs(steps_, group, member) || !has_majority(group, failed)) continue;
    all.push_back({.dead = failed});
    if (steps_.bounds().has_slow_disks) all.push_back({.dead = group.stopped, .stalled = only(member)});
  }
  return all;
}

// True if a member is quiesced while another member has a newer log. In a real cluster, the quiesced member's host has
// then lost contact with the leader's host, and wakes the member.
bool Liveness::has_missed_all_messages(const Group& group) const {
  if (!steps_.bounds().has_quiescence) return false;
  const auto all = std::span(group.members).first(steps_.bounds().members);
  return std::ranges::any_of(all, [&](Id one) {
    const raft::Core& core = *steps_.member(one).core;
    const auto is_ahead = [&](Id other) { return core.log().last() < steps_.member(other).core->log().last(); };
    return core.is_quiesced() && std::ranges::any_of(all, is_ahead);
  });
}

// True if a member runs on an old copy of its disk, and a leader was elected without the last committed entry. The
// member may have voted before noticing its loss, and no Raft is safe then.
bool Liveness::has_elected_blindly(const Group& group, const Run& run) const {
  const auto lacks_commit = [&](Id member) {
    const Facts& facts = steps_.facts(member);
    const std::uint8_t term = facts.log[group.commit];
    return facts.is_leader && group.commit_term < facts.term && term != group.committed[group.commit] &&
           term != Facts::covered;
  };
  return group.outdated != 0 &&
         std::ranges::any_of(std::span(run.members).first(steps_.bounds().members), lacks_commit);
}

bool Liveness::runs(const Run& run, std::size_t member) const {
  return !has(static_cast<Set>(run.dead), member) && !steps_.facts(run.members[member]).is_removed;
}

bool Liveness::is_healthy(const Run& run, std::size_t member) const {
  return runs(run, member) && !has(static_cast<Set>(run.stalled), member) && !steps_.member(run.members[member]).hangs;
}

int Liveness::moments_of(int timeouts) const {
  return timeouts * static_cast<int>(base_timeout.ns / moment.ns * std::ranges::max(steps_.bounds().timeouts));
}

bool Liveness::give(Run& run, std::size_t member, Kind kind, Id argument) {
  if (!runs(run, member)) return false;
  const Step& step = steps_.step(run.members[member], kind, argument);
  if (step.to == none) return false;
  run.members[member] = step.to;
  for (const Id id : step.sent) (steps_.envelope(id).to == far_ ? on_long_way_ : in_flight_).push_back(id);
  reads_ += step.reads.size();
  if (!step.broken.empty()) broken_ = step.broken;
  if (steps_.bounds().has_slow_disks && !has(static_cast<Set>(run.stalled), member)) give(run, member, Kind::written);
  if (steps_.facts(run.members[member]).reads_old) give(run, member, Kind::read_old);
  return true;
}

void Liveness::deliver_all(Run& run) {
  for (std::size_t at = 0; at < in_flight_.size() && at < messages_max; ++at) {
    give(run, steps_.envelope(in_flight_[at]).to, Kind::deliver, in_flight_[at]);
  }
  if (in_flight_.size() > messages_max) broken_ = "the members send each other messages without end";
  in_flight_.clear();
}

// Advances all clocks by one `moment`. Leaders tick first, and then the other members one at a time, so no two members
// campaign at the same time.
void Liveness::pass_moment(Run& run) {
  const std::size_t members = steps_.bounds().members;
  for (std::size_t member = 0; member < members; ++member) give(run, member, Kind::pass, 1);
  for (const Id id : std::exchange(on_long_way_, {})) give(run, far_, Kind::deliver, id);
  for (const bool leads : {true, false}) {
    for (std::size_t member = 0; member < members; ++member) {
      const Facts facts = steps_.facts(run.members[member]);
      if (facts.is_leader != leads) continue;
      if (facts.fetches_from != 0 && runs(run, facts.fetches_from - 1U)) {
        const Id snapshot = steps_.facts(run.members[facts.fetches_from - 1U]).snapshot;
        if (snapshot != none) give(run, member, Kind::install, snapshot);
      }
      give(run, member, Kind::tick);
      deliver_all(run);
    }
  }
}

std::string_view Liveness::reason_to_wait(const Run& run, std::size_t& leader) const {
  const auto member_at = [&](std::size_t member) -> const Member& { return steps_.member(run.members[member]); };
  const raft::Core* leading = nullptr;
  for (std::size_t member = 0; member < steps_.bounds().members; ++member) {
    const raft::Core& core = *member_at(member).core;
    if (!runs(run, member) || !core.is_leader() || (leading != nullptr && core.term() < leading->term())) continue;
    leading = &core;
    leader = member;
  }
  if (leading == nullptr) return "the group finds no leader";
  const raft::Index last = leading->log().last().index;
  if (leading->applied() < last) return "the leader does not apply its log";
  if (std::get_if<raft::Leader>(&leading->role())->handover) return "a handover does not end";
  if (leading->membership().is_joint()) return "a joint membership does not end";
  for (const raft::Member& one : leading->membership().members) {
    const std::size_t member = one.id.value - 1;
    if (steps_.facts(run.members[member]).is_removed) return "a member has stopped although it was not removed";
    if (!is_healthy(run, member)) continue;
    const raft::Core& core = *member_at(member).core;
    if (core.hard_state().is_incomplete) return "a member is not repaired";
    if (core.applied() < last) return "a member does not catch up";
    if (std::ranges::binary_search(leading->membership().promoting, one.id)) return "a learner is not promoted";
  }
  for (std::size_t member = 0; member < steps_.bounds().members; ++member) {
    if (is_healthy(run, member) && !member_at(member).open.empty()) return "a request does not end";
    // A removed member can learn of its removal only from the voters in its own membership.
    const raft::Membership& its = member_at(member).core->membership();
    const auto can_tell = [&](const raft::Member& one) {
      return its.is_voter(one.id) && (one.id == leading->config().self || is_healthy(run, one.id.value - 1));
    };
    const bool can_learn =
        its.find({member + 1}) != nullptr && std::ranges::any_of(leading->membership().members, can_tell);
    const bool is_removed = std::ranges::count(leading->membership().removed, raft::NodeId{member + 1}) > 0;
    if (is_removed && can_learn && runs(run, member) && !has(static_cast<Set>(run.stalled), member)) {
      return "a removed member does not stop";
    }
  }
  return {};
}

std::string_view Liveness::check_all(const Group& group, std::optional<Failure>& current) {
  for (const Failure failure : failures(group)) {
    current = failure;
    if (const std::string_view broken = check(group, failure); !broken.empty()) return broken;
  }
  current.reset();
  return {};
}

std::string_view Liveness::check(const Group& group, Failure failure) {
  Run run{.members = group.members, .dead = failure.dead, .stalled = failure.stalled, .awaited = 0};
  for (std::size_t member = 0; member < steps_.bounds().members; ++member) {
    if (has(failure.dead, member)) run.members[member] = 0;  // a dead member's state does not matter
  }
  path_.clear();
  in_flight_.clear();
  broken_ = {};
  const bool is_woken = failure.dead != group.stopped || has_missed_all_messages(group);
  for (std::size_t member = 0; member < steps_.bounds().members && is_woken; ++member) give(run, member, Kind::wake);
  std::string_view reason = "the group does not apply a new command";
  for (int count = 0; count < moments_of(timeouts_max) && broken_.empty(); ++count) {
    if (in_flight_.empty() && good_.contains(run)) reason = {};
    if (reason.empty()) break;
    if (in_flight_.empty()) path_.push_back(run);
    pass_moment(run);
    if (has_elected_blindly(group, run)) return {};
    std::size_t leader = 0;
    reason = reason_to_wait(run, leader);
    if (!reason.empty()) continue;
    const raft::LogWindow& log = steps_.member(run.members[leader]).core->log();
    if (run.awaited != 0 && run.awaited <= log.last().index.value) {
      if (!good_.contains(run)) reason = try_service(run, leader);
      path_.push_back(run);
      break;
    }
    reason = "the group does not apply a new command";
    run.awaited = static_cast<Id>(log.last().index.value + 1);
    give(run, leader, Kind::propose);
    deliver_all(run);
  }
  if (!broken_.empty()) return broken_;
  if (reason.empty()) good_.insert(path_.begin(), path_.end());
  return reason;
}

}  // namespace zraft::model
