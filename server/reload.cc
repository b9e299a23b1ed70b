// SPDX-License-Identifier: Apache-2.0
//
// See reload.h.
#include "server/reload.h"

#include <pthread.h>

#include <algorithm>
#include <stop_token>
#include <utility>

#include "server/command_line.h"
#include "server/wording.h"

namespace zraft::server {
namespace {

sigset_t hangup() {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGHUP);
  return set;
}

}  // namespace

Reread reread(const std::vector<std::string>& arguments, const Settings& running) {
  CommandLine asked = parse_command_line(arguments);
  if (!asked.problems.empty()) {
    std::string problems;
    for (const std::string& problem : asked.problems) problems += (problems.empty() ? "" : "; ") + problem;
    return {running.log_level, LogLevel::error,
            "SIGHUP: the settings are invalid, so nothing was changed: " + problems};
  }
  const Settings wanted = in_force(std::move(asked.settings));
  std::string line = "SIGHUP: reread the settings; log_level is ";
  line += (wanted.log_level == running.log_level ? "still " : "now ") + std::string(name_of(wanted.log_level));
  std::vector<std::string> names;  // one flag of etcd may change several settings
  for (const Setting& setting : all_settings()) {
    if (setting.name == "log_level" || setting.show(wanted) == setting.show(running)) continue;
    std::string name = name_of_setting(running, setting.name);
    if (std::ranges::find(names, name) == names.end()) names.push_back(std::move(name));
  }
  std::string others;
  for (const std::string& name : names) others += (others.empty() ? "" : ", ") + name;
  if (!others.empty()) line += "; restart the node to apply: " + others;
  return {wanted.log_level, others.empty() ? LogLevel::info : LogLevel::warning, line};
}

void OnHangup::block() {
  const sigset_t set = hangup();
  ::pthread_sigmask(SIG_BLOCK, &set, nullptr);
}

// The destructor wakes the thread with the same signal.
OnHangup::OnHangup(std::function<void()> task)
    : thread_([task = std::move(task)](const std::stop_token& stop) {
        const sigset_t set = hangup();
        for (int signal = 0; ::sigwait(&set, &signal) == 0 && !stop.stop_requested();) task();
      }) {}

OnHangup::~OnHangup() {
  thread_.request_stop();
  ::pthread_kill(thread_.native_handle(), SIGHUP);
}

}  // namespace zraft::server
