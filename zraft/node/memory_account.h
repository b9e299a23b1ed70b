// SPDX-License-Identifier: Apache-2.0
//
// The memory of one node: its limit, and how much of it is held for what. Holders draw from it through an Allowance
// (allowance.h). What nobody has drawn, such as the code's own data, is measured and counts as `other`.
//
//   0 |--- stores, reserve, connections, watches ---|--- everything else ---|--- the kernel and the code ---| limit
//                                               at most 7/8             at most 15/16; both less below 256 MiB
//
// Whether memory is short differs between members. So it may decide what a leader admits, and never a result.
// Thread-safe.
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
  // These last: waiting does not free them.
  stores,   // keys, small values and histories
  reserve,  // not in use: what a deletion of all keys would add
  connections,
  watches,
  // These pass.
  logs,  // with the values that no snapshot has yet, and the recent changes for watches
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
  // The stores are promised the limit divided by `promised_part`; 0: nothing.
  explicit MemoryAccount(std::uint64_t limit, std::int64_t promised_part = 0) : promised_part_(promised_part) {
    set_limit(limit);
  }

  [[nodiscard]] std::int64_t limit() const { return limit_.load(std::memory_order_relaxed); }
  void set_limit(std::uint64_t limit);

  [[nodiscard]] std::int64_t held(MemoryKind kind) const;
  [[nodiscard]] std::int64_t drawn() const;  // all but `reserve` and `other`
  void add(MemoryKind kind, std::int64_t bytes);
  // Takes a measurement of all that the process holds.
  void note_measured(std::uint64_t bytes);
  // What `other` has had for a whole period counts as lasting, such as the gaps between the keys that a deletion has
  // left. Call it and note_measured() on one thread.
  void end_period();

  // What all holders together may still take. Negative if they have too much.
  [[nodiscard]] std::int64_t free() const;
  // The same for the kinds that last, if the others give way. It does not change with the load.
  [[nodiscard]] std::int64_t free_for_good() const;
  // The same for the stores, if connections and watches give way too (Allowance::surplus).
  [[nodiscard]] std::int64_t free_for_stores() const;
  // What the stores have not taken of their promise. A snapshot fills it faster than clients could give it back.
  [[nodiscard]] std::int64_t promised() const;
  // The lasting part of `other`, beyond that of a node at rest.
  [[nodiscard]] std::int64_t unaccounted() const;
  // Is notified when free() may have risen.
  [[nodiscard]] const std::shared_ptr<RoomSignal>& room() const { return room_; }

 private:
  [[nodiscard]] std::int64_t held_up_to(MemoryKind last) const;

  const std::int64_t promised_part_;
  const std::shared_ptr<RoomSignal> room_ = std::make_shared<RoomSignal>();
  std::atomic<std::int64_t> limit_;
  std::array<std::atomic<std::int64_t>, memory_kind_names.size()> held_{};
  std::atomic<std::int64_t> lasting_other_ = 0;
  std::int64_t least_other_ = 0;      // in this period
  std::int64_t measured_stores_ = 0;  // at the last measurement
};

}  // namespace zraft::node
