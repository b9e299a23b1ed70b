// SPDX-License-Identifier: Apache-2.0
//
// What a program learns about its members: leadership, failures, the version of the program, and a state machine that
// is stalled.
#include <gtest/gtest.h>

#include <array>
#include <stdexcept>
#include <string>
#include <vector>

#include "test/host/caller.h"
#include "test/host/snapshot_world.h"

namespace zraft::host::test {
namespace {

class MemberEvents : public ::testing::Test {
 protected:
  using What = MemberEvent::What;
  using Told = std::vector<std::string>;

  MemberEvents() {
    for (std::size_t n = 1; n <= told_.size(); ++n) {
      world_.shelves(n).may_block = true;
      world_.host(n).options.on_leadership = [this, n](const std::string& group, bool leads) {
        if (group == "kv") told(n).emplace_back(leads ? "leads" : "follows");
        if (leads) content_at_start_ = world_.content(n);
      };
      world_.host(n).options.on_member = [this, n](const MemberEvent& event) {
        if (event.what == What::failed) told(n).push_back(event.group + (event.is_retried ? " pauses" : " fails"));
        last_[n][event.what] = event;
      };
    }
  }
  std::uint64_t begin(const std::vector<std::uint64_t>& members = {1, 2, 3}) {
    world_.start();
    world_.create(members);
    world_.write(1);
    return world_.leader();
  }
  Told& told(std::size_t n) { return told_.at(n - 1); }
  std::string problem(std::size_t n) {
    return std::get<net::Status>(world_.host(n).told(net::GetStatus{"kv"}).body).peers.at(0).problem;
  }
  void restart(std::size_t n, std::uint32_t program_version) {
    world_.host(n).end();
    // Each process needs a different random id in its beats (periodic messages between hosts).
    world_.host(n).options.seed += 10;
    world_.host(n).options.program_version = program_version;
    world_.host(n).must_start();
    world_.run(Duration::seconds(2));
  }
  Error upgrade() {
    const Error error = world_.host(world_.leader()).told(net::UpgradeGroup{"kv"}).error;
    world_.run(Duration::seconds(1));
    return error;
  }

