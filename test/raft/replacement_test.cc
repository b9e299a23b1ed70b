// SPDX-License-Identifier: Apache-2.0
//
// A new member takes the place of one whose disk is lost (zraft/raft/replacement.cc).
#include <gtest/gtest.h>

#include "test/raft/one_core.h"
#include "zraft/raft/lineage.h"

namespace zraft::raft {
namespace {

// Returns `membership` with the member `lost` replaced by the learner 9, which has the same address.
Membership replacing(Membership membership, std::uint64_t lost) {
  membership.members.push_back({{9}, membership.find({lost})->peer});
  std::erase_if(membership.members, [lost](const Member& member) { return member.id.value == lost; });
  std::erase(membership.voters, NodeId{lost});
  membership.promoting = {{9}};
  return membership;
}

Reconfigure replacement(const OneCore& bench, std::uint64_t lost) {
  return {{1}, bench->log().membership_index(), replacing(bench->membership(), lost), {lost}};
}

// Returns the code with which the core refuses the change, or ok if it does not refuse.
Code try_change(OneCore& bench, const Reconfigure& change) {
  bench.give(change);
  const std::vector<Refused> refused = bench.answered<Refused>();
  return refused.empty() ? Code::ok : refused.front().code;
}

Code replace(OneCore& bench, std::uint64_t lost) { return try_change(bench, replacement(bench, lost)); }

// --- the leader ---

// Returns a leader of three voters that has not heard from member 3 for an election timeout.
OneCore leader_without_3() {
  OneCore bench = leading();
  bench.pass(ms(300));
  bench.receive(2, 2, HeartbeatReply{});
  return bench;
}

TEST(ReplacingLeader, RemovesTheLostVoterInOneStep) {
  OneCore bench = leader_without_3();
  ASSERT_EQ(replace(bench, 3), Code::ok);
  EXPECT_EQ(bench->membership(), with_removed(replacing(voters_up_to(3), 3), {{3}}));
  bench.receive(3, 2, Appended{last(bench)});
  EXPECT_TRUE(bench.answered<Completed>().empty()) << "the old disk counts no more";
  bench.receive(2, 2, Appended{last(bench)});
  EXPECT_EQ(bench.answered<Completed>().size(), 1U);
}

// If the vote had to wait, the group would lose a voter whenever a successor dies.
TEST(ReplacingLeader, GivesTheSuccessorItsVoteBeforeItHasAnswered) {
  OneCore bench = leader_without_3();
  ASSERT_EQ(replace(bench, 3), Code::ok);
  bench.receive(2, 2, Appended{last(bench)});
  bench.receive(2, 2, Appended{last(bench)});
  EXPECT_EQ(bench->membership().voters, (std::vector<NodeId>{{1}, {2}, {9}}));
  EXPECT_FALSE(bench->membership().is_joint());
}

TEST(ReplacingLeader, RefusesWhileTheLostMemberAnswersOrTheOthersDoNot) {
  OneCore bench = leading();
  EXPECT_EQ(replace(bench, 3), Code::not_stable);
  bench.pass(ms(300));
  EXPECT_EQ(replace(bench, 3), Code::not_stable);
}

// Such a change could be neither committed nor undone until the successor has the log.
TEST(ReplacingLeader, DoesNotCountOnAnEmptySuccessorForTheNextChange) {
  OneCore bench = leader_without_3();
  ASSERT_EQ(replace(bench, 3), Code::ok);
  for (int step = 0; step < 3; ++step) bench.receive(2, 2, Appended{last(bench)});
  bench.receive(9, 2, Appended{{1}});
  Membership wanted = bench->membership();
  wanted.voters = {{1}, {9}};
  EXPECT_EQ(try_change(bench, {{2}, bench->log().membership_index(), wanted}), Code::not_stable);
}

TEST(ReplacingLeader, RefusesAnyOtherChangeOfTheVoters) {
  OneCore bench = leader_without_3();
  const Reconfigure good = replacement(bench, 3);
  std::vector<Reconfigure> bad(4, good);
  bad[0].wanted.voters = {{1}};
  bad[1].wanted.voters.push_back({9});
  bad[1].wanted.promoting.clear();
  bad[2].wanted = voters_up_to(3);
  bad[3].lost = {7};
  bad.push_back(replacement(bench, 1));
  for (const Reconfigure& change : bad) EXPECT_EQ(try_change(bench, change), Code::bad_request);
}

TEST(ReplacingLeader, ReplacesOneMemberAtATime) {
  OneCore bench = leader_without_3();
  ASSERT_EQ(replace(bench, 3), Code::ok);
  EXPECT_EQ(try_change(bench, {{2}, last(bench), voters_up_to(1), {2}}), Code::process_prev_change);
}

// Members 2 and 3 may have continued under the old membership, and member 2 may have lost what they committed.
TEST(ReplacingLeader, CountsNoIncompleteVoterUntilTheRemovalIsCommitted) {
  OneCore bench = leader_without_3();
  ASSERT_EQ(replace(bench, 3), Code::ok);
  bench.receive(2, 2, LostEntries{.attempt = 7, .last = at(2, 2)});
  bench.receive(2, 2, Appended{last(bench)});
  EXPECT_EQ(bench->commit(), Index{2});
}

TEST(ReplacingLeader, IsNotElectedByAnIncompleteVoterUntilTheRemovalIsCommitted) {
  OneCore bench = leader_without_3();
  ASSERT_EQ(replace(bench, 3), Code::ok);
  bench.receive(2, 3, StaleTerm{});
  bench.stand();
  bench.receive(2, 3, PreVote{.proposed = {4}, .granted = false, .is_incomplete = true});
  EXPECT_TRUE(bench.is_follower());
}

// --- the survivor ---

// Returns a follower whose leader, member 2, has been silent for an election timeout.
OneCore survivor(OneCore::Setup setup = {.membership = voters_up_to(2)}) {
  OneCore bench(std::move(setup));
  bench.append(2, 2, at(1, 1), {entry(2, 2)}, 2);
  bench.pass(ms(300));
  return bench;
}

TEST(Survivor, LeadsTheNextTermAndCommitsAloneWhenItsWriteIsDurable) {
  OneCore bench = survivor();
  bench.auto_write(false);
  bench.forget();
  ASSERT_EQ(replace(bench, 2), Code::ok);
  EXPECT_TRUE(bench.everything_sent().empty());
  EXPECT_EQ(bench->commit(), Index{2});
  bench.auto_write(true);
  EXPECT_EQ(bench->hard_state(), (HardState{.term = {3}, .vote = NodeId{1}}));
  EXPECT_EQ(bench->commit(), Index{4});
  EXPECT_EQ(bench.answered<Completed>().size(), 1U);
}

TEST(Survivor, ReplacesASuccessorThatIsLostBeforeItsPromotionIsCommitted) {
  Membership joint = voters_up_to(2);
  joint.outgoing = {{1}};
  OneCore bench = survivor({.membership = joint});
  Reconfigure change = replacement(bench, 2);
  change.wanted.outgoing.clear();
  ASSERT_EQ(try_change(bench, change), Code::ok);
  EXPECT_EQ(bench->membership().voters, (std::vector<NodeId>{{1}, {9}}));
}

TEST(Survivor, MayNotKnowOfAnyCommit) {
  OneCore bench({.membership = voters_up_to(2)});
  bench.receive(2, 2, Heartbeat{});
  bench.pass(ms(300));
  EXPECT_EQ(replace(bench, 2), Code::ok);
}

TEST(Survivor, RefusesWhileItHearsTheLeader) {
  OneCore bench = survivor();
  bench.receive(2, 2, Heartbeat{});
  EXPECT_EQ(replace(bench, 2), Code::not_leader);
}

TEST(Survivor, RefusesIfItHasHadNoLeaderSinceItsStart) {
  OneCore bench({.membership = voters_up_to(2), .is_restarted = true});
  bench.pass(ms(3'000));
  EXPECT_EQ(replace(bench, 2), Code::not_leader);
}

TEST(Survivor, RefusesIfItWasToldOfItsOwnRemoval) {
  OneCore bench = survivor();
  bench.receive(2, 3, Removed{{4}});
  EXPECT_EQ(replace(bench, 2), Code::not_leader);
}

TEST(Survivor, RefusesIfItHasLostEntries) {
  OneCore bench = survivor({.membership = voters_up_to(2), .hard_state = {.term = {1}, .is_incomplete = true}});
  EXPECT_EQ(replace(bench, 2), Code::not_leader);
}

TEST(Survivor, IsOneOfExactlyTwoVoters) {
  Membership joint = voters_up_to(3);
  joint.outgoing = std::exchange(joint.voters, {{1}, {2}});
  Membership as_learner = voters_up_to(3);
  as_learner.voters = {{2}, {3}};
  Membership incoming = voters_up_to(2);
  incoming.outgoing = {{2}};
  for (const Membership& membership : {voters_up_to(3), joint, as_learner, incoming}) {
    OneCore bench = survivor({.membership = membership});
    EXPECT_EQ(replace(bench, 2), Code::not_leader);
  }
}

TEST(Survivor, RefusesUntilTheRemovalOfAThirdVoterIsCommitted) {
  for (const std::uint64_t commit : {1, 2}) {
    OneCore bench;
    bench.append(2, 2, at(1, 1), {membership_entry(2, 2, voters_up_to(2))}, commit);
    bench.pass(ms(300));
    EXPECT_EQ(replace(bench, 2), commit == 2 ? Code::ok : Code::not_leader);
  }
}

TEST(Survivor, RefusesAnOutdatedOrAnotherChange) {
  OneCore bench = survivor();
  Reconfigure change = replacement(bench, 2);
  change.expected = {};
  EXPECT_EQ(try_change(bench, change), Code::peers_changed);
  change = replacement(bench, 2);
  change.wanted.voters.push_back({9});
  change.wanted.promoting.clear();
  EXPECT_EQ(try_change(bench, change), Code::bad_request);
  EXPECT_EQ(replace(bench, 1), Code::not_leader);
  EXPECT_EQ(bench->term(), Term{2});
}

// --- the founder ---

Reconfigure founders_change(const OneCore& bench) {
  Reconfigure change = replacement(bench, 3);
  change.wanted.voters.push_back({9});
  change.wanted.promoting.clear();
  return change;
}

Membership founded_by(std::uint64_t founder) { return with_removed(voters_up_to(3), {founder_mark({founder}, {1})}); }

TEST(Founder, ChangesItsVotersBeforeTheFirstElection) {
  OneCore bench({.membership = founded_by(1), .hard_state = {.term = {1}}});
  bench.stand();
  ASSERT_EQ(try_change(bench, founders_change(bench)), Code::ok);
  EXPECT_EQ(bench.answered<Completed>().size(), 1U);
  EXPECT_EQ(bench->log().last(), at(1, 2));
  bench.receive(3, 1, PreVote{{2}, true});
  EXPECT_TRUE(bench.is_pre_candidate()) << "the old disk counts no more";
  bench.receive(9, 1, PreVote{{2}, true});
  bench.receive(9, 2, Vote{true});
  EXPECT_TRUE(bench->is_leader());
}

TEST(Founder, RefusesIfThereMayHaveBeenAnElection) {
  for (const HardState& state : {HardState{.term = {2}}, HardState{.term = {1}, .vote = NodeId{1}},
                                 HardState{.term = {1}, .is_incomplete = true}}) {
    OneCore bench({.membership = founded_by(1), .hard_state = state});
    EXPECT_EQ(try_change(bench, founders_change(bench)), Code::not_leader);
  }
}

TEST(Founder, IsOnlyTheMemberThatTheMembershipNames) {
  for (const Membership& membership : {voters_up_to(3), founded_by(2)}) {
    OneCore bench({.membership = membership, .hard_state = {.term = {1}}});
    EXPECT_EQ(try_change(bench, founders_change(bench)), Code::not_leader);
  }
}

// If another member campaigned earlier, a replaced member whose disk returns could elect it.
TEST(Founder, IsTheOnlyCandidateUntilAnotherHasAnEntryOfALaterTerm) {
  OneCore bench({.membership = founded_by(2), .hard_state = {.term = {2}}});
  bench.stand();
  EXPECT_TRUE(bench.is_follower());
  bench.append(2, 2, at(1, 1), {entry(2, 2)});
  bench.stand();
  EXPECT_TRUE(bench.is_pre_candidate());
}

TEST(Founder, StaysAVoter) {
  OneCore bench({.membership = founded_by(1), .hard_state = {.term = {1}}});
  Reconfigure change = founders_change(bench);
  std::erase(change.wanted.voters, NodeId{1});
  EXPECT_EQ(try_change(bench, change), Code::bad_request);
}

// --- an old copy of the only voter ---

TEST(OldCopy, StopsWhenItHearsAnotherLeaderOfItsTermOrALaterOne) {
  for (const std::uint64_t term : {1, 2, 3}) {
    OneCore bench = leading({.membership = voters_up_to(1)});
    bench.receive(2, term, Heartbeat{});
    EXPECT_EQ(bench->is_removed(), term >= 2);
    EXPECT_EQ(bench->is_leader(), term < 2);
    EXPECT_EQ(bench->term(), Term{2});
  }
}

// Member 1 was the learner of member 2, and has become a voter. It does not know its commit index, as after a restart.
OneCore former_learner() {
  Membership before = voters_up_to(2);
  before.voters = {{2}};
  const Membership joint = first_step(before, voters_up_to(2));
  OneCore voter({.membership = before});
  voter.append(2, 2, at(1, 1), {entry(2, 2), membership_entry(2, 3, joint), membership_entry(2, 4, last_step(joint))});
  voter.forget();
  return voter;
}

// Returns true if the messages of `sender` stop a leader whose disk is from when it was the only voter.
bool stops_image(OneCore& sender) {
  OneCore image = leading({.membership = voters_up_to(1)});
  for (const Message& message : sender.everything_sent()) image.receive(2, message.term.value, message.body);
  return image->is_removed();
}

TEST(OldCopy, StopsWhenAVoterOfALaterMembershipCampaigns) {
  OneCore voter = former_learner();
  voter.tick();
  EXPECT_TRUE(stops_image(voter));
}

// The old copy and its original have led the same term, so the follower's log seems to match.
TEST(OldCopy, StopsWhenAVoterOfALaterMembershipBeginsToFollowIt) {
  OneCore voter = former_learner();
  voter.append(2, 3, at(2, 4), {entry(3, 5)});
  EXPECT_TRUE(stops_image(voter));
}

TEST(OldCopy, DoesNotOverwriteItsFormerLearner) {
  OneCore voter = former_learner();
  voter.receive(2, 3, Heartbeat{});
  voter.forget();
  voter.append(2, 3, at(2, 2), {entry(3, 3)});
  EXPECT_EQ(voter->log().last(), at(2, 4));
  EXPECT_TRUE(stops_image(voter));
}

TEST(OldCopy, StopsWhenALeaderContradictsItsCommittedEntry) {
  OneCore bench = leading({.membership = voters_up_to(1)});
  bench.receive(2, 3, StaleTerm{});
  bench.append(2, 3, at(1, 2), {});
  EXPECT_TRUE(bench->is_removed());
}

TEST(OldCopy, IsNotTheSurvivorThatMeetsTheLostDisk) {
  OneCore bench = survivor();
  ASSERT_EQ(try_change(bench, {{1}, {1}, voters_up_to(1), {2}}), Code::ok);
  bench.receive(2, 2, Heartbeat{});
  bench.receive(2, 2, RequestPreVote{.proposed = {3}, .last = at(2, 9), .membership = {9}});
  EXPECT_TRUE(bench->is_leader());
}

// The former leader sent a joint membership with the voters 1 to 3, and crashed before its own write was durable.
TEST(OldCopy, IsNotALeaderThatHasLostAnUncommittedChange) {
  Membership membership = voters_up_to(2);
  membership.voters = {{1}};
  OneCore bench({.membership = membership, .log = {1, 2}, .hard_state = {.term = {2}}, .is_restarted = true});
  bench.receive(3, 2, RequestPreVote{.proposed = {3}, .last = at(2, 3), .membership = {3}});
  EXPECT_FALSE(bench->is_removed());
}

TEST(OldCopy, IsNotAFollowerWhoseLeaderRemovesItself) {
  OneCore bench({.membership = voters_up_to(2)});
  bench.append(2, 2, at(1, 1), {membership_entry(2, 2, voters_up_to(1))});
  bench.receive(2, 2, Heartbeat{});
  EXPECT_FALSE(bench->is_removed());
}

}  // namespace
}  // namespace zraft::raft
