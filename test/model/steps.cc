// SPDX-License-Identifier: Apache-2.0
//
// See steps.h.
#include "test/model/steps.h"

#include "test/model/key.h"

namespace zraft::model {
namespace {

// Limits a member's writes in progress, because each write and each message that waits for it multiplies the states.
constexpr std::size_t writes_max = 2;

std::uint8_t small(std::uint64_t number) { return static_cast<std::uint8_t>(std::min<std::uint64_t>(number, 254)); }

}  // namespace

const Step& Steps::compute(Id from, Kind kind, Id argument) {
  Member member = members_[from];
  const Details details{.number = argument,
                        .message = kind == Kind::deliver ? &messages_[argument] : nullptr,
                        .snapshot = kind == Kind::install ? &snapshots_[argument] : nullptr};
  std::optional<Effects> effects = member.take(kind, details, bounds_, on_output_);
  Step step;
  if (effects) {
    step.to = add(std::move(member));
    for (raft::Message& message : effects->sent) step.sent.push_back(add(std::move(message)));
    step.reads = std::move(effects->reads);
    step.changed_to = effects->changed_to;
    inputs_ |= effects->inputs;
    taken_.set(static_cast<std::size_t>(kind));
    step.broken = std::move(effects->broken);
  }
  steps_.push_back(std::move(step));
  if (on_output_) return steps_.back();
  const Id action = number_of(kind, argument);
  auto& known = known_[from];
  known.insert(std::ranges::lower_bound(known, action, {}, &Known::action), {action, &steps_.back()});
  return steps_.back();
}

Id Steps::add(Member&& member) {
  const auto id = static_cast<Id>(members_.size());
  if (!on_output_) {
    const auto [at, is_new] = member_ids_.try_emplace(key_of(member, bounds_), id);
    if (!is_new) return at->second;
  }
  facts_.push_back(facts_of(member));
  members_.push_back(std::move(member));
  known_.emplace_back();
  return id;
}

Id Steps::add(raft::Message&& message) {
  const auto [at, is_new] = message_ids_.try_emplace(key_of(message, bounds_), static_cast<Id>(messages_.size()));
  if (!is_new) return at->second;
  const bool is_timeless = std::holds_alternative<raft::RequestPreVote>(message.body) ||
                           std::holds_alternative<raft::PreVote>(message.body) ||
                           std::holds_alternative<raft::Removed>(message.body);
  envelopes_.push_back({.from = small(message.from.value - 1),
                        .to = small(message.to.value - 1),
                        .term = is_timeless ? std::uint8_t{255} : small(message.term.value)});
  messages_.push_back(std::move(message));
  return at->second;
}

Facts Steps::facts_of(const Member& member) {
  const raft::Core& core = *member.core;
  const auto* leader = std::get_if<raft::Leader>(&core.role());
  Facts facts{
      .term = small(core.term().value),
      .stored_term = small(member.disk.hard_state.term.value),
      .stored_vote = small(member.disk.hard_state.vote.value_or(raft::NodeId{}).value),
      .commit = small(core.commit().value),
      .fetches_from = small(member.fetch ? member.fetch->from.value : 0),
      .is_leader = leader != nullptr,
      .has_lease = core.has_lease(member.now),
      .is_incomplete = member.disk.hard_state.is_incomplete,
      .is_removed = core.is_removed(),
      .reads_old = !member.old_reads.empty(),
      .is_changing = std::ranges::any_of(member.open, [](Request one) { return kind_of(one.id) == Kind::change; })};
  // Each repeated read request of a follower begins a new round, so the number of rounds needs a bound.
  const std::uint64_t rounds_max = bounds_.budget[static_cast<std::size_t>(Kind::read)] +
                                   bounds_.budget[static_cast<std::size_t>(Kind::change)] + 1U;
  facts.is_in_bounds = core.term().value <= bounds_.terms && core.log().last().index.value <= bounds_.length &&
                       member.attempts <= bounds_.attempts && member.writes.size() <= writes_max &&
                       held_promises(core) <= writes_max + 1 &&
                       (leader == nullptr || (leader->reads.newest().value <= rounds_max));
  for (raft::Index index{1}; index.value <= length_max; index = next(index)) {
    const bool is_dropped = index < core.log().base().last.index;
    const bool is_saved = index <= member.disk.snapshot.last.index;
    facts.log[index.value] =
        is_dropped ? Facts::covered : small(core.log().term_at(index).value_or(raft::Term{}).value);
    facts.disk[index.value] =
        is_saved ? Facts::covered : small(term_on(member.disk, index).value_or(raft::Term{}).value);
  }
  if (member.disk.snapshot.last.index == raft::Index{}) return facts;
  const auto [at, is_new] =
      snapshot_ids_.try_emplace(key_of(member.disk.snapshot, bounds_), static_cast<Id>(snapshots_.size()));
  if (is_new) snapshots_.push_back(member.disk.snapshot);
  facts.snapshot = at->second;
  return facts;
}

}  // namespace zraft::model
