// SPDX-License-Identifier: Apache-2.0
//
// Calls of clients of etcd whose roles are limited.
#include "test/etcd/calls/one_node.h"
#include "zraft/etcd/calls/gates.h"
#include "zraft/etcd/calls/key_value_calls.h"
#include "zraft/etcd/calls/lease_calls.h"
#include "zraft/etcd/calls/lock_calls.h"
#include "zraft/etcd/calls/range_stream.h"
#include "zraft/etcd/calls/snapshot_calls.h"
#include "zraft/etcd/calls/watch_calls.h"
#include "zraft/etcd/messages/lock.pb.h"
#include "zraft/etcd/messages/rpc.pb.h"
#include "zraft/roles/guard.h"

namespace zraft::etcd {
namespace {

namespace pb = ::etcdserverpb;

class RightsTest : public test::OneNode {
 protected:
  void SetUp() override {
    serve_group({.group = {.guard = guard_}, .whole_lists = 1});
    add_key_value_calls(methods_, *group_);
    add_watch_calls(methods_, *group_);
    add_lease_calls(methods_, *group_);
    add_snapshot_calls(methods_, *group_);
    add_range_stream(methods_, *group_);
    set_roles("alice write:kv/app/\n");
  }
  void set_roles(const std::string& text) {
    guard_->set_roles({.state = roles::KnownRoles::State::known, .roles = *roles::parse_roles(text)});
  }

  // Makes a lease that owns this key.
  void own(std::int64_t lease, const Bytes& key) {
    apply(kv::GrantLease{.lease = lease, .seconds = 100});
    kv::Txn put;
    put.then.push_back({kv::PutOperation{.key = key, .value = "1", .lease = lease}});
    apply(put);
  }

  // Makes a call as `alice`, and serves it until it has ended or answered.
  std::shared_ptr<test::Told> call(const std::string& method, const google::protobuf::Message& request) {
    auto told = std::make_shared<test::Told>(&alice_);
    calls_.push_back(methods_.at(method).begin(told));
    calls_.back()->on_message(request);
    for (int steps = 0; steps < 1'000 && !told->end && told->answers.empty(); ++steps) {
      serve();
      wait_ms(10);
    }
    return told;
  }

