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

  // Checks that the caller may wait for the client's thread. Fails if the wait would never end.
  // Errors: bad_request (the caller is the client's thread), stopped (see has_thread()).
  [[nodiscard]] Result<> may_block() const;
  [[nodiscard]] bool is_in_child() const;  // true if this process is a child of fork()
  // False in a child of fork(), and in the callbacks that the destructor calls after it has stopped the thread.
  [[nodiscard]] bool has_thread() const;
  // Wraps a Done that fulfils a future, to prevent a deadlock. A callback that waits for such a future blocks the
  // client's thread, so the request cannot proceed. The wrapper then ends the request after `timeout`.
  [[nodiscard]] Done for_future(Duration timeout, Done done);
  // Runs `task` on the client's thread. If there is none, destroys the task without running it.
  void post(MoveOnlyFunction<void(AsyncClient&, node::Loop&)> task);
  // Like post(), but waits until the task has run or was destroyed. On the client's thread, the task runs at once.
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
