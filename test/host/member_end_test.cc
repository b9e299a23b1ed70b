// SPDX-License-Identifier: Apache-2.0
//
// When a member ends, its state machine is destroyed before the next one is created, the member keeps no old log files
// alive, and nothing waits for the member for ever.
#include <gtest/gtest.h>

#include <algorithm>

#include "test/host/recover_world.h"
#include "test/host/snapshot_world.h"

namespace zraft::host::test {
namespace {

net::DestroyPeer destruction_of(const net::StartPeer& start) {
  return {.group = start.group, .group_id = start.group_id, .self = start.self};
}

std::string role_at(HostWorld& host, const std::string& group = "kv") {
  const net::Reply reply = host.told(net::GetStatus{group});
  const auto* status = std::get_if<net::Status>(&reply.body);
  return status == nullptr ? reply.error.text : status->peers.at(0).role;
}

void lead_at(SnapshotWorld& world, std::uint64_t number) {
  ASSERT_TRUE(world.wait([&] {
    const std::uint64_t leads = world.leader();
    if (leads != 0 && leads != number) world.host(leads).told(net::TransferLeadership{"kv", world.member(number).id});
    return leads == number;
  }));
}

void keep_only(SnapshotWorld& world, const std::vector<std::uint64_t>& numbers) {
  ASSERT_TRUE(world.wait([&] {
    const std::uint64_t leads = world.leader();
    if (leads == 0) return false;
    const net::ChangeMembers change{"kv", world.status(leads).membership_index, world.members(numbers)};
    return world.host(leads).told(change).error.code == Code::ok;
  }));
}

TEST(MemberEnd, TheHostRemovesARunningMember) {
  HostWorld host;
  host.must_start();
  const net::StartPeer start = lone_peer("kv");
  ASSERT_EQ(host.told(start).error.code, Code::ok);
  ASSERT_EQ(host.propose("kv", "first").error.code, Code::ok);
  host.host().shard(0).members().remove({start.group_id, start.self});
  host.run(Duration::seconds(1));
  const net::PeerStatus status = std::get<net::Status>(host.told(net::GetStatus{"kv"}).body).peers.at(0);
  EXPECT_TRUE(status.is(net::MemberRole::removed));
  EXPECT_NE(status.last, raft::Index{}) << "its data is kept";
  EXPECT_EQ(host.told(net::Propose{"kv", "second"}).error.code, Code::not_found);
}

// --- one state machine after the other ---

struct Closings {
  Instant last_end;  // when the last state machine was destroyed; Instant::never() while one exists
  int opened = 0;
  int overlaps = 0;
  int on_loop = 0;
};

// A state machine that takes seconds for the command "slow" and for its destructor. The command "fail" fails once with
// a full disk.
class SlowToClose final : public node::StateMachine {
 public:
  SlowToClose(sim::World& world, Closings& all) : world_(world), all_(all) {
    all_.overlaps += world_.now() < std::exchange(all_.last_end, Instant::never()) ? 1 : 0;
    ++all_.opened;
  }
  ~SlowToClose() override {
    all_.on_loop += world_.is_on_worker() ? 0 : 1;
    world_.spend_on_worker(Duration::seconds(4));
    all_.last_end = world_.now() + Duration::seconds(4);
  }
  SlowToClose(const SlowToClose&) = delete;
  SlowToClose& operator=(const SlowToClose&) = delete;
  SlowToClose(SlowToClose&&) = delete;
  SlowToClose& operator=(SlowToClose&&) = delete;

  [[nodiscard]] bool may_block() const override { return true; }
  node::Applied apply(const node::Command& command) override {
    if (command.data == "slow") world_.spend_on_worker(Duration::seconds(9));
    if (command.data != "fail" || all_.opened > 1) return {};
    return {.result = {}, .failure = Error{Code::no_space, "the disk is full"}};
  }
  [[nodiscard]] Result<node::Queried> query(BytesView /*query*/) const override { return node::Queried{}; }

