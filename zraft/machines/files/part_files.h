// SPDX-License-Identifier: Apache-2.0
//
// The keys in a snapshot of the backend `memory`, since version 10 of the group. Each *part* holds the items that one
// range of revisions has written. Later snapshots share a part (node::SnapshotWriter::share), so a snapshot writes
// little more than what is new. The file `table` lists the parts, and says which of their records are still live:
//
//   first snapshot   part 1..3: a=1 b=2 c=3                   table: part 1..3 (all)
//   after b=4        part 1..3 (shared), part 4..4: b=4       table: part 1..3 (a, c), part 4..4 (all)
//
// A store with a history also has the file of history_file.h, without items and changes. Changes from the compacted
// revision on are always live, so the table does not list them. part_plan.h decides which parts a snapshot shares.
//
//   name    "zraft.part-" first revision "-" last revision "-" number of records, each with 16 hexadecimal digits
//   file    "zraft-kp", u16 1 (the format's version), blocks. A block has records of kv_block_bytes, or a little more
//   block   u32 length, u32 CRC32C of the records of this block and all earlier ones, records
//   part    for each record, by revision: revision minus the one before (at first: minus the first of the name), text
//           key, then 0 for a deletion, or else length of the value plus 1, the value, revision minus
//           create_revision, writes, owner
//   table   number of keys of the store, number of parts; for each part, by revision: first revision, last revision,
//           number of records, then 0 if all are live, or else 1 plus the number of live ones; for each live record,
//           by revision and key: revision minus the one before (as above), text key
//
// Since group version 11, the table has format version 2, and so does each part whose large values move from memory to
// disk (PartRules):
//
//   table   a listed key is the number of its first bytes that equal the key listed before it in this part, and the
//           rest as text. The items that the compacted revision has replaced are not live
//   part    the size of all large values, the records, after the last block these values in the same order, and their
//           parity (parity.h). In place of a large value, its record has u32 LargeValue::head() and u32 CRC32C of it
//
// So a restore reads no large values. They stay in their parts, and a store reads them there (value_disk.h).
//
// Since group version 12, the table and each new part have format version 3. The layout is that of format 2, but the
// parity of a part covers the whole file. If a part gives 0 as the size of its large values, these values are inside
// their records, as in format 1.
//
// Numbers in records have 7 bits in each byte, lowest first; the high bit says that a byte follows. `text` is a length
// and that many bytes. The checksum precedes its block, because the CRC of data followed by its own CRC is a constant,
// and a manifest could then not tell two parts apart.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "zraft/machines/files/part_plan.h"
#include "zraft/machines/store/versioned_map.h"
#include "zraft/node/state_machine.h"

namespace zraft::machines {

constexpr const char* table_file_name = "table";
constexpr BytesView part_file_magic = "zraft-kp";
constexpr std::uint16_t part_file_version = 1;
constexpr std::uint16_t part_file_version_with_values = 2;
constexpr std::uint16_t part_file_version_with_parity = 3;

// Returns the lowest revision whose changes belong to the history, or nullopt if the store has no history.
[[nodiscard]] std::optional<std::uint64_t> first_change_of(const VersionedMap& values);

// Writes the file `table`, which lists the parts, and then the parts in the order of their names. `values` is a copy of
// the store's map. The copy is destroyed before the parts are written, so that the running store can free the items
// that it replaces meanwhile. Errors: those of the writer; io (a value cannot be read).
[[nodiscard]] Result<> write_part_files(VersionedMap values, const PartRules& rules, node::SnapshotWriter& writer);
struct ReadParts {
  VersionedMap values;
  // The group version that introduced the format of the snapshot's file `table`.
  std::uint16_t group_version = 0;
};

// Reads the keys and changes into `values`. Requires: `values` has no keys or changes. Errors: corrupt; unsupported
// (another version); those of the reader.
[[nodiscard]] Result<ReadParts> read_part_files(VersionedMap values, node::SnapshotReader& reader,
                                                std::shared_ptr<ValueDisk> disk);

}  // namespace zraft::machines
