// SPDX-License-Identifier: Apache-2.0
//
// A request for a lock waits in the queue of client/lock_queue.h, like `zraft lock` and the C++ client, and keeps its
// session alive meanwhile. A request that fails leaves the queue; otherwise the session could get the lock later, when
// nobody expects it. A queue entry that another request of the same session created stays in the queue.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "zraft/client/lock_queue.h"
#include "zraft/http/http_session.h"

namespace zraft::http {

void read_candidates(GroupRequests& group, const net::Requesters& requesters, const std::string& name,
                     GroupRequests::Then<Result<client::Candidates>> then);
// Describes the holder of the lock. Returns JSON null if nobody holds the lock.
[[nodiscard]] client::Json holder_json(const client::Candidates& queue);

class LockRequest : public std::enable_shared_from_this<LockRequest> {
 public:
  // `wait`: the longest time to wait for the lock.
  LockRequest(CallPtr call, HttpSession session, Duration wait);

  void begin();
  // Called when the client has lost its access rights. Takes the client out of the lock's queue, and then answers with
  // `why`. A client that has the lock by then keeps it.
  void deny(const Error& why);

 private:
  void keep_alive_later();
  void enter();
  void read_queue();
  void give_up(const Error& why);
  void decide(const client::Candidates& queue);
  void leave(const kv::KeyValue& holder, Response refusal);
  void wait();
  void wake();
  void end(Response response);

  const CallPtr call_;
  // The client in whose name the node acts. Cleared when the client loses its rights; the node then acts as itself.
  net::Requesters requesters_ = call_->requesters();
  const HttpSession session_;
  node::Loop& loop_;
  const Instant deadline_;
  const std::string name_;
  const Bytes key_;         // the key that represents this session in the lock's queue
  std::uint64_t made_ = 0;  // the version of `key_` if this request has written that key, and otherwise 0
  std::optional<Error> denial_;
  client::WatchNumber watch_;
  node::TimerId timer_;
  bool is_waiting_ = false;
  bool has_expired_ = false;  // the session has expired
  bool has_changed_ = false;  // the queue has changed since read_queue()
};

}  // namespace zraft::http
