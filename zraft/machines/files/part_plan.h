// SPDX-License-Identifier: Apache-2.0
//
// Divides the records of a store into the parts of a snapshot (part_files.h). A part of the earlier snapshot is shared,
// unless one of these rules applies. Then the part's remaining records are written again:
//   1. The list of these records in the table would be more than half as large as the records.
//   2. The snapshot would be more than 1.5 times as large as its records; on a nearly full disk, this factor
//      falls to 1.05. The emptiest parts are rewritten first.
//   3. The part and its neighbour are both small. This rule limits the number of files.
//   4. The writer cannot share the part.
//   5. The part has many large values that the store does not read from it: it has format 1, or could not be opened.
//
// The log grows while a snapshot is written. For rule 2, a snapshot with values on disk therefore rewrites only a few
// more parts than it writes anyway, and leaves the rest to the next snapshot. If it rewrites more than one part, these
// parts together may take only half of the free disk space.
//
// Otherwise the plan depends only on the store and on the earlier parts. So members that write their snapshots at the
// same entries write the same files.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "zraft/machines/store/value_disk.h"
#include "zraft/machines/store/versioned_map.h"
#include "zraft/node/state_machine.h"

namespace zraft::machines {

struct PartRules {
  std::size_t part_bytes = 0;
  std::shared_ptr<ValueDisk> disk = {};  // null before group version 11, when all values stay in memory
  // If true, the snapshot frees as much disk space as possible: rule 2 above uses the factor 1.05, and rewrites as much
  // as fits on the disk.
  bool is_tidy = false;
  bool may_protect_keys = false;  // true since group version 12, where the parity also covers the keys

  // True if parts without large values also get a parity block. False for tiny parts, where the block would be too much
  // overhead.
  [[nodiscard]] bool protects_all_parts() const { return may_protect_keys && part_bytes >= 16 * parity_bytes; }

  // The minimum total size of large values that a part must have for them to move to disk. Each such part stays open,
  // and a host with many small groups would otherwise need too many open files.
  [[nodiscard]] std::uint64_t values_worth_a_file() const { return part_bytes / 1024 + 1; }
};

// An item of the state before the history, or a change of the history.
struct PartRecord {
  std::uint64_t revision = 0;
  const CowMap::Item* item = nullptr;
};

// The name of a part. A finished range of revisions can lose records but never gain any, so the range and the number of
// records determine the contents of the part.
struct PartName {
  std::uint64_t first = 0;  // the first revision of the range
  std::uint64_t last = 0;
  std::uint64_t records = 0;

  [[nodiscard]] std::string text() const;
  [[nodiscard]] static std::optional<PartName> parse(std::string_view text);
};

struct PlannedPart {
  PartName name;
  std::span<const PartRecord> records;  // the part's records that the store still has; never empty
  bool is_shared = false;
};

struct PartPlan {
  std::vector<PlannedPart> parts;  // sorted by revision
  bool leaves_waste = false;       // parts with many obsolete records remain for the next snapshot to rewrite (rule 2)
};

// Returns all records, sorted by revision. Within a revision, items are sorted by key, and changes keep their order.
[[nodiscard]] std::vector<PartRecord> records_of(const VersionedMap& values, const PartRules& rules);

// Decides which parts the snapshot shares and which it writes. Ensures: `writer` has already shared each part that has
// `is_shared`.
[[nodiscard]] PartPlan plan_parts(std::span<const PartRecord> records, const PartRules& rules, bool has_large_values,
                                  node::SnapshotWriter& writer);

}  // namespace zraft::machines
