// SPDX-License-Identifier: Apache-2.0
//
// The keys in a snapshot of the backend `memory`, since version 10 of the group. Each *part* holds the items
// that one range of revisions has written. Later snapshots share a part (node::SnapshotWriter::share), so a snapshot
// writes little more than what is new. The file `table` lists the parts, and says which of their records still count:
//
//   first snapshot   part 1..3: a=1 b=2 c=3                   table: part 1..3 (all)
//   after b=4        part 1..3 (shared), part 4..4: b=4       table: part 1..3 (a, c), part 4..4 (all)
//
// A store with a history also has the file of history_file.h, without items and changes. Changes from the compacted
// revision on always count, so the table does not list them. part_plan.h decides which parts a snapshot shares.
//
//   name    "zraft.part-" first revision "-" last revision "-" number of records, each with 16 hexadecimal digits
//   file    "zraft-kp", u16 1 (the format's version), blocks. A block has records of kv_block_bytes, or a little more
//   block   u32 length, u32 CRC32C of the records of this block and all earlier ones, records
//   part    for each record, by revision: revision minus the one before (at first: minus the first of the name), text
//           key, then 0 for a deletion, or else length of the value plus 1, the value, revision minus
//           create_revision, writes, owner
//   table   number of keys of the store, number of parts; for each part, by revision: first revision, last revision,
//           number of records, then 0 if all count, or else 1 plus the number of those that count; for each of these,
//           by revision and key: revision minus the one before (as above), text key
//
// Numbers in records have 7 bits in each byte, lowest first; the high bit says that a byte follows. `text` is a length
// and that many bytes. The checksum precedes its block, because the CRC of data followed by its own CRC is a constant,
// and a manifest could then not tell two parts apart.
#pragma once

#include <cstddef>
#include <cstdint>

#include "zraft/machines/store/versioned_map.h"
#include "zraft/node/state_machine.h"

namespace zraft::machines {

constexpr const char* table_file_name = "table";
constexpr BytesView part_file_magic = "zraft-kp";
constexpr std::uint16_t part_file_version = 1;

// Writes the table, and then the parts in the order of their names. Destroys `values` before it writes the parts, so
// that the store can free the items that it replaces meanwhile. Errors: those of the writer.
[[nodiscard]] Result<> write_part_files(VersionedMap values, std::size_t part_bytes, node::SnapshotWriter& writer);
// Reads the keys and changes into `values`. Requires: `values` has no keys or changes. Errors: corrupt; unsupported
// (another version); those of the reader.
[[nodiscard]] Result<VersionedMap> read_part_files(VersionedMap values, node::SnapshotReader& reader);

}  // namespace zraft::machines
