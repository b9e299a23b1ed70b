// SPDX-License-Identifier: Apache-2.0
//
// Backups of simulated hosts: the state of the best member, of the next one if that fails, and a group that is restored
// from it.
#include "zraft/backup/backup_job.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "test/host/snapshot_world.h"
#include "zraft/backup/restore_job.h"

namespace zraft::backup {
namespace {

using host::test::SnapshotWorld;

constexpr std::size_t state_bytes = 2'500'000;

class BackupJobTest : public testing::Test {
 protected:
  BackupJobTest() {
    world_.start();
    world_.create({1, 2, 3});
    world_.write(25, state_bytes / 25);
    EXPECT_TRUE(world_.agree({1, 2, 3}));
  }

  // `meanwhile` is called after each event.
  Result<Backup> take(const std::function<void()>& meanwhile = nullptr) {
    std::optional<Result<Backup>> taken;
    BackupJob job({loop_, network_, worker_, files_}, options_, Random(1), [&](Result<Backup> how) { taken = how; });
    EXPECT_FALSE(taken.has_value()) << "no callback before the call returns";
    run_until([&] {
      if (meanwhile) meanwhile();
      return taken.has_value();
    });
    return taken.value_or(fail(Code::stopped, "it did not end"));
  }
  Result<Restoration> restore(RestoreOptions options) {
    std::optional<Result<Restoration>> restored;
    const auto backup = open_backup(files_, options_.file);
    RestoreJob job(loop_, network_, std::move(options), *backup, wall_clock_, Random(++seed_),
                   [&](Result<Restoration> how) { restored = how; });
    EXPECT_FALSE(restored.has_value()) << "no callback before the call returns";
    run_until([&] { return restored.has_value(); });
    return restored.value_or(fail(Code::stopped, "it did not end"));
  }
  void run_until(const std::function<bool()>& condition) {
    sim::World& world = world_.host(1).world;
    const Instant end = world.now() + Duration::seconds(200);
    while (!condition() && world.run_one(end)) {
    }
  }
  [[nodiscard]] std::vector<std::string> names() { return files_.list("").value(); }
  // The followers in the order in which they are asked.
  [[nodiscard]] std::vector<std::uint64_t> followers() {
    std::vector<std::uint64_t> numbers{3, 2, 1};
    std::erase(numbers, world_.leader());
    return numbers;
  }

