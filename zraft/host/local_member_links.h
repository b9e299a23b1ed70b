// SPDX-License-Identifier: Apache-2.0
//
// The network of the clients behind the handles of one node. A request for this node takes the path of Node::propose(),
// without a socket, and a member that follows forwards it. Only a client whose member does not run dials other nodes.
// For one loop. Carries only requests and their replies, and no watches.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "zraft/base/move_only_function.h"
#include "zraft/net/wire.h"
#include "zraft/node/loop.h"
#include "zraft/node/network.h"

namespace zraft::host {

class MemberLinks final : public node::Network {
 public:
  // Serves a request at this node. The answer may come on any thread.
  using Submit = std::function<void(net::Request, MoveOnlyFunction<void(net::Reply)>)>;

  // Requires: the loop and `others` outlive this object, and it outlives its links.
  MemberLinks(node::Loop& loop, node::Network& others, net::Hello own, Submit submit)
      : loop_(loop), others_(others), own_(std::move(own)), submit_(std::move(submit)) {}

  Result<std::unique_ptr<node::Listener>> listen(const std::string& address,
                                                 std::function<void(std::unique_ptr<node::Link>)> accept) override {
    return others_.listen(address, std::move(accept));
  }
  std::unique_ptr<node::Link> connect(const std::string& address, node::LinkHandler* handler) override;

 private:
  class OwnLink;

  node::Loop& loop_;
  node::Network& others_;
  const net::Hello own_;  // of this node
  const Submit submit_;
};

}  // namespace zraft::host
