// SPDX-License-Identifier: Apache-2.0
//
// The state with which a new group begins: that of a backup, or of an import (import.h).
#pragma once

#include <memory>
#include <vector>

#include "zraft/backup/backup.h"
#include "zraft/net/wire.h"
#include "zraft/snapshots/snapshot_sender.h"

namespace zraft::backup {

struct RestoreSource {
  Backup summary;
  storage::SnapshotManifest manifest;                      // the new group's log begins after meta.last.index
  std::vector<std::shared_ptr<node::SendableFile>> files;  // in the order of the manifest
};

// Returns the index after which the log of a new group begins. `last`: the highest index that the former group is known
// to have had. `now`: microseconds since 1970.
[[nodiscard]] raft::Index beginning_after(raft::Index last, std::uint64_t now);

// Returns the source as a snapshot with the id and membership of the new group.
[[nodiscard]] inline std::shared_ptr<snapshots::SharedSnapshot> snapshot_for(const net::RestorePeer& first,
                                                                             const RestoreSource& source) {
  storage::SnapshotManifest manifest = source.manifest;
  manifest.group = first.group_id;
  manifest.meta.membership = first.membership;
  manifest.meta.membership_index = manifest.meta.last.index;
  return std::make_shared<snapshots::SharedSnapshot>(snapshots::SharedSnapshot{
      .manifest = storage::encode(manifest), .parsed = manifest, .files = source.files, .pin = nullptr});
}

}  // namespace zraft::backup
