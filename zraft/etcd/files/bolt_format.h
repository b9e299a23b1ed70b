// SPDX-License-Identifier: Apache-2.0
//
// What the writer and the reader of bbolt's files share. Numbers are little-endian.
//
//   page         u64 its number, u16 kind, u16 items, u32 further pages; the heads of the items; their keys and values
//   leaf item    u32 flags, u32 distance from this head to the key, u32 size of the key, u32 size of the value
//   branch item  u32 distance, u32 size of the key, u64 page of the child
//   bucket       u64 root page, u64 a counter. If the root is 0, the only leaf follows here
//   head page    u32 magic, u32 version, u32 page size, u32 flags, the bucket of all buckets, u64 page of the free
//                pages, u64 pages in the file, u64 last transaction, u64 checksum
#pragma once

#include <cstddef>
#include <cstdint>

#include "zraft/base/bytes.h"

namespace zraft::etcd::bolt {

constexpr std::uint32_t magic = 0xed0cdaed;
constexpr std::uint32_t version = 2;
constexpr std::size_t head_size = 16;   // header size of a page, of an item, and of a bucket
constexpr std::uint32_t is_bucket = 1;  // flag of a leaf item that is itself a bucket

enum class Kind : std::uint16_t { branch = 1, leaf = 2, head = 4, free_pages = 16 };

// FNV-1a with 64 bits.
[[nodiscard]] constexpr std::uint64_t checksum_of(BytesView bytes) {
  std::uint64_t sum = 0xcbf29ce484222325;
  for (const char each : bytes) sum = (sum ^ static_cast<unsigned char>(each)) * 0x100000001b3;
  return sum;
}

}  // namespace zraft::etcd::bolt
