// SPDX-License-Identifier: Apache-2.0
//
// Copies a snapshot to a group with another id. Snapshot files are never changed, so hard links are enough if the file
// system supports them. Only the manifest is new.
#include <utility>

#include "zraft/storage/directory.h"
#include "zraft/storage/snapshot_files.h"
#include "zraft/storage/snapshot_store.h"

namespace zraft::storage {
namespace {

// Creates the copy under a temporary name.
Result<> fill(Files& files, const std::string& from, const std::string& to, const SnapshotManifest& manifest) {
  if (auto made = files.make_directory(to); !made) return made;
  for (const SnapshotFile& file : manifest.files) {
    const std::string old_name = join(from, file.name);
    const std::string new_name = join(to, file.name);
    // Not every file system supports links. If the link failed for another reason, the copy fails too and reports it.
    if (files.link(old_name, new_name)) continue;
    if (auto copied = copy_file_of_snapshot(files, old_name, new_name, file); !copied) return copied;
  }
  if (auto written = write_manifest(files, to, manifest); !written) return written;
  if (auto synced = files.sync_directory(to); !synced) return synced;
  auto again = read_manifest(files, to, manifest.meta.last);
  if (!again) return fail(again);
  if (*again != manifest) return fail(Code::corrupt, to + ": the manifest on disk differs from the one written");
  return verify_files(files, to, manifest, nullptr);
}

}  // namespace

Result<> copy_snapshot(Files& files, const std::string& from, SnapshotManifest manifest, const std::string& to,
                       raft::GroupId new_group) {
  const raft::Position position = manifest.meta.last;
  manifest.group = new_group;
  if (auto made = files.make_directory(to); !made) return made;
  const std::string path = join(to, snapshot_name(temporary_prefix, position));
  if (auto removed = remove_tree(files, path); !removed) return removed;
  auto done = fill(files, join(from, snapshot_name(complete_prefix, position)), path, manifest);
  if (done) done = give_name(files, to, path, position);
  if (!done) (void)remove_tree(files, path);
  return done;
}

}  // namespace zraft::storage
