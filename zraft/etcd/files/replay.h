// SPDX-License-Identifier: Apache-2.0
//
// Turns the entries of etcd's WAL into commands of the store, and into changes of the members. Whether a request has an
// effect is decided when it is applied: by the store, as for a client, and before that by the alarms.
#pragma once

#include <functional>

#include "zraft/etcd/files/database.h"
#include "zraft/etcd/files/wal_reader.h"
#include "zraft/kv/revisions.h"

namespace zraft::etcd {

// Members, and the last entry that they contain.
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

// At least what the command adds to a store, besides values that it keeps.
[[nodiscard]] std::uint64_t growth_of(const kv::RevisionCommand& command);

}  // namespace zraft::etcd
