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

// Each returns false if the item is invalid.
[[nodiscard]] bool take_auth_record(kv::Accounts& to, BytesView key, BytesView value);
[[nodiscard]] bool take_user_record(kv::Accounts& to, BytesView value);
[[nodiscard]] bool take_role_record(kv::Accounts& to, BytesView value);

[[nodiscard]] bolt::Buckets records_of(const kv::Accounts& accounts);

// Nothing: this entry of the WAL is about something else, or etcd has refused it for its form. etcd 3.4 has passwords
// there in clear, which this function hashes.
[[nodiscard]] std::optional<kv::ChangeAccounts> account_change_in(const etcdfiles::Request& request);

}  // namespace zraft::etcd
