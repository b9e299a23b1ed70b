// SPDX-License-Identifier: Apache-2.0
//
// Opens the files of etcd read-only. If this process owns the files, even their access times stay unchanged.
#pragma once

#include <string>
#include <vector>

#include "zraft/etcd/files/input.h"

namespace zraft::etcd {

// Opens the file with a shared lock, which keeps etcd from opening it while the result or a copy of the result exists.
// Errors: busy (etcd runs), not_found, io.
[[nodiscard]] Result<Input> open_read_only(const std::string& path);
// Like open_read_only(), but without a lock, so the file may change while it is read. Errors: not_found, io.
[[nodiscard]] Result<Input> open_beside_etcd(const std::string& path);

// Returns the sorted file names that end with `suffix`; an empty list if the folder does not exist. Errors: io.
[[nodiscard]] Result<std::vector<std::string>> names_in(const std::string& folder, const std::string& suffix);

}  // namespace zraft::etcd
