// SPDX-License-Identifier: Apache-2.0
//
// The output of the commands for backups: tables and sentences for people, JSON for programs.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "zraft/backup/backup.h"

namespace zraft::cli {

// Follows the name of a backup that is unconfirmed.
constexpr const char* unconfirmed_text =
    " has all that one disk had: it may lack acknowledged writes, and have some that were never acknowledged";

// `is_restored`: whether the backup was also restored for trial. False: its state machine is not a part of zraft.
[[nodiscard]] std::string backup_text(const backup::Backup& backup, std::optional<bool> is_restored = {});
// The first column names the files, if there are several.
[[nodiscard]] std::string backup_table(const std::vector<backup::Backup>& backups);
[[nodiscard]] std::string backup_json(const backup::Backup& backup, std::optional<bool> is_restored = {});
[[nodiscard]] std::string restoration_text(const backup::Restoration& restoration);
[[nodiscard]] std::string restoration_json(const backup::Restoration& restoration);

}  // namespace zraft::cli
