// SPDX-License-Identifier: Apache-2.0
//
// How long a peer keeps snapshots that are being sent, or were sent recently. Uses simulated seams.
#include "zraft/snapshots/peer_snapshots.h"

#include <gtest/gtest.h>

#include "sim/disk.h"
#include "sim/network.h"
#include "sim/worker.h"

namespace zraft::host::test {
namespace {

raft::SnapshotMeta up_to(std::uint64_t index) {
  raft::SnapshotMeta meta;
  meta.last = {{1}, {index}};
  return meta;
}

class KeptSnapshots : public ::testing::Test {
 protected:
  // Writes a snapshot and waits for it.
  void save(std::uint64_t index) {
    std::optional<Result<>> done;
    const auto write = [](node::SnapshotWriter& writer) -> Result<> {
      if (auto begun = writer.begin("file"); !begun) return begun;
      return writer.append("content");
    };
    snapshots_.save(up_to(index), write, [&done](Result<> how) { done = std::move(how); });
    while (!done) ASSERT_TRUE(world_.run_one());
    ASSERT_TRUE(done->has_value()) << done->error().text;
  }
  // Opens the snapshot to send to a member that already has a part of the snapshot `partial`, or that received a
  // damaged chunk.
  std::shared_ptr<snapshots::SharedSnapshot> send(std::optional<raft::Position> partial = {},
                                                  std::optional<net::WantChunk> damaged = {}) {
    std::optional<Result<std::shared_ptr<snapshots::SharedSnapshot>>> opened;
    const net::FetchSnapshot asked{.group = {7}, .from = {1}, .to = {2}, .partial = partial, .damaged = damaged};
    snapshots_.open(asked, [&opened](auto found) { opened = std::move(found); });
    while (!opened && world_.run_one()) {
    }
    return opened && *opened ? **opened : nullptr;
  }
  void run(Duration length) { world_.run_until(world_.now() + length); }
  std::vector<std::string> on_disk() { return files_.list("kept").value_or(std::vector<std::string>{}); }

  std::string told_;
  sim::World world_{1};
  sim::Fabric fabric_{world_, {}};
  sim::HostId id_ = world_.add_host("h");
  sim::Disk disk_{world_, id_, {}};
  sim::Process process_ = world_.start(id_, 0);
  sim::SimLoop loop_{world_, process_};
  sim::SimNetwork network_{fabric_, process_, "h"};
  sim::SimWorker worker_{world_, process_, Duration::microseconds(300)};
  sim::SimFiles files_{disk_, process_};
  snapshots::PeerSnapshots snapshots_{
      {.loop = loop_, .network = network_, .worker = worker_, .files = files_, .scrub_rate = nullptr},
      {},
      {.group = {7}, .self = {1}, .backend = "test", .directory = "kept"},
      {},
      Random(1),
      [this](LogLevel, std::string_view line) { told_ += line; }};
};

// The receiver may return for the rest, perhaps over another link.
TEST_F(KeptSnapshots, P59_AreKeptForTenSecondsAfterATransfer) {
  save(10);
  auto sent = send();
  ASSERT_NE(sent, nullptr);
  save(20);
  run(Duration::seconds(60));
  EXPECT_EQ(on_disk(), (std::vector<std::string>{"snap-10-1", "snap-20-1"})) << "it is being sent";
  sent.reset();
  run(Duration::seconds(9));
  EXPECT_EQ(on_disk().size(), 2U);
  auto rest = send(up_to(10).last);
  ASSERT_NE(rest, nullptr);
  EXPECT_EQ(rest->parsed.meta.last, up_to(10).last) << "the same snapshot is continued";
  run(Duration::seconds(60));
  rest.reset();
  run(Duration::seconds(9));
  EXPECT_EQ(on_disk().size(), 2U);
  run(Duration::seconds(2));
  EXPECT_EQ(on_disk(), std::vector<std::string>{"snap-20-1"});
  rest = send(up_to(10).last);
  ASSERT_NE(rest, nullptr);
  EXPECT_EQ(rest->parsed.meta.last, up_to(20).last) << "a late receiver gets the newest snapshot";
}

// Serves the snapshots of a member on the first connection to "h:1".
struct ServingMember final : node::LinkHandler {
  ServingMember(node::Loop& loop, node::Network& network, snapshots::PeerSnapshots& snapshots) : rate(loop, 0) {
    const auto accept = [this, &loop, &snapshots](std::unique_ptr<node::Link> accepted) {
      link = std::move(accepted);
      link->set_handler(this);
      link->send(node::FrameKind::hello, {piece_of(net::encode(hello))});
      sender.emplace(loop, *link, rate, [&](auto asked, auto found) { snapshots.open(asked, std::move(found)); });
    };
    listener = network.listen("h:1", accept).value();
  }
  void on_frame(node::FrameKind kind, const SharedBytes& body) override {
    EXPECT_TRUE(kind != node::FrameKind::bulk || sender->on_message(*body));
  }
  void on_closed(const Error& /*why*/) override {}

