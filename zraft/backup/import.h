// SPDX-License-Identifier: Apache-2.0
//
// Begins a group with a state that this process has built from the data of another system. Unlike the restore of a
// backup, this skips no indexes, so the revisions and the history of a store stay. All functions block.
#pragma once

#include <cstdint>
#include <string>

#include "zraft/backup/restore_source.h"
#include "zraft/backup/snapshot_upload.h"

namespace zraft::backup {

// The initial state of a state machine. The group that starts from it has the newest version and no sessions.
struct ImportedState {
  std::string backend;
  raft::Index index;  // the log index at which the state is placed; the cluster time at that index is 0
  raft::Term term = {1};
  // Both tasks must write the same files, sorted by name. `write` runs first, to compute the checksums, and
  // `write_again` runs while the files are sent. So the files are never stored in memory or on disk.
  node::SnapshotTask write;
  node::SnapshotTask write_again;
};

// Returns a source that streams the state. Its files can be read only once, in order. Errors: those of the task; io.
[[nodiscard]] Result<RestoreSource> source_of(ImportedState state);

// Writes the state to disk as the group's staged snapshot, replacing any earlier one. A member that starts later adopts
// that snapshot (snapshots/staged_snapshot.h). Uses only `state.write`. `directory` is the host's snapshot_dir.
// After the adoption, the result's parts (files that later snapshots can share) are no longer readable, but its other
// files are. The adopting member does not fetch the parts.
// Errors: those of `state.write`; no_space, io. After an error, no files remain.
[[nodiscard]] Result<RestoreSource> stage(ImportedState state, const std::string& directory, const std::string& group);
// Removes the group's staged snapshot. Does nothing if there is none, for example because a member has adopted it.
void remove_staged(const std::string& directory, const std::string& group);

// Returns the default quota for a new store, from a host's reply to CheckPeer. Returns 0 if the host has no quota, or
// does not report it.
[[nodiscard]] std::uint64_t quota_in(const net::Reply& reply);

// Asks the peers for their default quota for a new store. Returns the smallest, or 0 if no peer reports one. Errors:
// too_large (that quota is below `store_memory`, the memory that the imported store needs); bad_request.
[[nodiscard]] Result<std::uint64_t> quota_for_import(const RestoreOptions& options, const std::string& backend,
                                                     std::uint64_t store_memory);

// Like restore_backup(), but from any source.
[[nodiscard]] Result<Restoration> restore_source(const RestoreOptions& options, RestoreSource source);
// Like restore_backup(), but from an imported state.
[[nodiscard]] Result<Restoration> restore_import(const RestoreOptions& options, ImportedState state);

}  // namespace zraft::backup
