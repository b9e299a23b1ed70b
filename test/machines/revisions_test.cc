// SPDX-License-Identifier: Apache-2.0
//
// The store with a history, compared with a model that keeps every state: random writes, reads at random revisions,
// compactions, and snapshots whose restored members agree with the others in every answer and digest.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <span>
#include <thread>

#include "test/machines/member.h"
#include "zraft/base/random.h"
#include "zraft/base/versions.h"
#include "zraft/kv/revisions.h"
#include "zraft/machines/store/quota.h"
#include "zraft/node/large_state.h"
#include "zraft/raft/record.h"

namespace zraft::machines {
namespace {

using test::all;
using test::files_of;
using test::Member;
using test::put;
using test::why;

using State = std::map<Bytes, MvccKeyValue>;

State state_at(const Member& member, Revision revision) {
  State state;
  for (MvccKeyValue& item : member.read({.keys = all, .revision = revision}).items) {
    Bytes key = item.key;
    state.emplace(std::move(key), std::move(item));
  }
  return state;
}

void run_against_a_model(std::uint64_t seed) {
  SCOPED_TRACE("seed " + std::to_string(seed));
  Random random(seed);
  Member member;
  Member restored;
  State model;
  std::map<Revision, State> states;
  const auto draw = [&random](std::size_t n) { return static_cast<std::size_t>(random.below(n)); };
  if (draw(2) == 0) {
    member.apply(kv::Command(Put{"key1", "before the history"}));
    model["key1"] = {
        .key = "key1", .value = "before the history", .create_revision = 101, .mod_revision = 101, .writes = 1};
  }
  member.apply(RevisionCommand(KeepHistory{}));
  const std::size_t keys = draw(2) == 0 ? 3 : 100;
  for (int step = 0; step < 400; ++step) {
    const Bytes key = "key" + std::to_string(draw(keys));
    const auto now = kv::revision_of_number(member.index + 1);
    if (draw(4) == 0) {
      const DeleteOperation erase{.keys = {.key = key}};
      const auto result = std::get<DeleteResult>(member.run({.then = {{erase}}}).results.at(0).what);
      ASSERT_EQ(result.deleted, model.erase(key));
    } else {
      const Bytes value(draw(40), 'a');
      // A put in a transaction and a plain put must have the same effect on revisions.
      if (draw(2) == 0) {
        member.run(put(key, value));
      } else {
        member.apply(kv::Command(Put{key, value}));
      }
      MvccKeyValue& stored = model[key];
      stored = {.key = key,
                .value = value,
                .create_revision = stored.writes == 0 ? now : stored.create_revision,
                .mod_revision = now,
                .writes = stored.writes + 1};
    }
    const auto overview = std::get<Overview>(member.ask(ReadOverview{}));
    states[overview.revision] = model;
    if (draw(100) == 0) {
      const Revision to = random.between(overview.compacted.value + 1, overview.revision.value);
      EXPECT_TRUE(std::holds_alternative<kv::Applied>(member.apply(RevisionCommand(Compact{to}))));
      EXPECT_EQ(why(member.apply(RevisionCommand(Compact{to}))), Refusal::Why::compacted);
    }
    if (draw(10) == 0) {
      const Revision lowest = std::get<Overview>(member.ask(ReadOverview{})).compacted;
      auto at = states.lower_bound(lowest);
      std::advance(at, static_cast<std::ptrdiff_t>(draw(static_cast<std::size_t>(std::distance(at, states.end())))));
      ASSERT_EQ(state_at(member, at->first), at->second) << "at revision " << at->first.value;
      ASSERT_EQ(member.read({.keys = all, .revision = at->first, .only_count = true}).count, std::ssize(at->second));
    }
    if (draw(80) == 0) {
      const auto files = files_of(member.machine);
      ASSERT_TRUE(test::restore(restored.machine, files).has_value());
      EXPECT_EQ(files_of(restored.machine), files);
      EXPECT_EQ(restored.machine.state_digest(), member.machine.state_digest());
      restored.index = member.index;
      restored.time = member.time;
      const Revision lowest = std::get<Overview>(member.ask(ReadOverview{})).compacted;
      for (auto at = states.lower_bound(lowest); at != states.end(); ++at) {
        ASSERT_EQ(state_at(restored, at->first), at->second) << "restored, at revision " << at->first.value;
      }
      // No previous values at `lowest`.
      const ReadChanges later{.from = lowest + 1, .keys = all, .wants_previous = true};
      for (const ReadChanges& one : {later, ReadChanges{lowest, all}}) EXPECT_EQ(restored.ask(one), member.ask(one));
      // The member continues with the restored state.
      std::ignore = test::restore(member.machine, files);
    }
  }
}

TEST(Revisions, BehaveLikeAModelThatKeepsEveryState) {
  for (std::uint64_t seed = 0; seed < 15; ++seed) run_against_a_model(seed);
}

TEST(Revisions, ASnapshotIsWrittenOnAnotherThreadWhileTheStoreChanges) {
  Member member;
  member.apply(RevisionCommand(KeepHistory{}));
  for (int i = 0; i < 2'000; ++i) member.run(put("key" + std::to_string(i % 50), std::to_string(i)));
  const auto expected = files_of(member.machine);
  node::SnapshotTask task = member.machine.snapshot().value();
  zraft::test::MemorySnapshotWriter writer;
  std::thread thread([task = std::move(task), &writer]() mutable { EXPECT_TRUE(task(writer).has_value()); });
  for (int i = 0; i < 2'000; ++i) {
    member.run(put("key" + std::to_string(i % 50), "later"));
    if (i % 100 == 0) member.apply(RevisionCommand(Compact{kv::revision_of_number(member.index)}));
  }
  thread.join();
  EXPECT_EQ(writer.files, expected);
}

TEST(Revisions, OldOnesAreForgottenByAgeBeforeVersionSeven) {
  Member member;
  member.version = versions::v5;
  member.run(put("a", "1"));
  const auto first = kv::revision_of_number(member.index);
  member.run(put("a", "2"));
  member.run(put("b", "3"));
  for (int i = 0; i < 3; ++i) {
    member.time = member.time + history_age;
    member.apply(RevisionCommand(KeepHistory{}));
  }
  const auto overview = std::get<Overview>(member.ask(ReadOverview{}));
  EXPECT_EQ(overview.compacted, overview.revision);
  EXPECT_GT(overview.compacted, first);
  EXPECT_EQ(overview.changes, 1) << "a watch may begin with the newest change";
  EXPECT_EQ(state_at(member, 0).size(), 2U);
}

// --- operations ---

TEST(Revisions, ComparisonsSeeTheStateBeforeTheFirstOperation) {
  Member member;
  const Comparison is_new{.keys = {.key = "a"}, .of = Comparison::Of::create_revision, .number = 0};
  const Txn inner{.comparisons = {is_new}, .then = put("b", "inner").then, .otherwise = {}};
  const auto result = member.run({.comparisons = {is_new}, .then = {put("a", "1").then[0], {inner}}});
  EXPECT_TRUE(result.has_held);
  EXPECT_TRUE(std::get<TxnResult>(result.results.at(1).what).has_held);
  EXPECT_FALSE(member.run({.comparisons = {is_new}, .then = put("a", "2").then}).has_held);
  EXPECT_EQ(member.read({.keys = {.key = "a"}}).items.at(0).value, "1");
}

TEST(Revisions, ARefusedCommandChangesNothing) {
  Member member;
  const Txn writes{.then = {put("a", "1").then[0], put("b", "1", 77).then[0]}};
  EXPECT_EQ(why(member.apply(RevisionCommand(writes))), Refusal::Why::lease_not_found);
  const PutOperation keeps{.key = "c", .keeps_value = true};
  EXPECT_EQ(why(member.apply(RevisionCommand(Txn{.then = {put("a", "1").then[0], {keeps}}}))),
            Refusal::Why::key_not_found);
  EXPECT_EQ(why(member.apply(RevisionCommand(
                Txn{.then = {put("a", "1").then[0], {RangeOperation{.keys = all, .revision = 1'000'000}}}}))),
            Refusal::Why::future_revision);
  EXPECT_EQ(state_at(member, 0).size(), 0U);
}

TEST(Revisions, AnUnknownLeaseIsFoundBeforeAMissingKey) {
  Member member;
  const PutOperation put{.key = "a", .lease = 77, .keeps_value = true};
  EXPECT_EQ(why(member.apply(RevisionCommand(Txn{.then = {{put}}}))), Refusal::Why::lease_not_found);
}

TEST(Revisions, ALimitAppliesBeforeOrAfterSorting) {
  Member member;
  for (const char* key : {"c", "b", "a"}) member.run(put(key, ""));
  RangeOperation range{.keys = all, .limit = 1, .sorted_by = RangeOperation::SortedBy::create_revision};
  EXPECT_EQ(member.read(range).items.at(0).key, "c");
  range.has_limit_first = true;  // only the first keys, a and b, are sorted
  EXPECT_EQ(member.read(range).items.at(0).key, "b");
  EXPECT_TRUE(member.read(range).has_more);
}

TEST(Revisions, AFewOfManySortedKeysAreTheFirstOfAll) {
  Member member;
  member.apply(RevisionCommand(KeepHistory{}));
  Random random(1);
  for (int number = 0; number < 3'000; ++number)
    member.run(put(std::to_string(number), std::to_string(random.below(50))));
  for (const auto by : {RangeOperation::SortedBy::key, RangeOperation::SortedBy::value}) {
    const RangeResult whole = member.read({.keys = all, .sorted_by = by, .is_descending = true});
    for (const std::int64_t limit : {1, 70, 2'999, 3'000}) {
      const RangeResult first = member.read({.keys = all, .limit = limit, .sorted_by = by, .is_descending = true});
      EXPECT_TRUE(std::ranges::equal(first.items, std::span(whole.items).first(static_cast<std::size_t>(limit))));
      EXPECT_EQ(first.has_more, limit < 3'000);
    }
  }
}

TEST(Revisions, ThePreviousValueIsTheOneBeforeTheWholeTransaction) {
  Member member;
  member.run(put("a", "old"));
  const DeleteOperation erase{.keys = all};
  member.run({.then = {{erase}, put("a", "new").then[0], {erase}}});
  const auto found = std::get<Changes>(
      member.ask(ReadChanges{.from = kv::revision_of_number(member.index), .keys = all, .wants_previous = true}));
  ASSERT_EQ(found.changes.size(), 3U);
  EXPECT_EQ(found.changes[0].previous->value, "old");
  EXPECT_FALSE(found.changes[1].previous.has_value()) << "the key is new";
  EXPECT_EQ(found.changes[2].previous->value, "old");
}

TEST(Revisions, AResultThatIsTooLargeIsRefusedBeforeAnythingIsWritten) {
  Member member;
  const std::size_t value_bytes = std::size_t{1} << 20;
  for (int i = 0; i < 33; ++i) member.run(put("key" + std::to_string(i), Bytes(value_bytes, 'x')));
  const Txn reads{.then = {put("new", "1").then[0], {RangeOperation{.keys = all}}}};
  EXPECT_EQ(why(member.apply(RevisionCommand(reads))), Refusal::Why::result_too_large);
  EXPECT_EQ(member.read({.keys = {.key = "new"}, .only_count = true}).count, 0);
  // In pages, everything can be read.
  RangeOperation page{.keys = all, .page_bytes = 1U << 20};
  std::size_t count = 0;
  for (bool is_cut = true; is_cut;) {
    const RangeResult result = member.read(page);
    count += result.items.size();
    is_cut = result.is_cut;
    page.keys.key = result.items.back().key + '\0';
  }
  EXPECT_EQ(count, 33U);
}

// 40 small values, and after them 40 of a megabyte.
class LargeResults : public testing::Test {
 protected:
  LargeResults() {
    for (int i = 10; i < 50; ++i) member_.run(put("a" + std::to_string(i), "small"));
    first_large_ = kv::revision_of_number(member_.index) + 1;
    for (int i = 10; i < 50; ++i) member_.run(put("b" + std::to_string(i), Bytes(std::size_t{1} << 20, 'x')));
  }
  bool is_refused(std::vector<Operation> operations) {
    const RevisionOutcome outcome = member_.apply(RevisionCommand(Txn{.then = std::move(operations)}));
    return std::holds_alternative<Refusal>(outcome) && why(outcome) == Refusal::Why::result_too_large;
  }

  Member member_;
  Revision first_large_ = 0;
};

TEST_F(LargeResults, AreRefusedWhateverChoosesTheirKeys) {
  EXPECT_TRUE(is_refused({{RangeOperation{.keys = all, .limit = 40, .is_descending = true}}}));
  EXPECT_TRUE(is_refused({{RangeOperation{.keys = all, .limit = 40, .min_mod_revision = first_large_}}}));
  const DeleteOperation small_ones{.keys = {.key = "a", .end = "b"}};
  EXPECT_TRUE(is_refused({{small_ones}, {RangeOperation{.keys = all, .limit = 40}}}));
  std::vector<Operation> touches;
  for (int i = 10; i < 50; ++i) touches.push_back({PutOperation{.key = "b" + std::to_string(i), .keeps_value = true}});
  touches.push_back({RangeOperation{.keys = all, .min_mod_revision = kv::revision_of_number(member_.index) + 1}});
  EXPECT_TRUE(is_refused(touches));
}

TEST_F(LargeResults, MayTakeASixteenthOfTheDefaultQuotaSinceVersion12) {
  const auto large_ones = [](std::int64_t limit) {
    return Operation{RangeOperation{.keys = {.key = "b", .end = "c"}, .limit = limit}};
  };
  member_.apply(RevisionCommand(Configure{.default_quota = 160 << 20}));
  EXPECT_FALSE(is_refused({large_ones(9)}));
  EXPECT_TRUE(is_refused({large_ones(10)}));
  Member restored;
  restored.restore_from(member_);
  const Bytes query = encode(RevisionQuery(Txn{.then = {large_ones(10)}}));
  const RevisionAnswer frozen = *decode_revision_answer(restored.machine.large_state()->freeze(query)()->result);
  EXPECT_EQ(std::get<Refusal>(frozen).why, Refusal::Why::result_too_large);
  member_.version = versions::v11;
  EXPECT_FALSE(is_refused({large_ones(31)}));
}

TEST_F(LargeResults, DoNotCountWritesForRangesWithoutItemsSinceVersion12) {
  std::vector<Operation> operations(40, {RangeOperation{.keys = all, .only_count = true}});
  operations.push_back(put("new", Bytes(std::size_t{1} << 20, 'x')).then[0]);
  EXPECT_FALSE(is_refused(operations));
  member_.version = versions::v11;
  EXPECT_TRUE(is_refused(operations));
}

TEST(Revisions, TheKeysOfALeaseAreListedOnlyIfTheMemoryAllowsIt) {
  Member member;
  member.apply(RevisionCommand(GrantLease{.lease = 7, .seconds = 1'000}));
  for (int key = 0; key < 250; ++key) member.run(put(std::to_string(key) + Bytes(60'000, 'k'), "", 7));
  EXPECT_EQ(std::get<Leases>(member.ask(ReadLease{.lease = 7, .wants_keys = true})).keys.size(), 250U);
  member.apply(RevisionCommand(Configure{.default_quota = 64 << 20}));
  EXPECT_EQ(std::get<Refusal>(member.ask(ReadLease{.lease = 7, .wants_keys = true})).why,
            Refusal::Why::result_too_large);
}

TEST(Revisions, ANativeTransactionMayHaveAsManyOperationsAsTheMemoryAllows) {
  const Member member(Revisions::index, {.operations_max = 3});
  Transaction three = Transaction().if_value("a", "1").put("a", "2").remove("b");
  EXPECT_TRUE(member.machine.admit(encode(kv::Command(three))).has_value());
  EXPECT_EQ(member.machine.admit(encode(kv::Command(three.if_absent("c")))).error().code, Code::too_large);
}

TEST_F(LargeResults, DoNotIncludeWhatIsLeftOut) {
  EXPECT_EQ(member_.read({.keys = all, .without_values = true}).items.size(), 80U);
  EXPECT_EQ(member_.read({.keys = all, .max_mod_revision = first_large_}).items.size(), 41U);
  const RangeOperation oldest{.keys = all, .limit = 41, .sorted_by = RangeOperation::SortedBy::mod_revision};
  EXPECT_EQ(member_.read(oldest).items.back().key, "b10");
}

TEST_F(LargeResults, RangesWithALimitSeeTheWritesBeforeThemOnly) {
  const Operation first{RangeOperation{.keys = all, .limit = 1}};
  const Operation count{RangeOperation{.keys = all, .limit = 1, .only_count = true}};
  const TxnResult result = member_.run({.then = {count, first, put("a", "new").then[0], first}});
  EXPECT_EQ(std::get<RangeResult>(result.results.at(0).what).items.size(), 0U);
  EXPECT_EQ(std::get<RangeResult>(result.results.at(1).what).items.at(0).key, "a10");
  EXPECT_EQ(std::get<RangeResult>(result.results.at(1).what).count, 80);
  EXPECT_EQ(std::get<RangeResult>(result.results.at(3).what).items.at(0).key, "a");
}

// --- leases ---

TEST(Revisions, ALeaseEndsWithItsKeysUnlessItWasRenewedMeanwhile) {
  Member member;
  const auto granted = std::get<Granted>(member.apply(RevisionCommand(GrantLease{.lease = 7, .seconds = 60})));
  EXPECT_EQ(granted.seconds, 60);
  EXPECT_EQ(why(member.apply(RevisionCommand(GrantLease{.lease = 7, .seconds = 60}))), Refusal::Why::lease_exists);
  member.run(put("a", "1", 7));
  member.run(put("b", "1", 7));
  member.run(put("b", "2"));  // detaches the key from the lease
  const auto seen = std::get<Leases>(member.ask(ReadLease{.lease = 7, .wants_keys = true}));
  EXPECT_EQ(seen.keys, std::vector<Bytes>{"a"});
  const EndLeases end{.leases = {{.lease = 7, .renewed = seen.leases.at(0).renewed}}};

  EXPECT_EQ(std::get<Renewed>(member.apply(RevisionCommand(RenewLeases{{7, 8}}))).seconds,
            (std::vector<std::int64_t>{60, 0}));
  member.apply(RevisionCommand(end));
  EXPECT_EQ(state_at(member, 0).size(), 2U);

  const auto later = std::get<Leases>(member.ask(ReadLeases{.after = seen.leases.at(0).renewed}));
  member.apply(RevisionCommand(EndLeases{.leases = {{.lease = 7, .renewed = later.leases.at(0).renewed}}}));
  EXPECT_EQ(state_at(member, 0).size(), 1U);
  EXPECT_EQ(why(member.apply(RevisionCommand(RevokeLease{7}))), Refusal::Why::lease_not_found);
}

// A session has the id of its log entry, and a client can choose the same id for a lease.
TEST(Revisions, TheEndOfASessionLeavesTheLeaseWithItsNumber) {
  Member member;
  member.apply(RevisionCommand(GrantLease{.lease = 5, .seconds = 60}));
  member.run(put("a", "1", 5));
  std::ignore = member.machine.expire({++member.index}, {5});
  EXPECT_EQ(state_at(member, 0).size(), 1U);
}

// --- rights ---

TEST(KeyRange, KnowsWhatAllItsKeysBeginWith) {
  EXPECT_EQ((KeyRange{.key = "app"}).common_start(), "app");
  EXPECT_EQ((KeyRange{.key = "app", .end = "apq"}).common_start(), "app");
  EXPECT_EQ((KeyRange{.key = "app", .end = "apr"}).common_start(), "ap");
  EXPECT_EQ((KeyRange{.key = "app/a", .end = "app0"}).common_start(), "app/");
  EXPECT_EQ((KeyRange{.key = "a", .end = Bytes(no_end)}).common_start(), "");
  EXPECT_EQ(all.common_start(), "");
}

TEST(Revisions, EachLeaseIdOwnsItsOwnKeys) {
  Member member;
  const std::vector<std::int64_t> leases{-5, INT64_MAX - 4, 5, -1, INT64_MAX, INT64_MIN, INT64_MIN + 5};
  for (const std::int64_t lease : leases) {
    member.apply(GrantLease{.lease = lease, .seconds = 9});
    member.run(put(std::to_string(lease), "", lease));
  }
  std::size_t left = leases.size();
  for (const std::int64_t lease : leases) {
    const KeyRange key{.key = std::to_string(lease)};
    ASSERT_EQ(member.read({.keys = key}).count, 1) << lease;
    EXPECT_EQ(id_of_owner(member.read({.keys = key}).items.at(0).owner), lease);
    EXPECT_TRUE(member.run({.comparisons = {{.keys = key, .of = Comparison::Of::lease, .number = lease}}}).has_held);
    member.apply(RevokeLease{lease});
    EXPECT_EQ(member.machine.size(), --left) << lease;
  }
}

TEST(Revisions, ANegativeLeaseOfVersion5KeepsItsKeysAfterTheUpgrade) {
  Member member;
  member.version = 5;
  member.apply(GrantLease{.lease = -5, .seconds = 9});
  member.run(put("before", "", -5));
  EXPECT_EQ(member.read({.keys = all}).items.at(0).owner, static_cast<std::uint64_t>(-5)) << "as at older members";
  member.version = 10;
  member.run(put("after", "", -5));
  EXPECT_EQ(std::get<Leases>(member.ask(ReadLease{.lease = -5, .wants_keys = true})).keys.size(), 2U);
  member.apply(RevokeLease{-5});
  EXPECT_EQ(member.machine.size(), 0U);
}

TEST(Revisions, ARestoreCompactsAllThatTheFormerGroupCanHaveShown) {
  Member member;
  member.version = 5;
  const Revision before = member.run(put("kept", "1")).revision;
  member.index += raft::indexes_skipped_min;
  member.machine.begin_entry({.index = {member.index}, .version = 5, .begins_term = true});
  EXPECT_EQ(member.read({.keys = all}).revision, before) << "older members of the group do not know the rule";
  member.machine.begin_entry({.index = {++member.index}, .version = 10});
  const auto restored = kv::revision_of_number(member.index);
  EXPECT_EQ(std::get<Refusal>(member.ask(ReadChanges{.from = before + 9, .keys = all})),
            (Refusal{.why = Refusal::Why::compacted, .revision = restored}));
  const ReadChanges of_a_watch{.from = before, .keys = all, .passed = 0, .among = {all}, .wants_compacted = true};
  EXPECT_EQ(std::get<Refusal>(member.ask(of_a_watch)).revision, restored);
  EXPECT_EQ(member.read({.keys = all}).revision, restored);
  member.run(put("later", "1"));
  EXPECT_EQ(std::get<Changes>(member.ask(ReadChanges{.from = restored + 1, .keys = all})).changes.size(), 1U);
  EXPECT_EQ(state_at(member, restored).size(), 1U);
}

TEST(Revisions, TheTimeOfALeaseStartsWithItsRenewalOrANewLeader) {
  Member member;
  const auto start = [&member] { return std::get<LeaseStart>(member.ask(ReadLeaseStart{7})).time.ns; };
  member.apply(GrantLease{.lease = 7, .seconds = 9});
  const std::int64_t granted = member.time.ns;
  member.run(put("a", ""));
  EXPECT_EQ(start(), granted);
  member.machine.begin_entry({.index = {++member.index}, .time = {member.time.ns}, .begins_term = true, .term = {2}});
  EXPECT_EQ(start(), member.time.ns);
  member.apply(RenewLeases{{7}});
  EXPECT_EQ(start(), member.time.ns);
  EXPECT_EQ(std::get<Refusal>(member.ask(ReadLeaseStart{8})).why, Refusal::Why::lease_not_found);
}

// A leader appends an empty entry to repair a member that has lost entries. Here it takes three seconds to commit.
TEST(Revisions, AnEmptyEntryOfTheSameLeaderLeavesTheTimeOfLeasesAlone) {
  Member member;
  const auto at = [](std::int64_t seconds) { return ClusterTime{Duration::seconds(seconds).ns}; };
  const auto begin_empty_entry = [&](std::int64_t seconds) {
    member.machine.begin_entry({.index = {++member.index}, .time = at(seconds), .begins_term = true, .term = {2}});
  };
  member.apply(GrantLease{.lease = 7, .seconds = 9});
  begin_empty_entry(100);
  kv::Store& store = *member.machine.large_state()->store();
  store.on_answered(member.index + 1, at(101));
  EXPECT_EQ(std::get<Renewed>(member.ask(RenewLeases{{7}})).seconds.at(0), 9);
  store.on_answered(member.index + 1, at(105));
  begin_empty_entry(102);
  EXPECT_EQ(std::get<LeaseStart>(member.ask(ReadLeaseStart{7})).time, at(101));
  EXPECT_TRUE(store.ends_of_leases(at(109), at(100)).empty());
  EXPECT_EQ(store.ends_of_leases(at(110), at(100)).size(), 1U);
}

}  // namespace
}  // namespace zraft::machines