  const node::Principal alice_{.names = {"alice"}};
  const std::shared_ptr<roles::Guard> guard_ = std::make_shared<roles::Guard>(roles::Guard::Settings());
  std::vector<std::unique_ptr<Call>> calls_;
};

TEST_F(RightsTest, AWatchIsCancelledOnlyIfTheClientMayNotReadTheKeys) {
  pb::WatchRequest request;
  request.mutable_create_request()->set_key("secret");
  const auto refused = call("/etcdserverpb.Watch/Watch", request);
  ASSERT_EQ(refused->answers.size(), 1U);
  pb::WatchResponse response;
  ASSERT_TRUE(response.ParseFromString(refused->answers[0]));
  EXPECT_TRUE(response.canceled());
  EXPECT_EQ(response.cancel_reason(), "etcdserver: permission denied");

  // A node that has just started does not know the roles. It answers `unavailable`, so the client tries another node.
  guard_->set_roles({.state = roles::KnownRoles::State::unknown});
  const auto ended = call("/etcdserverpb.Watch/Watch", request);
  EXPECT_TRUE(ended->answers.empty());
  ASSERT_TRUE(ended->end.has_value());
  EXPECT_EQ(ended->end->code, Status::Code::unavailable);
}

TEST_F(RightsTest, RequestsForWatchesKeepTheirOrder) {
  const auto told = std::make_shared<test::Told>(&alice_);
  const auto stream = methods_.at("/etcdserverpb.Watch/Watch").begin(told);
  pb::WatchRequest request;
  for (const std::int64_t id : {1, 2}) {
    request.mutable_create_request()->set_key("app/a");
    request.mutable_create_request()->set_watch_id(id);
    stream->on_message(request);
  }
  request.mutable_cancel_request()->set_watch_id(2);
  stream->on_message(request);
  serve_for(500);
  ASSERT_EQ(told->answers.size(), 3U);
  EXPECT_EQ(told->last<pb::WatchResponse>().watch_id(), 2);
  EXPECT_TRUE(told->last<pb::WatchResponse>().canceled());
}

TEST_F(RightsTest, AListInPartsHasOnlyKeysThatTheClientMayRead) {
  apply(kv::KeepHistory{});
  own(7, "app/lock");
  own(8, "lock");
  const auto list = [this](const std::string& key) {
    pb::RangeRequest request;
    request.set_key(key);
    return call("/etcdserverpb.KV/RangeStream", request);
  };
  EXPECT_EQ(list("app/lock")->last<pb::RangeStreamResponse>().range_response().kvs_size(), 1);
  const auto refused = list("lock");
  EXPECT_TRUE(refused->answers.empty());
  EXPECT_EQ(refused->end->code, Status::Code::permission_denied);
}

TEST_F(RightsTest, AReaderNeitherRenewsNorRevokesALease) {
  apply(kv::KeepHistory{});
  own(7, "app/lock");
  EXPECT_EQ(call("/etcdserverpb.Lease/LeaseLeases", pb::LeaseLeasesRequest())->end->code,
            Status::Code::permission_denied);
  set_roles("alice read\n");
  pb::LeaseRevokeRequest revocation;
  revocation.set_id(7);
  EXPECT_EQ(call("/etcdserverpb.Lease/LeaseRevoke", revocation)->end->code, Status::Code::permission_denied);
  pb::LeaseKeepAliveRequest renewal;
  renewal.set_id(7);
  EXPECT_EQ(call("/etcdserverpb.Lease/LeaseKeepAlive", renewal)->end->code, Status::Code::permission_denied);
}

TEST_F(RightsTest, AStreamEndsAsSoonAsItsClientLosesARight) {
  add_gates(methods_, *group_);
  pb::WatchRequest request;
  request.mutable_create_request()->set_key("app/a");
  const auto told = call("/etcdserverpb.Watch/Watch", request);
  for (const std::string loser : {"bob", "alice"}) {
    EXPECT_FALSE(told->end.has_value());
    group_->client.callers().role_subscribers().tell(
        [&loser](const node::Principal& client) { return client.has(loser); });
  }
  EXPECT_EQ(told->end.value().code, Status::Code::unavailable);
}

TEST_F(RightsTest, AWaitForALockEndsAsSoonAsItsClientLosesTheRightToIt) {
  add_lock_calls(methods_, *group_);
  add_gates(methods_, *group_);
  apply(kv::KeepHistory{});
  own(7, "app/lock/7");
  own(8, "app/other");
  v3lockpb::LockRequest request;
  request.set_name("app/lock");
  request.set_lease(8);
  const auto told = call("/v3lockpb.Lock/Lock", request);
  for (const char* fewer : {"alice write:kv/app/lock/\n", "alice read\n"}) {
    ASSERT_FALSE(told->end.has_value());
    set_roles(fewer);
    group_->client.callers().role_subscribers().tell([](const node::Principal& /*client*/) { return true; });
    serve_for(10);
  }
  EXPECT_EQ(told->end.value().code, Status::Code::permission_denied);
}

TEST_F(RightsTest, ASnapshotIsForThoseWhoMayReadAllKeys) {
  apply(kv::KeepHistory{});
  own(7, "app/lock");
  const pb::SnapshotRequest request;
  const auto refused = call("/etcdserverpb.Maintenance/Snapshot", request);
  EXPECT_TRUE(refused->answers.empty());
  EXPECT_EQ(refused->end->code, Status::Code::permission_denied);
  set_roles("alice read:kv\n");
  EXPECT_FALSE(call("/etcdserverpb.Maintenance/Snapshot", request)->answers.empty());
}

}  // namespace
}  // namespace zraft::etcd
