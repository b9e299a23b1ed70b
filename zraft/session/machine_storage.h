// SPDX-License-Identifier: Apache-2.0
//
// How a state machine stores the session table and its position in the log, together with its own state. A
// DiskStateMachine stores a bookmark for each batch (bookmarks.h). Any other state machine stores session records for
// each entry, or nothing (session_records.h). User code stores the bookmarks and the records, so zraft verifies both.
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
  raft::Index index = {};  // the last entry that the stored state contains
  SessionTable table{false};
  // True if nothing was stored yet, so load() has just committed an empty state.
  bool is_new = false;
  std::optional<std::string> doubt = {};  // if set, why the state is not trusted and a snapshot must replace it
};

[[nodiscard]] inline std::string breach(const std::string& how) {
  return "the state machine breaks its contract: " + how;
}

class MachineStorage {
 public:
  virtual ~MachineStorage() = default;

  // Loads what the machine has stored. Called before all other functions. Errors: those of the machine; corrupt,
  // unsupported, wrong_owner.
  virtual Result<Stored> load() = 0;
  // True if end_entry() stores the changes of the session table as key-value records. The table must then collect its
  // changes in that form.
  [[nodiscard]] virtual bool takes_records() const = 0;
  virtual Result<> end_entry(raft::Index index, SessionTable& table) = 0;
  // Called after each batch of entries, and at the end of a restore.
  virtual Result<> end_batch(raft::Index index, SessionTable& table) = 0;
  [[nodiscard]] virtual bool can_sync() const = 0;
  virtual Result<> sync() = 0;
  [[nodiscard]] virtual std::uint64_t disk_bytes() const { return 0; }  // the size of the machine's own files
  virtual Result<node::SnapshotTask> snapshot() = 0;
  virtual Result<> restore(node::SnapshotReader& reader) = 0;
};

}  // namespace zraft::session
