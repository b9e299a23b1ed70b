// SPDX-License-Identifier: Apache-2.0
//
// The snapshots of a host's peers: written when due, sent to members that need one, retained and removed. Uses three
// hosts, or one host with several peers.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>

#include "test/host/snapshot_world.h"
#include "zraft/kv/messages.h"
#include "zraft/machines/memory_kv.h"

namespace zraft::host::test {
namespace {

TEST(HostSnapshots, W56_AreWrittenWhenDueAndTheLogIsTruncatedInMemoryAndOnDisk) {
  SnapshotWorld world(3);
  world.start();
  world.create({1, 2, 3});
  std::size_t files_max = 0;
  for (int round = 0; round < 12; ++round) {
    world.write(20, 8'000);
    ASSERT_TRUE(world.agree({1, 2, 3}));
    if (round < 4) continue;
    for (const std::uint64_t n : {1, 2, 3}) {
      ASSERT_TRUE(world.wait([&] { return world.newest(n).value + 22 >= world.status(n).applied.value; })) << n;
      EXPECT_LE(world.status(n).log_bytes, 45U * 8'100) << n;
      EXPECT_EQ(world.complete(n).size(), 1U) << n;
      const std::size_t files = world.host(n).paths("wal-").size() + world.host(n).paths("spare-").size();
      if (round == 4) files_max = std::max(files_max, files + 3);
      EXPECT_LE(files, files_max) << "old segments are reused";
    }
  }
  EXPECT_GT(world.status(1).first.value, 150U);
}

TEST(HostSnapshots, AreWrittenBeforeASmallLogIsFull) {
  const Options usual;
  // With the second size, the log would have room until a snapshot is due, but not for the command that makes it due.
  for (const std::uint64_t snapshot_bytes : {usual.snapshots.bytes, std::uint64_t{100'000}}) {
    SnapshotWorld world(3);
    world.each([&](HostWorld& host) {
      host.options.log_bytes_max = 100'000;
      host.options.snapshots = {.bytes = snapshot_bytes};
      if (snapshot_bytes == usual.snapshots.bytes) host.options.log_bytes_retained = usual.log_bytes_retained;
    });
    world.start();
    world.create({1, 2, 3});
    for (int count = 0; count < 40; ++count) world.write(1, 8'000);
    EXPECT_TRUE(world.agree({1, 2, 3})) << snapshot_bytes;
  }
}

TEST(HostSnapshots, AreWrittenWhenAGroupWithALongLogBecomesIdle) {
  SnapshotWorld world(3);
  world.each([](HostWorld& host) { host.options.snapshots.entries = 1'000; });
  world.start();
  world.create({1, 2, 3});
  world.write(20, 1'000'000);
  ASSERT_TRUE(world.agree({1, 2, 3}));
  for (const std::uint64_t n : {1, 2, 3}) {
    ASSERT_TRUE(world.wait([&] { return world.newest(n) == world.status(n).applied; }, Duration::seconds(5))) << n;
  }
  world.run(Duration::seconds(1));
  EXPECT_LT(world.status(1).log_bytes, 1'000'000U);
}

// Another leader is elected in the meantime, and the snapshot may be of its term.
TEST(HostSnapshots, P69_AMemberWithADamagedOrMissingSnapshotFetchesOneAndContinues) {
  for (const bool is_gone : {false, true}) {
    for (const bool is_of_later_term : {false, true}) {
      SCOPED_TRACE(std::to_string(is_gone) + std::to_string(is_of_later_term));
      SnapshotWorld world(3);
      world.start();
      world.create({1, 2, 3});
      world.write(50, 1'000);
      ASSERT_TRUE(world.agree({1, 2, 3}));
      world.run(Duration::seconds(1));
      HostWorld& host = world.host(3);
      const std::string directory = world.directory(3);
      host.end();
      for (const std::string& path : host.paths(directory + "/")) {
        if (is_gone) host.disk.unlink(path);
        if (!is_gone && path.ends_with("/shelf")) host.disk.flip(path, 40, 3);
      }
      host.disk.sync_names(directory);
      if (is_of_later_term) {
        ASSERT_TRUE(world.wait([&] { return world.leader() != 0; }));
        world.host(world.leader()).restart();
        ASSERT_TRUE(world.wait([&] { return world.leader() != 0; }));
        world.write(50, 1'000);
      }
      host.must_start();
      EXPECT_TRUE(world.agree({1, 2, 3})) << ::testing::PrintToString(host.said);
      EXPECT_TRUE(world.has_said(3, "cannot run"));
      host.restart();
      EXPECT_TRUE(world.agree({1, 2, 3})) << "it continues from the fetched snapshot";
    }
  }
}

// The group is idle, so no snapshot will be due.
TEST(HostSnapshots, AreWrittenForAMemberThatHasLostTheNewestOfItsGroup) {
  SnapshotWorld world(3);
  world.start();
  world.create({1, 2, 3});
  world.write(50, 1'000);
  ASSERT_TRUE(world.agree({1, 2, 3}));
  HostWorld& host = world.host(3);
  ASSERT_EQ(host.told(net::SaveSnapshot{"kv"}).error.code, Code::ok);
  world.write(1);  // makes the new beginning of the log durable
  world.run(Duration::seconds(1));
  ASSERT_LT(world.newest(1), world.newest(3));
  const std::string directory = world.directory(3);
  host.end();
  for (const std::string& path : host.paths(directory + "/")) {
    if (path.ends_with("/shelf")) host.disk.flip(path, 40, 3);
  }
  host.must_start();
  EXPECT_TRUE(world.agree({1, 2, 3}, Duration::seconds(5))) << ::testing::PrintToString(host.said);
  const auto is_failure = [](const std::string& line) { return has(line, "cannot run"); };
  EXPECT_EQ(std::ranges::count_if(host.said, is_failure), 1) << "it fetches none that is too old";
}

// Two members with different snapshots ask it for its vote all the time, because they are no majority.
TEST(HostSnapshots, AMemberThatHasLostItsSnapshotStaysWithOneSender) {
  SnapshotWorld world(5);
  world.each([](HostWorld& host) { host.options.snapshot_rate = 1'000'000; });
  world.start();
  world.create({1, 2, 3, 4, 5});
  world.write(50, 100'000);
  ASSERT_TRUE(world.agree({1, 2, 3, 4, 5}));
  ASSERT_EQ(world.host(1).told(net::SaveSnapshot{"kv"}).error.code, Code::ok);
  world.run(Duration::seconds(1));
  ASSERT_NE(world.newest(1), world.newest(2));
  const std::string directory = world.directory(3);
  world.each([](HostWorld& host) { host.end(); });
  for (const std::string& path : world.host(3).paths(directory + "/")) world.host(3).disk.unlink(path);
  world.host(3).disk.sync_names(directory);
  for (const std::uint64_t n : {1, 2, 3}) world.host(n).must_start();
  EXPECT_TRUE(world.agree({1, 2, 3}, Duration::seconds(15)));
}

// The only remaining member cannot win an election.
TEST(HostSnapshots, P69_MostMembersCanLoseTheirSnapshots) {
  SnapshotWorld world(3);
  world.start();
  world.create({1, 2, 3});
  world.write(50, 1'000);
  ASSERT_TRUE(world.agree({1, 2, 3}));
  world.run(Duration::seconds(1));
  const std::array<std::string, 2> directories{world.directory(1), world.directory(2)};
  world.each([](HostWorld& host) { host.end(); });
  for (const std::uint64_t n : {1, 2}) {
    HostWorld& host = world.host(n);
    for (const std::string& path : host.paths(directories.at(n - 1) + "/")) host.disk.unlink(path);
    host.disk.sync_names(directories.at(n - 1));
  }
  world.each([](HostWorld& host) { host.must_start(); });
  EXPECT_TRUE(world.agree({1, 2, 3}));
}

TEST(HostSnapshots, ASnapshotOfTheLeaderWithAMissingOrShortFileIsReplaced) {
  for (const bool is_gone : {false, true}) {
    SnapshotWorld world(3);
    world.start();
    world.create({1, 2, 3});
    world.host(3).end();
    world.write(50, 1'000);
    world.run(Duration::seconds(1));
    const std::uint64_t leader = world.leader();
    HostWorld& host = world.host(leader);
    for (const std::string& path : host.paths(world.directory(leader) + "/")) {
      if (path.ends_with("/shelf")) is_gone ? host.disk.unlink(path) : host.overwrite(path, "short");
    }
    world.host(3).must_start();
    EXPECT_TRUE(world.agree({1, 2, 3}, Duration::seconds(10))) << is_gone;
    EXPECT_TRUE(world.has_said(leader, "will be rewritten"));
  }
}

// Otherwise the member would fetch the damaged snapshot repeatedly, until the leader's next regular scrub.
TEST(HostSnapshots, ADamagedSnapshotOfTheLeaderIsReplacedWhenAMemberFetchesIt) {
  SnapshotWorld world(3);
  world.start();
  world.create({1, 2});
  world.write(50, 1'000);
  ASSERT_TRUE(world.agree({1, 2}));
  const std::uint64_t leads = world.leader();
  ASSERT_NE(leads, 0U);
  HostWorld& host = world.host(leads);
  host.disk.flip(host.paths(world.complete(leads).back() + "/shelf").at(0), 40, 3);
  ASSERT_EQ(world.host(3).told(world.newcomer(3)).error.code, Code::ok);
  world.change_to({1, 2, 3});
  EXPECT_TRUE(world.agree({1, 2, 3}, Duration::seconds(10)));
  EXPECT_TRUE(world.has_said(leads, "is corrupt"));
}

// An operator wants a backup just when the group has lost its majority. It must not wait for ever.
TEST(HostSnapshots, AreRefusedWhileTheStateIsUnknown) {
  SnapshotWorld world(2);
  world.each([](HostWorld& host) { host.options.snapshots.entries = 0; });
  world.start();
  world.create({1, 2});
  world.write(5);
  world.each([](HostWorld& host) { host.end(); });
  world.host(1).must_start();
  const net::Reply refused = world.host(1).told(net::SaveSnapshot{"kv"});
  EXPECT_EQ(refused.error.code, Code::loading);
  EXPECT_TRUE(has(refused.error.text, "no leader")) << refused.error.text;
  world.host(2).must_start();
  EXPECT_EQ(world.host(1).told(net::SaveSnapshot{"kv"}).error.code, Code::ok);
}

// All groups share the segments of one log. A quiet group must not prevent the removal of segments with entries of
// others.
TEST(HostSnapshots, AGroupWithFewWritesFreesSegmentsForABusyOne) {
  HostWorld world;
  world.backends["memory"] = [] { return std::make_unique<machines::MemoryKv>(); };
  world.options.snapshots.entries = 20;
  world.options.log_bytes_retained = std::size_t{64} << 10;
  world.options.max_log_size = 1;  // keep two segments
  world.must_start();
  std::uint64_t id = 7;
  for (const char* name : {"busy", "quiet"}) {
    net::StartPeer start = lone_peer(name, ++id);
    start.backend = "memory";
    ASSERT_EQ(world.told(start).error.code, Code::ok);
  }
  const auto put = [&](const char* group, const Bytes& key) {
    ASSERT_EQ(world.propose(group, encode(kv::Command(kv::Put{key, Bytes(8'000, 'x')}))).error.code, Code::ok);
  };
  put("quiet", "a");
  for (int i = 0; i < 300; ++i) put("busy", "b" + std::to_string(i % 10));
  world.run(Duration::seconds(1));
  EXPECT_LE(world.paths("wal-").size(), 9U) << "of about 40";
  put("quiet", "c");
  world.restart();
  world.run(Duration::seconds(1));
  const auto count = [&](const char* group) {
    const net::Reply reply =
        world.told(net::Query{group, net::Consistency::linearizable, encode(kv::Query(kv::Count{}))});
    const auto* data = std::get_if<net::Data>(&reply.body);
    if (data == nullptr) return std::uint64_t{};
    return std::get<kv::Counted>(*kv::decode_answer(data->data)).count;
  };
  EXPECT_EQ(count("quiet"), 2U);
  EXPECT_EQ(count("busy"), 10U);
}

TEST(HostSnapshots, AreWrittenByAllMembersAtTheSameIndices) {
  SnapshotWorld world(3);
  world.start();
  world.create({1, 2, 3});
  world.write(70);
  ASSERT_TRUE(world.agree({1, 2, 3}));
  world.run(Duration::seconds(1));
  EXPECT_GT(world.newest(1).value, 0U);
  EXPECT_EQ(world.complete(1), world.complete(2));
  EXPECT_EQ(world.complete(1), world.complete(3));
}

TEST(HostSnapshots, P64_ALaggingMemberFetchesOneAndContinuesFromThere) {
  SnapshotWorld world(3);
  world.start();
  world.create({1, 2, 3});
  world.write(5);
  ASSERT_TRUE(world.agree({1, 2, 3}));
  const std::uint64_t lags = world.leader() == 3 ? 2 : 3;
  world.host(lags).end();
  world.write(100);
  world.host(lags).must_start();
  EXPECT_TRUE(world.agree({1, 2, 3}));
  EXPECT_EQ(world.shelves(lags).restored, 2U) << "first its own snapshot, then that of the leader";
  EXPECT_GT(world.newest(lags).value, 60U);
  EXPECT_FALSE(world.status(lags).fetching.index.value > 0);
  world.write(50);
  EXPECT_TRUE(world.agree({1, 2, 3}));
  EXPECT_EQ(world.shelves(lags).restored, 2U) << "it received the other entries from the log";
  EXPECT_TRUE(world.host(lags).paths("part-").empty());
}

TEST(HostSnapshots, AFailedRemovalIsFinishedAtAnIdleMemberAndAtARemovedOne) {
  for (const bool is_removed : {false, true}) {
    SnapshotWorld world(3);
    HostWorld& host = world.host(3);
    host.mounted.log = &host.log_disk;
    world.start();
    world.create({1, 2, 3});
    world.write(1);
    ASSERT_TRUE(world.agree({1, 2, 3}));
    ASSERT_EQ(host.told(net::SaveSnapshot{"kv"}).error.code, Code::ok);
    world.write(1);
    ASSERT_TRUE(world.agree({1, 2, 3}));
    host.host().serve({.body = net::SaveSnapshot{"kv"}}, roles::Caller::this_node(),
                      [](const net::Reply& /*reply*/) {});
    while (world.complete(3).size() < 2) ASSERT_TRUE(host.world.run_one());
    host.disk.set_settings({.fail_sync_ppm = 1'000'000});
    ASSERT_TRUE(world.wait([&] { return world.has_said(3, "cannot remove an old snapshot"); }));
    host.disk.set_settings({});
    ASSERT_FALSE(host.paths("tmp-").empty());
    const std::uint64_t leader = world.leader();
    const net::ChangeMembers removal{"kv", world.status(leader).membership_index, world.members({1, 2})};
    if (is_removed) {
      ASSERT_EQ(world.host(leader).told(removal).error.code, Code::ok);
    }
    EXPECT_TRUE(world.wait([&] { return host.paths("tmp-").empty(); })) << is_removed;
    EXPECT_EQ(world.complete(3).size(), 1U);
  }
}

TEST(HostSnapshots, ANewMemberFetchesOne) {
  SnapshotWorld world(3);
  world.start();
  world.create({1, 2});
  world.write(100);
  ASSERT_EQ(world.host(3).told(world.newcomer(3)).error.code, Code::ok);
  world.change_to({1, 2, 3});
  EXPECT_TRUE(world.agree({1, 2, 3}));
  EXPECT_EQ(world.shelves(3).restored, 1U);
}

// The offer does not leave the process, and the receiver connects to its own host.
TEST(HostSnapshots, CanBeFetchedWithinOneHost) {
  SnapshotWorld world(1);
  world.start();
  world.create({1, 2});
  world.write(100);
  ASSERT_EQ(world.host(1).told(world.newcomer(3)).error.code, Code::ok);
  world.change_to({1, 2, 3});
  EXPECT_TRUE(world.agree({1, 2, 3}));
  EXPECT_EQ(world.shelves(1).restored, 1U);
}

TEST(HostSnapshots, AreFetchedFromTheBulkAddress) {
  for (const std::size_t hosts : {3, 1}) {
    SnapshotWorld world(hosts);
    world.each([](HostWorld& host) { host.options.snapshot_listen = host.options.name + ":2"; });
    world.start();
    world.each([](HostWorld& host) { EXPECT_EQ(host.host().bulk_address(), host.options.name + ":2"); });
    world.create({1, 2});
    world.write(100);
    ASSERT_EQ(world.host(3).told(world.newcomer(3)).error.code, Code::ok);
    world.change_to({1, 2, 3});
    EXPECT_TRUE(world.agree({1, 2, 3}));
    std::uint64_t fetches = 0;
    world.each([&](HostWorld& host) { fetches += host.fabric.times_dialled(host.options.snapshot_listen); });
    EXPECT_EQ(fetches, 1U) << hosts;
  }
}

TEST(HostSnapshots, AreTransferredBetweenHostsWithSeveralShards) {
  SnapshotWorld world(3);
  world.each([](HostWorld& host) { host.shards = 3; });
  world.start();
  world.create({1, 2});  // group id 77 is on the last shard
  world.write(100);
  ASSERT_EQ(world.host(3).told(world.newcomer(3)).error.code, Code::ok);
  world.change_to({1, 2, 3});
  EXPECT_TRUE(world.agree({1, 2, 3}));
  EXPECT_EQ(world.shelves(3).restored, 1U);
  EXPECT_FALSE(world.host(3).paths("/snap-").empty());
  world.each([](HostWorld& host) { host.restart(); });
  EXPECT_TRUE(world.agree({1, 2, 3}));
}

TEST(HostSnapshots, W32_ARestartLoadsTheSnapshotAndItsTerm) {
  SnapshotWorld world(3);
  world.start();
  world.create({1, 2, 3});
  world.write(100);
  ASSERT_TRUE(world.agree({1, 2, 3}));
  const std::string before = world.content(1);
  for (const sim::Ending ending : {sim::Ending::killed, sim::Ending::power_lost}) {
    world.each([&](HostWorld& host) { host.end(ending); });
    for (const std::uint64_t n : {1, 2, 3}) world.shelves(n) = {};
    world.start();
    for (const std::uint64_t n : {1, 2, 3}) {
      EXPECT_EQ(world.shelves(n).restored, 1U);
      EXPECT_GT(world.status(n).first.value, 60U) << "the log is short";
      EXPECT_GT(world.peer(n)->node().core().log().last().term.value, 0U);
    }
    EXPECT_TRUE(world.wait([&] { return world.leader() != 0; }));
    ASSERT_TRUE(world.agree({1, 2, 3}));
    EXPECT_EQ(world.content(1), before);
    for (const std::uint64_t n : {1, 2, 3})
      EXPECT_LT(world.shelves(n).applied, 45U) << "only the entries after the snapshot";
  }
  world.write(50);
  EXPECT_TRUE(world.agree({1, 2, 3}));
}

}  // namespace
}  // namespace zraft::host::test
