// SPDX-License-Identifier: Apache-2.0
//
// The quota of a store, and each kind of retention.
#include "zraft/machines/store/quota.h"

#include <gtest/gtest.h>

#include <string>

#include "test/machines/member.h"
#include "zraft/base/random.h"
#include "zraft/base/versions.h"
#include "zraft/machines/files/store_snapshot.h"

namespace zraft::machines::test {
namespace {

using By = Retention::By;

constexpr std::uint64_t quota = 100'000;

class StoreWithQuota : public testing::Test {
 protected:
  StoreWithQuota() { configure({.chosen_quota = quota}); }

  void configure(const Configure& wanted) {
    ASSERT_TRUE(std::holds_alternative<kv::Applied>(member_.apply(RevisionCommand(wanted))));
  }
  bool puts(const Bytes& key, std::size_t size = 1'000) {
    return std::holds_alternative<TxnResult>(member_.apply(RevisionCommand(put(key, Bytes(size, 'v')))));
  }
  // Returns the number of keys that fit.
  int fill(std::size_t size = 1'000) {
    int keys = 0;
    while (keys < 1'000 && puts("key" + std::to_string(keys), size)) ++keys;
    return keys;
  }
  void wait(Duration time) {
    member_.time = member_.time + time;
    member_.apply(RevisionCommand(RenewLeases{}));
  }
  RevisionAnswer changes_for_a_watch(Revision from) {
    return member_.ask(ReadChanges{
        .from = from, .keys = all, .wants_previous = true, .passed = 0, .among = {all}, .wants_compacted = true});
  }
  [[nodiscard]] kv::StoreUsage usage() { return member_.machine.large_state()->store()->usage(); }

  Member member_{Revisions::counted};
};

TEST_F(StoreWithQuota, RefusesWhatAddsDataUntilKeysAreDeleted) {
  const int keys = fill();
  EXPECT_EQ(keys, 89);
  for (int small = 0; small < 10; ++small) puts("small" + std::to_string(small), 0);
  const StoreStatus full = member_.status();
  EXPECT_LE(full.data_bytes, quota);
  EXPECT_EQ(why(member_.apply(RevisionCommand(put("key0", Bytes(2'000, 'v'))))), Refusal::Why::no_space);
  EXPECT_EQ(why(member_.apply(RevisionCommand(GrantLease{.lease = 1}))), Refusal::Why::no_space);
  for (const kv::Command& command : {kv::Command(Put{"new", Bytes(500, 'v')}),
                                     kv::Command(Transaction().remove("absent").put("new", Bytes(500, 'v')))}) {
    EXPECT_EQ(std::get<Refused>(member_.apply(command)).error.code, Code::no_space);
  }
  EXPECT_EQ(member_.status().revision, full.revision);
  EXPECT_TRUE(puts("key0")) << "a value of the same size adds nothing";
  member_.run(erase({.key = "key1"}));
  EXPECT_TRUE(puts("new", 900));
}

TEST_F(StoreWithQuota, TheChoiceOfAnOperatorMayTakeTwiceTheDefault) {
  configure({.default_quota = quota / 4});
  EXPECT_EQ(fill(256), 133);
  configure({.default_quota = quota / 2});
  EXPECT_EQ(fill(256), 267);
  configure({.chosen_quota = 0});
  EXPECT_EQ(member_.status().settings.quota(), quota / 2);
  EXPECT_TRUE(puts("key0", 10)) << "a store above its quota may shrink";
  EXPECT_FALSE(puts("new", 0));
}

TEST_F(StoreWithQuota, KeepsItsHistoryUntilItOutgrowsItsShare) {
  for (int i = 0; i < 10; ++i) puts("a");
  for (int day = 0; day < 3; ++day) wait(Duration::seconds(86'400));
  EXPECT_EQ(member_.status().compacted, -1);
  EXPECT_FALSE(usage().upkeep_at);
  for (int i = 0; i < 100; ++i) {
    puts("a");
    EXPECT_LE(member_.status().history_bytes, quota / 4 + 1'200);
  }
  EXPECT_GE(member_.status().history_bytes, quota / 4 - 1'200);
  EXPECT_GT(member_.status().compacted, 70);
}

TEST_F(StoreWithQuota, ACompactionSparesTheNewestChangesForWatches) {
  member_.version = versions::v10;
  configure({.retention = Retention{.by = By::off}});
  for (int i = 0; i < 700; ++i) ASSERT_TRUE(puts("a", 1));
  const Revision last = member_.status().revision;
  const Revision spared = last + 1 - static_cast<std::int64_t>(quota / 4 / (change_bytes + 2));
  const RevisionAnswer before = changes_for_a_watch(spared);
  member_.apply(RevisionCommand(Compact{last}));
  EXPECT_EQ(changes_for_a_watch(spared), before);
  EXPECT_FALSE(usage().upkeep_at);
  EXPECT_EQ(std::get<Overview>(member_.ask(ReadOverview{})).changes, 1);

  const RevisionAnswer compacted = Refusal{.why = Refusal::Why::compacted, .revision = last};
  EXPECT_EQ(changes_for_a_watch(spared - 1), compacted);
  EXPECT_EQ(member_.ask(ReadChanges{.from = last - 1, .keys = all}), compacted);
  ASSERT_TRUE(test::restore(member_.machine, test::files_of(member_.machine)).has_value());
  EXPECT_EQ(changes_for_a_watch(last - 1), compacted) << "a snapshot has no compacted changes";
}

TEST_F(StoreWithQuota, AWatchGetsNothingOfARevisionThatIsPartlyFreed) {
  member_.version = versions::v10;
  fill();
  const Revision deleted = member_.run(erase(all)).revision;
  puts("a");
  member_.apply(RevisionCommand(Compact{deleted + 1}));
  EXPECT_EQ(std::get<Refusal>(changes_for_a_watch(deleted)).why, Refusal::Why::compacted);
}

TEST_F(StoreWithQuota, KeepsALargeDeletionForAMinute) {
  const int keys = fill();
  wait(Duration::seconds(3'600));
  const Revision deleted = member_.run(erase(all)).revision;
  for (int second = 0; second < 55; ++second) {
    wait(Duration::milliseconds(800));
    puts("a", 1);
  }
  EXPECT_EQ(member_.read({.keys = all, .revision = deleted - 1}).count, keys);
  ASSERT_TRUE(usage().upkeep_at);
  for (int minute = 0; minute < 2; ++minute) wait(Duration::seconds(60));
  EXPECT_GT(member_.status().compacted, deleted);
  EXPECT_LT(member_.status().history_bytes, quota / 4);
}

TEST_F(StoreWithQuota, NewDataTakesTheMemoryOfADeletion) {
  const int keys = fill();
  member_.run(erase(all));
  EXPECT_EQ(fill(), keys);
  EXPECT_LE(member_.status().data_bytes + member_.status().history_bytes, quota + quota / 4);
}

TEST_F(StoreWithQuota, RetainsByAge) {
  configure({.retention = Retention{.by = By::age, .amount = 3'600}});
  for (int hour = 0; hour < 3; ++hour) {
    puts("a", 1);
    wait(Duration::seconds(1));
    wait(Duration::seconds(3'000));
  }
  EXPECT_EQ(member_.status().compacted, 3) << "the state of an hour ago";
  while (const auto due = usage().upkeep_at) wait(Duration::nanoseconds(due->ns - member_.time.ns));
  EXPECT_EQ(member_.status().compacted, 4);
}

TEST_F(StoreWithQuota, RetainsByRevisionsOrSize) {
  for (int i = 0; i < 20; ++i) puts("a");
  configure({.retention = Retention{.by = By::revisions, .amount = 15}});
  EXPECT_EQ(member_.status().compacted, 6);
  configure({.retention = Retention{.by = By::size, .amount = 5'000}});
  EXPECT_EQ(member_.status().compacted, 18);
  configure({.retention = Retention{.by = By::size, .amount = quota}});
  for (int i = 0; i < 60; ++i) puts("a");
  EXPECT_EQ(member_.status().compacted, 18) << "more than its share";
}

TEST_F(StoreWithQuota, WithoutARetentionIsFullUntilAClientCompacts) {
  configure({.retention = Retention{.by = By::off}});
  int writes = 0;
  while (writes < 1'000 && puts("a")) ++writes;
  EXPECT_EQ(writes, 111);
  EXPECT_EQ(member_.status().compacted, -1);
  member_.apply(RevisionCommand(Compact{member_.status().revision}));
  EXPECT_TRUE(puts("a"));
}

TEST_F(StoreWithQuota, WithoutARetentionHasRoomAfterADeletionAndACompaction) {
  configure({.retention = Retention{.by = By::off}});
  fill();
  configure({.chosen_quota = quota / 4});
  member_.apply(RevisionCommand(Compact{member_.run(erase(all)).revision}));
  wait(Duration::seconds(120));
  EXPECT_EQ(fill(), 22);
  EXPECT_LT(member_.status().history_bytes, quota / 16);
}

TEST_F(StoreWithQuota, NoRetentionTakesMoreThanTheDataLeaves) {
  for (const By by : {By::age, By::revisions, By::size}) {
    configure({.retention = Retention{.by = by, .amount = 1'000'000'000}});
    for (int i = 0; i < 200; ++i) puts("a");
    EXPECT_NEAR(static_cast<double>(member_.status().history_bytes), 1.25 * quota, 3'000);
  }
}

TEST_F(StoreWithQuota, TakesATransactionThatDeletesAsMuchAsItPuts) {
  fill();
  const Bytes value(1'000, 'v');
  Txn twice{.then = {{erase({.key = "key1"})}, {erase({.key = "key1"})}, {put("a", value)}, {put("b", value)}}};
  EXPECT_EQ(why(member_.apply(RevisionCommand(twice))), Refusal::Why::no_space);
  EXPECT_TRUE(std::holds_alternative<Done>(member_.apply(kv::Command(Transaction().remove("key1").put("a", value)))));
}

class StoreWithEtcdRules : public StoreWithQuota {
 protected:
  StoreWithEtcdRules() { set(quota, {.by = By::off}); }

  void set(std::uint64_t chosen, Retention retention) {
    configure({.chosen_quota = chosen, .retention = retention, .is_of_etcd = true});
  }
  void compact_all() { member_.apply(RevisionCommand(Compact{member_.status().revision})); }
};

TEST_F(StoreWithEtcdRules, CountsEachVersionAndDeletionUntilACompaction) {
  member_.apply(RevisionCommand(GrantLease{.lease = 7}));
  member_.run(put("a", "1234", 7));
  member_.run(put("a", "12"));
  member_.run(put("bb", "1"));
  member_.run(erase({.key = "bb"}));
  EXPECT_EQ(usage().counted_bytes, 26U + 41 + 39 + 39 + 38);
  member_.apply(RevisionCommand(Compact{3}));
  EXPECT_EQ(usage().counted_bytes, 26U + 39 + 39 + 38);
  Member restored;
  restored.restore_from(member_);
  EXPECT_EQ(restored.status(), member_.status());
  compact_all();
  EXPECT_EQ(usage().counted_bytes, 26U + 39);
  EXPECT_EQ(usage().quota_bytes, quota);
}

TEST_F(StoreWithEtcdRules, TakesAsManySmallKeysWithLeasesAsEtcdCould) {
  member_.apply(RevisionCommand(GrantLease{.lease = 7}));
  int keys = 0;
  const auto next = [&] { return member_.apply(RevisionCommand(put(std::to_string(1'000 + keys), "", 7))); };
  while (keys < 9'000 && std::holds_alternative<TxnResult>(next())) ++keys;
  EXPECT_EQ(keys, (quota - 26) / 40);
  EXPECT_EQ(why(member_.apply(RevisionCommand(GrantLease{.lease = 8}))), Refusal::Why::no_space);
  member_.run(erase(all));
  EXPECT_FALSE(puts("new", 0)) << "the history counts";
  compact_all();
  EXPECT_TRUE(puts("new", quota / 2));
}

TEST_F(StoreWithEtcdRules, TheMemoryIsASecondLimitThatTheReportedQuotaShows) {
  configure({.default_quota = quota / 2});
  EXPECT_EQ(fill(256), 133);
  EXPECT_LT(usage().quota_bytes - usage().counted_bytes, 400U);
  set(0, {.by = By::off});
  EXPECT_FALSE(puts("new", 256));
  configure({.default_quota = quota * 2});
  EXPECT_TRUE(puts("new", quota));
}

TEST_F(StoreWithEtcdRules, WithoutAnySettingKeepsTheHistoryUntilTheMemoryIsFull) {
  configure({.default_quota = quota});
  set(0, {.by = By::off});
  for (int round = 0; round < 700; ++round) ASSERT_TRUE(puts("key"));
  EXPECT_EQ(member_.status().compacted, -1);
  for (int round = 0; round < 700; ++round) ASSERT_TRUE(puts("key"));
  EXPECT_LE(usage().memory_bytes, quota + quota / 4 + 2'000);
}

TEST_F(StoreWithEtcdRules, AQuotaOfAnOperatorHasItsOwnMeaningAgain) {
  configure({.chosen_quota = quota, .retention = Retention()});
  EXPECT_EQ(fill(), 89);
}

TEST_F(StoreWithEtcdRules, KeepsARevisionForFiveMinutesBeyondItsNumber) {
  set(0, {.by = By::revisions, .amount = 10});
  for (int round = 0; round < 50; ++round) puts("key", 1);
  wait(Duration::seconds(1));
  wait(Duration::seconds(290));
  EXPECT_EQ(member_.status().compacted, -1);
  for (int upkeeps = 0; upkeeps < 10 && usage().upkeep_at; ++upkeeps) {
    wait(Duration::nanoseconds(usage().upkeep_at->ns - member_.time.ns));
  }
  EXPECT_EQ(member_.status().compacted, 41);
  EXPECT_FALSE(usage().upkeep_at);
}

// etcd compacts at intervals of the retention age, but at least hourly. It compacts to a revision that is older than
// the retention age by a tenth of that interval.
TEST_F(StoreWithEtcdRules, KeepsARevisionAsLongAsEtcdDoesAtMost) {
  for (const auto& [age, kept] : {std::pair(100U, 210), std::pair(8 * 3'600U, 9 * 3'600 + 360)}) {
    set(0, {.by = By::age, .amount = age});
    wait(Duration::seconds(1));
    puts("key");
    wait(Duration::seconds(1));
    wait(Duration::seconds(kept - 1));
    EXPECT_LT(member_.status().compacted, member_.status().revision);
    wait(Duration::seconds(2));
    EXPECT_EQ(member_.status().compacted, member_.status().revision);
  }
}

TEST(StoreSettings, BeforeVersionElevenOneQuotaCountsAllValues) {
  Member member(Revisions::counted);
  member.version = versions::v10;
  const auto fill = [&member] {
    const auto fits = [&] {
      const Txn next = put("key" + std::to_string(member.status().keys), Bytes(1'000, 'v'));
      return std::holds_alternative<TxnResult>(member.apply(RevisionCommand(next)));
    };
    while (member.status().keys < 1'000 && fits()) continue;
    return member.status().keys;
  };
  member.apply(RevisionCommand(Configure{.default_quota = quota / 10}));
  EXPECT_EQ(fill(), 8U);
  member.apply(RevisionCommand(Configure{.chosen_quota = quota}));
  EXPECT_EQ(fill(), 89U);
}

TEST(StoreSettings, EtcdRulesWaitForVersionEleven) {
  Member member(Revisions::counted);
  member.version = versions::v10;
  const RevisionCommand wanted = Configure{.chosen_quota = 1'000, .is_of_etcd = true};
  EXPECT_EQ(member.machine.version_needed(encode(wanted)), versions::v11);
  EXPECT_EQ(member.machine.version_needed(signed_by({Caller::Kind::node}, encode(wanted))), versions::v11);
  EXPECT_EQ(why(member.apply(wanted)), Refusal::Why::no_revisions);
  EXPECT_EQ(files_of(member.machine)[settings_file_name][0], 1);
}

TEST(StoreSettings, BeginNoHistoryAndSurviveASnapshot) {
  Member member;
  member.apply(RevisionCommand(Configure{.chosen_quota = 1'000}));
  EXPECT_FALSE(std::get<Overview>(member.ask(ReadOverview{})).has_history);
  Member other;
  other.restore_from(member);
  EXPECT_TRUE(std::holds_alternative<Refused>(other.apply(kv::Command(Put{"a", Bytes(1'000, 'v')}))));
}

TEST(StoreSettings, WaitForVersionSeven) {
  Member member;
  member.version = versions::v5;
  member.run(put("a", "1"));
  EXPECT_EQ(member.machine.version_needed(encode(RevisionCommand(Configure{}))), versions::v10);
  EXPECT_FALSE(files_of(member.machine).contains(settings_file_name));
  member.version = versions::v10;
  member.run(put("a", "2"));
  EXPECT_TRUE(files_of(member.machine).contains(settings_file_name));
}

TEST(StoreSettings, AnAlarmRefusesPutsAndLeasesUntilItEnds) {
  Member first(Revisions::counted);
  first.run(put("a", "1"));
  EXPECT_EQ(first.machine.version_needed(encode(RevisionCommand(SetAlarm{}))), versions::v10);
  first.apply(SetAlarm{.member = 7, .is_raised = true});
  Member member;
  member.restore_from(first);
  EXPECT_EQ(std::get<Alarms>(member.ask(ReadAlarms{})).members, std::vector<std::uint64_t>{7});
  EXPECT_EQ(why(member.apply(put("a", "2"))), Refusal::Why::has_alarm);
  EXPECT_EQ(why(member.apply(GrantLease{.seconds = 5})), Refusal::Why::has_alarm);
  Txn put_or_erase = erase(all);
  put_or_erase.otherwise.push_back({put("a", "2")});
  EXPECT_EQ(why(member.apply(put_or_erase)), Refusal::Why::has_alarm);
  EXPECT_EQ(member.run(erase(all)).revision, 3);
  member.apply(SetAlarm{.member = 7, .is_raised = false});
  EXPECT_EQ(member.run(put("a", "2")).revision, 4);
}

TEST(StoreSettings, AllAlarmsThatItTakesFitIntoASnapshot) {
  Member member(Revisions::counted);
  std::uint64_t raised = 0;
  while (!std::holds_alternative<Refusal>(member.apply(SetAlarm{.member = raised, .is_raised = true}))) ++raised;
  Member other;
  other.restore_from(member);
  EXPECT_EQ(std::get<Alarms>(other.ask(ReadAlarms{})).members.size(), raised);
}

TEST(StoreSettings, ADamagedFileIsRefused) {
  Member member(Revisions::counted);
  auto files = files_of(member.machine);
  files[settings_file_name].pop_back();
  EXPECT_EQ(restore(member.machine, files).error().code, Code::corrupt);
  files[settings_file_name][0] = 3;
  EXPECT_EQ(restore(member.machine, files).error().code, Code::unsupported);
}

RevisionCommand draw_command(Random& random, const StoreStatus& status) {
  const Bytes key = "key" + std::to_string(random.below(20));
  switch (random.below(40)) {
    case 0: return Configure{.chosen_quota = random.below(20'000), .is_of_etcd = random.below(2) == 0};
    case 1: {
      const auto by = static_cast<By>(random.below(5));
      return Configure{.retention = Retention{.by = by, .amount = random.below(by == By::size ? 9'000 : 30)},
                       .is_of_etcd = random.below(2) == 0};
    }
    case 2: return Compact{status.revision - random.between(0, 9)};
    case 3: return erase({.key = key, .end = Bytes(no_end)});
    default: return put(key, Bytes(random.below(900), 'v'));
  }
}

TEST(StoreSettings, MembersDecideAlikeWhicheverSnapshotsTheyRestored) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    Random random(seed);
    const Revisions revisions = seed % 2 == 0 ? Revisions::counted : Revisions::index;
    Member member(revisions);
    Member other(revisions);
    for (int step = 0; step < 400; ++step) {
      member.version = other.version = step < 50 ? versions::v5 : versions::v10;
      if (step >= 200 && seed > 10) member.version = other.version = versions::v10;
      if (step >= 250 && seed > 10) member.version = other.version = versions::v11;
      if (random.below(30) == 0) member.time = other.time = member.time + Duration::seconds(random.between(1, 200));
      if (random.below(10) == 0) other.restore_from(member);
      const RevisionCommand command = draw_command(random, member.status());
      ASSERT_EQ(other.apply(command), member.apply(command)) << seed << " " << step;
      ASSERT_EQ(other.status(), member.status()) << seed << " " << step;
    }
    EXPECT_EQ(files_of(other.machine), files_of(member.machine));
  }
}

TEST(StoreSettings, TheSizeOfTheHistoryDoesNotDependOnWhatAMemberHasFreed) {
  const auto bytes_after_freeing = [](std::size_t changes, bool counts_unfreed) {
    VersionedMap values;
    values.begin_history();
    values.begin_change(2);
    values.put("key", "", 0);
    values.begin_change(3);
    values.erase("key");
    values.begin_change(4);
    values.put("other", "", 0);
    values.compact(4);
    values.free_compacted(changes);
    values.begin_change(5, counts_unfreed);
    values.put("key", "", 0);
    return values.numbers().bytes;
  };
  EXPECT_EQ(bytes_after_freeing(0, false), bytes_after_freeing(2, false));
  EXPECT_EQ(bytes_after_freeing(0, true), bytes_after_freeing(2, true) + 3) << "as members of earlier builds count";
}

}  // namespace
}  // namespace zraft::machines::test
