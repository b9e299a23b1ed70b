// SPDX-License-Identifier: Apache-2.0
//
// A closed segment of the log is damaged while the host runs. Peers of every kind must make it unnecessary, so that the
// next start finds an intact log.
#include <gtest/gtest.h>

#include "test/host/snapshot_world.h"

namespace zraft::host::test {
namespace {

class LogDamage : public ::testing::Test {
 protected:
  // Creates a group with several log segments and no snapshot.
  void begin() {
    host().options.snapshots.entries = 0;
    world_.start();
    world_.create({1});
    world_.write(20, 10'000);
  }
  HostWorld& host() { return world_.host(1); }
  static std::string oldest() { return "log/wal-0000000000000001"; }
  void damage() { host().disk.flip(oldest(), 4096 + 100, 3); }
  bool shows(const std::string& part) { return world_.has_said(1, part); }
  std::string told_problem() {
    const net::Reply reply = host().told(net::GetStatus{"kv"});
    return std::get<net::Status>(reply.body).peers.at(0).problem;
  }
  void expect_repaired() {
    EXPECT_TRUE(world_.wait([&] { return host().paths(oldest()).empty(); }, Duration::seconds(300)));
    EXPECT_TRUE(world_.wait([&] { return shows("does not need wal-0000000000000001"); }));
    EXPECT_EQ(told_problem(), "");
    const std::string before = world_.content(1);
    host().restart();
    EXPECT_TRUE(world_.agree({1}));
    EXPECT_EQ(world_.content(1), before);
  }

  SnapshotWorld world_{1};
};

TEST_F(LogDamage, IsReportedAndSnapshotsReplaceTheSegment) {
  begin();
  damage();
  EXPECT_TRUE(world_.wait([&] { return shows("the log is damaged: log/wal-0000000000000001 at byte 4096"); }));
  expect_repaired();
  EXPECT_GT(world_.newest(1), raft::Index{20});
}

TEST_F(LogDamage, IsShownInTheStatusUntilTheSegmentIsRemoved) {
  begin();
  world_.shelves(1).snapshot = Error{Code::io, "this shelf cannot be written"};
  damage();
  EXPECT_TRUE(world_.wait([&] { return shows("the log is damaged"); }));
  EXPECT_NE(told_problem().find("wal-0000000000000001 at byte 4096"), std::string::npos) << told_problem();
  world_.run(Duration::seconds(30));
  EXPECT_FALSE(host().paths(oldest()).empty());
  // At the second request, the member writes its entries again.
  expect_repaired();
  EXPECT_EQ(world_.newest(1), raft::Index{});
}

TEST_F(LogDamage, AMemberWithoutSnapshotsWritesItsEntriesAgain) {
  begin();
  world_.shelves(1).snapshot = Error{Code::unsupported, "shelves have no snapshots"};
  damage();
  expect_repaired();
  EXPECT_EQ(world_.newest(1), raft::Index{});
}

TEST_F(LogDamage, AStoppedMemberWritesItsEntriesAgain) {
  begin();
  world_.shelves(1).apply = Error{Code::io, "this shelf is broken"};
  (void)host().ask(net::Propose{"kv", "one more"}, Duration::seconds(1));
  ASSERT_NE(told_problem(), "");
  damage();
  EXPECT_TRUE(world_.wait([&] { return host().paths(oldest()).empty(); }, Duration::seconds(300)));
  world_.shelves(1).apply.reset();
  host().restart();
  EXPECT_TRUE(world_.wait([&] { return world_.status(1).role == "leader" && told_problem().empty(); }));
  EXPECT_TRUE(world_.wait([&] { return world_.status(1).applied >= raft::Index{21}; }));
}

TEST_F(LogDamage, AQuarantinedMemberWritesItsEntriesAgain) {
  begin();
  host().end();
  world_.shelves(1).open = Error{Code::corrupt, "this shelf is broken"};
  host().must_start();
  ASSERT_NE(told_problem(), "");
  damage();
  EXPECT_TRUE(world_.wait([&] { return host().paths(oldest()).empty(); }, Duration::seconds(300)));
  world_.shelves(1).open.reset();
  host().restart();
  EXPECT_TRUE(world_.agree({1}));
}

// The log keeps the entries before a snapshot for members that lag. It does not need them.
TEST(CoveredLog, ADamagedOrMissingSegmentStopsTheStartOnlyIfNoSnapshotCoversIt) {
  for (const bool is_gone : {false, true}) {
    for (const int segment : {1, 2, 5}) {
      SCOPED_TRACE(std::to_string(is_gone) + " " + std::to_string(segment));
      SnapshotWorld world(1);
      HostWorld& host = world.host(1);
      host.options.snapshots.entries = 0;
      host.options.log_bytes_retained = 1U << 20;
      world.start();
      world.create({1});
      world.write(15, 10'000);
      ASSERT_EQ(host.told(net::SaveSnapshot{"kv"}).error.code, Code::ok);
      world.write(20, 10'000);
      world.run(Duration::seconds(1));
      host.end();
      const std::string path = "log/wal-000000000000000" + std::to_string(segment);
      is_gone ? host.disk.unlink(path) : host.disk.flip(path, 4096 + 100, 3);
      const Result<> started = host.start();
      ASSERT_EQ(started.has_value(), segment != 5);
      if (!started) continue;
      EXPECT_TRUE(world.agree({1}));
      world.write(10, 10'000);
      host.end(sim::Ending::power_lost);
      host.must_start();
      EXPECT_TRUE(world.agree({1}));
      EXPECT_TRUE(world.wait([&] { return host.paths("log/wal-0000000000000001").empty(); }));
    }
  }
}

TEST_F(LogDamage, TheLossOfTheNewestEntriesIsAWarning) {
  begin();
  world_.run(Duration::seconds(5));
  host().end();
  for (const std::string& path : host().paths("log/wal-")) {
    if (path != oldest()) host().disk.forget_from(path, 4096);
  }
  host().must_start();
  EXPECT_TRUE(shows("the disk lost the newest entries"));
}

}  // namespace
}  // namespace zraft::host::test
