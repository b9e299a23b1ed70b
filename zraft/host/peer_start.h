// SPDX-License-Identifier: Apache-2.0
//
// Prepares a member before it can run. This may block: it finds the snapshots, creates the state machine, and restores
// it from the newest snapshot from which the log continues (P69 in test/pitfalls.md). A machine with its own storage is
// restored only if it lacks entries that the log has dropped, or if what it has stored is in doubt.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "zraft/directories/catalogue.h"
#include "zraft/host/options.h"
#include "zraft/raft/core.h"
#include "zraft/session/session_machine.h"
#include "zraft/storage/file.h"
#include "zraft/storage/snapshot_format.h"
#include "zraft/storage/snapshot_store.h"

namespace zraft::host {

struct PreparedPeer {
  std::shared_ptr<session::SessionMachine> machine;
  raft::Recovered recovered;  // from the log, with the snapshot and the index that the machine has on disk
  std::vector<storage::SnapshotManifest> snapshots;  // complete, oldest first
  std::vector<raft::Position> damaged;               // corrupt snapshots that are still on disk
  std::vector<std::string> story;                    // what was found and done, for the log
  // Why the member cannot run. Then `recovered` is unchanged, and so is the disk.
  std::optional<Error> problem;
  bool lacks_snapshot = false;  // a snapshot of another member would repair it
  raft::Index snapshot_min;     // that snapshot must also reach this index, which the state machine has applied
  raft::Index half_fetched;     // see node::Node::Options
};

struct PeerFiles {
  storage::Files& data;       // the directories of the state machines
  storage::Files& snapshots;
};

enum class StartKind : std::uint8_t {
  usual,
  after_failure,  // a store's snapshot is verified whole, although its restoration reads no values
  restore,        // the snapshot is new, and may have entries to apply (session/replay.h). They move the log's base
};

// Blocks; may run on any thread. `recovered`: from the log. Once `is_cancelled` returns true, the state machine gets no
// more data of a snapshot. Problems: corrupt (the files do not match, or no snapshot can be restored), unsupported, io,
// and those of the machine.
[[nodiscard]] PreparedPeer prepare_peer(PeerFiles files, const directories::CatalogueEntry& entry,
                                        const Factory& factory, const Options& options, raft::Recovered recovered,
                                        const storage::Cancelled& is_cancelled, StartKind kind = StartKind::usual);

// Removes the files of this member. After an error, the next start of the host removes the rest. Blocks.
void remove_peer(PeerFiles files, const directories::CatalogueEntry& entry);

}  // namespace zraft::host
