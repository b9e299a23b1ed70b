// SPDX-License-Identifier: Apache-2.0
//
// The exact value of each timeout and limit of the core. Each test runs twice, just before its boundary and on it.
// The election timeout is 300 ms, and the heartbeat interval 60 ms.
#include <gtest/gtest.h>

#include "test/raft/one_core.h"

namespace zraft::raft {
namespace {

void expect_from(Duration boundary, const auto& holds_after) {
  EXPECT_FALSE(holds_after(boundary - Duration::nanoseconds(1)));
  EXPECT_TRUE(holds_after(boundary));
}

void expect_up_to(std::uint64_t limit, const auto& holds_with) {
  EXPECT_TRUE(holds_with(limit));
  EXPECT_FALSE(holds_with(limit + 1));
}

void tick_after(OneCore& bench, Duration wait) {
  bench.pass(wait);
  bench.give(Tick{});
}

// Lets both followers answer a heartbeat, and report that they have applied all committed entries.
void hear_both(OneCore& bench) {
  for (const std::uint64_t id : {2U, 3U}) {
    bench.receive(id, bench->term().value, HeartbeatReply{.applied = bench->commit()});
  }
}

void lead_for(OneCore& bench, Duration wait) {
  bench.pass(wait);
  hear_both(bench);
  bench.give(Tick{});
}

void commit_one(OneCore& bench) {
  bench.give(Propose{{1}, "x"});
  for (const std::uint64_t id : {2U, 3U}) bench.receive(id, bench->term().value, Appended{last(bench)});
}

bool is_handing_over(const OneCore& bench) { return std::get<Leader>(bench->role()).handover.has_value(); }

// The payload of an entry that brings the log to this size.
Bytes filling(const OneCore& bench, std::size_t log_bytes) {
  return Bytes(log_bytes - bench->log().bytes() - record_header_size, 'x');
}

// --- followers and candidates ---

TEST(Boundary, OfAPromiseFromBeforeTheStart) {
  expect_from(ms(5'000), [](Duration wait) {
    OneCore bench({.config = {.promised_until = OneCore().now() + ms(5'000)}});
    tick_after(bench, wait);
    return bench.is_pre_candidate();
  });
}

TEST(Boundary, OfTheSilenceBeforePriorityZeroCampaigns) {
  expect_from(ms(3'000), [](Duration wait) {
    Membership membership = voters_up_to(3);
    membership.members[0].priority = 0;
    OneCore bench({.membership = membership, .is_restarted = true});
    tick_after(bench, wait);
    return bench.is_pre_candidate();
  });
}

TEST(Boundary, OfTheTimeForWhichAHangingMachineLetsOthersCampaign) {
  const auto campaigns = [](Duration wait) {
    OneCore bench;
    bench.auto_apply(false);
    bench.append(2, 2, at(1, 1), {entry(2, 2)}, 2);
    tick_after(bench, wait);
    return bench.is_pre_candidate();
  };
  expect_from(ms(600), std::not_fn(campaigns));
  expect_from(ms(1'200), campaigns);
}

TEST(Boundary, OfAStalledDiskAtAFollower) {
  expect_from(ms(300), [](Duration wait) {
    OneCore bench({.auto_write = false});
    bench.append(2, 2, at(1, 1), {entry(2, 2)});
    bench.pass(wait);
    bench.receive(2, 2, TimeoutNow{});
    return !bench.is_candidate();
  });
}

TEST(Boundary, OfTheSearchOfAJoiningMemberForItsLeader) {
  expect_from(ms(3'000), [](Duration wait) {
    OneCore bench({.membership = membership_of({{{2}, "b"}, {{3}, "c"}}), .is_restarted = true});
    tick_after(bench, wait);
    return bench.sent<RequestPreVote>().empty();
  });
}

TEST(Boundary, OfTheSilenceAfterANoticeOfRemoval) {
  expect_from(ms(3'000), [](Duration wait) {
    OneCore bench({.is_restarted = true});
    bench.receive(2, 1, Removed{{1}});
    tick_after(bench, wait);
    return bench->is_removed();
  });
}

TEST(Boundary, OfAStepOfTheTerm) {
  expect_up_to(std::uint64_t{1} << 32, [](std::uint64_t step) {
    OneCore bench;
    bench.receive(2, 1 + step, StaleTerm{});
    return bench->term().value == 1 + step;
  });
}

TEST(Boundary, OfThePauseBetweenReportsOfInvalidMessages) {
  expect_from(ms(300), [](Duration wait) {
    OneCore bench;
    bench.receive(2, UINT64_MAX, StaleTerm{});
    bench.forget();
    bench.pass(wait);
    bench.receive(2, UINT64_MAX, StaleTerm{});
    return bench.story() == std::vector<Bytes>{"1 ignores a message of 2: its term is impossibly high"};
  });
}

TEST(Boundary, OfALogThatHasRoomForALeader) {
  expect_up_to(1'500, [](std::size_t bytes) {
    OneCore bench({.config = {.log_bytes_max = 1'600}});
    bench.append(2, 2, at(1, 1), {entry(2, 2, filling(bench, bytes))});
    bench.receive(2, 2, Heartbeat{});
    return !bench.sent_to<HeartbeatReply>(2).value().is_full;
  });
}

TEST(Boundary, OfALogThatTakesEntriesOfItsLeader) {
  expect_up_to(1'500, [](std::size_t bytes) {
    OneCore bench({.config = {.uncommitted_bytes_max = 500, .log_bytes_max = 1'000}});
    bench.append(2, 2, at(1, 1), {entry(2, 2, filling(bench, bytes))});
    bench.append(2, 2, at(2, 2), {entry(2, 3)});
    return last(bench) == Index{3};
  });
}

// --- leaders ---

TEST(Boundary, OfALeadersLog) {
  expect_up_to(1'000, [](std::size_t bytes) {
    OneCore bench = leading({.config = {.log_bytes_max = 1'000}});
    bench.give(Propose{{1}, filling(bench, bytes)});
    return bench.answered<Accepted>().size() == 1;
  });
}

TEST(Boundary, OfACommandThatAnotherMemberHasAdmitted) {
  expect_up_to(record_payload_max, [](std::size_t bytes) {
    OneCore bench = leading();
    bench.give(Propose{.id = {1}, .data = Bytes(bytes, 'x'), .is_admitted = true});
    return bench.answered<Accepted>().size() == 1;
  });
}

TEST(Boundary, OfTheEntriesInOneMessage) {
  expect_up_to(500, [](std::size_t bytes) {
    OneCore bench = leading({.config = {.replication = {.append_bytes_max = 500}}});
    bench.give_all({Propose{{1}, ""}, Propose{{2}, Bytes(bytes - (2 * record_header_size), 'x')}});
    return bench.sent_to<Append>(2).value().entries.size() == 2;
  });
}

TEST(Boundary, OfThePauseBeforeAnUnansweredAppendIsRepeated) {
  expect_from(ms(30), [](Duration wait) {
    OneCore bench = leading();
    bench.give(Propose{{1}, "x"});
    hear_both(bench);
    bench.forget();
    bench.pass(wait);
    hear_both(bench);
    return bench.sent_to<Append>(2).has_value();
  });
}

TEST(Boundary, OfTheSilenceOfAQuorum) {
  expect_from(ms(300), [](Duration wait) {
    OneCore bench = leading();
    tick_after(bench, wait);
    return bench.is_follower();
  });
}

TEST(Boundary, OfTheSilenceOfTheVotersThatAChangeKeeps) {
  expect_from(ms(300), [](Duration wait) {
    OneCore bench = leading();
    bench.pass(wait);
    bench.give(Reconfigure{.id = {1}, .expected = {1}, .wanted = voters_up_to(2)});
    return bench.answered<Refused>().size() == 1;
  });
}

TEST(Boundary, OfAStalledDiskAtALeader) {
  expect_from(ms(600), [](Duration wait) {
    OneCore bench = leading();
    bench.auto_write(false);
    bench.give(Propose{{1}, "x"});
    lead_for(bench, wait);
    return bench.is_follower();
  });
}

TEST(Boundary, OfTheLagOfALeaderWhoseFollowersCommitWithoutItsDisk) {
  expect_from(ms(150), [](Duration lag) {
    OneCore bench = leading();
    bench.auto_write(false);
    commit_one(bench);
    lead_for(bench, ms(200));
    lead_for(bench, lag);
    return is_handing_over(bench);
  });
}

TEST(Boundary, OfTheCommitIndexThatShowsOtherDisksToWork) {
  expect_up_to(0, [](std::uint64_t committed) {
    OneCore bench = leading();
    bench.auto_apply(false);
    commit_one(bench);
    bench.auto_write(false);
    if (committed == 1) commit_one(bench);
    bench.give(Propose{{1}, "x"});
    lead_for(bench, ms(200));
    lead_for(bench, ms(200));
    return !is_handing_over(bench);
  });
}

TEST(Boundary, OfTheLagAfterWhichPriorityZeroIsASuccessor) {
  expect_from(ms(1'200), [](Duration lag) {
    Membership membership = voters_up_to(3);
    membership.members[1].priority = membership.members[2].priority = 0;
    OneCore bench = leading({.membership = membership});
    bench.auto_apply(false);
    commit_one(bench);
    lead_for(bench, {});
    bench.pass(lag);
    hear_both(bench);
    return bench->successor().has_value();
  });
}

TEST(Boundary, OfTheTimeForWhichALeadersLogIsFull) {
  const auto gives_way = [](Duration wait, bool accepts_meanwhile = false) {
    OneCore bench = leading({.config = {.log_bytes_max = 1'000}});
    lead_for(bench, ms(2'000));
    bench.give(Propose{{1}, Bytes(1'000, 'x')});
    if (accepts_meanwhile) commit_one(bench);
    lead_for(bench, wait);
    return is_handing_over(bench);
  };
  expect_from(ms(1'200), gives_way);
  EXPECT_FALSE(gives_way(ms(1'200), /*accepts_meanwhile=*/true));
}

TEST(Boundary, OfTheEntriesThatAreKeptForAMemberWithASnapshot) {
  const auto is_kept = [](std::size_t entry_bytes, Duration silence) {
    OneCore bench({.config = {.log_bytes_max = 4'000, .log_bytes_retained = 0}});
    const auto commit_and_save = [&bench] {
      bench.receive(2, 2, Appended{last(bench)});
      bench.give(SnapshotSaved{bench->log().meta_at(last(bench))});
    };
    bench.lead();
    commit_and_save();
    EXPECT_TRUE(bench.sent_to<OfferSnapshot>(3));
    bench.give(Propose{{1}, filling(bench, entry_bytes)});
    bench.pass(silence);
    commit_and_save();
    return bench->log().bytes() == entry_bytes;
  };
  expect_up_to(1'000, [&](std::size_t bytes) { return is_kept(bytes, {}); });
  expect_from(ms(3'000), [&](Duration silence) { return !is_kept(100, silence); });
}

// --- parts of the core ---

TEST(Boundary, OfASlowRoundOfAStateMachine) {
  expect_from(ms(600), [](Duration round) {
    Pace pace;
    pace.note({1}, {2}, Instant{}, ms(300));
    pace.note({2}, {2}, Instant{} + round, ms(300));
    EXPECT_EQ(pace.lag(Instant{} + ms(5'000)), Duration{}) << "it has nothing left to apply";
    return pace.was_slow();
  });
}

TEST(Boundary, OfANote) {
  expect_up_to(note_bytes_max, [](std::size_t bytes) {
    Membership membership = voters_up_to(1);
    membership.notes[{1}] = Bytes(bytes, 'x');
    return membership.valid().has_value();
  });
}

}  // namespace
}  // namespace zraft::raft
