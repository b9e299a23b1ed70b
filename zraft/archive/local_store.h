// SPDX-License-Identifier: Apache-2.0
//
// The built-in store in this process, restored from a backup, to which entries can be applied. Like a member, it keeps
// its keys in memory, and its large values in files. All functions block.
#pragma once

#include <memory>
#include <string>

#include "zraft/backup/backup_format.h"
#include "zraft/session/session_machine.h"
#include "zraft/snapshots/replay_saver.h"

namespace zraft::archive {

constexpr const char* indexed_store = "memory";  // backends
constexpr const char* counted_store = "memory-counted";

class LocalStore {
 public:
  // Requires: `scratch` outlives the result. Errors: unsupported (another backend), and those of a restore.
  [[nodiscard]] static Result<std::unique_ptr<LocalStore>> open(const backup::BackupReader& backup,
                                                                storage::Files& scratch);

  // Requires: the record follows the state.
  [[nodiscard]] Result<> apply(const raft::Record& record);
  [[nodiscard]] std::uint64_t counted_revision();  // 0: the store does not count its revisions
  [[nodiscard]] const node::StateMachine& machine() const { return machine_->machine(); }

 private:
  LocalStore(std::unique_ptr<session::SessionMachine> machine, storage::Files& scratch,
             storage::SnapshotManifest manifest);

  const std::unique_ptr<session::SessionMachine> machine_;
  snapshots::ReplaySaver saver_;
};

}  // namespace zraft::archive
