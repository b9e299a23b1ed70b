// SPDX-License-Identifier: Apache-2.0
//
// The default quota of a store, as a pure function of the room that the members report (quota_manager.h).
//
// A store may take its present size plus the least room that a member has left, also one that is down. But a quota that
// falls refuses writes and compacts history for all. So the trouble of a minority does not lower it:
//   - Unaccounted memory counts only as far as most voters have it. All have the gaps that a deletion leaves, but only
//     one holds a second state while it installs a snapshot.
//   - A member with less memory than the quota in force assumes lowers it only when that memory has lasted
//     (node/room_history.h), and only if the store fits there. Otherwise that member may fail by itself.
//   - A member whose other stores suddenly leave too little room for this one, as when it joins, lowers nothing.
// If more than half of the voters lack room, the quota falls at once.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "zraft/node/transport.h"
#include "zraft/raft/membership.h"

namespace zraft::host {

constexpr std::int64_t room_max = INT64_MAX / 16;  // larger reports are clamped, so that no sum overflows
constexpr std::uint64_t quota_steps = 16;          // a leader ignores a change of less than this part of the quota

// The quota of which a store of this size uses 80 %, where the warnings begin.
constexpr std::int64_t quota_with_margin(std::int64_t bytes) { return bytes + (bytes / 4); }

struct StoreSize {
  std::int64_t bytes = 0;   // in memory, when the members made their reports
  std::int64_t needed = 0;  // the default quota that holds the store as it is now
  std::uint64_t quota = 0;  // the default quota in force; 0: none
};

struct DefaultQuota {
  std::optional<std::uint64_t> bytes = {};  // empty: the store needs none
  std::vector<raft::NodeId> too_small = {};
  bool is_complete = true;  // all members have reported
};

using RoomOf = std::function<std::optional<node::Room>(raft::NodeId)>;  // empty: the member has not reported

[[nodiscard]] DefaultQuota default_quota_for(const StoreSize& store, const raft::Membership& membership,
                                             const RoomOf& room_of);

}  // namespace zraft::host
