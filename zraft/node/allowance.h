// SPDX-License-Identifier: Apache-2.0
//
// What the holders of one sort may take together, such as the unread answers of a port. Its size is fixed, or a part
// of the memory that all others leave in the node's account. So one allowance can use much of an idle node, each
// shrinks as the others grow, and together they always leave some:
//
//   100 are free, and each may have half of what the others leave:   one takes 50    two take 33    three take 25
//
// Bytes count until their Share or Charge is destroyed, so work for a client that has left still counts. Copies refer
// to the same allowance. Thread-safe; threads that take at the same moment may each get the last bytes.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>

#include "zraft/node/memory_account.h"

namespace zraft::node {

class Allowance {
 public:
  struct Terms {
    MemoryKind kind = MemoryKind::other;
    std::int64_t eighths = 4;  // of what the others leave
    std::size_t least = 0;     // also when memory is short
    std::size_t most = SIZE_MAX;
    std::int64_t least_part = 128;  // like `least`: the limit of the account, divided by this
  };
  using Share = std::shared_ptr<const void>;

  Allowance(std::size_t size = SIZE_MAX) : Allowance(nullptr, {.most = size}) {}  // implicit: a limit is a number
  // Without an account, the size is `most`.
  Allowance(std::shared_ptr<MemoryAccount> account, Terms terms);

  [[nodiscard]] std::size_t size() const;
  [[nodiscard]] std::size_t used() const { return state_->used.load(std::memory_order_relaxed); }
  [[nodiscard]] const MemoryAccount* account() const { return state_->account.get(); }  // may be null

  // `own`: what the client that asks has already. One client gets at most seven eighths, so that it locks out no other.
  [[nodiscard]] bool has_room(std::size_t amount, std::size_t own = 0) const;
  // Returns null unless has_room().
  [[nodiscard]] Share take(std::size_t amount, std::size_t own = 0) const;
  // Connections and watches may use memory that histories and the reserve have yet to fill. Returns the bytes that they
  // must give back because the stores have grown.
  [[nodiscard]] std::size_t surplus() const;
  // Is notified when there may be more room.
  [[nodiscard]] const std::shared_ptr<RoomSignal>& room() const { return state_->room; }

 private:
  struct State {
    void add(std::size_t bytes);  // subtracts by overflow

    const std::shared_ptr<MemoryAccount> account;
    const Terms terms;
    std::atomic<std::size_t> used = 0;
    const std::shared_ptr<RoomSignal> room = account == nullptr ? std::make_shared<RoomSignal>() : account->room();
  };

 public:
  // Bytes that are held whether there is room or not. One thread at a time may use it.
  class Charge {
   public:
    explicit Charge(const Allowance& allowance, std::size_t bytes = 0) : state_(allowance.state_) { set(bytes); }
    ~Charge() { set(0); }
    Charge(const Charge&) = delete;
    Charge& operator=(const Charge&) = delete;

    [[nodiscard]] std::size_t bytes() const { return bytes_; }
    void set(std::size_t bytes);
    void add(std::size_t bytes) { set(bytes_ + bytes); }
    // For a size that changes with each request: rounds it down to 4 KiB, so that threads rarely write the same
    // memory. Returns true if bytes() has changed.
    bool set_roughly(std::size_t bytes);

   private:
    const std::shared_ptr<State> state_;
    std::size_t bytes_ = 0;
  };

 private:
  std::shared_ptr<State> state_;
};

}  // namespace zraft::node
