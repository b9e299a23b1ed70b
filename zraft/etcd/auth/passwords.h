// SPDX-License-Identifier: Apache-2.0
//
// Hashes passwords with bcrypt, in the format that etcd stores. Each call takes tens of milliseconds, so it must run on
// a worker (hash_queue.h), never on an event loop.
#pragma once

#include <cstddef>

#include "zraft/base/bytes.h"
#include "zraft/base/result.h"

namespace zraft::etcd {

constexpr std::size_t password_bytes_max = 72;  // bcrypt ignores further bytes
constexpr std::size_t bcrypt_cost_min = 4;
constexpr std::size_t bcrypt_cost_max = 31;

// Errors: bad_request (a zero byte in the password, or an invalid cost).
[[nodiscard]] Result<Bytes> hash_password(BytesView password, std::size_t cost);
[[nodiscard]] bool is_password_of(BytesView password, BytesView hash);

}  // namespace zraft::etcd
