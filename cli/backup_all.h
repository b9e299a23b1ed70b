// SPDX-License-Identifier: Apache-2.0
//
// `zraft backup DIR`: a backup of every group, once or regularly, and the removal of old ones. The name of a backup is
// GROUP-YYYYMMDDTHHMMSSZ.bak, with the time in UTC, so the names of a group sort by age.
#pragma once

#include "cli/commands.h"

namespace CLI {
class App;
}

namespace zraft::cli {

// Adds the command `backup` to the grammar. `group` is the directory if there are no files.
void add_backup(CLI::App& app, std::string& group, std::vector<std::string>& files, Backup& one, BackupAll& all,
                Archive& archive, BackupInspect& inspect);

// With `all.every`, returns only if the directory is missing at the start, or if stdout is closed or full. Signals then
// end this process with status 0.
[[nodiscard]] Outcome run_backup_all(const Command& command, const BackupAll& all);

}  // namespace zraft::cli
