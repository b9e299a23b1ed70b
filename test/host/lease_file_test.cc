// SPDX-License-Identifier: Apache-2.0
//
// A host that restarts with a shorter election timeout keeps the promises of its leases
// (zraft/directories/lease_file.h).
#include <gtest/gtest.h>

#include "test/host/host_world.h"

namespace zraft::host::test {
namespace {

// One host with one of a group's two voters. The voter campaigns as soon as it may, and never wins.
class LeaseFile : public ::testing::Test {
 protected:
  void start(std::int64_t seconds, bool has_leases) {
    if (world_.is_up()) world_.end(sim::Ending::power_lost);
    world_.options.election_timeout = Duration::seconds(seconds);
    world_.options.lease_reads = has_leases;
    world_.must_start();
    net::StartPeer peer = lone_peer("g");
    peer.membership = raft::membership_of({{peer.self, peer.peer}, {next(peer.self), "p2@n2:1"}});
    ASSERT_EQ(world_.told(peer).error.code, Code::ok);
  }
  bool campaigns_within(std::int64_t seconds) {
    world_.run(Duration::seconds(seconds));
    return std::get<net::Status>(world_.told(net::GetStatus{"g"}).body).peers.at(0).role == "candidate";
  }

  HostWorld world_;
};

TEST_F(LeaseFile, ALongerPromiseHoldsAcrossRestartsUntilItHasEnded) {
  start(20, true);
  start(1, false);
  EXPECT_FALSE(campaigns_within(5));
  start(1, true);
  EXPECT_FALSE(campaigns_within(19));
  EXPECT_TRUE(campaigns_within(4));
  start(1, true);
  EXPECT_TRUE(campaigns_within(3));
}

TEST_F(LeaseFile, AHostWithoutLeasesPromisesNothing) {
  start(20, false);
  EXPECT_TRUE(world_.paths("lease").empty());
  start(1, false);
  EXPECT_TRUE(campaigns_within(3));
}

TEST_F(LeaseFile, ADamagedOneIsReportedAndReplaced) {
  start(1, true);
  const Bytes intact = world_.content("lease");
  world_.end();
  world_.overwrite("lease", "x");
  start(1, true);
  EXPECT_TRUE(std::ranges::any_of(world_.said, [](const std::string& line) { return has(line, "the file `lease`"); }));
  EXPECT_EQ(world_.content("lease"), intact);
}

TEST_F(LeaseFile, ADamagedOneCountsAsAPromiseAlsoWithoutLeaseReads) {
  start(1, true);
  world_.end();
  world_.overwrite("lease", "x");
  start(1, false);
  EXPECT_EQ(world_.content("lease"), "x") << "a crash now must not forget the promise";
  world_.run(Duration::seconds(2));
  world_.end();
  world_.said.clear();
  start(1, false);
  EXPECT_TRUE(world_.said.empty());
}

}  // namespace
}  // namespace zraft::host::test
