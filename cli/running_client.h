// SPDX-License-Identifier: Apache-2.0
//
// The base of `zraft watch`, `session`, `lock` and `elect`: a loop on the main thread, a client, and the signals that
// end the command. Each line of output is flushed immediately.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <thread>

#include "cli/commands.h"
#include "zraft/client/async_session.h"
#include "zraft/net/event_loop.h"
#include "zraft/net/tcp_network.h"

namespace zraft::cli {

// How long an interrupted command waits until its session is closed.
inline constexpr Duration close_timeout = Duration::seconds(2);

class RunningClient {
 public:
  // Errors: io. Handles SIGINT, SIGTERM, SIGHUP, SIGUSR1 and SIGCHLD, so a process can have only one.
  static Result<std::unique_ptr<RunningClient>> open(const Command& command);
  ~RunningClient();
  RunningClient(const RunningClient&) = delete;
  RunningClient& operator=(const RunningClient&) = delete;

  [[nodiscard]] node::Loop& loop() { return *loop_; }
  [[nodiscard]] client::AsyncClient& light() { return *light_; }
  [[nodiscard]] Random fork_random() { return random_.fork(); }
  // Called on the loop, once for each signal. `is_typed`: the terminal has sent it, also to all other processes of the
  // command line.
  using OnSignal = std::function<void(int signal, bool is_typed)>;
  void set_on_signal(OnSignal on_signal) { on_signal_ = std::move(on_signal); }
  void set_on_child(std::function<void()> on_child) { on_child_ = std::move(on_child); }

  // Runs the loop until end() is called.
  Outcome run();
  // Requires: called on the loop. No signal is reported afterwards.
  void end(Outcome outcome);
  [[nodiscard]] bool has_ended() const { return has_ended_; }

 private:
  explicit RunningClient(std::unique_ptr<net::EventLoop> loop, const Command& command);
  void listen_to_signals();

  std::unique_ptr<net::EventLoop> loop_;
  net::TcpNetwork network_;
  Random random_;
  std::unique_ptr<client::AsyncClient> light_;
  OnSignal on_signal_;
  std::function<void()> on_child_;
  Outcome outcome_;
  bool has_ended_ = false;
  std::jthread signals_;
};

// Prints a line to stdout and flushes it. Returns false if stdout is closed.
bool say_line(const std::string& line);

Outcome run_watch(const Command& command, const Watch& watch);
Outcome run_session(const Command& command, const Session& session);
Outcome run_lock(const Command& command, const Lock& lock);
Outcome run_elect(const Command& command, const Elect& elect);

}  // namespace zraft::cli
