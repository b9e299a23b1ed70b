// SPDX-License-Identifier: Apache-2.0
//
// How a state machine stores the session table and its position in the log, together with its own state. A
// DiskStateMachine stores a bookmark for each batch (bookmarks.h). Any other one stores records for each entry, or
// nothing (session_records.h). User code stores both, so neither is trusted unchecked.
//
// Each function may call user code, and may therefore throw.
#pragma once

#include <optional>
#include <string>

#include "zraft/node/state_machine.h"
#include "zraft/session/session_table.h"

namespace zraft::session {

// What a state machine has found on its disk.
struct Stored {
  raft::Index index = {};  // of the last entry that it contains
  SessionTable table{false};
  bool is_new = false;                    // its first bookmark was stored just now
  std::optional<std::string> doubt = {};  // why the state must be replaced by a snapshot
};

[[nodiscard]] inline std::string breach(const std::string& how) {
  return "the state machine breaks its contract: " + how;
}

class MachineStorage {
 public:
  virtual ~MachineStorage() = default;

  // Called first. Errors: those of the machine; corrupt, unsupported, wrong_owner.
  virtual Result<Stored> load() = 0;
  // Whether end_entry() takes the records of the table.
  [[nodiscard]] virtual bool takes_records() const = 0;
  virtual Result<> end_entry(raft::Index index, SessionTable& table) = 0;
  // Also ends a restore.
  virtual Result<> end_batch(raft::Index index, SessionTable& table) = 0;
  [[nodiscard]] virtual bool can_sync() const = 0;
  virtual Result<> sync() = 0;
  [[nodiscard]] virtual std::uint64_t disk_bytes() const { return 0; }  // see node::Machine
  virtual Result<node::SnapshotTask> snapshot() = 0;
  virtual Result<> restore(node::SnapshotReader& reader) = 0;
};

}  // namespace zraft::session
