// SPDX-License-Identifier: Apache-2.0
//
// Turns the entries of etcd's WAL into commands of the store, and into changes of the members. The alarms may reject a
// request first. Then the store decides whether the request has an effect, as for a client.
//
// The WAL has requests and not their outcomes, and releases of etcd refuse different requests:
//
//   request                                                        carried out by           refused by
//   any write that a stored alarm forbids                          3.4 and 3.5, if another  later ones
//                                                                    alarm was disarmed
//   under the alarm NOSPACE, a put in a nested transaction         the first of 3.4 to 3.7  later ones
//   a transaction whose user lacks a right only for a nested       up to 3.4.43, 3.5.29     later ones
//     transaction, or for the lease or `prev_kv` of a put            and 3.6.10
//   under the alarm NOSPACE, a deletion or a change of users and   the first of 3.4, 3.5    later ones
//     roles without the right
//   a revocation by root, whose rights have just changed           later ones               the first of 3.4, 3.5
//   a permission for a range without keys                          the first of 3.4, 3.5    later ones
//   a transaction in which a user names a range without keys       any, or none: the order of the permissions decides
//
// etcd's files name at most a minor version. If that leaves a doubt, and the request would change a key or a right, the
// replay fails: either choice could lose an acknowledged write.
//
// The replay trusts only the rights that etcd has stored. Releases count and apply changes of rights in their own ways,
// so after a request for such a change in the WAL, each write is in doubt while authentication is on. So is a
// permission of an unknown type, and one that is granted again beside another with the same first key: etcd may keep
// the earlier one too.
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
  // An upper bound for the bytes that the writes add, without values that a put keeps. An import holds all in memory.
  std::uint64_t growth = 0;
  bool may_have_logins = false;     // authentication is on, or a request has asked for that
  bool has_changed_rights = false;  // a request has asked for that; known only with a store
};

// Applies the writes after the entry `applied` to `store`, which may be null. `learners_max`: etcd's limit, for the
// entries that the database lacks. Errors: corrupt, unsupported, and those of the files and of the store.
[[nodiscard]] Result<Replayed> replay(const WalReader& wal, const Database& database, raft::Index applied,
                                      MembersAt members, std::size_t learners_max, machines::StoreImport* store);

}  // namespace zraft::etcd
