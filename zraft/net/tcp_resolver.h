// SPDX-License-Identifier: Apache-2.0
//
// Finds the addresses of host names for one loop. Each name is looked up on a thread of its own, because a lookup can
// take 10 s or more if a DNS server does not answer. Attempts to connect to the same name share a lookup. Part of
// tcp_network.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/net/event_loop.h"
#include "zraft/net/tcp_socket.h"

namespace zraft::net {

class TcpResolver {
 public:
  using Found = Result<std::vector<Endpoint>>;  // a success has at least one endpoint
  using Done = MoveOnlyFunction<void(const Found&)>;
  using LookUp = std::function<Found(const Address&)>;  // the function that resolves an address; it may block

  static constexpr std::size_t lookups_max = 16;  // limit for concurrent lookups; further lookups wait

  // Requires: the loop outlives this object.
  explicit TcpResolver(EventLoop& loop, LookUp look_up = resolve);
  // Does not wait for lookups in progress. Their callbacks are not called.
  ~TcpResolver();
  TcpResolver(const TcpResolver&) = delete;
  TcpResolver& operator=(const TcpResolver&) = delete;

  // `done` is called on the loop, after this returns. Errors: io.
  void find(const Address& address, Done done);
  // Checks on a lookup thread that one of the DNS `names` resolves to `ip`. Calls `done` as find() does, with an error
  // if no name resolves to `ip`.
  void confirm(const std::string& ip, const std::vector<std::string>& names, Done done);

 private:
  struct State;
  std::shared_ptr<State> state_;  // shared with the lookup threads, which may outlive this object
};

}  // namespace zraft::net
