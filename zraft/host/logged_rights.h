// SPDX-License-Identifier: Apache-2.0
//
// After a restart, a member applies its log only when a leader says what is committed. Until then its state is that of
// its snapshot, which may be older than the roles or the users. These functions read what the rest of its log has.
#pragma once

#include <optional>

#include "zraft/raft/core.h"
#include "zraft/roles/roles.h"

namespace zraft::host {

// For the group `_roles`: the newest roles among the unapplied entries.
[[nodiscard]] std::optional<roles::Roles> unapplied_roles(const raft::Core& core);

// For a store: the last unapplied entry that changes who may do what. 0: there is none. `is_on`: the applied state has
// etcd's authentication.
[[nodiscard]] raft::Index last_change_of_users(const raft::Core& core, bool is_on);

// True if this command of a store may take a right away from a client.
[[nodiscard]] bool may_restrict_users(BytesView command);

}  // namespace zraft::host
