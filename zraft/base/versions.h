// SPDX-License-Identifier: Apache-2.0
//
// The versions of a group, and what each adds. A version names the formats of entries, snapshots and messages, and the
// results of commands. All members use the version of their group, which only rises, by an entry of its own, when all
// support the later one. Two hosts speak the lower of their newest versions (docs/versions.md).
//
// A release adds at most one version. A version stays here as long as a released build can have stored it: for ever.
#pragma once

#include <cstdint>

namespace zraft::versions {

// Of a group without an entry that names a version.
constexpr std::uint16_t v3 = 3;

// Sessions belong to the client that opened them. Requests can raise the version, and can name it for a new member.
constexpr std::uint16_t v4 = 4;

// The store has revisions, a history and leases (kv/revisions.h). Clients can follow changes at any member.
constexpr std::uint16_t v5 = 5;

// The store has a quota and a retention, alarms and accounts. A lease with a negative id has keys of its own. A restore
// compacts the history, and a compaction spares changes for watches. Snapshots have parts. The membership has notes.
constexpr std::uint16_t v10 = 10;

// The quota and the retention can follow etcd's rules, and an alarm refuses a put in any branch of a transaction.
// Sessions can order their writes, and keep more answers. The group has the version of its program. Clients can wait
// for a change of a member's status, and send several writes in one request. Raft messages can share a frame.
constexpr std::uint16_t v11 = 11;

// Members tell their leader what they have applied, and for how long they elect no other. Ids of sessions have an
// offset for each life of the group. A host answers the first writes of a request early, and says when it is busy.
// The parity of a snapshot's part covers its keys too. The default quota limits results. Sessions keep no large
// conflicts. Members forward requests, a write can open its session, and a query can renew a lease.
// Bookmarks may leave sessions to a journal. Replies have a cause, and hellos an origin.
constexpr std::uint16_t v12 = 12;

// A node can be asked to form or join a group by itself. Leases have checkpoints. A member admits the writes that it
// forwards, and tells more of its memory. A record can hold a batch of entries. A session counts the results
// that it does not keep.
constexpr std::uint16_t v13 = 13;

// A node with an empty directory gets a new member in the place of its lost one. The note of a member can keep the id
// by which clients of etcd know it. The result of a write that the store refuses names the limit. A member
// learns whether a client has chosen it as the leader, so the nodes may balance the others.
constexpr std::uint16_t v14 = 14;

constexpr std::uint16_t newest = v14;

// Only builds between two releases have used these numbers, each for a part of version 10.
constexpr bool is_unreleased(std::uint16_t version) { return v5 < version && version < v10; }

}  // namespace zraft::versions
