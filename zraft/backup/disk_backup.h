// SPDX-License-Identifier: Apache-2.0
//
// Backs up one member from the files of a stopped node. Does in this process what a start would do: restores the
// snapshot, and applies the whole log. Then it writes a snapshot, and packs that into the backup file.
#pragma once

#include <memory>

#include "zraft/backup/backup_file.h"
#include "zraft/directories/recover.h"
#include "zraft/node/state_machine.h"

namespace zraft::backup {

// Writes the backup of the member `copy` to `writer`. Blocks. Requires: `state` is a new state machine, and `scratch`
// an empty directory. Errors: see take_backup_of_disk().
[[nodiscard]] Result<> back_up_copy(const directories::StoppedHost& host, const directories::GroupCopy& copy,
                                    std::unique_ptr<node::StateMachine> state, storage::Files& scratch,
                                    BackupWriter& writer);

}  // namespace zraft::backup
