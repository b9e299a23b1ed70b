// SPDX-License-Identifier: Apache-2.0
//
// The findings of `zraft log` and `zraft snapshot` in the directories of a stopped node, and their output as text or
// JSON.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "zraft/directories/recover.h"
#include "zraft/storage/recovery.h"
#include "zraft/storage/snapshot_store.h"

namespace zraft::cli {

// The log of one shard.
struct LogReport {
  std::string directory;
  directories::Catalogue catalogue;
  storage::InspectedLog log;         // up to the first damage
  std::vector<std::string> damages;  // one sentence each, with file and offset; empty: no damage
};

struct SnapshotReport {
  enum class State { complete, partial, damaged };
  std::string group;  // from the catalogue; empty: a remainder of a destroyed member
  std::string peer;
  std::string path;  // of the snapshot, or of the directory of the member if the damage does not name a snapshot
  State state = State::complete;
  std::optional<storage::SnapshotManifest> manifest;  // absent: it is unreadable
  std::string damage;                                 // one sentence; empty: no damage
};

struct DumpOptions {
  std::string group;  // empty: all groups
  bool with_payloads = false;
};

// Prints segments, groups and entries. JSON: one line for each.
[[nodiscard]] std::string dump_text(const std::vector<LogReport>& found, const DumpOptions& options);
[[nodiscard]] std::string dump_json(const std::vector<LogReport>& found, const DumpOptions& options);
// Prints a summary for each log, as a table or as one line of JSON.
[[nodiscard]] std::string logs_text(const std::vector<LogReport>& found);
[[nodiscard]] std::string logs_json(const std::vector<LogReport>& found);
[[nodiscard]] std::string snapshots_text(const std::vector<SnapshotReport>& found);
[[nodiscard]] std::string snapshots_json(const std::vector<SnapshotReport>& found);

}  // namespace zraft::cli
