// SPDX-License-Identifier: Apache-2.0
//
// Removes what no kept moment needs (retention.h), in three steps:
//
//   plan: verify each backup that is to replace something --> the cutoff is durable in an index --> remove
//
// On a full disk, the second step comes last. Otherwise readers know what may be missing, and a kill at any moment
// leaves only more than is needed. The functions block. Errors: unsupported, and those of the store.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "zraft/archive/catalog.h"

namespace zraft::archive {

// What one plan passes on to the next, so that it need not be read again.
struct PruningNotes {
  std::set<std::string> verified = {};            // backups
  std::map<std::string, Duration> archived = {};  // of the volumes that have ended
};

struct PruningPlan {
  Date cutoff;
  PruningNotes notes = {};
  std::vector<std::string> fulls = {};    // to remove
  std::vector<std::string> volumes = {};  // to remove
  std::vector<Damage> damage = {};        // of backups; then nothing is to be removed

  [[nodiscard]] bool is_empty() const { return fulls.empty() && volumes.empty(); }
};

// Only Volume::archived counts for `keep_for`. So the loss of the cluster, a stopped archiver, or a clock that jumps
// forward let nothing expire.
[[nodiscard]] Result<PruningPlan> plan_pruning(ObjectStore& store, Date now, Duration keep_for,
                                               const PruningNotes& notes);
[[nodiscard]] Result<> prune(ObjectStore& store, const PruningPlan& plan);

// Removes the parts of backups that began before `date` and were never finished, unless their group is in `running`.
[[nodiscard]] Result<> remove_abandoned_backups(ObjectStore& store, Date date, const std::set<raft::GroupId>& running);

}  // namespace zraft::archive
