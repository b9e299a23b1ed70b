// SPDX-License-Identifier: Apache-2.0
//
// See machine.h.
#include "server/etcd_flags/machine.h"

#include <ifaddrs.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstring>
#include <filesystem>
#include <fstream>
#include <memory>
#include <sstream>

#include "zraft/net/tcp_socket.h"
#include "zraft/storage/directory.h"

namespace zraft::server::etcd_flags {
namespace {

std::string interface_of_default_route() {
  std::ifstream routes("/proc/net/route");
  for (std::string line; std::getline(routes, line);) {
    std::string interface;
    std::string destination;
    std::istringstream(line) >> interface >> destination;
    if (destination == "00000000") return interface;
  }
  return {};
}

}  // namespace

bool has_dual_stack() {
  const int socket = ::socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (socket < 0) return false;
  int is_ipv6_only = 1;
  socklen_t size = sizeof is_ipv6_only;
  static_cast<void>(::getsockopt(socket, IPPROTO_IPV6, IPV6_V6ONLY, &is_ipv6_only, &size));
  ::close(socket);
  return is_ipv6_only == 0;
}

std::string default_host() {
  const std::string interface = interface_of_default_route();
  ifaddrs* first = nullptr;
  if (interface.empty() || ::getifaddrs(&first) != 0) return {};
  const std::unique_ptr<ifaddrs, decltype(&::freeifaddrs)> owned(first, &::freeifaddrs);
  for (const ifaddrs* one = first; one != nullptr; one = one->ifa_next) {
    if (one->ifa_addr == nullptr || one->ifa_addr->sa_family != AF_INET || interface != one->ifa_name) continue;
    net::Endpoint endpoint{.size = sizeof(sockaddr_in)};
    std::memcpy(&endpoint.storage, one->ifa_addr, endpoint.size);
    return endpoint.to_address().host;
  }
  return {};
}

bool has_wal(const std::string& directory) {
  std::error_code error;
  for (std::filesystem::directory_iterator at(directory, error), end; !error && at != end; at.increment(error)) {
    if (at->path().extension() == ".wal") return true;
  }
  return false;
}

// Reads the owner from the directory's identity file. If that file is damaged, returns "" as if it were missing; the
// node reports the damage later in its start.
std::string owner_of(const std::string& directory) {
  std::ostringstream text;
  text << std::ifstream(directory + "/zraft.id").rdbuf();
  const auto identity = storage::decode_identity(text.str());
  return identity ? identity->owner : "";
}

}  // namespace zraft::server::etcd_flags
