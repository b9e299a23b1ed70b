// SPDX-License-Identifier: Apache-2.0
//
// A memory budget that all users of one kind share, such as the unread answers of a port. Its size is fixed, or a
// fraction of the memory that all others leave free in the node's MemoryAccount. So one allowance can use much of an
// idle node, each allowance shrinks as the others grow, and together they always leave some memory free:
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
    // The size of the allowance, in eighths of the memory that the node's other users leave free.
    std::int64_t eighths = 4;
    std::size_t least = 0;  // the minimum size, even when memory is short
    std::size_t most = SIZE_MAX;
    std::int64_t least_part = 128;  // the size is also at least the node's memory limit divided by this number
  };
  using Share = std::shared_ptr<const void>;

  // Implicit, so that a number can serve as a fixed allowance.
  Allowance(std::size_t size = SIZE_MAX) : Allowance(nullptr, {.most = size}) {}
  // `account` tracks the memory of the whole node. If it is null, the size is fixed at `terms.most`.
  Allowance(std::shared_ptr<MemoryAccount> account, Terms terms);

  [[nodiscard]] std::size_t size() const;
  [[nodiscard]] std::size_t used() const { return state_->used.load(std::memory_order_relaxed); }
  [[nodiscard]] const MemoryAccount* account() const { return state_->account.get(); }  // may be null

  // True if `amount` more bytes fit. `own`: the bytes that the requesting client already holds. One client gets at most
  // seven eighths of the allowance, so that it cannot lock out other clients.
  [[nodiscard]] bool has_room(std::size_t amount, std::size_t own = 0) const;
  // Takes `amount` bytes until the returned Share is destroyed. Returns null unless has_room().
  [[nodiscard]] Share take(std::size_t amount, std::size_t own = 0) const;
  // Returns the bytes that this allowance's users must give back because the key-value stores have grown. Only
  // connections and watches are affected, because they may borrow memory that the stores need later.
  [[nodiscard]] std::size_t surplus() const;
  // Returns the signal that is notified when more bytes may be available.
  [[nodiscard]] const std::shared_ptr<RoomSignal>& room() const { return state_->room; }

 private:
  struct State {
    void add(std::size_t bytes);  // changes `used` by `bytes`; to subtract, pass a negative number cast to unsigned

    const std::shared_ptr<MemoryAccount> account;
    const Terms terms;
    std::atomic<std::size_t> used = 0;
    const std::shared_ptr<RoomSignal> room = account == nullptr ? std::make_shared<RoomSignal>() : account->room();
  };

 public:
  // Counts bytes against the allowance, even if they exceed its size. One thread at a time may use a Charge.
  class Charge {
   public:
    explicit Charge(const Allowance& allowance, std::size_t bytes = 0) : state_(allowance.state_) { set(bytes); }
    ~Charge() { set(0); }
    Charge(const Charge&) = delete;
    Charge& operator=(const Charge&) = delete;

    [[nodiscard]] std::size_t bytes() const { return bytes_; }
    void set(std::size_t bytes);
    void add(std::size_t bytes) { set(bytes_ + bytes); }
    // Like set(), but rounds `bytes` down to a multiple of 4 KiB. Use it for a size that changes with each request, so
    // that threads rarely contend for the shared counter. Returns true if bytes() has changed.
    bool set_roughly(std::size_t bytes);

   private:
    const std::shared_ptr<State> state_;
    std::size_t bytes_ = 0;
  };

 private:
  std::shared_ptr<State> state_;
};

}  // namespace zraft::node
