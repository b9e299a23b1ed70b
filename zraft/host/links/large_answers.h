// SPDX-License-Identifier: Apache-2.0
//
// Limits and schedules the large answers of one incoming connection. A large answer to a query is replaced by `busy`
// while too many bytes wait to be sent.
//
// The link from another host carries the answers for all its groups and clients, and an answer cannot be withdrawn once
// the link has queued it. So while that link has a backlog, large answers are held here. Small answers overtake them,
// groups and callers take turns, and the held answer to a query is dropped at its deadline. net/forwarder.h does the
// same for the requests.
#pragma once

#include <cstddef>
#include <functional>
#include <utility>

#include "zraft/base/fair_queue.h"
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
    Flow flow = {};
  };
  // Returns what answer() needs to know about a request. Call it when the request arrives.
  [[nodiscard]] Asked note(const net::Request& request, bool is_of_host) const;
  // Passes the reply to Connection::end_request, now or later.
  void answer(const Asked& asked, net::Reply&& reply);
  void release();  // passes held answers on; call it when the link has sent something

 private:
  struct Held {
    net::Reply reply;
    Instant deadline;
  };

  node::Loop& loop_;
  const Options& options_;
  const Connection connection_;
  FairQueue<Held> held_;
  node::TimerId timer_;  // fires at the deadline of the first held answer
  node::Lifetime lifetime_;
};

}  // namespace zraft::host
