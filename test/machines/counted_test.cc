// SPDX-License-Identifier: Apache-2.0
//
// A store that counts its revisions as etcd does, whichever protocol changes it, and restores of both kinds of store.
#include <gtest/gtest.h>

#include <type_traits>

#include "test/machines/member.h"

namespace zraft::machines::test {
namespace {

static_assert(!std::is_constructible_v<Revision, raft::Index> && !std::is_constructible_v<Revision, std::uint64_t> &&
              !std::is_constructible_v<std::uint64_t, Revision>);

std::uint64_t version_after(Member& member, const kv::Command& command) {
  return std::get<Done>(member.apply(command)).version;
}

TEST(CountedRevisions, RiseByOneForEachRequestThatChangesAKey) {
  Member member(Revisions::counted);
  EXPECT_EQ(member.status().revision, 1);
  EXPECT_EQ(version_after(member, Put{"a", "1"}), 2U);
  EXPECT_EQ(member.run(put("b", "1")).revision, 3);
  EXPECT_EQ(version_after(member, Transaction().put("c", "1").put("d", "1").remove("a")), 4U);
  EXPECT_EQ(version_after(member, Delete{"absent"}), 4U);
  EXPECT_EQ(member.run(erase({.key = "absent"})).revision, 4);
  EXPECT_TRUE(std::holds_alternative<Conflict>(member.apply(kv::Command(CompareAndDelete{"b", 2}))));
  EXPECT_EQ(why(member.apply(RevisionCommand(put("e", "1", 7)))), Refusal::Why::lease_not_found);
  member.apply(RevisionCommand(Compact{3}));
  EXPECT_EQ(version_after(member, CompareAndDelete{"b", 3}), 5U);
  EXPECT_EQ(member.run(erase(all)).revision, 6);
  EXPECT_EQ(member.read({.keys = all, .revision = 3}).count, 2);
}

TEST(CountedRevisions, EachEndedLeaseOrSessionWithKeysMakesOne) {
  Member member(Revisions::counted);
  EndLeases ends;
  for (const std::int64_t lease : {1, 2, 3}) {
    member.apply(RevisionCommand(GrantLease{.lease = lease, .seconds = 5}));
    ends.leases.push_back({.lease = lease, .renewed = static_cast<Renewal>(member.index)});
  }
  member.run(put("a", "", 1));
  member.run(put("b", "", 1));
  EXPECT_EQ(member.run(put("c", "", 3)).revision, 4);
  EXPECT_EQ(std::get<kv::Applied>(member.apply(RevisionCommand(ends))).revision, 6);
  std::vector<Revision> revisions;
  const auto changes = std::get<Changes>(member.ask(ReadChanges{.from = 5, .keys = all}));
  for (const ChangeOfKey& change : changes.changes) revisions.push_back(change.now.mod_revision);
  EXPECT_EQ(revisions, (std::vector<Revision>{5, 5, 6}));

  const Bytes owned = encode(kv::Command(Put{"s", ""}));
  member.machine.apply({.index = {++member.index}, .time = {}, .data = owned, .session = {9}, .is_ephemeral = true});
  EXPECT_TRUE(member.machine.expire({++member.index}, {8}).changes.empty());
  const node::Applied expired = member.machine.expire({++member.index}, {9});
  EXPECT_EQ(decode_event(expired.changes.at(0).event), Event(DeletedEvent{.version = 8, .expired = true}));
}

TEST(CountedRevisions, GoOnAfterASnapshot) {
  Member member(Revisions::counted);
  member.run(put("a", "1"));
  member.run(erase(all));
  Member other(Revisions::counted);
  other.restore_from(member);
  EXPECT_EQ(other.run(put("a", "2")).revision, 4);
}

TEST(RestoredStore, GivesOutNoRevisionOfTheFormerGroup) {
  for (const Revisions revisions : {Revisions::index, Revisions::counted}) {
    Member former(revisions);
    const Revision saved = former.run(put("a", "1")).revision;
    Member restored(revisions);
    restored.restore_from(former);
    const Revision lost = former.run(put("a", "2")).revision;
    restored.index += raft::indexes_skipped_min;
    restored.begin_entry();
    EXPECT_GT(restored.status().compacted, lost + 1'000'000);
    EXPECT_GT(restored.run(put("b", "")).revision, restored.status().compacted);
    EXPECT_EQ(restored.read({.keys = {.key = "a"}}).items.at(0).mod_revision, saved);
  }
}

TEST(RestoredStore, IsNoStoreWithALongHistory) {
  Member member;
  const Revision first = member.run(put("a", "1")).revision;
  for (int step = 0; step < 4; ++step) {
    member.index += raft::indexes_skipped_min / 2;
    member.run(put("a", "2"));
  }
  EXPECT_EQ(member.read({.keys = all, .revision = first}).items.at(0).value, "1");
}

}  // namespace
}  // namespace zraft::machines::test
