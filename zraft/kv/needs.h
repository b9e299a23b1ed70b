// SPDX-License-Identifier: Apache-2.0
//
// The rights that each message of the store requires of its caller. etcd's permissions (account_table.h) and zraft's
// roles (key_finder.h) are both checked against these requirements.
#pragma once

#include "zraft/kv/messages.h"
#include "zraft/kv/revisions.h"

namespace zraft::kv {

[[nodiscard]] Needs needs_of(const Command& command);
[[nodiscard]] Needs needs_of(const Query& query);
[[nodiscard]] Needs needs_of(const RevisionCommand& command);
// The result ignores two rules that depend on the state of the store. First, a user may read their own account. Second,
// a caller who lists leases needs access to the keys of those leases.
[[nodiscard]] Needs needs_of(const RevisionQuery& query);

}  // namespace zraft::kv
