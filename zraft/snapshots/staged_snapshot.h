// SPDX-License-Identifier: Apache-2.0
//
// A staged snapshot is one that a node has written before it has the member that will use it. The member adopts it as
// an interrupted fetch, and so fetches only the parts that differ from the snapshot of its source:
//
//   snapshots/staged-<group>/part-<index>-<term>/   --the member starts-->   snapshots/<its log>/part-<index>-<term>/
//
// The staged files are not trusted: the fetch verifies each chunk against the source's manifest, and makes it durable
// (storage::IncomingSnapshot). The host removes staged snapshots when it starts. All functions block.
#pragma once

#include <algorithm>
#include <string>

#include "zraft/snapshots/peer_snapshots.h"
#include "zraft/storage/directory.h"
#include "zraft/storage/snapshot_files.h"

namespace zraft::snapshots {

[[nodiscard]] inline std::string staged_directory_of(const std::string& group) {
  return storage::join(snapshots_directory, "staged-" + group);
}

[[nodiscard]] inline bool is_staged_directory(const std::string& path) {
  return path.starts_with(staged_directory_of(""));
}

// Removes the staged snapshot in `directory`, which is a snapshot written before its member exists. Removes the
// directory too, unless it has other entries. Does nothing if `directory` is a symbolic link, is not a directory, or
// has no staged snapshot. Errors: io.
[[nodiscard]] inline Result<> remove_staged(storage::Files& files, const std::string& directory) {
  const auto type = files.type_of(directory);
  if (!type) return fail(type);
  if (!type->is_real_directory()) return {};
  const auto names = files.list(directory);
  if (!names) return fail(names);
  if (std::ranges::none_of(*names, storage::is_partial_name)) return {};
  return storage::remove_own(files, directory, storage::is_partial_name);
}

// Returns the folder that holds the files and the manifest of the staged snapshot that ends at `last`.
[[nodiscard]] inline std::string staged_folder_of(const std::string& group, raft::Position last) {
  return storage::join(staged_directory_of(group), storage::snapshot_name(storage::partial_prefix, last));
}

// Moves the group's staged snapshot, if there is one, to `directory`, and sets its group id to `id`.
// Requires: `directory` does not exist. Errors: io, no_space.
[[nodiscard]] inline Result<> adopt_staged(storage::Files& files, const std::string& group, raft::GroupId id,
                                           const std::string& directory) {
  Result<storage::FoundSnapshots> found = storage::look_for_snapshots(files, staged_directory_of(group));
  if (!found) return fail(found);
  if (!found->partial) return {};
  storage::SnapshotManifest& manifest = *found->partial;
  manifest.group = id;
  const std::string folder = staged_folder_of(group, manifest.meta.last);
  Result<> done = files.remove(storage::join(folder, storage::manifest_name));
  if (done) done = storage::write_manifest(files, folder, manifest);
  if (done) done = files.rename(staged_directory_of(group), directory);
  return done ? files.sync_directory(snapshots_directory) : done;
}

}  // namespace zraft::snapshots
