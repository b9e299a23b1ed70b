// SPDX-License-Identifier: Apache-2.0
//
// See replay_saver.h.
#include "zraft/snapshots/replay_saver.h"

namespace zraft::snapshots {

Result<> ReplaySaver::after_batch(std::uint64_t bytes) {
  node::LargeState* const store = machine_.large_state();
  if (store == nullptr) return {};
  if (auto chore = store->take_chore()) chore();
  unsaved_bytes_ += bytes;
  const node::SnapshotNeeds needs = store->needs();
  if (unsaved_bytes_ + needs.unlogged_bytes < needs.snapshot_after.value_or(UINT64_MAX)) return {};
  unsaved_bytes_ = 0;
  return save(machine_.snapshot());
}

Result<std::optional<storage::SnapshotManifest>> ReplaySaver::finish() {
  Result<> saved = save(machine_.snapshot());
  // A running group tolerates failed snapshots of an in-memory state machine, so a restore must tolerate them too.
  if (!saved && !machine_.can_sync() && machine_.large_state() == nullptr) return std::nullopt;
  if (saved) saved = storage::remove_snapshot(files_, directory_, first_);
  if (!saved) return fail(saved);
  return newest_;
}

// Writes a snapshot. Files that it shares with the previous snapshot are not verified again, because they were verified
// a moment ago, when they were written.
Result<> ReplaySaver::save(Result<node::SnapshotTask> task) {
  if (!task) return fail(task);
  raft::SnapshotMeta meta = newest_.meta;
  meta.last.index = next(meta.last.index);
  const auto careful = [&task](node::SnapshotWriter& to) { return node::guarded([&] { return (*task)(to); }); };
  auto written = storage::write_snapshot(files_, directory_, newest_.group, newest_.backend, meta, careful,
                                         is_cancelled_, newest_, {.verified_bytes = 0});
  if (!written) return fail(written);
  const raft::Position former = std::exchange(newest_, std::move(*written)).meta.last;
  return former == first_ ? Result<>() : storage::remove_snapshot(files_, directory_, former);
}

}  // namespace zraft::snapshots
