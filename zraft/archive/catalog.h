// SPDX-License-Identifier: Apache-2.0
//
// What an archive has, from its indexes. Committed entries are the same facts whoever has written them, so the volumes
// of all archivers add up. All functions block.
#pragma once

#include <algorithm>
#include <functional>
#include <string>
#include <vector>

#include "zraft/archive/format.h"
#include "zraft/archive/object_store.h"

namespace zraft::archive {

// An object that is missing, cut or altered.
struct Damage {
  std::string path;
  std::string text;       // names the object
  Date hides_until = {};  // it may have entries up to this date of which nothing else tells
};

// Entries without a gap. Each moment from the first backup on can be restored.
struct Chain {
  Span span;
  std::vector<Full> fulls;  // sorted

  // The first index that can be restored. The empty state at index 0 is none. Requires: it has a backup.
  [[nodiscard]] raft::Index first() const { return std::max(fulls.front().index, raft::Index{1}); }
};

// All spans with one id.
struct History {
  std::vector<Chain> chains;  // sorted; not empty

  [[nodiscard]] const Span& newest() const { return chains.back().span; }
};

struct Catalog {
  std::vector<Volume> volumes;  // sorted by name
  std::vector<Damage> damage;

  // Sorted by the name of the group, and then by age.
  [[nodiscard]] std::vector<History> histories() const;
};

// Errors, here and below: unsupported (a newer format), and those of the store.

[[nodiscard]] Result<std::vector<std::string>> list_volumes(ObjectStore& store);  // that have an index; sorted
// Reads the indexes of these volumes, and the log objects that have followed an index.
[[nodiscard]] Result<Catalog> read_volumes(ObjectStore& store, const std::vector<std::string>& names);
// The same for many volumes, of which only some are in memory at a time. Stops at the first error of `visit`.
[[nodiscard]] Result<> visit_volumes(ObjectStore& store, const std::vector<std::string>& names,
                                     const std::function<Result<>(const Volume&)>& visit);
// Reads all volumes, and leaves out what pruning may remove. Errors: not_found (there is no archive).
[[nodiscard]] Result<Catalog> read_catalog(ObjectStore& store);

// Passes the log objects `first` to `last` of a volume to `take`, in order, until it returns false. An object that is
// missing or damaged comes as an error `corrupt` that names it.
using TakeObject = std::function<bool(const std::string& path, Result<LogObject>)>;
[[nodiscard]] Result<> read_objects(ObjectStore& store, const std::string& volume, std::uint32_t first,
                                    std::uint32_t last, const TakeObject& take);
// Checks that a backup is the one that the index names. Errors: also corrupt, which names the object.
[[nodiscard]] Result<> check_full(ObjectStore& store, const Full& full, const Result<backup::BackupHeader>& header);
// The same, after reading all of it.
[[nodiscard]] Result<> verify_full(ObjectStore& store, const Full& full);

// Reads every object of the catalog, and returns the catalog of those that are intact. Calls `on_read` after each.
[[nodiscard]] Result<Catalog> verify(ObjectStore& store, Catalog catalog, const std::function<void()>& on_read);

}  // namespace zraft::archive
