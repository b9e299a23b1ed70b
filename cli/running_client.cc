// SPDX-License-Identifier: Apache-2.0
//
// See running_client.h.
#include "cli/running_client.h"

#include <pthread.h>

#include <cerrno>
#include <csignal>
#include <utility>

#include "cli/printing.h"
#include "zraft/net/system_seed.h"

namespace zraft::cli {
namespace {

// The destructor wakes the thread that waits for signals with SIGUSR1.
sigset_t awaited() {
  sigset_t set;
  sigemptyset(&set);
  for (const int signal : {SIGINT, SIGTERM, SIGCHLD, SIGUSR1}) sigaddset(&set, signal);
  if (!is_ignored(SIGHUP)) sigaddset(&set, SIGHUP);
  return set;
}

}  // namespace

Result<std::unique_ptr<RunningClient>> RunningClient::open(const Command& command) {
  const sigset_t set = awaited();
  pthread_sigmask(SIG_BLOCK, &set, nullptr);
  auto loop = net::EventLoop::open();
  if (!loop) return fail(loop);
  std::unique_ptr<RunningClient> live(new RunningClient(std::move(*loop), command));
  live->listen_to_signals();
  return live;
}

RunningClient::RunningClient(std::unique_ptr<net::EventLoop> loop, const Command& command)
    : loop_(std::move(loop)),
      network_(*loop_, {.tls = command.loaded_tls}),
      random_(net::seed_of_the_system()),
      light_(std::make_unique<client::AsyncClient>(
          *loop_, network_, client::Settings{.hosts = command.hosts, .group = command.group, .name = "zraft"},
          random_.fork())) {}

RunningClient::~RunningClient() {
  signals_.request_stop();
  if (signals_.joinable()) pthread_kill(signals_.native_handle(), SIGUSR1);
}

void RunningClient::listen_to_signals() {
  signals_ = std::jthread([this](const std::stop_token& stop) {
    const sigset_t set = awaited();
    siginfo_t info{};
    for (;;) {
      // EINTR: the process was suspended (Ctrl-Z), and continues.
      const int signal = sigwaitinfo(&set, &info);
      if (signal < 0 && errno == EINTR) continue;
      if (signal < 0 || stop.stop_requested()) return;
      loop_->post([this, signal, is_typed = info.si_code == SI_KERNEL] {
        if (has_ended_) return;
        if (signal == SIGCHLD) {
          if (on_child_) on_child_();
        } else if (on_signal_) {
          on_signal_(signal, is_typed);
        }
      });
    }
  });
}

Outcome RunningClient::run() {
  loop_->run();
  return std::move(outcome_);
}

void RunningClient::end(Outcome outcome) {
  if (std::exchange(has_ended_, true)) return;
  outcome_ = std::move(outcome);
  loop_->stop();
}

bool say_line(const std::string& line) { return print(line + "\n"); }

}  // namespace zraft::cli
