// SPDX-License-Identifier: Apache-2.0
//
// Internal: the functions of a Client (client.h) that only other parts of zraft need. The types that they name are not
// installed.
#pragma once

#include <memory>
#include <string>

#include "zraft/base/move_only_function.h"
#include "zraft/base/result.h"
#include "zraft/base/time.h"
#include "zraft/client/outcome.h"

namespace zraft::node {
class Loop;
}
namespace zraft::net {
struct Reply;
struct RequestBody;
}  // namespace zraft::net

namespace zraft::client {

class AsyncClient;

class ClientInside {
 public:
  ClientInside(const ClientInside&) = delete;
  ClientInside& operator=(const ClientInside&) = delete;
  ClientInside(ClientInside&&) = delete;
  ClientInside& operator=(ClientInside&&) = delete;

  // Errors: a call that waits for the client's thread would never return. bad_request (this is that thread), stopped
  // (this is a child of fork()).
  [[nodiscard]] Result<> may_block() const;
  [[nodiscard]] bool is_in_child() const;  // of fork()
  // Wraps a Done that fulfils a future, so that a callback does not wait for ever for a request that it has begun.
  [[nodiscard]] Done for_future(Duration timeout, Done done);
  // Runs `task` on the client's thread. Destroys it in a child of fork().
  void post(MoveOnlyFunction<void(AsyncClient&, node::Loop&)> task);
  // The same, but waits until the task has run or was destroyed. On the client's thread, the task runs at once.
  void run(MoveOnlyFunction<void(AsyncClient&, node::Loop&)> task);
  // Sends a request to one host, without retries. Errors: timeout; all_failed (the host is unreachable, or the
  // connection broke).
  [[nodiscard]] net::Reply ask(const std::string& address, net::RequestBody body, Duration timeout);

 protected:
  // --- internal: the state of the derived class ---
  struct World;
  explicit ClientInside(std::unique_ptr<World> world);
  ~ClientInside();

  std::unique_ptr<World> world_;
};

}  // namespace zraft::client
