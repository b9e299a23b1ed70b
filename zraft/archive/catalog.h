// SPDX-License-Identifier: Apache-2.0
//
// Reads the indexes of an archive into a catalog of its contents. Committed entries are identical no matter which
// archiver has stored them, so the volumes of all archivers can be merged. All functions block.
#pragma once

#include <algorithm>
#include <functional>
#include <string>
#include <vector>

#include "zraft/archive/format.h"
#include "zraft/archive/object_store.h"

namespace zraft::archive {

// An object that is missing, truncated or altered.
struct Damage {
  std::string path;
  std::string text;  // a message that names the object
  // Entries up to this date may have been lost with the object, without a visible gap in the archive.
  Date hides_until = {};
};

// A gapless range of a group's entries, with the full backups in it. Each state from the first backup on can be
// restored.
struct Chain {
  Span span;
  std::vector<Full> fulls;  // sorted

  // The first index that can be restored; never 0, the empty state. Requires: `fulls` is not empty.
  [[nodiscard]] raft::Index first() const { return std::max(fulls.front().index, raft::Index{1}); }
};

// Everything that is archived of one group under one Span::id. A rollback of the log or the clock begins a new History.
struct History {
  std::vector<Chain> chains;  // sorted; not empty

  [[nodiscard]] const Span& newest() const { return chains.back().span; }
};

struct Catalog {
  std::vector<Volume> volumes;  // sorted by name
  std::vector<Damage> damage;

  // Returns the archived entries and backups, grouped by Span::id. Sorted by the name of the group, and then by age.
  [[nodiscard]] std::vector<History> histories() const;
};

// All functions below can fail with unsupported (a newer format), and with the errors of the ObjectStore.

// Returns the sorted names of the volumes that have an index.
[[nodiscard]] Result<std::vector<std::string>> list_volumes(ObjectStore& store);
// Reads the index objects of the volumes `names`. If a volume is still open, also reads the log objects that were
// written after its index.
[[nodiscard]] Result<Catalog> read_volumes(ObjectStore& store, const std::vector<std::string>& names);
// Like read_volumes(), but passes each volume to `visit`, and holds only a few in memory at a time. Stops at the first
// error of `visit`.
[[nodiscard]] Result<> visit_volumes(ObjectStore& store, const std::vector<std::string>& names,
                                     const std::function<Result<>(const Volume&)>& visit);
// Reads all volumes. Leaves out the backups and entries that have expired, because pruning may remove them at any time.
// Errors: not_found (there is no archive).
[[nodiscard]] Result<Catalog> read_catalog(ObjectStore& store);

// Passes the log objects `first` to `last` of a volume to `take`, in order, until `take` returns false. For a missing
// or damaged object, `take` gets a `corrupt` error with the object's name.
using TakeObject = std::function<bool(const std::string& path, Result<LogObject>)>;
[[nodiscard]] Result<> read_objects(ObjectStore& store, const std::string& volume, std::uint32_t first,
                                    std::uint32_t last, const TakeObject& take);
// Checks that `header` belongs to the backup that `full` describes. If not, fails with `corrupt` and names the object.
[[nodiscard]] Result<> check_full(ObjectStore& store, const Full& full, const Result<backup::BackupHeader>& header);
// Like check_full(), but reads and verifies the whole backup.
[[nodiscard]] Result<> verify_full(ObjectStore& store, const Full& full);

// Reads every object of the catalog, and returns the catalog of those that are intact. Calls `on_read` after each.
[[nodiscard]] Result<Catalog> verify(ObjectStore& store, Catalog catalog, const std::function<void()>& on_read);

}  // namespace zraft::archive
