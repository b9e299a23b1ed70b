// SPDX-License-Identifier: Apache-2.0
//
// Connects a TCP socket to "host:port". The timeout covers resolving and connecting. If a name has several addresses,
// the next one is tried when the one before has failed or has not answered for a moment, and the first connection wins
// (RFC 8305, section 5). So an address that a firewall blocks, often that of IPv6, does not use up the timeout. Part of
// tcp_network.
#pragma once

#include <memory>
#include <string>

#include "zraft/base/move_only_function.h"
#include "zraft/net/event_loop.h"
#include "zraft/net/tcp_resolver.h"

namespace zraft::net {

class TcpDialer {
 public:
  using Done = MoveOnlyFunction<void(Result<int>)>;  // a non-blocking socket, which the receiver closes

  // Requires: the loop and the resolver outlive the dialer.
  TcpDialer(EventLoop& loop, TcpResolver& resolver, std::string address, Duration timeout);
  ~TcpDialer();  // cancels the attempt: `done` is not called any more
  TcpDialer(const TcpDialer&) = delete;
  TcpDialer& operator=(const TcpDialer&) = delete;

  // Call only once. `done` is called after this returns, and may destroy the dialer. Errors: io, bad_request.
  void start(Done done);
  // Makes the address the path of a Unix socket. Call it before start().
  void use_unix_socket();

 private:
  class Attempt;
  std::shared_ptr<Attempt> attempt_;
};

}  // namespace zraft::net
