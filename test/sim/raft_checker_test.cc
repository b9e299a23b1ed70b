// SPDX-License-Identifier: Apache-2.0
//
// The checker must detect a violation of each law. Correct cores cannot be made to break a law, so each test shows the
// checker two cores that never belonged to the same cluster.
#include "sim/raft_checker.h"

#include <gtest/gtest.h>

namespace zraft::sim {
namespace {

using raft::Core;
using raft::EntryType;
using raft::Index;
using raft::NodeId;
using raft::Position;
using raft::Record;
using raft::Term;

constexpr raft::GroupId group{7};

Record entry(std::uint64_t term, std::uint64_t index, BytesView data = "data") {
  return Record::make(group, Position{Term{term}, Index{index}}, EntryType::command, {}, data);
}

Core core_of(std::uint64_t id, std::uint64_t members, std::vector<Record> log, std::uint64_t term,
             std::optional<NodeId> vote = std::nullopt) {
  std::vector<raft::Member> all;
  for (std::uint64_t i = 1; i <= members; ++i) all.push_back({{i}, "p" + std::to_string(i) + "@h:1"});
  raft::Recovered recovered;
  recovered.hard_state = {Term{term}, vote};
  recovered.base.membership = raft::membership_of(std::move(all));
  recovered.entries = std::move(log);
  return Core({.group = group, .self = {id}}, std::move(recovered), {});
}

// A group of one elects itself and commits.
void lead(Core& core) {
  for (int i = 0; i < 20; ++i) {
    core.step(core.deadline(), raft::Tick{});
    const raft::Output output = core.take_output();
    if (output.write) core.step(core.deadline(), raft::Written{output.write->id});
    if (core.is_leader() && core.commit() == core.log().last().index) return;
  }
  FAIL() << "this member is not the leader";
}

// The core leads, but has not committed anything yet.
void be_elected(Core& core) {
  for (int i = 0; i < 20 && !core.is_leader(); ++i) {
    core.step(core.deadline(), raft::Tick{});
    const raft::Output output = core.take_output();
    if (output.write) core.step(core.deadline(), raft::Written{output.write->id});
  }
  EXPECT_TRUE(core.is_leader());
}

// An entry with a membership of so many voters and learners.
Record membership(std::uint64_t term, std::uint64_t index, std::uint64_t voters, std::uint64_t learners = 0) {
  std::vector<raft::Member> all;
  for (std::uint64_t i = 1; i <= voters; ++i) all.push_back({{i}, "p" + std::to_string(i) + "@h:1"});
  raft::Membership value = raft::membership_of(all);
  for (std::uint64_t i = voters + 1; i <= voters + learners; ++i) {
    value.members.push_back({{i}, "p" + std::to_string(i) + "@h:1"});
  }
  Bytes payload;
  raft::encode(value, payload);
  return Record::make(group, Position{Term{term}, Index{index}}, EntryType::membership, {}, payload);
}

// Runs one turn of the core. Its writes are durable at once, and its messages are lost.
void turn(Core& core, raft::Input input) {
  core.step(core.deadline() - Duration::milliseconds(1), std::move(input));
  for (raft::Output output = core.take_output(); !output.is_empty(); output = core.take_output()) {
    if (output.write) core.step(core.deadline() - Duration::milliseconds(1), raft::Written{output.write->id});
  }
}

// Makes the core leader of three members. The second member acknowledges all entries. Returns the time of that
// acknowledgement.
void lead_three(Core& core) {
  core.step(core.deadline(), raft::Tick{});
  const Term proposed = raft::next(core.term());
  turn(core, raft::Receive{{{2}, {1}, core.term(), raft::PreVote{proposed, true}}});
  turn(core, raft::Receive{{{2}, {1}, proposed, raft::Vote{true}}});
  ASSERT_TRUE(core.is_leader());
  turn(core, raft::Receive{{{2}, {1}, proposed, raft::Appended{core.log().last().index}}});
  ASSERT_EQ(core.commit(), core.log().last().index);
}

class RaftCheckerTest : public ::testing::Test {
 protected:
  void expect_broken(const std::string& law) {
    std::string all;
    for (const std::string& one : checker_.take_broken()) all += one + "\n";
    EXPECT_NE(all.find(law + ":"), std::string::npos) << "expected " << law << ", got: " << all;
  }
  void expect_fine() {
    for (const std::string& one : checker_.take_broken()) ADD_FAILURE() << one;
  }
  // Reports the vote of member 1 for itself as a vote for `id`.
  void lead_as(std::uint64_t id, Core& core) {
    lead(core);
    checker_.on_vote({1}, core.term(), {id});
  }
  void say(const raft::Message& message) { checker_.on_sent(message, core_of(1, 3, {entry(1, 1)}, 1), {}); }

