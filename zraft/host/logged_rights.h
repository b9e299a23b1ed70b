// SPDX-License-Identifier: Apache-2.0
//
// After a restart, a member applies its log only when a leader reports what is committed. Until then it has the state
// of its snapshot, which may miss later changes of the roles or users. These functions read the unapplied entries.
#pragma once

#include <functional>
#include <optional>

#include "zraft/raft/core.h"
#include "zraft/roles/roles.h"

namespace zraft::host {

void for_unapplied_commands(const raft::Core& core, const std::function<void(raft::Index, BytesView)>& take);

// Returns the newest access roles in the entries that are not applied yet. `core` is a member of the group `_roles`.
[[nodiscard]] std::optional<roles::Roles> unapplied_roles(const raft::Core& core);

}  // namespace zraft::host
