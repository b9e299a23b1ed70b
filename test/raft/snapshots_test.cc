// SPDX-License-Identifier: Apache-2.0
//
// The core's part of snapshots: which entries are cut and when, which members are offered a snapshot, and the effect of
// installing one on the log. test/scripts/snapshot_*.txt show complete examples.
#include <gtest/gtest.h>

#include "test/raft/one_core.h"

namespace zraft::raft {
namespace {

SnapshotMeta meta(Position last, const Membership& membership = voters_up_to(3)) {
  return {.last = last, .membership = membership, .membership_index = {1}, .time = {}};
}

Config cutting_all() {
  Config config;
  config.log_bytes_retained = 0;
  return config;
}

// A follower in term 2 with the entries 1^1 and 2^2 to 2^5. Three of them are committed.
OneCore follower(Config config = cutting_all()) {
  OneCore bench({.log = {1, 2, 2, 2, 2}, .hard_state = {.term = {2}, .vote = {}}, .config = config});
  bench.append(2, 2, at(2, 5), {}, 3);
  bench.forget();
  return bench;
}

OneCore leader_with_snapshot_at_four() {
  OneCore bench({.log = {1, 2, 2}, .hard_state = {.term = {2}, .vote = {}}, .config = cutting_all()});
  bench.lead();  // 3^4
  bench.receive(2, 3, Appended{{4}});
  bench.give(SnapshotSaved{bench->log().meta_at({4})});  // member 3 has not answered yet
  return bench;
}

TEST(Snapshots, ASavedSnapshotAllowsTheLogToDropItsEntries) {
  OneCore bench = follower();
  bench.give(SnapshotSaved{bench->log().meta_at({3})});
  EXPECT_EQ(bench->log().base().last, at(2, 3));
  EXPECT_EQ(bench->snapshot().last, at(2, 3));
  ASSERT_EQ(bench.writes().size(), 1U);
  ASSERT_TRUE(bench.writes()[0].base);
  EXPECT_EQ(bench.writes()[0].base->last, at(2, 3));
  EXPECT_TRUE(bench.writes()[0].entries.empty());
}

TEST(Snapshots, TheLastEntriesAreKeptForSlightlyLaggingMembers) {
  Config config;
  config.log_bytes_retained = 2 * (record_header_size + 1);  // two entries of one byte
  OneCore bench = follower(config);
  bench.give(SnapshotSaved{bench->log().meta_at({3})});
  EXPECT_EQ(bench->log().base().last.index, Index{1});
  EXPECT_EQ(bench->snapshot().last, at(2, 3));
}

TEST(Snapshots, TheLastEntriesAreDroppedIfTheyBlockOtherGroups) {
  OneCore bench = follower(Config{});
  bench.give(FreeLog{{2}});
  EXPECT_EQ(bench->log().base().last.index, Index{}) << "no snapshot covers it yet";
  bench.give(SnapshotSaved{bench->log().meta_at({3})});
  EXPECT_EQ(bench->log().base().last.index, Index{2}) << "only the requested entries are dropped";
  bench.give(FreeLog{{5}});
  EXPECT_EQ(bench->log().base().last.index, Index{3});
}

TEST(Snapshots, EntriesForAMemberThatCatchesUpAreKeptEvenIfTheyBlockOtherGroups) {
  OneCore bench = leader_with_snapshot_at_four();
  bench.give(Propose{{1}, "x"});
  bench.receive(2, 3, Appended{{5}});
  bench.give(SnapshotSaved{bench->log().meta_at({5})});
  bench.give(FreeLog{{5}});
  EXPECT_EQ(bench->log().base().last.index, Index{4});
}

// The member may be frozen for hours. If the leader kept entries for it, the log in memory would grow all the time.
TEST(Snapshots, NothingIsKeptForASilentMember) {
  OneCore bench = leader_with_snapshot_at_four();
  bench.give(Propose{{1}, "x"});
  for (int times = 0; times < 11; ++times) {
    bench.pass(bench->config().election_timeout);
    bench.receive(2, 3, Appended{{5}});
  }
  bench.give(SnapshotSaved{bench->log().meta_at({5})});
  EXPECT_EQ(bench->log().base().last.index, Index{5});
}

TEST(Pitfall, P47_ASnapshotContainsTheMembershipInForceAtItsLastEntry) {
  OneCore bench({.log = {1, 1}, .hard_state = {.term = {1}, .vote = {}}});
  bench.append(2, 1, at(1, 2), {membership_entry(1, 3, voters_up_to(4)), entry(1, 4)}, 2);
  EXPECT_EQ(bench->membership(), voters_up_to(4)) << "in force";
  EXPECT_EQ(bench->log().meta_at(bench->applied()).membership, voters_up_to(3))
      << "the new membership is not committed";
}

TEST(Pitfall, P46_ATruncationRestoresTheMembershipOfTheSnapshot) {
  OneCore bench({.log = {1, 1}, .hard_state = {.term = {1}, .vote = {}}, .config = cutting_all()});
  bench.append(2, 1, at(1, 2), {membership_entry(1, 3, voters_up_to(4))}, 2);
  bench.give(SnapshotSaved{bench->log().meta_at({2})});
  bench.append(3, 2, at(1, 2), {entry(2, 3)}, 2);
  EXPECT_EQ(bench->membership(), voters_up_to(3));
}

TEST(Pitfall, P59_AnOlderSnapshotAfterANewerOneChangesNothing) {
  OneCore bench = follower();
  const SnapshotMeta older = bench->log().meta_at({2});
  bench.give(SnapshotSaved{bench->log().meta_at({3})});
  bench.forget();
  bench.give(SnapshotSaved{older});
  EXPECT_EQ(bench->snapshot().last, at(2, 3));
  EXPECT_TRUE(bench.writes().empty());
}

TEST(Pitfall, P59_AnInstallationDuringAWriteLeavesACompleteLog) {
  OneCore bench({.log = {1}, .config = cutting_all(), .auto_write = false});
  bench.append(2, 1, at(1, 1), {entry(1, 2), entry(1, 3)}, 1);
  bench.forget();
  bench.give(SnapshotInstalled{meta(at(1, 9))});
  ASSERT_EQ(bench.writes().size(), 1U);
  EXPECT_EQ(bench.writes()[0].base->last, at(1, 9)) << "unfinished writes are replaced too";
  EXPECT_EQ(bench->durable(), Index{1}) << "otherwise a restart would not notice that the snapshot is missing";
  bench.auto_write(true);
  EXPECT_EQ(bench->durable(), Index{9});
  bench.append(2, 1, at(1, 9), {entry(1, 10)}, 10);
  EXPECT_EQ(bench->log().last(), at(1, 10));
  EXPECT_EQ(bench->applied(), Index{10});
}

TEST(Pitfall, P60_AStaleSnapshotIsNotFetched) {
  OneCore bench = follower();
  bench.receive(2, 2, OfferSnapshot{at(2, 3)});
  EXPECT_TRUE(bench.fetched().empty());
  EXPECT_EQ(bench.sent_to<Appended>(2)->match, Index{3}) << "the committed entries match";
}

TEST(Pitfall, P60_EntriesAfterAMatchingSnapshotAreKept) {
  OneCore bench = follower();
  bench.give(SnapshotInstalled{meta(at(2, 4))});
  EXPECT_EQ(bench->log().last(), at(2, 5));
  EXPECT_EQ(bench->commit(), Index{4});
  EXPECT_EQ(bench->applied(), Index{4});
  EXPECT_EQ(bench.sent_to<Appended>(2)->match, Index{4}) << "only the entries that the snapshot covers";
  for (const Write& write : bench.writes()) EXPECT_FALSE(write.truncate_from);
}

TEST(Snapshots, AConflictingSnapshotReplacesTheWholeLog) {
  OneCore bench = follower();
  bench.receive(3, 4, Heartbeat{.commit = {0}, .round = {}, .sent = {}});
  bench.forget();
  bench.give(SnapshotInstalled{meta(at(3, 4))});
  EXPECT_EQ(bench->log().last(), at(3, 4)) << "the next entry came from an earlier leader";
  EXPECT_EQ(bench.writes()[0].truncate_from, Index{4});
  EXPECT_EQ(bench.writes()[0].base->last, at(3, 4));
  EXPECT_EQ(bench.sent_to<Appended>(3)->match, Index{4});
}

TEST(Snapshots, ASnapshotThatIsOlderThanTheCommitIndexIsAccepted) {
  OneCore bench({.log = {1}, .config = cutting_all(), .auto_write = false});
  bench.append(2, 1, at(1, 1), {entry(1, 2), entry(1, 3), entry(1, 4)}, 4);
  ASSERT_EQ(bench->commit(), Index{4});
  ASSERT_EQ(bench->applied(), Index{1}) << "the disk is slow";
  bench.give(SnapshotInstalled{meta(at(1, 3))});
  EXPECT_EQ(bench->applied(), Index{3});
  EXPECT_EQ(bench->commit(), Index{4});
  bench.auto_write(true);
  ASSERT_EQ(bench.applied().size(), 2U);
  EXPECT_EQ(bench.applied()[1].index(), Index{4}) << "3 is in the snapshot";
}

TEST(Snapshots, ALaggingMemberReceivesOnlyAnOffer) {
  OneCore bench = leader_with_snapshot_at_four();
  EXPECT_EQ(bench.sent_to<OfferSnapshot>(3)->last, at(3, 4));
  bench.forget();
  bench.give(Propose{{1}, "x"});
  EXPECT_FALSE(bench.sent_to<Append>(3));
  bench.forget();
  bench.receive(2, 3, HeartbeatReply{});
  bench.tick();
  EXPECT_TRUE(bench.sent_to<Heartbeat>(3)) << "heartbeats continue";
  EXPECT_FALSE(bench.sent_to<OfferSnapshot>(3)) << "it may be dead";
  bench.receive(3, 3, HeartbeatReply{});
  EXPECT_EQ(bench.sent_to<OfferSnapshot>(3).value().last, at(3, 4));
  bench.receive(3, 3, Appended{{4}});
  EXPECT_EQ(bench.sent_to<Append>(3)->previous, at(3, 4));
}

// If the leader offered its newer snapshot while the answer to the first offer is in flight, the member would fetch one
// of them in vain.
TEST(Pitfall, P64_TheOfferDoesNotChangeWhenANewerSnapshotIsSaved) {
  OneCore bench = leader_with_snapshot_at_four();
  bench.give(Propose{{1}, "x"});
  bench.receive(2, 3, Appended{{5}});
  bench.give(SnapshotSaved{bench->log().meta_at({5})});
  bench.forget();
  bench.receive(3, 3, HeartbeatReply{});
  EXPECT_EQ(bench.sent_to<OfferSnapshot>(3).value().last, at(3, 4));
}

TEST(Snapshots, RoundsOfReadsMultiplyNeitherOffersNorEntries) {
  OneCore bench = leader_with_snapshot_at_four();
  bench.give(Propose{{1}, "x"});  // which member 2 does not acknowledge
  bench.forget();
  for (std::uint64_t read = 1; read <= 60; ++read) {
    bench.give(ReadBarrier{{read}});
    for (const std::uint64_t id : {2, 3}) bench.receive(id, 3, HeartbeatReply{.round = {read}});
    bench.pass(bench->config().heartbeat_interval / 60);
  }
  EXPECT_EQ(bench.answered<ReadReady>().size(), 60U);
  EXPECT_EQ(bench.sent<OfferSnapshot>().size(), 2U);
  EXPECT_EQ(bench.sent<Append>().size(), 2U);
}

TEST(Pitfall, P64_EntriesAfterASnapshotThatIsBeingInstalledAreKept) {
  OneCore bench = leader_with_snapshot_at_four();
  bench.give(Propose{{1}, "x"});
  bench.receive(2, 3, Appended{{5}});
  bench.give(SnapshotSaved{bench->log().meta_at({5})});
  EXPECT_EQ(bench->log().base().last.index, Index{4});
  bench.receive(3, 3, Appended{{4}});
  EXPECT_EQ(bench.sent_to<Append>(3)->entries.front().index(), Index{5});
}

// 1. Member 3 installs the snapshot up to 4, which takes long. Entries 5 to 7 are written in the meantime.
// 2. It has installed the snapshot, and gets 5 to 7. Before it has written them, the leader takes two more snapshots.
// 3. If the leader cut its log there, member 3 would need another snapshot, and this would repeat for ever.
TEST(Pitfall, P64_EntriesAreKeptUntilTheMemberHasThem) {
  OneCore bench = leader_with_snapshot_at_four();
  for (const std::uint64_t index : {5, 6, 7}) {
    bench.give(Propose{{index}, "x"});
    bench.receive(2, 3, Appended{{index}});
  }
  bench.receive(3, 3, Appended{{4}});
  bench.give(SnapshotSaved{bench->log().meta_at({6})});
  EXPECT_EQ(bench->log().base().last.index, Index{4});
  bench.receive(3, 3, Appended{{5}});
  bench.give(SnapshotSaved{bench->log().meta_at({7})});
  EXPECT_EQ(bench->log().base().last.index, Index{5}) << "entries that the member has are dropped";
  bench.forget();
  bench.receive(3, 3, AppendRejected{.rejected = {7}, .hint = at(3, 5)});  // a message was lost
  EXPECT_FALSE(bench.sent_to<OfferSnapshot>(3));
  const auto sent = bench.sent_to<Append>(3);
  ASSERT_TRUE(sent);
  EXPECT_EQ(sent->entries.front().index(), Index{6});
}

TEST(Snapshots, AMemberThatHasCaughtUpNeedsNoAdditionalEntries) {
  OneCore bench = leader_with_snapshot_at_four();
  bench.receive(3, 3, Appended{{4}});
  bench.give(Propose{{1}, "x"});
  bench.receive(2, 3, Appended{{5}});
  bench.give(SnapshotSaved{bench->log().meta_at({5})});
  EXPECT_EQ(bench->log().base().last.index, Index{5});
}

TEST(Pitfall, P64_TheKeptEntriesAreLimited) {
  Config config = cutting_all();
  config.log_bytes_max = 4 * record_header_size;
  OneCore bench({.log = {1, 2}, .hard_state = {.term = {2}, .vote = {}}, .config = config});
  bench.lead();  // 3^3
  bench.receive(2, 3, Appended{{3}});
  bench.give(SnapshotSaved{bench->log().meta_at({3})});
  bench.receive(3, 3, AppendRejected{.rejected = {2}, .hint = at(1, 1)});
  bench.give(Propose{{1}, "x"});
  bench.receive(2, 3, Appended{{4}});
  bench.give(SnapshotSaved{bench->log().meta_at({4})});
  EXPECT_EQ(bench->log().base().last.index, Index{4}) << "the entry is larger than a quarter of the limit";
  bench.forget();
  bench.receive(3, 3, Appended{{3}});
  EXPECT_FALSE(bench.sent_to<Append>(3));
  bench.receive(3, 3, HeartbeatReply{});
  EXPECT_EQ(bench.sent_to<OfferSnapshot>(3).value().last, at(3, 4)) << "the newer snapshot is offered";
}

TEST(WeakPoint, W63_ALeaderWithoutASnapshotOffersNone) {
  OneCore bench({.log = {1, 2, 2}, .hard_state = {.term = {2}, .vote = {}}});
  bench.lead();
  bench.receive(3, 3, AppendRejected{.rejected = {3}, .hint = at(0, 0)});
  EXPECT_TRUE(bench.sent<OfferSnapshot>().empty());
  EXPECT_EQ(bench.sent_to<Append>(3)->previous, at(0, 0));
}

TEST(Snapshots, AMemberThatOnlyDroppedEntriesDoesNotWakeAQuiescedGroup) {
  Config config = cutting_all();
  config.quiesce_after = Duration::milliseconds(600);
  OneCore bench({.log = {1, 1}, .hard_state = {.term = {1}, .vote = {}}, .config = config});
  bench.append(2, 1, at(1, 2), {}, 2);
  bench.receive(2, 1, Heartbeat{.commit = {2}, .round = {}, .sent = {}, .may_quiesce = true});
  ASSERT_TRUE(bench->is_quiesced());
  bench.give(SnapshotSaved{bench->log().meta_at({2})});
  EXPECT_TRUE(bench->is_quiesced());
  EXPECT_EQ(bench->log().base().last.index, Index{2});
}

TEST(Snapshots, OnlyTheLeaderOffersSnapshots) {
  OneCore bench = follower();
  bench.stand();
  ASSERT_TRUE(bench.is_pre_candidate());
  bench.receive(3, 2, OfferSnapshot{at(2, 9)});
  EXPECT_TRUE(bench.is_follower());
  ASSERT_EQ(bench.fetched().size(), 1U);
  EXPECT_EQ(bench.fetched()[0].from, NodeId{3});
  bench.receive(2, 1, OfferSnapshot{at(1, 9)});
  EXPECT_EQ(bench.fetched().size(), 1U) << "P21: the leader of an earlier term is ignored";
  EXPECT_TRUE(bench.sent_to<StaleTerm>(2));
}

// Found by zraft-sim --seed 36: the leader's newest snapshot was from a term that this member did not know yet.
TEST(Pitfall, P69_NothingIsFetchedBeforeTheTermIsDurable) {
  OneCore bench({.log = {1}, .config = cutting_all(), .auto_write = false});
  bench.receive(2, 5, OfferSnapshot{at(5, 9)});
  EXPECT_TRUE(bench.fetched().empty()) << "the term is not durable yet";
  bench.auto_write(true);
  bench.receive(2, 5, OfferSnapshot{at(5, 9)});
  ASSERT_EQ(bench.fetched().size(), 1U);
  EXPECT_EQ(bench.fetched()[0].term, Term{5});
}

// --- the state of a member at its start ---

Recovered stored(std::vector<std::uint64_t> terms, SnapshotMeta base, SnapshotMeta snapshot, std::uint64_t term = 9) {
  Recovered out{.hard_state = {.term = {term}, .vote = {}}, .base = std::move(base), .entries = {},
                .snapshot = std::move(snapshot), .applied = {}};
  Index index = out.base.last.index;
  for (const std::uint64_t one : terms) out.entries.push_back(entry(one, (index = next(index)).value));
  return out;
}

Core started(Recovered recovered, Config config = cutting_all()) {
  config.group = bench_group;
  config.self = {1};
  config.check_laws = true;
  return Core(config, std::move(recovered), Instant{} + Duration::seconds(1));
}

TEST(Pitfall, P61_ACrashBeforeTheTruncationOfTheLogIsRepairedAtTheStart) {
  Core core = started(stored({2, 2, 3}, meta(at(1, 4)), meta(at(2, 6))));
  EXPECT_EQ(core.log().base().last, at(2, 6));
  EXPECT_EQ(core.log().last(), at(3, 7));
  EXPECT_EQ(core.commit(), Index{6});
  EXPECT_EQ(core.take_output().write->base->last, at(2, 6));
}

TEST(Pitfall, P61_ACrashBetweenTheInstallationAndTheLogIsRepairedAtTheStart) {
  for (const std::vector<std::uint64_t>& terms : {std::vector<std::uint64_t>{}, {2}, {2, 2}, {2, 2, 2, 2}}) {
    Core core = started(stored(terms, meta(at(1, 4)), meta(at(3, 7))));
    EXPECT_EQ(core.log().last(), at(3, 7)) << terms.size() << " entries";
    EXPECT_LT(core.durable(), Index{7}) << "the log does not name the snapshot yet";
    const Output output = core.take_output();
    EXPECT_EQ(output.write->base->last, at(3, 7));
    EXPECT_EQ(output.write->truncate_from.has_value(), terms.size() >= 3) << "an entry of another term at 7";
    core.step(Instant{} + Duration::seconds(1), Written{output.write->id});
    EXPECT_EQ(core.durable(), Index{7});
  }
}

TEST(Pitfall, P69_InconsistentFilesAreRefused) {
  EXPECT_TRUE(check(stored({2, 2}, meta(at(1, 4)), meta(at(2, 5)))).has_value());
  const auto refused = [](const Recovered& recovered) {
    const Result<> checked = check(recovered);
    return checked ? "" : checked.error().text;
  };
  EXPECT_NE(refused(stored({2}, meta(at(1, 4)), {})).find("begins after index 4"), Bytes::npos);
  EXPECT_NE(refused(stored({2}, meta(at(1, 4)), meta(at(1, 3)))).find("ends at 3"), Bytes::npos);
  EXPECT_NE(refused(stored({}, {}, meta(at(3, 3)), 2)).find("term 3"), Bytes::npos);
  Recovered ahead = stored({2}, meta(at(1, 4)), meta(at(1, 4)));
  ahead.applied = {6};
  EXPECT_NE(refused(ahead).find("ends at 5"), Bytes::npos);
}

TEST(Pitfall, P69_AStateMachineMayHaveAppliedEntriesAfterACoveredGap) {
  Recovered recovered = stored({2, 2, 2}, meta(at(1, 4)), meta(at(2, 5)));
  recovered.later.assign(recovered.entries.begin() + 1, recovered.entries.end());
  recovered.entries.clear();
  recovered.applied = {7};
  ASSERT_TRUE(check(recovered).has_value());
  EXPECT_EQ(started(recovered).applied(), Index{7});
  recovered.applied = {8};
  EXPECT_FALSE(check(recovered).has_value());
}

TEST(Pitfall, P66_AStateMachineOnDiskDoesNotGetItsEntriesAgain) {
  Recovered recovered = stored({2, 2, 2}, meta(at(1, 4)), meta(at(1, 4)));
  recovered.applied = {6};
  Core core = started(std::move(recovered));
  EXPECT_EQ(core.applied(), Index{6});
  EXPECT_EQ(core.commit(), Index{6}) << "applied entries are committed";
  EXPECT_TRUE(core.take_output().apply.empty());
}

// The disk has lost its newest writes, among them the one that made entries 2 to 7 unnecessary. These are gone.
TEST(Snapshots, BridgeAGapInALogThatLostItsNewestWrites) {
  const auto start = [](std::uint64_t term_of_later, std::uint64_t snapshot) {
    Recovered recovered{.hard_state = {.term = {3}, .vote = {}, .is_incomplete = true},
                        .base = meta(at(1, 1)),
                        .snapshot = meta(at(2, snapshot)),
                        .is_restarted = true};
    for (std::uint64_t index = 8; index <= 12; ++index) recovered.later.push_back(entry(term_of_later, index));
    EXPECT_EQ(recovered.snapshot_min(), Index{7});
    return Core({.group = bench_group, .self = {1}}, std::move(recovered), Instant{1});
  };
  for (const std::uint64_t snapshot : {7U, 9U}) {
    Core core = start(2, snapshot);
    EXPECT_EQ(core.log().base().last, at(2, snapshot));
    EXPECT_EQ(core.log().last(), at(2, 12)) << "the entries after the snapshot are kept";
    const auto write = core.take_output().write;
    ASSERT_TRUE(write && write->base);
    EXPECT_EQ(write->base->last, at(2, snapshot));
    EXPECT_FALSE(write->truncate_from);
    EXPECT_EQ(core.durable(), Index{1}) << "until the new base is on disk";
    core.step({2}, Written{write->id});
    EXPECT_EQ(core.durable(), Index{12});
  }
  for (const std::uint64_t snapshot : {7U, 9U}) {  // the snapshot of another member had replaced these entries
    Core core = start(1, snapshot);
    EXPECT_EQ(core.log().last(), at(2, snapshot));
    const auto write = core.take_output().write;
    ASSERT_TRUE(write && write->base);
    EXPECT_EQ(write->truncate_from, Index{8});
  }
}

TEST(Snapshots, TheMembershipOfAnInstalledSnapshotIsReported) {
  Core core({.group = bench_group, .self = {1}}, {.hard_state = {.term = {2}, .vote = {}}}, Instant{});
  (void)core.take_output();
  core.step(Instant{}, SnapshotInstalled{meta(at(2, 9))});
  EXPECT_TRUE(core.take_output().membership_changed);
}

TEST(Snapshots, OneThatIsNotNewerOrFreesNothingWritesNothing) {
  OneCore bench;
  bench.append(2, 2, at(1, 1), {entry(2, 2)}, 2);
  bench.forget();
  bench.give(SnapshotSaved{meta(at(2, 2))});
  bench.give(SnapshotSaved{meta(at(2, 2))});
  EXPECT_EQ(bench.story(), std::vector<Bytes>{"1 has saved a snapshot up to 2^2"});
  EXPECT_TRUE(bench.writes().empty());
}

TEST(Snapshots, AnInstalledOneVoidsTheEntriesOfTheSameTurn) {
  OneCore bench;
  bench.give_all({Receive{{{2}, {1}, {2}, Append{at(1, 1), {}, {entry(2, 2)}}}}, SnapshotInstalled{meta(at(2, 5))}});
  EXPECT_TRUE(bench.writes().at(0).entries.empty());
}

TEST(Snapshots, OneThatIsInstalledWithoutALeaderIsAcknowledgedToNobody) {
  OneCore bench({.hard_state = {{2}, {}}});
  bench.give(SnapshotInstalled{meta(at(2, 5))});
  EXPECT_TRUE(bench.everything_sent().empty());
}

TEST(Snapshots, AMachineThatHasInstalledOneDoesNotHang) {
  OneCore bench;
  bench.auto_apply(false);
  bench.append(2, 2, at(1, 1), {entry(2, 2), entry(2, 3)}, 3);
  bench.pass(ms(600));
  bench.give(SnapshotInstalled{meta(at(2, 2))});
  bench.give(Tick{});
  EXPECT_TRUE(bench.is_pre_candidate());
}

TEST(Snapshots, OneThatCoversAllEntriesAfterAGapTruncatesNothing) {
  Core core({.group = bench_group, .self = {1}},
            {.hard_state = {{2}, {}}, .snapshot = meta(at(2, 5)), .later = {entry(2, 4), entry(2, 5)}}, Instant{});
  EXPECT_FALSE(core.take_output().write.value().truncate_from);
}

TEST(Snapshots, AWriteHasNoEntriesThatItsBaseCovers) {
  OneCore bench({.config = {.log_bytes_retained = 0}});
  const Append append{at(1, 1), {}, {entry(2, 2), entry(2, 3), entry(2, 4)}};
  const SnapshotMeta meta{.last = at(2, 3), .membership = voters_up_to(3), .membership_index = {1}, .time = {}};
  bench.give_all({Receive{{{2}, {1}, {2}, append}}, SnapshotInstalled{meta}});
  const Write& write = bench.writes().back();
  EXPECT_EQ(write.base, meta);
  ASSERT_EQ(write.entries.size(), 1U);
  EXPECT_EQ(write.entries[0].position(), at(2, 4));
  EXPECT_EQ(bench->durable(), Index{4});
}

}  // namespace
}  // namespace zraft::raft
