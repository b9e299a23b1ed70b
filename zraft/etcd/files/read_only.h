// SPDX-License-Identifier: Apache-2.0
//
// Opens the files of etcd read-only. If this process owns the files, even their access times stay unchanged.
#pragma once

#include <string>
#include <vector>

#include "zraft/etcd/files/input.h"

namespace zraft::etcd {

// A lock keeps etcd from opening the file while the result or a copy exists. Errors: busy (etcd runs), not_found, io.
[[nodiscard]] Result<Input> open_read_only(const std::string& path);
// The same without a lock, so the file may change while it is read. Errors: not_found, io.
[[nodiscard]] Result<Input> open_beside_etcd(const std::string& path);

// The names that end with `suffix`, sorted. None if the folder does not exist. Errors: io.
[[nodiscard]] Result<std::vector<std::string>> names_in(const std::string& folder, const std::string& suffix);

}  // namespace zraft::etcd
