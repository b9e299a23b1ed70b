// SPDX-License-Identifier: Apache-2.0
//
// The status of a member of a group, for `zraft status` and Client::status.
#pragma once

#include <algorithm>
#include <array>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "zraft/node/condition.h"
#include "zraft/raft/membership.h"
#include "zraft/raft/numbers.h"

namespace zraft::net {

// Progress of a snapshot transfer. All values are 0 if there is none.
struct SnapshotProgress {
  raft::Index index;        // last log entry that the snapshot covers
  std::uint64_t bytes = 0;  // received
  std::uint64_t bytes_total = 0;       // size of the snapshot
  std::uint64_t bytes_per_second = 0;  // in the last few seconds
  friend bool operator==(const SnapshotProgress&, const SnapshotProgress&) = default;
};

// The state of another member, as the leader knows it.
struct FollowerStatus {
  raft::NodeId id;              // of the member
  raft::Index match;            // the member has all entries up to this index on disk
  bool is_replicating = false;  // false: the leader is still searching for the last entry that both logs share
  std::uint32_t heard_ms = 0;   // time since its last message, in milliseconds
  bool needs_snapshot = false;  // the leader's log no longer has the entries that the member needs
  SnapshotProgress sending;     // from the leader's host to this member
};

// A change of the leader, as this member saw it.
struct LeaderChange {
  raft::Term term;           // of the leader
  std::string leader;        // "name@host:port"; empty: the leader of this term has stepped down
  std::uint64_t ago_ms = 0;  // time since the change, in milliseconds
  std::string why;           // for people; empty: this member does not know
};

// A connection to the node of another member.
struct Contact {
  raft::NodeId id;             // of the member
  std::uint64_t since_ms = 0;  // time since it was opened, in milliseconds
};

struct SessionStatus {
  std::uint64_t id = 0;          // of the session
  std::uint64_t timeout_ms = 0;  // the session ends after this time without contact, in milliseconds
};

// The values of PeerStatus::state. `zraft status --help` explains them.
enum class MemberRole : std::uint8_t {
  leader,
  follower,
  learner,
  candidate,
  incomplete,
  loading,
  stopped,
  damaged,
  removed,
  forming,   // the node has no member of the group yet, and waits for the others
  founding,  // the same, and it is about to found the group
};

// Returns the name of a role, for example "leader".
[[nodiscard]] constexpr const char* name_of(MemberRole role) {
  constexpr std::array names{"leader",  "follower", "learner", "candidate", "incomplete", "loading",
                             "stopped", "damaged",  "removed", "forming",   "founding"};
  return names[static_cast<std::size_t>(role)];
}

// The status of a member, as it reports it itself.
struct PeerStatus {
  std::string group;       // name of its group
  raft::GroupId group_id;  // of its group
  std::string backend;     // name of the state machine
  std::string peer;        // "name@host:port"
  raft::NodeId self;       // id of the member
  std::string role;        // the name of `state`
  std::string leader;  // "name@host:port"; empty: unknown
  raft::Term term;     // current term
  raft::Index first;                 // first entry in memory
  raft::Index last;                  // last entry
  raft::Index durable;               // last entry on this member's disk
  raft::Index commit;                // last entry that this member knows to be committed
  raft::Index applied;               // last entry applied to the state machine
  std::uint64_t log_bytes = 0;       // size of the entries in memory
  raft::Index snapshot;              // last entry that the newest snapshot covers; 0: no snapshot
  std::uint64_t snapshot_bytes = 0;  // size of its files
  bool is_saving = false;            // a snapshot is being written
  SnapshotProgress fetching;         // a snapshot from another member
  raft::Membership membership;       // the newest one in the log
  raft::Index membership_index;           // log index of the membership
  std::vector<FollowerStatus> followers;  // only reported by a leader
  std::string problem;                    // reason why the member is stopped or damaged
  std::uint64_t sessions = 0;             // open sessions; only reported by a leader, with a short delay
  std::uint64_t watches = 0;              // current watches; only reported by a leader
  std::uint64_t log_syncs = 0;            // durable writes to the log of this host since its start
  std::uint64_t log_sync_us = 0;          // their total duration, in microseconds
  // The version of the group, and the latest that this host supports (docs/versions.md). 0: unknown.
  std::uint16_t version = 0;
  std::uint16_t version_newest = 0;
  std::string etcd_address;  // where this host serves the API of etcd, "host:port"; empty: nowhere
  // The store of the backend `memory`, in bytes (docs/capacity.md). 0: another backend, or a host before version 10.
  std::uint64_t data_bytes = 0;
  std::uint64_t history_bytes = 0;
  std::uint64_t quota_bytes = 0;  // 0: none
  // Only reported if the request names the group.
  std::vector<LeaderChange> leader_changes;   // oldest first
  std::vector<SessionStatus> first_sessions;  // of a leader: up to 100 open sessions
  std::vector<Contact> contacts = {};         // with the nodes that answer; empty before version 10
  // The version of the program that the group has reached, and the latest that this host supports.
  std::uint32_t program_version = 0;
  std::uint32_t program_version_newest = 0;
  bool has_revisions = false;  // the state machine can serve clients of etcd
  // These since version 13.
  raft::Term last_term = {};        // of the last entry
  bool serves_only_peers = false;   // its node refuses the commands of `zraft`, as with etcd's flags
  bool is_being_destroyed = false;  // its node is about to delete it
  bool has_alarm = false;           // of etcd, with which the store refuses writes
  std::uint64_t memory_needed = 0;  // with so many bytes, a node holds the stores of this one well; 0: unknown
  std::vector<raft::NodeId> too_small = {};  // of a leader: the members whose nodes have too little memory
  // These since version 14.
  bool has_had_leader = false;  // since the member has started
  // Of a node that forms: the words of the command that adds it, if that is what it waits for.
  std::vector<std::string> addition = {};
  // Empty: a later release has sent a role that this one does not know, or a program has set only `role`.
  std::optional<MemberRole> state = {};
  bool has_different_data = false;  // than its leader; `problem` says more
  // Before version 14, it is inferred from the other fields, and lacks the levels of disk and memory.
  node::Condition condition = {};
  bool lacks_reserve = false;  // its node cannot keep memory free for all of the chosen quota (docs/capacity.md)

  // Sets `state` and `role`.
  void set_state(MemberRole value) {
    state = value;
    role = name_of(value);
  }
  // True if the member's own log does not list it. The group may count a new member as a voter before that.
  [[nodiscard]] bool is_unlisted() const { return !membership.members.empty() && membership.find(self) == nullptr; }
  // True if the member is new, and its own log does not yet show it as the voter or learner that it is meant to be.
  [[nodiscard]] bool is_joining() const {
    const auto is_in = [this](const std::vector<raft::NodeId>& ids) { return std::ranges::count(ids, self) != 0; };
    return is_unlisted() || is_in(membership.promoting) ||
           (membership.is_joint() && is_in(membership.voters) && !is_in(membership.outgoing));
  }
  // True if the member has one of these roles.
  [[nodiscard]] bool is(std::same_as<MemberRole> auto... roles) const {
    return state ? ((*state == roles) || ...) : ((role == name_of(roles)) || ...);
  }
};

}  // namespace zraft::net
