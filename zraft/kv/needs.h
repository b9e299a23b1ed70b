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
// Omits two rules that depend on the state of the store: a user may read their own account, and listing leases requires
// access to the keys of the leases.
[[nodiscard]] Needs needs_of(const RevisionQuery& query);

}  // namespace zraft::kv
