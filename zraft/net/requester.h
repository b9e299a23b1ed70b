// SPDX-License-Identifier: Apache-2.0
//
// The client on whose behalf a request is made. Inside one process, the Requester stays with the request, from the port
// to the code that executes the request or sends it to another node. Only that code looks up the client's roles
// (roles/guard.h).
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "zraft/node/network.h"

namespace zraft::net {

struct Requester {
  enum class Way : std::uint8_t {
    front_end,     // the client has called the HTTP or etcd port of this process
    link,          // the client has its own connection to this node, in zraft's protocol
    link_of_node,  // like `link`, but the client says that it is a node, or a node's HTTP or etcd server
  };
  node::Principal certificate;
  std::string address;  // for the audit log
  Way way = Way::front_end;
};

// The clients on whose behalf one request is made. The roles of each client must allow the whole request. There are
// several clients if the HTTP or etcd server has merged their requests. The list is empty if the client has no TLS, or
// if the node makes the request for itself.
using Requesters = std::vector<std::shared_ptr<const Requester>>;

}  // namespace zraft::net
