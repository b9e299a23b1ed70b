// SPDX-License-Identifier: Apache-2.0
//
// See running_etcd.h.
#include "server/running_etcd.h"

#include <grp.h>
#include <unistd.h>

#include <charconv>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <sstream>

#include "server/memory_limit.h"
#include "zraft/base/printable.h"

namespace zraft::server {
namespace {

std::vector<std::string> texts_in(const std::string& path) {
  std::vector<std::string> texts;
  std::ifstream file(path);
  for (std::string text; std::getline(file, text, '\0');) texts.push_back(text);
  return texts;
}

// Returns the numbers in this line of /proc/PID/status.
std::vector<unsigned> ids_in(const std::string& process, const std::string& label) {
  std::ifstream status(process + "/status");
  for (std::string line; std::getline(status, line);) {
    if (!line.starts_with(label)) continue;
    std::istringstream numbers(line.substr(label.size()));
    return {std::istream_iterator<unsigned>(numbers), {}};
  }
  return {};
}

bool become_user_of(const std::string& process) {
  const std::vector<unsigned> users = ids_in(process, "Uid:");
  const std::vector<unsigned> own_groups = ids_in(process, "Gid:");
  const std::vector<unsigned> groups = ids_in(process, "Groups:");
  if (users.empty() || own_groups.empty()) return false;
  if (users.back() == ::geteuid()) return true;
  return ::setgroups(groups.size(), groups.data()) == 0 && ::setgid(own_groups.back()) == 0 &&
         ::setuid(users.back()) == 0;
}

}  // namespace

Result<RunningEtcd> imitate_process(const std::string& pid) {
  int number = 0;
  const auto [end, error] = std::from_chars(pid.data(), pid.data() + pid.size(), number);
  const std::string process = "/proc/" + pid;
  const bool is_number = error == std::errc() && end == pid.data() + pid.size() && number > 0;
  std::vector<std::string> words = is_number ? texts_in(process + "/cmdline") : std::vector<std::string>();
  if (words.empty() || !std::filesystem::path(words.front()).filename().string().contains("etcd")) {
    return fail(Code::bad_request, "\"" + printable(pid) + "\" is not the process id of an etcd; see pidof etcd");
  }
  RunningEtcd running{.flags = {words.begin() + 1, words.end()}, .memory = usable_memory(number)};
  const std::vector<std::string> variables = texts_in(process + "/environ");
  if (::chdir((process + "/cwd").c_str()) != 0 || !become_user_of(process)) {
    return fail(Code::bad_request,
                "cannot take the place of the process " + pid + "; run this as root, or as its user");
  }
  // NOLINTBEGIN(concurrency-mt-unsafe): there is no other thread yet
  ::clearenv();
  for (const std::string& variable : variables) {
    const std::size_t sign = variable.find('=');
    if (sign != std::string::npos) ::setenv(variable.substr(0, sign).c_str(), variable.substr(sign + 1).c_str(), 1);
  }
  // NOLINTEND(concurrency-mt-unsafe)
  return running;
}

void yield_memory_to_etcd() { std::ofstream("/proc/self/oom_score_adj") << 1000; }

}  // namespace zraft::server
