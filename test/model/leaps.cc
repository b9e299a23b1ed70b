// SPDX-License-Identifier: Apache-2.0
//
// See leaps.h.
#include "test/model/leaps.h"

#include <utility>

#include "test/model/script.h"

namespace zraft::model {
namespace {

constexpr std::size_t steps_of_leap_max = 1'000;

}  // namespace

Leaps::Leaps(Bounds bounds, std::vector<std::string> start)
    : steps_(std::move(bounds)), liveness_(steps_), start_(std::move(start)) {}

End Leaps::run(const std::function<bool()>& must_stop) {
  Group first;
  if (broken_ = play_start(steps_, start_, first); !broken_.empty()) return End::failed;
  if (!add(first, 0)) return End::failed;
  for (parent_ = 0; parent_ < states_.size() && states_.size() < steps_.bounds().states; ++parent_) {
    if (parent_ % 256 == 0 && must_stop()) return End::stopped;
    depth_ = states_[parent_].depth;
    if (depth_ < steps_.bounds().depth && !expand()) return End::failed;
  }
  return End::complete;
}

bool Leaps::expand() {
  const Group& group = *states_[parent_].group;
  std::vector<Action> actions;
  add_actions(steps_, group, actions);
  for (const Action action : actions) {
    // Try the leap with nobody cut off, and then with each member cut off. If the acting member is cut off, no message
    // arrives at all.
    for (std::size_t absent = steps_.bounds().members + 1U; absent-- > 0;) {
      Group next = group;
      const bool has_landed = leap(next, action, static_cast<Set>(~only(absent)));
      if (!broken_.empty() || (has_landed && !add(next, depth_ + 1))) return false;
      if (taken_.size() <= 1 && absent == steps_.bounds().members) break;  // nothing is sent, so no cut matters
    }
  }
  return true;
}

bool Leaps::leap(Group& group, Action action, Set connected) {
  taken_.clear();
  due_.assign({action});
  for (std::size_t at = 0; at < due_.size(); ++at) {
    if (at == steps_of_leap_max) return broken_ = "the members send each other messages without end", false;
    const Action next = due_[at];
    if (at > 0 && !runs(steps_, group, next.member)) continue;
    const bool is_possible = step(group, next, connected);
    if (!broken_.empty() || (at == 0 && !is_possible)) return false;
    if (!steps_.facts(group.members[next.member]).is_in_bounds) return false;
  }
  return true;
}

// Takes one action, and queues what follows from it: deliveries between connected members, and their disk writes.
bool Leaps::step(Group& group, Action action, Set connected) {
  taken_.push_back(action);
  const Outcome outcome = take(steps_, group, action);
  if (outcome.step == nullptr) return taken_.pop_back(), false;
  broken_ = outcome.broken;
  if (!has(connected, action.member)) return true;
  for (const Id id : outcome.step->sent) {
    if (const std::uint8_t to = steps_.envelope(id).to; has(connected, to)) due_.push_back({Kind::deliver, to, id});
  }
  if (!steps_.member(group.members[action.member]).writes.empty()) due_.push_back({Kind::written, action.member});
  return true;
}

bool Leaps::add(const Group& group, std::size_t depth) {
  const auto [place, is_new] = groups_.insert(group);
  if (!is_new) return true;
  states_.push_back({.group = &*place, .parent = parent_, .depth = depth, .leap = taken_});
  broken_ = liveness_.check_all(group, failure_);
  return broken_.empty();
}

std::string Leaps::transcript() {
  std::vector<Action> actions = taken_;
  for (Id at = parent_; at != none; at = states_[at].parent) {
    actions.insert(actions.begin(), states_[at].leap.begin(), states_[at].leap.end());
  }
  return transcript_of(steps_, broken(), start_, actions, failure_);
}

}  // namespace zraft::model
