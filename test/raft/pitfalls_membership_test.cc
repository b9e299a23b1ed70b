// SPDX-License-Identifier: Apache-2.0
//
// Pitfalls P18, P44 to P58 and P70 to P73: membership changes, learners, removed members, and leadership transfers.
// test/scripts/members*.txt and transfer*.txt show complete examples.
#include <gtest/gtest.h>

#include "test/raft/one_core.h"

namespace zraft::raft {
namespace {

void acknowledge(OneCore& bench, std::vector<std::uint64_t> ids) {
  for (const std::uint64_t id : ids) bench.receive(id, bench->term().value, Appended{last(bench)});
}

Membership without(std::uint64_t n, std::uint64_t id) {
  Membership membership = voters_up_to(n);
  std::erase_if(membership.members, [id](const Member& member) { return member.id.value == id; });
  std::erase(membership.voters, NodeId{id});
  return membership;
}

// --- one change at a time ---

TEST(Pitfall, P44_NoChangeBeforeTheFirstCommitOfTheTerm) {
  OneCore bench({.log = {1, 1}, .hard_state = {{1}, {}}});
  bench.lead();
  bench.receive(2, 2, Appended{{2}});  // committing an entry of an earlier term is not sufficient
  bench.give(Reconfigure{{1}, {1}, voters_up_to(2)});
  EXPECT_EQ(bench.answered<Refused>().at(0).code, Code::not_stable);
  EXPECT_EQ(last(bench), Index{3});
}

// An uncommitted change of an earlier leader counts as a change in progress. The leader checks the log, not a flag.
TEST(Pitfall, P45_AChangeOfAnEarlierLeaderCountsAsInProgress) {
  OneCore bench;
  bench.append(2, 2, at(1, 1), {membership_entry(2, 2, with_learner(false))});
  bench.pass(ms(300));
  bench.lead();
  ASSERT_TRUE(bench->is_leader());
  bench.give(Reconfigure{{1}, {2}, voters_up_to(3)});
  EXPECT_EQ(bench.answered<Refused>().at(0).code, Code::not_stable);
  acknowledge(bench, {2});
  bench.give(Reconfigure{{2}, {2}, voters_up_to(3)});
  EXPECT_TRUE(bench.answered<Refused>().empty());
}

// If too few voters are reachable, a change could neither be committed nor rolled back.
TEST(Pitfall, P45_AChangeThatCouldNotBeCommittedIsNotBegun) {
  OneCore bench = leading();
  bench.pass(ms(250));
  bench.receive(2, bench->term().value, Appended{last(bench)});
  bench.pass(ms(100));  // member 3 has been silent for an election timeout
  bench.give(Reconfigure{{1}, {1}, voters_up_to(4)});
  EXPECT_EQ(bench.answered<Refused>().at(0).code, Code::not_stable) << "only 1 and 2 of four voters answer";

  OneCore other = leading();
  other.pass(ms(250));
  other.receive(2, other->term().value, Appended{last(other)});
  other.pass(ms(100));
  other.give(Reconfigure{{1}, {1}, without(3, 2)});
  EXPECT_EQ(other.answered<Refused>().at(0).code, Code::not_stable)
      << "3 does not answer, and the new voters are 1 and 3";
  other.receive(3, other->term().value, Appended{last(other)});
  other.give(Reconfigure{{2}, {1}, without(3, 2)});
  EXPECT_TRUE(other.answered<Refused>().empty());
}

TEST(Pitfall, P45_AChangeWithAnOutdatedMembershipIsRefused) {
  OneCore bench = leading();
  bench.give(Reconfigure{{1}, {1}, with_learner(false)});
  acknowledge(bench, {2});
  bench.give(Reconfigure{{2}, {1}, voters_up_to(2)});
  EXPECT_EQ(bench.answered<Refused>().at(0).code, Code::newer_exists);
  bench.give(Reconfigure{{3}, {9}, voters_up_to(2)});
  EXPECT_EQ(bench.answered<Refused>().at(0).code, Code::peers_changed) << "the leader does not have this membership";
  EXPECT_EQ(bench->membership(), with_learner(false));
}

TEST(Reconfigure, ToTheSameMembersNeedsAQuorumButNoEntry) {
  OneCore bench = leading({.config = {.reads_max = 1}});
  for (const std::uint64_t id : {1, 2}) bench.give(Reconfigure{{id}, {1}, voters_up_to(3)});
  EXPECT_EQ(bench.answered<Refused>().at(0).code, Code::not_stable) << "too many wait";
  EXPECT_TRUE(bench.answered<Completed>().empty());
  bench.receive(2, 2, HeartbeatReply{bench.sent_to<Heartbeat>(2).value().round, {}});
  EXPECT_EQ(bench.answered<Completed>().size(), 1U);
  EXPECT_TRUE(bench.writes().empty());
  bench.give(Reconfigure{{3}, {1}, voters_up_to(3)});
  bench.receive(2, 3, StaleTerm{});
  EXPECT_EQ(bench.answered<Refused>().at(0).code, Code::not_leader);
}

TEST(Pitfall, P46_ATruncatedMembershipIsReplacedByThePreviousOneAndReported) {
  Recovered recovered{.hard_state = {{2}, {}}, .base = {}, .entries = {}};
  recovered.base = {.last = at(2, 10), .membership = voters_up_to(3), .membership_index = {4}, .time = {}};
  Core core({.group = bench_group, .self = {1}, .check_laws = true}, recovered, Instant{});
  core.step(Instant{}, Receive{{{2}, {1}, {3}, Append{at(2, 10), {10}, {membership_entry(3, 11, voters_up_to(5))}}}});
  EXPECT_TRUE(core.take_output().membership_changed);
  EXPECT_EQ(core.membership(), voters_up_to(5));
  core.step(Instant{}, Receive{{{3}, {1}, {4}, Append{at(2, 10), {10}, {entry(4, 11)}}}});
  EXPECT_TRUE(core.take_output().membership_changed);
  EXPECT_EQ(core.membership(), voters_up_to(3)) << "the previous membership is only in the snapshot";
}

TEST(Pitfall, P48_AMembershipIsInForceBeforeItIsCommittedOrApplied) {
  OneCore bench = leading();
  bench.give(Reconfigure{{1}, {1}, voters_up_to(5)});
  acknowledge(bench, {2});
  EXPECT_EQ(bench->commit(), Index{2}) << "two of five voters";
  acknowledge(bench, {4});
  EXPECT_EQ(bench->commit(), Index{3});
}

TEST(Pitfall, P49_TheNextLeaderLeavesTheJointMembership) {
  Membership joint = voters_up_to(4);
  joint.voters = {{1}, {2}, {4}};
  joint.outgoing = {{1}, {2}, {3}};
  joint.leaving = {{3}};
  OneCore bench;
  bench.append(2, 2, at(1, 1), {membership_entry(2, 2, joint)});
  bench.pass(ms(300));
  bench.lead();
  ASSERT_TRUE(bench->is_leader());
  acknowledge(bench, {2});
  EXPECT_EQ(bench->membership(), with_removed(without(4, 3), {{3}}));
  EXPECT_EQ(last(bench), Index{4});
}

// All members restart with the joint membership in the log, and none knows a commit index.
TEST(Pitfall, P50_AGroupThatRestartsDuringAChangeCompletesIt) {
  CoreCluster cluster(cluster_of(3));
  cluster.campaign({1});
  cluster.advance(ms(200));
  cluster.join({4});
  cluster.reconfigure({1}, without(4, 3));
  cluster.advance(ms(12));
  for (const std::uint64_t id : {1, 2, 3}) ASSERT_TRUE(cluster.core({id}).membership().is_joint());
  for (const NodeId id : cluster.ids()) cluster.crash(id);
  for (const NodeId id : cluster.ids()) cluster.restart(id);
  cluster.advance(ms(3'000));
  ASSERT_TRUE(cluster.leader());
  EXPECT_EQ(cluster.core(*cluster.leader()).membership(), with_removed(without(4, 3), {{3}}));
  EXPECT_EQ(cluster.core(*cluster.leader()).commit(), cluster.core(*cluster.leader()).log().last().index);
}

TEST(Pitfall, P51_ALeaderThatIsRemovedInformsTheOthersOfTheCommit) {
  CoreCluster cluster(cluster_of(3));
  cluster.campaign({1});
  cluster.advance(ms(200));
  cluster.reconfigure({1}, without(3, 1));
  for (int i = 0; i < 200 && !cluster.core({1}).is_removed(); ++i) cluster.advance(ms(1));
  ASSERT_TRUE(cluster.core({1}).is_removed());
  EXPECT_FALSE(cluster.core({1}).is_leader());
  const Index committed = cluster.core({1}).commit();
  cluster.advance(ms(10));
  EXPECT_EQ(cluster.core({2}).commit(), committed);
  EXPECT_EQ(cluster.core({3}).commit(), committed);
  cluster.advance(ms(100));
  EXPECT_TRUE(cluster.leader() == NodeId{2} || cluster.leader() == NodeId{3}) << "without waiting for a timer";
}

// A removed or demoted voter counts as a voter until the joint membership ends.
TEST(Pitfall, P52_ARemovedOrDemotedVoterVotesUntilTheJointMembershipEnds) {
  for (const bool is_demoted : {false, true}) {
    OneCore bench = leading();
    Membership wanted = voters_up_to(3);
    wanted.voters = {{1}, {2}};
    bench.give(Reconfigure{{1}, {1}, is_demoted ? wanted : voters_up_to(2)});
    EXPECT_TRUE(bench->membership().is_voter({3}));
    acknowledge(bench, {2});
    EXPECT_FALSE(bench->membership().is_voter({3}));
    EXPECT_EQ(bench->membership().find({3}) != nullptr, is_demoted);
  }
}

TEST(Pitfall, P53_ALearnerVotesIfItDoesNotKnowOfItsPromotionYet) {
  Membership membership = voters_up_to(3);
  membership.voters = {{2}, {3}};
  OneCore bench({.membership = membership});
  bench.receive(2, 2, RequestPreVote{{3}, at(2, 5)});
  EXPECT_TRUE(bench.sent_to<PreVote>(2)->granted);
  bench.receive(2, 3, RequestVote{at(2, 5)});
  EXPECT_TRUE(bench.sent_to<Vote>(2)->granted);
}

TEST(Pitfall, P54_ALearnerNeitherCampaignsNorCounts) {
  OneCore bench = leading({.membership = with_learner(false)});
  bench.give(Propose{{1}, "a"});
  acknowledge(bench, {4});
  EXPECT_EQ(bench->commit(), Index{2});
  for (int i = 0; i < 6; ++i) {
    bench.tick();
    bench.receive(4, 2, HeartbeatReply{{0}, bench.now()});
  }
  EXPECT_FALSE(bench->is_leader()) << "the answer of a learner does not count";
  Membership other = with_learner(false);
  other.voters = {{2}, {3}, {4}};
  OneCore learner({.membership = other});
  for (int i = 0; i < 5; ++i) learner.tick();
  learner.append(2, 2, at(1, 1), {});
  learner.receive(2, 2, TimeoutNow{});
  EXPECT_TRUE(learner.is_follower());
}

TEST(Pitfall, P55_ALearnerIsNotPromotedBeforeItHasCaughtUp) {
  OneCore bench = leading();
  bench.give(Propose{{1}, "a"});
  bench.give(Reconfigure{{2}, {1}, with_learner(true)});
  acknowledge(bench, {2, 3});
  bench.receive(4, 2, Appended{{1}});
  bench.receive(4, 2, Appended{{3}});
  EXPECT_EQ(bench->membership(), with_learner(true)) << "the learner needs the entries up to 4";
  bench.receive(4, 2, Appended{{4}});
  EXPECT_TRUE(bench->membership().is_joint());
}

TEST(Pitfall, P56_RemovingTheLastVoterAndDuplicateIdsAndPeersAreRefused) {
  Membership nobody = voters_up_to(3);
  nobody.voters.clear();
  Membership twice = voters_up_to(3);
  twice.members.insert(twice.members.begin(), twice.members.front());
  Membership same_peer = voters_up_to(3);
  same_peer.members.push_back({{4}, same_peer.members.front().peer});
  Membership joint = voters_up_to(3);
  joint.outgoing = {{1}};
  for (const Membership& wanted : {nobody, twice, same_peer, joint, Membership{}}) {
    OneCore bench = leading();
    bench.give(Reconfigure{{1}, {1}, wanted});
    const auto refused = bench.answered<Refused>();
    ASSERT_EQ(refused.size(), 1U);
    EXPECT_EQ(refused[0].code, Code::bad_request);
    EXPECT_EQ(bench->membership(), voters_up_to(3));
  }
}

// The wanted members are valid, but for a while the group would have the old ones too.
TEST(Pitfall, P56_AVoterIsNotReplacedInOneStepByAnotherIdOfTheSamePeer) {
  Membership wanted = voters_up_to(3);
  wanted.members.back().id = wanted.voters.back() = {4};
  ASSERT_TRUE(wanted.valid());
  OneCore bench = leading();
  bench.give(Reconfigure{{1}, {1}, wanted});
  EXPECT_EQ(bench.answered<Refused>().at(0).code, Code::bad_request);
  EXPECT_EQ(bench->membership(), voters_up_to(3));
}

// Acknowledgements of a removed follower do not count for a new member. A removed id is not added again: its member was
// told about the removal and has stopped, so the group would wait for it for ever.
TEST(Pitfall, P58_ARemovedIdIsNeverAddedAgain) {
  OneCore bench = leading({.membership = with_learner(false)});
  acknowledge(bench, {4});
  bench.give(Reconfigure{{1}, {1}, voters_up_to(3)});
  acknowledge(bench, {2, 3});
  bench.give(Reconfigure{{2}, {3}, with_learner(true)});
  EXPECT_EQ(bench.answered<Refused>().at(0).code, Code::bad_request);
  EXPECT_EQ(bench->membership(), with_removed(voters_up_to(3), {{4}}));
}

// Also if the entry of the removal was cut from the log, and for a leader that knows it only from a snapshot. The last
// 64 removed ids are remembered.
TEST(Pitfall, P58_ARemovedIdIsNeverAddedAgainAfterATruncationOfTheLog) {
  Membership members = voters_up_to(3);
  for (std::uint64_t id = 100; id < 170; ++id) {
    Membership with = members;
    with.members.push_back({.id = {id}, .peer = "n" + std::to_string(id) + "@h:1"});
    members = first_step(first_step(members, with), members);
  }
  EXPECT_EQ(members.removed.size(), removed_max);
  EXPECT_EQ(members.removed.back(), NodeId{169});
  ASSERT_TRUE(members.valid());
  Bytes encoded;
  encode(members, encoded);
  const auto decoded = decode_membership(encoded);
  ASSERT_TRUE(decoded);
  EXPECT_EQ(*decoded, members);

  OneCore bench = leading({.membership = *decoded});
  acknowledge(bench, {2, 3});
  Membership wanted = voters_up_to(3);
  wanted.members.push_back({.id = {169}, .peer = "n169@h:1"});
  bench.give(Reconfigure{{1}, bench->log().membership_index(), wanted});
  EXPECT_EQ(bench.answered<Refused>().at(0).code, Code::bad_request);
  wanted.members.back() = {.id = {170}, .peer = "n170@h:1"};
  bench.give(Reconfigure{{2}, bench->log().membership_index(), wanted});
  EXPECT_TRUE(bench.answered<Refused>().empty());
  EXPECT_EQ(bench->membership().removed, decoded->removed) << "a client cannot remove ids from this list";
}

TEST(Pitfall, P58_ARemovedIdThatOnlyTheLogRemembersIsNotAddedAgain) {
  OneCore bench({.membership = with_learner(false)});
  bench.append(2, 2, at(1, 1), {membership_entry(2, 2, voters_up_to(3))}, 2);
  bench.lead();
  acknowledge(bench, {2, 3});
  bench.give(Reconfigure{{1}, {2}, with_learner(false)});
  EXPECT_EQ(bench.answered<Refused>().at(0).code, Code::bad_request);
}

TEST(Pitfall, P58_ARequestThatOnlyLacksTheRemovedIdsChangesNothing) {
  OneCore bench = leading({.membership = with_removed(voters_up_to(3), {{9}})});
  bench.give(Reconfigure{{1}, {1}, voters_up_to(3)});
  EXPECT_TRUE(bench.answered<Refused>().empty());
  EXPECT_TRUE(bench.writes().empty());
}

// A voter may become a learner that will be promoted again later.
TEST(Pitfall, P52_AVoterIsDemotedBeforeItIsPromotedAgain) {
  OneCore bench = leading();
  Membership wanted = voters_up_to(3);
  wanted.voters = {{1}, {2}};
  wanted.promoting = {{3}};
  bench.give(Reconfigure{{1}, {1}, wanted});
  ASSERT_TRUE(bench->membership().is_joint());
  EXPECT_TRUE(bench->membership().promoting.empty());
}

TEST(Pitfall, P58_AHandoverToAMemberThatIsRemovedIsCancelled) {
  CoreCluster cluster(cluster_of(3));
  cluster.campaign({1});
  cluster.advance(ms(200));
  // Member 3 is unreachable and being removed. Then leader 1 is asked to transfer the leadership to it.
  cluster.cut({1}, {3});
  cluster.reconfigure({1}, voters_up_to(2));
  cluster.transfer({1}, NodeId{3});
  cluster.advance(ms(100));
  cluster.propose({1}, {"a"});
  cluster.advance(ms(100));
  EXPECT_EQ(cluster.leader(), NodeId{1});
  EXPECT_EQ(cluster.applied({2}).size(), 1U);
}

// --- P18: removed members ---

TEST(Pitfall, P18_AMemberThatWasRemovedWhileItWasDownDisturbsNobodyAndIsInformed) {
  CoreCluster cluster(cluster_of(4));
  cluster.campaign({1});
  cluster.advance(ms(200));
  cluster.crash({4});
  cluster.reconfigure({1}, voters_up_to(3));
  cluster.advance(ms(200));
  cluster.restart({4});
  cluster.advance(ms(3'000));
  EXPECT_TRUE(cluster.core({4}).is_removed());
  EXPECT_EQ(cluster.leader(), NodeId{1});
  EXPECT_EQ(cluster.core({1}).term(), Term{2});
}

// A member that is about to join knows a later membership than the committed one. It must not be treated as removed.
TEST(Pitfall, P18_AMemberThatIsAboutToJoinIsNotTreatedAsRemoved) {
  OneCore bench = leading();
  bench.receive(4, 2, RequestPreVote{{3}, at(2, 3), {3}});
  EXPECT_TRUE(bench.sent<Removed>().empty());
  EXPECT_FALSE(bench.sent_to<PreVote>(4)->granted);
}

// The joint membership is committed, but the final one is not. It may still be rolled back, and then member 3 would be
// needed.
TEST(Pitfall, P18_AMemberIsInformedOnlyWhenItsRemovalIsCommitted) {
  OneCore bench = leading();
  bench.give(Reconfigure{{1}, {1}, voters_up_to(2)});
  acknowledge(bench, {2});
  ASSERT_EQ(bench->membership(), with_removed(voters_up_to(2), {{3}}));
  bench.receive(3, 2, RequestPreVote{{3}, at(2, 3), {3}});
  EXPECT_TRUE(bench.sent<Removed>().empty());
  acknowledge(bench, {2});
  EXPECT_TRUE(bench.sent_to<Removed>(3));
}

TEST(Pitfall, P18_AMemberThatHasJustJoinedIsNotTreatedAsRemoved) {
  OneCore bench = leading();
  bench.give(Reconfigure{{1}, {1}, voters_up_to(4)});
  bench.receive(4, 2, RequestPreVote{{3}, at(1, 1), {1}});
  EXPECT_TRUE(bench.sent<Removed>().empty());
}

TEST(Pitfall, P18_ALeaderWithoutACommitInItsTermInformsNoRemovedMember) {
  OneCore bench;
  bench.append(2, 2, at(1, 1), {membership_entry(2, 2, voters_up_to(2))});
  bench.pass(ms(300));
  bench.lead();
  ASSERT_TRUE(bench->is_leader());
  bench.receive(3, 3, RequestPreVote{{4}, at(1, 1), {1}});
  EXPECT_TRUE(bench.sent<Removed>().empty());
  acknowledge(bench, {2});
  bench.forget();
  bench.receive(3, 3, RequestPreVote{{4}, at(1, 1), {1}});
  EXPECT_EQ(bench.sent<Removed>().size(), 1U);
}

// The removed member may know no other member that is still in the group.
TEST(Pitfall, P18_AFollowerInformsAMemberWhoseRemovalIsCommitted) {
  OneCore bench;
  bench.append(2, 2, at(1, 1), {membership_entry(2, 2, with_removed(voters_up_to(2), {{3}}))});
  const RequestPreVote search{.proposed = {}, .last = at(1, 1), .membership = {1}};
  bench.receive(3, 1, search);
  EXPECT_TRUE(bench.sent<Removed>().empty());
  bench.append(2, 2, at(2, 2), {}, 2);
  bench.receive(3, 1, search);
  EXPECT_EQ(bench.sent_to<Removed>(3).value_or(Removed{}).membership, Index{2});
  // This follower may have missed the addition of member 4.
  bench.receive(4, 1, search);
  EXPECT_FALSE(bench.sent_to<Removed>(4));
}

TEST(Pitfall, P18_ARemovedMemberNeverCampaignsEvenIfItIsAskedTo) {
  OneCore bench;
  bench.append(2, 2, at(1, 1), {});
  bench.receive(2, 2, Removed{{4}});
  for (int i = 0; i < 10; ++i) bench.tick();
  ASSERT_TRUE(bench->is_removed());
  bench.forget();
  bench.receive(2, 2, TimeoutNow{});
  EXPECT_TRUE(bench.is_follower());
  for (int i = 0; i < 5; ++i) bench.tick();
  EXPECT_TRUE(bench.is_follower());
  EXPECT_TRUE(bench.sent<RequestPreVote>().empty());
}

// --- leadership transfers ---

TEST(Pitfall, P70_ATargetThatCannotLeadIsRefused) {
  OneCore bench = leading({.membership = with_learner(false)});
  for (const std::uint64_t id : {4, 9, 1}) {
    bench.give(Transfer{{id}, NodeId{id}});
    const auto refused = bench.answered<Refused>();
    ASSERT_EQ(refused.size(), 1U);
    EXPECT_EQ(refused[0].code, Code::bad_request) << id;
  }
  bench.give(Propose{{9}, "a"});
  EXPECT_EQ(bench.answered<Accepted>().size(), 1U) << "proposals are not blocked";
}

TEST(Pitfall, P70_ALaggingTargetFirstReceivesTheMissingEntries) {
  OneCore bench = leading();
  bench.give(Propose{{1}, "a"});
  bench.give(Transfer{{2}, NodeId{3}});
  bench.tick();
  EXPECT_TRUE(bench.sent<TimeoutNow>().empty());
  acknowledge(bench, {3});
  EXPECT_EQ(bench.sent<TimeoutNow>().size(), 1U);
}

TEST(Pitfall, P70_ADeadTargetBlocksProposalsForAtMostAnElectionTimeout) {
  OneCore bench = leading();
  bench.give(Transfer{{1}, NodeId{3}});
  const Instant began = bench.now();
  while (bench.now() - began < ms(300)) {
    bench.give(Propose{{2}, "a"});
    ASSERT_EQ(bench.answered<Refused>().size(), 1U);
    bench.tick();
    bench.receive(2, 2, HeartbeatReply{{0}, bench.now()});
  }
  bench.forget();
  bench.give(Propose{{3}, "a"});
  EXPECT_EQ(bench.answered<Accepted>().size(), 1U);
}

TEST(Pitfall, P71_NoMembershipChangeBeginsDuringAHandover) {
  OneCore bench = leading();
  bench.give(Transfer{{1}, NodeId{3}});
  bench.give(Reconfigure{{2}, {1}, voters_up_to(2)});
  EXPECT_EQ(bench.answered<Refused>().at(0).code, Code::not_stable);
  EXPECT_EQ(bench->membership(), voters_up_to(3));
}

TEST(Pitfall, P71_NoLearnerIsPromotedDuringAHandover) {
  OneCore bench = leading();
  bench.give(Reconfigure{{1}, {1}, with_learner(true)});
  acknowledge(bench, {2, 3});
  bench.give(Transfer{{2}, NodeId{3}});
  acknowledge(bench, {4});
  bench.tick();
  EXPECT_EQ(bench->membership(), with_learner(true));
}

TEST(Pitfall, P72_OnlyTheCurrentLeaderCanMakeAMemberCampaign) {
  OneCore bench({.hard_state = {{5}, {}}});
  bench.append(2, 5, at(1, 1), {});
  bench.receive(2, 4, TimeoutNow{});
  EXPECT_TRUE(bench.is_follower()) << "the message is from an earlier term";
  bench.receive(3, 5, TimeoutNow{});
  EXPECT_TRUE(bench.is_follower()) << "the sender is not the leader";
  bench.receive(2, 5, TimeoutNow{});
  EXPECT_TRUE(bench.is_candidate());
}

TEST(Pitfall, P73_OnlyAnElectionThatTheLeaderRequestedBypassesItsProtection) {
  for (const bool is_transfer : {false, true}) {
    OneCore bench;
    bench.append(2, 2, at(1, 1), {});
    bench.receive(3, 3, RequestVote{at(1, 1), is_transfer});
    EXPECT_EQ(bench->term(), Term{is_transfer ? 3U : 2U});
  }
  OneCore target;
  target.append(2, 2, at(1, 1), {});
  target.forget();
  target.receive(2, 2, TimeoutNow{});
  EXPECT_TRUE(target.sent<RequestPreVote>().empty()) << "no member would grant a pre-vote";
  // A normal election does not set the transfer flag.
  OneCore own;
  own.stand_for_votes();
  EXPECT_FALSE(own.sent_to<RequestVote>(2)->transfer);
}

TEST(Reachable, AreTheMembersAndThoseJustRemovedAndEachChangeIsTold) {
  SnapshotMeta base{.last = at(1, 1), .membership = with_learner(false), .membership_index = {1}, .time = {}};
  base.membership.voters = {{1}};
  Core core({.group = bench_group, .self = {1}}, {.hard_state = {{1}, {}}, .base = base, .snapshot = base}, Instant{});
  EXPECT_TRUE(core.take_output().membership_changed);
  core.step(Instant{}, Tick{});
  for (Output output = core.take_output(); output.write; output = core.take_output()) {
    core.step(Instant{}, Written{output.write->id});
  }
  core.step(Instant{}, Reconfigure{.id = {1}, .expected = {1}, .wanted = voters_up_to(1)});
  EXPECT_TRUE(core.take_output().membership_changed);
  EXPECT_EQ(core.membership().members.size(), 1U);
  EXPECT_EQ(core.reachable().size(), 4U);
}

TEST(AChange, CannotAddTheMemberThatItPushesOutOfTheListOfRemovedOnes) {
  Membership membership = with_removed(voters_up_to(3), {{4}});
  membership.members.push_back({{5}, "a learner"});
  while (membership.removed.size() < removed_max) membership.removed.push_back({100 + membership.removed.size()});
  OneCore bench = leading({.membership = membership});
  bench.give(Reconfigure{.id = {1}, .expected = {1}, .wanted = with_learner(false)});
  EXPECT_EQ(bench.answered<Refused>().at(0).code, Code::bad_request);
}

TEST(AChange, OfLearnersNeedsNoRecentAnswerOfTheVotersAndKeepsTheNotes) {
  Membership membership = voters_up_to(3);
  membership.notes[{2}] = "kept";
  OneCore bench = leading({.membership = membership});
  bench.pass(ms(300));
  bench.give(Reconfigure{.id = {1}, .expected = {1}, .wanted = with_learner(false)});
  EXPECT_EQ(bench->membership().members.size(), 4U);
  EXPECT_EQ(note_of(bench->membership(), {2}), "kept");
}

TEST(ARemovedMember, ThatHasItsRemovalInItsLogAsksUntilItIsToldOfIt) {
  OneCore removed({.membership = with_removed(without(3, 1), {{1}})});
  removed.pass(ms(5'000));
  removed.tick();
  const RequestPreVote search = removed.sent_to<RequestPreVote>(2).value();
  EXPECT_EQ(search.membership, Index{1});
  OneCore leader = leading({.membership = with_removed(voters_up_to(3), {{4}})});
  leader.receive(4, 1, search);
  EXPECT_TRUE(leader.sent_to<Removed>(4));
}

}  // namespace
}  // namespace zraft::raft