 private:
  sim::World& world_;
  Closings& all_;
};

class MachineLifecycleTest : public ::testing::Test {
 protected:
  void SetUp() override {
    host_.shards = 2;
    host_.backends["echo"] = [this] { return std::make_unique<SlowToClose>(host_.world, closings_); };
    host_.must_start();
    ASSERT_EQ(host_.told(lone_peer("kv")).error.code, Code::ok);
    ASSERT_EQ(host_.propose("kv", "first").error.code, Code::ok);
  }
  void expect_machines(int count) const {
    EXPECT_EQ(closings_.opened, count);
    EXPECT_EQ(closings_.overlaps, 0);
    EXPECT_EQ(closings_.on_loop, 0);
  }

  Closings closings_;
  HostWorld host_;
};

TEST_F(MachineLifecycleTest, AfterAFailure) {
  host_.propose("kv", "fail");
  host_.run(Duration::seconds(10));
  EXPECT_EQ(host_.propose("kv", "second").error.code, Code::ok);
  expect_machines(2);
}

TEST_F(MachineLifecycleTest, WaitsForATaskThatUsesTheFormerMachineAndSaysSo) {
  host_.told(net::Propose{"kv", "slow"}, Duration::milliseconds(100));
  const Instant begun = host_.world.now();
  ASSERT_EQ(host_.told(destruction_of(lone_peer("kv"))).error.code, Code::ok);
  EXPECT_LT(host_.world.now() - begun, Duration::seconds(1));
  EXPECT_EQ(host_.told(lone_peer("kv")).error.code, Code::ok);
  expect_machines(2);
  EXPECT_TRUE(std::ranges::any_of(host_.said, [](const std::string& line) { return has(line, "is slow to end"); }));
}

TEST_F(MachineLifecycleTest, WhenTheIdOfTheNewGroupSelectsAnotherShard) {
  ASSERT_EQ(host_.told(destruction_of(lone_peer("kv"))).error.code, Code::ok);
  EXPECT_EQ(host_.told(lone_peer("kv", 78)).error.code, Code::ok);
  expect_machines(2);
}

TEST_F(MachineLifecycleTest, AMemberThatIsDestroyedWhileItWaitsGetsNoMachine) {
  host_.propose("kv", "fail");
  host_.run(Duration::seconds(2));
  ASSERT_EQ(host_.told(destruction_of(lone_peer("kv"))).error.code, Code::ok);
  EXPECT_EQ(host_.told(lone_peer("kv")).error.code, Code::ok);
  host_.run(Duration::seconds(10));
  expect_machines(2);
}

// With the same seed, the successor would mistake a late answer to its predecessor's attempt for its own answer (P37).
TEST_F(MachineLifecycleTest, ASuccessorWithTheSameIdDrawsOtherNumbers) {
  const auto seed = [this] { return host_.host().find_peer({{77}, {101}})->node().core().config().seed; };
  const std::uint64_t former = seed();
  ASSERT_EQ(host_.told(destruction_of(lone_peer("kv"))).error.code, Code::ok);
  ASSERT_EQ(host_.told(lone_peer("kv")).error.code, Code::ok);
  EXPECT_NE(seed(), former);
}

// --- the log ---

// Host 1 has one member of the group "kv", and the only member of the group "busy".
class PinnedLog : public ::testing::Test {
 protected:
  void SetUp() override {
    world_.each([](HostWorld& one) { one.options.max_log_size = 4 * one.options.max_segment_size; });
    world_.start();
    world_.create({1, 2, 3});
    lead_at(world_, 1);
    world_.write(5, 1'000);
    ASSERT_TRUE(world_.agree({1, 2, 3}));
    net::StartPeer busy = lone_peer("busy", 79);
    busy.backend = "shelf";
    ASSERT_EQ(host().told(busy).error.code, Code::ok);
  }
  HostWorld& host() { return world_.host(1); }
  // Fills about `count` segments with writes to "busy". Each write takes at least one block of 4 KiB.
  void fill_segments(int count) {
    for (int write = 0; write < count * 15; ++write) ASSERT_EQ(host().propose("busy", "x").error.code, Code::ok);
    world_.run(Duration::seconds(1));
  }
  void expect_bounded() {
    fill_segments(20);
    EXPECT_LE(host().paths("log/wal-").size(), 8U);
  }
  void remove_member() {
    keep_only(world_, {2, 3});
    ASSERT_TRUE(world_.wait([this] { return role_at(host()) == "removed"; }));
  }
  void damage_first_segment() {
    fill_segments(2);
    ASSERT_EQ(host().told(net::SaveSnapshot{"busy"}).error.code, Code::ok);
    world_.run(Duration::seconds(1));
    host().end();
    host().disk.flip(first_segment, 4096 + 100, 3);
  }

  static constexpr const char* first_segment = "log/wal-0000000000000001";
  SnapshotWorld world_{3};
};

TEST_F(PinnedLog, NotByARemovedMemberWhichKeepsItsEntries) {
  remove_member();
  const std::size_t bytes = host().host().shards().front()->entry_bytes();
  expect_bounded();
  host().restart();
  expect_bounded();
  host().restart();
  EXPECT_FALSE(world_.has_said(1, "are gone"));
  ASSERT_EQ(host().told(net::DestroyPeer{"busy", {79}, {101}}).error.code, Code::ok);
  EXPECT_GT(host().host().shards().front()->entry_bytes(), 4'000U) << "its snapshot has at most one write";
  EXPECT_LE(host().host().shards().front()->entry_bytes(), bytes);
}

TEST_F(PinnedLog, NotByAMemberWithoutAMajority) {
  world_.host(2).end();
  world_.host(3).end();
  ASSERT_EQ(host().told(net::Propose{"kv", "in doubt"}).error.code, Code::timeout_unknown_outcome);
  const raft::Index last = world_.status(1).last;
  expect_bounded();
  host().end(sim::Ending::power_lost);
  host().must_start();
  EXPECT_EQ(world_.status(1).last, last);
  expect_bounded();
  world_.host(2).must_start();
  EXPECT_TRUE(world_.wait([this] { return world_.content(2).starts_with("6/"); }));
}

TEST_F(PinnedLog, NotByAMemberThatFailsAgainAndAgain) {
  world_.shelves(1).apply = world_.shelves(1).open = Error{Code::no_space, "the disk is full"};
  world_.host(1).told(net::Propose{"kv", "fails"});
  world_.shelves(1).apply.reset();
  expect_bounded();
  world_.shelves(1).open.reset();
  EXPECT_TRUE(world_.wait([this] { return world_.content(1).starts_with("6/"); }));
}

TEST_F(PinnedLog, NotByALackOfFileDescriptorsThatHasPassed) {
  for (int round = 0; round < 4; ++round) {
    fill_segments(2);
    host().disk.set_out_of_descriptors(true);
    for (int write = 0; write < 16; ++write) host().told(net::Propose{"busy", "x"}, Duration::milliseconds(50));
    host().disk.set_out_of_descriptors(false);
    world_.run(Duration::seconds(2));
  }
  expect_bounded();
}

TEST_F(PinnedLog, NotByACreationOrDestructionThatCouldNotSaveTheCatalogue) {
  host().disk.set_out_of_descriptors(true);
  net::StartPeer start = lone_peer("new", 81);
  start.backend = "shelf";
  ASSERT_EQ(host().told(start).error.code, Code::busy);
  const directories::CatalogueEntry member = world_.peer(1)->entry();
  ASSERT_EQ(host().told(net::DestroyPeer{"kv", member.group_id, member.self, false}).error.code, Code::busy);
  world_.run(Duration::seconds(1));
  host().disk.set_out_of_descriptors(false);
  world_.run(Duration::seconds(2));
  expect_bounded();
  host().restart();
  EXPECT_EQ(host().host().peers().size(), 1U);
}

TEST_F(PinnedLog, DamageInTheEntriesOfARemovedMemberStopsNobody) {
  remove_member();
  damage_first_segment();
  host().must_start();
  EXPECT_TRUE(world_.has_said(1, "Its member was removed"));
  expect_bounded();
  host().restart();
  EXPECT_EQ(host().propose("busy", "x").error.code, Code::ok);
}

TEST_F(PinnedLog, DamageInTheEntriesOfOneGroupStopsNoOtherAndDeletesNothing) {
  world_.host(2).end();
  world_.host(3).end();
  damage_first_segment();
  host().must_start();
  EXPECT_EQ(role_at(host()), "damaged");
  fill_segments(10);
  host().end();
  host().disk.flip(first_segment, 4096 + 100, 3);
  host().must_start();
  world_.host(2).must_start();
  EXPECT_TRUE(world_.agree({1, 2}));
}

TEST_F(PinnedLog, AMemberWithDamagedEntriesIsRepairedByTheOthers) {
  damage_first_segment();
  host().must_start();
  EXPECT_TRUE(world_.agree({1, 2, 3}));
  expect_bounded();
  host().restart();
  EXPECT_TRUE(world_.agree({1, 2, 3}));
}

// The lost entries were never committed, so no snapshot of the other members ever reaches the end of the gap.
TEST_F(PinnedLog, AMemberWhoseDamagedEntriesWereNeverCommittedIsRepaired) {
  world_.each([](HostWorld& one) { one.options.quiesce_after = Duration::seconds(1); });
  world_.host(2).end();
  world_.host(3).end();
  const raft::Index committed = world_.status(1).last;
  for (int write = 0; write < 8; ++write) host().told(net::Propose{"kv", "in doubt"}, Duration::milliseconds(5));
  ASSERT_EQ(world_.status(1).last, committed + 8);
  damage_first_segment();
  world_.host(2).must_start();
  world_.host(3).must_start();
  ASSERT_TRUE(world_.wait([this] { return world_.leader() != 0; }));
  host().must_start();
  EXPECT_TRUE(world_.has_said(1, "a damaged or missing file of the log had its entries"));
  EXPECT_TRUE(world_.agree({1, 2, 3}));
  EXPECT_TRUE(world_.wait([this] { return role_at(host()) == "follower"; }));
  expect_bounded();
  host().restart();
  EXPECT_TRUE(world_.agree({1, 2, 3}));
}

TEST_F(PinnedLog, NotByAMemberWithDamagedEntriesThatLearnsOfItsRemoval) {
  ASSERT_EQ(host().told(net::SaveSnapshot{"kv"}).error.code, Code::ok);
  world_.write(5, 1'000);
  damage_first_segment();
  ASSERT_TRUE(world_.wait([this] { return world_.leader() != 0; }));
  keep_only(world_, {2, 3});
  world_.shelves(2).snapshot = world_.shelves(3).snapshot = Error{Code::no_space, "the disk is full"};
  host().must_start();
  ASSERT_TRUE(world_.wait([this] { return role_at(host()) == "removed"; }));
  expect_bounded();
}

TEST_F(PinnedLog, DamageInTheEntriesOfOneGroupLetsAnotherBeRecovered) {
  damage_first_segment();
  Offline offline(host().world, {{"data1", &host().disk}});
  const auto intact = offline.look("busy");
  ASSERT_TRUE(intact.has_value()) << intact.error().text;
  const auto made = offline.recover("", "busy");
  ASSERT_TRUE(made.has_value()) << made.error().text;
  EXPECT_EQ(offline.recover().error().code, Code::corrupt);
  offline.end();
  host().must_start();
  EXPECT_TRUE(world_.wait([this] { return host().propose("busy", "x").error.code == Code::ok; }));
}

// Each rewrite fills a segment, which makes the entries of the other groups old.
TEST(RewrittenLog, LargeGroupsDoNotRewriteInTurnForEver) {
  HostWorld host;
  host.options.max_log_size = 1;
  host.must_start();
  for (std::uint64_t id = 1; id <= 6; ++id) {
    const std::string group = "g" + std::to_string(id);
    ASSERT_EQ(host.told(lone_peer(group, id)).error.code, Code::ok);
    ASSERT_EQ(host.propose(group, Bytes(40'000, 'x')).error.code, Code::ok);
  }
  host.run(Duration::seconds(2));
  const std::uint64_t writes = host.disk.counts().writes;
  host.run(Duration::seconds(2));
  EXPECT_EQ(host.disk.counts().writes, writes);
}

// --- what waits for a member ---

// An idle group that member 1 leads. Another group keeps the links between all hosts.
class IdleGroup : public ::testing::Test {
 protected:
  void SetUp() override {
    world_.each([](HostWorld& host) { host.options.quiesce_after = Duration::milliseconds(200); });
    world_.start();
    world_.create({1, 2, 3});
    for (const std::uint64_t number : {1, 2, 3}) {
      net::StartPeer other = lone_peer("other", 79);
      other.self = world_.member(number).id;
      other.peer = world_.member(number).peer;
      other.membership = world_.members({1, 2, 3});
      ASSERT_EQ(world_.host(number).told(other).error.code, Code::ok);
    }
    world_.write(1);
    lead_at(world_, 1);
    world_.run(Duration::seconds(3));
    ASSERT_TRUE(world_.peer(2)->node().core().is_quiesced());
  }
  bool elects_another() {
    return world_.wait([this] { return world_.leader() > 1; }, Duration::seconds(2));
  }
  void fail_member_3(Code why) {
    world_.shelves(3).apply = world_.shelves(3).open = Error{why, "this shelf is broken"};
    world_.write(1);
    world_.run(Duration::seconds(5));
  }
  bool learns_of_removal() {
    return world_.wait([this] { return role_at(world_.host(3)) == "removed"; }, Duration::seconds(10));
  }

  SnapshotWorld world_{3};
};

TEST_F(IdleGroup, ElectsWhenItsLeaderStops) {
  const_cast<Group*>(world_.peer(1))->node().stop({Code::corrupt, "a table is damaged"});  // NOLINT(*-const-cast)
  EXPECT_TRUE(elects_another());
}

TEST_F(IdleGroup, ElectsWhenItsLeaderIsDestroyed) {
  ASSERT_EQ(world_.host(1).told(destruction_of(lone_peer("kv"))).error.code, Code::ok);
  EXPECT_TRUE(elects_another());
}

TEST_F(IdleGroup, ElectsWhenAWriteOfAnotherGroupBreaksTheLogOfItsLeader) {
  HostWorld& host = world_.host(1);
  ASSERT_EQ(host.told(lone_peer("busy", 81)).error.code, Code::ok);
  ASSERT_EQ(host.propose("busy", "x").error.code, Code::ok);
  sim::DiskSettings broken = host.disk.settings();
  broken.fail_write_ppm = 1'000'000;
  host.disk.set_settings(broken);
  ASSERT_NE(host.propose("busy", "x").error.code, Code::ok);
  EXPECT_TRUE(elects_another());
}

TEST_F(IdleGroup, AStoppedMemberLearnsOfItsRemoval) {
  fail_member_3(Code::corrupt);
  ASSERT_EQ(role_at(world_.host(3)), "stopped");
  keep_only(world_, {1, 2});
  EXPECT_TRUE(learns_of_removal());
}

TEST_F(IdleGroup, AMemberThatCannotStartLearnsOfARemovalThatItHasMissed) {
  fail_member_3(Code::no_space);
  world_.host(3).end();
  keep_only(world_, {1, 2});
  world_.run(Duration::seconds(100));
  world_.host(3).must_start();
  EXPECT_TRUE(learns_of_removal());
  world_.shelves(3).open.reset();
  world_.run(Duration::seconds(5));
  EXPECT_EQ(world_.shelves(3).alive, 0U);
}

TEST_F(IdleGroup, AFailedMemberBelievesNoRemovalThatItsLeaderRefutes) {
  fail_member_3(Code::corrupt);
  const raft::Message forged{.from = {999}, .to = {103}, .term = {}, .body = raft::Removed{{1'000}}};
  const_cast<Group*>(world_.peer(3))->receive(forged);  // NOLINT(*-const-cast)
  EXPECT_FALSE(learns_of_removal());
}

TEST_F(IdleGroup, AFailedMemberWithANewAddressStartsAgain) {
  raft::Membership moved = world_.members({1, 2, 3});
  moved.members.back().peer = "moved@n3:1";
  ASSERT_EQ(world_.host(1).told(net::ChangeMembers{"kv", world_.status(1).membership_index, moved}).error.code,
            Code::ok);
  fail_member_3(Code::no_space);
  world_.shelves(3) = {};
  EXPECT_TRUE(world_.agree({1, 2, 3}));
}

TEST(RemovedMember, IsNotDialledForEver) {
  SnapshotWorld world(3);
  world.each([](HostWorld& host) { host.options.quiesce_after = Duration::milliseconds(200); });
  world.start();
  world.create({1, 2, 3});
  world.write(1);
  world.host(3).end();
  keep_only(world, {1, 2});
  // Member 3 returns once, and the other members learn its address from its messages.
  world.run(Duration::seconds(70));
  world.host(3).must_start();
  ASSERT_TRUE(world.wait([&] { return role_at(world.host(3)) == "removed"; }));
  world.host(3).end();
  world.run(Duration::seconds(130));
  const std::uint64_t dialled = world.host(1).fabric.times_dialled("n3:1");
  world.run(Duration::seconds(10));
  EXPECT_EQ(world.host(1).fabric.times_dialled("n3:1"), dialled);
}

void interrupt_fetch(bool restarts) {
  SnapshotWorld world(3);
  world.host(1).options.snapshot_rate = 100'000;
  world.host(2).options.log_bytes_retained = std::size_t{8} << 20;
  world.start();
  world.create({1, 2, 3});
  lead_at(world, 1);
  world.host(3).end();
  world.run(Duration::seconds(2));
  world.write(45, 100'000);
  world.host(1).restart();  // after the restart, host 1 has no old log to send from
  for (const std::string& path : world.host(1).paths("log/spare-")) world.host(1).disk.unlink(path);
  lead_at(world, 1);
  world.host(3).must_start();
  ASSERT_TRUE(world.wait([&] { return world.status(3).fetching.bytes_total > 0; }));
  world.run(Duration::milliseconds(500));
  ASSERT_FALSE(world.host(3).paths("/part-").empty());
  world.host(1).end();
  if (restarts) world.host(3).restart();
  ASSERT_TRUE(world.agree({2, 3}));
  world.run(Duration::seconds(1));
  EXPECT_FALSE(world.peer(3)->snapshots().is_fetching());
  EXPECT_EQ(world.host(3).paths("/part-"), std::vector<std::string>());
}

TEST(HalfFetchedSnapshot, IsDroppedWhenAnotherLeaderSendsTheEntries) { interrupt_fetch(/*restarts=*/false); }
TEST(HalfFetchedSnapshot, IsDroppedAlsoIfAnEarlierProcessHasFetchedIt) { interrupt_fetch(/*restarts=*/true); }

TEST(DestroyedMember, AnswersTheRequestsThatWaitForIt) {
  SnapshotWorld world(1);
  world.start();
  world.create({1});
  world.write(1);
  HostWorld& host = world.host(1);
  std::vector<Code> answers;
  const auto ask = [&](net::RequestBody body) {
    host.host().serve({.id = 1, .timeout_ms = 60'000, .body = std::move(body)}, roles::Caller::this_node(),
                      [&answers](const net::Reply& reply) { answers.push_back(reply.error.code); });
  };
  ask(net::QueryChanges{"kv", {1'000}, ""});
  ask(net::SaveSnapshot{"kv"});
  ask(net::KeepAlive{"kv", {1}});
  ask(destruction_of(lone_peer("kv")));
  world.run(Duration::seconds(1));
  EXPECT_EQ(answers.size(), 4U);
}

TEST(DeadSession, EndsAlthoughEachLeaderLastsLessThanItsTimeoutButNotEarly) {
  SnapshotWorld world(3);
  world.start();
  world.create({1, 2, 3});
  lead_at(world, 1);
  ASSERT_EQ(world.host(1).told(net::OpenSession{"kv", {1, 2}, 5'000}).error.code, Code::ok);
  const Instant opened = world.host(1).world.now();
  const auto is_over = [&] { return world.peer(1)->sessions().size() == 0; };
  for (std::uint64_t change = 1; change <= 12 && !is_over(); ++change) {
    lead_at(world, (change % 3) + 1);
    world.wait(is_over, Duration::seconds(1));
  }
  EXPECT_TRUE(is_over());
  EXPECT_GE(world.host(1).world.now() - opened, Duration::seconds(5));
}

}  // namespace
}  // namespace zraft::host::test
