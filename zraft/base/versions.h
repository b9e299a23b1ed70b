// SPDX-License-Identifier: Apache-2.0
//
// The versions of a group, and what each adds. A version defines the formats of entries, snapshots and messages, and
// the results of commands. All members use the version of their group. That version never falls. A log entry raises it
// once all members support the new one. Two hosts use the lower of their newest versions (docs/versions.md).
//
// A release adds at most one version. A version that a released build may have stored is never removed from this file.
#pragma once

#include <cstdint>

namespace zraft::versions {

// The version of a group whose log has no entry that sets a version.
constexpr std::uint16_t v3 = 3;

// Sessions belong to the client that opened them. A request can raise the group's version, or set the version with
// which a new member starts.
constexpr std::uint16_t v4 = 4;

// The store has revisions, a history and leases (kv/revisions.h). Clients can follow changes at any member.
constexpr std::uint16_t v5 = 5;

// The store has a quota, a retention limit, alarms, and etcd's users and roles. A lease with a negative id has keys of
// its own. A restore compacts the history, and a compaction keeps the newest changes for watches. Snapshots have parts:
// files that later snapshots can share. The membership has notes: data that a front end keeps about each member.
constexpr std::uint16_t v10 = 10;

// The quota and the retention can follow etcd's rules, and an alarm refuses a put in any branch of a transaction.
// Sessions can order their writes, and keep more answers. The group records a version of the user's program
// (Options::program_version). Clients can wait for a change of a member's status, and send several writes in one
// request. Raft messages can share a frame.
constexpr std::uint16_t v11 = 11;

// Version 12 adds:
// - Members report to their leader what they have applied, and for how long they will elect no other leader.
// - Session ids include a random offset, which changes when the group is recovered or created again.
// - A host answers the first writes of a request before the others are applied, and reports when it is busy.
// - The parity data that repairs a shared file (part) of a snapshot also covers the keys in that file.
// - The size limit of a result follows from the store's default quota.
// - If the stored results need much memory, sessions do not store the large result of a write that has changed
//   nothing, such as after a conflict.
// - Members forward requests, a write can open its session, and a query can renew a lease.
// - A state machine on disk stores a bookmark for zraft with each batch. The sessions may now be in a separate journal
//   instead of in that bookmark.
// - Replies have a Cause (details of an error), and hellos have an Origin (for whom the client speaks).
constexpr std::uint16_t v12 = 12;

// A request can make a node form or join a group by itself. Leases have checkpoints. A member checks the writes that it
// forwards against its own limits, and reports more details of its memory. A record can hold a batch of entries. If a
// session does not store a result because it is too large, the session records the size of that result.
constexpr std::uint16_t v13 = 13;

// Version 14 adds:
// - A node with an empty directory gets a new member in place of its lost one.
// - A member's note in the membership can store the id by which etcd clients know the member.
// - When the store refuses a write, the result names the limit.
// - A leader knows whether a client has requested its leadership. Rebalancing does not move such a leader.
constexpr std::uint16_t v14 = 14;

constexpr std::uint16_t newest = v14;

// True for the versions 6 to 9. Only builds between two releases have used them, each for a part of version 10.
constexpr bool is_unreleased(std::uint16_t version) { return v5 < version && version < v10; }

}  // namespace zraft::versions
