// SPDX-License-Identifier: Apache-2.0
//
// Visits every state that a group can reach within its bounds, breadth first, and checks the invariants of group.h and
// liveness.h in each. The reductions of the state space, and why they hide no bug:
//
// - A message stays in the network for ever. It may arrive late, repeatedly and in any order, and a lost message is one
//   that is never delivered.
// - So a state with fewer messages allows nothing that the same state with more messages does not. It is skipped.
// - With Networks::joined, all states that differ only in their messages become one state that has all these messages.
//   That state allows all that each of them allows, and perhaps more. So a failure must be confirmed with
//   Networks::exact.
// - Because messages stay, a step that only sends messages is taken at once, and does not count for the depth.
// - A message of an earlier term than its receiver has stored is dropped, if it does not change the receiver now. The
//   core ignores it from then on. That is an assumption about the code under test, so some searches keep these messages
//   (`old_messages`), and so does each search while a member can still forget its term.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "test/model/liveness.h"

namespace zraft::model {

enum class End : std::uint8_t { complete, stopped, failed };

class Search {
 public:
  enum class Networks : std::uint8_t { joined, exact };

  // `start` has the commands that lead to the first state (script.h). They use no budget, and their messages are lost.
  Search(Bounds bounds, std::vector<std::string> start, Networks networks);

  // Runs the search. Polls `must_stop` from time to time, and returns End::stopped if it is true.
  End run(const std::function<bool()>& must_stop);
  // Returns the shortest sequence that leads to the step in progress, as a file for test/scripts. After a failure, that
  // step has violated an invariant, or a failed CHECK has aborted it. Requires: Networks::exact.
  [[nodiscard]] std::string transcript();

  [[nodiscard]] std::string broken() const { return broken_.empty() ? "the core crashes" : broken_; }
  [[nodiscard]] std::size_t states() const { return states_.size(); }
  // All states that are this many steps away were checked.
  [[nodiscard]] std::size_t depth() const { return depth_; }
  [[nodiscard]] const Steps& steps() const { return steps_; }

 private:
  using Network = std::vector<Id>;                            // the ids of the messages, sorted
  using Groups = std::unordered_map<Group, Id, HashOfBytes>;  // maps each Group to its newest State
  struct State {
    const Group* group;
    Network network;
    Id parent;
    Id older;  // the next older state of the same Group whose network is no subset of a later state's
    Action action;
    std::uint16_t depth;
    bool is_due;  // the state is in the queue, and still needs a visit
  };
  // A step that was taken, and the messages that it has sent.
  using Taken = std::pair<Action, const Step*>;

  bool expand(Id number);
  bool follow(const Group& group, const Network& network, Action action, std::uint16_t depth);
  bool saturate(const Group& group, Network& network, Set changed, const std::vector<Id>& sent,
                std::vector<Taken>* taken);
  void drop_old_messages(const Group& group, Network& network);
  bool add(const Group& group, const Network& network, Action action, std::uint16_t depth);
  void join(Id number, const Network& network, std::uint16_t depth);
  bool is_covered(Id& newest, const Network& network, std::uint16_t depth);
  [[nodiscard]] std::vector<Action> path();

  Steps steps_;
  Liveness liveness_;
  const std::vector<std::string> start_;
  const Networks networks_;
  Groups groups_;
  std::deque<State> states_;
  std::deque<Id> queue_;
  std::size_t depth_ = 0;
  std::string broken_;
  // The step in progress, for transcript(): `action_` in the state `parent_`, then perhaps `sending_`, which only sends
  // messages, or a liveness check with `failure_`.
  Id parent_ = none;
  std::optional<Action> action_;
  std::optional<Action> sending_;
  std::optional<Failure> failure_;
  // Scratch buffers, kept to save allocations.
  Network network_;
  Network joined_;
  std::vector<Action> todo_;
};

}  // namespace zraft::model
