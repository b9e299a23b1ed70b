// SPDX-License-Identifier: Apache-2.0
//
// Users and roles in the files of etcd. Its database has them in three buckets:
//
//   bucket      key            value
//   auth        authEnabled    one byte
//               authRevision   u64
//   authUsers   the name       User (files.proto)
//   authRoles   the name       Role
#pragma once

#include <optional>

#include "zraft/etcd/files/bolt_file.h"
#include "zraft/etcd/messages/files.pb.h"
#include "zraft/kv/accounts.h"

namespace zraft::etcd {

// These three functions each add one item of etcd's buckets `auth`, `authUsers` or `authRoles` to `to`. They return
// false if the item is invalid.
[[nodiscard]] bool take_auth_record(kv::Accounts& to, BytesView key, BytesView value);
[[nodiscard]] bool take_user_record(kv::Accounts& to, BytesView value);
[[nodiscard]] bool take_role_record(kv::Accounts& to, BytesView value);

[[nodiscard]] bolt::Buckets records_of(const kv::Accounts& accounts);

// Returns the change of accounts in a WAL request, or nothing if the request is of another kind or etcd refused it as
// malformed. etcd 3.4 logs passwords in clear text; this function hashes them.
[[nodiscard]] std::optional<kv::ChangeAccounts> account_change_in(const etcdfiles::Request& request);

}  // namespace zraft::etcd