  std::uint64_t wall_clock_ = 1'800'000'000'000'000;  // microseconds since 1970
  std::uint64_t seed_ = 1;
  SnapshotWorld world_{3};
  sim::Process process_ = world_.host(1).world.start(world_.host(1).other, 0);
  sim::SimLoop loop_{world_.host(1).world, process_};
  sim::SimNetwork network_{world_.host(1).fabric, process_, "c1"};
  sim::SimWorker worker_{world_.host(1).world, process_, Duration::milliseconds(1)};
  sim::Disk disk_{world_.host(1).world, world_.host(1).other, {}};
  sim::SimFiles files_{disk_, process_};
  BackupOptions options_{.hosts = {"n2:1"}, .group = "kv", .file = "kv.bak"};
};

TEST_F(BackupJobTest, TakesTheStateFromAFollowerAndRestoresIt) {
  const auto taken = take();
  ASSERT_TRUE(taken) << taken.error().text;
  EXPECT_EQ(taken->peer, world_.member(followers()[0]).peer);
  EXPECT_EQ(taken->group, "kv");
  EXPECT_GT(taken->state_bytes, state_bytes);
  EXPECT_EQ(names(), std::vector<std::string>{"kv.bak"});
  const auto opened = open_backup(files_, "kv.bak");
  ASSERT_TRUE(opened) << opened.error().text;
  EXPECT_EQ((*opened)->header().manifest.meta.last.index, taken->index);
  EXPECT_EQ((*opened)->bytes(), taken->bytes);

  RestoreOptions options{.file = "kv.bak", .group = "copy", .peers = {"n1@n1:1", "n2@n2:1"}, .is_dry_run = true};
  const auto checked = restore(options);
  ASSERT_TRUE(checked) << checked.error().text;
  EXPECT_EQ(checked->group_id, raft::GroupId{});
  options.is_dry_run = false;
  const auto restored = restore(options);
  ASSERT_TRUE(restored) << restored.error().text;
  EXPECT_NE(restored->group_id, raft::GroupId{});
  net::Reply read;
  world_.wait([&] {
    read = world_.host(1).told(net::Query{.group = "copy", .data = ""});
    return read.error.code == Code::ok;
  });
  ASSERT_TRUE(std::holds_alternative<net::Data>(read.body)) << read.error.text;
  EXPECT_EQ(std::get<net::Data>(read.body).data, world_.content(1));
  const auto again = restore({.file = "kv.bak", .group = "copy", .peers = {"n3@n3:1", "n1@n1:1"}, .is_dry_run = true});
  ASSERT_TRUE(again) << again.error().text;
  EXPECT_EQ(again->peers[0].problem.code, Code::ok);
  EXPECT_EQ(again->peers[1].problem.code, Code::already_present);
}

// Versions, fencing tokens and ids of sessions are indexes. None that the former group has given out after the backup
// may be given out again.
TEST_F(BackupJobTest, ContinuesAboveAllNumbersOfTheFormerGroup) {
  const auto taken = take();
  ASSERT_TRUE(taken) << taken.error().text;
  std::uint64_t last = taken->index.value;
  for (const std::uint64_t now : {wall_clock_, std::uint64_t{0}}) {
    wall_clock_ = now;
    const std::string group = "copy" + std::to_string(now);
    const auto restored = restore({.file = "kv.bak", .group = group, .peers = {"n1@n1:1"}});
    ASSERT_TRUE(restored) << restored.error().text;
    const net::Reply reply = world_.host(1).told(net::GetStatus{group});
    const raft::Index first = std::get<net::Status>(reply.body).peers.front().first;
    EXPECT_GE(first.value, std::max(now, last + (std::uint64_t{1} << 32)));
  }
}

TEST_F(BackupJobTest, IsNotRestoredToNodesOfDifferentClusters) {
  ASSERT_TRUE(take());
  for (const std::uint64_t n : {1, 2}) {
    world_.host(n).options.cluster = n == 1 ? "prod" : "test";
    world_.host(n).restart();
  }
  for (const bool is_dry_run : {true, false}) {
    const auto restored =
        restore({.file = "kv.bak", .group = "copy", .peers = {"n1@n1:1", "n2@n2:1"}, .is_dry_run = is_dry_run});
    ASSERT_FALSE(restored);
    EXPECT_EQ(restored.error().code, Code::wrong_owner) << restored.error().text;
  }
}

TEST_F(BackupJobTest, TriesTheNextMemberIfOneCannotWriteASnapshotAndTheLeaderLast) {
  const std::uint64_t leader = world_.leader();
  for (const std::uint64_t n : followers()) world_.shelves(n).snapshot = Error{Code::no_space, "the disk is full"};
  const auto taken = take();
  ASSERT_TRUE(taken) << taken.error().text;
  EXPECT_EQ(taken->peer, world_.member(leader).peer);
  world_.shelves(leader).snapshot = Error{Code::no_space, "the disk is full"};
  world_.write(1);  // or the leader has the snapshot already
  options_.file = "other.bak";
  const auto failed = take();
  ASSERT_FALSE(failed);
  EXPECT_EQ(failed.error().code, Code::no_space);
  EXPECT_NE(failed.error().text.find(":1: the disk is full"), std::string::npos) << failed.error().text;
  EXPECT_EQ(names(), std::vector<std::string>{"kv.bak"});
}

TEST_F(BackupJobTest, StartsAgainWithTheNextMemberIfOneDiesDuringTheTransfer) {
  const std::uint64_t first = followers()[0];
  std::uint64_t received = 0;
  options_.bytes_per_second = state_bytes / 5;
  options_.progress = [&](const client::Waiting& waiting) {
    if (!waiting.fetching.empty()) received = waiting.fetching.front().progress.bytes;
  };
  const auto taken = take([&] {
    if (received > 0 && world_.host(first).is_up()) world_.host(first).end();
  });
  EXPECT_FALSE(world_.host(first).is_up());
  ASSERT_TRUE(taken) << taken.error().text;
  EXPECT_EQ(taken->peer, world_.member(followers()[1]).peer);
  EXPECT_EQ(names(), std::vector<std::string>{"kv.bak"});
}

TEST_F(BackupJobTest, RefusesTheSnapshotOfARestartedSurvivor) {
  for (const std::size_t n : {1, 2, 3}) world_.host(n).end();
  world_.host(2).must_start();
  const auto taken = take();
  ASSERT_FALSE(taken);
  EXPECT_EQ(taken.error().code, Code::not_leader) << taken.error().text;
  EXPECT_TRUE(names().empty());
}

// The member still names its leader, and the others go on without it.
TEST_F(BackupJobTest, AMemberThatHasJustLostItsLeaderWritesNoCurrentSnapshot) {
  const std::uint64_t left = followers()[0];
  for (const std::size_t n : {1, 2, 3}) {
    if (n != left) world_.host(n).end();
  }
  ASSERT_NE(world_.status(left).leader, "");
  EXPECT_NE(world_.host(left).told(net::SaveSnapshot{.group = "kv", .is_current = true}).error.code, Code::ok);
}

TEST_F(BackupJobTest, WaitsForAnElection) {
  options_.hosts = {"n1:1", "n2:1", "n3:1"};
  for (const std::size_t n : {1, 2, 3}) world_.host(n).end();
  for (const std::size_t n : {1, 2, 3}) world_.host(n).must_start();
  const auto taken = take();
  ASSERT_TRUE(taken) << taken.error().text;
  EXPECT_GT(taken->state_bytes, state_bytes);
}

TEST_F(BackupJobTest, RespectsTheRateLimit) {
  options_.bytes_per_second = state_bytes / 10;
  const Instant begun = loop_.now();
  const auto taken = take();
  ASSERT_TRUE(taken) << taken.error().text;
  EXPECT_GT(loop_.now() - begun, Duration::seconds(5));  // the last chunk does not wait for its own time
  EXPECT_LT(loop_.now() - begun, Duration::seconds(12));
}

TEST_F(BackupJobTest, EndsIfTheFileCannotBeWritten) {
  ASSERT_TRUE(files_.open("kv.bak", storage::OpenMode::create));
  const std::uint64_t next = followers()[1];
  const std::size_t written = world_.shelves(next).written;
  const auto taken = take();
  ASSERT_FALSE(taken);
  EXPECT_EQ(taken.error().code, Code::already_present) << taken.error().text;
  EXPECT_EQ(world_.shelves(next).written, written) << "no other member writes a snapshot";
  EXPECT_EQ(names(), std::vector<std::string>{"kv.bak"});
}

TEST_F(BackupJobTest, FailsIfTheGroupDoesNotExist) {
  options_.group = "other";
  EXPECT_EQ(take().error().code, Code::not_found);
  EXPECT_TRUE(names().empty());
}

}  // namespace
}  // namespace zraft::backup
