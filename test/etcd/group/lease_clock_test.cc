// SPDX-License-Identifier: Apache-2.0
//
// The time that clients see of their leases.
#include "zraft/etcd/group/lease_clock.h"

#include "test/client/bench.h"

namespace zraft::etcd {
namespace {

class LeaseClockTest : public client::test::SessionBench {
 protected:
  GroupClient group_{loop_, network_, {.own_address = "a:1"}, Random(3)};
  LeaseClock clock_{group_};
};

// Go's package `concurrency` is tested with a server that rounds down.
TEST_F(LeaseClockTest, ANewLeaseHasLessThanItsWholeTimeLeft) {
  EXPECT_EQ(clock_.left({.lease = 1, .seconds = 90, .renewed = 5}), 89);
  EXPECT_EQ(clock_.left({.lease = 1, .seconds = 0, .renewed = 5}), 0);
}

}  // namespace
}  // namespace zraft::etcd
