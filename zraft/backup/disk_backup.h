// SPDX-License-Identifier: Apache-2.0
//
// A backup of the copy of a stopped node. Does the work of a start in this process: restores the snapshot, and applies
// the whole log. Then it writes a snapshot, and packs that into the file.
#pragma once

#include <memory>

#include "zraft/backup/backup_file.h"
#include "zraft/directories/recover.h"
#include "zraft/node/state_machine.h"

namespace zraft::backup {

// Blocks. `state` is new. `scratch`: an empty directory. Errors: see take_backup_of_disk().
[[nodiscard]] Result<> back_up_copy(const directories::StoppedHost& host, const directories::GroupCopy& copy,
                                    std::unique_ptr<node::StateMachine> state, storage::Files& scratch,
                                    BackupWriter& writer);

}  // namespace zraft::backup
