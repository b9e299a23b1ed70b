// SPDX-License-Identifier: Apache-2.0
//
// Applies the log entries that are stored inside a snapshot. A restore from an archive produces such a snapshot,
// because only the new members have the state machine that can apply the entries.
// Each file `zraft.entries-<first index, 20 digits>` is a sequence of records (raft/record.h) that continue the state
// in the other files. A snapshot with no other files begins with an empty state.
//
// The entries reach only the state machine, never the log of the new group. So membership changes among them have no
// effect.
//
// The first member replaces such a snapshot with an ordinary one (snapshots/replay_saver.h). If the state machine
// cannot write snapshots, the entries stay, and each member applies them at each start.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "zraft/session/session_machine.h"

namespace zraft::session {

[[nodiscard]] std::string entries_file_of(raft::Index first);

// Applies the entries of a record from the index `from` on. May throw. Errors: those of the machine.
[[nodiscard]] Result<> apply_record(SessionMachine& machine, const raft::Record& record, raft::Index from = {});

// Called after each batch of entries, with their size, when the machine has committed them.
using AfterBatch = std::function<Result<>(std::uint64_t bytes)>;

// Restores the state of the snapshot, and applies its entries. May throw, like the state machine. Errors: corrupt, and
// those of the reader, the machine and `after_batch`.
[[nodiscard]] Result<> replay(SessionMachine& machine, node::SnapshotReader& reader,
                              const AfterBatch& after_batch = nullptr);

}  // namespace zraft::session
