// SPDX-License-Identifier: Apache-2.0
//
// Gives requests the memory for their bodies. A request without it waits, and its sender with it, because the node
// reads no more of it. Connections take turns, so one with many requests does not delay the others. Small requests
// pass those that wait.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>

#include "zraft/base/move_only_function.h"
#include "zraft/node/allowance.h"
#include "zraft/node/loop.h"

namespace zraft::http {

constexpr const char* waited_for_memory =
    "this node had no memory for the request in time, and has not read it: send less at once, or give it more memory";

class Admission {
 public:
  static constexpr std::size_t small_bytes = std::size_t{16} << 10;
  // While others wait, an admitted request ends if nothing of it arrives for this time.
  static constexpr Duration patience = Duration::seconds(4);

  Admission(node::Loop& loop, const node::Allowance& bytes) : loop_(loop), bytes_(bytes) {}
  ~Admission() { loop_.cancel(timer_); }
  Admission(const Admission&) = delete;
  Admission& operator=(const Admission&) = delete;

  // Sets `share`, unless the request is tiny. Returns false if the request must wait.
  [[nodiscard]] bool admit(std::size_t request_bytes, node::Allowance::Share& share) const;
  // Calls `retry` in its turn, and again until it returns true. `retry` may call admit(). `last_turn`: of the
  // connection, 0 at first.
  void await(std::uint64_t& last_turn, MoveOnlyFunction<bool()> retry);
  [[nodiscard]] bool has_waiting() const { return !waiting_.empty(); }

 private:
  void retry_later();

  node::Loop& loop_;
  const node::Allowance bytes_;
  std::multimap<std::uint64_t, MoveOnlyFunction<bool()>> waiting_;  // by turn
  bool is_retrying_ = false;
  node::TimerId timer_;
};

}  // namespace zraft::http
