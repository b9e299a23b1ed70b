// SPDX-License-Identifier: Apache-2.0
//
// Computes the default quota of a store, as a pure function of the free memory (node::Room) that the members report
// (quota_manager.h).
//
// A store may use its current size plus the least free memory of any member, including a member that is down. But a
// lower quota refuses writes and compacts the history on all members. So problems of a minority do not lower it:
//   - Unaccounted memory counts only as far as most voters have it. A deletion leaves gaps in the memory of all
//     members, but only one member holds a second state while it installs a snapshot.
//   - A member with less memory than the current quota assumes lowers the quota only when its memory limit has been
//     stable for a while (node/room_history.h), and only if the store fits there. Otherwise that member may fail alone.
//   - A member whose other stores suddenly leave too little memory for this store, for example when it joins, does not
//     lower the quota.
// If more than half of the voters are short of memory, the quota falls at once.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "zraft/node/transport.h"
#include "zraft/raft/membership.h"

namespace zraft::host {

// A member's report of its memory is clamped to this many bytes, so that no sum overflows.
constexpr std::int64_t room_max = INT64_MAX / 16;
constexpr std::uint64_t quota_steps = 16;  // a leader ignores a change of less than 1/16 of the quota

// Returns the quota at which a store of size `bytes` would be 80 % full. Warnings begin at that level.
constexpr std::int64_t quota_with_margin(std::int64_t bytes) { return bytes + (bytes / 4); }

struct StoreSize {
  std::int64_t bytes = 0;   // the store's size in memory when the members made their reports
  std::int64_t needed = 0;  // the smallest quota under which the store's current data would fit
  std::uint64_t quota = 0;  // the quota that the leader has last derived from the members' memory; 0 if it has set none
};

struct DefaultQuota {
  std::optional<std::uint64_t> bytes = {};  // nullopt if the store needs no quota
  std::vector<raft::NodeId> too_small = {};
  bool is_complete = true;  // true if all members have reported their memory
};

// Returns a member's last report of its total and free memory, or nullopt if it has sent none.
using RoomOf = std::function<std::optional<node::Room>(raft::NodeId)>;

[[nodiscard]] DefaultQuota default_quota_for(const StoreSize& store, const raft::Membership& membership,
                                             const RoomOf& room_of);

}  // namespace zraft::host
