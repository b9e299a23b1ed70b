// SPDX-License-Identifier: Apache-2.0
//
// See monitoring.h.
#include "cli/monitoring.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <thread>
#include <utility>

#include "cli/explanation.h"
#include "cli/health.h"
#include "cli/monitoring_report.h"
#include "cli/printing.h"

namespace zraft::cli {
namespace {

using SteadyClock = std::chrono::steady_clock;

constexpr Duration answer_timeout = Duration::seconds(1);  // short, so that a failed node does not delay the output
constexpr const char* clear_screen = "\x1b[H\x1b[2J";

// The height of the terminal without the line of the cursor; 0: stdout is not a terminal.
std::size_t terminal_lines() {
  winsize size{};
  if (::isatty(STDOUT_FILENO) != 1 || ::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0) return 0;
  return size.ws_row > 2 ? size.ws_row - 1 : 2;
}

Outcome no_answer(const Command& command, const std::vector<client::MemberStatus>& rows) {
  return failed(command, no_member(command.group, rows));
}

bool is_reachable(const client::MemberStatus& row) { return row.error.code == Code::ok; }

std::vector<std::string> tls_options(const net::TlsFiles& tls) {
  if (tls.cert.empty()) return {};
  return {"--tls-cert", tls.cert, "--tls-key", tls.key, "--tls-ca", tls.ca};
}

}  // namespace

Outcome run_health(const Command& command, client::Client& client) {
  const auto problems = health_problems(client.patient_status(command.timeout));
  return {problems.empty() ? Exit::done : Exit::none,
          command.format == Format::json ? health_json(problems, tls_options(command.tls)) : health_text(problems),
          {}};
}

Outcome run_top(const Command& command, const Top& top, client::Client& client) {
  if (!top.is_once) end_at_signals(0);
  const Duration timeout = std::min(command.timeout, answer_timeout);
  std::vector<client::MemberStatus> before = client.status(timeout);
  SteadyClock::time_point asked = SteadyClock::now();
  for (;;) {
    std::this_thread::sleep_until(asked + std::chrono::seconds(1));
    std::vector<client::MemberStatus> now = client.status(timeout);
    const SteadyClock::time_point answered = SteadyClock::now();
    if (std::ranges::none_of(now, is_reachable) && (top.is_once || now.empty())) return no_answer(command, now);
    const bool is_json = command.format == Format::json;
    const std::size_t lines_max = is_json ? 0 : terminal_lines();
    const Duration passed = answered - std::exchange(asked, answered);
    std::string frame =
        is_json ? top_json(before, now, passed) : top_frame(before, now, passed, top.is_once ? 0 : lines_max);
    if (top.is_once) return {Exit::done, std::move(frame), {}};
    if (lines_max > 0) frame.insert(0, clear_screen);
    if (!print(frame)) return unprinted();
    before = std::move(now);
  }
}

Outcome run_why(const Command& command, client::Client& client) {
  const std::vector<client::MemberStatus> rows = client.status(command.timeout);
  if (std::ranges::none_of(rows, is_reachable)) return no_answer(command, rows);
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  const auto lines = client::leader_lines(rows, std::chrono::duration_cast<std::chrono::milliseconds>(now).count());
  const bool is_json = command.format == Format::json;
  return {Exit::done, is_json ? client::text_of(command.group, lines) : why_text(lines), silent_nodes(rows)};
}

}  // namespace zraft::cli
