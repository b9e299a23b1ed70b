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
  raft::Index index;  // of its last entry, which has the cluster time 0
  raft::Term term = {1};
  // Both write the same files, in the order of their names: first for the checksums, then while they are sent. So the
  // files need neither memory nor a disk.
  node::SnapshotTask write;
  node::SnapshotTask write_again;
};

// Its files can be read once, in order. Errors: those of the task; io.
[[nodiscard]] Result<RestoreSource> source_of(ImportedState state);

// The default quota that a new store would have at the host that gave this answer to CheckPeer. 0: none, or not told.
[[nodiscard]] std::uint64_t quota_in(const net::Reply& reply);

// The least such quota of the peers. Errors: too_large, if it is less than `store_bytes`; bad_request.
[[nodiscard]] Result<std::uint64_t> quota_for_import(const RestoreOptions& options, const std::string& backend,
                                                     std::uint64_t store_bytes);

// As restore_backup().
[[nodiscard]] Result<Restoration> restore_import(const RestoreOptions& options, ImportedState state);

}  // namespace zraft::backup
