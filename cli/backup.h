// SPDX-License-Identifier: Apache-2.0
//
// `zraft backup`, `zraft backup inspect` and `zraft restore`: calls of the library zraft/backup.
#pragma once

#include "cli/commands.h"

namespace zraft::cli {

// The outcome of a command that has failed while it read a backup.
[[nodiscard]] Outcome failed_to_read(const Command& command, const Error& error);

// Restores a backup to a state machine in this process. Returns false if zraft does not contain its state machine.
[[nodiscard]] Result<bool> restore_for_trial(const std::string& file, const std::string& backend);

[[nodiscard]] Outcome run_backup(const Command& command, const Backup& backup);
[[nodiscard]] Outcome run_backup_inspect(const Command& command, const BackupInspect& inspect);
[[nodiscard]] Outcome run_restore(const Command& command, const Restore& restore);

}  // namespace zraft::cli
