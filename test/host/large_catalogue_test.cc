// SPDX-License-Identifier: Apache-2.0
//
// A catalogue of several files: the cost of a change, and crashes and losses between the files.
#include <gtest/gtest.h>

#include "test/storage/manual_loop.h"
#include "test/storage/memory_files.h"
#include "zraft/directories/catalogue.h"

namespace zraft::host::test {
namespace {

using directories::Catalogue;
using directories::CatalogueChanges;
using directories::CatalogueEntry;

class LargeCatalogue : public ::testing::Test {
 protected:
  void add(std::uint64_t number) {
    catalogue.push_back({.group = "group" + std::to_string(number),
                         .group_id = {number},
                         .backend = "memory",
                         .self = {1},
                         .peer = "one@10.0.0.1:7000",
                         .log = {number},
                         .file = directories::file_for_new_entry(catalogue)});
    changes.note(catalogue.back().file);
  }
  // Saves the changes of the catalogue, and returns the number of bytes written.
  std::size_t save() {
    std::size_t size = 0;
    const CatalogueChanges::Encoded changed = changes.take(catalogue);
    for (const auto& [number, bytes] : changed) size += bytes.size();
    EXPECT_TRUE(CatalogueChanges::write(files, changed));
    return size;
  }
  void fill(std::uint64_t groups) {
    for (std::uint64_t number = 1; number <= groups; ++number) add(number);
    static_cast<void>(save());
  }
  // Reads the catalogue and sorts it, because a later entry may reuse the slot of a removed one.
  Result<Catalogue> read() {
    auto found = directories::read_catalogue(files);
    if (found) std::ranges::sort(*found, {}, &CatalogueEntry::group_id);
    return found;
  }

  zraft::test::ManualLoop loop;
  zraft::test::MemoryDisk disk;
  zraft::test::MemoryFiles files{disk, loop};
  Catalogue catalogue;
  CatalogueChanges changes;
};

TEST_F(LargeCatalogue, IsWrittenInParts) {
  fill(10'000);
  EXPECT_EQ(read(), catalogue);
  add(10'001);
  EXPECT_LT(save(), 100'000U);
  EXPECT_EQ(read(), catalogue);
  changes.note(catalogue[5'000].file);
  catalogue.erase(catalogue.begin() + 5'000);
  EXPECT_LT(save(), 100'000U);
  EXPECT_EQ(read(), catalogue);
}

TEST_F(LargeCatalogue, ContinuesAfterARestart) {
  fill(1'200);
  changes = CatalogueChanges(*read());
  add(1'201);
  static_cast<void>(save());
  EXPECT_EQ(read(), catalogue);
}

// Whichever call fails, and whatever of it survives a power failure, the catalogue is the old or the new one.
TEST_F(LargeCatalogue, W57_BeginsAFileAtomically) {
  fill(500);
  const Catalogue before = catalogue;
  add(501);
  const CatalogueChanges::Encoded changed = changes.take(catalogue);
  ASSERT_EQ(changed.size(), 2U);
  Random random(1);
  bool has_failed = true;
  for (std::uint64_t call = 1; has_failed; ++call) {
    zraft::test::MemoryDisk copy(disk);
    zraft::test::MemoryFiles there(copy, loop);
    copy.fail_call(call, Code::io, true);
    has_failed = !CatalogueChanges::write(there, changed);
    copy.fail_nothing();
    copy.crash(random);
    const auto found = directories::read_catalogue(there);
    ASSERT_TRUE(found) << found.error().text;
    EXPECT_TRUE(*found == catalogue || (has_failed && *found == before)) << "call " << call;
  }
}

TEST_F(LargeCatalogue, IsRefusedWithoutOneOfItsFiles) {
  fill(1'200);
  disk.remove("catalogue-1");
  const auto found = read();
  ASSERT_FALSE(found);
  EXPECT_EQ(found.error().code, Code::corrupt);
  EXPECT_NE(found.error().text.find("catalogue-1"), std::string::npos) << found.error().text;
}

}  // namespace
}  // namespace zraft::host::test
