// SPDX-License-Identifier: Apache-2.0
//
// Stores on three hosts with different memory: the default quota, its warning, and the history of an idle group.
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>

#include "test/host/host_world.h"
#include "zraft/base/versions.h"
#include "zraft/host/store/quota_manager.h"
#include "zraft/kv/messages.h"
#include "zraft/kv/revisions.h"
#include "zraft/machines/memory_kv.h"
#include "zraft/machines/store/parity.h"

namespace zraft::host::test {
namespace {

constexpr std::uint64_t small_memory = 200'000;

class StoresOfHosts : public ::testing::Test {
 protected:
  StoresOfHosts() {
    for (const std::string name : {"n2", "n3"}) hosts_.push_back(std::make_unique<HostWorld>(first_, name));
    for (std::size_t n = 1; n <= 3; ++n) {
      host(n).options.log_bytes_retained = 0;
      // Each process needs a different random id in its beats (periodic messages between hosts).
      host(n).options.seed = n;
      host(n).options.quota_bytes = n == 3 ? small_memory : 100 * small_memory;
      host(n).backends["counted"] = [] {
        return std::make_unique<machines::MemoryKv>(machines::KvLimits{}, machines::Revisions::counted);
      };
      host(n).must_start();
    }
    create("kv", 1);
  }
  ~StoresOfHosts() override {
    for (const auto& one : hosts_) one->end();
  }

