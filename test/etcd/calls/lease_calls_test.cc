// SPDX-License-Identifier: Apache-2.0
//
// The service Lease, and the end of leases, in a group whose other leases are renewed all the time.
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
    group_.emplace(loop_, network_, GroupClient::Options{.own_address = "a:1"}, Random(3));
    clock_.emplace(*group_);
    add_lease_calls(methods_, *group_, *clock_, renewals_max);
    apply(kv::KeepHistory{});
    grant(busy_lease, 100);
  }
  void grant(std::int64_t lease, std::int64_t seconds) { apply(kv::GrantLease{.lease = lease, .seconds = seconds}); }
  void grant_many(std::int64_t count, std::int64_t seconds) {
    for (std::int64_t number = 0; number < count; ++number) grant(1'000 + number, seconds);
  }
  void renew_all_the_time() {
    before_each_read_ = [this] { apply(kv::RenewLeases{{busy_lease}}); };
  }
  bool exists(std::int64_t lease) {
    const auto answer = store_.query(encode(kv::RevisionQuery(kv::ReadLease{.lease = lease})));
    return std::holds_alternative<kv::Leases>(*kv::decode_revision_answer(answer->result));
  }
  void expect_that_a_lease_ends_in_time() {
    grant(7, 2);
    serve_for(2'000);
    EXPECT_TRUE(exists(7));
    serve_for(1'500);
    EXPECT_FALSE(exists(7));
    EXPECT_TRUE(exists(busy_lease));
  }

  std::optional<LeaseClock> clock_;
};

TEST_F(LeaseCalls, ALeaseEndsInTimeAfterAnotherWasRevoked) {
  grant(2, 100);
  serve_for(1'200);
  apply(kv::RevokeLease{2});
  serve_for(500);  // the clock notices that one is missing
  renew_all_the_time();
  expect_that_a_lease_ends_in_time();
}

TEST_F(LeaseCalls, ALeaseEndsInTimeBehindManyPagesOfOthers) {
  serve_for(1'200);
  renew_all_the_time();
  grant_many(6 * kv::ReadLeases::page_size, 100);
  expect_that_a_lease_ends_in_time();
}

// Otherwise each would cost a write, and delay the end of the others.
TEST_F(LeaseCalls, RevokedLeasesAreNotEndedAgain) {
  renew_all_the_time();
  grant_many(100, 3);
  serve_for(1'200);
  for (std::int64_t lease = 1'000; lease < 1'100; ++lease) apply(kv::RevokeLease{lease});
  const std::uint64_t before = index_;
  serve_for(4'000);
  EXPECT_LT(index_ - before, 20U) << "only renewals";
}

TEST_F(LeaseCalls, TheListHasEachLeaseOnceInTheOrderOfTheRenewals) {
  constexpr int count = kv::ReadLeases::page_size + 5;
  grant_many(count, 100);
  // The first page has it, and then the second.
  before_each_read_ = [this, lease = 1'000]() mutable { apply(kv::RenewLeases{{lease++}}); };
  const Running list = begin_call("/etcdserverpb.Lease/LeaseLeases", etcdserverpb::LeaseLeasesRequest());
  serve_for(200);
  const auto answer = list.heard->last<etcdserverpb::LeaseLeasesResponse>();
  ASSERT_EQ(answer.leases_size(), count + 1);
  EXPECT_EQ(answer.leases(0).id(), busy_lease);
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
