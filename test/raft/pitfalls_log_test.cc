// SPDX-License-Identifier: Apache-2.0
//
// Pitfalls P23 to P35: bugs of real systems with replication, durability and commits.
#include <gtest/gtest.h>

#include <algorithm>

#include "test/raft/one_core.h"

namespace zraft::raft {
namespace {

using Terms = std::vector<std::uint64_t>;

const Progress& progress_of(const OneCore& bench, std::uint64_t id) {
  return *std::get<Leader>(bench->role()).progresses.find({id});
}

TEST(Pitfall, P23_AnEntryOfAnEarlierTermIsNotCommittedByCounting) {
  OneCore bench({.membership = voters_up_to(5), .log = {1, 2}, .hard_state = {{3}, {}}});
  bench.lead();
  bench.receive(2, 4, Appended{{2}});
  bench.receive(3, 4, Appended{{2}});
  bench.receive(4, 4, Appended{{2}});
  EXPECT_EQ(bench->commit(), Index{});
}

TEST(Pitfall, P24_AnEntryOfTheCurrentTermCommitsTheEarlierOnes) {
  OneCore bench({.membership = voters_up_to(5), .log = {1, 2}, .hard_state = {{3}, {}}});
  bench.lead();
  bench.receive(2, 4, Appended{{3}});
  EXPECT_EQ(bench->commit(), Index{});
  bench.receive(3, 4, Appended{{3}});
  EXPECT_EQ(bench->commit(), Index{3});
  EXPECT_EQ(bench.applied().size(), 3U);
}

TEST(Pitfall, P25_ARepeatedAppendDoesNotTruncateMatchingEntries) {
  OneCore bench;
  bench.append(2, 2, at(1, 1), {entry(2, 2)});
  bench.append(2, 2, at(2, 2), {entry(2, 3), entry(2, 4)});
  bench.forget();
  bench.append(2, 2, at(1, 1), {entry(2, 2)});
  bench.append(2, 2, at(1, 1), {});
  EXPECT_EQ(bench.log_terms(), (Terms{1, 2, 2, 2}));
  EXPECT_TRUE(bench.writes().empty());
}

TEST(Pitfall, P25_OnlyAConflictTruncatesTheLog) {
  OneCore bench({.log = {1, 1, 1, 1}, .hard_state = {{1}, {}}});
  bench.append(2, 3, at(1, 1), {entry(1, 2), entry(2, 3)});
  EXPECT_EQ(bench.log_terms(), (Terms{1, 1, 2}));
  ASSERT_EQ(bench.writes().size(), 1U);
  EXPECT_EQ(bench.writes()[0].truncate_from, Index{3});
  EXPECT_EQ(bench.writes()[0].entries.size(), 1U);
}

// No message may remove committed entries, even from a leader that cannot exist.
TEST(Pitfall, P25_ACommittedEntryIsNeverTruncated) {
  OneCore bench;
  bench.append(2, 2, at(1, 1), {entry(2, 2), entry(2, 3)}, 2);
  bench.append(3, 3, at(1, 1), {entry(3, 2)});
  EXPECT_EQ(bench.log_terms(), (Terms{1, 2, 2}));
  EXPECT_EQ(bench.sent_to<Appended>(3)->match, Index{2});
  bench.append(3, 3, at(2, 2), {entry(3, 3)});
  EXPECT_EQ(bench.log_terms(), (Terms{1, 2, 3}));
}

TEST(Pitfall, P26_TheCommitIndexStopsAtTheLastVerifiedEntry) {
  // The entry 1^3 at the end may differ from the leader's.
  OneCore bench({.log = {1, 1, 1}, .hard_state = {{1}, {}}});
  bench.append(2, 2, at(1, 1), {entry(1, 2)}, 3);
  EXPECT_EQ(bench->commit(), Index{2});
  EXPECT_EQ(bench->log().last(), at(1, 3));
}

TEST(Pitfall, P26_AHeartbeatContainsNoHigherCommitIndexThanTheMatchIndex) {
  OneCore bench;
  bench.lead();
  for (const std::uint64_t id : {1, 2, 3}) bench.give(Propose{{id}, "a"});
  bench.receive(2, 2, Appended{{5}});
  bench.receive(3, 2, Appended{{3}});
  ASSERT_EQ(bench->commit(), Index{5});
  bench.forget();
  bench.tick();
  for (const auto& [to, heartbeat] : bench.sent<Heartbeat>()) {
    EXPECT_EQ(heartbeat.commit, to == NodeId{2} ? Index{5} : Index{3});
  }
}

TEST(Pitfall, P27_AnAcknowledgementCoversOnlyVerifiedEntries) {
  OneCore bench({.log = {1, 1, 1, 1}, .hard_state = {{1}, {}}});
  bench.append(2, 2, at(1, 1), {entry(1, 2)});
  EXPECT_EQ(bench.sent_to<Appended>(2)->match, Index{2});
  bench.append(2, 2, at(1, 1), {});
  EXPECT_EQ(bench.sent_to<Appended>(2)->match, Index{1});
}

TEST(Pitfall, P28_NothingIsAcknowledgedBeforeItIsDurable) {
  OneCore bench({.hard_state = {{2}, {}}, .auto_write = false});
  bench.append(2, 2, at(1, 1), {entry(2, 2)});
  EXPECT_TRUE(bench.sent<Appended>().empty());
  // The answer to a repeated message, which adds no entries, must also wait.
  bench.append(2, 2, at(1, 1), {entry(2, 2)});
  bench.append(2, 2, at(2, 2), {});
  EXPECT_TRUE(bench.sent<Appended>().empty());
  bench.complete_write();
  const auto sent = bench.sent<Appended>();
  ASSERT_EQ(sent.size(), 1U) << "one acknowledgement for the whole write";
  EXPECT_EQ(sent[0].second.match, Index{2});
}

// While the disk hangs, the leader sends heartbeats, and after each answer an empty Append.
TEST(Pitfall, P28_AcknowledgementsDoNotAccumulateWhileTheDiskHangs) {
  OneCore bench({.hard_state = {{2}, {}}, .auto_write = false});
  bench.append(2, 2, at(1, 1), {entry(2, 2), entry(2, 3)});
  for (int i = 0; i < 100; ++i) bench.append(2, 2, at(2, i % 2 == 0 ? 3 : 2), {});
  bench.complete_write();
  const auto sent = bench.sent<Appended>();
  ASSERT_EQ(sent.size(), 1U);
  EXPECT_EQ(sent[0].second.match, Index{3}) << "the last verified index";
}

// The write of term 3 hangs. The leader of term 2 does not learn of it, and a candidate asks again and again.
TEST(Pitfall, P28_RefusalsDoNotAccumulateWhileTheDiskHangs) {
  OneCore bench({.hard_state = {{2}, {}}, .auto_write = false});
  bench.append(2, 3, at(1, 1), {});
  for (int i = 0; i < 100; ++i) {
    bench.append(3, 2, at(1, 1), {});
    bench.receive(3, 2, RequestVote{.last = at(1, 1)});
  }
  bench.complete_write();
  EXPECT_EQ(bench.sent<StaleTerm>().size(), 1U);
  EXPECT_EQ(bench.sent<Vote>().size(), 1U);
}

TEST(Pitfall, P28_CommittedEntriesAreAcknowledgedOnlyWhenTheyAreDurableHere) {
  OneCore bench({.hard_state = {{2}, {}}, .auto_write = false});
  bench.append(2, 2, at(1, 1), {entry(2, 2)}, 2);
  EXPECT_EQ(bench->commit(), Index{2});
  bench.append(2, 2, at(1, 1), {entry(2, 2)}, 2);
  EXPECT_TRUE(bench.sent<Appended>().empty());
  EXPECT_EQ(bench.applied().size(), 1U);
  bench.complete_write();
  EXPECT_EQ(bench.applied().size(), 2U);
}

TEST(Pitfall, P28_ATruncationLowersTheDurableIndex) {
  OneCore bench({.log = {1, 1, 1, 1}, .hard_state = {{1}, {}}, .auto_write = false});
  ASSERT_EQ(bench->durable(), Index{4});
  bench.append(2, 3, at(1, 1), {entry(2, 2)});
  EXPECT_EQ(bench->durable(), Index{1});
  bench.auto_write(true);
  EXPECT_EQ(bench->durable(), Index{2});
}

// 1. A write of 2^2 and 2^3 is in progress.
// 2. A new leader overwrites them with 3^2.
// 3. The first write completes.
TEST(Pitfall, P29_ACompletionOfOverwrittenEntriesDoesNotMakeTheNewOnesDurable) {
  OneCore bench({.hard_state = {{2}, {}}, .auto_write = false});
  bench.append(2, 2, at(1, 1), {entry(2, 2), entry(2, 3)});
  bench.append(3, 3, at(1, 1), {entry(3, 2), entry(3, 3)}, 3);
  bench.complete_write();
  EXPECT_EQ(bench->durable(), Index{1});
  EXPECT_TRUE(bench.sent<Appended>().empty());
  EXPECT_EQ(bench.applied().size(), 1U);
  bench.complete_write();
  EXPECT_EQ(bench->durable(), Index{3});
  EXPECT_EQ(bench.applied().size(), 3U);
}

// The same on a leader: a write from before its election must not help to commit the entries that it appended since.
TEST(Pitfall, P29_AnOldCompletionDoesNotCountForANewLeader) {
  CoreCluster cluster({.membership = voters_up_to(3), .config = {.group = {77}, .seed = first_is_one}});
  cluster.advance(Duration::milliseconds(600));
  cluster.hold_writes({1});
  cluster.propose({1}, {"a", "b"});
  cluster.partition({{1}, {2, 3}});
  cluster.advance(Duration::seconds(2));
  cluster.propose(*cluster.leader(), {"c"});
  cluster.heal();
  cluster.advance(Duration::milliseconds(300));
  cluster.release_writes({1});
  cluster.advance(Duration::seconds(1));
  EXPECT_EQ(cluster.applied({1}), std::vector<std::string>{"c"});
  EXPECT_EQ(cluster.applied({1}), cluster.applied({2}));
}

// Replaying all writes in order gives the log in memory, however appends and truncations were combined into writes.
TEST(Pitfall, P30_TheLogOnDiskIsTheLogInMemory) {
  Random random(7);
  OneCore bench({.hard_state = {{1}, {}}});
  std::vector<Position> replayed = {at(1, 1)};
  std::uint64_t term = 1;
  for (int turn = 0; turn < 300; ++turn) {
    std::vector<Input> inputs;
    std::vector<std::uint64_t> terms = bench.log_terms();
    for (std::uint64_t n = random.below(4); n > 0; --n) {
      ++term;
      const std::uint64_t keep = 1 + random.below(terms.size());
      terms.resize(keep);
      Append append{at(terms.back(), keep), {}, {}};
      for (std::uint64_t more = 1 + random.below(3); more > 0; --more) {
        terms.push_back(term);
        append.entries.push_back(entry(term, terms.size()));
      }
      inputs.emplace_back(Receive{{{2}, {1}, {term}, append}});
    }
    bench.give_all(std::move(inputs));
    for (const Write& write : bench.writes()) {
      if (write.truncate_from) replayed.resize(std::min(replayed.size(), write.truncate_from->value - 1));
      for (const Record& record : write.entries) {
        ASSERT_EQ(record.index().value, replayed.size() + 1);
        replayed.push_back(record.position());
      }
    }
    bench.forget();
    ASSERT_EQ(replayed.size(), terms.size());
    ASSERT_EQ(bench.log_terms(), terms);
    for (const Position& position : replayed) ASSERT_EQ(bench->log().term_at(position.index), position.term);
  }
}

TEST(Pitfall, P31_EntriesWithGapsAreRejected) {
  const std::vector<std::vector<Record>> bad = {
      {entry(2, 3)},               // a gap at the beginning
      {entry(2, 2), entry(2, 4)},  // a gap in the middle
      {entry(2, 2), entry(2, 2)},  // a duplicate
      {entry(2, 2), entry(1, 3)},  // a decreasing term
      {entry(3, 2)},               // a later term than the message's
      {entry(2, 2, "x", {78})},    // an entry of another group
      {Record::make(bench_group, at(2, 2), EntryType::membership, {}, "no membership")},
  };
  for (const auto& entries : bad) {
    OneCore bench;
    bench.append(2, 2, at(1, 1), entries);
    EXPECT_EQ(bench.log_terms(), Terms{1});
    EXPECT_TRUE(bench.sent<Appended>().empty());
  }
}

TEST(Pitfall, P31_AnEmptyAppendVerifiesItsPreviousEntry) {
  OneCore bench;
  bench.append(2, 2, at(1, 1), {});
  EXPECT_EQ(bench.sent_to<Appended>(2)->match, Index{1});
}

TEST(Pitfall, P31_InvalidMessagesAreSurvived) {
  OneCore bench;
  bench.lead();
  bench.receive(2, 2, Appended{{UINT64_MAX}});
  bench.receive(2, 2, AppendRejected{{0}, at(0, 0)});
  bench.receive(2, 2, AppendRejected{{UINT64_MAX}, {{UINT64_MAX}, {UINT64_MAX}}});
  bench.receive(2, 2, HeartbeatReply{{UINT64_MAX}});
  EXPECT_TRUE(bench->is_leader());
  EXPECT_EQ(bench->commit(), Index{});
  OneCore follower;
  follower.append(2, 2, {{UINT64_MAX}, {UINT64_MAX}}, {});
  follower.receive(2, 2, Heartbeat{{UINT64_MAX}, {UINT64_MAX}});
  EXPECT_EQ(follower->commit(), Index{});
}

TEST(Pitfall, P32_ALostProbeIsRepeatedAfterAHeartbeat) {
  CoreCluster cluster({.membership = voters_up_to(3), .config = {.group = {77}, .seed = first_is_one}});
  cluster.add_rule({.message = "append", .to = {3}, .times = 1});
  cluster.advance(Duration::milliseconds(600));
  EXPECT_EQ(cluster.core({3}).log().last(), at(2, 2));
}

TEST(Pitfall, P32_ALostAnswerAndALostWindowAreRepeated) {
  for (const char* lost : {"append", "appended"}) {
    CoreCluster::Options options{.membership = voters_up_to(3), .config = {.group = {77}, .seed = first_is_one}};
    options.config.replication = {.append_bytes_max = 100, .inflight_messages_max = 2};
    CoreCluster cluster(options);
    cluster.advance(Duration::milliseconds(600));
    cluster.add_rule({.message = lost, .times = 6});
    cluster.propose({1}, {"a", "b", "c", "d", "e", "f"});
    cluster.advance(Duration::milliseconds(400));
    for (const std::uint64_t id : {1, 2, 3}) EXPECT_EQ(cluster.applied({id}).size(), 6U) << lost << " at " << id;
  }
}

TEST(Pitfall, P32_AnOldRejectionDoesNotMoveAProbe) {
  OneCore bench({.log = {1, 1, 1, 1, 1}, .hard_state = {{1}, {}}});
  bench.lead();
  bench.receive(2, 2, AppendRejected{{5}, at(1, 3)});
  ASSERT_EQ(progress_of(bench, 2).next(), Index{4});
  bench.receive(2, 2, AppendRejected{{5}, at(1, 1)});
  EXPECT_EQ(progress_of(bench, 2).next(), Index{4});
  bench.receive(2, 2, Appended{{3}});
  bench.receive(2, 2, AppendRejected{{3}, at(1, 1)});
  EXPECT_EQ(progress_of(bench, 2).match(), Index{3});
  EXPECT_EQ(progress_of(bench, 2).state(), Progress::State::replicate);
}

TEST(Pitfall, P33_TheOrderOfAcknowledgementsDoesNotMatter) {
  std::vector<std::uint64_t> matches = {2, 3, 4, 5};
  do {
    OneCore bench({.membership = voters_up_to(5)});
    bench.lead();
    for (const std::uint64_t id : {1, 2, 3}) bench.give(Propose{{id}, "a"});
    for (std::size_t i = 0; i < 4; ++i) bench.receive(i + 2, 2, Appended{{matches[i]}});
    EXPECT_EQ(bench->commit(), Index{4});
  } while (std::ranges::next_permutation(matches).found);
}

TEST(Pitfall, P33_HalfOfAnEvenNumberIsNotAMajority) {
  OneCore bench({.membership = voters_up_to(4)});
  bench.stand_for_votes();
  bench.receive(2, 2, Vote{true});
  EXPECT_FALSE(bench->is_leader());
  bench.receive(3, 2, Vote{true});
  ASSERT_TRUE(bench->is_leader());
  bench.receive(2, 2, Appended{{2}});
  EXPECT_EQ(bench->commit(), Index{});
  bench.receive(3, 2, Appended{{2}});
  EXPECT_EQ(bench->commit(), Index{2});
}

TEST(Pitfall, P34_ANewLeaderAppendsAnEntryOfItsTerm) {
  OneCore bench({.log = {1, 1}, .hard_state = {{1}, {}}});
  bench.lead();
  EXPECT_EQ(bench->log().last(), at(2, 3));
  EXPECT_EQ(bench->log().at({3}).type(), EntryType::noop);
}

TEST(Pitfall, P34_ASingleMemberCommitsOnlyDurableEntries) {
  OneCore bench({.membership = voters_up_to(1)});
  bench.tick();
  ASSERT_TRUE(bench->is_leader());
  bench.auto_write(false);
  bench.give(Propose{{1}, "a"});
  EXPECT_EQ(bench->commit(), Index{2});
  bench.complete_write();
  EXPECT_EQ(bench->commit(), Index{3});
}

TEST(Pitfall, P34_ALeaderCountsItsOwnCopyOnlyWhenItIsDurable) {
  OneCore bench;
  bench.lead();
  bench.auto_write(false);
  bench.give(Propose{{1}, "a"});
  bench.receive(2, 2, Appended{{3}});
  EXPECT_EQ(bench->commit(), Index{2});
  bench.complete_write();
  EXPECT_EQ(bench->commit(), Index{3});
}

// A majority without the leader may commit an entry before the leader's disk write is complete. The leader applies it
// only afterwards.
TEST(Pitfall, P34_FollowersAloneCanCommit) {
  OneCore bench;
  bench.lead();
  bench.receive(2, 2, Appended{{2}});
  bench.auto_write(false);
  bench.give(Propose{{1}, "a"});
  bench.receive(2, 2, Appended{{3}});
  bench.receive(3, 2, Appended{{3}});
  EXPECT_EQ(bench->commit(), Index{3});
  EXPECT_EQ(bench.applied().size(), 2U);
  bench.complete_write();
  EXPECT_EQ(bench.applied().size(), 3U);
}

// A follower whose snapshots fail keeps its log. The leader can still cut its own log and continues.
TEST(Pitfall, P35_AFollowerWithAFullLogAcceptsNoEntries) {
  OneCore bench({.config = {.uncommitted_bytes_max = 100, .log_bytes_max = 1'000}});
  Position last = at(1, 1);
  for (std::uint64_t index = 2; index < 50; ++index) {
    bench.append(2, 2, last, {entry(2, index, Bytes(100, 'x'))}, index);
    if (bench->log().last().index == Index{index}) last = at(2, index);
  }
  EXPECT_LT(bench->log().bytes(), 1'400U);
  bench.forget();
  bench.append(2, 2, last, {}, 50);
  EXPECT_EQ(bench.sent_to<Appended>(2)->match, last.index) << "it reports the end of its log";
}

TEST(Pitfall, P35_ACommandBeyondTheLimitIsTooLarge) {
  OneCore bench({.config = {.command_bytes_max = 10}});
  bench.lead();
  bench.give(Propose{{1}, Bytes(10, 'x')});
  bench.give(Propose{{2}, Bytes(11, 'x')});
  EXPECT_EQ(bench.answered<Accepted>().size(), 1U);
  const auto refused = bench.answered<Refused>();
  ASSERT_EQ(refused.size(), 1U);
  EXPECT_EQ(refused[0].code, Code::too_large);
  EXPECT_EQ(bench->log().last(), at(2, 3));
}

TEST(Pitfall, P35_UncommittedEntriesAreLimited) {
  OneCore bench({.config = {.uncommitted_bytes_max = 500}});
  bench.lead();
  bench.receive(2, 2, Appended{{2}});
  for (std::uint64_t id = 1; id <= 10; ++id) bench.give(Propose{{id}, Bytes(52, 'x')});
  EXPECT_EQ(bench.answered<Accepted>().size(), 5U);
  for (const Refused& refused : bench.answered<Refused>()) EXPECT_EQ(refused.code, Code::busy);
  bench.receive(2, 2, Appended{{7}});
  bench.give(Propose{{11}, "x"});
  EXPECT_EQ(bench.answered<Accepted>().size(), 1U);
}

TEST(Pitfall, P35_WaitingReadsAreLimited) {
  OneCore bench({.config = {.reads_max = 3}});
  bench.lead();
  bench.receive(2, 2, Appended{{2}});
  for (std::uint64_t id = 1; id <= 5; ++id) bench.give(ReadBarrier{{id}});
  const auto refused = bench.answered<Refused>();
  ASSERT_EQ(refused.size(), 2U);
  EXPECT_EQ(refused[0].code, Code::busy);
  bench.receive(2, 2, HeartbeatReply{bench.sent_to<Heartbeat>(2)->round});
  EXPECT_EQ(bench.answered<ReadReady>().size(), 3U);
  bench.give(ReadBarrier{{6}});
  EXPECT_TRUE(bench.answered<Refused>().empty());
}

TEST(Pitfall, P35_TheLogInMemoryIsLimited) {
  OneCore bench({.config = {.log_bytes_max = 600}});
  bench.lead();
  for (std::uint64_t id = 1; id <= 20; ++id) {
    bench.give(Propose{{id}, Bytes(52, 'x')});
    bench.receive(2, 2, Appended{bench->log().last().index});
  }
  EXPECT_LE(bench->log().bytes(), 600U);
  EXPECT_GT(bench.answered<Accepted>().size(), 2U);
  EXPECT_FALSE(bench.answered<Refused>().empty());
}

TEST(SeveralProposals, AreAcceptedUpToTheFirstThatDoesNotFit) {
  OneCore bench = leading({.config = {.uncommitted_bytes_max = (2 * record_header_size) + 15}});
  bench.give(Propose{.id = {1}, .data = {}, .batch = {.commands = {"0123456789", "0123456789", "x"}}});
  EXPECT_EQ(bench.answered<Accepted>().at(0).count, 1U);
  EXPECT_EQ(last(bench), Index{3});
}

// The head has the name in a client's certificate.
TEST(SeveralProposals, WithAVeryLongHeadGetARecordEach) {
  OneCore bench = leading();
  bench.give(Propose{.id = {1}, .data = {}, .batch = {.head = Bytes(2'000, 'n'), .commands = {"a", "b"}}});
  EXPECT_EQ(bench.answered<Accepted>().at(0).count, 2U);
  EXPECT_EQ(bench->log().record_of(last(bench)).payload(), Bytes(2'000, 'n') + "b");
}

TEST(InvalidRejections, OfAStrangerOrOfUnsentEntriesCauseNoMessage) {
  OneCore bench = leading();
  bench.receive(9, 2, AppendRejected{.rejected = {2}, .hint = at(1, 1)});
  bench.receive(2, 2, AppendRejected{.rejected = {9}, .hint = at(1, 1)});
  EXPECT_TRUE(bench.everything_sent().empty());
}

TEST(ACorruptLeader, WhoseLogConflictsAtTheCommitIndexIsReported) {
  OneCore bench;
  bench.append(2, 3, at(1, 1), {entry(2, 2)}, 2);
  bench.forget();
  bench.append(2, 3, at(3, 2), {});
  EXPECT_TRUE(bench.everything_sent().empty());
  EXPECT_TRUE(bench.story().at(0).contains("one of the two logs is corrupt"));
}

TEST(OnlyALeader, AnnouncesItsCommitIndexAndKnowsTheClusterTimeAndASuccessor) {
  OneCore follower;
  follower.give(Announce{});
  EXPECT_TRUE(follower.everything_sent().empty());
  EXPECT_FALSE(follower->cluster_time(follower.now()));
  EXPECT_FALSE(follower->successor());
  const OneCore leader = leading();
  EXPECT_EQ(leader->cluster_time(leader.now() + ms(5)), ClusterTime{ms(5).ns});
}

}  // namespace
}  // namespace zraft::raft
