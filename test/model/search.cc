// SPDX-License-Identifier: Apache-2.0
//
// See search.h.
#include "test/model/search.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>

#include "test/model/script.h"

namespace zraft::model {
namespace {

constexpr Set everybody = UINT8_MAX;

Set changed_by(Action action) { return action.kind == Kind::pass ? everybody : only(action.member); }

// Adds `message` to the sorted network. Returns false if it is there already.
bool insert(std::vector<Id>& network, Id message) {
  const auto place = std::ranges::lower_bound(network, message);
  if (place != network.end() && *place == message) return false;
  network.insert(place, message);
  return true;
}

}  // namespace

Search::Search(Bounds bounds, std::vector<std::string> start, Networks networks)
    : steps_(std::move(bounds)), liveness_(steps_), start_(std::move(start)), networks_(networks) {}

End Search::run(const std::function<bool()>& must_stop) {
  Group first;
  if (broken_ = play_start(steps_, start_, first); !broken_.empty()) return End::failed;
  if (!saturate(first, network_, everybody, {}, nullptr) || !add(first, network_, {}, 0)) return End::failed;
  for (std::size_t visits = 0; !queue_.empty(); ++visits, queue_.pop_front()) {
    if (visits % 256 == 0 && must_stop()) return End::stopped;
    if (networks_ == Networks::joined && states_.size() >= steps_.bounds().states) break;
    State& state = states_[queue_.front()];
    depth_ = std::max<std::size_t>(depth_, state.depth);
    if (!std::exchange(state.is_due, false) || state.depth == steps_.bounds().depth) continue;
    if (!expand(queue_.front())) return End::failed;
  }
  return End::complete;
}

bool Search::expand(Id number) {
  State& state = states_[number];
  const Group& group = *state.group;
  const auto depth = static_cast<std::uint16_t>(state.depth + 1);
  if (networks_ == Networks::joined && !saturate(group, state.network, everybody, {}, nullptr)) return false;
  Network network = state.network;
  if (networks_ == Networks::joined) drop_old_messages(group, network);
  std::vector<Action> actions;
  for (const Id id : network) {
    const std::uint8_t to = steps_.envelope(id).to;
    if (runs(steps_, group, to)) actions.push_back({Kind::deliver, to, id});
  }
  add_actions(steps_, group, actions);
  parent_ = number;
  return std::ranges::all_of(actions, [&](Action action) { return follow(group, network, action, depth); });
}

bool Search::follow(const Group& group, const Network& network, Action action, std::uint16_t depth) {
  action_ = action;
  if (action.kind == Kind::deliver || action.kind == Kind::tick) {
    // Skip a step that leaves the member unchanged, because saturate() has already taken it.
    if (steps_.step(group.members[action.member], action.kind, action.argument).to == group.members[action.member]) {
      return true;
    }
  }
  Group next = group;
  const Outcome outcome = take(steps_, next, action);
  if (outcome.step == nullptr) return true;
  // A violation counts even if the step leaves the bounds.
  if (!outcome.broken.empty()) return broken_ = outcome.broken, false;
  if (!steps_.facts(next.members[action.member]).is_in_bounds) return true;
  network_ = network;
  if (networks_ == Networks::joined) {
    // Only add the messages. expand() saturates the network later, once for all steps that lead to this state.
    for (const Id id : outcome.step->sent) insert(network_, id);
  } else {
    if (!saturate(next, network_, changed_by(action), outcome.step->sent, nullptr)) return false;
    drop_old_messages(next, network_);
  }
  return add(next, network_, action, depth);
}

// Adds `sent` to the network, and every message that a member sends without changing its state. Only the members in
// `changed` can send something new in answer to the earlier messages.
bool Search::saturate(const Group& group, Network& network, Set changed, const std::vector<Id>& sent,
                      std::vector<Taken>* taken) {
  todo_.clear();
  const auto send = [&](const std::vector<Id>& messages) {
    for (const Id id : messages) {
      const std::uint8_t to = steps_.envelope(id).to;
      if (insert(network, id)) todo_.push_back({Kind::deliver, to, id});
    }
  };
  for (const Id id : network) {
    if (const std::uint8_t to = steps_.envelope(id).to; has(changed, to)) todo_.push_back({Kind::deliver, to, id});
  }
  for (std::uint8_t member = 0; member < steps_.bounds().members; ++member) {
    if (has(changed, member) && steps_.facts(group.members[member]).is_leader) todo_.push_back({Kind::tick, member});
  }
  send(sent);
  for (std::size_t at = 0; at < todo_.size(); ++at) {
    const Action action = todo_[at];
    if (!runs(steps_, group, action.member)) continue;
    const Id member = group.members[action.member];
    if (taken == nullptr) sending_ = action;
    const Step* const step = taken == nullptr ? &steps_.step(member, action.kind, action.argument)
                                              : steps_.known(member, action.kind, action.argument);
    if (step == nullptr || step->to != member) continue;
    if (taken == nullptr && !step->broken.empty()) return broken_ = step->broken, false;
    if (taken != nullptr) taken->emplace_back(action, step);
    send(step->sent);
  }
  if (taken == nullptr) sending_.reset();
  return true;
}

void Search::drop_old_messages(const Group& group, Network& network) {
  const auto may_happen = [&group](Kind kind) { return group.left[static_cast<std::size_t>(kind)] > 0; };
  if (steps_.bounds().keeps_old_messages || may_happen(Kind::restore) || may_happen(Kind::wipe)) return;
  std::erase_if(network, [&](Id id) {
    const Envelope envelope = steps_.envelope(id);
    const Id receiver = group.members[envelope.to];
    if (!runs(steps_, group, envelope.to)) return true;
    return envelope.term < steps_.facts(receiver).stored_term &&
           steps_.step(receiver, Kind::deliver, id).to == receiver;
  });
}

void Search::join(Id number, const Network& network, std::uint16_t depth) {
  State& state = states_[number];
  const bool is_nearer = depth < state.depth && steps_.bounds().depth != UINT64_MAX;
  if (!is_nearer && std::ranges::includes(state.network, network)) return;
  joined_.clear();
  std::ranges::set_union(state.network, network, std::back_inserter(joined_));
  state.network = joined_;
  state.depth = std::min(state.depth, depth);
  if (!std::exchange(state.is_due, true)) queue_.push_back(number);
}

// True if a state in the list that starts at `newest` has all messages of `network`. Unlinks the states whose messages
// are a proper subset of `network`.
bool Search::is_covered(Id& newest, const Network& network, std::uint16_t depth) {
  for (Id* link = &newest; *link != none;) {
    State& known = states_[*link];
    if (known.network.size() >= network.size()) {
      if (std::ranges::includes(known.network, network)) return true;
    } else if (std::ranges::includes(network, known.network)) {
      known.is_due = known.is_due && known.depth < depth;  // a shallower state may lead to a shorter sequence
      *link = known.older;
      continue;
    }
    link = &known.older;
  }
  return false;
}

bool Search::add(const Group& group, const Network& network, Action action, std::uint16_t depth) {
  const auto [place, is_new] = groups_.try_emplace(group, none);
  if (!is_new && networks_ == Networks::joined) return join(place->second, network, depth), true;
  if (is_covered(place->second, network, depth)) return true;
  states_.push_back({.group = &place->first,
                     .network = network,
                     .parent = parent_,
                     .older = place->second,
                     .action = action,
                     .depth = depth,
                     .is_due = true});
  place->second = static_cast<Id>(states_.size() - 1);
  queue_.push_back(place->second);
  if (!is_new) return true;
  broken_ = liveness_.check_all(group, failure_);
  return broken_.empty();
}

// Returns the actions up to the step in progress. An action that only sends is included if a later action needs its
// message. Uses only cached steps, because computing the step in progress may fail a CHECK.
std::vector<Action> Search::path() {
  if (states_.empty()) return {};
  std::vector<Action> changes;
  if (action_) changes.push_back(*action_);
  for (Id at = parent_; at != none && at != 0; at = states_[at].parent) changes.push_back(states_[at].action);
  std::ranges::reverse(changes);
  Group group = *states_.front().group;
  Network network;
  std::vector<Taken> taken;
  std::set<std::size_t> needed;
  saturate(group, network, everybody, {}, &taken);
  for (const Action action : changes) {
    const bool is_known = action.kind == Kind::pass ||
                          steps_.known(group.members[action.member], action.kind, action.argument) != nullptr;
    const Step* const step = is_known ? take(steps_, group, action).step : nullptr;
    needed.insert(taken.size());
    taken.emplace_back(action, step);
    if (step != nullptr) saturate(group, network, changed_by(action), step->sent, &taken);
  }
  if (sending_) needed.insert(taken.size()), taken.emplace_back(*sending_, nullptr);
  std::map<Id, std::size_t> senders;
  for (std::size_t at = 0; at < taken.size(); ++at) {
    if (taken[at].second == nullptr) continue;
    for (const Id id : taken[at].second->sent) senders.try_emplace(id, at);
  }
  std::vector<Action> actions;
  for (std::size_t at = taken.size(); at-- > 0;) {
    if (!needed.contains(at)) continue;
    actions.push_back(taken[at].first);
    if (actions.back().kind == Kind::deliver) needed.insert(senders.at(actions.back().argument));
  }
  std::ranges::reverse(actions);
  return actions;
}

std::string Search::transcript() { return transcript_of(steps_, broken(), start_, path(), failure_); }

}  // namespace zraft::model
