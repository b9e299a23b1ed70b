// SPDX-License-Identifier: Apache-2.0
//
// An older way to keep the state on disk: a StateMachine (state_machine.h) that implements all four functions here. New
// programs implement a DiskStateMachine instead.
//
// At each start, zraft compares the index and the records with its snapshot and its log. If they differ, it logs the
// function that is wrong, and restores the newest snapshot. Without a snapshot, the member does not run until it has
// fetched one.
#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "zraft/node/store_functions.h"

namespace zraft::node {

// A record of the session layer, which a state machine with its own storage must keep. A record without a `value`
// deletes the `key`.
struct SessionRecord {
  Bytes key;
  std::optional<Bytes> value;
  friend bool operator==(const SessionRecord&, const SessionRecord&) = default;
};

class OwnStorage : public StoreFunctions {
 public:
  // True if the machine keeps its state on disk, and so implements the functions below.
  [[nodiscard]] virtual bool is_on_disk() const { return false; }
  // Returns the index up to which the effects of all entries are durable. zraft does not apply those entries again.
  // Called before anything is applied, and before and after each restore().
  [[nodiscard]] virtual raft::Index durable() const;
  // Called at the end of every log entry, even if apply() and expire() were not called for it. The entry's effects, the
  // records in `aside` and the index must become durable atomically: a crash keeps all of them or none. No query runs
  // between apply() and this call. An error stops the member, like Applied::failure. If durable() is 0, the first call
  // may have the index 0 and no records.
  virtual Result<> commit(raft::Index index, const std::vector<SessionRecord>& aside);
  // Calls `show` for each session record that was not deleted, sorted by key. Called once, after durable(). Snapshots
  // contain the session records, so restore() replaces them too. Errors: those of the disk.
  virtual Result<> load_session_records(const std::function<void(BytesView key, BytesView value)>& show) const {
    static_cast<void>(show);
    return {};
  }
};

}  // namespace zraft::node
