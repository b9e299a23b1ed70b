// SPDX-License-Identifier: Apache-2.0
//
// Addresses and options of TCP sockets, and the number of sockets that the process may open. Part of tcp_network.
#pragma once

#include <sys/socket.h>

#include <optional>
#include <string>
#include <vector>

#include "zraft/base/result.h"
#include "zraft/base/time.h"
#include "zraft/net/address.h"

namespace zraft::net {

// An IPv4 or IPv6 address with a port, or the path of a Unix socket.
struct Endpoint {
  sockaddr_storage storage{};
  socklen_t size = 0;

  [[nodiscard]] const sockaddr* address() const { return reinterpret_cast<const sockaddr*>(&storage); }
  [[nodiscard]] int family() const { return storage.ss_family; }
  [[nodiscard]] Address to_address() const;  // that of a Unix socket is localhost:0
  friend bool operator==(const Endpoint& a, const Endpoint& b);
};

// Returns nothing if the host is a name, which must be resolved.
[[nodiscard]] std::optional<Endpoint> numeric_endpoint(const Address& address);
// Blocks while the name is resolved. Returns at least one. Errors: io.
[[nodiscard]] Result<std::vector<Endpoint>> resolve(const Address& address);
// Whether the name of this IP address is one of these DNS names, which may begin with "*.", or one of them leads to it.
// Blocks.
[[nodiscard]] bool is_address_of(const std::string& ip, const std::vector<std::string>& names);
// Errors: bad_request (the path is too long).
[[nodiscard]] Result<Endpoint> unix_endpoint(const std::string& path);

[[nodiscard]] Endpoint local_endpoint(int socket);
[[nodiscard]] Endpoint remote_endpoint(int socket);

// Small messages such as heartbeats must be sent at once (TCP_NODELAY). Keep-alive probes detect a machine that died
// silently after five minutes. While data is sent to it, the kernel gives up after about fifteen.
void set_options(int socket);
// Detects such a machine after `dead_after`. TCP_USER_TIMEOUT does so while data is sent to it, but also closes the
// connection to a program that does not read for this time. `may_read_slowly`: that is allowed, so the caller checks
// delivery_of().
void set_short_timeout(int socket, Duration dead_after, bool may_read_slowly);

enum class Delivery {
  complete,     // the other machine has acknowledged everything
  in_progress,  // or the other program reads slowly
  failed,       // the other machine has not acknowledged data that was sent again and again, for at least 6 seconds
};
[[nodiscard]] Delivery delivery_of(int socket);
// The bytes that were written to the socket, and that the other machine has not acknowledged.
[[nodiscard]] std::size_t undelivered_bytes(int socket);

// The log, snapshots and links to other hosts need file descriptors too. So inbound links leave 64 free, or a quarter
// of all if that is less. The kernel assigns the lowest free descriptor, so the newest one shows how many are in use.
[[nodiscard]] bool is_one_too_many(int newest);

}  // namespace zraft::net
