// SPDX-License-Identifier: Apache-2.0
//
// Turns the entries of etcd's WAL into commands of the store, and into changes of the members. The alarms may reject a
// request first. Then the store decides whether the request has an effect, as for a client.
#pragma once

#include <functional>

#include "zraft/etcd/files/database.h"
#include "zraft/etcd/files/wal_reader.h"
#include "zraft/kv/revisions.h"

namespace zraft::etcd {

// A list of members, and the index of the last entry that the list reflects.
struct MembersAt {
  MemberList list = {};
  raft::Index index = {};
};

struct Replayed {
  MemberList members = {};
  Guards guards = {};
};

using ApplyReplayed = std::function<Result<>(kv::RevisionCommand, const kv::Caller&)>;

// Calls `apply` for each write after the entry `applied` that the guards allow. Errors: corrupt, unsupported, and those
// of the files and of `apply`.
[[nodiscard]] Result<Replayed> replay(const WalReader& wal, const Database& database, raft::Index applied,
                                      MembersAt members, const ApplyReplayed& apply);

// Returns an upper bound for the bytes that the command adds to a store, not counting values that a put keeps.
[[nodiscard]] std::uint64_t growth_of(const kv::RevisionCommand& command);

}  // namespace zraft::etcd
