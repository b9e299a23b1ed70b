// SPDX-License-Identifier: Apache-2.0
//
// The service Lease.
#include "zraft/etcd/calls/lease_calls.h"

#include "test/etcd/calls/one_node.h"
#include "zraft/etcd/messages/rpc.pb.h"

namespace zraft::etcd {
namespace {

class LeaseCalls : public test::OneNode {
 protected:
  static constexpr std::size_t renewals_max = 3;
  static constexpr std::int64_t busy_lease = 1;

  void SetUp() override {
    serve_group();
    add_lease_calls(methods_, *group_, renewals_max * renewal_bytes);
    apply(kv::KeepHistory{});
    grant(busy_lease, 100);
  }
  void grant(std::int64_t lease, std::int64_t seconds) { apply(kv::GrantLease{.lease = lease, .seconds = seconds}); }
  void grant_many(std::int64_t count, std::int64_t seconds) {
    for (std::int64_t number = 0; number < count; ++number) grant(1'000 + number, seconds);
  }
};

// The tests of Go's package `concurrency` expect a server that rounds the remaining time down.
TEST_F(LeaseCalls, ANewLeaseHasLessThanItsWholeTimeLeft) {
  etcdserverpb::LeaseTimeToLiveRequest request;
  request.set_id(busy_lease);
  const Running asked = begin_call("/etcdserverpb.Lease/LeaseTimeToLive", request);
  serve_for(200);
  EXPECT_EQ(asked.heard->last<etcdserverpb::LeaseTimeToLiveResponse>().ttl(), 99);
}

TEST_F(LeaseCalls, TheListHasEachLeaseOnceInTheOrderOfTheRenewals) {
  constexpr int count = kv::ReadLeases::page_size + 5;
  grant_many(count, 100);
  // Renew a lease before each read, so that a lease from the first page also appears on the second.
  before_each_read_ = [this, lease = 1'000]() mutable { apply(kv::RenewLeases{{lease++}}); };
  const Running list = begin_call("/etcdserverpb.Lease/LeaseLeases", etcdserverpb::LeaseLeasesRequest());
  serve_for(200);
  const auto answer = list.heard->last<etcdserverpb::LeaseLeasesResponse>();
  ASSERT_EQ(answer.leases_size(), count + 1);
  EXPECT_EQ(answer.leases(0).id(), busy_lease);
}

TEST_F(LeaseCalls, ListsWaitForRoomAndThenEnd) {
  etcdserverpb::LeaseTimeToLiveRequest request;
  request.set_id(busy_lease);
  request.set_keys(true);
  const auto begin_without_room = [&] {
    Running running{.heard = std::make_shared<test::Told>(nullptr), .call = nullptr};
    running.heard->is_room_left = false;
    running.call = methods_.at("/etcdserverpb.Lease/LeaseTimeToLive").begin(running.heard);
    running.call->on_message(request);
    return running;
  };
  const Running served = begin_without_room();
  const Running refused = begin_without_room();
  serve_for(1'000);
  EXPECT_TRUE(served.heard->answers.empty());
  served.heard->give_room();
  serve_for(20'000);
  EXPECT_EQ(served.heard->last<etcdserverpb::LeaseTimeToLiveResponse>().grantedttl(), 100);
  EXPECT_EQ(refused.heard->end.value().code, Status::Code::unavailable);
}

TEST_F(LeaseCalls, TheRenewalsThatWaitAreLimited) {
  etcdserverpb::LeaseKeepAliveRequest request;
  request.set_id(busy_lease);
  const auto keep_alive = [&] { return begin_call("/etcdserverpb.Lease/LeaseKeepAlive", request); };
  for (std::size_t count = 0; count < renewals_max; ++count) EXPECT_FALSE(keep_alive().heard->end);
  const Running refused = keep_alive();
  ASSERT_TRUE(refused.heard->end) << "although the other clients have left";
  EXPECT_EQ(refused.heard->end->code, Status::Code::resource_exhausted);
  serve_for(200);
  const Running later = keep_alive();
  serve_for(200);
  EXPECT_EQ(later.heard->last<etcdserverpb::LeaseKeepAliveResponse>().ttl(), 100);
}

}  // namespace
}  // namespace zraft::etcd
