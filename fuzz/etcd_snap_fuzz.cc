// SPDX-License-Identifier: Apache-2.0
//
// Fuzzes etcd's *.snap files. Each input is read as a whole file, and also as the v2 store inside a file with a valid
// checksum.
#include "fuzz/etcd_import.h"
#include "test/etcd/files/samples.h"
#include "zraft/etcd/files/member_list.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace zraft;
  const BytesView input = fuzz::view(data, size);
  for (const Bytes& file : {Bytes(input), test::snap_file_of(input)}) {
    const auto list = fuzz::decode_within(file, fuzz::memory_of_an_import, [](BytesView bytes) {
      return etcd::MemberList::of_snap_file(etcd::input_of("snap", bytes));
    });
    if (!list) {
      fuzz::expect_refusal(list.error());
      continue;
    }
    for (const etcd::Member& member : list->all()) CHECK(member.id != 0, "each member has an id");
  }
  return 0;
}
