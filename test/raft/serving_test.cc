// SPDX-License-Identifier: Apache-2.0
//
// Only a member that can serve requests may become the leader or a voter. The leader judges that by the member's own
// replies, and by what its state machine has applied (zraft/raft/pace.h, handover.cc).
#include <gtest/gtest.h>

#include "test/raft/one_core.h"

namespace zraft::raft {
namespace {

void report(OneCore& bench, std::uint64_t id, std::uint64_t applied) {
  bench.receive(id, 2, Appended{.match = bench->log().last().index, .round = {}, .applied = Index{applied}});
}

// Returns a leader of term 2. All members have applied the entries up to 4.
OneCore with_two_commands(OneCore::Setup setup = {}) {
  OneCore bench = leading(std::move(setup));
  for (const char* command : {"a", "b"}) bench.give(Propose{{1}, command});
  for (const std::uint64_t id : {2, 3, 4, 2}) report(bench, id, 4);  // the first report commits them
  bench.forget();
  return bench;
}

Membership only_voters(std::vector<NodeId> voters) {
  Membership membership = voters_up_to(3);
  membership.voters = std::move(voters);
  return membership;
}

TEST(Pace, AMemberKeepsUpWhileItsRoundsAreShort) {
  Pace pace;
  const auto note = [&pace](std::uint64_t applied, std::uint64_t front, std::int64_t time) {
    pace.note({applied}, {front}, Instant{} + ms(time), ms(300));
    return pace.keeps_up();
  };
  EXPECT_FALSE(note(1, 10, 0));
  EXPECT_TRUE(note(10, 20, 299));
  EXPECT_TRUE(note(19, 30, 598));
  EXPECT_FALSE(note(19, 30, 599));
  EXPECT_EQ(pace.lag(Instant{} + ms(1299)), ms(1000));
  EXPECT_TRUE(note(30, 30, 5000)) << "nothing is left to apply";
  EXPECT_FALSE(note(2, 30, 5001)) << "it has restarted";
}

TEST(Serving, AMemberThatReplaysItsLogIsNotChosen) {
  for (const std::uint64_t replaying : {2, 3}) {
    OneCore bench = with_two_commands();
    report(bench, replaying, 1);
    bench.give(Transfer{{1}, std::nullopt});
    EXPECT_TRUE(bench.sent_to<TimeoutNow>(5 - replaying));
  }
}

TEST(Serving, ALearnerIsNoSuccessorEvenIfItAloneKeepsUp) {
  OneCore bench = with_two_commands({.membership = with_learner(false)});
  for (const std::uint64_t id : {2, 3}) report(bench, id, 1);
  EXPECT_EQ(bench->successor(), NodeId{2});
}

TEST(Serving, AHandoverWithoutANamedTargetGoesToTheFirstThatCanServe) {
  OneCore bench = with_two_commands();
  for (const std::uint64_t id : {2, 3}) report(bench, id, 1);
  bench.give(Transfer{{1}, std::nullopt});
  bench.receive(3, 2, HeartbeatReply{.round = {}, .sent = bench.now(), .applied = Index{4}});
  EXPECT_EQ(bench.sent_to<TimeoutNow>(3).value().applied, Index{4});
  EXPECT_EQ(bench.story(), (std::vector<Bytes>{"1 hands over to 2", "1 hands over to 3"}));
}

// The leader has restarted, and replays its own log. Member 3 has hung for a long time, and is the first to answer.
TEST(Serving, ANewLeaderDoesNotTakeItsOwnMachineForTheMeasure) {
  OneCore bench({.log = {1, 1, 1, 1}, .hard_state = {{1}, {}}});
  bench.auto_apply(false);
  bench.lead();
  for (int count = 0; count < 2; ++count) report(bench, 3, 1);
  bench.give(Transfer{{9}, NodeId{3}});
  EXPECT_FALSE(bench.sent_to<TimeoutNow>(3).has_value());
}

TEST(Serving, ANamedTargetIsToldWhenItHasAppliedEnough) {
  OneCore bench = with_two_commands();
  report(bench, 2, 1);
  bench.give(Transfer{{1}, NodeId{2}});
  EXPECT_TRUE(bench.sent<TimeoutNow>().empty());
  bench.receive(2, 2, HeartbeatReply{.round = {}, .sent = bench.now(), .applied = Index{4}});
  EXPECT_TRUE(bench.sent_to<TimeoutNow>(2));
}

TEST(Serving, ATargetThatHasRestartedSinceItsReportDoesNotCampaign) {
  OneCore leader = with_two_commands();
  leader.give(Transfer{{1}, NodeId{2}});
  const TimeoutNow told = *leader.sent_to<TimeoutNow>(2);
  OneCore target({.log = {1, 2, 2, 2}, .hard_state = {{2}, {}}});
  target.append(2, 2, at(2, 4), {}, 3);
  target.receive(2, 2, told);
  EXPECT_TRUE(target.is_follower());
  target.append(2, 2, at(2, 4), {}, 4);
  target.receive(2, 2, told);
  EXPECT_TRUE(target.is_candidate());
}

TEST(Serving, APriorityCountsOnlyWhileItsMemberApplies) {
  Membership membership = voters_up_to(3);
  membership.members[1].priority = 2;
  OneCore bench = with_two_commands({.membership = membership});
  for (int count = 0; count < 100; ++count) {
    report(bench, 2, 1);
    report(bench, 3, 4);
    bench.tick();
  }
  EXPECT_TRUE(bench.sent<TimeoutNow>().empty());
  report(bench, 2, 4);
  bench.tick();
  EXPECT_TRUE(bench.sent_to<TimeoutNow>(2));
}

TEST(Serving, ALeaderGivesWayOnlyIfAnotherMachineIsFaster) {
  OneCore bench = with_two_commands();
  bench.auto_apply(false);
  bench.give(Propose{{1}, "takes long"});
  const auto run = [&bench](Duration time, std::uint64_t applied) {
    for (const Instant end = bench.now() + time; bench.now() < end; bench.tick()) {
      report(bench, 2, 4);
      report(bench, 3, applied);
    }
    return bench.sent_to<TimeoutNow>(3).has_value();
  };
  EXPECT_FALSE(run(ms(10'000), 4));
  EXPECT_FALSE(run(ms(1200), 5));
  EXPECT_TRUE(run(ms(120), 5));
}

TEST(Serving, ALeaderWhoseShortBacklogTakesLongAgainAndAgainGivesWay) {
  OneCore bench = with_two_commands();
  bench.auto_apply(false);
  const auto take_three_timeouts = [&bench](std::uint64_t index) {
    bench.give(Propose{{index}, "takes long"});
    for (const Instant end = bench.now() + ms(900); bench.now() < end; bench.tick()) {
      for (const std::uint64_t id : {2, 3}) report(bench, id, index);
    }
    bench.give(Applied{{index}});
    return !bench.sent<TimeoutNow>().empty();
  };
  EXPECT_FALSE(take_three_timeouts(5));
  EXPECT_TRUE(take_three_timeouts(6));
}

TEST(Serving, ALeaderDoesNotGiveWayForAQueryWhoseCallerWaits) {
  OneCore bench = with_two_commands();
  bench.auto_apply(false);
  bench.give(Propose{{1}, "waits behind the query"});
  const auto run = [&bench](int heartbeats, Tick tick) {
    for (; heartbeats > 0; --heartbeats) {
      for (const std::uint64_t id : {2, 3}) report(bench, id, 5);
      bench.pass(ms(60));
      bench.give(tick);
    }
    return !bench.sent<TimeoutNow>().empty();
  };
  EXPECT_FALSE(run(100, {.runs_long_query = true}));
  EXPECT_FALSE(run(19, {}));
  EXPECT_TRUE(run(2, {}));
}

TEST(Serving, LongQueriesDoNotKeepALeaderFromHandingOverForAnotherReason) {
  OneCore bench = with_two_commands();
  Membership wanted = bench->membership();
  wanted.members.at(2).priority = 2;
  bench.give(Reconfigure{{1}, bench->log().membership_index(), wanted});
  for (int heartbeats = 0; heartbeats < 25; ++heartbeats) {
    for (const std::uint64_t id : {2, 3}) report(bench, id, 5);
    bench.pass(ms(60));
    bench.give(Tick{.runs_long_query = true});
  }
  EXPECT_TRUE(bench.sent_to<TimeoutNow>(3).has_value());
}

TEST(Serving, AMemberWhoseMachineHangsCampaignsLate) {
  OneCore bench;
  bench.auto_apply(false);
  bench.append(2, 2, at(1, 1), {entry(2, 2)}, 2);
  bench.pass(ms(600));
  bench.append(2, 2, at(2, 2), {}, 2);
  const Instant heard = bench.now();
  while (bench.is_follower()) bench.tick();
  EXPECT_GE(bench.now() - heard, ms(1200));
  EXPECT_LE(bench.now() - heard, ms(1800));
}

TEST(Serving, AMachineThatWasIdleDoesNotHang) {
  OneCore bench;
  bench.append(2, 2, at(1, 1), {}, 1);
  bench.auto_apply(false);
  bench.pass(ms(600));
  bench.append(2, 2, at(1, 1), {entry(2, 2)}, 2);
  bench.tick();
  EXPECT_TRUE(bench.is_pre_candidate());
}

TEST(Serving, AMachineThatWorksOffABacklogDoesNotHang) {
  OneCore bench;
  bench.auto_apply(false);
  bench.append(2, 2, at(1, 1), {entry(2, 2), entry(2, 3)}, 3);
  bench.pass(ms(600));
  bench.give(Applied{{2}});
  bench.tick();
  EXPECT_TRUE(bench.is_pre_candidate());
}

TEST(Serving, ALearnerVotesOnlyWhenItHasAppliedItsMembership) {
  OneCore bench = with_two_commands({.membership = with_learner(false)});
  bench.give(Reconfigure{{1}, {1}, with_learner(true)});
  for (int count = 0; count < 20; ++count, bench.tick()) {
    for (const std::uint64_t id : {2, 3}) report(bench, id, 5);
    report(bench, 4, 4);
  }
  EXPECT_FALSE(bench->membership().is_voter({4}));
  bench.give(Reconfigure{{2}, {5}, voters_up_to(4)});
  EXPECT_EQ(bench.answered<Refused>().at(0).code, Code::not_stable) << "nor on request";
  report(bench, 4, 5);
  bench.tick();
  EXPECT_TRUE(bench->membership().is_voter({4}));
}

TEST(Serving, NeitherAnElectionNorItsHostAnswersForAVoter) {
  OneCore bench;
  bench.lead();
  report(bench, 2, 1);
  bench.give(Heard{{{NodeId{3}, bench.now()}}});
  bench.give(Reconfigure{{1}, {1}, only_voters({{1}, {3}})});
  EXPECT_EQ(bench.answered<Refused>().at(0).code, Code::not_stable);
  report(bench, 3, 1);
  bench.give(Reconfigure{{2}, {1}, only_voters({{1}, {3}})});
  EXPECT_TRUE(bench->membership().is_joint());
}

TEST(Serving, ARejectionIsASignOfLife) {
  OneCore bench;
  bench.lead();
  for (int count = 0; count < 10; ++count, bench.tick()) bench.receive(2, 2, AppendRejected{{1}, {}});
  EXPECT_TRUE(bench->is_leader());
}

TEST(Serving, AVoterThatHasLostEntriesIsNotReliedOn) {
  OneCore bench = with_two_commands();
  bench.receive(3, 2, LostEntries{7, at(2, 2)});
  bench.give(Reconfigure{{1}, {1}, only_voters({{3}})});
  EXPECT_EQ(bench.answered<Refused>().at(0).code, Code::not_stable);
}

TEST(Serving, ALeaderWhoseDiskPausesStaysIfNobodyElseCanLead) {
  for (const std::uint64_t voters : {1, 2, 3}) {
    OneCore bench = leading({.membership = voters_up_to(voters)});
    bench.auto_write(false);
    bench.give(Propose{{1}, "a"});
    for (int count = 0; count < 15; ++count, bench.tick()) bench.receive(2, 2, HeartbeatReply{});
    EXPECT_EQ(bench->is_leader(), voters < 3) << voters;
  }
}

TEST(Serving, ALeaderWhoseDiskHangsHandsOverAfterOneElectionTimeout) {
  OneCore bench = leading();
  bench.auto_write(false);
  const Instant began = bench.now();
  bench.give(Propose{{1}, "a"});
  for (; bench.sent<TimeoutNow>().empty() && bench->is_leader(); bench.tick()) {
    for (const std::uint64_t id : {2, 3}) report(bench, id, bench->commit().value);
  }
  EXPECT_TRUE(bench->is_leader());
  EXPECT_GE(bench.now() - began, bench->config().election_timeout);
  EXPECT_LT(bench.now() - began, bench->config().election_timeout * 2);
}

}  // namespace
}  // namespace zraft::raft
