// SPDX-License-Identifier: Apache-2.0
//
// The states of a member on its shard. next() is pure: it alone decides a member's next state, and MemberTable performs
// the effects. A member begins as Creating, or after a restart as Loading or Removed.
//
//   Creating --.             .-- Remove --> Removed --.
//   Loading ---+-> Running --+------------- Destroy --+--> Ending --> gone
//      |            |   ^    |
//      '--------> Damaged ---'
//
// An event may arrive after the state that expected it has ended. It then changes nothing.
#pragma once

#include <cstdint>
#include <optional>
#include <variant>
#include <vector>

#include "zraft/base/result.h"

namespace zraft::host::members {

struct Creating {};  // the member's first state and its catalogue entry are being written (creations.h)
struct Loading {};   // the host has started, and the member's state machine is not ready yet
// The member has a node::Node. This state also covers a node::Node that has failed and stopped.
struct Running {};
struct Damaged {  // the member cannot run, and waits for a repair (repair.h)
  Error why;
  bool is_restarting = false;
};
struct Removed {};           // the group has removed the member. Its data is kept until it is destroyed
struct Ending {              // the member has stopped; its data is deleted once the catalogue is saved without it
  bool is_in_doubt = false;  // a save has failed, so the catalogue on the disk may or may not list the member
};
using State = std::variant<Creating, Loading, Running, Damaged, Removed, Ending>;

struct Ready {};  // the member's state machine is prepared, and the catalogue on the disk lists the member
struct Failed {   // the member's creation, its preparation or its node::Node has failed
  Error why;
};
struct LogReleased {  // the failed node::Node has made its log durable, and has returned it
  Error why;
};
struct RetryIsDue {};
struct Remove {};
struct Destroy {};
struct Unlisted {};  // the catalogue was saved without the member
struct SaveFailed {
  Error why;
};
using Event = std::variant<Ready, Failed, LogReleased, RetryIsDue, Remove, Destroy, Unlisted, SaveFailed>;

enum class Effect : std::uint8_t {
  log_creation,
  run,             // starts the node::Node, and ends any repair
  report_failure,  // notifies the program, and logs the failure if the member was not running
  drop_fetch,      // cancels the download of a snapshot
  release_log,     // takes the log back from the failed node::Node; LogReleased follows
  repair,          // begins or continues the repair; RetryIsDue follows
  prepare,         // creates the state machine again; Ready or Failed follows
  keep_log,        // keeps a removed member's entries, because the shared log may have to rewrite them
  stop,            // ends the node::Node or the repair
  tell_view,       // reports the member's GroupView to the program
  list_as_removed,
  unlist,
  save,        // saves the catalogue; Unlisted or SaveFailed follows
  save_later,  // like `save`, but after a pause
  delete_data,
  answer,  // answers the requests that wait for the member's creation or end, with the event's error
};

struct Transition {
  std::optional<State> state;        // nullopt if the member no longer exists
  std::vector<Effect> effects = {};  // to perform in this order, in the new state
};

[[nodiscard]] Transition next(const State& state, const Event& event);

// True if the problem may pass by itself, like a full disk or an I/O error, so that the member may run again later.
[[nodiscard]] inline bool is_transient(Code problem) {
  return problem == Code::io || problem == Code::no_space || problem == Code::busy;
}

}  // namespace zraft::host::members
