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
  no_roles,          // its node does not know what clients may do
  electing,          // it has known no leader for a short time
  no_leader,         // it has known none for longer than elections take
  slow_machine,      // a call of its state machine does not return, or earlier entries are still being applied
  no_commit,         // a majority does not store the leader's entries
  log_full,          // log_bytes_max is reached
  backlog,           // snapshots do not keep up with the writes
  disk_full,         // the log has no room for any command
  disk_nearly_full,  // the rest of the disk is kept for snapshots and deletions
  quota,             // the store has reached the quota that an operator has chosen
  memory,            // the store has reached the limit that the memory of the nodes sets
  alarm,             // an alarm of etcd is raised
};

// "other" for a value from a later release.
[[nodiscard]] constexpr const char* name_of(Obstacle obstacle) {
  constexpr std::array names{"none",      "not_running", "no_roles", "electing",  "no_leader",        "slow_machine",
                             "no_commit", "log_full",    "backlog",  "disk_full", "disk_nearly_full", "quota",
                             "memory",    "alarm"};
  const auto number = static_cast<std::size_t>(obstacle);
  return number < names.size() ? names.at(number) : "other";
}

// True for the obstacles that hold at all members alike, because the store decides them.
[[nodiscard]] constexpr bool is_of_store(Obstacle obstacle) {
  return obstacle == Obstacle::quota || obstacle == Obstacle::memory || obstacle == Obstacle::alarm;
}

// True if the member's log takes no more entries, whoever leads.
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

  // The bytes that are left. Without a limit, the largest number.
  [[nodiscard]] constexpr std::uint64_t left() const {
    if (limit == 0) return UINT64_MAX;
    return used < limit ? limit - used : 0;
  }
};

// What a member can run out of.
enum class Resource : std::uint8_t { none, quota, disk, memory };
// All but `none`.
inline constexpr std::array resources{Resource::quota, Resource::disk, Resource::memory};

// "other" for a value from a later release.
[[nodiscard]] constexpr const char* name_of(Resource resource) {
  constexpr std::array names{"none", "quota", "disk", "memory"};
  const auto number = static_cast<std::size_t>(resource);
  return number < names.size() ? names.at(number) : "other";
}

// What a member can do for the clients that ask it. A follower knows only its own obstacles and those of the store,
// unless the leader has just refused a write that the follower has forwarded.
struct Condition {
  bool can_read = true;   // linearizable reads are answered
  bool can_write = true;  // writes that add data are accepted
  // With `can_write`, the obstacle is this member's own, and another member takes the writes.
  Obstacle obstacle = Obstacle::none;
  std::string why = {};            // the obstacle and what to do, for people
  Level quota = {};                // of the store, if an operator has chosen one
  Level disk = {};                 // the fuller one of log and snapshots; what zraft reserves counts as used
  Level memory = {};               // that the keys and small values of the store may take
  Resource next = Resource::none;  // the one that the smallest amount of new data would exhaust

  // The level of one resource.
  [[nodiscard]] constexpr Level level_of(Resource resource) const {
    if (resource == Resource::quota) return quota;
    if (resource == Resource::disk) return disk;
    return resource == Resource::memory ? memory : Level{};
  }
};

}  // namespace zraft::node