  RaftChecker checker_{true};
};

TEST_F(RaftCheckerTest, AcceptsAGroupOfOne) {
  Core core = core_of(1, 1, {entry(1, 1)}, 1);
  checker_.on_start({1}, core);
  lead_as(1, core);
  checker_.on_step({1}, core, {});
  expect_fine();
  EXPECT_EQ(checker_.commit(), core.commit().value);
  EXPECT_EQ(checker_.terms_led(), 1U);
}

TEST_F(RaftCheckerTest, DetectsTwoLeadersInATerm_I1) {
  Core one = core_of(1, 1, {}, 1);
  Core two = core_of(1, 1, {}, 1);
  lead_as(1, one);
  lead_as(2, two);
  checker_.on_start({1}, one);
  checker_.on_step({1}, one, {});
  checker_.on_start({2}, two);
  checker_.on_step({2}, two, {});
  expect_broken("I1");
}

TEST_F(RaftCheckerTest, DetectsTwoVotesInATerm_I2) {
  checker_.on_start({1}, core_of(1, 3, {}, 2));
  say({.from = {1}, .to = {2}, .term = {2}, .body = raft::Vote{.granted = true}});
  say({.from = {1}, .to = {2}, .term = {2}, .body = raft::Vote{.granted = true}});
  say({.from = {1}, .to = {3}, .term = {2}, .body = raft::Vote{.granted = false}});
  expect_fine();
  say({.from = {1}, .to = {3}, .term = {2}, .body = raft::Vote{.granted = true}});
  expect_broken("I2");
}

TEST_F(RaftCheckerTest, DetectsAVoteThatWasForgottenInARestart_I2) {
  checker_.on_start({1}, core_of(1, 3, {entry(1, 1)}, 2, NodeId{2}));
  say({.from = {1}, .to = {2}, .term = {2}, .body = raft::Vote{.granted = true}});
  checker_.on_start({1}, core_of(1, 3, {entry(1, 1)}, 2));
  expect_broken("I2");
}

TEST_F(RaftCheckerTest, DetectsAnAcknowledgementBeforeDurability_I3) {
  checker_.on_start({1}, core_of(1, 3, {entry(1, 1)}, 1));
  say({.from = {1}, .to = {2}, .term = {1}, .body = raft::Appended{Index{1}}});
  expect_fine();
  say({.from = {1}, .to = {2}, .term = {1}, .body = raft::Appended{Index{2}}});
  expect_broken("I3");
}

TEST_F(RaftCheckerTest, AcceptsAnAcknowledgementOnlyInTheTurnThatTruncatesItsEntries_I3) {
  checker_.on_start({1}, core_of(1, 3, {entry(1, 1), entry(1, 2)}, 1));
  const raft::Message old{.from = {1}, .to = {2}, .term = {1}, .body = raft::Appended{Index{2}}};
  const Core truncated = core_of(1, 3, {entry(1, 1)}, 2);
  checker_.on_sent(old, truncated, {});
  checker_.on_step({1}, truncated, {});
  expect_fine();
  checker_.on_sent(old, truncated, {});
  expect_broken("I3");
}

TEST_F(RaftCheckerTest, DetectsATermThatDecreasedInARestart_I4) {
  checker_.on_start({1}, core_of(1, 3, {}, 5));
  say({.from = {1}, .to = {2}, .term = {5}, .body = raft::StaleTerm{}});
  checker_.on_start({1}, core_of(1, 3, {}, 4));
  expect_broken("I4");
}

TEST_F(RaftCheckerTest, DetectsTwoEntriesAtOnePosition_I5) {
  checker_.on_start({1}, core_of(1, 3, {entry(1, 1, "a")}, 1));
  checker_.on_start({2}, core_of(2, 3, {entry(1, 1, "b")}, 1));
  expect_broken("I5");
}

TEST_F(RaftCheckerTest, DetectsDifferentLogsBeforeACommonPosition_I5) {
  checker_.on_start({1}, core_of(1, 3, {entry(1, 1), entry(3, 2)}, 3));
  checker_.on_start({2}, core_of(2, 3, {entry(2, 1), entry(3, 2)}, 3));
  expect_broken("I5");
}

TEST_F(RaftCheckerTest, DetectsALeaderWithoutACommittedEntry_I6) {
  Core one = core_of(1, 1, {entry(1, 1), entry(1, 2), entry(1, 3)}, 1);
  lead(one);
  checker_.on_start({1}, one);
  checker_.on_step({1}, one, {});
  Core two = core_of(1, 1, {entry(1, 1)}, 8);
  lead(two);
  checker_.on_start({2}, two);
  checker_.on_step({2}, two, {});
  expect_broken("I6");
}

TEST_F(RaftCheckerTest, AllowsALateElectionResultOfAnEarlierTerm_I6) {
  Core later = core_of(1, 1, {entry(1, 1), entry(1, 2), entry(1, 3)}, 8);
  lead_as(1, later);
  checker_.on_start({1}, later);
  checker_.on_step({1}, later, {});
  Core earlier = core_of(1, 1, {entry(1, 1)}, 3);
  checker_.on_start({2}, earlier);
  be_elected(earlier);
  checker_.on_vote({1}, earlier.term(), {2});
  checker_.on_step({2}, earlier, {});
  expect_fine();
}

TEST_F(RaftCheckerTest, DetectsACommitWithoutADurableQuorum_I7) {
  Core core = core_of(1, 1, {entry(1, 1)}, 1);
  lead(core);
  checker_.on_start({2}, core);  // the core is member 1, which the checker does not know
  checker_.on_step({2}, core, {});
  expect_broken("I7");
}

TEST_F(RaftCheckerTest, AllowsALeaderToInstallTheSnapshotThatItFetchedAsAFollower_I8) {
  Core former = core_of(1, 1, {entry(1, 1)}, 1);
  checker_.on_start({1}, former);
  lead_as(1, former);
  checker_.on_step({1}, former, {});
  Core core = core_of(1, 3, {entry(1, 1), former.log().at(Index{2})}, former.term().value);
  checker_.on_start({2}, core);
  core.step(core.deadline(), raft::Tick{});
  const Term term = raft::next(core.term());
  turn(core, raft::Receive{{{2}, {1}, core.term(), raft::PreVote{term, true}}});
  turn(core, raft::Receive{{{2}, {1}, term, raft::Vote{true}}});
  for (const NodeId voter : {NodeId{1}, NodeId{2}}) checker_.on_vote(voter, term, {2});
  turn(core, raft::SnapshotInstalled{{.last = former.log().last(), .membership = core.membership()}});
  ASSERT_TRUE(core.is_leader());
  ASSERT_EQ(core.commit(), Index{2});
  checker_.on_step({2}, core, {});
  expect_fine();
}

TEST_F(RaftCheckerTest, DetectsDifferentAppliedEntries_I13) {
  checker_.on_start({1}, core_of(1, 3, {}, 1));
  checker_.on_start({2}, core_of(2, 3, {}, 1));
  checker_.on_applied({1}, entry(1, 1, "a"));
  expect_fine();
  checker_.on_applied({2}, entry(1, 1, "b"));
  expect_broken("I13");
}

TEST_F(RaftCheckerTest, DetectsAnAcknowledgedCommandThatIsNotCommitted_I28) {
  Core core = core_of(1, 1, {entry(1, 1)}, 1);
  lead_as(1, core);
  checker_.on_start({1}, core);
  checker_.on_step({1}, core, {});
  checker_.on_acknowledged(1, entry(1, 1).payload_checksum());
  expect_fine();
  checker_.on_acknowledged(1, 12345);
  expect_broken("I28");
  checker_.on_acknowledged(9, 12345);
  expect_broken("I28");
}

TEST_F(RaftCheckerTest, DetectsADurableEntryThatWasLostInARestart_I42) {
  checker_.on_start({1}, core_of(1, 3, {entry(1, 1), entry(1, 2)}, 1));
  checker_.on_start({1}, core_of(1, 3, {entry(1, 1)}, 1));
  expect_broken("I42");
}

// The only member of a group that was restored with this index.
Core restored_core(std::uint64_t last, std::vector<Record> log = {}) {
  raft::Recovered recovered;
  recovered.hard_state = {Term{3}, std::nullopt};
  recovered.base = {.last = {Term{3}, Index{last}},
                    .membership = raft::membership_of({{{1}, "p1@h:1"}}),
                    .membership_index = {last}};
  recovered.snapshot = recovered.base;
  recovered.applied = {last};
  recovered.entries = std::move(log);
  return Core({.group = group, .self = {1}}, std::move(recovered), {});
}

TEST_F(RaftCheckerTest, AcceptsTheLogOfARestoredGroup) {
  constexpr std::uint64_t last = std::uint64_t{1} << 50;
  Core core = restored_core(last);
  checker_.on_start({1}, core);
  lead_as(1, core);
  checker_.on_step({1}, core, {});
  expect_fine();
  EXPECT_EQ(checker_.begins_after(), Index{last});
  EXPECT_EQ(checker_.commit(), core.commit().value);
}

TEST_F(RaftCheckerTest, DetectsThatTheStateOfTheBackupWasLostInARestart_I42) {
  checker_.on_start({1}, restored_core(100, {entry(3, 101)}));
  checker_.on_start({1}, core_of(1, 1, {}, 3));
  expect_broken("I42");
}

TEST_F(RaftCheckerTest, DetectsTwoConcurrentMembershipChanges_I15) {
  Core core = core_of(1, 1, {entry(1, 1), membership(1, 2, 1, 1), membership(1, 3, 1)}, 1);
  checker_.on_start({1}, core);
  be_elected(core);
  checker_.on_vote({1}, core.term(), {1});
  checker_.on_step({1}, core, {});
  expect_broken("I15");
}

TEST_F(RaftCheckerTest, AllowsConsecutiveMembershipChanges_I15) {
  Core core = core_of(1, 1, {entry(1, 1), membership(1, 2, 1, 1), membership(1, 3, 1)}, 1);
  checker_.on_start({1}, core);
  lead_as(1, core);
  checker_.on_step({1}, core, {});
  expect_fine();
  EXPECT_EQ(checker_.memberships(), 2U);
}

TEST_F(RaftCheckerTest, DetectsAChangeOfVotersWithoutAJointMembership_I16) {
  checker_.on_start({1}, core_of(1, 1, {entry(1, 1), membership(1, 2, 2)}, 1));
  expect_broken("I16");
}

TEST_F(RaftCheckerTest, DetectsAMembershipThatIsNotInForce_I17) {
  checker_.on_start({1}, core_of(1, 1, {entry(1, 1), entry(1, 2)}, 1));
  checker_.on_step({1}, core_of(1, 1, {entry(1, 1), membership(1, 2, 1, 1)}, 1), {});
  expect_broken("I17");
}

TEST_F(RaftCheckerTest, DetectsALeaderWithoutVotes_I20) {
  Core core = core_of(1, 1, {entry(1, 1)}, 1);
  checker_.on_start({1}, core);
  lead(core);
  checker_.on_step({1}, core, {});
  expect_broken("I20");
}

TEST_F(RaftCheckerTest, DetectsAMemberThatReturnsAfterItsRemoval_I20) {
  Core core = core_of(1, 1, {membership(1, 1, 1, 1), membership(1, 2, 1), membership(1, 3, 1, 1)}, 1);
  checker_.on_start({1}, core);
  lead_as(1, core);
  checker_.on_step({1}, core, {});
  expect_broken("I20");
}

TEST_F(RaftCheckerTest, DetectsALeaseDuringTheCommitOfALaterLeader_I22) {
  Core later = core_of(1, 1, {entry(1, 1)}, 8);
  lead_as(1, later);
  checker_.on_start({1}, later);
  checker_.on_step({1}, later, {});
  expect_fine();
  raft::Recovered recovered;
  recovered.hard_state = {Term{3}, std::nullopt};
  recovered.base.membership = raft::membership_of({{{1}, "p1@h:1"}});
  recovered.entries = {entry(1, 1)};
  Core earlier({.group = group, .self = {1}, .lease_reads = true}, std::move(recovered), {});
  checker_.on_start({2}, earlier);
  lead_as(2, earlier);
  checker_.on_step({2}, earlier, {.now = earlier.deadline()});
  expect_broken("I22");
}

TEST_F(RaftCheckerTest, DetectsALeaderWithoutAQuorum_I23) {
  Core core = core_of(1, 3, {entry(1, 1)}, 1);
  checker_.on_start({1}, core);
  lead_three(core);
  const raft::Message message{.from = {1}, .to = {2}, .term = core.term(), .body = raft::Heartbeat{}};
  const Instant later = core.deadline() + core.config().election_timeout * 3;
  Core changed = core_of(1, 2, {entry(1, 1)}, 1);
  lead_three(changed);
  checker_.on_sent(message, changed, {.now = later, .is_timely = true});
  expect_fine();  // the first message in another membership
  checker_.on_sent(message, core, {.now = core.deadline(), .is_timely = true});
  checker_.on_sent(message, core, {.now = later, .is_timely = false});
  expect_fine();
  checker_.on_sent(message, core, {.now = later, .is_timely = true});
  expect_broken("I23");
}

TEST_F(RaftCheckerTest, DetectsATransferThatDoesNotEnd_I24) {
  Core core = core_of(1, 3, {entry(1, 1)}, 1);
  checker_.on_start({1}, core);
  lead_three(core);
  checker_.on_vote({1}, core.term(), {1});
  checker_.on_vote({2}, core.term(), {1});
  turn(core, raft::Transfer{.id = {9}, .target = NodeId{3}});
  ASSERT_TRUE(std::get<raft::Leader>(core.role()).handover);
  const Instant later = core.deadline() + core.config().election_timeout * 3;
  RaftChecker checker(false);  // the checker knows nothing about the other members
  checker.on_start({1}, core);
  checker.on_vote({1}, core.term(), {1});
  checker.on_vote({2}, core.term(), {1});
  checker.on_step({1}, core, {.now = later, .is_timely = false});
  EXPECT_TRUE(checker.take_broken().empty());
  checker.on_step({1}, core, {.now = later, .is_timely = true});
  const auto broken = checker.take_broken();
  ASSERT_EQ(broken.size(), 1U);
  EXPECT_EQ(broken[0].substr(0, 4), "I24:");
}

}  // namespace
}  // namespace zraft::sim
