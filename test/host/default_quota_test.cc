// SPDX-License-Identifier: Apache-2.0
//
// The default quota for a store of 400 bytes, computed from the free memory that three voters report.
#include "zraft/host/store/default_quota.h"

#include <gtest/gtest.h>

#include "zraft/base/random.h"
#include "zraft/raft/types.h"

namespace zraft::host {
namespace {

class DefaultQuotas : public testing::Test {
 protected:
  static DefaultQuota decide(const std::vector<node::Room>& rooms, std::uint64_t quota = 8'000) {
    return default_quota_for({.bytes = 400, .needed = 400, .quota = quota},
                             raft::membership_of({{{1}, "a@a:1"}, {{2}, "b@b:1"}, {{3}, "c@c:1"}}),
                             [&rooms](raft::NodeId id) { return rooms.at(id.value - 1); });
  }
  static node::Room room(std::int64_t total) { return {.total = total, .left = total - 400}; }
  static node::Room with_unaccounted(node::Room room, std::int64_t bytes) {
    room.left -= bytes;
    room.unaccounted = room.lost = static_cast<std::uint64_t>(bytes);
    return room;
  }

  const node::Room large_ = room(10'000);
};

TEST_F(DefaultQuotas, AMinorityThatArrivesTooSmallIsNamedAndDoesNotCount) {
  for (const std::uint64_t before : {0U, 8'000U}) {
    const DefaultQuota quota = decide({large_, large_, room(550)}, before);
    EXPECT_EQ(quota.bytes, 8'000U);
    EXPECT_EQ(quota.too_small, std::vector<raft::NodeId>{{3}});
  }
  EXPECT_EQ(decide({large_, room(550), room(550)}).bytes, 440U);
  EXPECT_EQ(decide({large_, large_, room(550)}, 440).bytes, 440U) << "the store has grown up to this member";
}

TEST_F(DefaultQuotas, LessMemoryLowersAQuotaInForceOnlyOnceItLasts) {
  node::Room small = room(1'000);
  EXPECT_EQ(decide({large_, large_, small}, 0).bytes, 800U);
  EXPECT_EQ(decide({large_, large_, small}).bytes, 8'000U);
  small.age = node::Room::Age::reduced;
  EXPECT_EQ(decide({large_, large_, small}, 0).bytes, 8'000U);
  EXPECT_EQ(decide({large_, large_, small}, 4'000).bytes, 4'000U) << "it may get its former memory back";
  small.age = node::Room::Age::lasting;
  EXPECT_EQ(decide({large_, large_, small}).bytes, 800U);
}

TEST_F(DefaultQuotas, AMemberThatHoldsEachStoreButNotAllLeavesTheQuotaAsItIs) {
  for (const auto age : {node::Room::Age::recent, node::Room::Age::reduced, node::Room::Age::lasting}) {
    const DefaultQuota quota = decide({large_, large_, {.total = 1'250, .left = 0, .age = age}}, 1'000);
    EXPECT_EQ(quota.bytes, 1'000U);
    EXPECT_EQ(quota.too_small, std::vector<raft::NodeId>{{3}});
  }
}

TEST_F(DefaultQuotas, WithEqualMemoryTheFullestMemberDecidesAndTheQuotaMayRise) {
  const node::Room reduced{.total = 1'000, .left = 600, .age = node::Room::Age::reduced};
  EXPECT_EQ(decide({reduced, reduced, reduced}, 500).bytes, 800U);
  EXPECT_EQ(decide({reduced, reduced, {.total = 1'000, .left = 150}}, 500).bytes, 440U);
  EXPECT_EQ(decide({reduced, reduced, {.total = 1'000, .left = 0}}, 800).bytes, 800U) << "a full node has joined";
}

TEST_F(DefaultQuotas, OneOfTwoVotersIsNoMajority) {
  const auto room_of = [this](raft::NodeId id) { return id.value == 1 ? large_ : room(300); };
  const raft::Membership two = raft::membership_of({{{1}, "a@a:1"}, {{2}, "b@b:1"}});
  EXPECT_EQ(default_quota_for({.bytes = 400, .needed = 400, .quota = 8'000}, two, room_of).bytes, 8'000U);
}

TEST_F(DefaultQuotas, UnaccountedMemoryCountsAsFarAsMostVotersHaveIt) {
  const node::Room small = with_unaccounted(room(1'000), 600);
  EXPECT_EQ(decide({large_, large_, small}, 800).bytes, 800U);
  EXPECT_EQ(decide({large_, with_unaccounted(large_, 100), small}, 800).bytes, 720U);
}

TEST_F(DefaultQuotas, NoReportOfOneMemberOverflowsOrRaisesTheQuota) {
  Random random(1);
  const std::vector<std::int64_t> numbers{0, 1, 500, room_max, INT64_MAX, -1, INT64_MIN};
  const auto draw = [&](std::int64_t last) { return numbers.at(static_cast<std::size_t>(random.between(0, last))); };
  for (int round = 0; round < 10'000; ++round) {
    const node::Room odd{draw(6), draw(6), static_cast<std::uint64_t>(draw(6)), static_cast<std::uint64_t>(draw(6)),
                         static_cast<node::Room::Age>(round % 3)};
    ASSERT_LE(decide({large_, odd, large_}).bytes, 8'000U);
  }
}

}  // namespace
}  // namespace zraft::host
