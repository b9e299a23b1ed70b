// SPDX-License-Identifier: Apache-2.0
//
// The answers of one incoming connection. A large answer to a query is replaced by `busy` while too many wait.
//
// The link of a host carries the answers for all its groups and clients, and what a link has taken cannot be withdrawn.
// So while that link is behind, large answers are *held* here: small ones overtake them, and that of a query is dropped
// at its deadline. net/forwarder.h does the same for the requests.
#pragma once

#include <cstddef>
#include <functional>
#include <utility>

#include "zraft/base/queue.h"
#include "zraft/host/options.h"
#include "zraft/net/wire.h"
#include "zraft/node/loop.h"

namespace zraft::host {

[[nodiscard]] std::size_t bytes_of_answer(const net::Reply& reply);
[[nodiscard]] net::Reply too_many_large_answers();

class LargeAnswers {
 public:
  struct Connection {
    std::function<std::size_t()> queued_bytes;
    std::function<void(net::Reply&&)> end_request;
  };

  // Requires: the loop and the options outlive this object.
  LargeAnswers(node::Loop& loop, const Options& options, Connection connection)
      : loop_(loop), options_(options), connection_(std::move(connection)) {}
  ~LargeAnswers() { loop_.cancel(timer_); }

  struct Asked {
    bool is_of_host = false;
    bool is_query = false;
    Instant deadline = Instant::never();
  };
  // For a request that arrives now.
  [[nodiscard]] Asked note(const net::Request& request, bool is_of_host) const;
  // Passes the reply to Connection::end_request, now or later.
  void answer(const Asked& asked, net::Reply&& reply);
  void release();  // call it when the link has sent something

 private:
  struct Held {
    net::Reply reply;
    std::size_t bytes = 0;
    Instant deadline;
  };

  node::Loop& loop_;
  const Options& options_;
  const Connection connection_;
  Queue<Held> held_;
  std::size_t held_bytes_ = 0;
  node::TimerId timer_;  // for the deadline of the first one
  node::Lifetime lifetime_;
};

}  // namespace zraft::host
