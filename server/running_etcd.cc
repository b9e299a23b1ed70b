// SPDX-License-Identifier: Apache-2.0
//
// See running_etcd.h.
#include "server/running_etcd.h"

#include <fcntl.h>
#include <grp.h>
#include <linux/openat2.h>
#include <sched.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <charconv>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <sstream>
#include <string_view>

#include "server/memory_limit.h"
#include "server/start_checks.h"
#include "zraft/base/printable.h"

namespace zraft::server {
namespace {

std::vector<std::string> texts_in(const std::string& path) {
  std::vector<std::string> texts;
  std::ifstream file(path);
  for (std::string text; std::getline(file, text, '\0');) texts.push_back(text);
  return texts;
}

// Returns the numbers in the line of /proc/PID/status that begins with `label`.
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

bool join_network_of(const std::string& process) {
  std::error_code error;
  if (std::filesystem::equivalent(process + "/ns/net", "/proc/self/ns/net", error) || error) return true;
  const int network = ::open((process + "/ns/net").c_str(), O_RDONLY | O_CLOEXEC);
  const bool has_joined = network >= 0 && ::setns(network, CLONE_NEWNET) == 0;
  if (network >= 0) ::close(network);
  return has_joined;
}

std::string config_file_of(const std::vector<std::string>& flags) {
  for (std::size_t at = 0; at < flags.size(); ++at) {
    const std::string name = flags[at].substr(0, flags[at].find('='));
    if (name != "--config-file" && name != "-config-file") continue;
    if (name != flags[at]) return flags[at].substr(name.size() + 1);
    if (at + 1 < flags.size()) return flags[at + 1];
  }
  const char* const variable = std::getenv("ETCD_CONFIG_FILE");  // NOLINT(concurrency-mt-unsafe): no other thread
  return variable == nullptr ? "" : variable;
}

std::string working_directory_of(const std::string& process) {
  std::error_code ignored;
  const std::string root = std::filesystem::read_symlink(process + "/root", ignored);
  const std::string directory = std::filesystem::read_symlink(process + "/cwd", ignored);
  return "/" + directory.substr(directory.starts_with(root) ? root.size() : 0);
}

// Like fstatat(), but resolves `path` with the openat2() flags in `resolve`. Returns 0 on success, or else errno.
int stat_at(int folder, const std::string& path, std::uint64_t resolve, struct stat& found) {
  const open_how how{.flags = O_PATH | O_CLOEXEC, .mode = 0, .resolve = resolve};
  const auto file = static_cast<int>(::syscall(SYS_openat2, folder, path.c_str(), &how, sizeof how));
  const int error = file >= 0 && ::fstat(file, &found) == 0 ? 0 : errno;
  if (file >= 0) ::close(file);
  return error;
}

// Returns true if `path` names the same file for etcd and for this process. That is always so for a relative path
// without symbolic links, because this process has entered etcd's working directory. Any other path may depend on the
// root directory, so it is resolved from etcd's root. For symbolic links that needs openat2() (Linux 5.6).
bool is_same_file(const RunningEtcd& etcd, const std::string& path) {
  struct stat ours{};
  struct stat theirs{};
  const bool is_absolute = path.starts_with('/');
  if (!is_absolute && stat_at(AT_FDCWD, path, RESOLVE_NO_SYMLINKS, theirs) != ELOOP) return true;
  const std::string from_root = is_absolute ? path : etcd.directory + "/" + path;
  const int error = stat_at(etcd.root, from_root, RESOLVE_IN_ROOT, theirs);
  const bool has_theirs =
      error == 0 || (error != ENOENT && ::fstatat(etcd.root, ("." + from_root).c_str(), &theirs, 0) == 0);
  const bool has_ours = ::stat(path.c_str(), &ours) == 0;
  return has_ours == has_theirs && ours.st_dev == theirs.st_dev && ours.st_ino == theirs.st_ino;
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
  std::vector<std::string> variables = texts_in(process + "/environ");
  for (char** own = environ; *own != nullptr; ++own) {
    if (std::string_view(*own).starts_with("ZRAFT_")) variables.emplace_back(*own);
  }
  running.directory = working_directory_of(process);
  running.root = ::open((process + "/root").c_str(), O_PATH | O_CLOEXEC);
  if (running.root < 0 || ::chdir((process + "/cwd").c_str()) != 0 || !join_network_of(process) ||
      !become_user_of(process)) {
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

Result<> check_same_files(const RunningEtcd& etcd, const Settings& settings) {
  const net::TlsFiles& peers = settings.host.tls;
  const net::TlsRules& rules = settings.host.tls_rules;
  std::vector<std::string> paths = log_files_of(settings);
  paths.insert(paths.begin(), {config_file_of(etcd.flags), settings.cluster.etcd_data, settings.cluster.etcd_wal,
                               peers.cert, peers.key, peers.ca, rules.connect_cert, rules.connect_key, rules.crl,
                               settings.etcd_tls.cert, settings.etcd_tls.key, settings.etcd_tls.ca,
                               settings.etcd_tls_rules.crl, settings.auth.private_key, settings.auth.public_key});
  for (const std::string& path : paths) {
    if (is_same_file(etcd, path)) continue;
    return fail(Code::bad_request, "etcd sees other files at " + path +
                                       " than this process, as in a container. Run zraftd inside it, with the flags "
                                       "of etcd: zraftd etcd --rehearse FLAGS");
  }
  return {};
}

// A difference in these system files is only a warning and not an error. Nearly every container has its own copies of
// them, and most clusters do not depend on them.
std::optional<std::string> warning_of_system_files(const RunningEtcd& etcd) {
  for (const std::string path : {"/etc/hosts", "/etc/resolv.conf", "/etc/ssl/certs"}) {
    if (is_same_file(etcd, path)) continue;
    return "etcd sees other files at " + path +
           " than this process, as in a container. If a host name or a CA fails below, run zraftd inside it, with the "
           "flags of etcd: zraftd etcd --rehearse FLAGS";
  }
  return std::nullopt;
}

void yield_memory_to_etcd() { std::ofstream("/proc/self/oom_score_adj") << 1000; }

}  // namespace zraft::server
