// SPDX-License-Identifier: Apache-2.0
//
// Admission control: reserves memory for the bodies of requests. A request that gets no memory waits, and so does its
// client, because the node stops reading the request. Connections take turns, so a connection with many requests does
// not delay the others. Small requests overtake waiting ones. The requests that run at once use only a small part of
// the memory, because further requests would only wait for the log.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>

#include "zraft/base/move_only_function.h"
#include "zraft/node/allowance.h"
#include "zraft/node/loop.h"

namespace zraft::http {

constexpr const char* waited_for_memory =
    "this node had no memory for the request in time, and has not read it: send less at once, or give it more memory";

class Admission {
 public:
  static constexpr std::size_t small_bytes = std::size_t{16} << 10;

  // The memory reserved for one request, from its admission until its answer.
  class Ticket {
   public:
    Ticket(const Admission& from, std::size_t bytes)
        : from_(from), memory_(from.bytes_, bytes), running_(from.running_, bytes) {}

    void on_input() { silent_ = {}; }
    // Call this every `interval` while the body is still arriving. Returns false if the request must end, because its
    // client has been silent for too long while other requests wait for memory. After the first call, the request keeps
    // its memory, but does not count as running until on_complete(). Requires: the Admission still exists.
    [[nodiscard]] bool may_go_on(Duration interval);
    void on_complete() { running_.set(memory_.bytes()); }

   private:
    const Admission& from_;
    node::Allowance::Charge memory_;
    node::Allowance::Charge running_;
    Duration silent_;
  };

  // `bytes`: the memory for bodies. `waiting`: the memory for the socket buffers of waiting requests.
  Admission(node::Loop& loop, const node::Allowance& bytes, const node::Allowance& waiting = {});
  ~Admission() = default;
  Admission(const Admission&) = delete;
  Admission& operator=(const Admission&) = delete;

  // Reserves memory for a request, and stores the reservation in `ticket`. A very small request is admitted without a
  // reservation. Returns false if the request must wait.
  [[nodiscard]] bool admit(std::size_t request_bytes, std::shared_ptr<Ticket>& ticket) const;
  // Reserves memory for a request that has already arrived and cannot wait. Returns null if there is no memory.
  [[nodiscard]] std::shared_ptr<Ticket> take(std::size_t request_bytes) const;
  // Reserves memory for the socket's kernel buffer, which fills up while the request waits. Returns null if there is no
  // memory; the caller must then refuse the request.
  [[nodiscard]] node::Allowance::Share take_for_socket(std::size_t request_bytes) const;
  // Queues a request that must wait for memory. `retry` is called when the request is first in the queue, and again
  // whenever memory is freed, until it returns true. `retry` may call admit().
  //
  // Connections take turns: the queue is served in numbered rounds, and each round has at most one request per
  // connection. `last_turn` is the round of the connection's latest request, initially 0; this call updates it.
  void await(std::uint64_t& last_turn, MoveOnlyFunction<bool()> retry);
  [[nodiscard]] bool has_waiting() const { return !waiting_.empty(); }

 private:
  void wait_for_room();
  void retry_waiting();

  node::Loop& loop_;
  const node::Allowance bytes_;
  const node::Allowance waiting_bytes_;
  // Counts the bytes of the admitted requests that are being served. admit() applies the limit.
  const node::Allowance running_ = {};
  std::uint64_t turn_ = 0;  // the round (see await()) of the last request that left the queue
  // The `retry` callbacks of the waiting requests, by their round.
  std::multimap<std::uint64_t, MoveOnlyFunction<bool()>> waiting_;
  bool is_retrying_ = false;
  node::RoomWaiter waiter_;
};

}  // namespace zraft::http
