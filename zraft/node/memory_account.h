// SPDX-License-Identifier: Apache-2.0
//
// Accounts for the memory of one node: its limit, and how much is held for each purpose. Users take memory through an
// Allowance (allowance.h). All remaining memory of the process, such as the code's own data, is measured and counts as
// `other`.
//
//   0 |--- stores, reserve, connections, watches ---|--- everything else ---|--- the kernel and the code ---| limit
//                                               at most 7/8             at most 15/16; both less below 256 MiB
//
// Memory may be short at one member and not at another. So a shortage may decide which writes a leader admits, but
// never the result of a command. Thread-safe.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

#include "zraft/node/room_signal.h"

namespace zraft::node {

enum class MemoryKind : std::uint8_t {
  // Long-lived kinds: this memory is not freed just by waiting.
  stores,   // the keys, small values and histories of the key-value stores
  reserve,  // not in use, but kept free for what a deletion of all keys would allocate
  connections,
  watches,
  // Short-lived kinds.
  logs,  // log entries, including values that are in no snapshot yet, and the recent changes kept for watches
  caches,
  requests,
  buffers,  // incomplete input, and output for sockets
  answers,
  events,
  other,
};
constexpr std::array<std::string_view, 11> memory_kind_names = {"stores",  "reserve", "connections", "watches",
                                                                "logs",    "caches",  "requests",    "buffers",
                                                                "answers", "events",  "other"};

class MemoryAccount {
 public:
  // `limit` is the node's memory limit in bytes. 1/`promised_part` of it is set aside for the key-value stores. If
  // `promised_part` is 0, nothing is set aside.
  explicit MemoryAccount(std::uint64_t limit, std::int64_t promised_part = 0) : promised_part_(promised_part) {
    set_limit(limit);
  }

  [[nodiscard]] std::int64_t limit() const { return limit_.load(std::memory_order_relaxed); }
  void set_limit(std::uint64_t limit);

  [[nodiscard]] std::int64_t held(MemoryKind kind) const;
  [[nodiscard]] std::int64_t drawn() const;  // the bytes held by all MemoryKinds except `reserve` and `other`
  void add(MemoryKind kind, std::int64_t bytes);
  // Records the measured total memory of the process. The part that exceeds drawn() counts as MemoryKind::other.
  void note_measured(std::uint64_t bytes);
  // Ends a measurement period. The lowest MemoryKind::other that note_measured() has seen in the period then counts as
  // permanently used, for example by fragmentation. Call this function on the same thread as note_measured().
  void end_period();

  // Returns the bytes that all users together may still take. Negative if they hold too much.
  [[nodiscard]] std::int64_t free() const;
  // Returns the bytes that the long-lived kinds (MemoryKind::stores to `watches`) may still take. The memory of the
  // short-lived kinds counts as free, so the result does not change with the load.
  [[nodiscard]] std::int64_t free_for_long_lived() const;
  // Returns the bytes that MemoryKind::stores may still take. Unlike free_for_long_lived(), it assumes that connections
  // and watches release their memory too (Allowance::surplus).
  [[nodiscard]] std::int64_t free_for_stores() const;
  // Returns the unused part of the memory that is set aside for the key-value stores. Connections and watches may not
  // borrow this memory: a restore from a snapshot would need it faster than they could give it back.
  [[nodiscard]] std::int64_t promised() const;
  // Returns the permanently used part of MemoryKind::other (see end_period()), minus what an idle node holds.
  [[nodiscard]] std::int64_t unaccounted() const;
  // Returns the signal that is notified when free() may have risen.
  [[nodiscard]] const std::shared_ptr<RoomSignal>& room() const { return room_; }

 private:
  [[nodiscard]] std::int64_t held_up_to(MemoryKind last) const;

  const std::int64_t promised_part_;
  const std::shared_ptr<RoomSignal> room_ = std::make_shared<RoomSignal>();
  std::atomic<std::int64_t> limit_;
  std::array<std::atomic<std::int64_t>, memory_kind_names.size()> held_{};
  std::atomic<std::int64_t> lasting_other_ = 0;
  std::int64_t least_other_ = 0;      // the minimum of MemoryKind::other since the last end_period()
  std::int64_t measured_stores_ = 0;  // MemoryKind::stores at the last note_measured()
};

}  // namespace zraft::node
