// SPDX-License-Identifier: Apache-2.0
//
// The memory that cgroups allow, and the options that follow from it.
#include "server/memory_limit.h"

#include <gtest/gtest.h>

#include <map>

namespace zraft::server {
namespace {

std::optional<std::uint64_t> limit_with(std::map<std::string, std::string> files) {
  return limit_of_cgroups([&files](const std::string& path) { return files[path]; });
}

TEST(MemoryLimit, IsTheLeastOfACgroupAndItsParents) {
  EXPECT_EQ(limit_with({{"/proc/self/cgroup", "0::/a/b:c/d\n"},
                        {"/sys/fs/cgroup/a/b:c/d/memory.max", "max\n"},
                        {"/sys/fs/cgroup/a/b:c/memory.max", "500\n"},
                        {"/sys/fs/cgroup/a/memory.max", "700\n"}}),
            500U);
  EXPECT_EQ(limit_with({{"/proc/self/cgroup", "0::/\n"}, {"/sys/fs/cgroup/memory.max", "300\n"}}), 300U);
  EXPECT_EQ(limit_with({{"/proc/self/cgroup", "0::/\n"}, {"/sys/fs/cgroup/memory.max", "max\n"}}), std::nullopt);
  EXPECT_EQ(limit_with({}), std::nullopt);
}

TEST(MemoryLimit, IsAtTheRootOfVersionOneInAContainer) {
  EXPECT_EQ(limit_with({{"/proc/self/cgroup", "5:cpu,cpuacct:/x\n4:memory:/docker/1f\n0::/\n"},
                        {"/sys/fs/cgroup/memory/x/memory.limit_in_bytes", "1\n"},
                        {"/sys/fs/cgroup/memory/memory.limit_in_bytes", "900\n"}}),
            900U);
}

TEST(MemoryLimit, LowersOnlyTheDefaultsThatDoNotFit) {
  const host::Options usual{.name = "n1", .listen = "127.0.0.1:7101"};
  host::Options large = usual;
  fit_into_memory(large, std::uint64_t{64} << 30);
  EXPECT_EQ(large.quota_bytes, std::uint64_t{16} << 30);
  EXPECT_EQ(large.log_bytes_max, usual.log_bytes_max);
  EXPECT_EQ(large.snapshots.bytes, usual.snapshots.bytes);

  for (const std::uint64_t mebibytes : {32, 512}) {
    host::Options small = usual;
    fit_into_memory(small, mebibytes << 20);
    EXPECT_LE(small.log_bytes_max, std::size_t{128} << 20);
    EXPECT_TRUE(host::problems_of(small).empty());
  }
  host::Options chosen = usual;
  chosen.snapshots.bytes = std::uint64_t{1} << 30;
  fit_into_memory(chosen, std::uint64_t{512} << 20);
  EXPECT_EQ(chosen.snapshots.bytes, std::uint64_t{1} << 30);
  EXPECT_GT(chosen.log_bytes_max, chosen.snapshots.bytes);
}

}  // namespace
}  // namespace zraft::server
