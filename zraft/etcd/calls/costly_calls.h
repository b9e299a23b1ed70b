// SPDX-License-Identifier: Apache-2.0
//
// Admission control for calls that need far more memory than the size of their request: transactions with many
// operations, and lists that cannot be sent in pages. Such a call waits until its cost fits into the allowance, and
// keeps its share as long as a copy of its Reply exists. While the allowance is unused, a call of any cost may run. A
// call that fits overtakes waiting calls that do not.
#pragma once

#include <cstddef>
#include <list>
#include <memory>
#include <utility>

#include "zraft/etcd/calls/unary_call.h"
#include "zraft/node/allowance.h"
#include "zraft/node/loop.h"

namespace zraft::etcd {

class CostlyCalls {
 public:
  // `allowance` is the memory that all running calls share. If `needs_room` is true, a call also waits while the port
  // applies backpressure (Answers::has_room()).
  // Requires: the loop outlives this object.
  CostlyCalls(node::Loop& loop, const node::Allowance& allowance, bool needs_room);
  ~CostlyCalls() = default;
  CostlyCalls(const CostlyCalls&) = delete;
  CostlyCalls& operator=(const CostlyCalls&) = delete;

  // Calls `serve` with the request and a reply once `cost` bytes of the shared memory are free. Refuses the call if it
  // has waited too long.
  template <class Request, class Answer, class Serve>
  void run(std::size_t cost, const Request& request, const Reply<Answer>& reply, const Serve& serve) {
    if (auto admitted = admit(reply.answers(), cost)) return serve(request, Reply<Answer>(std::move(admitted)));
    wait(reply.answers(), cost, [encoded = request.SerializeAsString(), serve](std::shared_ptr<Answers> admitted) {
      Request again;
      static_cast<void>(again.ParseFromString(encoded));  // cannot fail: the bytes come from a valid request
      serve(again, Reply<Answer>(std::move(admitted)));
    });
  }

 private:
  using Begin = MoveOnlyFunction<void(std::shared_ptr<Answers>)>;
  struct Waiting {
    std::shared_ptr<Answers> answers;
    std::size_t cost = 0;
    Instant until;
    Begin begin;
  };

  // Reserves `cost`, and returns an alias of `answers` that also owns the reservation. Returns null if the call must
  // wait.
  [[nodiscard]] std::shared_ptr<Answers> admit(const std::shared_ptr<Answers>& answers, std::size_t cost) const;
  void wait(std::shared_ptr<Answers> answers, std::size_t cost, Begin begin);
  void wait_for_room(const Waiting& call);
  void resume_all();
  [[nodiscard]] bool resume(Waiting& call) const;

  node::Loop& loop_;
  const node::Allowance allowance_;
  const bool needs_room_;
  std::list<Waiting> waiting_;  // oldest first
  node::RoomWaiter waiter_;
};

}  // namespace zraft::etcd
