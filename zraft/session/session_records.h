// SPDX-License-Identifier: Apache-2.0
//
// Drives the storage of a StateMachine that keeps its state on disk: each entry ends with a commit() of the changes of
// the session table. The machine may fail to implement any of the four functions of node/older_forms.h, and only the
// log shows which records it should have. So records_check.h compares the records with the log at each start.
#pragma once

#include "zraft/session/machine_storage.h"

namespace zraft::session {

class SessionRecords final : public MachineStorage {
 public:
  // `has_commands` is true if the member's log or snapshot contains commands. Requires: the machine outlives this
  // object.
  SessionRecords(node::StateMachine& machine, bool has_commands)
      : machine_(machine), is_on_disk_(machine.is_on_disk()), has_commands_(has_commands) {}

  Result<Stored> load() override;
  [[nodiscard]] bool takes_records() const override { return is_on_disk_; }
  Result<> end_entry(raft::Index index, SessionTable& table) override {
    return is_on_disk_ ? machine_.commit(index, table.take_session_records()) : machine_.commit(index, none_);
  }
  Result<> end_batch(raft::Index index, SessionTable& table) override;
  [[nodiscard]] bool can_sync() const override { return false; }
  Result<> sync() override { return {}; }
  Result<node::SnapshotTask> snapshot() override { return machine_.snapshot(); }
  Result<> restore(node::SnapshotReader& reader) override;

 private:
  const std::vector<node::SessionRecord> none_;
  node::StateMachine& machine_;
  const bool is_on_disk_;
  const bool has_commands_;
  // The machine's durable() after restore(), kept until end_batch() checks it. 0 if restore() did not change durable().
  raft::Index restored_;
};

}  // namespace zraft::session
