// SPDX-License-Identifier: Apache-2.0
//
// A program may change its working directory while its node runs. So a path that zraft keeps for later is made absolute
// when zraft gets it. Otherwise a snapshot would be written to another place than the log that it replaces.
#pragma once

#include <filesystem>
#include <initializer_list>
#include <string>
#include <system_error>

namespace zraft::node {

// An empty path stays empty. If the working directory was deleted, the path stays as it is, and cannot be opened.
inline void make_absolute(std::initializer_list<std::string*> paths) {
  for (std::string* const path : paths) {
    std::error_code failed;
    const std::filesystem::path whole = std::filesystem::absolute(*path, failed);
    if (!failed && !path->empty()) *path = whole.string();
  }
}

}  // namespace zraft::node
