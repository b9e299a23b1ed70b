// SPDX-License-Identifier: Apache-2.0
//
// The bookmark of a DiskStateMachine, and the paths of the files in its snapshot.
#include "fuzz/fuzzer.h"
#include "zraft/base/checksum.h"
#include "zraft/base/codec.h"
#include "zraft/session/bookmarks.h"
#include "zraft/storage/snapshot_paths.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace zraft;
  const auto encode = [](const session::Bookmark& one) { return encode_bookmark(one.owner, one.index, one.table); };
  Bytes with_checksum(fuzz::view(data, size));
  Encoder(with_checksum).u32(crc32c(fuzz::view(data, size)));
  for (const BytesView input : {fuzz::view(data, size), BytesView(with_checksum)}) {
    static_cast<void>(fuzz::expect_one_encoding(input, session::decode_bookmark, encode));
  }
  static_cast<void>(fuzz::expect_one_encoding(fuzz::view(data, size), storage::decode_paths, storage::encode_paths));
  return 0;
}
