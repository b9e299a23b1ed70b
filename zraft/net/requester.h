// SPDX-License-Identifier: Apache-2.0
//
// The client that wants a request. It travels with the request inside one process, from the port to the place that
// executes the request or sends it to another node. Its roles are looked up only there (roles/guard.h).
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "zraft/node/network.h"

namespace zraft::net {

struct Requester {
  enum class Way : std::uint8_t {
    front_end,     // of this process: HTTP or etcd
    link,          // its own connection
    link_of_node,  // the same, and it speaks as a node, or as a node's front end
  };
  node::Principal certificate;
  std::string address;  // for the audit log
  Way way = Way::front_end;
};

// Each of them must be allowed the whole request. A front end names several if it has joined their requests. Empty: the
// client has no TLS, or the node wants the request itself.
using Requesters = std::vector<std::shared_ptr<const Requester>>;

}  // namespace zraft::net
