// SPDX-License-Identifier: Apache-2.0
//
// The keys in a snapshot of the backend `memory`: the file `kv`, if the store has no history (history_file.h). Its
// bytes depend only on the contents of the store, so members with the same contents write the same file. Numbers are
// little-endian; `bytes` is a u32 length followed by that many bytes.
//
//   header  "zraft-kv", u16 2 (the format's version)
//   block   u32 length (not 0), items of that length in all, u32 CRC32C of every byte of the file before it
//   end     u32 0, u64 number of items, u32 CRC32C of every byte of the file before it; nothing follows
//   item    u64 revision, u64 owner (0: none), bytes key, bytes value
//
// Rules: keys are not empty, and ascend. A block ends with the item with which it reaches kv_block_bytes, or with
// the last item. So each store has only one encoding, and a reader needs memory for one block at a time.
#pragma once

#include <cstddef>
#include <cstdint>

#include "zraft/machines/store/cow_map.h"
#include "zraft/node/state_machine.h"

namespace zraft::machines {

constexpr const char* kv_file_name = "kv";
constexpr BytesView kv_file_magic = "zraft-kv";
constexpr std::uint16_t kv_file_version = 2;
constexpr std::size_t kv_block_bytes = std::size_t{256} << 10;
// A block can exceed kv_block_bytes by its last item, which fits into a log record (64 MiB).
constexpr std::size_t kv_block_bytes_max = kv_block_bytes + (std::size_t{64} << 20);

// Errors: those of the writer.
[[nodiscard]] Result<> write_kv_file(const CowMap& values, node::SnapshotWriter& writer);
// Errors: corrupt, with the offset; unsupported (another version); those of the reader.
[[nodiscard]] Result<CowMap> read_kv_file(node::SnapshotReader& reader);

}  // namespace zraft::machines
