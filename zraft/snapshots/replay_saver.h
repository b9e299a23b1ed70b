// SPDX-License-Identifier: Apache-2.0
//
// Writes the snapshots of a state machine that applies entries outside a member, as in a restore from an archive
// (session/replay.h). The new snapshots are numbered with the indexes that follow the first snapshot, which no log
// uses. All calls block, and may throw if the state machine throws.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "zraft/node/machine.h"
#include "zraft/storage/snapshot_store.h"

namespace zraft::snapshots {

class ReplaySaver {
 public:
  // `first` is the snapshot in `directory` that the machine begins with. Requires: the references outlive this object.
  ReplaySaver(storage::Files& files, std::string directory, storage::SnapshotManifest first, node::Machine& machine,
              storage::Cancelled is_cancelled = nullptr)
      : files_(files),
        directory_(std::move(directory)),
        first_(first.meta.last),
        newest_(std::move(first)),
        machine_(machine),
        is_cancelled_(std::move(is_cancelled)) {}

  // Call after each batch of entries, with their size. A store keeps large values in memory until a snapshot holds
  // them, so this writes a snapshot when the store requests one. Errors: those of storage::write_snapshot().
  [[nodiscard]] Result<> after_batch(std::uint64_t bytes);
  // Returns a snapshot of the current state, which is then the only one in the directory. Returns nullopt, and keeps
  // the first snapshot, if an in-memory state machine does not support snapshots or fails to write one.
  [[nodiscard]] Result<std::optional<storage::SnapshotManifest>> finish();

 private:
  [[nodiscard]] Result<> save(Result<node::SnapshotTask> task);

  storage::Files& files_;
  const std::string directory_;
  const raft::Position first_;
  storage::SnapshotManifest newest_;
  node::Machine& machine_;
  const storage::Cancelled is_cancelled_;
  std::uint64_t unsaved_bytes_ = 0;
};

}  // namespace zraft::snapshots
