// SPDX-License-Identifier: Apache-2.0
//
// The state that a leader keeps for each member: probing or replicating, the window, and indexes that never decrease
// (P09, P32, P58).
#include "zraft/raft/progress.h"

#include <gtest/gtest.h>

#include "test/raft/one_core.h"

namespace zraft::raft {
namespace {

constexpr ReplicationLimits limits{.append_bytes_max = 100, .inflight_messages_max = 3, .inflight_bytes_max = 1000};

Progress replicating(std::uint64_t match) {
  Progress progress({2}, {match}, Instant{});
  (void)progress.on_appended({match});
  return progress;
}

TEST(Progress, BeginsByProbingAfterTheLastEntry) {
  const Progress progress({2}, {7}, Instant{});
  EXPECT_EQ(progress.state(), Progress::State::probe);
  EXPECT_EQ(progress.next(), Index{8});
  EXPECT_EQ(progress.match(), Index{});
}

TEST(Progress, OnlyOneProbeIsInFlight) {
  Progress progress({2}, {7}, Instant{});
  EXPECT_TRUE(progress.can_send(limits));
  progress.on_sent({9}, 50);
  EXPECT_FALSE(progress.can_send(limits));
  EXPECT_EQ(progress.next(), Index{8}) << "a probe does not advance it";
  EXPECT_TRUE(progress.on_rejected({7}, {4}));
  EXPECT_TRUE(progress.can_send(limits));
  EXPECT_EQ(progress.next(), Index{5});
}

TEST(Progress, AnAcknowledgementOfAProbeBeginsReplication) {
  Progress progress({2}, {7}, Instant{});
  progress.on_sent({9}, 50);
  EXPECT_TRUE(progress.on_appended({9}));
  EXPECT_EQ(progress.state(), Progress::State::replicate);
  EXPECT_EQ(progress.match(), Index{9});
  EXPECT_EQ(progress.next(), Index{10});
}

TEST(Progress, TheWindowLimitsTheNumberOfMessages) {
  Progress progress = replicating(1);
  for (std::uint64_t last = 2; last <= 4; ++last) {
    EXPECT_TRUE(progress.can_send(limits));
    progress.on_sent({last}, 10);
  }
  EXPECT_FALSE(progress.can_send(limits));
  EXPECT_TRUE(progress.on_appended({2}));
  EXPECT_TRUE(progress.can_send(limits));
  EXPECT_EQ(progress.inflight_messages(), 2U);
}

TEST(Progress, TheWindowLimitsTheNumberOfBytes) {
  Progress progress = replicating(1);
  progress.on_sent({2}, 999);
  EXPECT_TRUE(progress.can_send(limits));
  progress.on_sent({3}, 1);
  EXPECT_FALSE(progress.can_send(limits));
  EXPECT_TRUE(progress.on_appended({3}));
  EXPECT_EQ(progress.inflight_bytes(), 0U);
}

TEST(Progress, AnAcknowledgementCoversAllEarlierMessages) {
  Progress progress = replicating(1);
  for (std::uint64_t last = 2; last <= 4; ++last) progress.on_sent({last}, 10);
  EXPECT_TRUE(progress.on_appended({4}));
  EXPECT_EQ(progress.inflight_messages(), 0U);
  EXPECT_EQ(progress.inflight_bytes(), 0U);
}

TEST(Progress, AnEmptyMessageDoesNotUseTheWindow) {
  Progress progress = replicating(5);
  progress.on_sent({5}, 0);
  EXPECT_EQ(progress.inflight_messages(), 0U);
  EXPECT_EQ(progress.next(), Index{6});
}

TEST(Progress, TheMatchIndexNeverDecreases) {
  Progress progress = replicating(5);
  EXPECT_FALSE(progress.on_appended({3}));
  EXPECT_FALSE(progress.on_appended({5}));
  EXPECT_EQ(progress.match(), Index{5});
  EXPECT_EQ(progress.next(), Index{6});
}

TEST(Progress, ARejectionDuringReplicationReturnsToProbing) {
  Progress progress = replicating(5);
  progress.on_sent({7}, 10);
  progress.on_sent({9}, 10);
  EXPECT_TRUE(progress.on_rejected({7}, {6}));
  EXPECT_EQ(progress.state(), Progress::State::probe);
  EXPECT_EQ(progress.next(), Index{7});
  EXPECT_EQ(progress.inflight_messages(), 0U);
  EXPECT_EQ(progress.inflight_bytes(), 0U);
}

TEST(Progress, AProbeNeverGoesBelowTheMatch) {
  Progress progress = replicating(5);
  progress.on_sent({9}, 10);
  EXPECT_TRUE(progress.on_rejected({9}, {2}));
  EXPECT_EQ(progress.next(), Index{6});
}

TEST(Progress, ARejectedProbeAlwaysMovesBack) {
  Progress progress({2}, {7}, Instant{});
  // The hint of the member must not change this.
  EXPECT_TRUE(progress.on_rejected({7}, {100}));
  EXPECT_EQ(progress.next(), Index{7});
}

TEST(Progress, AnOldRejectionIsIgnored) {
  Progress matched = replicating(5);
  EXPECT_FALSE(matched.on_rejected({5}, {1}));
  EXPECT_FALSE(matched.on_rejected({0}, {0}));
  EXPECT_EQ(matched.state(), Progress::State::replicate);
  Progress probing({2}, {7}, Instant{});
  EXPECT_TRUE(probing.on_rejected({7}, {4}));
  EXPECT_FALSE(probing.on_rejected({7}, {1}));
  EXPECT_EQ(probing.next(), Index{5});
}

TEST(Progress, RoundsNeverDecrease) {
  Progress progress({2}, {7}, Instant{});
  progress.on_round({5}, {50}, Duration::nanoseconds(7));
  progress.on_round({3}, {30}, Duration::nanoseconds(70));
  EXPECT_EQ(progress.acknowledged(), Round{5});
}

TEST(Progresses, P58_FollowTheMembershipAndKeepTheStateOfRemainingMembers) {
  Progresses progresses;
  progresses.follow(voters_up_to(3), {1}, {7}, Instant{});
  ASSERT_NE(progresses.find({2}), nullptr);
  (void)progresses.find({2})->on_appended({6});
  Membership other = voters_up_to(4);
  std::erase_if(other.members, [](const Member& member) { return member.id == NodeId{3}; });
  progresses.follow(other, {1}, {9}, Instant{});
  EXPECT_EQ(progresses.find({2})->match(), Index{6});
  EXPECT_EQ(progresses.find({3}), nullptr);
  EXPECT_EQ(progresses.find({4})->next(), Index{10});
  EXPECT_EQ(progresses.find({1}), nullptr) << "a leader does not track itself";
  // The state of a removed member is not reused.
  progresses.follow(voters_up_to(4), {1}, {9}, Instant{});
  EXPECT_EQ(progresses.find({3})->match(), Index{});
}

TEST(Progress, ContinuesAfterWhatTheAnswerToAProbeAcknowledges) {
  Progress progress({2}, {10}, Instant{});
  EXPECT_TRUE(progress.on_appended({3}));
  EXPECT_EQ(progress.next(), Index{4});
}

TEST(Progress, ALateAnswerDoesNotShortenALease) {
  Progress progress = replicating(1);
  progress.on_round({}, Instant{} + ms(20), ms(100));
  progress.on_round({}, Instant{} + ms(10), ms(100));
  EXPECT_EQ(progress.lease_end(), Instant{} + ms(120));
}

TEST(Progress, ASnapshotEmptiesTheWindowAndEndsAfterTheMatch) {
  Progress progress = replicating(1);
  progress.on_sent({9}, 100);
  progress.begin_snapshot(at(1, 5));
  EXPECT_EQ(progress.inflight_messages() + progress.inflight_bytes(), 0U);
  EXPECT_FALSE(progress.can_send(limits));
  EXPECT_FALSE(progress.on_rejected({9}, {1}));
  EXPECT_TRUE(progress.on_appended({5}));
  progress.end_snapshot();
  EXPECT_EQ(progress.next(), Index{6});
}

TEST(Progress, ProbesWhereTheEntriesFromTheDiskBegin) {
  Progress progress({2}, {10}, Instant{});
  progress.on_sent_old(at(1, 3), at(1, 5), 100);
  EXPECT_EQ(progress.old_previous(), at(1, 3));
  EXPECT_FALSE(progress.can_send(limits));
  progress.probe_again();
  EXPECT_TRUE(progress.can_send(limits));
  EXPECT_EQ(progress.next(), Index{4});
}

TEST(Progress, ProbesAgainAfterTheMatchWithAnEmptyWindow) {
  Progress progress = replicating(3);
  progress.set_term_max({1});
  progress.on_sent({9}, 100);
  progress.probe_again();
  EXPECT_EQ(progress.state(), Progress::State::probe);
  EXPECT_EQ(progress.bound(), at(UINT64_MAX, 3));
  EXPECT_EQ(progress.inflight_messages() + progress.inflight_bytes(), 0U);
}

// One message of a full window is late, so the member rejects all later ones. Some of its answers are late too.
TEST(Progress, LateAnswersToOneWindowSendAtMostAnotherOne) {
  constexpr ReplicationLimits wide;
  Progress progress = replicating(1);
  const auto fill = [&] {
    std::size_t count = 0;
    for (; progress.can_send(wide); ++count) progress.on_sent(progress.next(), 10);
    return count;
  };
  ASSERT_EQ(fill(), wide.inflight_messages_max);
  std::size_t sent = 0;
  for (std::uint64_t late = 2; late < 12; ++late) {
    EXPECT_TRUE(progress.on_rejected({100 + late}, {late - 1}));
    sent += fill();
    progress.on_appended({late});
    sent += fill();
  }
  EXPECT_LE(sent, wide.inflight_messages_max + 30);
  for (int round = 0; round < 6; ++round) progress.on_appended(progress.next() - 1), sent = fill();
  EXPECT_EQ(sent, wide.inflight_messages_max) << "the window opens again";
}

}  // namespace
}  // namespace zraft::raft
