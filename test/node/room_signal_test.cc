// SPDX-License-Identifier: Apache-2.0
//
// A task that waits for free capacity runs when some capacity is freed, and not otherwise.
#include "zraft/node/room_signal.h"

#include <gtest/gtest.h>

#include <deque>

#include "test/node/bench.h"
#include "zraft/node/allowance.h"

namespace zraft::node::test {
namespace {

class WaitingForRoom : public testing::Test {
 protected:
  static constexpr Duration pause = Duration::milliseconds(10);

  void ask() {
    ++asked_;
    share_ = room_.take(60);
    if (share_ == nullptr) waiter_->wait(room_.room());
  }

  zraft::test::ManualLoop loop_;
  Allowance room_ = 100;
  Allowance::Share share_;
  int asked_ = 0;
  std::optional<RoomWaiter> waiter_{std::in_place, loop_, pause, [this] { ask(); }};
};

TEST_F(WaitingForRoom, CostsNothingUntilSomeIsFreed) {
  Allowance::Charge other(room_, 80);
  ask();
  loop_.advance(Duration::seconds(60));
  EXPECT_EQ(asked_, 2);
  other.set(40);
  loop_.advance(Duration::nanoseconds(1));
  EXPECT_NE(share_, nullptr);
  other.set(0);
  loop_.advance(Duration::seconds(1));
  EXPECT_EQ(asked_, 3);
}

TEST_F(WaitingForRoom, MissesNothingThatIsFreedBetweenTheLookAndTheWait) {
  waiter_->wait(room_.room());
  loop_.advance(Duration::nanoseconds(1));
  EXPECT_NE(share_, nullptr);
}

TEST_F(WaitingForRoom, LooksOnceInAPauseHoweverOftenALittleIsFreed) {
  const Allowance::Charge other(room_, 80);
  ask();
  for (int step = 0; step < 1'000; ++step) {
    static_cast<void>(room_.take(1));
    loop_.advance(pause / 100);
  }
  EXPECT_TRUE(10 <= asked_ && asked_ <= 12) << asked_;
}

TEST_F(WaitingForRoom, ManyWaitersPassThroughOnePlaceInFewPauses) {
  constexpr std::size_t count = 100;
  std::deque<RoomWaiter> waiters;
  std::size_t passed = 0;
  for (std::size_t at = 0; at < count; ++at) {
    waiters.emplace_back(loop_, pause, [&, at] {
      if (!room_.has_room(60)) return waiters[at].wait(room_.room());
      share_ = room_.take(60);
      ++passed;
      loop_.wake_at(loop_.now() + pause / 50, [this] { share_.reset(); });
    });
    waiters.back().wait(room_.room());
  }
  loop_.advance(pause * 10);
  EXPECT_EQ(passed, count);
}

TEST_F(WaitingForRoom, IsWokenByAnotherHolderOfTheAccount) {
  const auto account = std::make_shared<MemoryAccount>(std::uint64_t{256} << 20);
  room_ = Allowance(account, {.kind = MemoryKind::requests, .least_part = INT64_MAX});
  Allowance::Charge other(Allowance(account, {.kind = MemoryKind::logs}), std::size_t{256} << 20);
  ask();
  loop_.advance(Duration::seconds(1));
  ASSERT_EQ(share_, nullptr);
  other.set(0);
  loop_.advance(Duration::nanoseconds(1));
  EXPECT_NE(share_, nullptr);
}

TEST_F(WaitingForRoom, EndsWithTheWaiter) {
  Allowance::Charge other(room_, 80);
  ask();
  loop_.advance(Duration::seconds(1));
  other.set(0);
  waiter_.reset();
  loop_.advance(Duration::seconds(1));
  EXPECT_EQ(share_, nullptr);
}

}  // namespace
}  // namespace zraft::node::test
