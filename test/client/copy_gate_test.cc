// SPDX-License-Identifier: Apache-2.0
//
// When a member's data may be deleted, and when a group may be rebuilt from one member's data.
#include "zraft/admin/copy_gate.h"

#include <gtest/gtest.h>

#include "zraft/node/recovery_point.h"
#include "zraft/raft/lineage.h"

namespace zraft::client {
namespace {

// Voter `id` of a group with `size` voters.
net::PeerStatus voter(std::uint64_t id, const std::string& role = "follower", std::uint64_t size = 3) {
  std::vector<raft::Member> members;
  for (std::uint64_t n = 1; n <= size; ++n) members.push_back({{n}, "n" + std::to_string(n) + "@h:1"});
  return {.group = "kv",
          .group_id = {77},
          .peer = "n" + std::to_string(id) + "@h:1",
          .self = {id},
          .role = role,
          .term = {5},
          .last = {100},
          .commit = {100},
          .membership = raft::membership_of(std::move(members)),
          .last_term = {5}};
}

bool may_go(const net::PeerStatus& copy, std::vector<net::PeerStatus> others) {
  others.push_back(copy);
  return check_deletion(copy, others).has_value();
}

TEST(CopyGate, AVoterMayGoOnlyIfAMajorityWorksWithoutIt) {
  const std::vector<std::string> states{"follower", "silent", "incomplete", "loading", "damaged", "being destroyed"};
  for (std::uint64_t size = 1; size <= 5; ++size) {
    std::size_t cases = 1;
    for (std::uint64_t id = 2; id <= size; ++id) cases *= states.size();
    for (std::size_t number = 0; number < cases; ++number) {
      std::vector<net::PeerStatus> others;
      std::uint64_t working = 0;
      for (std::uint64_t id = 2, rest = number; id <= size; ++id, rest /= states.size()) {
        const std::string& state = states[rest % states.size()];
        working += state == "follower" ? 1 : 0;
        if (state == "silent") continue;
        others.push_back(voter(id, state == "being destroyed" ? "follower" : state, size));
        others.back().is_being_destroyed = state == "being destroyed";
      }
      ASSERT_EQ(may_go(voter(1, "follower", size), others), working > size / 2) << size << " " << number;
    }
  }
}

TEST(CopyGate, AnOldImageOfTheOnlyVoterIsNoEvidence) {
  net::PeerStatus image = voter(1, "leader", 1);
  net::PeerStatus copy = voter(2, "follower", 2);
  copy.membership_index = {50};
  EXPECT_FALSE(may_go(copy, {image}));
  image.membership_index = {60};
  EXPECT_TRUE(may_go(copy, {image}));
}

TEST(CopyGate, MembersOfAnotherGroupWithTheNameAreNoEvidence) {
  std::vector others{voter(2, "leader"), voter(3)};
  for (net::PeerStatus& other : others) other.group_id = {78};
  EXPECT_FALSE(may_go(voter(1), others));
  others[0].membership.removed = {raft::mark_of({77})};
  EXPECT_TRUE(may_go(voter(1), others)) << "that group was rebuilt from this one";
  net::PeerStatus led = voter(1);
  led.leader = led.peer;
  EXPECT_FALSE(may_go(led, others)) << "it may have taken writes since";
}

TEST(CopyGate, AVoterThatTheLeaderDoesNotReachIsNoEvidence) {
  std::vector others{voter(2, "leader"), voter(3)};
  others[0].leader = others[0].peer;
  EXPECT_FALSE(may_go(voter(1), others));
  others[1].leader = others[0].peer;
  EXPECT_TRUE(may_go(voter(1), others));
  others[1].term = {4};
  EXPECT_FALSE(may_go(voter(1), others));
}

TEST(CopyGate, ACopyThatIsNewerThanTheRecoveredOneStays) {
  net::PeerStatus recovered = voter(2, "leader");
  recovered.group_id = {78};
  for (const raft::Position point : {raft::Position{{5}, {99}}, {{4}, {200}}, {{5}, {100}}, {{6}, {1}}, {{6}, {100}}}) {
    recovered.membership.removed = node::marks_of_recovery({77}, point);
    EXPECT_EQ(may_go(voter(1, "removed"), {recovered}), point.term.value >= 5 && point.index.value >= 100);
  }
  recovered.membership.removed = {raft::mark_of({77}), {3}, {4}};
  EXPECT_TRUE(may_go(voter(1, "removed"), {recovered})) << "as an earlier release has left it";
  EXPECT_FALSE(may_go(voter(1, "removed"), {})) << "nobody says why it was stopped";
}

TEST(CopyGate, ACopyThatShowsNoLogMayBeNewerThanTheRecoveredOne) {
  net::PeerStatus recovered = voter(2, "leader");
  recovered.group_id = {78};
  recovered.membership.removed = node::marks_of_recovery({77}, {{5}, {100}});
  for (const char* role : {"loading", "damaged"}) {
    EXPECT_FALSE(may_go({.group = "kv", .group_id = {77}, .self = {1}, .role = role}, {recovered})) << role;
  }
}

TEST(CopyGate, ARecoveryIncludesOnlyCopiesThatAreNeitherNewerNorLonger) {
  net::PeerStatus recovered = voter(2, "leader");
  recovered.group_id = {78};
  const auto includes = [&recovered](raft::Position point) {
    recovered.membership.removed = node::marks_of_recovery({77}, point);
    return is_within_recovery(voter(1), recovered);
  };
  EXPECT_TRUE(includes({{5}, {100}}));
  EXPECT_FALSE(includes({{4}, {200}}));
  EXPECT_FALSE(includes({{6}, {99}}));
  recovered.membership.removed = {raft::mark_of({77})};
  EXPECT_FALSE(is_within_recovery(voter(1), recovered)) << "an earlier release has not noted where the log ended";
}

TEST(CopyGate, ALearnerThatIsBeingPromotedCountsAsAVoter) {
  net::PeerStatus leader = voter(1, "leader", 2);
  leader.membership.voters = {{1}};
  EXPECT_TRUE(may_go(voter(2, "learner", 2), {leader}));
  leader.membership.promoting = {{2}};
  net::PeerStatus learner = voter(2, "learner", 2);
  learner.is_being_destroyed = true;  // only the learner's own node reports this
  EXPECT_FALSE(may_go(learner, {leader}));
  EXPECT_TRUE(may_go(voter(2, "damaged", 2), {leader}));
}

TEST(CopyGate, OnlyACommittedRemovalCounts) {
  net::PeerStatus other = voter(2, "follower", 3);
  other.membership.removed = {{4}};
  other.membership_index = {101};
  EXPECT_FALSE(may_go(voter(4, "follower", 4), {other}));
  other.commit = {101};
  EXPECT_TRUE(may_go(voter(4, "follower", 4), {other}));
}

TEST(CopyGate, AMemberThatShowsNoLogMayHaveOne) {
  for (const char* role : {"loading", "damaged"}) {
    const net::PeerStatus copy{.group = "kv", .group_id = {77}, .self = {1}, .role = role};
    EXPECT_FALSE(may_go(copy, {voter(2)}));
    EXPECT_TRUE(may_go(copy, {voter(2), voter(3)}));
  }
}

TEST(CopyGate, AMemberBeforeItsFirstElectionMayGo) {
  net::PeerStatus copy = voter(1);
  copy.term = first_entries.term;
  copy.last = first_entries.index;
  EXPECT_TRUE(check_deletion(copy, {}));
  copy.term = {2};
  EXPECT_FALSE(check_deletion(copy, {}));
  copy.last = {};
  EXPECT_FALSE(check_deletion(copy, {})) << "it has voted, and nobody was asked";
}

TEST(CopyGate, ARecoveryIsRefusedWhileTheOthersShowABetterWay) {
  const auto why = [](const std::vector<net::PeerStatus>& rows) {
    const Result<> may = check_recovery(voter(1, "", 5), {{1}}, rows);
    return may ? "" : may.error().text;
  };
  EXPECT_EQ(why({}), "");
  net::PeerStatus other = voter(2, "follower", 5);
  EXPECT_EQ(why({other}), "");
  EXPECT_TRUE(why({other, voter(3, "follower", 5)}).contains("it is a majority"));
  EXPECT_TRUE(why({voter(2, "leader", 5)}).contains("leads the group"));
  EXPECT_TRUE(why({voter(2, "loading", 5)}).contains("still loading"));
  EXPECT_TRUE(why({voter(2, "damaged", 5)}).contains("is damaged"));
  other.last = {99};
  other.last_term = {6};
  EXPECT_TRUE(why({other}).contains("has a newer copy"));
  EXPECT_TRUE(why({other, voter(3, "follower", 5)}).contains("Start this node as it is"));
  other.group_id = {78};
  other.membership.removed = {raft::mark_of({77})};
  EXPECT_TRUE(why({other}).contains("has been recovered already"));
}

}  // namespace
}  // namespace zraft::client
