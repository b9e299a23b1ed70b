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

#include "cli/connecting.h"
#include "cli/explanation.h"
#include "cli/health_report.h"
#include "cli/monitoring_report.h"
#include "cli/printing.h"
#include "zraft/base/versions.h"
#include "zraft/etcd/group/notes.h"

namespace zraft::cli {
namespace {

using SteadyClock = std::chrono::steady_clock;

constexpr Duration answer_timeout = Duration::seconds(1);  // short, so that a failed node does not delay the output
constexpr std::chrono::seconds wait_for_starting_node{2};
constexpr std::chrono::milliseconds pause_between_checks{100};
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

std::vector<std::string> tls_options(const Command& command) {
  std::vector<std::string> words;
  const net::TlsFiles& tls = command.tls;
  if (!tls.cert.empty()) words = {"--tls-cert", tls.cert, "--tls-key", tls.key};
  if (!tls.ca.empty()) words.insert(words.end(), {"--tls-ca", tls.ca});
  if (command.tls_identity != TlsIdentity::node)
    words.insert(words.end(), {"--tls-identity", command.tls_identity == TlsIdentity::address ? "address" : "none"});
  return words;
}

client::ClusterStatus examine(const Command& command, client::Client& client) {
  return client::examine_cluster(client, settings_of(command, command.group), command.timeout);
}

// The address of a node that has this spare in its settings; if possible, of one with a member, which knows the roles.
std::string node_naming(const client::ClusterStatus& cluster, const std::string& spare) {
  const auto rank = [&](const auto& node) {
    const auto is_there = [&node](const auto& row) { return is_reachable(row) && row.address == node.first; };
    return std::pair(std::ranges::count(node.second.status.spares, spare) != 0,
                     std::ranges::any_of(cluster.members, is_there));
  };
  return std::ranges::max_element(cluster.nodes, {}, rank)->first;
}

}  // namespace

// A node that has just got its first member is not ready until it has asked the others for its groups. `zraft health`
// right after `zraft create` must not fail for that, so it repeats the check for up to `wait_for_starting_node`.
Outcome run_health(const Command& command, client::Client& client) {
  const auto is_of_starting_node = [](const health::Problem& problem) {
    return problem.group.empty() && problem.advice.action == health::Advice::Action::wait;
  };
  client::ClusterStatus cluster;
  std::vector<health::Problem> problems;
  const auto end = SteadyClock::now() + wait_for_starting_node;
  while (true) {
    cluster = examine(command, client);
    problems = health::problems_of(cluster, {etcd::first_term_of, etcd::public_id_of});
    if (problems.empty() || !std::ranges::all_of(problems, is_of_starting_node) || end <= SteadyClock::now()) break;
    std::this_thread::sleep_for(pause_between_checks);
  }
  const auto spares = health::spares_of(cluster);
  const bool is_json = command.format == Format::json;
  return {problems.empty() ? Exit::done : Exit::none,
          is_json ? health_json(problems, tls_options(command), spares) : health_text(problems, spares),
          {}};
}

// A spare that does not answer keeps its state, so the command fails for it, and can be run again.
Outcome run_spares(const Command& command, const Spares& wanted, client::Client& client) {
  const client::ClusterStatus cluster = examine(command, client);
  if (cluster.nodes.empty()) return no_answer(command, cluster.members);
  std::vector<health::Spare> spares = health::spares_of(cluster);
  const auto old = std::ranges::find_if(cluster.members, [](const client::MemberStatus& row) {
    return is_reachable(row) && row.status.version_newest < versions::v14;
  });
  if (old != cluster.members.end() && wanted.is_paused.value_or(true)) {
    return failed(command,
                  {Code::unsupported, "the node of " + old->peer +
                                          " runs a release before 0.7.0, which neither names its spares nor heeds a "
                                          "pause: upgrade it, or stop the spares instead; nothing was changed"});
  }
  if (spares.empty() && wanted.is_paused) {
    return failed(command, {Code::not_found, "the nodes have no spares in their settings; nothing was changed"});
  }
  Outcome outcome;
  for (health::Spare& spare : spares) {
    if (!wanted.is_paused || spare.state == health::Spare::State::misnamed) continue;
    const Error error =
        client.ask(node_naming(cluster, spare.peer), net::PauseSpare{*wanted.is_paused, spare.peer}, command.timeout)
            .error;
    if (error.code == Code::ok) {
      spare.state = *wanted.is_paused ? health::Spare::State::paused : health::Spare::State::ready;
      continue;
    }
    outcome.status = Exit::refused;
    outcome.problem += "zraft: " + spare.peer +
                       (*wanted.is_paused ? " may not be paused: " : " may still be paused: ") + error.text +
                       "; run the command again when that is mended\n";
  }
  outcome.out = command.format == Format::json ? spares_json(spares) : spares_table(spares);
  return outcome;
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
