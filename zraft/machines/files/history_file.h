// SPDX-License-Identifier: Apache-2.0
//
// The file `history`, which holds the keys in a snapshot of the backend `memory` if the store has a history. A store
// without a history writes the file of kv_file.h instead. The bytes depend only on the commands that were applied.
// Numbers are little-endian; `bytes` is a u32 length followed by that many bytes.
//
//   header  "zraft-kh", u16 the format's version: 2 if a lease has a checkpoint, otherwise 1
//   block   as in checked_file.h: records of kv_block_bytes, or a little more
//   end     u32 0, u64 number of records, checksum; nothing follows
//   record  numbers  1, i64 revision, i64 compacted revision (-1: none), u64 size of all changes ever
//           moment   2, i64 cluster time, i64 revision at that time, u64 size of all changes before
//           lease    3, i64 lease, i64 time to live in seconds, i64 index of its last renewal,
//                    in version 2: i64 nanoseconds that it had used at its last checkpoint
//           item     4, u64 revision, u64 created, u64 writes, u64 owner, bytes key, bytes value
//           put      5, u64 revision, u64 owner, bytes key, bytes value
//           delete   6, u64 revision, bytes key
//
// The records come in this order: the numbers, once; moments; leases by their last renewal; the items before the first
// change that is kept, by key; then all changes, which a reader applies to those items.
#pragma once

#include <cstdint>
#include <span>

#include "zraft/machines/store/contents.h"
#include "zraft/node/state_machine.h"

namespace zraft::machines {

constexpr const char* history_file_name = "history";
constexpr BytesView history_file_magic = "zraft-kh";
constexpr std::uint16_t history_file_version = 1;
constexpr std::uint16_t history_file_version_with_checkpoints = 2;

// Says where a snapshot stores the keys and their changes: in the file `history`, or in the files of part_files.h.
enum class HistoryKeys : std::uint8_t { here, in_parts };

// Requires: the map has a history, and `leases` is LeaseTable::all(). Errors: those of the writer.
[[nodiscard]] Result<> write_history_file(const VersionedMap& values, std::span<const kv::LeaseState> leases,
                                          node::SnapshotWriter& writer, HistoryKeys keys = HistoryKeys::here);
// Reads the store's revision from `start`, the first bytes of the file. Verifies no checksum. Errors: corrupt.
[[nodiscard]] Result<kv::Revision> revision_in_history_file(BytesView start);
// Errors: corrupt, with the offset; unsupported (another version); those of the reader.
[[nodiscard]] Result<Contents> read_history_file(node::SnapshotReader& reader);

}  // namespace zraft::machines
