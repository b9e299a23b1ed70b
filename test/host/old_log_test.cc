// SPDX-License-Identifier: Apache-2.0
//
// A member that was away catches up from the leader's disk, unless a snapshot is cheaper.
#include <gtest/gtest.h>

#include "test/host/snapshot_world.h"

namespace zraft::host::test {
namespace {

// The state has 4 MB, and a segment of the log 64 KiB.
class CatchingUp : public testing::Test {
 protected:
  void begin(std::size_t commands = 200) {
    world_.start();
    world_.create({1, 2, 3});
    world_.write(commands, 20'000);
    ASSERT_TRUE(world_.agree({1, 2, 3}));
    late_ = (world_.leader() % 3) + 1;
    world_.host(late_).end();
    world_.run(Duration::seconds(5));
  }
  // Restarts the member that was away. Returns the number of snapshots that it has installed from other members.
  std::size_t come_back() {
    world_.shelves(late_).restored = 0;
    world_.host(late_).must_start();
    EXPECT_TRUE(world_.agree({1, 2, 3}));
    return world_.shelves(late_).restored - 1;
  }

  SnapshotWorld world_{3};
  std::uint64_t late_ = 0;
};

TEST_F(CatchingUp, NeedsNoSnapshotAlsoAfterARestartOfTheLeader) {
  begin();
  world_.write(100, 20'000);
  world_.host(world_.leader()).restart();
  world_.write(30, 20'000);
  EXPECT_EQ(come_back(), 0U);
}

TEST_F(CatchingUp, NeedsNoSnapshotASecondTime) {
  begin();
  world_.write(60, 20'000);
  ASSERT_EQ(come_back(), 0U);
  world_.write(200, 20'000);  // reuses the segments from which the member first caught up
  ASSERT_TRUE(world_.agree({1, 2, 3}));
  world_.host(late_).end();
  world_.run(Duration::seconds(2));
  world_.write(60, 20'000);
  EXPECT_EQ(come_back(), 0U);
}

TEST_F(CatchingUp, NeedsNoRoomForSnapshotsOnADiskThatHasOnlyTheLog) {
  world_.each([](HostWorld& host) {
    host.log_disk.set_settings({.told_bytes = 12'000'000});
    host.mounted.log = &host.log_disk;
  });
  begin(600);
  world_.write(60, 20'000);
  EXPECT_EQ(come_back(), 0U);
}

TEST_F(CatchingUp, NeedsASnapshotIfTheLogMayNotGrow) {
  world_.each([](HostWorld& host) { host.options.max_log_size = std::size_t{1} << 20; });
  begin();
  world_.write(130, 20'000);
  EXPECT_LE(world_.host(world_.leader()).paths("wal/").size(), 40U);
  EXPECT_EQ(come_back(), 1U);
}

}  // namespace
}  // namespace zraft::host::test
