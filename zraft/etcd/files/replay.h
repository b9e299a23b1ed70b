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
// etcd's files name at most a minor version. If the version does not determine the outcome, and the request would
// change a key or a permission, the replay fails: either choice could lose an acknowledged write.
//
// The replay trusts only the permissions that etcd has stored. Releases differ in how they count and apply permission
// changes. So after the WAL has requested such a change, the outcome of each write is uncertain while authentication is
// on. The same holds for a permission of an unknown type, and for a permission that is granted again while the role has
// another permission with the same first key: etcd may keep the earlier grant too.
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
  // An upper bound for the bytes by which the replayed writes enlarge the store. An import holds all these bytes in
  // memory. If a put keeps the key's old value (`ignore_value`), that value is not counted.
  std::uint64_t growth = 0;
  bool may_have_logins = false;  // authentication is on, or the WAL has a request to enable it
  // True if the WAL has a request to change users or roles. Always false if replay() got no store.
  bool has_changed_rights = false;
};

// Applies the WAL's writes after the index `applied` to `store`, which may be null. `learners_max` is etcd's learner
// limit for the entries after `applied`.
// Errors: corrupt, unsupported, and those of the files and of the store.
[[nodiscard]] Result<Replayed> replay(const WalReader& wal, const Database& database, raft::Index applied,
                                      MembersAt members, std::size_t learners_max, machines::StoreImport* store);

}  // namespace zraft::etcd
