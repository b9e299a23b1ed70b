// SPDX-License-Identifier: Apache-2.0
//
// A client gives a state to a simulated host, which makes a peer of it: what it is told of every end.
#include "zraft/backup/snapshot_upload.h"

#include <gtest/gtest.h>

#include <optional>

#include "test/host/host_world.h"
#include "test/host/transfer_world.h"

namespace zraft::backup {
namespace {

using host::test::HostWorld;
using host::test::make_snapshot;

// Accepts any snapshot.
class Taker final : public node::StateMachine {
 public:
  explicit Taker(std::function<void()> load) : load_(std::move(load)) {}
  node::Applied apply(const node::Command& command) override { return {Bytes(command.data)}; }
  [[nodiscard]] Result<node::Queried> query(BytesView) const override { return node::Queried{}; }
  Result<> restore(node::SnapshotReader& reader) override {
    load_();
    const auto size = reader.size("state");
    return size ? Result<>() : fail(size);
  }

 private:
  const std::function<void()> load_;
};

class SnapshotUploadTest : public testing::Test {
 protected:
  SnapshotUploadTest() {
    host_.backends["echo"] = [this] { return std::make_unique<Taker>([this] { while_loading_(); }); };
    host_.must_start();
    wanted_.peer = {.group = "kv",
                    .group_id = {77},
                    .backend = "echo",
                    .self = {101},
                    .peer = "p1@n1:1",
                    .membership = raft::membership_of({{{101}, "p1@n1:1"}})};
    wanted_.snapshot = make_snapshot(9, {{"empty", 0}, {"state", 3'000'000}});
    wanted_.snapshot->parsed.meta.membership = wanted_.peer.membership;
    host::test::add_no_sessions(*wanted_.snapshot);
  }

  std::optional<Result<>> upload() {
    std::optional<Result<>> ended;
    wanted_.progress = [this](const client::Waiting& waiting) {
      seen_.push_back(waiting.fetching.front().progress.bytes);
    };
    const SnapshotUpload upload(loop_, network_, wanted_, [&ended](Result<> how) { ended = std::move(how); });
    EXPECT_FALSE(ended.has_value()) << "called back before the call returned";
    const Instant until = host_.world.now() + Duration::seconds(200);
    while (!ended && host_.world.run_one(until)) {
    }
    return ended;
  }
  void expect_failed(const std::optional<Result<>>& ended, Code code, const std::string& words) {
    ASSERT_TRUE(ended && !ended->has_value());
    EXPECT_EQ(ended->error().code, code) << ended->error().text;
    EXPECT_NE(ended->error().text.find(words), std::string::npos) << ended->error().text;
  }

  std::function<void()> while_loading_ = [] {};
  HostWorld host_;
  sim::Process process_ = host_.world.start(host_.other, 0);
  sim::SimLoop loop_{host_.world, process_};
  sim::SimNetwork network_{host_.fabric, process_, "c1"};
  SnapshotUpload::Wanted wanted_;
  std::vector<std::uint64_t> seen_;
};

TEST_F(SnapshotUploadTest, EndsWhenThePeerRunsAndHasTheState) {
  const auto ended = upload();
  ASSERT_TRUE(ended && ended->has_value()) << (ended ? ended->error().text : "it did not end");
  ASSERT_EQ(host_.host().peers().size(), 1U);
  EXPECT_EQ(host_.host().peers().begin()->second->snapshots().complete().back(), wanted_.snapshot->parsed);
  EXPECT_EQ(host_.propose("kv", "x").error.code, Code::ok);
}

TEST_F(SnapshotUploadTest, RespectsTheRateLimitAndReportsItsProgress) {
  const Instant begun = host_.world.now();
  wanted_.bytes_per_second = 300'000;
  const auto ended = upload();
  ASSERT_TRUE(ended && ended->has_value()) << (ended ? ended->error().text : "it did not end");
  EXPECT_GT(host_.world.now() - begun, Duration::seconds(5));
  EXPECT_GT(seen_.size(), 20U);
  EXPECT_TRUE(std::ranges::is_sorted(seen_));
  EXPECT_GT(seen_.back(), 2'000'000U);
}

TEST_F(SnapshotUploadTest, ReturnsTheErrorOfAHostThatRefuses) {
  wanted_.peer.backend = "rocks";
  expect_failed(upload(), Code::bad_request, "node n1 has no backend \"rocks\"");
  EXPECT_TRUE(host_.host().peers().empty());
}

TEST_F(SnapshotUploadTest, ReturnsTheErrorThatTheHostFinds) {
  dynamic_cast<host::test::MemoryFile&>(*wanted_.snapshot->files[1]).flip(1'500'000);
  expect_failed(upload(), Code::corrupt, "state");
  EXPECT_TRUE(host_.host().peers().empty());
}

TEST_F(SnapshotUploadTest, FailsIfNoHostListens) {
  host_.end();
  expect_failed(upload(), Code::all_failed, "n1:1");
}

TEST_F(SnapshotUploadTest, FailsIfTheHostSendsNothing) {
  host::test::Source silent(host_.world, host_.fabric, "n2", wanted_.snapshot);
  silent.is_silent = true;
  wanted_.peer.peer = "p1@" + silent.address;
  expect_failed(upload(), Code::timeout, "no answer for 60 seconds");
}

TEST_F(SnapshotUploadTest, WaitsWhileTheHostLoadsALargeState) {
  while_loading_ = [this] { host_.run(Duration::seconds(90)); };
  const auto ended = upload();
  ASSERT_TRUE(ended && ended->has_value()) << (ended ? ended->error().text : "it did not end");
}

TEST_F(SnapshotUploadTest, FailsInTimeIfTheHostFreezes) {
  const Instant begun = host_.world.now();
  wanted_.silence_max = Duration::seconds(10);
  while_loading_ = [this] { host_.world.pause(host_.id, Duration::seconds(300)); };
  expect_failed(upload(), Code::timeout, "no answer for 10 seconds");
  EXPECT_LT(host_.world.now() - begun, Duration::seconds(12));
}

}  // namespace
}  // namespace zraft::backup
