// SPDX-License-Identifier: Apache-2.0
//
// See port_opener.h.
#include "server/port_opener.h"

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <stop_token>
#include <utility>

#include "zraft/node/thread_name.h"

namespace zraft::server {

PortOpener::PortOpener(std::vector<Port> ports, Duration pause, LogSink log, Report report)
    : closed_(std::move(ports)), log_(std::move(log)), report_(std::move(report)) {
  attempt(/*is_first=*/true);
  if (closed_.empty()) return;
  thread_ = std::jthread([this, pause](const std::stop_token& stop) {
    node::name_thread("ports");
    std::mutex mutex;
    std::condition_variable_any ends;
    std::unique_lock lock(mutex);
    const auto is_stopped = [&stop] { return stop.stop_requested(); };
    while (!closed_.empty() && !ends.wait_for(lock, stop, std::chrono::nanoseconds(pause.ns), is_stopped)) {
      attempt(/*is_first=*/false);
    }
  });
}

void PortOpener::attempt(bool is_first) {
  std::string problem;
  for (Port& port : std::exchange(closed_, {})) {
    const Result<> opened = port.open();
    if (opened) continue;
    const std::string why = "the " + port.name + " port is not available: " + opened.error().text +
                            "; the node tries again, and serves without it meanwhile (setting " + port.name +
                            "_listen)";
    if (is_first) log_(LogLevel::error, why);
    if (port.is_required) problem += (problem.empty() ? "" : "; ") + why;
    closed_.push_back(std::move(port));
  }
  report_(problem);
}

}  // namespace zraft::server
