// SPDX-License-Identifier: Apache-2.0
//
// Watches: events are in order, without gaps or duplicates, and the end of a watch is reported (P83, P84).
#include "zraft/session/watches.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>

namespace zraft::session {
namespace {

using Strings = std::vector<std::string>;

constexpr WatchId first{1, 1};
constexpr WatchId second{1, 2};
constexpr WatchId elsewhere{2, 1};

class WatchesTest : public ::testing::Test, private Watches::Sink {
 protected:
  void on_changed(WatchId watch, const Changed& changed, bool is_last) override {
    std::string line = std::to_string(watch.link) + "." + std::to_string(watch.request) + " at " +
                       std::to_string(changed.index.value) + ":";
    for (const node::Change& change : *changed.changes) line += " " + change.key + "=" + change.event;
    told.push_back(line + (is_last ? " last" : ""));
  }
  void on_progress(WatchId watch, raft::Index index) override {
    told.push_back(std::to_string(watch.request) + " knows all up to " + std::to_string(index.value));
  }
  void on_ended(WatchId watch, const Error& why) override {
    told.push_back(std::to_string(watch.link) + "." + std::to_string(watch.request) + " ended: " + why.text);
  }

  Result<> add(WatchId watch, std::vector<node::Watchable> what, std::uint64_t after, bool is_persistent = true,
               SessionId session = {}) {
    const Wanted wanted{is_persistent, session, {after}, std::move(what)};
    if (auto may = watches.may_add(watch, wanted); !may) return may;
    watches.add(watch, wanted);
    return {};
  }
  void apply(std::uint64_t index, std::vector<node::Change> changes) {
    watches.on_applied({index}, std::move(changes));
  }
  Strings take() { return std::exchange(told, {}); }

