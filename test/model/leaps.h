// SPDX-License-Identifier: Apache-2.0
//
// A search in large steps. A leap is an action and all that follows from it: its messages arrive in order, and so do
// the answers to them, until none is left. During a leap, either all members are connected, or all but one, or none.
//
// It misses what needs a late message, which Search finds. But an election is one step here, and not a dozen, so the
// same number of states reaches much further. The laws are the same.
#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <unordered_set>
#include <vector>

#include "test/model/search.h"

namespace zraft::model {

// The functions are those of Search.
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
    std::vector<Action> leap;  // from the parent
  };

  bool expand();
  // False: the action is not possible, leaves the bounds, or has broken a law.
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
  // The leap in progress, and perhaps the check of liveness after it.
  Id parent_ = none;
  std::vector<Action> taken_;
  std::vector<Action> due_;
  std::optional<Failure> failure_;
};

}  // namespace zraft::model
