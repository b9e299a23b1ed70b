// SPDX-License-Identifier: Apache-2.0
//
// See tcp_socket.h.
#include "zraft/net/tcp_socket.h"

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/un.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <system_error>

namespace zraft::net {
namespace {

constexpr rlim_t descriptors_kept = 64;
constexpr unsigned retries_max = 5;
constexpr int probe_pause_seconds = 30;
constexpr int probes_max = 9;

void set_option(int socket, int level, int name, int value) {
  // A socket works without these options, so errors are ignored.
  static_cast<void>(::setsockopt(socket, level, name, &value, sizeof value));
}

// Returns the error of getaddrinfo(3).
int look_up(const Address& address, int flags, std::vector<Endpoint>& found) {
  addrinfo hints{};
  hints.ai_flags = flags | AI_NUMERICSERV;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* first = nullptr;
  const int error = ::getaddrinfo(address.host.c_str(), std::to_string(address.port).c_str(), &hints, &first);
  if (error != 0) return error;
  const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> owned(first, &::freeaddrinfo);
  for (const addrinfo* one = first; one != nullptr; one = one->ai_next) {
    Endpoint& endpoint = found.emplace_back();
    std::memcpy(&endpoint.storage, one->ai_addr, one->ai_addrlen);
    endpoint.size = one->ai_addrlen;
  }
  return 0;
}

}  // namespace

Address Endpoint::to_address() const {
  if (family() == AF_UNIX) return {.host = "localhost"};
  std::array<char, NI_MAXHOST> host{};
  std::array<char, NI_MAXSERV> port{};
  constexpr int flags = NI_NUMERICHOST | NI_NUMERICSERV;
  if (::getnameinfo(address(), size, host.data(), host.size(), port.data(), port.size(), flags) != 0) return {};
  // A socket on [::] shows a client of IPv4 as ::ffff:192.0.2.1.
  const std::string_view name = host.data();
  const bool is_mapped = name.starts_with("::ffff:") && name.contains('.');
  return {.host = std::string(is_mapped ? name.substr(name.rfind(':') + 1) : name),
          .port = static_cast<std::uint16_t>(std::atoi(port.data()))};
}

bool operator==(const Endpoint& a, const Endpoint& b) {
  return a.size == b.size && std::memcmp(&a.storage, &b.storage, a.size) == 0;
}

std::optional<Endpoint> numeric_endpoint(const Address& address) {
  std::vector<Endpoint> found;
  if (look_up(address, AI_NUMERICHOST, found) != 0 || found.empty()) return std::nullopt;
  return found.front();
}

Result<std::vector<Endpoint>> resolve(const Address& address) {
  std::vector<Endpoint> found;
  const int error = look_up(address, 0, found);
  if (error == 0 && !found.empty()) return found;
  return fail(Code::io, error == EAI_SYSTEM ? std::system_category().message(errno) : ::gai_strerror(error));
}

bool is_address_of(const std::string& ip, const std::vector<std::string>& names) {
  const auto endpoint = numeric_endpoint({.host = ip});
  if (!endpoint) return false;
  std::array<char, NI_MAXHOST> host{};
  const bool has_name =
      ::getnameinfo(endpoint->address(), endpoint->size, host.data(), host.size(), nullptr, 0, NI_NAMEREQD) == 0;
  const auto is_its_name = [own = std::string_view(host.data())](std::string_view name) {
    return name.starts_with("*.") ? own.ends_with(name.substr(1)) : own == name;
  };
  const auto leads_to_it = [&ip](const std::string& name) {
    if (!is_plain_host(name)) return false;
    const auto found = resolve({.host = name});
    return found && std::ranges::any_of(*found, [&ip](const Endpoint& one) { return one.to_address().host == ip; });
  };
  return (has_name && std::ranges::any_of(names, is_its_name)) || std::ranges::any_of(names, leads_to_it);
}

Result<Endpoint> unix_endpoint(const std::string& path) {
  sockaddr_un address{};
  if (path.size() >= sizeof address.sun_path) {
    return fail(Code::bad_request, "the path " + path + " is too long for a Unix socket; use at most " +
                                       std::to_string(sizeof address.sun_path - 1) + " bytes");
  }
  address.sun_family = AF_UNIX;
  path.copy(address.sun_path, path.size());
  Endpoint endpoint{.size = sizeof address};
  std::memcpy(&endpoint.storage, &address, sizeof address);
  return endpoint;
}

Endpoint local_endpoint(int socket) {
  Endpoint endpoint{.size = sizeof(sockaddr_storage)};
  const bool is_known = ::getsockname(socket, reinterpret_cast<sockaddr*>(&endpoint.storage), &endpoint.size) == 0;
  return is_known ? endpoint : Endpoint{};
}

Endpoint remote_endpoint(int socket) {
  Endpoint endpoint{.size = sizeof(sockaddr_storage)};
  const bool is_known = ::getpeername(socket, reinterpret_cast<sockaddr*>(&endpoint.storage), &endpoint.size) == 0;
  return is_known ? endpoint : Endpoint{};
}

bool is_one_too_many(int newest) {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY) return false;
  return static_cast<rlim_t>(newest) + std::min(descriptors_kept, limit.rlim_cur / 4) >= limit.rlim_cur;
}

// The congestion control stays that of the machine: cubic and BBR are equally fast for puts.
void set_options(int socket) {
  set_option(socket, IPPROTO_TCP, TCP_NODELAY, 1);
  set_option(socket, SOL_SOCKET, SO_KEEPALIVE, 1);
  set_option(socket, IPPROTO_TCP, TCP_KEEPIDLE, probe_pause_seconds);
  set_option(socket, IPPROTO_TCP, TCP_KEEPINTVL, probe_pause_seconds);
  set_option(socket, IPPROTO_TCP, TCP_KEEPCNT, probes_max);
}

void set_short_timeout(int socket, Duration dead_after, bool may_read_slowly) {
  const auto ms = static_cast<int>(std::min<std::int64_t>(dead_after.to_milliseconds(), 1'000'000));
  set_option(socket, IPPROTO_TCP, TCP_KEEPIDLE, std::max(1, ms / 3000));
  set_option(socket, IPPROTO_TCP, TCP_KEEPINTVL, std::max(1, ms / 3000));
  set_option(socket, IPPROTO_TCP, TCP_KEEPCNT, 2);
  if (!may_read_slowly) set_option(socket, IPPROTO_TCP, TCP_USER_TIMEOUT, ms);
}

Delivery delivery_of(int socket) {
  tcp_info info{};
  socklen_t size = sizeof info;
  if (::getsockopt(socket, IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return Delivery::complete;
  // The first pause is 200 ms or more, and each is twice as long as the one before. A program that does not read causes
  // probes, which its machine acknowledges.
  if (std::max(info.tcpi_retransmits, info.tcpi_probes) >= retries_max) return Delivery::failed;
  return info.tcpi_unacked == 0 && info.tcpi_probes == 0 ? Delivery::complete : Delivery::in_progress;
}

std::size_t undelivered_bytes(int socket) {
  int bytes = 0;
  return ::ioctl(socket, TIOCOUTQ, &bytes) == 0 ? static_cast<std::size_t>(bytes) : 0;
}

}  // namespace zraft::net
