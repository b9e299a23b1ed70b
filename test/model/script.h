// SPDX-License-Identifier: Apache-2.0
//
// Actions as text. A transcript in test/scripts that begins with `model` and the bounds has these commands:
//
//   timeout 1    crash 2    pass    ...   an action of bounds.h, and its member
//   change 1 0   transfer 1 2             with its argument, such as the number of the membership, or the target
//   deliver 1->2 at term 2: ...           a message that was sent before; `deliver#2`: the second one with this text
//   settle [1 2]                          delivers messages, also heartbeats, between these members until none is new
//   stop 3                                stops the member permanently
//   heal [dead=3 | stalled=3]             checks that the group makes progress (liveness.h)
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "test/model/liveness.h"

namespace zraft::model {

class Script {
 public:
  explicit Script(Steps& steps) : steps_(steps), group_(first_group(steps)) {}

  // Runs one command. Returns the invariant that it violates, or why it cannot run, or an empty text on success.
  std::string play(const std::string& command);
  // Returns the command for `action`. Requires: `action` is the next one to be played.
  [[nodiscard]] std::string command_for(Action action) const;
  [[nodiscard]] static std::string command_for(Failure failure, const Group& group);
  [[nodiscard]] const Group& group() const { return group_; }

 private:
  std::string play(Action action);
  std::string settle(Set among);
  std::string heal(const std::vector<std::string>& words);
  [[nodiscard]] std::vector<Id> sent_as(const std::string& text) const;

  Steps& steps_;
  Group group_;
  std::vector<Id> sent_;     // each message once, oldest first
  std::vector<Id> pending_;  // the messages sent since the last `settle`
};

// Sets `first` to the state after these commands, with its whole budget. Returns what Script::play() returns.
[[nodiscard]] std::string play_start(Steps& steps, const std::vector<std::string>& start, Group& first);

// Returns a transcript as a file for test/scripts. The last action is listed but not played, because it may fail a
// CHECK.
[[nodiscard]] std::string transcript_of(Steps& steps, const std::string& broken, const std::vector<std::string>& start,
                                        const std::vector<Action>& actions, std::optional<Failure> failure);

}  // namespace zraft::model
