// SPDX-License-Identifier: Apache-2.0
//
// When a session refuses writes. The state machine of these tests applies one write in 5 ms.
#include "zraft/client/writes/write_limit.h"

#include <gtest/gtest.h>

#include "test/net/fake_network.h"

namespace zraft::client::test {
namespace {

class WriteLimits : public testing::Test {
 protected:
  static constexpr int steps_per_second = 200;
  static constexpr std::size_t backlog_max = 100'000;

  void offer(int count) {
    for (; count > 0 && backlog_ < backlog_max; --count) {
      if (limit_.admit(backlog_, loop_.now() + timeout_)) {
        limit_.on_begun(++backlog_);
      } else {
        ++refused_;
      }
    }
  }
  // `load`: a multiple of the machine's capacity.
  void run(int seconds, int load) {
    for (int step = 0; step < seconds * steps_per_second; ++step) {
      offer(load);
      loop_.advance(Duration::milliseconds(5));
      if (backlog_ == 0 || !has_leader_) continue;
      --backlog_;
      ++applied_;
      limit_.on_applied(1, is_machine_busy_);
    }
  }

  net::test::FakeLoop loop_;
  WriteLimit limit_{loop_, backlog_max};
  Duration timeout_ = Duration::seconds(30);
  std::size_t backlog_ = 0;
  int refused_ = 0;
  int applied_ = 0;
  bool has_leader_ = true;
  bool is_machine_busy_ = true;
};

TEST_F(WriteLimits, KeepTheMachineBusyAndTheBacklogShortInAnOverload) {
  run(10, 10);
  EXPECT_EQ(applied_, 10 * steps_per_second);
  EXPECT_LE(backlog_, 100U);
  run(1, 0);
  refused_ = 0;
  offer(5'000);
  EXPECT_EQ(refused_, 0) << "a second later, a burst is taken again";
}

TEST_F(WriteLimits, LeaveHalfOfAShortTimeout) {
  timeout_ = Duration::milliseconds(200);
  run(10, 10);
  EXPECT_LE(backlog_, 20U);
}

TEST_F(WriteLimits, LetTheWritesOfAPatientCallerWaitForHalfOfTheirTimeout) {
  limit_.be_patient();
  timeout_ = Duration::seconds(4);
  run(10, 10);
  EXPECT_GT(backlog_, 300U);
  EXPECT_LE(backlog_, 400U);
}

TEST_F(WriteLimits, MayLetAllWritesWait) {
  limit_.refuse_none();
  run(10, 10);
  EXPECT_EQ(refused_, 0);
  EXPECT_LE(limit_.window(), 100U);
}

TEST_F(WriteLimits, LetABurstAndAFixedNumberInFlightWait) {
  offer(5'000);
  run(10, 1);
  EXPECT_EQ(refused_, 0);
}

TEST_F(WriteLimits, NoticeABacklogThatCannotGrow) {
  offer(backlog_max);
  run(1, 1);
  EXPECT_GT(refused_, 0);
}

TEST_F(WriteLimits, TakeNoElectionAndNoSlowNetworkForOverload) {
  has_leader_ = false;
  run(5, 1);
  has_leader_ = true;
  run(5, 1);
  is_machine_busy_ = false;
  run(5, 10);
  EXPECT_EQ(refused_, 0);
}

}  // namespace
}  // namespace zraft::client::test
