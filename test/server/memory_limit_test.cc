// SPDX-License-Identifier: Apache-2.0
//
// The memory that cgroups allow, the options that follow from it, and the return of free memory.
#include "server/memory_limit.h"

#include <gtest/gtest.h>

#include <map>

#include "server/heap_trimmer.h"
#include "server/memory_settings.h"
#include "server/settings.h"
#include "zraft/etcd/port_memory.h"
#include "zraft/host/host_memory.h"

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

TEST(SpareMemory, IsWhatTheFullestCgroupHasLeftBesideItsCache) {
  const auto spare_with = [](std::map<std::string, std::string> files) {
    files["/proc/meminfo"] = "MemAvailable: 4 kB\n";
    return spare_memory([&files](const std::string& path) { return files[path]; });
  };
  EXPECT_EQ(spare_with({{"/proc/self/cgroup", "0::/\n"}, {"/sys/fs/cgroup/memory.max", "max\n"}}), 4'096U);
  EXPECT_EQ(spare_with({{"/proc/self/cgroup", "0::/pod/etcd\n"},
                        {"/sys/fs/cgroup/pod/etcd/memory.max", "1000\n"},
                        {"/sys/fs/cgroup/pod/etcd/memory.current", "100\n"},
                        {"/sys/fs/cgroup/pod/memory.max", "2000\n"},
                        {"/sys/fs/cgroup/pod/memory.current", "2000\n"},
                        {"/sys/fs/cgroup/pod/memory.stat", "file_mapped 150\ninactive_file 100\nactive_file 300\n"}}),
            50U);
  EXPECT_EQ(spare_with({{"/proc/self/cgroup", "4:memory:/\n"},
                        {"/sys/fs/cgroup/memory/memory.limit_in_bytes", "1000\n"},
                        {"/sys/fs/cgroup/memory/memory.usage_in_bytes", "990\n"},
                        {"/sys/fs/cgroup/memory/memory.stat", "total_inactive_file 50\n"}}),
            0U);
}

TEST(MemoryLimit, IsWhereTheKernelBeginsToStall) {
  EXPECT_EQ(limit_with({{"/proc/self/cgroup", "0::/a\n"},
                        {"/sys/fs/cgroup/a/memory.max", "700\n"},
                        {"/sys/fs/cgroup/a/memory.high", "400\n"}}),
            400U);
}

Settings named_settings() {
  Settings settings;
  settings.host.host.name = "n1";
  settings.host.host.listen = "127.0.0.1:7101";
  return settings;
}

TEST(MemoryLimit, LowersOnlyTheDefaultsThatDoNotFit) {
  const Settings usual = named_settings();
  std::vector<std::string> notes;
  const host::Options large = fit_into_memory(usual, std::uint64_t{48} << 30, notes).value().host.host;
  EXPECT_EQ(large.quota_bytes, std::uint64_t{16} << 30);
  EXPECT_EQ(large.log_bytes_max, usual.host.host.log_bytes_max);
  EXPECT_EQ(large.snapshots.bytes, usual.host.host.snapshots.bytes);
  EXPECT_EQ(large.link_queue_bytes_max, usual.host.host.link_queue_bytes_max);
  for (const std::uint64_t mebibytes : {32U, 512U}) {
    const host::Options small = fit_into_memory(usual, mebibytes << 20, notes).value().host.host;
    EXPECT_LE(small.log_bytes_max, std::size_t{64} << 20);
    EXPECT_EQ(small.client_links_max, usual.host.host.client_links_max);
    EXPECT_TRUE(host::problems_of(small).empty());
  }
  EXPECT_TRUE(notes.empty());
}

TEST(MemoryLimit, NoSettingTakesMostOfIt) {
  constexpr std::size_t memory = std::size_t{256} << 20;
  Settings chosen = named_settings();
  host::Options& host = chosen.host.host;
  host.snapshots.bytes = host.log_bytes_retained = host.uncommitted_bytes_max = host.max_segment_size =
      host.command_bytes_max = host.watch_history_bytes = host.link_queue_bytes_max = std::size_t{1} << 30;
  host.log_bytes_max = std::size_t{8} << 30;
  chosen.etcd.request_bytes = std::size_t{32} << 20;
  std::vector<std::string> notes;
  const Settings fitted = fit_into_memory(chosen, memory, notes).value();
  EXPECT_EQ(fitted.etcd.request_bytes, memory / 16);
  EXPECT_LE(fitted.host.host.snapshots.bytes, memory / 8);
  EXPECT_LE(fitted.host.host.uncommitted_bytes_max, memory / 4);
  EXPECT_LE(fitted.host.host.max_segment_size, memory / 8);
  EXPECT_TRUE(host::problems_of(fitted.host.host).empty());
  ASSERT_EQ(notes.size(), 9U);
  EXPECT_EQ(notes.front(),
            "etcd_request_bytes_max is reduced from 33554432 to 16777216, because this node may use 256 MiB of memory; "
            "give it more");
  EXPECT_TRUE(fit_into_memory(chosen, 1 << 20, notes).error().text.contains("1 MiB of memory, and needs at least 16"));
}

TEST(MemoryLimit, TheOperationsOfATransactionFitIntoIt) {
  Settings chosen = named_settings();
  chosen.etcd.operations = 100'000;
  std::vector<std::string> notes;
  const Settings fitted = fit_into_memory(chosen, 256 << 20, notes).value();
  EXPECT_EQ(fitted.etcd.operations / 256, 85U);
  EXPECT_EQ(fitted.kv.operations_max / 256, 256U);
  EXPECT_TRUE(notes.at(0).starts_with("etcd_operations_max is reduced"));
}

TEST(MemoryLimit, ASmallNodeTakesWhatALargeLeaderWithItsSettingsAdmits) {
  Settings chosen = named_settings();
  chosen.etcd.request_bytes = std::size_t{32} << 20;
  std::vector<std::string> notes;
  const std::size_t command = fit_into_memory(chosen, std::uint64_t{8} << 30, notes)->host.host.command_bytes_max;
  const host::EmbedOptions small = fit_into_memory(chosen, 64 << 20, notes)->host;
  EXPECT_LT(small.host.command_bytes_max, command);
  EXPECT_EQ(small.host.memory->command_bytes_of_peers, command);
  EXPECT_GT(std::min({small.inbound_bytes_max, small.host.link_queue_bytes_max, small.host.log_bytes_max}), command);
}

TEST(MemoryLimit, TheLargestRequestOfEtcdIsAdmittedAloneAlsoIfNothingIsFree) {
  const auto account = std::make_shared<node::MemoryAccount>(128 << 20);
  const etcd::Limits limits = etcd::PortMemory(account).limits_of_transport({.request_bytes = 8 << 20});
  account->note_measured(128 << 20);
  EXPECT_TRUE(limits.admitted_bytes.has_room(limits.message_bytes / 3 * 4 + 4096));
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
