// SPDX-License-Identifier: Apache-2.0
//
// The bookmark of a DiskStateMachine, and the paths of the files in its snapshot.
#include "fuzz/fuzzer.h"
#include "zraft/base/checksum.h"
#include "zraft/base/codec.h"
#include "zraft/session/bookmarks.h"
#include "zraft/storage/snapshot_paths.h"

namespace zraft {
namespace {

// Encodes a bookmark with or without a journal. The production code can encode a bookmark with a journal only while it
// writes that journal, so that format is repeated here.
Bytes encode_either(const session::Bookmark& one) {
  if (!one.journal) return encode_bookmark(one.owner, one.index, one.table);
  Bytes bytes = "zraftbmk";
  Encoder to(bytes);
  to.u16(2);
  to.u64(one.owner);
  to.u64(one.index.value);
  to.u8(one.journal->file);
  to.u64(one.journal->size);
  to.u32(one.journal->checksum);
  to.u64(one.journal->index.value);
  to.raw(one.changes);
  to.u32(crc32c(bytes));
  return bytes;
}

}  // namespace
}  // namespace zraft

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace zraft;
  Bytes with_checksum(fuzz::view(data, size));
  Encoder(with_checksum).u32(crc32c(fuzz::view(data, size)));
  for (const BytesView input : {fuzz::view(data, size), BytesView(with_checksum)}) {
    auto bookmark = fuzz::expect_one_encoding(input, session::decode_bookmark, encode_either);
    if (!bookmark || !bookmark->journal) continue;
    bookmark->table.begin_changes();
    if (const Result<> applied = bookmark->table.apply_changes(bookmark->changes); !applied) {
      fuzz::expect_refusal(applied.error());
    }
  }
  static_cast<void>(fuzz::expect_one_encoding(fuzz::view(data, size), storage::decode_paths, storage::encode_paths));
  return 0;
}
