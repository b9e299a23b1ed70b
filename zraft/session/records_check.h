// SPDX-License-Identifier: Apache-2.0
//
// Checks the session records of a StateMachine on disk. The table of a snapshot and the entries after it determine the
// table that the machine must have, apart from the results of its commands. So these entries are applied once more,
// without the machine.
#pragma once

#include <optional>
#include <span>
#include <string>

#include "zraft/raft/record.h"
#include "zraft/session/session_table.h"

namespace zraft::session {

struct RecordsCheck {
  // Describes how the state machine has broken its contract; nullopt if it has stored the sessions correctly.
  std::optional<std::string> breach = {};
  // A replacement for the stored session table, rebuilt from the snapshot and the log. Set only if the state machine
  // has stored no sessions at all. Not set if the table needs the result of a command applied after the snapshot,
  // because such results cannot be rebuilt.
  std::optional<SessionTable> instead = {};
};

// Checks `stored`, the session table that the machine has loaded. `snapshot` is null if the log begins at index 1.
// `entries` are the entries that the machine has applied since the snapshot. Errors: those of the snapshot.
[[nodiscard]] Result<RecordsCheck> check_records(const SessionTable& stored, bool is_on_disk,
                                                 node::SnapshotReader* snapshot, std::span<const raft::Record> entries);

}  // namespace zraft::session
