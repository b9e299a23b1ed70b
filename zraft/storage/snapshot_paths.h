// SPDX-License-Identifier: Apache-2.0
//
// Folders in a snapshot. On disk and on the wire, all files of a snapshot are in one directory, and have short names.
// A file with another path is stored as "zraft.file-<n>". The file `zraft.paths` lists these paths in the order of n:
// u32 number, then each as bytes. A path that ends with "/" is an empty folder, and has no file.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "zraft/base/bytes.h"
#include "zraft/base/result.h"
#include "zraft/storage/snapshot_format.h"

namespace zraft::storage {

constexpr const char* paths_file = "zraft.paths";
constexpr BytesView renamed_prefix = "zraft.file-";

[[nodiscard]] inline std::string renamed_file(std::size_t number) {
  return std::string(renamed_prefix) + std::to_string(number);
}

// True if the path is relative, and stays inside its directory.
[[nodiscard]] bool is_inner_path(BytesView path);
// True for the name of a snapshot file, which folders with such names may precede.
[[nodiscard]] bool is_snapshot_path(BytesView path);

[[nodiscard]] Bytes encode_paths(const std::vector<std::string>& paths);
// Accepts any input. Errors: corrupt.
[[nodiscard]] Result<std::vector<std::string>> decode_paths(BytesView bytes);

// By the path that the state machine has used: the position of the file in the manifest. Empty: it is an empty folder.
using SnapshotPaths = std::map<std::string, std::optional<std::size_t>>;
// The files under the names that they have in the manifest.
[[nodiscard]] SnapshotPaths stored_paths(const SnapshotManifest& manifest);
// Gives the files their paths back. `listed`: the content of `paths_file`. Errors: corrupt.
[[nodiscard]] Result<SnapshotPaths> original_paths(SnapshotPaths stored, BytesView listed);

}  // namespace zraft::storage
