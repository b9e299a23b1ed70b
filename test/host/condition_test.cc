// SPDX-License-Identifier: Apache-2.0
//
// The condition that a member reports must match its admission of writes. For each cause, a test tries a write and
// compares the outcome with the status.
#include <gtest/gtest.h>

#include <algorithm>

#include "test/host/five_hosts.h"
#include "zraft/kv/messages.h"
#include "zraft/kv/revisions.h"

namespace zraft::host::test {
namespace {

using node::Obstacle;

class Conditions : public FiveHosts {
 protected:
  void create(std::size_t members) {
    wanted_.peers.resize(members);
    wanted_.priorities = {{peer(0), 5}};
    ASSERT_EQ(ensure(0).text, "");
    run_seconds(3);
    ASSERT_EQ(status(0).leader, peer(0));
  }
  // Writes a value of this size. Returns why the write was refused, or an empty text if it was accepted.
  std::string put(std::size_t bytes) {
    const Bytes command = kv::encode(kv::Command(kv::Put{std::to_string(++keys_), Bytes(bytes, 'v')}));
    const net::Reply reply = hosts_[0].told(net::Propose{"kv", command}, Duration::seconds(1));
    if (reply.error.code != Code::ok) return reply.error.text;
    const kv::Outcome outcome = kv::decode_outcome(std::get<net::Data>(reply.body).data).value();
    return std::holds_alternative<kv::Refused>(outcome) ? std::get<kv::Refused>(outcome).error.text : "";
  }
  void configure(const kv::Configure& wanted) {
    ASSERT_EQ(hosts_[0].propose("kv", kv::encode(kv::RevisionCommand(wanted))).error.code, Code::ok);
  }
  node::Condition condition(std::size_t n) { return status(n).condition; }

  int keys_ = 0;
};

TEST_F(Conditions, AHealthyMemberCanReadAndWriteAndKnowsItsDisk) {
  create(3);
  for (std::size_t n = 0; n < 3; ++n) {
    EXPECT_TRUE(condition(n).can_read && condition(n).can_write);
    EXPECT_EQ(condition(n).obstacle, Obstacle::none);
    EXPECT_EQ(condition(n).disk.limit, hosts_[n].disk.settings().told_bytes);
    EXPECT_EQ(condition(n).next, node::Resource::disk);
  }
}

TEST_F(Conditions, ADiskThatAnotherProgramFillsIsReportedUntilItIsFreed) {
  create(1);
  configure({.chosen_quota = 8 << 20});
  hosts_[0].disk.set_full(true);
  run_seconds(2);
  EXPECT_FALSE(condition(0).can_write);
  EXPECT_TRUE(node::is_lack_of_space(condition(0).obstacle));
  EXPECT_EQ(condition(0).disk.left(), 0U);
  EXPECT_LE(status(0).quota_bytes, status(0).data_bytes + 1) << "the store cannot reach its quota";
  for (int attempt = 0; attempt < 5; ++attempt, run_seconds(1)) EXPECT_NE(put(1'000), "");
  EXPECT_EQ(std::ranges::count_if(hosts_[0].said, [](const auto& line) { return has(line, "free space there"); }), 1);
  hosts_[0].disk.set_full(false);
  run_seconds(3);
  EXPECT_TRUE(condition(0).can_write) << condition(0).why;
  EXPECT_EQ(put(1'000), "");
}

TEST_F(Conditions, TheDiskOfAFollowerStopsNoWrites) {
  create(3);
  hosts_[1].disk.set_full(true);
  run_seconds(2);
  EXPECT_EQ(put(1'000), "");
  EXPECT_TRUE(condition(0).can_write && condition(1).can_write);
  EXPECT_TRUE(node::is_lack_of_space(condition(1).obstacle));
}

TEST_F(Conditions, AFollowerThatDropsEntriesSaysSo) {
  create(3);
  hosts_[1].disk.set_full(true);
  for (int count = 0; count < 200 && condition(1).obstacle != Obstacle::disk_full; ++count) ASSERT_EQ(put(200'000), "");
  EXPECT_EQ(put(200'000), "");
  EXPECT_TRUE(has(status(1).problem, "takes no more entries")) << condition(1).why;
}

TEST_F(Conditions, ALeaderThatCanHandOverDoesNotSayThatWritesStop) {
  create(3);
  hosts_[0].disk.set_full(true);
  run_seconds(2);
  EXPECT_TRUE(node::is_of_disk(condition(0).obstacle));
  EXPECT_TRUE(condition(0).can_write);
}

TEST_F(Conditions, ARestartRevivesNoOldRefusal) {
  create(1);
  configure({.chosen_quota = 100'000});
  EXPECT_NE(put(200'000), "");
  run_seconds(200);
  hosts_[0].restart();
  run_seconds(3);
  EXPECT_TRUE(condition(0).can_write) << condition(0).why;
  EXPECT_NE(put(200'000), "");
  EXPECT_FALSE(condition(0).can_write);
}

TEST_F(Conditions, AWriteThatIsTooLargeForTheRestOfTheQuotaCountsUntilOneFits) {
  create(3);
  configure({.chosen_quota = 100'000});
  EXPECT_EQ(put(60'000), "");
  EXPECT_TRUE(has(put(60'000), "has reached its quota"));
  run_seconds(1);
  for (std::size_t n = 0; n < 3; ++n) {
    EXPECT_FALSE(condition(n).can_write);
    EXPECT_EQ(condition(n).obstacle, Obstacle::quota);
    EXPECT_TRUE(has(condition(n).why, "writes of about 600")) << condition(n).why;
    EXPECT_EQ(condition(n).next, node::Resource::quota);
  }
  EXPECT_EQ(put(1'000), "");
  EXPECT_TRUE(condition(0).can_write);
  EXPECT_NE(put(60'000), "");
  run_seconds(200);
  EXPECT_TRUE(condition(0).can_write) << "nobody has tried such a write for long";
  EXPECT_NE(put(60'000), "");
  configure({.chosen_quota = 1'000'000});
  EXPECT_TRUE(condition(0).can_write);
}

TEST_F(Conditions, AStoreWithRoomInItsQuotaNamesTheMemory) {
  hosts_[0].options.quota_bytes = 10'000;
  hosts_[0].restart();
  create(1);
  configure({.chosen_quota = 20 << 20});
  std::string refusal;
  for (int attempt = 0; attempt < 1'000 && refusal.empty(); ++attempt) refusal = put(200);
  EXPECT_TRUE(has(refusal, "the memory of a node is full")) << refusal;
  EXPECT_EQ(condition(0).obstacle, Obstacle::memory);
  EXPECT_EQ(condition(0).next, node::Resource::memory);
  EXPECT_LT(condition(0).memory.left(), 1'000U);
}

TEST_F(Conditions, AMemberTellsAnElectionFromALostMajority) {
  create(3);
  hosts_[1].end();
  hosts_[2].end();
  run_seconds(4);
  EXPECT_FALSE(condition(0).can_read || condition(0).can_write);
  EXPECT_EQ(condition(0).obstacle, Obstacle::electing);
  run_seconds(30);
  EXPECT_EQ(condition(0).obstacle, Obstacle::no_leader);
  hosts_[1].must_start();
  run_seconds(5);
  EXPECT_TRUE(condition(0).can_read && condition(0).can_write);
}

}  // namespace
}  // namespace zraft::host::test
