// SPDX-License-Identifier: Apache-2.0
//
// The node in whose process a client runs. The client calls it, and needs neither a connection nor an encoding.
// host/local/local_route.h implements it.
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

  // `answer` gets the early replies and the last one, on the loop of the client, and never inside this call. It gets
  // nothing more after the node has stopped. Requires: the request is not about a watch, which needs a connection.
  virtual void serve(net::Request&& request, net::Requesters requesters, Answer answer) = 0;
  // Decides whether the request may be sent to another node now. That node sees only the certificate of this one.
  // `version`: the newest that it supports. Errors: denied, bad_request, unsupported, loading (try again).
  [[nodiscard]] virtual Result<> admit(const net::Requesters& requesters, net::RequestBody& request,
                                       std::uint16_t version) = 0;
  [[nodiscard]] virtual bool has_address(const std::string& address) const = 0;
  [[nodiscard]] virtual const net::Hello& hello() const = 0;  // what the node would say on a connection
};

}  // namespace zraft::client
