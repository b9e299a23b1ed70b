// SPDX-License-Identifier: Apache-2.0
//
// A search in large steps. A leap is an action and all that follows from it: its messages arrive in order, and so do
// the answers to them, until none is left. During a leap, either all members are connected, or all but one, or none.
//
// This search misses bugs that need a late message, which Search finds. But an election is one step here instead of a
// dozen, so the same number of states reaches much further. Both searches check the same invariants.
#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <unordered_set>
#include <vector>

#include "test/model/search.h"

namespace zraft::model {

// A breadth-first search in leaps. Its public functions have the same contracts as those of Search (search.h).
class Leaps {
 public:
  Leaps(Bounds bounds, std::vector<std::string> start);

  End run(const std::function<bool()>& must_stop);
  [[nodiscard]] std::string transcript();

  [[nodiscard]] std::string broken() const { return broken_.empty() ? "the core crashes" : broken_; }
  [[nodiscard]] std::size_t states() const { return states_.size(); }
  [[nodiscard]] std::size_t depth() const { return depth_; }
  [[nodiscard]] const Steps& steps() const { return steps_; }

 private:
  struct State {
    const Group* group;
    Id parent;
    std::size_t depth;
    std::vector<Action> leap;  // the actions that lead from the parent to this state
  };

  bool expand();
  // Takes `action` and all that follows from it. Returns false if the action is not possible, leaves the bounds, or
  // violates an invariant.
  bool leap(Group& group, Action action, Set connected);
  bool step(Group& group, Action action, Set connected);
  bool add(const Group& group, std::size_t depth);

  Steps steps_;
  Liveness liveness_;
  const std::vector<std::string> start_;
  std::unordered_set<Group, HashOfBytes> groups_;
  std::deque<State> states_;
  std::size_t depth_ = 0;
  std::string broken_;
  // The leap in progress and the liveness check that may follow it, kept for transcript().
  Id parent_ = none;
  std::vector<Action> taken_;
  std::vector<Action> due_;
  std::optional<Failure> failure_;
};

}  // namespace zraft::model
