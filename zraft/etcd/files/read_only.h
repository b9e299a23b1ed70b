// SPDX-License-Identifier: Apache-2.0
//
// Opens the files of etcd. Nothing changes them, and for their owner not even their times of access.
#pragma once

#include <string>
#include <vector>

#include "zraft/etcd/files/input.h"

namespace zraft::etcd {

// etcd cannot open its database while a copy of the result exists. Errors: busy (etcd has it open), not_found, io.
[[nodiscard]] Result<Input> open_read_only(const std::string& path);

// The names that end with `suffix`, sorted. None if the folder does not exist. Errors: io.
[[nodiscard]] Result<std::vector<std::string>> names_in(const std::string& folder, const std::string& suffix);

}  // namespace zraft::etcd
