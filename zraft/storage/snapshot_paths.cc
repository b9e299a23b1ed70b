// SPDX-License-Identifier: Apache-2.0
//
// See snapshot_paths.h.
#include "zraft/storage/snapshot_paths.h"

#include <algorithm>

#include "zraft/base/fields.h"
#include "zraft/storage/snapshot_format.h"

namespace zraft::storage {
namespace {

constexpr std::size_t inner_path_max = 2'048;

bool all_parts(BytesView path, bool (*is_valid)(BytesView)) {
  for (std::size_t slash = path.find('/'); slash != BytesView::npos; slash = path.find('/')) {
    if (!is_valid(path.substr(0, slash))) return false;
    path.remove_prefix(slash + 1);
  }
  return is_valid(path);
}

}  // namespace

bool is_inner_path(BytesView path) {
  if (path.ends_with('/')) path.remove_suffix(1);
  return path.size() <= inner_path_max && path.find('\0') == BytesView::npos &&
         all_parts(path, [](BytesView part) { return !part.empty() && part != "." && part != ".."; });
}

bool is_snapshot_path(BytesView path) {
  return path.size() <= inner_path_max && all_parts(path, is_snapshot_file_name);
}

Bytes encode_paths(const std::vector<std::string>& paths) { return encode_fields<OwnFields>(paths); }

Result<std::vector<std::string>> decode_paths(BytesView bytes) {
  std::vector<std::string> paths;
  if (decode_fields<OwnFields>(bytes, paths) && std::ranges::all_of(paths, is_inner_path)) return paths;
  return fail(Code::corrupt, std::string("the file ") + paths_file + " of the snapshot is invalid");
}

SnapshotPaths stored_paths(const SnapshotManifest& manifest) {
  SnapshotPaths stored;
  for (std::size_t at = 0; at < manifest.files.size(); ++at) stored.emplace(manifest.files[at].name, at);
  return stored;
}

Result<SnapshotPaths> original_paths(SnapshotPaths stored, BytesView listed) {
  const auto paths = decode_paths(listed);
  if (!paths) return fail(paths);
  SnapshotPaths original;
  stored.erase(paths_file);
  for (std::size_t number = 0; number < paths->size(); ++number) {
    const std::string& path = (*paths)[number];
    const auto file = stored.extract(renamed_file(number));
    if (file.empty() != path.ends_with('/')) {
      return fail(Code::corrupt, "no file of the snapshot matches `" + path + "`");
    }
    original.emplace(path, file.empty() ? std::nullopt : file.mapped());
  }
  original.merge(stored);
  return original;
}

}  // namespace zraft::storage
