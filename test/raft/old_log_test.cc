// SPDX-License-Identifier: Apache-2.0
//
// A leader reads entries that it has dropped from memory back from its disk, and sends them. A command that is bound to
// one term is never appended in another.
#include <gtest/gtest.h>

#include "test/raft/one_core.h"

namespace zraft::raft {
namespace {

// The core leads term 3, and has a snapshot of 1^1, 2^2, 2^3 and 3^4 (term^index). Member 3 has not answered yet.
class OldEntriesOfLeader : public testing::Test {
 protected:
  OldEntriesOfLeader() {
    bench_.give(OldLog{true});
    bench_.lead();
    bench_.receive(2, 3, Appended{{4}});
    bench_.give(SnapshotSaved{bench_->log().meta_at({4})});
    bench_.forget();
  }
  std::vector<Position> bounds() {
    std::vector<Position> all;
    for (const ReadOldLog& wanted : bench_.take_old_reads()) all.push_back(wanted.bound);
    return all;
  }
  void answer(std::uint64_t asked, Position previous, std::vector<Record> entries) {
    bench_.give(OldEntries{.member = {3}, .asked = {asked}, .previous = previous, .entries = std::move(entries)});
  }
  void reject_probe() { bench_.receive(3, 3, AppendRejected{.rejected = {3}, .hint = at(1, 1)}); }

  OneCore bench_{{.log = {1, 2, 2}, .hard_state = {.term = {2}, .vote = {}}, .config = {.log_bytes_retained = 0}}};
};

TEST_F(OldEntriesOfLeader, ComeFromTheDiskUntilTheMemberReachesTheBase) {
  reject_probe();
  ASSERT_EQ(bounds(), std::vector{at(1, 1)});
  answer(1, at(1, 1), {entry(2, 2), entry(2, 3)});
  EXPECT_EQ(bench_.sent_to<Append>(3).value().previous, at(1, 1));
  EXPECT_TRUE(bounds().empty()) << "one probe at a time";
  bench_.receive(3, 3, Appended{{3}});
  ASSERT_EQ(bounds(), std::vector{at(UINT64_MAX, 3)});
  answer(3, at(2, 3), {entry(3, 4)});
  EXPECT_EQ(bench_.sent_to<Append>(3).value().entries.size(), 1U);
  bench_.give(Propose{{1}, "x"});
  EXPECT_EQ(bench_.sent_to<Append>(3).value().previous, at(3, 4));
  EXPECT_TRUE(bench_.sent<OfferSnapshot>().empty());
}

TEST_F(OldEntriesOfLeader, BeginWhereTheDiskFindsThatTheLogsMayAgree) {
  bench_.receive(3, 3, AppendRejected{.rejected = {3}, .hint = at(1, 2)});
  ASSERT_EQ(bounds(), std::vector{at(1, 2)});
  answer(2, at(1, 1), {entry(2, 2)});
  EXPECT_EQ(bench_.sent_to<Append>(3).value().previous, at(1, 1));
}

TEST_F(OldEntriesOfLeader, ThatTheDiskLacksAreReplacedByASnapshot) {
  reject_probe();
  bench_.give(OldEntries{.member = {3}, .asked = {1}, .previous = std::nullopt});
  EXPECT_TRUE(bench_.sent_to<OfferSnapshot>(3));
}

TEST_F(OldEntriesOfLeader, AreSentAgainIfTheirMessageWasLost) {
  reject_probe();
  answer(1, at(1, 1), {entry(2, 2)});
  bench_.forget();
  bench_.receive(3, 3, HeartbeatReply{});
  EXPECT_EQ(bench_.sent_to<Append>(3).value().previous, at(1, 1));
  static_cast<void>(bounds());
  bench_.receive(3, 3, Appended{{1}});
  EXPECT_EQ(bounds().size(), 1U);
}

TEST_F(OldEntriesOfLeader, ThatComeTooLateAreNotSent) {
  reject_probe();
  bench_.receive(3, 3, Appended{{4}});
  answer(1, at(1, 1), {entry(2, 2)});
  EXPECT_FALSE(bench_.sent_to<Append>(3));
}

TEST_F(OldEntriesOfLeader, MayBeginAtTheMatch) {
  bench_.receive(3, 3, AppendRejected{.rejected = {3}, .hint = at(1, 2)});
  answer(2, at(0, 0), {entry(1, 1)});
  EXPECT_EQ(bench_.sent_to<Append>(3).value().previous, at(0, 0));
}

TEST_F(OldEntriesOfLeader, ThatNobodyHasAskedForAreNotSent) {
  bench_.give(OldEntries{.member = {2}, .asked = {4}, .previous = std::nullopt});
  bench_.give(OldEntries{.member = {9}, .asked = {4}, .previous = std::nullopt});
  EXPECT_TRUE(bench_.everything_sent().empty());
}

TEST_F(OldEntriesOfLeader, ReplaceAProbeFromTheMemoryThatWasLost) {
  EXPECT_TRUE(bounds().empty());
  bench_.receive(3, 3, HeartbeatReply{});
  EXPECT_EQ(bounds(), std::vector{at(UINT64_MAX, 3)});
  EXPECT_FALSE(bench_.sent_to<Append>(3));
}

TEST_F(OldEntriesOfLeader, AreNotMissedWhileTheWindowHasRoom) {
  reject_probe();
  answer(1, at(1, 1), {entry(2, 2)});
  bench_.receive(3, 3, Appended{{2}});
  answer(2, at(2, 2), {entry(2, 3)});
  bench_.forget();
  bench_.receive(3, 3, HeartbeatReply{});
  EXPECT_FALSE(bench_.sent_to<Append>(3));
}

TEST_F(OldEntriesOfLeader, ForAMemberWithALossHaveNoLaterTermThanItsLog) {
  bench_.receive(3, 3, LostEntries{.attempt = 7, .last = at(1, 2)});
  EXPECT_EQ(bounds(), std::vector{at(1, 2)});
}

TEST(ProposalForATerm, IsRefusedInAnyOtherTerm) {
  OneCore bench = leading({.hard_state = {.term = {1}, .vote = {}}});
  const Index before = last(bench);
  bench.give(Propose{.id = {1}, .data = "x", .term = {bench->term().value - 1}});
  bench.give(Propose{.id = {2}, .data = "x", .term = next(bench->term())});
  const std::vector<Refused> refused = bench.answered<Refused>();
  ASSERT_EQ(refused.size(), 2U);
  EXPECT_EQ(refused[0].code, Code::not_leader);
  EXPECT_EQ(last(bench), before);
  bench.give(Propose{.id = {3}, .data = "x", .term = bench->term()});
  EXPECT_EQ(last(bench), next(before));
}

}  // namespace
}  // namespace zraft::raft
