// SPDX-License-Identifier: Apache-2.0
//
// The interface to the node in whose process a client runs. The client calls the node directly, without a connection
// and without encoding. host/local/local_route.h implements the interface.
#pragma once

#include <cstdint>
#include <string>

#include "zraft/base/move_only_function.h"
#include "zraft/net/requester.h"
#include "zraft/net/wire.h"

namespace zraft::client {

class LocalNode {
 public:
  using Answer = MoveOnlyFunction<void(net::Reply)>;

  virtual ~LocalNode() = default;

  // Passes a request to the node. `answer` gets any early replies (results of the first writes of a batch) and then the
  // final reply, on the loop of the client, and never inside this call. It gets nothing more after the node has
  // stopped. Requires: the request is not about a watch, which needs a connection.
  virtual void serve(net::Request&& request, net::Requesters requesters, Answer answer) = 0;
  // Checks whether `requesters`, the clients for whom this node acts, may make the request. Call it before forwarding
  // the request, because the receiving node sees only this node's certificate. `version`: the newest version that the
  // receiving node supports. Errors: denied, bad_request, unsupported, loading (try again).
  [[nodiscard]] virtual Result<> admit(const net::Requesters& requesters, net::RequestBody& request,
                                       std::uint16_t version) = 0;
  [[nodiscard]] virtual bool has_address(const std::string& address) const = 0;
  [[nodiscard]] virtual const net::Hello& hello() const = 0;  // the hello that the node would send on a connection
};

}  // namespace zraft::client
