// SPDX-License-Identifier: Apache-2.0
//
// Mistakes that users of etcd's Raft library and of raft-rs have made, tried with zraft::core. The test names contain
// the issue numbers in the GitHub repositories etcd-io/etcd, etcd-io/raft and tikv/raft-rs.
#include "test/core/bench.h"

namespace zraft::core::test {
namespace {

using Mistake = Group;

TEST_F(Mistake, Etcd8455_ACrashAtAnyByteOfAWriteLeavesTheStateBefore) {
  found(1);
  write(1, "a");
  const std::vector<std::string> before = at(1).disk;
  write(1, "b");
  const std::string last = at(1).disk.back();
  for (std::size_t size = 0; size <= last.size(); ++size) {
    for (const std::string& rest : {std::string(), std::string(last.size(), '\0')}) {
      at(1).disk = before;
      at(1).disk.back() += last.substr(0, size) + rest;
      ASSERT_FALSE(restart(1)) << size;
      run(2);
      EXPECT_EQ(at(1).state, size == last.size() ? "ab" : "a");
    }
  }
}

TEST_F(Mistake, Etcd5664_ACrashWhileASnapshotIsInstalledLeavesTheStateBefore) {
  found(3);
  write(1, "a");
  at(3).is_cut_off = true;
  write(1, "b");
  save(1);
  at(3).is_cut_off = false;
  at(3).holds_writes = true;
  run(3);
  ASSERT_EQ(at(3).held.size(), 1U);
  EXPECT_EQ(at(3).state, "a") << "it is restored only when that is durable";
  at(3).disk.push_back(at(3).held[0].bytes.substr(0, 100));
  ASSERT_FALSE(restart(3));
  run(3);
  EXPECT_EQ(at(3).state, "ab");
}

TEST_F(Mistake, Etcd10508_TheOnlyMemberAppliesNothingBeforeItIsDurable) {
  found(1);
  at(1).holds_writes = true;
  raft(1).propose("a");
  run(3);
  EXPECT_EQ(at(1).state, "");
  release_writes(at(1));
  run(1);
  EXPECT_EQ(at(1).state, "a");
}

TEST_F(Mistake, Etcd12589_MessagesThatAreSentBeforeTheWriteAcknowledgeNothing) {
  found(3);
  at(2).holds_writes = at(3).holds_writes = true;
  raft(1).propose("a");
  run(1);
  raft(1).propose("b");
  run(2);
  ASSERT_EQ(at(2).held.size(), 2U);
  store(at(2), at(2).held[1]);
  run(2);
  EXPECT_EQ(at(1).state, "");
  store(at(2), at(2).held[0]);
  run(1);
  EXPECT_EQ(at(1).state, "ab");
}

TEST_F(Mistake, Etcd10166_AMemberThatHasLostItsNewestWritesGetsThemAgain) {
  found(3);
  const std::vector<std::string> before = at(3).disk;
  write(1, "a");
  at(3).disk = before;
  ASSERT_FALSE(restart(3));
  run(5);
  EXPECT_EQ(at(3).state, "a");
  EXPECT_TRUE(at(3).lines.contains("lost")) << at(3).lines;
}

TEST_F(Mistake, Etcd17081_DamagedAndMisdirectedMessagesAreRefused) {
  found(3);
  write(1, "a");
  for (const Message& message : sent_) {
    for (std::size_t byte = 0; byte < message.bytes.size(); ++byte) {
      std::string changed = message.bytes;
      changed[byte] ^= 1;
      EXPECT_EQ(raft(message.to).receive(changed, now_).code, Code::corrupt) << byte;
      EXPECT_TRUE(raft(message.to).receive(message.bytes.substr(0, byte), now_)) << byte;
    }
    EXPECT_TRUE(says(raft(message.to % 3 + 1).receive(message.bytes, now_), Code::wrong_owner, "check the addresses"));
  }
}

TEST_F(Mistake, Etcd13608_AWriteThatIsNeverReportedIsNamed) {
  at(1).holds_writes = true;
  at(1).raft = create(at(1).options, {{1}}, now_).raft;
  run(120);
  EXPECT_EQ(at(1).lines, "the write 1 is not reported, and all later ones wait: call stored() when it is durable\n");
  EXPECT_TRUE(says(raft(1).stored(2), Code::bad_request, "has not given out"));
}

TEST_F(Mistake, Etcd1617_AnOldSnapshotNeverReplacesALaterState) {
  found(3);
  at(3).holds_offers = true;
  for (const char* command : {"a", "b"}) {
    at(3).is_cut_off = true;
    write(1, command);
    save(1);
    at(3).is_cut_off = false;
    run(3);
  }
  const Offer first = at(3).offers.front();
  const Offer second = at(3).offers.back();
  ASSERT_LT(first.index, second.index);
  EXPECT_FALSE(raft(3).install(second));
  write(1, "c");
  EXPECT_FALSE(raft(3).install(first));
  EXPECT_FALSE(raft(3).install(second));
  run(2);
  EXPECT_EQ(at(3).state, "abc");
}

TEST_F(Mistake, Etcd8091_ASnapshotOfAStateThatLagsLosesNoCommand) {
  found(1);
  write(1, "a");
  const Index performed = raft(1).status().applied;
  write(1, "b");
  EXPECT_TRUE(says(raft(1).save_snapshot(performed + 2, "ab"), Code::bad_request, "last task that you performed"));
  EXPECT_FALSE(raft(1).save_snapshot(performed, "a"));
  run(1);
  ASSERT_FALSE(restart(1));
  run(2);
  EXPECT_EQ(at(1).state, "ab");
}

TEST_F(Mistake, EtcdRaft108_WritesThatAreDeletedTooEarlyAreNoticed) {
  found(1);
  for (const char* command : {"a", "b", "c"}) write(1, command);
  const std::vector<std::string> all = at(1).disk;
  at(1).disk.erase(at(1).disk.begin());
  EXPECT_TRUE(says(restart(1), Code::corrupt, "may be deleted only when it is durable"));
  at(1).disk = all;
  at(1).disk.erase(at(1).disk.end() - 2);
  EXPECT_TRUE(says(restart(1), Code::corrupt, "was reported as stored, but is missing"));
}

TEST_F(Mistake, EtcdRaft105_AReadAfterARestartWaitsForTheCommands) {
  found(1);
  write(1, "a");
  ASSERT_FALSE(restart(1));
  raft(1).stored(raft(1).take(now_).writes.at(0).number);
  at(1).holds_writes = true;
  run(1);
  store(at(1), at(1).held.at(0));
  const Request read = raft(1).read(now_);
  run(1);
  EXPECT_EQ(at(1).ends.count(read), 0U);
  release_writes(at(1));
  run(1);
  EXPECT_EQ(at(1).ends[read], "read a");
}

TEST_F(Mistake, RaftRs206_ANewMemberThatIsGivenOtherFirstMembersIsRefused) {
  found(1);
  at(2).raft = create(at(2).options, {{1}, {2}}, now_).raft;
  raft(1).change_members({{1}, {2, "", Member::Role::future_voter}});
  run(5);
  EXPECT_TRUE(says(last_refusal_, Code::wrong_owner, "start later members with join()"));
  EXPECT_EQ(raft(2).status().leader, 0U);
}

TEST_F(Mistake, RaftRs472_ASnapshotFromBeforeAMemberJoinedServesIt) {
  found(1);
  write(1, "a");
  save(1);
  at(2).raft = join(at(2).options, now_).raft;
  raft(1).change_members({{1}, {2, "", Member::Role::future_voter}});
  run(10);
  EXPECT_EQ(at(2).state, "a");
  EXPECT_EQ(raft(2).members().at(1).role, Member::Role::voter);
}

TEST_F(Mistake, RaftRs314_AddingAMemberAgainChangesNothing) {
  found(1);
  at(2).raft = join(at(2).options, now_).raft;
  const std::vector<Member> wanted{{2, "", Member::Role::future_voter}, {1}};
  raft(1).change_members(wanted);
  run(10);
  ASSERT_FALSE(restart(1));
  lead(1);
  const Request again = raft(1).change_members(wanted);
  const Request twice = raft(1).change_members({{1}, {2}, {2}});
  run(1);
  EXPECT_EQ(at(1).ends[again], "done");
  EXPECT_EQ(raft(1).members().at(1).role, Member::Role::voter);
  EXPECT_TRUE(at(1).ends[twice].contains("occurs twice")) << at(1).ends[twice];
}

}  // namespace
}  // namespace zraft::core::test
