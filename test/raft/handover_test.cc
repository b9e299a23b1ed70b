// SPDX-License-Identifier: Apache-2.0
//
// When a leader hands over its leadership by itself, and to which member: the best successor, and priorities.
// test/thesis/transfer_test.cc tests the rules of thesis 3.10.
#include <gtest/gtest.h>

#include "test/raft/one_core.h"

namespace zraft::raft {
namespace {

Membership with_priorities(std::vector<std::uint32_t> priorities) {
  Membership membership = voters_up_to(priorities.size());
  for (std::size_t i = 0; i < priorities.size(); ++i) membership.members[i].priority = priorities[i];
  return membership;
}

std::optional<NodeId> told(OneCore& bench) {
  const auto sent = bench.sent<TimeoutNow>();
  return sent.empty() ? std::nullopt : std::optional(sent.back().first);
}

// The leader sends heartbeats for this time, and these members answer them.
void pass(OneCore& bench, Duration length, const std::vector<std::uint64_t>& by) {
  for (const Instant end = bench.now() + length; bench.now() < end && bench->is_leader();) {
    bench.tick();
    for (const std::uint64_t id : by) bench.receive(id, 2, HeartbeatReply{{0}, bench.now()});
  }
}

TEST(Successor, IsTheMemberWithTheLongestLog) {
  OneCore bench = leading({.membership = voters_up_to(3)});
  bench.give(Propose{{1}, "a"});
  bench.receive(3, 2, Appended{{3}});
  bench.give(Transfer{{2}, std::nullopt});
  EXPECT_EQ(told(bench), NodeId{3});
}

TEST(Successor, IsTheMemberWithTheHighestPriorityEvenIfItLags) {
  OneCore bench = leading({.membership = with_priorities({9, 1, 5})});
  bench.give(Propose{{1}, "a"});
  bench.receive(2, 2, Appended{{3}});
  bench.give(Transfer{{2}, std::nullopt});
  EXPECT_EQ(told(bench), std::nullopt) << "it first gets the missing entries";
  bench.receive(3, 2, Appended{{3}});
  EXPECT_EQ(told(bench), NodeId{3});
}

TEST(Successor, IsNeverAMemberWithPriority0) {
  OneCore bench = leading({.membership = with_priorities({1, 0, 1})});
  bench.give(Propose{{1}, "a"});
  bench.receive(2, 2, Appended{{3}});
  bench.give(Transfer{{2}, std::nullopt});
  bench.receive(3, 2, Appended{{3}});
  EXPECT_EQ(told(bench), NodeId{3});
  OneCore alone = leading({.membership = with_priorities({1, 0})});
  alone.give(Transfer{{1}, std::nullopt});
  EXPECT_EQ(alone.answered<Refused>().at(0).code, Code::timeout);
}

TEST(Successor, IsNeverASilentMember) {
  OneCore bench = leading({.membership = voters_up_to(3)});
  bench.give(Propose{{1}, "a"});
  bench.receive(2, 2, Appended{{3}});
  pass(bench, ms(400), {3});
  ASSERT_TRUE(bench->is_leader());
  bench.give(Transfer{{2}, std::nullopt});
  bench.receive(3, 2, Appended{{3}});
  EXPECT_EQ(told(bench), NodeId{3});
}

TEST(Successor, IsAVoterOfTheNewMembershipAndNotALearner) {
  Membership membership = with_priorities({1, 1, 1, 9});
  membership.voters = {{1}, {2}, {3}};
  OneCore bench = leading({.membership = membership});
  bench.receive(4, 2, Appended{{2}});
  bench.give(Transfer{{1}, std::nullopt});
  EXPECT_NE(told(bench), NodeId{4});
}

TEST(Handover, OnlyOneIsInProgress) {
  OneCore bench = leading({.membership = voters_up_to(3)});
  bench.give(Transfer{{1}, NodeId{2}});
  bench.give(Transfer{{2}, NodeId{3}});
  const auto refused = bench.answered<Refused>();
  ASSERT_EQ(refused.size(), 1U);
  EXPECT_EQ(refused[0].code, Code::busy);
}

TEST(Priority, ALeaderHandsOverToAMemberWithAHigherPriority) {
  OneCore bench = leading({.membership = with_priorities({1, 5, 1})});
  pass(bench, ms(1'100), {2, 3});
  EXPECT_EQ(told(bench), std::nullopt) << "not directly after its election";
  pass(bench, ms(200), {2, 3});
  EXPECT_EQ(told(bench), NodeId{2});
}

TEST(Priority, ALeaderDoesNotHandOverToAnEqualMember) {
  OneCore bench = leading({.membership = with_priorities({5, 5, 1})});
  pass(bench, ms(3'000), {2, 3});
  EXPECT_EQ(told(bench), std::nullopt);
}

TEST(Priority, ALeaderDoesNotHandOverToALaggingMember) {
  OneCore bench = leading({.membership = with_priorities({1, 5, 1})});
  bench.give(Propose{{1}, "a"});
  bench.receive(3, 2, Appended{{3}});
  pass(bench, ms(3'000), {2, 3});
  EXPECT_EQ(told(bench), std::nullopt);
}

// 1. Member 2 has all committed entries and a higher priority.
// 2. The log contains a membership change that is not committed.
TEST(Priority, ALeaderDoesNotHandOverDuringAMembershipChange) {
  OneCore bench = leading({.membership = with_priorities({1, 5, 1})});
  Membership wanted = with_priorities({1, 5, 1, 1});
  wanted.voters = {{1}, {2}, {3}};
  bench.give(Reconfigure{{1}, {1}, wanted});
  pass(bench, ms(1'500), {2, 3});
  EXPECT_FALSE(std::get<Leader>(bench->role()).handover);
  bench.receive(2, 2, Appended{{3}});
  pass(bench, ms(100), {2, 3});
  EXPECT_TRUE(std::get<Leader>(bench->role()).handover);
}

// 1. Member 1 has priority 0 and an entry that 2 lacks, so it refuses to vote for 2.
// 2. The leader is gone.
// 3. Only member 1 can be elected.
TEST(Priority, AMemberWithPriority0LeadsIfNoOtherCan) {
  OneCore bench({.membership = with_priorities({0, 1, 1}), .log = {1, 1}, .hard_state = {{1}, {}}});
  bench.receive(3, 1, Heartbeat{{1}, {}});
  for (const Instant end = bench.now() + ms(2'900); bench.now() < end;) {
    bench.pass(ms(100));
    bench.give(Tick{});
    EXPECT_TRUE(bench.is_follower()) << "another member may be elected";
  }
  bench.pass(ms(700));
  bench.lead();
  ASSERT_TRUE(bench->is_leader());
  bench.receive(2, bench->term().value, Appended{bench->log().last().index});
  for (const Instant end = bench.now() + ms(1'300); bench.now() < end;) {
    bench.tick();
    bench.receive(2, bench->term().value, HeartbeatReply{{0}, bench.now()});
  }
  EXPECT_EQ(told(bench), NodeId{2}) << "2 has all entries";
}

// --- full log ---

// A leader whose snapshots fail must refuse all writes. Another member may still be able to accept them.
TEST(FullLog, ALeaderHandsOverToAMemberWithSpace) {
  OneCore bench({.config = {.log_bytes_max = 400}});
  bench.lead();
  for (const std::uint64_t id : {2, 3}) bench.receive(id, 2, Appended{{2}});
  const auto pass_full = [&bench](Duration length, bool is_2_full) {
    for (const Instant end = bench.now() + length; bench.now() < end && bench->is_leader();) {
      bench.tick();
      bench.give(Propose{{1}, Bytes(300, 'x')});
      bench.receive(2, 2, HeartbeatReply{.round = {}, .sent = bench.now(), .is_full = is_2_full});
      bench.receive(3, 2, HeartbeatReply{.round = {}, .sent = bench.now(), .is_full = true});
    }
  };
  pass_full(ms(5'000), true);
  EXPECT_EQ(told(bench), std::nullopt) << "the logs of all other members are full too";
  pass_full(ms(100), false);
  EXPECT_EQ(told(bench), NodeId{2});
}

TEST(FullLog, AFollowerReportsIt) {
  OneCore bench({.config = {.log_bytes_max = 400}});
  bench.receive(2, 2, Heartbeat{{1}, {}});
  EXPECT_FALSE(bench.sent_to<HeartbeatReply>(2)->is_full);
  bench.append(2, 2, at(1, 1), {entry(2, 2, Bytes(300, 'x'))});
  bench.receive(2, 2, Heartbeat{{1}, {}});
  EXPECT_TRUE(bench.sent_to<HeartbeatReply>(2)->is_full);
}

// The handover failed. The leader waits before the next attempt, because it accepts no commands during a handover.
TEST(Priority, AFailedHandoverIsRetriedAfterAPause) {
  OneCore bench = leading({.membership = with_priorities({1, 5, 1})});
  pass(bench, ms(1'700), {2, 3});
  ASSERT_TRUE(bench->is_leader());
  ASSERT_FALSE(std::get<Leader>(bench->role()).handover) << "the election timeout has passed";
  bench.forget();
  pass(bench, ms(2'500), {2, 3});
  EXPECT_EQ(told(bench), std::nullopt);
  pass(bench, ms(900), {2, 3});
  EXPECT_EQ(told(bench), NodeId{2});
}

TEST(Handover, TheSuccessorIsAllowedAndHasAnsweredRecently) {
  OneCore bench = leading();
  EXPECT_EQ(bench->successor([](NodeId id) { return id != NodeId{2}; }), NodeId{3});
  bench.pass(ms(300));
  bench.receive(3, 2, HeartbeatReply{});
  EXPECT_EQ(bench->successor(), NodeId{3});
}

TEST(Handover, AsksASilentTargetAtOnceAndFailsIfTheLeaderIsDeposedFirst) {
  OneCore bench = leading();
  bench.pass(ms(300));
  bench.give(Transfer{.id = {1}, .target = NodeId{2}});
  EXPECT_TRUE(bench.sent_to<Heartbeat>(2));
  bench.receive(3, 3, StaleTerm{});
  EXPECT_EQ(bench.answered<Refused>().at(0).code, Code::leader_changed);
}

}  // namespace
}  // namespace zraft::raft
