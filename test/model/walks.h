// SPDX-License-Identifier: Apache-2.0
//
// A deep random search. Search and Leaps go breadth first, and so end after a dozen steps or a few leaps. A walk takes
// Bounds::depth random leaps (leaps.h) in a row, so it reaches many terms and faults, but proves nothing about the
// states that it does not visit. A leap may also begin with a late message, end early, or have any members cut off.
//
// The random numbers are always the same, so a failure can be repeated. Its transcript is not the shortest one.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "test/model/search.h"
#include "zraft/base/random.h"

namespace zraft::model {

// A search by random walks. Its public functions have the same contracts as those of Search (search.h).
class Walks {
 public:
  Walks(Bounds bounds, std::vector<std::string> start);

  End run(const std::function<bool()>& must_stop);
  [[nodiscard]] std::string transcript();

  [[nodiscard]] std::string broken() const { return broken_.empty() ? "the core crashes" : broken_; }
  [[nodiscard]] std::size_t states() const { return states_; }
  [[nodiscard]] std::size_t depth() const { return depth_; }  // the steps of the longest walk
  [[nodiscard]] const Steps& steps() const { return steps_; }

 private:
  void walk(Group group);
  [[nodiscard]] std::optional<Action> choose_action(const Group& group);
  // Takes `action` and a random part of what follows from it. Returns false if that leaves the bounds, or violates an
  // invariant.
  bool leap(Group& group, Action action);

  Steps steps_;
  Liveness liveness_;
  const std::vector<std::string> start_;
  Random random_{1};
  std::size_t states_ = 0;
  std::size_t depth_ = 0;
  std::string broken_;
  // The walk in progress and the liveness check that may follow it, kept for transcript().
  std::vector<Action> taken_;
  std::vector<Id> sent_;
  std::optional<Failure> failure_;
};

}  // namespace zraft::model
