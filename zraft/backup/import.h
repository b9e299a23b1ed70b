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

// The state of a state machine, for a group of the newest version without sessions.
struct ImportedState {
  std::string backend;
  raft::Index index;  // index of the state's last entry, which has the cluster time 0
  raft::Term term = {1};
  // Both tasks write the same files, in the order of their names: `write` for the checksums, `write_again` while the
  // files are sent. So the files need neither memory nor a disk.
  node::SnapshotTask write;
  node::SnapshotTask write_again;
};

// The files of the result can be read only once, in order. Errors: those of the task; io.
[[nodiscard]] Result<RestoreSource> source_of(ImportedState state);

// Writes the state as the staged snapshot of a group (snapshots/staged_snapshot.h), and replaces an earlier one. Needs
// only `write`. `directory`: the host's snapshot_dir. When a member takes the snapshot over, the files of the result
// stay readable, except for parts, which the member does not fetch. After an error nothing remains.
// Errors: those of the task; no_space, io.
[[nodiscard]] Result<RestoreSource> stage(ImportedState state, const std::string& directory, const std::string& group);
// Does nothing if the group has no staged snapshot, for example because a member has taken it over.
void remove_staged(const std::string& directory, const std::string& group);

// Returns the default quota for a new store, from a host's reply to CheckPeer. 0: no quota, or not reported.
[[nodiscard]] std::uint64_t quota_in(const net::Reply& reply);

// Returns the smallest default quota among the peers. Errors: too_large (it is below `store_memory`); bad_request.
[[nodiscard]] Result<std::uint64_t> quota_for_import(const RestoreOptions& options, const std::string& backend,
                                                     std::uint64_t store_memory);

// Like restore_backup(), but from any source.
[[nodiscard]] Result<Restoration> restore_source(const RestoreOptions& options, RestoreSource source);
// Like restore_backup(), but from an imported state.
[[nodiscard]] Result<Restoration> restore_import(const RestoreOptions& options, ImportedState state);

}  // namespace zraft::backup
