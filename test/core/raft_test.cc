// SPDX-License-Identifier: Apache-2.0
//
// The requests of zraft::core, its start, and its limits.
#include "test/core/bench.h"

namespace zraft::core::test {
namespace {

TEST_F(Group, AProposalOfAFormerLeaderEndsWhenItsFateIsKnown) {
  found(3);
  const Request at_follower = raft(2).propose("x");
  at(1).is_cut_off = true;
  const Request dropped = raft(1).propose("y");
  lead(2);
  EXPECT_TRUE(at(2).ends[at_follower].starts_with("failed 1"));
  EXPECT_EQ(at(1).ends.count(dropped), 0U);
  at(1).is_cut_off = false;
  run(3);
  EXPECT_TRUE(at(1).ends[dropped].contains("never applied")) << at(1).ends[dropped];
  EXPECT_EQ(at(1).state, "");
}

TEST_F(Group, AFollowerReadsThroughItsLeaderAndALeaseNeedsNoMessage) {
  for (const MemberId id : {1, 2, 3}) at(id).options.lease_reads = true;
  found(3);
  write(1, "a");
  const Request at_follower = raft(2).read(now_);
  run(1);
  EXPECT_EQ(at(2).ends[at_follower], "read a");
  at(1).is_cut_off = true;
  const Request in_time = raft(1).read(now_);
  const Request late = raft(1).read(now_ += std::chrono::seconds(1));
  run(1);
  EXPECT_EQ(at(1).ends[in_time], "read a");
  EXPECT_TRUE(at(1).ends[late].starts_with("failed 1"));
}

TEST_F(Group, AShorterTimeoutAfterARestartKeepsThePromiseOfALease) {
  for (const MemberId id : {1, 2, 3}) at(id).options.lease_reads = true;
  found(3);
  at(1).is_cut_off = true;
  for (int restarts = 0; restarts < 2; ++restarts) {
    for (const MemberId id : {2, 3}) {
      at(id).options = {.group = 7, .self = id, .election_timeout = std::chrono::milliseconds(200)};
      ASSERT_FALSE(restart(id));
    }
    run(1);
  }
  run(7);
  EXPECT_EQ(raft(2).status().leader, 0U);
  run(20);
  EXPECT_GT(raft(2).status().leader, 1U);
}

TEST_F(Group, AllVotersChangeAtOnce) {
  found(2);
  for (const MemberId id : {3, 4}) at(id).raft = join(at(id).options, now_).raft;
  const Request early = raft(1).change_members({{3}, {4}});
  raft(1).change_members({{1}, {2}, {3, "", Member::Role::learner}, {4, "", Member::Role::learner}});
  write(1, "a");
  run(5);
  EXPECT_TRUE(at(1).ends[early].contains("future_voter"));
  const Request change = raft(1).change_members({{3}, {4}});
  run(5);
  EXPECT_EQ(at(1).ends[change], "done");
  EXPECT_TRUE(raft(1).status().is_removed && raft(2).status().is_removed);
  lead(3);
  write(3, "b");
  EXPECT_EQ(at(4).state, "ab");
}

TEST_F(Group, AMemberWithoutItsWritesVotesOnlyWhenItHasCaughtUp) {
  found(3);
  at(2).is_cut_off = true;
  write(1, "a");
  at(3) = {.options = at(3).options, .raft = join(at(3).options, now_).raft};
  at(1).is_cut_off = true;
  at(2).is_cut_off = false;
  run(100);
  EXPECT_EQ(raft(2).status().leader, 0U);
  at(1).is_cut_off = false;
  run(50);
  lead(3);
  EXPECT_EQ(at(3).state, "a");
}

TEST_F(Group, TheStatusTellsWhoVotesAndHowFarTheFollowersAre) {
  found(3);
  raft(1).change_members({{1}, {2}, {3}, {4, "", Member::Role::learner}});
  at(3).is_cut_off = true;
  write(1, "a");
  save(1);
  run(1);
  const Status status = raft(1).status();
  ASSERT_EQ(status.followers.size(), 3U);
  const Status::Follower &good = status.followers[0], &away = status.followers[1], &absent = status.followers[2];
  EXPECT_TRUE(status.votes && good.votes && away.votes && !absent.votes);
  EXPECT_EQ(std::pair(good.stored, good.applied), std::pair(status.last, status.last));
  EXPECT_EQ(away.stored, status.last - 2);
  EXPECT_EQ(good.silence, std::chrono::milliseconds(0));
  EXPECT_EQ(away.silence, std::chrono::milliseconds(300));
  EXPECT_EQ(absent.silence, std::nullopt);
  EXPECT_TRUE(absent.needs_snapshot && !good.needs_snapshot);
  EXPECT_TRUE(raft(2).status().followers.empty());
  at(2) = {.options = at(2).options, .raft = join(at(2).options, now_).raft};
  run(3);
  EXPECT_FALSE(raft(2).status().votes || raft(1).status().followers.at(0).votes) << "only member 3 can repair it";
  at(3).is_cut_off = false;
  run(5);
  EXPECT_TRUE(raft(2).status().votes && raft(1).status().followers.at(0).votes);
}

TEST_F(Group, AFullLogRefusesCommandsUntilASnapshot) {
  at(1).options.command_bytes_max = 100;
  at(1).options.log_bytes_max = 1'000;
  found(1);
  const Request large = raft(1).propose(std::string(101, 'x'));
  Request last = 0;
  for (int round = 0; round < 12; ++round, run(1)) last = raft(1).propose(std::string(100, 'x'));
  EXPECT_TRUE(at(1).ends[large].contains("command_bytes_max"));
  EXPECT_TRUE(at(1).ends[last].contains("needs a snapshot"));
  EXPECT_TRUE(at(1).lines.contains("call save_snapshot()"));
  save(1);
  write(1, "a");
}

TEST_F(Group, AFullFollowerWaitsQuietlyForASnapshot) {
  at(1).options.message_bytes = 1'000;
  at(3).options.command_bytes_max = 1'000;
  at(3).options.log_bytes_max = 8'000;
  found(3);
  for (int count = 0; count < 30; ++count) write(1, std::string(900, 'x'));
  ASSERT_LT(at(3).state.size(), at(1).state.size());
  sent_.clear();
  run(1);
  EXPECT_LT(sent_.size(), 50U);
  save(3);
  run(5);
  EXPECT_EQ(at(3).state.size(), at(1).state.size());
}

// The first entry of a new leader produces no task, so a user's snapshot may end before the commit index.
TEST_F(Group, AFullFollowerTakesEntriesIfASnapshotCoversAllItsCommands) {
  at(1).options.message_bytes = 1'000;
  at(2).options.command_bytes_max = 1'000;
  at(2).options.log_bytes_max = 8'000;
  at(2).options.election_timeout = std::chrono::seconds(5);
  found(2);
  write(1, "a");
  const Index command = raft(2).status().applied;
  ASSERT_FALSE(restart(1));
  lead(1);
  ASSERT_FALSE(raft(2).save_snapshot(command, "a"));
  at(2).is_cut_off = true;
  for (int count = 0; count < 50; ++count) raft(1).propose(std::string(900, 'x'));
  run(40);
  ASSERT_FALSE(raft(1).status().leads);
  at(2).is_cut_off = false;
  lead(1);
}

TEST_F(Group, AMemberThatWasToldOfItsRemovalNeverBecomesAVoter) {
  found(3);
  at(4).raft = join(at(4).options, now_).raft;
  const std::vector<Member> wanted = {{1}, {2}, {3}, {4, "", Member::Role::future_voter}};
  at(2).is_cut_off = at(3).is_cut_off = true;
  raft(1).change_members(wanted);
  run(8);
  at(1).is_cut_off = true;
  at(2).is_cut_off = at(3).is_cut_off = false;
  lead(2);
  at(1).is_cut_off = false;
  write(2, "a");
  raft(2).change_members({{1}, {2}, {3}, {5, "", Member::Role::learner}});
  run(300);
  ASSERT_TRUE(raft(4).status().is_removed);
  raft(2).change_members(wanted);
  run(100);
  EXPECT_EQ(raft(2).members().at(3).role, Member::Role::future_voter);
}

TEST_F(Group, TheDeadlineIsEnoughToElectAndToReplayALongLog) {
  found(1);
  for (int count = 0; count < 5'000; ++count) raft(1).propose("a");
  run(1);
  ASSERT_FALSE(restart(1));
  std::size_t commands = 0;
  int outputs = 0;
  for (const Time begun = now_; now_ == begun; ++outputs) {
    const Output output = raft(1).take(now_);
    commands += output.tasks.size();
    output.writes.empty() ? void(now_ = output.deadline) : void(raft(1).stored(output.writes[0].number));
  }
  EXPECT_EQ(commands, 5'000U);
  EXPECT_LT(outputs, 20);
}

TEST_F(Group, AMemberThatHasMissedAMoveAnswersAtTheNewAddress) {
  for (const MemberId id : {1, 2, 3}) at(id).options.address = std::to_string(id);
  found(3);
  at(3).is_cut_off = true;
  raft(1).change_members({{1, "new"}, {2, "2"}, {3, "3"}});
  at(1).options.address = "new";
  run(1);
  ASSERT_FALSE(restart(1));
  lead(1);
  at(2).is_cut_off = true;
  at(3).is_cut_off = false;
  run(3);
  write(1, "a");
}

TEST_F(Group, AMemberThatHasMovedIsReachedAlthoughItLastSentFromElsewhere) {
  for (const MemberId id : {1, 2, 3}) at(id).options.address = std::to_string(id);
  found(3);
  raft(1).change_members({{1, "1"}, {2, "2"}, {3, "new"}});
  write(1, "a");
  EXPECT_TRUE(at(3).lines.contains("another address"));
  at(3).options.address = "new";
  at(3) = {.options = at(3).options, .raft = join(at(3).options, now_).raft};
  run(5);
  EXPECT_EQ(at(3).state, "a");
}

TEST_F(Group, ATransferIsDoneOnlyIfAnElectionHasBegun) {
  found(3);
  at(1).is_cut_off = true;
  run(5);
  const Request transfer = raft(1).transfer_leadership(2);
  run(15);
  EXPECT_TRUE(at(1).ends[transfer].starts_with("failed 2")) << at(1).ends[transfer];
}

TEST_F(Group, AChangeWhoseJointListIsTooLongIsRefused) {
  found(2);
  std::vector<Member> members{{1}};
  for (MemberId id = 3; members.size() < 1'024; ++id) members.push_back({id, "", Member::Role::learner});
  const Request change = raft(1).change_members(members);
  run(1);
  EXPECT_TRUE(at(1).ends[change].contains("at most 1,024")) << at(1).ends[change];
}

TEST_F(Group, ALowerLimitOfTheLogDoesNotStopTheGroup) {
  at(1).options.message_bytes = 1;
  found(3);
  at(3).is_cut_off = true;
  for (int count = 0; count < 30; ++count) write(1, std::string(100, 'x'));
  at(2).is_cut_off = true;
  for (const MemberId id : {1, 3}) {
    at(id).options.command_bytes_max = 100;
    at(id).options.log_bytes_max = 1'000;
    ASSERT_FALSE(restart(id));
  }
  lead(1);
  EXPECT_EQ(at(3).state.size(), 3'000U);
}

TEST_F(Group, LateWritesOfTheRunBeforeAreIgnored) {
  found(1);
  at(1).holds_writes = true;
  for (int count = 0; count < 6; ++count) raft(1).propose("late"), run(1);
  const std::vector<Write> late = at(1).held;
  ASSERT_FALSE(restart(1));
  lead(1);
  write(1, "a");
  for (const Write& write : late) at(1).disk.push_back(write.bytes);
  ASSERT_FALSE(restart(1));
  lead(1);
  EXPECT_EQ(at(1).state, "a");
}

TEST_F(Group, AWriteThatBeginsAnewNamesItsSnapshotAndComesAlone) {
  found(1);
  write(1, "a");
  at(1).holds_writes = true;
  save(1);
  for (int count = 0; count < 3; ++count) raft(1).propose("b"), run(1);
  ASSERT_EQ(at(1).held.size(), 1U);
  EXPECT_EQ(at(1).held[0].snapshot, raft(1).status().applied);
  EXPECT_TRUE(says(raft(1).stored(at(1).held[0].number + 1), Code::bad_request, "has not given out"));
  const std::uint64_t number = at(1).held[0].number;
  release_writes(at(1));
  run(1);
  EXPECT_EQ(at(1).state, "abbb");
  EXPECT_TRUE(raft(1).stored(number + 2)) << "the three proposals share one write";
}

TEST_F(Group, AStartSaysWhatIsWrong) {
  const Options good = at(1).options;
  EXPECT_TRUE(says(open(good, {}, now_).error, Code::not_found, "call create()"));
  EXPECT_TRUE(says(open(good, {std::string(1'000, 'x')}, now_).error, Code::corrupt, "call join()"));
  EXPECT_TRUE(says(create(good, {{2}}, now_).error, Code::bad_request, "self is not among"));
  EXPECT_TRUE(says(open(good, {std::string(1'000, '\0')}, now_).error, Code::not_found, "call create()"));
  EXPECT_TRUE(says(create(good, {{1, "here"}}, now_).error, Code::bad_request, "Options::address"));
  EXPECT_TRUE(says(create(good, {}, now_).error, Code::bad_request, "no voters"));
  EXPECT_TRUE(says(join({.self = 1}, now_).error, Code::bad_request, "must not be 0"));
  EXPECT_TRUE(says(join({.group = 1, .self = 1, .election_timeout = {}}, now_).error, Code::bad_request, "heartbeat"));
  found(2);
  EXPECT_TRUE(says(open(good, {at(1).disk[0].substr(0, 60)}, now_).error, Code::not_found, "call create()"));
  EXPECT_FALSE(open(good, {at(2).disk[0].substr(0, 60), at(1).disk[0]}, now_).error);
  EXPECT_TRUE(says(open(good, at(2).disk, now_).error, Code::wrong_owner, "of the member 2"));
  EXPECT_TRUE(says(open(good, {at(1).disk[0], at(2).disk[1]}, now_).error, Code::wrong_owner, "are mixed"));
}

TEST_F(Group, ATornFirstWriteIsIgnoredAndADamagedLaterOneIsNot) {
  const auto code_of = [this](const std::vector<std::string>& files) {
    return open(at(1).options, files, now_).error.code;
  };
  for (const Started& started : {create(at(1).options, {{1}, {2}}, now_), join(at(1).options, now_)}) {
    const std::string first = started.raft->take(now_).writes.at(0).bytes;
    for (std::size_t byte = 0; byte < first.size(); ++byte) {
      std::string changed = first;
      changed[byte] ^= 1;
      EXPECT_EQ(code_of({changed}), Code::not_found) << byte;
      EXPECT_EQ(code_of({first.substr(0, byte), first.substr(0, byte)}), Code::not_found) << byte;
    }
    EXPECT_EQ(code_of({std::string(44, '\0') + first.substr(44)}), Code::not_found);
    EXPECT_EQ(code_of({first.substr(0, 30) + std::string(100, 'x')}), Code::not_found);
  }
  found(1);
  write(1, "a");
  save(1);
  run(1);
  ASSERT_EQ(at(1).disk.size(), 1U);
  for (std::size_t bit = 0; bit < at(1).disk[0].size() * 8; ++bit) {
    std::string changed = at(1).disk[0];
    changed[bit / 8] = static_cast<char>(changed[bit / 8] ^ 1 << bit % 8);
    EXPECT_EQ(code_of({changed}), Code::corrupt) << bit;
  }
}

TEST_F(Group, DamageBeforeTheLastWriteIsNoTornWrite) {
  found(1);
  write(1, "a");
  std::string file;
  for (const std::string& bytes : at(1).disk) file += bytes;
  for (std::size_t byte = 0; byte < file.size() - at(1).disk.back().size(); ++byte) {
    std::string changed = file;
    changed[byte] ^= 1;
    EXPECT_EQ(open(at(1).options, {changed}, now_).error.code, Code::corrupt) << byte;
  }
}

TEST_F(Group, AWriteInsideATornCommandIsNotBelieved) {
  found(1);
  at(2).raft = create(at(2).options, {{2}}, now_).raft;
  for (int round = 0; round < 20; ++round) run(1), save(2), raft(2).propose("x");
  write(1, at(2).disk[0] + "end");
  at(1).disk.back().pop_back();
  EXPECT_FALSE(restart(1));
}

}  // namespace
}  // namespace zraft::core::test
