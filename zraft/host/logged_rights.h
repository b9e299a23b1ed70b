// SPDX-License-Identifier: Apache-2.0
//
// After a restart, a member applies its log only when a leader says what is committed. Until then its state is that of
// its snapshot, which may be older than the roles or the users. These functions read what the rest of its log has.
#pragma once

#include <functional>
#include <optional>

#include "zraft/raft/core.h"
#include "zraft/roles/roles.h"

namespace zraft::host {

void for_unapplied_commands(const raft::Core& core, const std::function<void(raft::Index, BytesView)>& take);

// For the group `_roles`: the newest roles among the unapplied entries.
[[nodiscard]] std::optional<roles::Roles> unapplied_roles(const raft::Core& core);

}  // namespace zraft::host
