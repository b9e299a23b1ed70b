// SPDX-License-Identifier: Apache-2.0
//
// Gives requests the memory for their bodies. A request without it waits, and its sender with it, because the node
// reads no more of it. Connections take turns, so one with many requests does not delay the others. Small requests
// pass those that wait. Only a small part of the memory runs at once, because more would only wait for the log.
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

  // Held from the admission of a request to its answer.
  class Ticket {
   public:
    Ticket(const Admission& from, std::size_t bytes)
        : from_(from), memory_(from.bytes_, bytes), running_(from.running_, bytes) {}

    void on_input() { silent_ = {}; }
    // Call every `interval` while the request arrives. Such a slow one keeps its memory, but lets others run. Returns
    // false if it must end, because it is silent while others wait. Requires: the admission still exists.
    [[nodiscard]] bool may_go_on(Duration interval);
    void on_complete() { running_.set(memory_.bytes()); }

   private:
    const Admission& from_;
    node::Allowance::Charge memory_;
    node::Allowance::Charge running_;
    Duration silent_;
  };

  // `waiting`: for the sockets of requests that wait.
  Admission(node::Loop& loop, const node::Allowance& bytes, const node::Allowance& waiting = {});
  ~Admission() = default;
  Admission(const Admission&) = delete;
  Admission& operator=(const Admission&) = delete;

  // Sets `ticket`, unless the request is tiny. Returns false if the request must wait.
  [[nodiscard]] bool admit(std::size_t request_bytes, std::shared_ptr<Ticket>& ticket) const;
  // For a request that has arrived, and cannot wait. Null: there is no memory.
  [[nodiscard]] std::shared_ptr<Ticket> take(std::size_t request_bytes) const;
  // The memory that the kernel needs while a socket is not read. Null: there is none, so refuse the request.
  [[nodiscard]] node::Allowance::Share take_for_socket(std::size_t request_bytes) const;
  // Calls `retry` in its turn, and again whenever memory is freed, until it returns true. `retry` may call
  // admit(). `last_turn`: of the connection, 0 at first.
  void await(std::uint64_t& last_turn, MoveOnlyFunction<bool()> retry);
  [[nodiscard]] bool has_waiting() const { return !waiting_.empty(); }

 private:
  void wait_for_room();
  void retry_waiting();

  node::Loop& loop_;
  const node::Allowance bytes_;
  const node::Allowance waiting_bytes_;
  const node::Allowance running_ = {};                              // only counts
  std::uint64_t turn_ = 0;                                          // of the last request that has stopped waiting
  std::multimap<std::uint64_t, MoveOnlyFunction<bool()>> waiting_;  // by turn
  bool is_retrying_ = false;
  node::RoomWaiter waiter_;
};

}  // namespace zraft::http
