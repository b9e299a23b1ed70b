// SPDX-License-Identifier: Apache-2.0
//
// An instance of the built-in key-value store in this process. It is restored from a backup, and then applies log
// entries. Like a member, it keeps its keys in memory, and its large values in files. All functions block.
#pragma once

#include <memory>
#include <string>

#include "zraft/backup/backup_format.h"
#include "zraft/session/session_machine.h"
#include "zraft/snapshots/replay_saver.h"

namespace zraft::archive {

// The backend names of the built-in store. With the first, revisions are log indexes. With the second, they rise by 1.
constexpr const char* indexed_store = "memory";
constexpr const char* counted_store = "memory-counted";

class LocalStore {
 public:
  // Requires: `scratch` outlives the result. Errors: unsupported (another backend), and those of a restore.
  [[nodiscard]] static Result<std::unique_ptr<LocalStore>> open(const backup::BackupReader& backup,
                                                                storage::Files& scratch);

  // Requires: the record begins directly after the last applied entry.
  [[nodiscard]] Result<> apply(const raft::Record& record);
  // Returns the store's revision, or 0 if the store uses log indexes as revisions.
  [[nodiscard]] std::uint64_t counted_revision();
  [[nodiscard]] const node::StateMachine& machine() const { return machine_->machine(); }

 private:
  LocalStore(std::unique_ptr<session::SessionMachine> machine, storage::Files& scratch,
             storage::SnapshotManifest manifest);

  const std::unique_ptr<session::SessionMachine> machine_;
  snapshots::ReplaySaver saver_;
};

}  // namespace zraft::archive
