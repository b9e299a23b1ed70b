// SPDX-License-Identifier: Apache-2.0
//
// Creating a segment from nothing or from a spare file. The file must have the size in its header, or the next start
// would consider the log damaged.
#include "zraft/storage/segment.h"

#include <gtest/gtest.h>

#include "test/storage/manual_loop.h"
#include "test/storage/memory_files.h"
#include "zraft/storage/wal_format.h"

namespace zraft::test {
namespace {

constexpr std::uint64_t small_size = std::uint64_t{64} << 10;
constexpr std::uint64_t large_size = std::uint64_t{256} << 10;

// 1. A host runs with small segments and keeps one as a spare.
// 2. The host or `zraft recover` opens the log with another segment size.
// 3. The spare becomes a segment.
TEST(Segment, ASpareWithAnotherSizeIsReplaced) {
  for (const std::uint64_t spare_size : {small_size, large_size, small_size + large_size}) {
    MemoryDisk disk;
    ManualLoop loop;
    MemoryFiles files(disk, loop);
    ASSERT_TRUE(files.make_directory("log"));
    auto spare = files.open("log/" + storage::spare_name(3), storage::OpenMode::create);
    ASSERT_TRUE(spare && (*spare)->preallocate(spare_size));
    const auto made = storage::make_segment(files, "log", 7, 5, large_size, storage::spare_name(3));
    ASSERT_TRUE(made) << made.error().text;
    EXPECT_EQ(made->file->size().value(), large_size);
    EXPECT_EQ(files.list("log").value(), std::vector<std::string>{storage::segment_name(5)});
    const auto header = storage::decode_segment_header(made->file->read(0, 4096).value());
    ASSERT_TRUE(header) << header.error().text;
    EXPECT_EQ(header->size, large_size);
  }
}

// Otherwise the log would reuse the file while it is a segment.
TEST(Segment, IsNoSpareAfterAPowerFailure) {
  const std::string spare = storage::spare_name(3);
  Random random(1);
  int segments = 0;
  bool is_made = false;
  for (std::uint64_t call = 1; !is_made; ++call) {
    MemoryDisk disk;
    ManualLoop loop;
    MemoryFiles files(disk, loop);
    ASSERT_TRUE(files.make_directory("log"));
    ASSERT_TRUE(storage::replace_file(files, "log/" + spare, Bytes(small_size, 'x')));
    disk.fail_call(call, Code::io, true);
    is_made = storage::make_segment(files, "log", 7, 5, small_size, spare).has_value();
    for (int attempt = 0; attempt < 32; ++attempt) {
      MemoryDisk left(disk);
      left.crash(random);
      if (!left.has("log/" + storage::segment_name(5))) continue;
      ++segments;
      ASSERT_FALSE(left.has("log/" + spare)) << "at call " << call;
    }
  }
  EXPECT_GT(segments, 32) << "also before the name is durable";
}

}  // namespace
}  // namespace zraft::test