  Strings told;
  std::uint64_t watched_to = 10;
  Watches watches{*this, 4'000, {10}};
};

TEST_F(WatchesTest, CopyOfALongListOnlyWhatTheyOrTheHistoryCanUse) {
  int count = 10;
  const node::LongChanges changes = [&count](const node::ShowChange& show) {
    for (int key = 0; key < count; ++key) EXPECT_TRUE(show("k" + std::to_string(key), [] { return Bytes("gone"); }));
    return Result<>();
  };
  apply(11, watches.choose(changes, 1'000).value());
  ASSERT_TRUE(add(first, {{"k9"}, {"k9999"}}, 10));
  EXPECT_EQ(take(), (Strings{"1.1 at 11: k9=gone"})) << "the history has room for these";

  ASSERT_TRUE(add(second, {{"k", true}}, 11));
  count = 10'000;
  std::vector<node::Change> chosen = watches.choose(changes, 1'000).value();
  EXPECT_LT(chosen.size(), 200U);
  EXPECT_TRUE(take().at(0).starts_with("1.2 ended: one write has changed more bytes"));
  apply(12, std::move(chosen));
  EXPECT_EQ(take(), (Strings{"1.1 at 12: k9=gone k9999=gone"}));
  EXPECT_EQ(add(elsewhere, {{"k5000"}}, 11).error().code, Code::compacted);
}

TEST_F(WatchesTest, ThatNeedMostOfTheMemoryForALongListEnd) {
  const node::LongChanges changes = [](const node::ShowChange& show) {
    for (int key = 0; key < 10'000; ++key) EXPECT_TRUE(show("k" + std::to_string(key), [] { return Bytes("gone"); }));
    return Result<>();
  };
  ASSERT_TRUE(add(first, {{"k9999"}}, 10));
  ASSERT_TRUE(add(second, {{"k", true}}, 10));
  std::vector<node::Change> chosen = watches.choose(changes, SIZE_MAX, 30'000).value();
  EXPECT_LT(chosen.size(), 300U);
  EXPECT_TRUE(take().at(0).contains("than the node has memory for"));
  apply(11, std::move(chosen));
  EXPECT_EQ(take(), (Strings{"1.1 at 11: k9999=gone"}));
}

TEST_F(WatchesTest, ReportChangesOfTheirKeyInOrder) {
  ASSERT_TRUE(add(first, {{"a"}}, 10));
  apply(11, {{"a", "1"}});
  apply(12, {{"ab", "2"}});
  apply(13, {});
  apply(14, {{"a", "3"}});
  EXPECT_EQ(take(), (Strings{"1.1 at 11: a=1", "1.1 at 14: a=3"}));
}

TEST_F(WatchesTest, OfAPrefixReportAllKeysThatBeginWithIt) {
  ASSERT_TRUE(add(first, {{"ab", true}}, 10));
  ASSERT_TRUE(add(second, {{"", true}}, 10));
  for (const Bytes key : {"a", "ab", "aba", "abz", "ac", "b"}) apply(++watched_to, {{key, "x"}});
  EXPECT_EQ(take(), (Strings{"1.2 at 11: a=x", "1.1 at 12: ab=x", "1.2 at 12: ab=x", "1.1 at 13: aba=x",
                             "1.2 at 13: aba=x", "1.1 at 14: abz=x", "1.2 at 14: abz=x", "1.2 at 15: ac=x",
                             "1.2 at 16: b=x"}));
}

// Compares the search for all prefixes of a key with a linear search.
TEST_F(WatchesTest, MatchEveryPrefixOfAKey) {
  const std::vector<Bytes> prefixes = {"", "a", "aa", "aab", "ab", "abc", "b", "ba", "a\xff", "\xff"};
  for (std::uint64_t n = 0; n < prefixes.size(); ++n) ASSERT_TRUE(add({9, n}, {{prefixes[n], true}}, 10));
  for (const Bytes key : {"", "a", "aa", "aaa", "aabz", "abcd", "ac", "b", "bb", "a\xff\xff", "\xff", "zz"}) {
    take();
    apply(++watched_to, {{key, "x"}});
    std::size_t expected = 0;
    for (const Bytes& prefix : prefixes) expected += key.starts_with(prefix) ? 1 : 0;
    EXPECT_EQ(take().size(), expected) << key;
  }
}

TEST_F(WatchesTest, I36_AllMatchingChangesOfAnEntryArriveTogether) {
  ASSERT_TRUE(add(first, {{"a"}, {"c", true}}, 10));
  apply(11, {{"a", "1"}, {"b", "2"}, {"c1", "3"}, {"a", "4"}});
  EXPECT_EQ(take(), Strings{"1.1 at 11: a=1 c1=3 a=4"});
}

TEST_F(WatchesTest, ReportAChangeOnceIfItsKeyAndAPrefixMatch) {
  ASSERT_TRUE(add(first, {{"a"}, {"", true}, {"a", true}}, 10));
  apply(11, {{"a", "1"}, {"b", "2"}});
  EXPECT_EQ(take(), Strings{"1.1 at 11: a=1 b=2"});
}

// Comparing each change with each watch would take hours here.
TEST_F(WatchesTest, OfManyKeysCostAsMuchAsTheyReport) {
  constexpr std::uint64_t many = 300'000;
  std::vector<node::Change> changes;
  for (std::uint64_t n = 0; n < many; ++n) {
    const Bytes key = "k" + std::to_string(n);
    ASSERT_TRUE(add({1, n}, {{key}}, 10));
    changes.push_back({key, "x"});
  }
  apply(11, std::move(changes));
  EXPECT_EQ(take().size(), many);
}

TEST_F(WatchesTest, P84_OneShotsEndWithTheirFirstEvent) {
  ASSERT_TRUE(add(first, {{"a"}}, 10, false));
  apply(11, {{"a", "1"}});
  apply(12, {{"a", "2"}});
  EXPECT_EQ(take(), Strings{"1.1 at 11: a=1 last"});
  EXPECT_EQ(watches.size(), 0u);
}

TEST_F(WatchesTest, P83_AResumedWatchHasNoGapsAndNoDuplicates) {
  for (std::uint64_t index = 11; index <= 15; ++index) apply(index, {{"a", std::to_string(index)}});
  ASSERT_TRUE(add(first, {{"a"}}, 13));
  apply(16, {{"a", "16"}});
  EXPECT_EQ(take(), (Strings{"1.1 at 14: a=14", "1.1 at 15: a=15", "1.1 at 16: a=16"}));
}

// The new leader has not yet applied the changes that the old leader had reported.
TEST_F(WatchesTest, P83_ChangesThatAnotherMemberReportedAreNotRepeated) {
  ASSERT_TRUE(add(first, {{"a"}}, 12));
  apply(11, {{"a", "1"}});
  apply(12, {{"a", "2"}});
  apply(13, {{"a", "3"}});
  EXPECT_EQ(take(), Strings{"1.1 at 13: a=3"});
}

TEST_F(WatchesTest, AResumedOneShotReportsOnlyTheFirstChange) {
  apply(11, {{"a", "1"}});
  apply(12, {{"a", "2"}});
  ASSERT_TRUE(add(first, {{"a"}}, 10, false));
  EXPECT_EQ(take(), Strings{"1.1 at 11: a=1 last"});
}

TEST_F(WatchesTest, I38_DroppedChangesAreReported) {
  EXPECT_EQ(add(first, {{"a"}}, 9).error().code, Code::compacted)
      << "the changes are older than the start of this member";
  for (std::uint64_t index = 11; index <= 50; ++index) apply(index, {{"a", Bytes(400, 'x')}});
  EXPECT_EQ(add(first, {{"a"}}, 11).error().code, Code::compacted);
  ASSERT_TRUE(add(first, {{"a"}}, 48));
  EXPECT_EQ(take().size(), 2u);
  watches.on_installed({60});
  EXPECT_EQ(add(second, {{"a"}}, 55).error().code, Code::compacted);
  EXPECT_TRUE(add(second, {{"a"}}, 60));
}

// I39: the reported position is never later than a change that is still to be reported.
TEST_F(WatchesTest, I39_AnIdleWatchLearnsItsResumePosition) {
  ASSERT_TRUE(add(first, {{"quiet"}}, 10));
  ASSERT_TRUE(add(second, {{"a"}}, 10));
  for (std::uint64_t index = 11; index <= 40; ++index) apply(index, {{"a", Bytes(400, 'x')}});
  std::uint64_t known = 10;
  const auto can_resume = [&] { return watches.may_add(elsewhere, {true, {}, {known}, {{"quiet"}}}).has_value(); };
  for (const std::string& line : take()) {
    if (!line.starts_with("1 knows")) continue;
    known = std::stoull(line.substr(line.rfind(' ')));
    EXPECT_TRUE(can_resume() || known < 36);
  }
  EXPECT_GT(known, 35u);
  EXPECT_TRUE(can_resume());
}

// One frame reports the position for all watches of a client.
TEST_F(WatchesTest, OfOneLinkShareTheirProgress) {
  for (std::uint64_t n = 1; n <= 50; ++n) ASSERT_TRUE(add({1, n}, {{"quiet"}}, 10));
  ASSERT_TRUE(add(elsewhere, {{"quiet"}}, 10));
  for (std::uint64_t index = 11; index <= 16; ++index) apply(index, {{"a", Bytes(400, 'x')}});
  EXPECT_EQ(take().size(), 2u);
}

// The member is already the leader when it installs a snapshot that it fetched earlier.
TEST_F(WatchesTest, ThatWouldMissChangesOfASnapshotEnd) {
  ASSERT_TRUE(add(first, {{"a"}}, 10));
  ASSERT_TRUE(add(second, {{"a"}}, 20)) << "another member has reported the changes up to 20";
  watches.on_installed({20});
  apply(21, {{"a", "1"}});
  const Strings all = take();
  ASSERT_EQ(all.size(), 2u);
  EXPECT_TRUE(all[0].starts_with("1.1 ended: ")) << all[0];
  EXPECT_EQ(all[1], "1.2 at 21: a=1");
}

TEST_F(WatchesTest, EndWithTheirSession) {
  ASSERT_TRUE(add(first, {{"a"}}, 10, true, {5}));
  ASSERT_TRUE(add(second, {{"a"}}, 10, true, {6}));
  watches.on_session_ended({5});
  watches.on_session_ended({7});
  apply(11, {{"a", "1"}});
  EXPECT_EQ(take(), (Strings{"1.1 ended: the session of the watch has ended", "1.2 at 11: a=1"}));
}

TEST_F(WatchesTest, W21_EndOnce) {
  ASSERT_TRUE(add(first, {{"a"}}, 10, false));
  ASSERT_TRUE(add(second, {{"a"}}, 10));
  watches.end_all({Code::leader_changed, "over"});
  watches.end_all({Code::leader_changed, "over"});
  apply(11, {{"a", "1"}});
  EXPECT_EQ(take(), (Strings{"1.1 ended: over", "1.2 ended: over"}));
  EXPECT_TRUE(add(first, {{"a"}}, 11)) << "the watch can be set again";
}

TEST_F(WatchesTest, W21_ThatAreCancelledOrWhoseLinkClosesLeaveNothing) {
  ASSERT_TRUE(add(first, {{"a"}}, 10));
  ASSERT_TRUE(add(second, {{"a"}, {"b", true}}, 10, true, {5}));
  ASSERT_TRUE(add(elsewhere, {{"a"}}, 10));
  EXPECT_TRUE(watches.remove(first));
  EXPECT_FALSE(watches.remove(first));
  watches.remove_link(1);
  EXPECT_EQ(watches.size(), 1u);
  watches.on_session_ended({5});
  apply(11, {{"a", "1"}, {"b", "2"}});
  EXPECT_EQ(take(), Strings{"2.1 at 11: a=1"});
}

TEST_F(WatchesTest, RejectInvalidRequests) {
  EXPECT_EQ(add(first, {}, 10).error().code, Code::bad_request);
  EXPECT_EQ(add(first, std::vector<node::Watchable>(watchable_max + 1, {"a"}), 10).error().code, Code::bad_request);
  ASSERT_TRUE(add(first, {{"a"}}, 10));
  EXPECT_EQ(add(first, {{"a"}}, 10).error().code, Code::bad_request);
}

}  // namespace
}  // namespace zraft::session
