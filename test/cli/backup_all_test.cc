// SPDX-License-Identifier: Apache-2.0
//
// `zraft backup DIR` without a cluster. test/system/backup_test.py tests it with a cluster.
#include "cli/backup_all.h"

#include <gtest/gtest.h>

namespace zraft::cli {
namespace {

TEST(BackupAllTest, EndsIfTheDirectoryIsMissing) {
  for (const Duration every : {Duration{}, Duration::seconds(3600)}) {
    const std::string missing = testing::TempDir() + "zraft_no_such_directory";
    const Outcome outcome = run_backup_all({}, {.directory = missing, .every = every});
    EXPECT_EQ(outcome.status, Exit::refused);
    EXPECT_EQ(outcome.problem, "zraft: " + missing + ": there is no such directory; create it first\n");
  }
}

}  // namespace
}  // namespace zraft::cli
