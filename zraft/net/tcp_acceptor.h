// SPDX-License-Identifier: Apache-2.0
//
// Accepts connections on one TCP address, or on a Unix socket. Part of tcp_network.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "zraft/net/event_loop.h"
#include "zraft/net/tcp_socket.h"

namespace zraft::net {

class TcpAcceptor {
 public:
  // Receives a non-blocking socket, which it must close, and may destroy the acceptor.
  using Take = std::function<void(int socket, const Endpoint& from)>;
  using Report = std::function<void(const std::string& why)>;

  // Resolves a host name before it returns, which can block. `pause`: before the next attempt if the system has no free
  // descriptors. `report` is told of each; may be null. The loop must outlive the acceptor. Errors: io, bad_request.
  static Result<std::unique_ptr<TcpAcceptor>> listen(EventLoop& loop, const std::string& address, Duration pause,
                                                     Take take, Report report = {});
  // The same for a Unix socket. Replaces a socket on which nobody listens any more, and removes its own at the end.
  static Result<std::unique_ptr<TcpAcceptor>> listen_at_path(EventLoop& loop, const std::string& path, Duration pause,
                                                             Take take, Report report = {});
  ~TcpAcceptor();  // stops listening
  TcpAcceptor(const TcpAcceptor&) = delete;
  TcpAcceptor& operator=(const TcpAcceptor&) = delete;

  [[nodiscard]] const std::string& address() const { return address_; }  // with the real port

 private:
  class Listening;
  TcpAcceptor(std::shared_ptr<Listening> listening, std::string address);

  std::shared_ptr<Listening> listening_;
  std::string address_;
};

}  // namespace zraft::net
