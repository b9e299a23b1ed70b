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
  // Manages the files of large values. Null before group version 11, because all values then stay in memory.
  std::shared_ptr<ValueDisk> disk = {};
  // If true, the snapshot frees as much disk space as possible. Parts are rewritten until the snapshot is at most 1.05
  // times as large as its live records, provided that the disk has room for the rewriting.
  bool is_tidy = false;
  // True if the parity block of a part may cover its keys as well as its large values (since group version 12).
  bool may_protect_keys = false;

  // True if every part gets a parity block for error correction, even a part without large values. False if
  // `part_bytes` is so small that the block would add too much overhead.
  [[nodiscard]] bool protects_all_parts() const { return may_protect_keys && part_bytes >= 16 * parity_bytes; }

  // The large values of a part move from memory to disk only if they total at least this many bytes. This minimum
  // limits the open files of a host with many small groups, because each part with such values stays open.
  [[nodiscard]] std::uint64_t values_worth_a_file() const { return part_bytes / 1024 + 1; }
};

// One record of a snapshot part: either a change from the history, or a key as it was before the first such change.
struct PartRecord {
  std::uint64_t revision = 0;
  const CowMap::Item* item = nullptr;
};

// The name of a part file: its range of revisions and its number of records. The name determines the contents, because
// a past range of revisions can lose records but never gain any.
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

// Decides which parts of the previous snapshot are reused (`is_shared`), and which parts must be written. Ensures:
// SnapshotWriter::share() has succeeded for each reused part.
[[nodiscard]] PartPlan plan_parts(std::span<const PartRecord> records, const PartRules& rules, bool has_large_values,
                                  node::SnapshotWriter& writer);

}  // namespace zraft::machines