  HostWorld& host(std::size_t n) { return n == 1 ? first_ : *hosts_[n - 2]; }
  static raft::Member member(std::size_t n) {
    const std::string name = "n" + std::to_string(n);
    return {{100 + n}, name + "@" + name + ":1"};
  }
  // Creates a group on all three hosts, with the first host as its leader.
  void create(const std::string& group, std::uint64_t id) {
    for (std::size_t n = 1; n <= 3; ++n) {
      net::StartPeer start = lone_peer(group, id);
      start.backend = "counted";
      start.self = member(n).id;
      start.peer = member(n).peer;
      start.version = versions::newest;
      start.membership = raft::membership_of({member(1), member(2), member(3)});
      EXPECT_EQ(host(n).told(start).error.code, Code::ok);
    }
    first_.run(Duration::seconds(2));
    for (std::size_t n = 1; n <= 3; ++n) host(n).told(net::TransferLeadership{group, member(1).id});
    first_.run(Duration::seconds(1));
  }
  net::PeerStatus status(std::size_t n, const std::string& group = "kv") {
    return std::get<net::Status>(host(n).told(net::GetStatus{group}).body).peers.at(0);
  }
  kv::Outcome write(const kv::Command& command, const std::string& group = "kv") {
    first_.run(Duration::milliseconds(20));
    return kv::decode_outcome(std::get<net::Data>(first_.propose(group, kv::encode(command)).body).data).value();
  }
  static Bytes key_of(int number) { return std::to_string(number) + Bytes(2'000, 'k'); }
  // Returns the number of keys that the group has accepted. Each takes 2,000 bytes of memory.
  int fill(const std::string& group = "kv", int values_max = 1'000) {
    for (int number = 0; number < values_max; ++number) {
      const kv::Outcome outcome = write(kv::Put{key_of(number), ""}, group);
      if (std::holds_alternative<kv::Refused>(outcome)) return number;
    }
    return values_max;
  }

  HostWorld first_;
  std::vector<std::unique_ptr<HostWorld>> hosts_;
};

TEST_F(StoresOfHosts, TheMemberWithTheLeastMemoryDecides) {
  EXPECT_NEAR(fill(), 95, 10);
  first_.run(Duration::seconds(1));
  for (std::size_t n = 1; n <= 3; ++n) {
    EXPECT_NEAR(static_cast<double>(status(n).quota_bytes), small_memory, small_memory / 10.0);
    EXPECT_LE(status(n).data_bytes, status(n).quota_bytes);
    EXPECT_EQ(std::ranges::count_if(host(n).said, [](const auto& line) { return has(line, "of its quota"); }), 1);
  }
}

class ValuesOfHosts : public StoresOfHosts {
 protected:
  ValuesOfHosts() {
    for (int number = 0; number < 300; ++number) write(kv::Put{std::to_string(number), value_});
    first_.run(Duration::seconds(1));
    for (std::size_t n = 1; n <= 3; ++n) EXPECT_EQ(host(n).told(net::SaveSnapshot{"kv"}).error.code, Code::ok);
  }
  // Returns the value, or the code of the error.
  Bytes get(std::size_t n, const Bytes& key) {
    const net::Reply reply = host(n).told(
        net::Query{.group = "kv", .consistency = net::Consistency::stale, .data = kv::encode(kv::Query(kv::Get{key}))});
    if (reply.error.code != Code::ok) return Bytes(name_of(reply.error.code));
    const kv::Answer answer = kv::decode_answer(std::get<net::Data>(reply.body).data).value();
    return std::holds_alternative<kv::Found>(answer) ? std::get<kv::Found>(answer).value : "absent";
  }
  // Flips a bit in a block of host `n`'s last part. Counted from the end, block 0 is the parity, and block 1 ends with
  // the last value.
  void damage(std::size_t n, std::uint64_t blocks_from_end) {
    const std::string part = host(n).paths("zraft.part-").back();
    host(n).disk.flip(part, host(n).content(part).size() - 1 - blocks_from_end * machines::parity_bytes, 0);
  }

  const Bytes value_ = Bytes(2'000, 'v');  // 300 such values are three times the memory of the third host
};

TEST_F(ValuesOfHosts, AMemberCorrectsOneDamagedBlockAloneAndRewritesThePart) {
  host(2).end();
  host(1).end();
  const Bytes intact = host(3).content(host(3).paths("zraft.part-").back());
  damage(3, 1);
  EXPECT_EQ(get(3, "299"), value_);
  first_.run(Duration::seconds(3));
  EXPECT_EQ(std::ranges::count_if(host(3).said, [](const auto& line) { return has(line, "check the disk"); }), 1);
  EXPECT_TRUE(host(3).content(host(3).paths("zraft.part-").back()) == intact);
}

TEST_F(ValuesOfHosts, AMemberThatFindsADamagedValueRepairsItselfFromTheOthers) {
  damage(3, 0);
  damage(3, 1);
  EXPECT_EQ(get(3, "0"), value_);
  EXPECT_EQ(get(3, "299"), "stopped");
  first_.run(Duration::seconds(10));
  EXPECT_EQ(get(3, "299"), value_);
}

TEST_F(ValuesOfHosts, AFlippedBitAnywhereInAPartChangesNoAnswerOfARunningMember) {
  host(2).end();
  host(1).end();
  for (std::size_t at = 0; at < 30'000; at += 2'999) {
    const std::string part = host(3).paths("zraft.part-").back();
    host(3).disk.flip(part, at, 0);
    for (int key = 0; key < 300; ++key) ASSERT_EQ(get(3, std::to_string(key)), value_) << at;
    host(3).restart();
    first_.run(Duration::seconds(3));
  }
}

class DamagedHosts : public StoresOfHosts {
 protected:
  // Creates a snapshot part of 4 MB, which has four chunks.
  DamagedHosts() {
    for (std::size_t n = 1; n <= 3; ++n) host(n).options.quota_bytes = 100 * small_memory;
    for (std::size_t n = 1; n <= 3; ++n) host(n).restart();
    first_.run(Duration::seconds(3));
    for (std::size_t n = 2; n <= 3; ++n) host(n).told(net::TransferLeadership{"kv", member(1).id});
    first_.run(Duration::seconds(1));
    for (int number = 0; number < 70; ++number) write(kv::Put{Bytes(60'000, 'k') + std::to_string(number), "v"});
    first_.run(Duration::seconds(1));
    for (std::size_t n = 1; n <= 3; ++n) save(n);
  }
  void save(std::size_t n) { EXPECT_EQ(host(n).told(net::SaveSnapshot{"kv"}).error.code, Code::ok); }
  // Damages two blocks in one chunk of host `n`'s part, which is more than the parity can correct.
  void damage(std::size_t n, std::uint64_t chunk) {
    const std::string part = host(n).paths("zraft.part-").front();
    for (const std::uint64_t at : {5'000U, 10'000U}) host(n).disk.flip(part, (chunk << 20) + at, 0);
  }
  // Restarts all hosts, waits, and returns how many members run.
  int restart_all() {
    for (std::size_t n = 1; n <= 3; ++n) host(n).end();
    for (std::size_t n = 1; n <= 3; ++n) host(n).must_start();
    first_.run(Duration::seconds(40));
    int running = 0;
    for (std::size_t n = 1; n <= 3; ++n) {
      const auto is_refusal = [](const auto& line) { return has(line, "cannot run"); };
      EXPECT_TRUE(std::ranges::any_of(host(n).said, is_refusal)) << n;
      const net::Query get{
          .group = "kv", .consistency = net::Consistency::stale, .data = kv::encode(kv::Query(kv::Get{"k"}))};
      running += host(n).told(get).error.code == Code::ok ? 1 : 0;
    }
    return running;
  }
};

TEST_F(DamagedHosts, RepairEachOtherIfTheyAreDamagedInDifferentPlaces) {
  for (std::size_t n = 1; n <= 3; ++n) damage(n, n);
  EXPECT_EQ(restart_all(), 3);
}

TEST_F(DamagedHosts, RepairTheirOwnSnapshotFromTheIntactChunksOfADamagedOne) {
  write(kv::Put{"later", "v"});
  first_.run(Duration::seconds(1));
  for (std::size_t n = 2; n <= 3; ++n) {
    save(n);
    host(n).disk.flip(host(n).paths("table").back(), 20, 0);
  }
  damage(1, 1);
  EXPECT_GE(restart_all(), 1);
}

TEST_F(DamagedHosts, WaitIfAllAreDamagedInTheSamePlace) {
  for (std::size_t n = 1; n <= 3; ++n) damage(n, 1);
  EXPECT_EQ(restart_all(), 0);
}

TEST_F(ValuesOfHosts, AMemberGoesOnAfterReadsHaveFailedForAMoment) {
  host(2).end();
  host(1).end();
  host(3).disk.fail_next_value_reads(1);
  EXPECT_EQ(get(3, "6"), value_);
  host(3).disk.fail_next_value_reads(5);
  EXPECT_EQ(get(3, "7"), "stopped");
  first_.run(Duration::seconds(3));
  EXPECT_EQ(get(3, "7"), value_);
}

TEST_F(ValuesOfHosts, AMissingPartIsWrittenAgainFromItsOpenFile) {
  host(3).disk.unlink(host(3).paths("zraft.part-").back());
  write(kv::Put{"next", ""});
  first_.run(Duration::seconds(1));
  EXPECT_EQ(host(3).told(net::SaveSnapshot{"kv"}).error.code, Code::ok);
  host(3).restart();
  EXPECT_EQ(get(3, "299"), value_);
}

TEST(StoreOfALoneHost, AFullDiskRefusesPutsWithNoSpaceAndTakesDeletions) {
  HostWorld world;
  world.backends["memory"] = [] { return std::make_unique<machines::MemoryKv>(); };
  world.options.max_segment_size = 64 << 10;
  world.must_start();
  net::StartPeer start = lone_peer("kv");
  start.backend = "memory";
  start.version = versions::newest;
  ASSERT_EQ(world.told(start).error.code, Code::ok);
  const auto write = [&world](const kv::Command& command) {
    world.run(Duration::milliseconds(100));
    return world.propose("kv", kv::encode(command)).error.code;
  };
  ASSERT_EQ(write(kv::Put{"k", "v"}), Code::ok);
  world.disk.set_full(true);
  Code code = Code::ok;
  for (int left = 100; left > 0 && code != Code::no_space; --left) code = write(kv::Put{"k", Bytes(4'000, 'v')});
  EXPECT_EQ(code, Code::no_space);
  EXPECT_EQ(write(kv::Delete{"k"}), Code::ok);
  world.disk.set_full(false);
  world.run(Duration::seconds(3));
  EXPECT_EQ(write(kv::Put{"k", "v"}), Code::ok);
}

TEST(StoreOfALoneHost, FreesItsDiskWhileIdleAndBeginsNoHistoryForThat) {
  HostWorld world;
  world.backends["memory"] = [] {
    return std::make_unique<machines::MemoryKv>(machines::KvLimits{.snapshot_part_bytes = 20'000});
  };
  world.must_start();
  net::StartPeer start = lone_peer("kv");
  start.backend = "memory";
  start.version = versions::newest;
  ASSERT_EQ(world.told(start).error.code, Code::ok);
  const auto write_and_save = [&world](int step, const Bytes& value) {
    for (int key = 0; key < 200; ++key) {
      if (key % step != 0) world.propose("kv", kv::encode(kv::Command(kv::Put{std::to_string(key), value})));
    }
    EXPECT_EQ(world.told(net::SaveSnapshot{"kv"}).error.code, Code::ok);
  };
  write_and_save(200, Bytes(2'000, 'v'));
  write_and_save(3, "");
  world.run(Duration::seconds(30));
  std::size_t bytes = 0;
  for (const std::string& part : world.paths("zraft.part-")) bytes += world.content(part).size();
  EXPECT_LT(bytes, 2 * 67 * 2'000);
  EXPECT_EQ(std::get<net::Status>(world.told(net::GetStatus{"kv"}).body).peers.at(0).history_bytes, 0U);
}

TEST_F(StoresOfHosts, AMemberThatIsDownStillCounts) {
  host(3).end();
  first_.run(Duration::seconds(5));
  EXPECT_LT(fill(), 200);
}

TEST_F(StoresOfHosts, ADeletionFreesRoomAtAMemberThatIsDown) {
  const int keys = fill();
  first_.run(Duration::seconds(2));
  host(3).end();
  for (int number = 0; number < keys; ++number) write(kv::Delete{key_of(number)});
  first_.propose("kv", kv::encode(kv::RevisionCommand(kv::Compact{2 * keys + 1})));
  first_.run(Duration::seconds(10));
  EXPECT_NEAR(fill(), keys, 10);
}

TEST_F(StoresOfHosts, ALeaderThatNeverHeardAMemberDoesNotRaiseTheQuota) {
  fill("kv", 20);
  host(3).end();
  host(1).restart();
  first_.run(Duration::seconds(2));
  host(2).told(net::TransferLeadership{"kv", member(1).id});
  EXPECT_LT(fill(), 200);
}

TEST_F(StoresOfHosts, AMemberCountsNoMoreOnceItIsRemovedOrIsALearnerThatIsTooSmall) {
  const auto change = [this](const raft::Membership& wanted) {
    const net::ChangeMembers request{.group = "kv", .expected = status(1).membership_index, .wanted = wanted};
    ASSERT_EQ(first_.told(request).error.code, Code::ok);
  };
  fill();
  const raft::Membership three = status(1).membership;
  raft::Membership learner = three;
  std::erase(learner.voters, member(3).id);
  change(learner);
  EXPECT_LT(fill(), 200);
  first_.propose("kv", kv::encode(kv::RevisionCommand(kv::Configure{.chosen_quota = 2 * small_memory})));
  fill();
  first_.propose("kv", kv::encode(kv::RevisionCommand(kv::Configure{.chosen_quota = 0})));
  EXPECT_EQ(fill("kv", 250), 250);
  for (int number = 20; number < 250; ++number) write(kv::Delete{std::to_string(number)});
  host(3).end();
  change(raft::membership_of({member(1), member(2)}));
  EXPECT_EQ(fill("kv", 250), 250);
}

TEST_F(StoresOfHosts, TheQuotaStaysWhileTheMembersFreeADeletion) {
  const int values = fill();
  first_.run(Duration::seconds(1));
  kv::Transaction all;
  for (int number = 0; number < values; ++number) all.remove(key_of(number));
  write(all);
  write(kv::Put{"a", ""});
  const std::uint64_t quota = status(1).quota_bytes;
  first_.propose("kv", kv::encode(kv::RevisionCommand(kv::Compact{values + 3})));
  first_.run(Duration::milliseconds(10));
  EXPECT_LT(status(1).history_bytes, 1'000U);
  EXPECT_EQ(status(1).quota_bytes, quota);
}

TEST_F(StoresOfHosts, GroupsShareTheMemory) {
  create("other", 2);
  EXPECT_EQ(fill("other", 60), 60);
  EXPECT_NEAR(fill(), 46, 10);
}

TEST_F(StoresOfHosts, TheHistoryOfAGroupWithALargeQuotaLeavesMemoryToTheOthers) {
  create("other", 2);
  first_.propose("other", kv::encode(kv::RevisionCommand(kv::Configure{.chosen_quota = std::uint64_t{8} << 30})));
  for (int i = 0; i < 300; ++i) write(kv::Put{key_of(0), ""}, "other");
  EXPECT_GT(fill(), 50);
}

TEST_F(StoresOfHosts, AChosenQuotaIsRoomThatNoNeighbourTakes) {
  create("other", 2);
  first_.propose("other", kv::encode(kv::RevisionCommand(kv::Configure{.chosen_quota = small_memory / 2})));
  first_.run(Duration::seconds(1));
  EXPECT_NEAR(fill(), 46, 10);
  EXPECT_NEAR(fill("other"), 48, 2);
  EXPECT_FALSE(status(1, "other").lacks_reserve);
}

TEST_F(StoresOfHosts, ANeighbourWithAHugeQuotaDoesNotTakeItEither) {
  create("other", 2);
  first_.propose("other", kv::encode(kv::RevisionCommand(kv::Configure{.chosen_quota = small_memory / 2})));
  first_.propose("kv", kv::encode(kv::RevisionCommand(kv::Configure{.chosen_quota = std::uint64_t{8} << 30})));
  first_.run(Duration::seconds(1));
  EXPECT_NEAR(fill(), 46, 10);
  EXPECT_NEAR(fill("other"), 48, 2);
  EXPECT_TRUE(status(3).lacks_reserve);
}

TEST_F(StoresOfHosts, QuotasThatExceedAHostAreReportedAndLeaveItsOtherGroupsSomeRoom) {
  for (const std::string group : {"a", "bb"}) {
    create(group, 10 + group.size());
    first_.propose(group, kv::encode(kv::RevisionCommand(kv::Configure{.chosen_quota = small_memory * 3 / 4})));
  }
  first_.run(Duration::seconds(1));
  EXPECT_TRUE(status(3, "a").lacks_reserve);
  EXPECT_FALSE(status(1, "a").lacks_reserve);
  EXPECT_TRUE(std::ranges::any_of(host(3).said, [](const auto& line) { return has(line, "the quotas at node n3"); }));
  EXPECT_NEAR(fill(), 12, 4);
}

// With a chosen quota, StoreMemoryPool counts only half of the memory that the account has free.
TEST(RoomOfStores, AReservationLeavesAnEighthToTheOthersAlsoIfTheAccountIsTheLimit) {
  constexpr std::int64_t mebibyte = std::int64_t{1} << 20;
  StoreMemoryPool room(64 * mebibyte, std::make_shared<node::MemoryAccount>(128 * mebibyte));
  room.used = room.doubled = 1;
  room.claimed = room.reservable();
  room.unfilled = room.reservable() - 1;
  const node::Room now = room.now();
  ASSERT_LT(now.left, room.reservable());
  EXPECT_EQ(now.left - static_cast<std::int64_t>(now.reserved), now.total - room.reservable());
}

TEST_F(StoresOfHosts, ASmallStoreGetsNoEntry) {
  const raft::Index before = status(1).last;
  write(kv::Put{"a", "b"});
  first_.run(Duration::seconds(600));
  EXPECT_EQ(status(1).last, raft::next(before));
  EXPECT_GT(status(1).quota_bytes, 0U);
}

TEST_F(StoresOfHosts, AnIdleGroupForgetsInTimeAndIsThenSilent) {
  const kv::Configure wanted{.retention = kv::Retention{.by = kv::Retention::By::age, .amount = 100}};
  first_.propose("kv", kv::encode(kv::RevisionCommand(wanted)));
  for (int i = 0; i < 5; ++i) write(kv::Put{"a", "b"});
  first_.run(Duration::seconds(300));
  const net::Query query{.group = "kv", .data = kv::encode(kv::RevisionQuery(kv::ReadOverview{}))};
  const auto answer = kv::decode_revision_answer(std::get<net::Data>(first_.told(query).body).data);
  EXPECT_EQ(std::get<kv::Overview>(*answer).compacted, 6);
  const raft::Index last = status(1).last;
  first_.run(Duration::seconds(300));
  EXPECT_EQ(status(1).last, last);
}

// The member's applied index is higher than the version of the write, but the member has not applied the write yet.
TEST_F(StoresOfHosts, AReadAfterACountedVersionSeesTheWrite) {
  for (int i = 0; i < 5; ++i) write(kv::Delete{"absent"});
  first_.run(Duration::seconds(1));
  const std::uint64_t version = std::get<kv::Done>(write(kv::Put{"a", "b"})).version;
  ASSERT_LT(version, status(2).applied.value);
  ASSERT_LT(status(2).applied, status(1).applied);
  const net::Query query{.group = "kv",
                         .consistency = net::Consistency::after,
                         .data = kv::encode(kv::Query(kv::Get{"a"})),
                         .after = {version}};
  const auto answer = kv::decode_answer(std::get<net::Data>(host(2).told(query).body).data);
  EXPECT_TRUE(std::holds_alternative<kv::Found>(*answer));
}

TEST_F(StoresOfHosts, AMemberThatRestartsWithLessMemoryAndDiesStopsNoWrite) {
  fill("kv", 10);
  host(3).options.quota_bytes = small_memory / 4;
  host(3).options.seed = 4;
  host(3).restart();
  first_.run(Duration::seconds(3));
  host(3).end();
  first_.run(Duration::seconds(3'600));
  EXPECT_NEAR(fill(), 95, 10);
  EXPECT_EQ(status(1).too_small, std::vector{member(3).id});
  EXPECT_EQ(std::ranges::count_if(first_.said, [](const auto& line) { return has(line, "too little memory"); }), 1);
}

TEST_F(StoresOfHosts, LessMemoryCountsOnceItLasts) {
  fill("kv", 10);
  host(3).options.quota_bytes = small_memory / 2;
  host(3).options.seed = 4;
  host(3).restart();
  first_.run(Duration::seconds(610));
  EXPECT_NEAR(fill(), 47, 6);
  EXPECT_TRUE(status(1).too_small.empty());
}

TEST_F(StoresOfHosts, ANewLeaderKnowsHowLongItHasHadLessMemory) {
  fill("kv", 10);
  host(3).options.quota_bytes = small_memory / 2;
  host(3).options.seed = 4;
  host(3).restart();
  first_.run(Duration::seconds(610));
  ASSERT_EQ(host(1).told(net::TransferLeadership{"kv", member(3).id}).error.code, Code::ok);
  first_.run(Duration::seconds(1));
  EXPECT_NEAR(static_cast<double>(status(1).quota_bytes), small_memory / 2.0, small_memory / 20.0);
}

}  // namespace
}  // namespace zraft::host::test
