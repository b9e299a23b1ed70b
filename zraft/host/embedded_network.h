// SPDX-License-Identifier: Apache-2.0
//
// The network of clients that run in the process of a host: the front ends. They reach this host without a socket, and
// other hosts over TCP, with the certificate of this host.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "zraft/host/embed.h"
#include "zraft/net/tcp_network.h"

namespace zraft::host {

class EmbeddedNetwork final : public node::Network {
 public:
  // The host and the loop must outlive this object.
  EmbeddedNetwork(EmbeddedHost& host, net::EventLoop& loop)
      : host_(host), loop_(loop), tcp_(loop, {.tls = host.tls(), .is_unix = host.uses_unix_sockets()}) {}

  Result<std::unique_ptr<node::Listener>> listen(const std::string& address,
                                                 std::function<void(std::unique_ptr<node::Link>)> accept) override {
    return tcp_.listen(address, std::move(accept));
  }
  std::unique_ptr<node::Link> connect(const std::string& address, node::LinkHandler* handler) override;
  // Sets the predicate that recognises further addresses of this host, such as its address in the membership.
  void set_own(std::function<bool(const std::string& address)> is_own) { is_own_ = std::move(is_own); }

 private:
  EmbeddedHost& host_;
  net::EventLoop& loop_;
  net::TcpNetwork tcp_;
  std::function<bool(const std::string& address)> is_own_;
};

}  // namespace zraft::host