  std::array<Told, 4> told_;
  std::map<std::size_t, std::map<What, MemberEvent>> last_;
  std::string content_at_start_;
  SnapshotWorld world_{told_.size()};
};

TEST_F(MemberEvents, LeadershipBeginsAfterAllEarlierWritesAreApplied) {
  begin({1});
  world_.write(9);
  world_.host(1).restart();
  world_.run(Duration::seconds(1));
  EXPECT_EQ(told(1), (Told{"leads", "follows", "leads"}));
  EXPECT_TRUE(content_at_start_.starts_with("10/")) << content_at_start_;
  EXPECT_EQ(last_[1][What::leadership_start].term, world_.status(1).term);
  EXPECT_LT(last_[1][What::leadership_end].term, world_.status(1).term);
}

TEST_F(MemberEvents, LeadershipEndsWithATransfer) {
  const std::uint64_t n = begin();
  ASSERT_EQ(world_.host(n).told(net::TransferLeadership{"kv", {}}).error.code, Code::ok);
  world_.write(1);
  EXPECT_EQ(told(n), (Told{"leads", "follows"}));
  EXPECT_EQ(told(world_.leader()), Told{"leads"});
}

TEST_F(MemberEvents, LeadershipEndsWhenTheMemberIsRemoved) {
  const std::uint64_t n = begin();
  const raft::Index expected = world_.status(n).membership_index;
  ASSERT_EQ(world_.host(n).told(net::ChangeMembers{"kv", expected, world_.members({n % 3 + 1})}).error.code, Code::ok);
  world_.run(Duration::seconds(5));
  EXPECT_EQ(told(n), (Told{"leads", "follows"}));
}

TEST_F(MemberEvents, LeadershipEndsWhenTheMemberIsDestroyed) {
  begin({1});
  ASSERT_EQ(world_.host(1).told(net::DestroyPeer{"kv", {77}, {101}}).error.code, Code::ok);
  EXPECT_EQ(told(1), (Told{"leads", "follows"}));
}

TEST_F(MemberEvents, AFailureEndsTheLeadershipAndIsToldWhileOtherGroupsGoOn) {
  begin({1});
  ASSERT_EQ(world_.host(1).told(lone_peer("other", 78)).error.code, Code::ok);
  world_.shelves(1).apply = {Code::corrupt, "a page is torn"};
  EXPECT_NE(world_.host(1).told(net::Propose{"kv", "x"}).error.code, Code::ok);
  world_.shelves(1).apply.reset();
  world_.run(Duration::seconds(10));
  EXPECT_EQ(told(1), (Told{"leads", "follows", "kv fails"}));
  EXPECT_TRUE(has(last_[1][What::failed].why.text, "a page is torn"));
  EXPECT_TRUE(has(problem(1), "a page is torn")) << "it stays stopped";
  EXPECT_EQ(world_.host(1).propose("other", "x").error.code, Code::ok);
}

TEST_F(MemberEvents, AFailureThatMayPassIsToldOnceAndRetried) {
  const std::uint64_t n = begin() % 3 + 1;
  for (const Code code : {Code::io, Code::no_space, Code::busy}) {
    ASSERT_TRUE(world_.agree({1, 2, 3}));
    world_.host(n).told(net::SaveSnapshot{"kv"});  // so that each retry fails at the same index
    told(n).clear();
    world_.shelves(n).apply = {code, "not now"};
    world_.write(1);
    world_.run(Duration::seconds(10));
    EXPECT_EQ(told(n), Told{"kv pauses"});
    world_.shelves(n).apply.reset();
  }
}

TEST_F(MemberEvents, AMemberThatCannotStartIsTold) {
  begin({1});
  world_.shelves(1).open = {Code::io, "not mounted"};
  world_.host(1).restart();
  world_.run(Duration::seconds(10));
  EXPECT_EQ(told(1), (Told{"leads", "follows", "kv pauses"}));
  EXPECT_FALSE(last_[1][What::failed].was_running);
}

TEST_F(MemberEvents, ACallbackThatThrowsIsLogged) {
  world_.host(1).options.on_member = [](const MemberEvent&) { throw std::runtime_error("told to"); };
  begin({1});
  EXPECT_TRUE(world_.has_said(1, "on_member threw: told to"));
  EXPECT_EQ(told(1), Told{"leads"});
}

TEST_F(MemberEvents, TheStatusNamesAFunctionThatDoesNotReturn) {
  world_.host(1).options.command_bytes_max = 1'000;
  world_.host(1).options.log_bytes_max = 10'000;
  world_.host(1).options.snapshots.entries = 0;
  world_.host(1).options.snapshots.bytes = 2'000;
  begin({1});
  world_.host(1).worker_gate().close();
  const auto propose = [&] { world_.host(1).told(net::Propose{"kv", Bytes(900, 'x')}, Duration::seconds(1)); };
  const Error late = world_.host(1).told(net::Propose{"kv", Bytes(900, 'x')}, Duration::seconds(1)).error;
  EXPECT_TRUE(has(late.text, "the state machine of this member did not answer in time")) << late.text;
  EXPECT_EQ(problem(1), "");
  world_.run(Duration::milliseconds(2'500));
  EXPECT_TRUE(problem(1).starts_with("apply() of its state machine has not returned for 3")) << problem(1);
  for (int count = 0; count < 12; ++count) propose();
  EXPECT_TRUE(has(problem(1), "so it refuses writes: apply() of its state machine has not returned")) << problem(1);
}

TEST_F(MemberEvents, TheStatusTellsOfALeaderThatReplaysItsLog) {
  begin({1});
  world_.host(1).end();
  ASSERT_TRUE(world_.host(1).begin());
  const auto runs = [&] { return world_.peer(1) != nullptr; };
  for (int step = 0; step < 1'000'000 && !runs(); ++step) world_.run(Duration::microseconds(10));
  world_.host(1).worker_gate().close();
  world_.run(Duration::seconds(2));
  EXPECT_TRUE(problem(1).starts_with("it leads, but answers no write")) << problem(1);
  world_.host(1).worker_gate().open();
  world_.run(Duration::seconds(1));
  EXPECT_EQ(problem(1), "");
}

TEST_F(MemberEvents, AnIdleLeaderHandsOverIfAQueryHangs) {
  const std::uint64_t leader = begin();
  world_.run(Duration::seconds(5));
  world_.host(leader).worker_gate().close();
  world_.host(leader).told(net::Query{.group = "kv"}, Duration::seconds(1));
  EXPECT_EQ(world_.leader(), leader);
  world_.run(Duration::seconds(6));
  EXPECT_NE(world_.leader(), leader);
}

TEST_F(MemberEvents, ALeaderWaitsForItsStateMachineAsLongAsTheProgramSays) {
  for (const std::uint64_t host : {1, 2, 3}) world_.host(host).options.machine_patience = Duration::seconds(20);
  begin();
  for (const net::RequestBody& request : {net::RequestBody(net::Query{.group = "kv"}), {net::Propose{"kv", "x"}}}) {
    SCOPED_TRACE(request.index());
    world_.run(Duration::seconds(5));  // until no other call is in progress
    const std::uint64_t leader = world_.leader();
    const raft::Term term = world_.peer(leader)->node().core().term();
    world_.host(leader).worker_gate().close();
    world_.host(leader).told(request, Duration::seconds(1));
    world_.run(Duration::seconds(17));
    EXPECT_EQ(world_.peer(leader)->node().core().term(), term);
    world_.run(Duration::seconds(8));
    EXPECT_NE(world_.leader(), leader);
    world_.host(leader).worker_gate().open();
  }
}

// A handover would not help, because the next leader would get the same long query.
TEST_F(MemberEvents, ALeaderKeepsLeadingWhileTheCallerOfALongQueryWaits) {
  const std::uint64_t leader = begin();
  world_.run(Duration::seconds(5));
  const raft::Term term = world_.peer(leader)->node().core().term();
  world_.host(leader).worker_gate().close();
  const auto ignore = [](const net::Reply&) {};
  world_.host(leader).host().serve({.timeout_ms = 20'000, .body = net::Query{.group = "kv"}},
                                   roles::Caller::this_node(), ignore);
  world_.run(Duration::seconds(7));
  world_.host(leader).host().serve({.timeout_ms = 60'000, .body = net::Propose{"kv", "x"}}, roles::Caller::this_node(),
                                   ignore);
  world_.run(Duration::seconds(12));
  EXPECT_EQ(world_.peer(leader)->node().core().term(), term);
  world_.run(Duration::seconds(4));
  EXPECT_NE(world_.leader(), leader);
}

TEST_F(MemberEvents, AQueryDoesNotBeginAfterItsConnectionHasClosed) {
  begin({1});
  world_.shelves(1).queried = 0;
  world_.host(1).worker_gate().close();
  Caller leaving(world_.host(1));
  Caller staying(world_.host(1), world_.host(1).world.add_host("c2"));
  for (Caller* caller : {&leaving, &staying}) {
    caller->greet();
    caller->request(1, net::Query{.group = "kv"});
    caller->run();
  }
  leaving.hang_up();
  leaving.run();
  world_.host(1).worker_gate().open();
  EXPECT_EQ(staying.reply_to(1).error.code, Code::ok);
  EXPECT_EQ(world_.shelves(1).queried, 1U);
}

TEST_F(MemberEvents, TheProgramVersionRisesToWhatAllMembersSupportAndKeepsOlderProgramsOut) {
  begin();
  restart(1, 3);
  restart(2, 2);
  world_.host(world_.leader()).told(net::TransferLeadership{"kv", {101}});
  world_.run(Duration::seconds(1));
  const Error early = upgrade();
  EXPECT_TRUE(has(early.text, "p3@n3:1 supports no later one")) << early.text;
  restart(3, 3);
  EXPECT_EQ(upgrade().code, Code::ok);
  for (const std::size_t n : {1, 2, 3}) EXPECT_EQ(last_[n][What::program_version].program_version, 2U);

  world_.write(50);  // only the snapshots have the version now
  restart(2, 1);
  EXPECT_TRUE(has(problem(2), "Run a newer program on this node")) << problem(2);
  restart(2, 2);
  EXPECT_TRUE(world_.agree({1, 2, 3}));
  EXPECT_EQ(world_.status(2).program_version, 2U);

  ASSERT_EQ(world_.host(4).told(world_.newcomer(4)).error.code, Code::ok);
  raft::Membership wanted = world_.members({1, 2, 3, 4});
  wanted.promoting = {wanted.voters.back()};
  wanted.voters.pop_back();
  const std::uint64_t leader = world_.leader();
  world_.host(leader).told(net::ChangeMembers{"kv", world_.status(leader).membership_index, wanted});
  world_.run(Duration::seconds(5));
  EXPECT_TRUE(has(problem(4), "Run a newer program on this node")) << problem(4);
  EXPECT_FALSE(world_.status(world_.leader()).membership.is_voter({104}));
}

}  // namespace
}  // namespace zraft::host::test
