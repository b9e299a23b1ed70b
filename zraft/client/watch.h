// SPDX-License-Identifier: Apache-2.0
//
// Watches report the changes of the data that a query reads. Client::watch and ClientSession::watch set them at the
// leader of the group. Guarantees:
//   - A watch reports every committed change after the answer to the query, once, in the order of the log.
//   - A persistent watch continues after a broken connection or a change of the leader. If the group no longer has the
//     changes since the last event, the watch is closed with `compacted`: read again, and set a new watch.
//   - A one-shot watch ends with its first change. If the connection or the leader is lost before, it ends with
//     `leader_changed`, and changes may be missing. Each watch has exactly one last event.
//   - No event arrives before watch() returns, or after cancel() returns.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <vector>

#include "zraft/base/bytes.h"
#include "zraft/base/move_only_function.h"
#include "zraft/base/result.h"
#include "zraft/net/read_choice.h"
#include "zraft/node/state_machine.h"
#include "zraft/raft/numbers.h"

namespace zraft::client {

// A watch has reported all changes of the keys in `watchable` up to the log index `after`. Another watch can continue
// from there, even in another process.
struct WatchPosition {
  raft::Index after = {};
  std::vector<node::Watchable> watchable = {};
  // In a group that was created again, restored or recovered since, the watch ends with `compacted`. 0: unknown.
  raft::GroupId group_id = {};
};

// Options of Client::watch() and ClientSession::watch().
struct WatchOptions {
  bool is_persistent = false;  // false: one-shot, ends with the first log entry that changes something
  Bytes query = {};            // the watch reports changes of the data that this query reads
  net::Consistency consistency = net::Consistency::linearizable;  // or lease
  std::optional<WatchPosition> from = std::nullopt;               // continues from this position, instead of `query`
};

// An event of a watch. `what` says which of the fields `index`, `data`, `changes` and `error` are set. No further event
// follows if `is_last`.
struct Event {
  // The kind of an event.
  enum class What : std::uint8_t {
    set,             // first event: `data` is the answer to the query; changes after `index` are reported
    changed,         // `changes` are those of the log entry at `index`, in order
    leader_changed,  // last event of a one-shot watch: it may miss changes, set a new one
    closed,          // last event: `error` gives the reason
  };
  What what = What::set;
  bool is_last = false;
  raft::Index index = {};
  Bytes data = {};
  std::vector<node::Change> changes = {};
  Error error = {};
};
// Called on the client's thread. May set and cancel watches. Must not block, and must not destroy the client.
using OnEvent = MoveOnlyFunction<void(Event)>;

// Identifies a watch of one client or session.
struct WatchNumber {
  std::uint64_t value = 0;  // 0: none
  friend constexpr auto operator<=>(WatchNumber, WatchNumber) = default;
};

}  // namespace zraft::client
