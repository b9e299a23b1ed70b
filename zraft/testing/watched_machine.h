// SPDX-License-Identifier: Apache-2.0
//
// Wraps a user's StateMachine or DiskStateMachine, so that a Witness sees its results and can crash it before a commit.
// The wrapper always runs off the event loop, so the Referee sees that an entry is committed before any instance
// applies it.
#pragma once

#include <memory>

#include "zraft/host/options.h"

namespace zraft::testing {

// Observes some of the calls to one instance of a state machine. The calls without a hook here need none, because their
// errors stop the member, and the host reports that.
class Witness {
 public:
  virtual ~Witness() = default;
  [[nodiscard]] virtual std::shared_ptr<void> context_of(BytesView /*command*/) { return nullptr; }
  virtual void on_applied(const node::Command& command, const node::Applied& applied) = 0;
  // Called before each commit() that follows applied commands. Returns true if it has simulated a crash of the process;
  // the commit is then skipped.
  [[nodiscard]] virtual bool crashes() { return false; }
  // Called with the result of a snapshot. `is_late` is true if commands were applied between the call of snapshot() and
  // the end of the task that writes the snapshot.
  virtual void on_snapshot(const Result<>& /*written*/, bool /*is_late*/) {}
  virtual void on_restore(const Result<>& /*restored*/) {}
};

// Creates a state machine with `factory`, and wraps it. Returns null if the factory does. Errors: those of the factory.
[[nodiscard]] host::Factory::Made make_watched(const host::Factory& factory, const host::MachinePlace& place,
                                               std::unique_ptr<Witness> witness);

}  // namespace zraft::testing
