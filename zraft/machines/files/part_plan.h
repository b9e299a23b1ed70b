// SPDX-License-Identifier: Apache-2.0
//
// Divides the records of a store into the parts of a snapshot (part_files.h). A part of the earlier snapshot is shared,
// unless one of these rules applies. Then the part's remaining records are written again:
//   1. The list of these records in the table would be more than half as large as the records.
//   2. The snapshot would be more than 1.5 times as large as its records. The emptiest parts go first.
//   3. The part and its neighbour are both small. This rule limits the number of files.
//   4. The writer cannot share the part.
//
// The plan depends only on the store and on the earlier parts. So members that write their snapshots at the same
// entries write the same files.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "zraft/machines/store/versioned_map.h"
#include "zraft/node/state_machine.h"

namespace zraft::machines {

// An item of the state before the history, or a change of the history.
struct PartRecord {
  std::uint64_t revision = 0;
  const CowMap::Item* item = nullptr;
};

// A finished range of revisions can lose records but never gain any. So the name of a part determines its records.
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

// Returns all records, sorted by revision. Within a revision, items are sorted by key, and changes keep their order.
[[nodiscard]] std::vector<PartRecord> records_of(const VersionedMap& values);

// Returns the parts, sorted by revision. Ensures: `writer` has already shared each part with `is_shared`.
[[nodiscard]] std::vector<PlannedPart> plan_parts(std::span<const PartRecord> records, std::size_t part_bytes,
                                                  node::SnapshotWriter& writer);

}  // namespace zraft::machines
