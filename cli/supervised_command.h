// SPDX-License-Identifier: Apache-2.0
//
// Runs a command, and can end the command with all its descendants. A second process, the supervisor, starts the
// command and adopts orphaned processes, so it finds all descendants. The supervisor also ends them if this process
// dies, even by SIGKILL.
//
//   this process --- pipe ---> supervisor ---> command ---> ...
//
// When the command has ended, the supervisor ends the remaining descendants. Processes that have begun their own
// session (setsid), as daemons do, may continue, unless send() or kill() was called, or the time of kill_at() has
// passed.
#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

#include "zraft/base/result.h"
#include "zraft/base/time.h"

namespace zraft::cli {

class SupervisedCommand {
 public:
  // Starts the supervisor, which waits for start(). Errors: io.
  // Requires: this process has only one thread.
  static Result<SupervisedCommand> prepare(const std::vector<std::string>& words);
  ~SupervisedCommand();
  SupervisedCommand(SupervisedCommand&& other) noexcept;
  SupervisedCommand(const SupervisedCommand&) = delete;
  SupervisedCommand& operator=(const SupervisedCommand&) = delete;

  // Starts the command, with `variables` ("NAME=VALUE") added to its environment.
  void start(const std::vector<std::string>& variables);
  // Sends the signal to the command and to everything that it has started.
  void send(int signal);
  // Kills the command and its descendants at once.
  void kill();
  // Has the supervisor kill the command at `time`, even if this process is suspended. A later call replaces the time.
  void kill_at(Instant time);
  // Call after each SIGCHLD. Returns true when the command and its descendants have ended.
  bool has_ended();
  // The exit status of the command, or 128 plus the signal that ended it. Requires: has_ended() was true.
  [[nodiscard]] int status() const { return status_; }

 private:
  SupervisedCommand(pid_t supervisor, int orders) : supervisor_(supervisor), orders_(orders) {}

  pid_t supervisor_ = 0;  // the supervisor's process id, or 0 after it has ended
  int orders_ = -1;       // the pipe to the supervisor
  int status_ = 0;
};

}  // namespace zraft::cli
