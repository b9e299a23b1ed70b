// SPDX-License-Identifier: Apache-2.0
//
// Writes and reads the file described in kv_file.h, one block at a time.
#include "zraft/machines/files/kv_file.h"

#include <string>
#include <utility>

#include "zraft/base/codec.h"
#include "zraft/machines/files/checked_file.h"

namespace zraft::machines {
namespace {

static_assert(kv_file_magic.size() == 8, "the magic number must have 8 bytes");
constexpr std::size_t header_size = 8 + 2;
constexpr std::size_t end_size = 8;  // the number of items

Result<> take_header(CheckedReader& in) {
  const Result<Bytes> header = in.take(header_size);
  if (!header) return fail(header);
  Decoder decoder(*header);
  if (decoder.raw(kv_file_magic.size()) != kv_file_magic) return in.corrupt("it is not a key-value file");
  const std::uint16_t version = decoder.u16();
  if (version == kv_file_version) return {};
  const std::string what_to_do = version > kv_file_version ? "run a newer build" : "fetch or take another snapshot";
  return fail(Code::unsupported, "the file kv of the snapshot has version " + std::to_string(version) +
                                     ", this build reads version " + std::to_string(kv_file_version) + ": " +
                                     what_to_do);
}

// Adds the items of a block to `values`. `last_key` is the last key before the block, and then the last of the
// block. Returns false if the block is invalid.
bool take_items(BytesView block, CowMap& values, Bytes& last_key) {
  Decoder in(block);
  while (in.left() > 0) {
    if (block.size() - in.left() >= kv_block_bytes) return false;  // the previous item must have ended the block
    const std::uint64_t revision = in.u64();
    const std::uint64_t owner = in.u64();
    const BytesView key = in.bytes();
    const BytesView value = in.bytes();
    if (in.failed() || key <= last_key) return false;
    values.put(key, revision, value, owner);
    last_key = key;
  }
  return true;
}

}  // namespace

Result<> write_kv_file(const CowMap& values, node::SnapshotWriter& writer) {
  if (auto ok = writer.begin(kv_file_name); !ok) return ok;
  CheckedWriter out(writer);
  Bytes header(kv_file_magic);
  Encoder(header).u16(kv_file_version);
  if (auto ok = out.append(header); !ok) return ok;

  Bytes items;
  for (auto cursor = values.begin(); const CowMap::Item* item = cursor.item(); cursor.advance()) {
    Encoder encoder(items);
    encoder.u64(item->revision());
    encoder.u64(item->owner());
    encoder.bytes(item->key());
    encoder.bytes(item->value_in_memory().bytes);
    if (items.size() < kv_block_bytes) continue;
    if (auto ok = out.append_block(items); !ok) return ok;
    items.clear();
  }
  if (!items.empty()) {
    if (auto ok = out.append_block(items); !ok) return ok;
  }
  Bytes end;
  Encoder encoder(end);
  encoder.u32(0);
  encoder.u64(values.size());
  return out.append_sealed(end);
}

Result<CowMap> read_kv_file(node::SnapshotReader& reader) {
  const Result<std::uint64_t> size = reader.size(kv_file_name);
  if (!size) return fail(size);
  CheckedReader in(reader, kv_file_name, *size);
  if (auto ok = take_header(in); !ok) return fail(ok);

  CowMap values;
  Bytes last_key;
  bool is_short = false;  // only the last block may be smaller than kv_block_bytes
  while (true) {
    const Result<Bytes> word = in.take(4);
    if (!word) return fail(word);
    const std::size_t length = Decoder(*word).u32();
    if (length == 0) break;
    if (is_short || length > kv_block_bytes_max) return in.corrupt("a block has an invalid length");
    const Result<Bytes> block = in.take_sealed(length);
    if (!block) return fail(block);
    is_short = block->size() < kv_block_bytes;
    if (!take_items(*block, values, last_key)) return in.corrupt("a block contains invalid or unsorted items");
  }
  const Result<Bytes> end = in.take_sealed(end_size);
  if (!end) return fail(end);
  if (Decoder(*end).u64() != values.size()) return in.corrupt("the number of items is wrong");
  if (in.left() != 0) return in.corrupt("there is data after its end");
  return values;
}

}  // namespace zraft::machines
