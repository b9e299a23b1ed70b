// SPDX-License-Identifier: Apache-2.0
//
// The memory that cgroups allow, the options that follow from it, and the return of free memory.
#include "server/memory_limit.h"

#include <gtest/gtest.h>

#include <map>

#include "server/heap_trimmer.h"
#include "server/settings.h"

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

TEST(MemoryLimit, IsFoundAboveTheRootOfAContainer) {
  EXPECT_EQ(limit_with({{"/proc/self/cgroup", "0::/\n"},
                        {"/sys/fs/cgroup/memory.max", "max\n"},
                        {"/proc/meminfo", "MemTotal:       4 kB\nMemFree: 1 kB\n"}}),
            4'096U);
  EXPECT_EQ(limit_with({{"/proc/self/cgroup", "4:memory:/\n"},
                        {"/sys/fs/cgroup/memory/memory.limit_in_bytes", "9000\n"},
                        {"/sys/fs/cgroup/memory/memory.stat", "rss 1\nhierarchical_memory_limit 700\n"}}),
            700U);
}

TEST(MemoryLimit, IsWhereTheKernelBeginsToStall) {
  EXPECT_EQ(limit_with({{"/proc/self/cgroup", "0::/a\n"},
                        {"/sys/fs/cgroup/a/memory.max", "700\n"},
                        {"/sys/fs/cgroup/a/memory.high", "400\n"}}),
            400U);
}

TEST(MemoryLimit, LowersOnlyTheDefaultsThatDoNotFit) {
  const host::EmbedOptions usual{.host = {.name = "n1", .listen = "127.0.0.1:7101"}};
  host::EmbedOptions large = usual;
  fit_into_budget(large, budget_of(std::uint64_t{48} << 30));
  EXPECT_EQ(large.host.quota_bytes, std::uint64_t{16} << 30);
  EXPECT_EQ(large.host.log_bytes_max, usual.host.log_bytes_max);
  EXPECT_EQ(large.host.snapshots.bytes, usual.host.snapshots.bytes);
  EXPECT_EQ(large.host.client_links_max, usual.host.client_links_max);
  EXPECT_EQ(large.inbound_bytes_max, usual.inbound_bytes_max);
  EXPECT_EQ(large.host.request_memory, nullptr);

  for (const std::uint64_t mebibytes : {32U, 512U}) {
    host::EmbedOptions small = usual;
    fit_into_budget(small, budget_of(mebibytes << 20));
    EXPECT_LE(small.host.log_bytes_max, std::size_t{64} << 20);
    EXPECT_TRUE(host::problems_of(small.host).empty());
  }
  host::EmbedOptions chosen = usual;
  chosen.host.snapshots.bytes = std::uint64_t{1} << 30;
  fit_into_budget(chosen, budget_of(std::uint64_t{512} << 20));
  EXPECT_EQ(chosen.host.snapshots.bytes, std::uint64_t{1} << 30);
  EXPECT_GT(chosen.host.log_bytes_max, chosen.host.snapshots.bytes);
  etcd::PortLimits port{.connections = 5'000};
  fit_into_budget(port, budget_of(std::uint64_t{512} << 20));
  EXPECT_EQ(port.connections, 5'000U);
}

// The table in docs/zraftd.md.
TEST(MemoryLimit, TheSharesLeaveRoomForTheProgram) {
  constexpr std::uint64_t mebibyte = 1U << 20;
  for (const std::uint64_t memory : {256 * mebibyte, 1'024 * mebibyte, 16'384 * mebibyte}) {
    const MemoryBudget budget = budget_of(memory);
    host::EmbedOptions options = Settings().host;
    fit_into_budget(options, budget);
    const etcd::PortMemory& etcd = budget.etcd;
    const std::uint64_t data =
        budget.quota_bytes / 4 * 5 + budget.value_cache_bytes + 2 * options.host.log_bytes_max + 8 * mebibyte;
    const std::uint64_t of_etcd = etcd.call_bytes + etcd.stream_bytes + etcd.incoming_bytes + 2 * etcd.request_bytes +
                                  etcd.unread_bytes / 2 * 5 + etcd.event_bytes / 2 * 3 + etcd.sorted_bytes;
    const std::uint64_t of_others = budget.admin_bytes + options.inbound_bytes_max + budget.request_bytes;
    EXPECT_LE(data + of_etcd + of_others + budget.connections * (32U << 10), memory - 7 * mebibyte);
  }
}

TEST(IdleHeap, ReturnsWhatHasStayedFreeAndWhatIsTooMuch) {
  IdleHeap idle(1'000, 15);
  EXPECT_EQ(idle.take_sample(1'200), 200U);
  for (int count = 2; count < 15; ++count) {
    EXPECT_EQ(idle.take_sample(count % 2 == 0 ? 300 : 900), 0U);
  }
  EXPECT_EQ(idle.take_sample(800), 300U) << "the busy process has used the rest again and again";
  EXPECT_EQ(idle.take_sample(500), 0U);
}

}  // namespace
}  // namespace zraft::server
