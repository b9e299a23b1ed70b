// SPDX-License-Identifier: Apache-2.0
//
// See start_checks.h.
#include "server/start_checks.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <set>
#include <system_error>

#include "zraft/net/tcp_socket.h"
#include "zraft/net/url.h"

namespace zraft::server {
namespace {

struct PlannedListener {
  std::string setting;
  net::Address address;
};

// Returns the TCP addresses that the node will bind. An address with both an http and an https URL counts once, because
// one socket serves both.
std::vector<PlannedListener> planned_listeners(const Settings& settings) {
  std::vector<PlannedListener> all;
  const auto add = [&all](const std::string& setting, const std::string& text) {
    if (const auto address = net::parse_address(text)) all.push_back({setting, *address});
  };
  if (!settings.host.uses_unix_sockets) {
    add("listen", settings.host.host.listen);
    for (const std::string& further : settings.host.listen_also) add("listen", further);
  }
  for (const auto& [setting, list] :
       {std::pair("etcd_listen", settings.etcd_listen), {"etcd_metrics_listen", settings.etcd_metrics_listen}}) {
    const std::vector<net::Url> urls = net::parse_urls(list).value_or(std::vector<net::Url>());
    for (const net::Url& url : urls) {
      const bool has_twin = !url.has_tls && std::ranges::count(urls, net::Url{url.address, false, true}) != 0;
      if (!url.is_unix && !has_twin) add(setting, url.address);
    }
  }
  return all;
}

bool covers(const net::Address& wide, const net::Address& other) {
  const bool has_host =
      wide.host == other.host || wide.host == "::" || (wide.host == "0.0.0.0" && !other.host.contains(':'));
  return has_host && wide.port == other.port && wide.port != 0;
}

// Binds a socket to `host` with any free port, as a test. Returns errno, or 0 on success.
int error_of_binding(const std::string& host) {
  const auto endpoint = net::numeric_endpoint({.host = host});
  if (!endpoint) return 0;  // skip a host name, because etcd accepts only IP addresses to listen on
  const int socket = ::socket(endpoint->family(), SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (socket < 0) return errno;
  const int error = ::bind(socket, endpoint->address(), endpoint->size) == 0 ? 0 : errno;
  ::close(socket);
  return error;
}

std::string text_of_listener(const PlannedListener& one) { return net::to_text(one.address) + " of " + one.setting; }

}  // namespace

std::vector<std::string> check_listeners(const Settings& settings) {
  std::vector<std::string> problems;
  const std::vector<PlannedListener> all = planned_listeners(settings);
  for (auto one = all.begin(); one != all.end(); ++one) {
    if (const int error = error_of_binding(one->address.host); error != 0) {
      problems.push_back("cannot listen on " + text_of_listener(*one) + ": " + std::system_category().message(error) +
                         "; use an address of this machine");
    }
    for (auto other = all.begin(); other != one; ++other) {
      if (!covers(one->address, other->address) && !covers(other->address, one->address)) continue;
      problems.push_back(text_of_listener(*other) + " and " + text_of_listener(*one) +
                         " overlap, and zraft does not share a port; remove one, or change its port");
    }
  }
  return problems;
}

std::vector<std::string> log_files_of(const Settings& settings) {
  std::vector<std::string> files = settings.log_outputs;
  std::erase_if(files, [](const std::string& output) {
    return output == "stdout" || output == "stderr" || output == "/dev/null" || output.starts_with("/dev/std") ||
           output.starts_with("/dev/fd/") || output.starts_with("/proc/");
  });
  return files;
}

std::vector<std::string> check_log_files(const Settings& settings) {
  std::vector<std::string> problems;
  for (const std::string& output : log_files_of(settings)) {
    std::error_code ignored;
    const std::filesystem::path folder = std::filesystem::path(output).parent_path() / ".";
    int error = ::access(output.c_str(), W_OK) == 0 ? 0 : errno;
    if (error == ENOENT) error = ::access(folder.c_str(), W_OK | X_OK) == 0 ? 0 : errno;
    if (std::filesystem::is_directory(output, ignored)) error = EISDIR;
    if (error == 0) continue;
    problems.push_back("cannot write the log to " + output + ": " + std::system_category().message(error) +
                       "; give the file to the user of etcd, or change log_output");
  }
  return problems;
}

std::optional<std::string> check_directories(const Settings& settings) {
  namespace fs = std::filesystem;
  const auto is_denied = [](const fs::path& path) {
    return ::access(path.c_str(), R_OK | W_OK) != 0 && errno != ENOENT;
  };
  const auto problem_of = [](const fs::path& path, const std::string& directory) {
    return "this user cannot change " + path.string() + ", which an earlier zraft has left. Give " + directory +
           " to the user of etcd, with chown -R";
  };
  const host::EmbedOptions& host = settings.host;
  for (const std::string& directory : std::set{host.data_dir, host.log_dir, host.snapshot_dir}) {
    if (is_denied(directory)) return problem_of(directory, directory);
    std::error_code error;
    if (fs::is_symlink(directory, error) && !fs::exists(directory, error)) {
      return directory + " is a link that leads nowhere. Mount its disk, or remove it";
    }
    for (fs::recursive_directory_iterator at(directory, error), end; !error && at != end; at.increment(error)) {
      if (is_denied(at->path())) return problem_of(at->path(), directory);
    }
  }
  return std::nullopt;
}

}  // namespace zraft::server
