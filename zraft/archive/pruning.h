// SPDX-License-Identifier: Apache-2.0
//
// Removes the objects that are not needed to restore any state from the cutoff on (retention.h), in three steps:
//
//   plan: verify each backup that is to replace something --> the cutoff is durable in an index --> remove
//
// The durable cutoff tells readers which objects may be missing, so a crash at any point only leaves unneeded objects
// behind. On a full disk, the cutoff is written last instead. The functions block. Errors: unsupported, and those of
// the store.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "zraft/archive/catalog.h"

namespace zraft::archive {

// Results that one pruning plan caches for the next, so that the same objects need not be read again.
struct PruningNotes {
  std::set<std::string> verified = {};            // names of the backups that were found intact
  std::map<std::string, Duration> archived = {};  // Volume::archived of each volume that has ended, by name
};

struct PruningPlan {
  Date cutoff;
  Duration keep_for;  // the retention time that the plan observes; 0 means for ever
  PruningNotes notes = {};
  std::vector<std::string> fulls = {};    // names of the full backups to remove
  std::vector<std::string> volumes = {};  // names of the volumes to remove
  std::vector<Damage> damage = {};        // damaged backups; if there are any, nothing is removed

  [[nodiscard]] bool is_empty() const { return fulls.empty() && volumes.empty(); }
};

// Decides what to remove. Only the time in which an archiver was receiving data (Volume::archived) counts towards
// `keep_for`. So nothing expires while the cluster is lost or the archiver is stopped, or because the clock jumps
// forward. If another running archiver has a longer `keep_for`, the longer time applies.
[[nodiscard]] Result<PruningPlan> plan_pruning(ObjectStore& store, Date now, Duration keep_for,
                                               const PruningNotes& notes);
[[nodiscard]] Result<> prune(ObjectStore& store, const PruningPlan& plan);

// Removes the leftovers of unfinished backups that began before `date`, unless their group is in `running`.
[[nodiscard]] Result<> remove_abandoned_backups(ObjectStore& store, Date date, const std::set<raft::GroupId>& running);

}  // namespace zraft::archive
