// SPDX-License-Identifier: Apache-2.0
//
// Supports folders in a snapshot. On disk and on the wire, all files of a snapshot are in one directory, and have short
// names. A file whose path is not such a name is stored as "zraft.file-<n>". The file `zraft.paths` lists these paths
// in the order of n: a u32 count, then each path as `bytes`. A path that ends with "/" is an empty folder, and has no
// file.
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
// True if each component of the path is a valid name for a snapshot file, and the path is not too long.
[[nodiscard]] bool is_snapshot_path(BytesView path);

[[nodiscard]] Bytes encode_paths(const std::vector<std::string>& paths);
// Decodes the file `zraft.paths`; the bytes need not be valid. Errors: corrupt.
[[nodiscard]] Result<std::vector<std::string>> decode_paths(BytesView bytes);

// Maps each path that the state machine has used to the position of its file in the manifest, or to nullopt for an
// empty folder.
using SnapshotPaths = std::map<std::string, std::optional<std::size_t>>;
// Maps the name under which each file of the snapshot is stored to the file's position in the manifest.
[[nodiscard]] SnapshotPaths stored_paths(const SnapshotManifest& manifest);
// Some files of a snapshot are stored under generated names. Replaces these names in `stored` with the paths that the
// state machine has used. `listed` is the content of `paths_file`, which lists those paths. Errors: corrupt.
[[nodiscard]] Result<SnapshotPaths> original_paths(SnapshotPaths stored, BytesView listed);

}  // namespace zraft::storage