  const net::Hello hello{.role = net::Hello::Role::host, .name = "h"};
  snapshots::RateLimiter rate;
  std::unique_ptr<node::Listener> listener;
  std::unique_ptr<node::Link> link;
  std::optional<snapshots::SnapshotSender> sender;
};

// An earlier process has fetched the newer one from another leader, and has ended before it installed it.
TEST_F(KeptSnapshots, AFetchedOneStaysUntilItIsReadAlthoughANewerOneIsThere) {
  save(10);
  const ServingMember source(loop_, network_, snapshots_);
  storage::SnapshotManifest newer = send()->parsed;
  newer.meta = up_to(20);
  snapshots::PeerSnapshots receiver(
      {.loop = loop_, .network = network_, .worker = worker_, .files = files_, .scrub_rate = nullptr},
      {.hello = &source.hello}, {.group = {7}, .self = {2}, .backend = "test", .directory = "fetched"},
      {.complete = {newer}, .can_sync = true}, Random(2), [](LogLevel, std::string_view) {});
  receiver.learn({1}, "h:1");
  receiver.fetch({.from = {1}, .last = up_to(10).last, .term = {1}}, [](const auto& got) { EXPECT_TRUE(got); });
  run(Duration::seconds(1));
  Result<> read = fail(Code::timeout, "no answer");
  receiver.read(up_to(10).last, [](auto& /*reader*/) { return Result<>(); }, [&read](Result<> how) { read = how; });
  run(Duration::seconds(1));
  EXPECT_TRUE(read) << read.error().text;
  EXPECT_EQ(files_.list("fetched").value(), std::vector<std::string>());
}

TEST_F(KeptSnapshots, AreWrittenWhenAMemberNeedsTheFirstOne) {
  int wanted = 0;
  snapshots_.set_lost([&wanted] { ++wanted; });
  EXPECT_EQ(send(), nullptr);
  EXPECT_EQ(send(), nullptr);
  EXPECT_EQ(wanted, 1);
}

// Only after an error of the disk does a member start again by itself.
TEST_F(KeptSnapshots, ThatTheDiskHasDamagedAreNoFaultOfTheStateMachine) {
  save(10);
  const auto code_of_refusal = [this] {
    Code code = Code::ok;
    snapshots_.read(
        up_to(10).last, [](node::SnapshotReader&) -> Result<> { return fail(Code::corrupt, "it makes no sense"); },
        [&code](const Result<>& how) { code = how.error().code; });
    run(Duration::seconds(1));
    return code;
  };
  EXPECT_EQ(code_of_refusal(), Code::corrupt);
  disk_.flip("kept/snap-10-1/file", 3, 1);
  EXPECT_EQ(code_of_refusal(), Code::io);
}

TEST_F(KeptSnapshots, AreVerifiedAgainIfAChunkArrivedDamaged) {
  save(10);
  save(20);
  int lost = 0;
  snapshots_.set_lost([&lost] { ++lost; });
  const net::WantChunk chunk{.file = 0, .chunk = 0};
  auto sent = send(up_to(20).last, chunk);
  ASSERT_NE(sent, nullptr) << "the chunk was damaged on the network";
  EXPECT_EQ(lost, 0);
  sent.reset();
  disk_.flip("kept/snap-20-1/file", 3, 1);
  ASSERT_NE(send(up_to(20).last), nullptr) << "no receiver has reported damage";
  EXPECT_NE(send(up_to(20).last, net::WantChunk{.file = 7, .chunk = 0}), nullptr) << "there is no such chunk";
  EXPECT_EQ(send(up_to(20).last, chunk), nullptr);
  EXPECT_EQ(lost, 1) << "a new snapshot is requested";
  save(30);
  EXPECT_NE(send(up_to(20).last, chunk), nullptr);
}

TEST_F(KeptSnapshots, P59_AreKeptForTheSlowerOfTwoReceivers) {
  save(10);
  auto one = send();
  auto other = send();
  save(20);
  one.reset();
  run(Duration::seconds(60));
  EXPECT_EQ(on_disk().size(), 2U);
  other.reset();
  run(Duration::seconds(11));
  EXPECT_EQ(on_disk(), std::vector<std::string>{"snap-20-1"});
}

// Each snapshot has the same parts, which it shares if it can.
class SnapshotsWithParts : public KeptSnapshots {
 protected:
  static constexpr int part_count = 10;
  static std::string part(int number) { return std::string(node::snapshot_part_prefix) + std::to_string(number); }

