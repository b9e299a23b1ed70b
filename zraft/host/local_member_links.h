// SPDX-License-Identifier: Apache-2.0
//
// The network of the clients behind the handles of one node. A request for this node takes the path of Node::propose(),
// without a socket. All clients share one connection to each other node, so a thousand groups need no more than one.
// A connection that a client gives up gets no new users, because it may be dead, and closes with its last one.
// For one loop. Carries only requests and their replies, and no watches.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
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
  MemberLinks(node::Loop& loop, node::Network& others, std::string name, Submit submit)
      : loop_(loop), others_(others), name_(std::move(name)), submit_(std::move(submit)) {}

  Result<std::unique_ptr<node::Listener>> listen(const std::string& address,
                                                 std::function<void(std::unique_ptr<node::Link>)> accept) override {
    return others_.listen(address, std::move(accept));
  }
  std::unique_ptr<node::Link> connect(const std::string& address, node::LinkHandler* handler) override;

  void add_own(const std::string& address) { own_.insert(address); }
  // Destroys a client that is no longer needed. That says nothing about its connections.
  template <class Client>
  void dismiss(std::unique_ptr<Client> client) {
    is_dismissing_ = true;
    client.reset();
    is_dismissing_ = false;
  }

 private:
  class OwnLink;
  class Branch;
  struct Trunk;

  node::Loop& loop_;
  node::Network& others_;
  const std::string name_;
  const Submit submit_;
  std::set<std::string> own_;                           // the addresses of this node
  std::map<std::string, std::weak_ptr<Trunk>> trunks_;  // those that take new users, by address
  bool is_dismissing_ = false;
};

}  // namespace zraft::host
