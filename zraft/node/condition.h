// SPDX-License-Identifier: Apache-2.0
//
// The condition of a member: whether its clients can read and write, why not, and what runs out next. It comes from the
// rules that admit writes. Probes, alarms, metrics and `zraft health` show it, and have no rules of their own.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>

namespace zraft::node {

// What keeps a member from serving. Its name is part of the metrics and of the JSON output.
enum class Obstacle : std::uint8_t {
  none,
  not_running,       // the member is forming, loading, damaged, stopped or removed
  no_roles,          // the member's node does not know the access roles of clients
  electing,          // the member has been without a leader for a short time
  no_leader,         // the member has been without a leader for longer than elections take
  slow_machine,      // a call of the state machine does not return, or earlier entries are still being applied
  no_commit,         // the leader's entries are not being stored by a majority
  log_full,          // log_bytes_max is reached
  backlog,           // snapshots do not keep up with the writes
  disk_full,         // the log has no room for any command
  disk_nearly_full,  // the rest of the disk is kept for snapshots and deletions
  quota,             // the store has reached the quota that an operator has chosen
  memory,            // the store is as large as the memory of the nodes allows
  alarm,             // an alarm of etcd is raised
};

// Returns "other" for a value that only a later release knows.
[[nodiscard]] constexpr const char* name_of(Obstacle obstacle) {
  constexpr std::array names{"none",      "not_running", "no_roles", "electing",  "no_leader",        "slow_machine",
                             "no_commit", "log_full",    "backlog",  "disk_full", "disk_nearly_full", "quota",
                             "memory",    "alarm"};
  const auto number = static_cast<std::size_t>(obstacle);
  return number < names.size() ? names.at(number) : "other";
}

// True for the obstacles that come from the replicated key-value store, and so are the same at all members.
[[nodiscard]] constexpr bool is_of_store(Obstacle obstacle) {
  return obstacle == Obstacle::quota || obstacle == Obstacle::memory || obstacle == Obstacle::alarm;
}

// True if the member's log has no room for more entries, no matter which member leads.
[[nodiscard]] constexpr bool is_of_full_log(Obstacle obstacle) {
  return obstacle == Obstacle::log_full || obstacle == Obstacle::disk_full;
}

// True if the obstacle is a lack of space on the member's disks.
[[nodiscard]] constexpr bool is_of_disk(Obstacle obstacle) {
  return obstacle == Obstacle::disk_full || obstacle == Obstacle::disk_nearly_full;
}

// True if the obstacle is a lack of space, which etcd reports as NOSPACE.
[[nodiscard]] constexpr bool is_lack_of_space(Obstacle obstacle) {
  return is_of_store(obstacle) || is_of_full_log(obstacle) || is_of_disk(obstacle);
}

// How much of a resource is in use, in bytes. Writes that add data are refused at the limit.
struct Level {
  std::uint64_t used = 0;   // may exceed the limit
  std::uint64_t limit = 0;  // 0: there is none, or it is not known

  // Returns the bytes that are left, or UINT64_MAX if there is no limit.
  [[nodiscard]] constexpr std::uint64_t left() const {
    if (limit == 0) return UINT64_MAX;
    return used < limit ? limit - used : 0;
  }
};

// What a member can run out of.
enum class Resource : std::uint8_t { none, quota, disk, memory };
// All but `none`.
inline constexpr std::array resources{Resource::quota, Resource::disk, Resource::memory};

// Returns "other" for a value that only a later release knows.
[[nodiscard]] constexpr const char* name_of(Resource resource) {
  constexpr std::array names{"none", "quota", "disk", "memory"};
  const auto number = static_cast<std::size_t>(resource);
  return number < names.size() ? names.at(number) : "other";
}

// Whether a member can serve its clients. A follower knows its own obstacles and those of the key-value store. It knows
// an obstacle of the leader only if the leader has just refused a forwarded write.
struct Condition {
  bool can_read = true;   // linearizable reads are answered
  bool can_write = true;  // writes that add data are accepted
  // If `can_write` is true, the obstacle affects only this member, and another member takes the writes.
  Obstacle obstacle = Obstacle::none;
  std::string why = {};            // a human-readable description of the obstacle and its remedy
  Level quota = {};                // the store's quota, if an operator has set one
  Level disk = {};                 // the log's or the snapshots' disk, whichever is fuller; reserves count as used
  Level memory = {};               // the memory for the keys and small values of the store
  Resource next = Resource::none;  // the resource that new data would exhaust first

  // The level of one resource.
  [[nodiscard]] constexpr Level level_of(Resource resource) const {
    if (resource == Resource::quota) return quota;
    if (resource == Resource::disk) return disk;
    return resource == Resource::memory ? memory : Level{};
  }
};

}  // namespace zraft::node
