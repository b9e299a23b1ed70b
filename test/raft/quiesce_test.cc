// SPDX-License-Identifier: Apache-2.0
//
// Quiescent groups: when they stop sending heartbeats, what wakes them, and how a member detects that it was left alone
// by mistake.
#include <gtest/gtest.h>

#include "test/raft/one_core.h"

namespace zraft::raft {
namespace {

OneCore::Setup quiescing() {
  OneCore::Setup setup;
  setup.config.quiesce_after = ms(500);
  return setup;
}

// The leader sends heartbeats for this time, and these members answer them.
void beat(OneCore& bench, const std::vector<std::uint64_t>& who, Duration length, bool do_agree = true) {
  for (const Instant end = bench.now() + length; bench.now() < end && bench->deadline() <= end;) {
    bench.tick();
    for (const auto& [to, heartbeat] : bench.sent<Heartbeat>()) {
      if (std::ranges::find(who, to.value) == who.end()) continue;
      bench.receive(to.value, bench->term().value,
                    HeartbeatReply{heartbeat.round, heartbeat.sent, do_agree && heartbeat.may_quiesce});
    }
  }
}

OneCore quiet_leader() {
  OneCore bench = leading(quiescing());
  beat(bench, {2, 3}, ms(2000));
  EXPECT_TRUE(bench->is_quiesced());
  bench.forget();
  return bench;
}

// Follows member 2 in term 2, and has all its entries, which are committed.
OneCore caught_up() {
  OneCore bench(quiescing());
  bench.append(2, 2, at(1, 1), {entry(2, 2)});
  bench.receive(2, 2, Heartbeat{.commit = {2}, .round = {1}, .match = at(2, 2)});
  bench.forget();
  return bench;
}
OneCore quiet_follower() {
  OneCore bench = caught_up();
  bench.receive(2, 2, Heartbeat{.commit = {2}, .round = {2}, .may_quiesce = true});
  EXPECT_TRUE(bench->is_quiesced());
  bench.forget();
  return bench;
}

// --- the leader becomes quiescent ---

TEST(Quiesce, AnIdleLeaderStopsHeartbeatsIfAllMembersAgree) {
  OneCore bench = leading(quiescing());
  beat(bench, {2, 3}, ms(400));
  EXPECT_FALSE(bench->is_quiesced()) << "not before quiesce_after";
  beat(bench, {2, 3}, ms(400));
  EXPECT_TRUE(bench->is_quiesced());
  EXPECT_EQ(bench->deadline(), Instant::never());
  bench.pass(ms(10'000));
  bench.give(Tick{});
  EXPECT_TRUE(bench->is_leader());
  EXPECT_TRUE(bench.everything_sent().empty());
}

TEST(Quiesce, NeverHappensIfItIsTurnedOff) {
  OneCore bench = leading();
  beat(bench, {2, 3}, ms(5000));
  EXPECT_FALSE(bench->is_quiesced());
}

TEST(Quiesce, AMemberThatDoesNotAgreePreventsIt) {
  OneCore bench = leading(quiescing());
  beat(bench, {2, 3}, ms(2000), false);
  EXPECT_FALSE(bench->is_quiesced());
  EXPECT_TRUE(bench->is_leader());
}

TEST(Quiesce, DoesNotHappenWhileAMemberLags) {
  OneCore bench = leading(quiescing());
  bench.give(Propose{{1}, "x"});
  bench.receive(2, 2, Appended{last(bench)});
  EXPECT_EQ(bench->commit(), last(bench));
  beat(bench, {2, 3}, ms(2000));
  EXPECT_FALSE(bench->is_quiesced()) << "3 does not have the entry";
  bench.receive(3, 2, Appended{last(bench)});
  beat(bench, {2, 3}, ms(2000));
  EXPECT_TRUE(bench->is_quiesced());
}

TEST(Quiesce, ALostMemberDoesNotPreventIt) {
  OneCore bench = leading(quiescing());
  bench.give(Propose{{1}, "x"});
  bench.receive(2, 2, Appended{last(bench)});
  beat(bench, {2}, ms(2000));
  EXPECT_TRUE(bench->is_quiesced());
}

TEST(Quiesce, DoesNotHappenWithoutAQuorum) {
  OneCore::Setup setup = quiescing();
  setup.membership = voters_up_to(5);
  OneCore bench(std::move(setup));
  bench.lead();
  for (const std::uint64_t id : {2, 3, 4, 5}) bench.receive(id, 2, Appended{last(bench)});
  beat(bench, {2}, ms(2000));
  EXPECT_FALSE(bench->is_quiesced());
  EXPECT_FALSE(bench->is_leader()) << "it steps down because it hears no majority";
}

TEST(Quiesce, AnAgreementFromBeforeTheLastActivityDoesNotCount) {
  OneCore bench = leading(quiescing());
  beat(bench, {2, 3}, ms(450));
  const Instant before = bench.now();
  bench.pass(ms(1));
  bench.give(Propose{{1}, "x"});
  for (const std::uint64_t id : {2, 3}) bench.receive(id, 2, Appended{last(bench)});
  beat(bench, {2, 3}, ms(550), false);
  bench.receive(2, 2, HeartbeatReply{{}, before, true});
  bench.receive(3, 2, HeartbeatReply{{}, before, true});
  EXPECT_FALSE(bench->is_quiesced());
}

// Member 2 has agreed, and has then been woken, so its election timer runs.
TEST(Quiesce, ALaterAnswerWithoutAgreementWithdrawsTheEarlierOne) {
  OneCore bench = leading(quiescing());
  beat(bench, {2, 3}, ms(800), false);
  bench.receive(2, 2, HeartbeatReply{{}, bench.now(), true});
  bench.receive(2, 2, HeartbeatReply{{}, bench.now(), false});
  bench.receive(3, 2, HeartbeatReply{{}, bench.now(), true});
  EXPECT_FALSE(bench->is_quiesced());
  bench.receive(2, 2, HeartbeatReply{{}, bench.now(), true});
  EXPECT_TRUE(bench->is_quiesced());
}

TEST(Quiesce, AGroupOfOneNeedsNoAgreement) {
  OneCore::Setup setup = quiescing();
  setup.membership = voters_up_to(1);
  OneCore bench(std::move(setup));
  for (int i = 0; i < 30 && !bench->is_quiesced(); ++i) bench.tick();
  EXPECT_TRUE(bench->is_leader());
  EXPECT_TRUE(bench->is_quiesced());
}

TEST(Quiesce, DoesNotHappenWhileALearnerIsBeingPromoted) {
  OneCore bench = leading(quiescing());
  Membership wanted = voters_up_to(4);
  wanted.voters = {{1}, {2}, {3}};
  wanted.promoting = {{4}};
  bench.give(Reconfigure{{1}, {1}, wanted});
  for (const std::uint64_t id : {2, 3}) bench.receive(id, 2, Appended{last(bench)});
  beat(bench, {2, 3}, ms(2000));
  EXPECT_FALSE(bench->is_quiesced());
}

// --- the leader wakes ---

TEST(Quiesce, AProposalWakesALeaderAndIsSentAtOnce) {
  OneCore bench = quiet_leader();
  bench.give(Heard{{{{2}, bench.now()}, {{3}, bench.now()}}});
  EXPECT_TRUE(bench->is_quiesced()) << "this input does not wake the group";
  bench.give(Propose{{1}, "x"});
  EXPECT_FALSE(bench->is_quiesced());
  EXPECT_EQ(bench.sent<Append>().size(), 2U);
  bench.give(Tick{});
  EXPECT_TRUE(bench->is_leader());
  EXPECT_EQ(bench.sent<Heartbeat>().size(), 2U) << "at once, because the election timers of the followers start now";
}

TEST(Quiesce, ALeaderThatWakesWithoutContactToAQuorumStepsDown) {
  OneCore bench = quiet_leader();
  bench.pass(ms(5000));
  bench.give(Heard{{{{2}, bench.now() - ms(400)}, {{3}, bench.now() - ms(400)}}});
  bench.give(Wake{});
  bench.give(Tick{});
  EXPECT_FALSE(bench->is_leader());
}

TEST(Quiesce, ALeaderWakesForReadsAndRequestsOfMembers) {
  for (int what = 0; what < 3; ++what) {
    OneCore bench = quiet_leader();
    if (what == 0) bench.give(ReadBarrier{{1}});
    if (what == 1) bench.receive(2, 2, HeartbeatReply{});
    if (what == 2) bench.receive(3, 2, RequestPreVote{{3}, at(2, 2), {1}});
    EXPECT_FALSE(bench->is_quiesced()) << what;
  }
}

TEST(Quiesce, ALateAgreementDoesNotWakeALeader) {
  OneCore bench = quiet_leader();
  bench.receive(2, 2, HeartbeatReply{{}, bench.now(), true});
  EXPECT_TRUE(bench->is_quiesced());
}

TEST(Quiesce, ThereIsNoLeaseWithoutHeartbeats) {
  OneCore::Setup setup = quiescing();
  setup.config.lease_reads = true;
  OneCore bench = leading(setup);
  beat(bench, {2, 3}, ms(2000));
  ASSERT_TRUE(bench->is_quiesced());
  bench.pass(ms(1000));
  bench.give(Heard{{{{2}, bench.now()}, {{3}, bench.now()}}});
  EXPECT_FALSE(bench->has_lease(bench.now()));
  bench.give(ReadBarrier{{1}, ReadFrom::lease});
  EXPECT_TRUE(bench.answered<ReadReady>().empty()) << "the read needs a round of heartbeats";
}

// --- the follower ---

TEST(Quiesce, AnUpToDateFollowerAgrees) {
  OneCore bench = caught_up();
  bench.receive(2, 2, Heartbeat{.commit = {2}, .round = {2}});
  EXPECT_FALSE(bench->is_quiesced()) << "the leader has not proposed it";
  bench.receive(2, 2, Heartbeat{.commit = {2}, .round = {3}, .may_quiesce = true});
  EXPECT_TRUE(bench->is_quiesced());
  EXPECT_TRUE(bench.sent_to<HeartbeatReply>(2)->quiesces);
  EXPECT_EQ(bench->deadline(), Instant::never());
  EXPECT_EQ(bench->leader(), NodeId{2});
}

TEST(Quiesce, AFollowerWithUncommittedEntriesDoesNotAgree) {
  OneCore bench = caught_up();
  bench.append(2, 2, at(2, 2), {entry(2, 3)}, 2);
  bench.receive(2, 2, Heartbeat{.commit = {2}, .round = {2}, .may_quiesce = true});
  EXPECT_FALSE(bench->is_quiesced());
  EXPECT_FALSE(bench.sent_to<HeartbeatReply>(2)->quiesces);
}

TEST(Quiesce, EntriesOfItsLeaderWakeAFollower) {
  OneCore bench = quiet_follower();
  bench.append(2, 2, at(2, 2), {entry(2, 3)}, 2);
  EXPECT_FALSE(bench->is_quiesced());
  EXPECT_EQ(bench.sent_to<Appended>(2)->match, Index{3});
  EXPECT_TRUE(bench.sent<HeartbeatReply>().empty()) << "the leader is awake";
  EXPECT_LT(bench->deadline(), Instant::never());
}

// The host of a destroyed leader may still be up, so its followers stay quiescent. Therefore a follower that gets a
// request contacts the leader.
TEST(Quiesce, AClientRequestMakesAFollowerWakeItsLeaderOrCampaign) {
  OneCore bench = quiet_follower();
  bench.give(Propose{{1}, "x"});
  EXPECT_EQ(bench.answered<Refused>().at(0).code, Code::not_leader);
  ASSERT_TRUE(bench.sent_to<HeartbeatReply>(2).has_value());
  bench.tick();
  EXPECT_TRUE(bench.is_pre_candidate());
}

TEST(Quiesce, AFollowerWakesWhenItsLeadersProcessIsLost) {
  OneCore bench = quiet_follower();
  bench.pass(ms(5000));
  bench.give(Wake{});
  EXPECT_FALSE(bench->is_quiesced());
  EXPECT_LT(bench->deadline() - bench.now(), bench->config().election_timeout)
      << "part of the timeout has passed already";
  bench.tick();
  EXPECT_TRUE(bench.is_pre_candidate());
}

TEST(Quiesce, AFollowerThatWakesWaitsForALeaderWhoseProcessIsAlive) {
  OneCore bench = quiet_follower();
  bench.pass(ms(5000));
  bench.give(Heard{{{{2}, bench.now()}}});
  bench.give(Wake{});
  EXPECT_GE(bench->deadline() - bench.now(), bench->config().election_timeout);
}

// P16, P18: a member that cannot receive the leader's messages must not win an election with the votes of quiescent
// members.
TEST(Quiesce, AQuiescedFollowerProtectsALeaderWhoseProcessIsAlive) {
  OneCore bench = quiet_follower();
  bench.pass(ms(5000));
  bench.give(Heard{{{{2}, bench.now() - ms(50)}}});
  bench.receive(3, 2, RequestPreVote{{3}, at(9, 9), {1}});
  EXPECT_FALSE(bench.sent_to<PreVote>(3)->granted);

  OneCore other = quiet_follower();
  other.pass(ms(5000));
  other.give(Heard{{{{2}, other.now() - ms(400)}}});
  other.receive(3, 2, RequestPreVote{{3}, at(9, 9), {1}});
  EXPECT_TRUE(other.sent_to<PreVote>(3)->granted) << "the leader's process is silent too";
}

// Answers whether the leader's next heartbeat to member 2 may be the last one, after a long time without activity.
bool offers_quiescence(OneCore& bench) {
  beat(bench, {2, 3}, ms(1'000), false);
  bench.tick();
  return bench.sent_to<Heartbeat>(2).value().may_quiesce;
}

TEST(Quiesce, NotBeforeTheLeaderHasAppliedItsLog) {
  OneCore bench = leading(quiescing());
  bench.auto_apply(false);
  bench.give(Propose{{1}, "x"});
  for (const std::uint64_t id : {2U, 3U}) bench.receive(id, 2, Appended{last(bench)});
  EXPECT_FALSE(offers_quiescence(bench));
}

TEST(Quiesce, NotWhileAVoterHasAHigherPriorityThanTheLeader) {
  OneCore::Setup setup = quiescing();
  setup.membership.members[2].priority = 2;
  OneCore bench = leading(setup);
  EXPECT_FALSE(offers_quiescence(bench));
}

TEST(Quiesce, NoAgreementFromBeforeTheLastActivityCounts) {
  for (const bool is_late : {false, true}) {
    OneCore bench = leading(quiescing());
    ASSERT_TRUE(offers_quiescence(bench));
    const HeartbeatReply agreement{.sent = bench.now(), .quiesces = true};
    if (!is_late) bench.receive(2, 2, agreement);
    bench.give(Wake{});
    if (is_late) bench.receive(2, 2, agreement);
    ASSERT_TRUE(offers_quiescence(bench));
    bench.receive(3, 2, HeartbeatReply{.sent = bench.now(), .quiesces = true});
    EXPECT_FALSE(bench->is_quiesced()) << is_late;
  }
}

TEST(Quiesce, ALeaderThatWakesGoesOnIfTheProcessesOfAQuorumWereHeard) {
  OneCore bench = quiet_leader();
  bench.pass(ms(10'000));
  bench.give_all({Heard{{{NodeId{2}, bench.now()}}}, Wake{}, Tick{}});
  EXPECT_TRUE(bench->is_leader());
}

}  // namespace
}  // namespace zraft::raft
