// SPDX-License-Identifier: Apache-2.0
//
// See walks.h.
#include "test/model/walks.h"

#include <algorithm>
#include <utility>

#include "test/model/script.h"

namespace zraft::model {
namespace {

constexpr std::size_t steps_of_short_leap_max = 12;
constexpr std::size_t steps_of_long_leap_max = 200;
constexpr std::size_t late_messages_max = 60;  // older messages hardly ever change their receiver
constexpr std::size_t attempts_for_leap = 10;

}  // namespace

Walks::Walks(Bounds bounds, std::vector<std::string> start)
    : steps_(std::move(bounds)), liveness_(steps_), start_(std::move(start)) {}

End Walks::run(const std::function<bool()>& must_stop) {
  Group first;
  broken_ = play_start(steps_, start_, first);
  for (std::uint64_t count = 0; count < steps_.bounds().walks && broken_.empty(); ++count) {
    if (must_stop()) return End::stopped;
    walk(first);
  }
  return broken_.empty() ? End::complete : End::failed;
}

void Walks::walk(Group group) {
  taken_.clear();
  sent_.clear();
  std::uint64_t leaps = 0;
  const std::uint64_t leaps_max = steps_.bounds().depth;
  for (std::uint64_t attempt = 0; leaps < leaps_max && attempt < leaps_max * attempts_for_leap; ++attempt) {
    const std::optional<Action> action = choose_action(group);
    if (!action) return;
    const std::size_t taken = taken_.size();
    const std::size_t sent = sent_.size();
    Group next = group;
    const bool has_landed = leap(next, *action);
    if (!broken_.empty()) return;
    if (!has_landed || (next == group && sent == sent_.size())) {
      taken_.resize(taken);
      sent_.resize(sent);
      continue;
    }
    group = next;
    ++leaps, ++states_;
    depth_ = std::max(depth_, taken_.size());
    if (broken_ = liveness_.check_all(group, failure_); !broken_.empty()) return;
  }
}

// Draws the kind of action first. Otherwise a leader's actions would be rare among the actions that every member has.
std::optional<Action> Walks::choose_action(const Group& group) {
  if (!sent_.empty() && random_.below(4) == 0) {
    const Id late = sent_[sent_.size() - 1 - random_.below(std::min(sent_.size(), late_messages_max))];
    return Action{Kind::deliver, steps_.envelope(late).to, late};
  }
  std::vector<Action> actions;
  add_actions(steps_, group, actions);
  if (actions.empty()) return std::nullopt;
  std::vector<Kind> kinds;
  for (const Action action : actions) {
    if (std::ranges::count(kinds, action.kind) == 0) kinds.push_back(action.kind);
  }
  const Kind kind = kinds[random_.below(kinds.size())];
  std::erase_if(actions, [kind](Action action) { return action.kind != kind; });
  return actions[random_.below(actions.size())];
}

bool Walks::leap(Group& group, Action action) {
  Set connected = UINT8_MAX;
  while (random_.below(2) == 0) connected &= static_cast<Set>(~only(random_.below(steps_.bounds().members)));
  const std::size_t steps = random_.below(3) == 0 ? 1 + random_.below(steps_of_short_leap_max) : steps_of_long_leap_max;
  std::vector<Action> due = {action};
  for (std::size_t at = 0; at < std::min(due.size(), steps); ++at) {
    const Action next = due[at];
    if (next.kind != Kind::pass && !runs(steps_, group, next.member)) continue;
    taken_.push_back(next);
    const Outcome outcome = take(steps_, group, next);
    if (outcome.step == nullptr) {
      taken_.pop_back();
      continue;
    }
    broken_ = outcome.broken;
    if (!broken_.empty() || !steps_.facts(group.members[next.member]).is_in_bounds) return false;
    sent_.insert(sent_.end(), outcome.step->sent.begin(), outcome.step->sent.end());
    if (!has(connected, next.member)) continue;
    for (const Id id : outcome.step->sent) {
      if (const std::uint8_t to = steps_.envelope(id).to; has(connected, to)) due.push_back({Kind::deliver, to, id});
    }
    if (!steps_.member(group.members[next.member]).writes.empty()) due.push_back({Kind::written, next.member});
  }
  return true;
}

std::string Walks::transcript() { return transcript_of(steps_, broken(), start_, taken_, failure_); }

}  // namespace zraft::model
