// SPDX-License-Identifier: Apache-2.0
//
// See group.h.
#include "test/model/group.h"

#include <bit>

#include "test/model/key.h"

namespace zraft::model {
namespace {

bool agrees(std::uint8_t term, std::uint8_t committed) { return term == committed || term == Facts::covered; }

Set set_of(const std::vector<raft::NodeId>& ids) {
  Set set = 0;
  for (const raft::NodeId id : ids) set |= only(id.value - 1);
  return set;
}

std::string_view note_commit(const Steps& steps, Group& group, Id member) {
  const Facts& facts = steps.facts(member);
  const std::uint8_t commit = std::min<std::uint8_t>(facts.commit, length_max);
  for (std::size_t index = 1; index <= std::min(commit, group.commit); ++index) {
    if (!agrees(facts.log[index], group.committed[index])) return "two members have committed different entries";
  }
  if (commit <= group.commit) return {};
  while (group.commit < commit) ++group.commit, group.committed[group.commit] = facts.log[group.commit];
  group.commit_term = facts.term;
  const raft::LogWindow::Placed& placed = steps.member(member).core->log().membership_at({commit});
  group.membership = static_cast<std::uint8_t>(placed.index.value);
  // Outside a joint membership, a single-step removal of a voter takes effect before it is committed.
  const raft::Membership& in_force = steps.member(member).core->membership();
  group.voters = set_of(in_force.is_joint() ? placed.membership.voters : in_force.voters);
  return {};
}

// Records the member's vote in each term, in three bits. Otherwise a search that joins networks would merge states with
// different votes, and deliver the votes of two different histories.
void note_vote(const Steps& steps, Group& group, std::size_t member) {
  const Facts& facts = steps.facts(group.members[member]);
  if (facts.stored_term <= terms_max && (group.votes[facts.stored_term] >> 3 * member & 7) == 0) {
    group.votes[facts.stored_term] |= static_cast<std::uint16_t>(facts.stored_vote << 3 * member);
  }
}

// Records the last two requested memberships and their log indexes, so that a search that joins networks keeps such
// histories apart. A leader may lose an entry that it has sent, and the other members would then get two different
// entries for one position.
void note_change(const Steps& steps, Group& group, Action action) {
  const Bounds& bounds = steps.bounds();
  const bool may_forget =
      bounds.has_slow_disks || bounds.allows(Kind::lose) || bounds.allows(Kind::restore) || bounds.allows(Kind::wipe);
  if (!changes_members(action.kind) || !may_forget || bounds.leaps) return;
  const Id form = action.kind == Kind::change ? action.argument + 1 : 8 + lost_in(action.argument);
  const std::uint64_t place = steps.member(group.members[action.member]).core->log().membership_index().value;
  group.chosen = static_cast<std::uint16_t>(group.chosen << 8U | form << 4U | place);
}

std::string_view check_leaders(const Steps& steps, Group& group) {
  for (std::size_t member = 0; member < steps.bounds().members; ++member) {
    const Facts& facts = steps.facts(group.members[member]);
    // The survivor of two voters leads before its term is durable. No other member can see that, so it is skipped.
    if (!facts.is_leader || facts.term > terms_max || facts.stored_term < facts.term) continue;
    std::uint8_t& leader = group.leaders[facts.term];
    if (leader != 0 && leader != member + 1) return "a term has two leaders";
    leader = static_cast<std::uint8_t>(member + 1);
    if (group.commit_term <= facts.term && !agrees(facts.log[group.commit], group.committed[group.commit])) {
      return "a leader lacks a committed entry";
    }
  }
  for (std::size_t member = 0; member < steps.bounds().members; ++member) {
    const Facts& facts = steps.facts(group.members[member]);
    for (std::size_t term = facts.term + 1U; facts.has_lease && term <= terms_max; ++term) {
      if (group.leaders[term] != 0) return "a leader has a lease although a later term has a leader";
    }
  }
  return {};
}

std::string_view check_disks(const Steps& steps, const Group& group) {
  Set safe = group.outdated;
  for (std::size_t member = 0; member < steps.bounds().members; ++member) {
    const Facts& facts = steps.facts(group.members[member]);
    if (facts.is_incomplete || agrees(facts.disk[group.commit], group.committed[group.commit])) safe |= only(member);
  }
  const bool is_majority = std::popcount<unsigned>(safe & group.voters) * 2 > std::popcount(group.voters);
  return is_majority ? "" : "a committed entry is not on the disks of a majority";
}

std::string_view check(const Steps& steps, Group& group, Id changed, const Step& step) {
  if (!step.broken.empty()) return step.broken;
  for (const raft::ReadReady& read : step.reads) {
    if (read.index.value < group.reads[number_of(read.id)]) return "a read misses a committed entry";
  }
  if (const std::string_view broken = note_commit(steps, group, changed); !broken.empty()) return broken;
  if (const std::string_view broken = check_leaders(steps, group); !broken.empty()) return broken;
  return check_disks(steps, group);
}

// With Clocks::lapsed, returns the state of a non-leader after its election timer has expired. Otherwise `member`.
Id lapse(Steps& steps, Id member) {
  const bool lapses = steps.bounds().clocks == Clocks::lapsed && !steps.facts(member).is_leader;
  return lapses ? steps.step(member, Kind::wait).to : member;
}

}  // namespace

Group first_group(Steps& steps) {
  Group group{.left = steps.bounds().budget, .voters = set_of(steps.bounds().first.voters)};
  for (std::size_t member = 0; member < steps.bounds().members; ++member) {
    group.members[member] = lapse(steps, steps.first(member));
  }
  return group;
}

// Adds a Kind::replace for each other member. Leaves out the known limit of a group of two (raft/replacement.cc): a
// voter that was replaced, and has had a leader since its start, is never told that the other voter is lost.
static void add_replacements(const Steps& steps, const Group& group, std::uint8_t member,
                             std::vector<Action>& actions) {
  const raft::Core& core = *steps.member(group.members[member]).core;
  if (has(group.replaced, member) && core.membership().voters.size() == 2 && has_had_leader(core)) return;
  const Id successor = steps.bounds().members + 1U - group.left[static_cast<std::size_t>(Kind::replace)];
  for (const raft::Member& lost : core.membership().members) {
    if (lost.id == core.config().self) continue;
    actions.push_back({Kind::replace, member, (static_cast<Id>(lost.id.value) * 10) + successor});
  }
}

// True if `member` and a replaced member were the only two voters. If `member` lost data too, the two would be a
// majority of outdated disks, which no Raft survives.
static bool has_replaced_partner(const Steps& steps, const Group& group, std::size_t member) {
  for (std::size_t other = 0; other < steps.bounds().members; ++other) {
    if (other == member || !has(group.replaced, other)) continue;
    const raft::Membership& its = steps.member(group.members[other]).core->membership();
    if (its.voters.size() == 2 && its.is_voter({member + 1})) return true;
  }
  return false;
}

static void add_actions(const Steps& steps, const Group& group, std::uint8_t member, std::vector<Action>& actions) {
  const Bounds& bounds = steps.bounds();
  const Facts& facts = steps.facts(group.members[member]);
  const auto add = [&](Kind kind, std::size_t first = 0) {
    const std::size_t forms =
        std::min<std::size_t>(bounds.forms_of(kind), kind == Kind::snapshot ? facts.commit : SIZE_MAX);
    for (std::size_t form = 0; form < forms; ++form) {
      actions.push_back({kind, member, static_cast<Id>(first + form)});
    }
  };
  for (std::size_t number = 0; number < budgets; ++number) {
    const auto kind = static_cast<Kind>(number);
    if (group.left[number] == 0 || kind == Kind::pass) continue;
    if (loses_data(kind) && has_replaced_partner(steps, group, member)) continue;
    const bool is_for_leader = needs_leader(kind) || kind == Kind::wait;
    if (kind == Kind::replace) {
      add_replacements(steps, group, member, actions);
    } else if (facts.is_leader || !is_for_leader) {
      add(kind, kind == Kind::read ? group.left[number] - 1U : 0);
    }
  }
  if (bounds.has_slow_disks) add(Kind::written);
  if (bounds.clocks != Clocks::common) add(Kind::timeout);
  if (bounds.clocks == Clocks::common || facts.is_leader) add(Kind::tick);
  if (bounds.clocks == Clocks::own && !facts.is_leader) actions.push_back({Kind::wait, member});
  if (facts.reads_old) add(Kind::read_old);
  if (facts.fetches_from != 0) {
    const Id snapshot = steps.facts(group.members[facts.fetches_from - 1U]).snapshot;
    if (snapshot != none) add(Kind::install, snapshot);
  }
}

void add_actions(const Steps& steps, const Group& group, std::vector<Action>& actions) {
  for (std::uint8_t member = 0; member < steps.bounds().members; ++member) {
    if (runs(steps, group, member)) add_actions(steps, group, member, actions);
  }
  if (group.left[static_cast<std::size_t>(Kind::pass)] > 0) actions.push_back({Kind::pass});
}

Outcome take(Steps& steps, Group& group, Action action) {
  const Bounds& bounds = steps.bounds();
  Id& member = group.members[action.member];
  const bool is_free = action.kind == Kind::wait && !steps.facts(member).is_leader;
  const bool was_changing = steps.facts(member).is_changing;
  const Step* step = nullptr;
  if (action.kind == Kind::pass) {
    for (std::size_t each = 0; each < bounds.members; ++each) {
      step = &steps.step(group.members[each], Kind::pass, static_cast<Id>(bounds.speeds[each]));
      group.members[each] = step->to;
    }
  } else {
    step = &steps.step(member, action.kind, action.argument);
    if (step->to == none) return {};
    member = lapse(steps, step->to);
  }
  const auto number = static_cast<std::size_t>(action.kind);
  if (number < budgets && !is_free && group.left[number] > 0) --group.left[number];
  note_vote(steps, group, action.member);
  note_change(steps, group, action);
  if (action.kind == Kind::read) group.reads[action.argument] = group.commit;
  if (action.kind == Kind::restore && bounds.is_loss_unnoticed) group.outdated |= only(action.member);
  if (action.kind == Kind::replace) group.replaced |= only(lost_in(action.argument) - 1);
  std::uint8_t& began = group.changes[action.member];
  if (action.kind == Kind::change && !was_changing) began = group.membership;
  const bool is_stale = step->changed_to && step->changed_to->value < began;
  if (!steps.facts(member).is_changing) began = 0;
  return {step, is_stale ? "a change is complete in an outdated membership" : check(steps, group, member, *step)};
}

}  // namespace zraft::model