  void begin_save(snapshots::PeerSnapshots& snapshots, std::uint64_t index) {
    const auto write = [this](node::SnapshotWriter& writer) -> Result<> {
      written_ = 0;
      for (int number = 0; number < part_count; ++number) {
        if (writer.share(part(number))) continue;
        ++written_;
        if (auto begun = writer.begin(part(number)); !begun) return begun;
        if (auto added = writer.append(Bytes(part_bytes_, 'p')); !added) return added;
      }
      return {};
    };
    snapshots.save(up_to(index), write, [](const Result<>& how) { EXPECT_TRUE(how.has_value()); });
  }
  int parts_written(std::uint64_t index) {
    begin_save(snapshots_, index);
    run(Duration::seconds(1));
    return written_;
  }

  std::size_t part_bytes_ = 1 << 20;
  int written_ = 0;
};

TEST_F(SnapshotsWithParts, ShareOnlyIntactPartsAfterDamageWasFound) {
  EXPECT_EQ(parts_written(10), part_count);
  const auto held = send();
  EXPECT_EQ(parts_written(20), 0);
  int lost = 0;
  snapshots_.set_lost([&lost] { ++lost; });
  disk_.flip("kept/snap-10-1/" + part(0), 3, 1);
  send(up_to(10).last, net::WantChunk{.file = 0, .chunk = 0});
  EXPECT_EQ(lost, 1) << "the newest snapshot shares the part";
  EXPECT_EQ(parts_written(30), 1);
  EXPECT_EQ(parts_written(40), 0);
  EXPECT_EQ(lost, 1);
}

TEST_F(SnapshotsWithParts, VerifyAllPartsOnRequestAndReportDamage) {
  part_bytes_ = 4 << 20;  // more in all than a snapshot verifies by itself
  parts_written(10);
  run(Duration::seconds(10));
  for (int number = 0; number < part_count; ++number) disk_.flip("kept/snap-10-1/" + part(number), 3, 1);
  snapshots_.doubt_all_parts();
  parts_written(20);
  run(Duration::seconds(10));
  EXPECT_EQ(written_, part_count);
  EXPECT_TRUE(told_.contains("a part of the last snapshot is corrupt")) << told_;
}

TEST_F(SnapshotsWithParts, AreWrittenAgainIfDamageIsFoundWhileOneIsWritten) {
  parts_written(10);
  int lost = 0;
  snapshots_.set_lost([&lost] { ++lost; });
  disk_.flip("kept/snap-10-1/" + part(0), 3, 1);
  snapshots_.open({.group = {7}, .from = {1}, .to = {2}, .partial = up_to(10).last, .damaged = net::WantChunk{}},
                  [](auto) {});
  const int rewritten = parts_written(20);
  EXPECT_EQ(lost, 2);
  EXPECT_EQ(rewritten + parts_written(30), 1);
}

// The scrubber reads one part a second, and the snapshot is replaced every three seconds.
TEST_F(SnapshotsWithParts, AreScrubbedToTheirLastPartAlthoughTheyAreReplacedOften) {
  parts_written(10);
  disk_.flip("kept/snap-10-1/" + part(part_count - 1), 3, 1);
  std::vector<storage::SnapshotManifest> complete = snapshots_.complete();
  snapshots::RateLimiter rate(loop_, 1 << 20);
  bool is_found = false;
  const snapshots::SnapshotScrubber scrubber(
      {.loop = loop_, .tasks = *snapshots_.tasks(), .files = files_, .rate = rate}, "kept", complete, Random(1),
      [&is_found](raft::Position, const Error&) { is_found = true; });
  for (int round = 0; round < 220 && !is_found; ++round) {
    run(Duration::seconds(3));
    const auto path = [&] { return "kept/snap-" + std::to_string(complete[0].meta.last.index.value) + "-1"; };
    const std::string before = path();
    ++complete[0].meta.last.index.value;
    ASSERT_TRUE(files_.make_directory(path()));
    for (int number = 0; number < part_count; ++number) {
      ASSERT_TRUE(files_.link(before + "/" + part(number), path() + "/" + part(number)));
    }
  }
  EXPECT_TRUE(is_found);
}

}  // namespace
}  // namespace zraft::host::test
