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
#include "zraft/roles/access.h"

namespace zraft::etcd {
namespace {

namespace pb = ::etcdserverpb;

class RightsTest : public test::OneNode {
 protected:
  void SetUp() override {
    const auto authorise = [this](const node::Principal& client, const std::string& from,
                                  const net::RequestBody& request, auto then) {
      EXPECT_EQ(from, "192.0.2.1:5000");
      if (holds_checks_) return held_checks_.push_back(std::move(then));
      const Result<> may = roles::check_access(roles::rights_of(roles_, &client), &client, request);
      loop_.post([may, then = std::move(then)]() mutable { may ? then(nullptr) : then(fail(may)); });
    };
    const auto permit = [this](const node::Principal& client, const auto& /*from*/, const auto& right, auto then) {
      then(roles::check_right(roles::rights_of(roles_, &client), &client, right, "kv"));
    };
    serve_group({.group = {.authorise = authorise, .permit = permit}, .whole_lists = 1});
    add_key_value_calls(methods_, *group_);
    add_watch_calls(methods_, *group_);
    add_lease_calls(methods_, *group_);
    add_snapshot_calls(methods_, *group_);
    add_range_stream(methods_, *group_);
    set_roles("alice write:kv/app/\n");
  }
  void set_roles(const std::string& text) {
    roles_ = {.state = roles::KnownRoles::State::known, .roles = *roles::parse_roles(text)};
  }

  // Makes a lease that owns this key.
  void own(std::int64_t lease, const Bytes& key) {
    apply(kv::GrantLease{.lease = lease, .seconds = 100});
    kv::Txn put;
    put.then.push_back({kv::PutOperation{.key = key, .value = "1", .lease = lease}});
    apply(put);
  }

  // The call of `alice`, until it has ended or answered.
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
  Status::Code revoke(std::int64_t lease) {
    pb::LeaseRevokeRequest request;
    request.set_id(lease);
    return call("/etcdserverpb.Lease/LeaseRevoke", request)->end.value_or(Status{Status::Code::unknown}).code;
  }

  const node::Principal alice_{.names = {"alice"}};
  roles::KnownRoles roles_;
  bool holds_checks_ = false;
  std::vector<MoveOnlyFunction<void(Result<Audited>)>> held_checks_;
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

  // The node has just started. The client asks another one.
  roles_.state = roles::KnownRoles::State::unknown;
  const auto ended = call("/etcdserverpb.Watch/Watch", request);
  EXPECT_TRUE(ended->answers.empty());
  ASSERT_TRUE(ended->end.has_value());
  EXPECT_EQ(ended->end->code, Status::Code::unavailable);
}

TEST_F(RightsTest, RequestsForWatchesKeepTheirOrderWhileRightsAreChecked) {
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

TEST_F(RightsTest, ALeaseIsRevokedByThoseWhoMayDeleteItsKeys) {
  apply(kv::KeepHistory{});
  own(7, "app/lock");
  own(8, "lock");
  EXPECT_EQ(revoke(7), Status::Code::ok);
  EXPECT_EQ(revoke(7), Status::Code::not_found);
  EXPECT_EQ(revoke(8), Status::Code::permission_denied);
  set_roles("alice read\n");
  EXPECT_EQ(revoke(8), Status::Code::permission_denied);
  EXPECT_EQ(store_.size(), 1U);
}

TEST_F(RightsTest, TheKeysOfALeaseAreShownToThoseWhoMayReadThem) {
  apply(kv::KeepHistory{});
  own(7, "app/lock");
  own(8, "lock");
  pb::LeaseTimeToLiveRequest request;
  request.set_id(7);
  request.set_keys(true);
  const auto told = call("/etcdserverpb.Lease/LeaseTimeToLive", request);
  ASSERT_EQ(told->answers.size(), 1U);
  pb::LeaseTimeToLiveResponse response;
  ASSERT_TRUE(response.ParseFromString(told->answers[0]));
  EXPECT_EQ(response.keys(0), "app/lock");
  request.set_id(8);
  EXPECT_EQ(call("/etcdserverpb.Lease/LeaseTimeToLive", request)->end->code, Status::Code::permission_denied);
  request.set_keys(false);
  EXPECT_EQ(call("/etcdserverpb.Lease/LeaseTimeToLive", request)->end->code, Status::Code::ok);
}

TEST_F(RightsTest, EachKeyOfALargeLeaseIsChecked) {
  apply(kv::KeepHistory{});
  own(7, "lock");
  kv::Txn puts;
  for (int key = 0; key < 10'001; ++key)
    puts.then.push_back({kv::PutOperation{.key = "app/" + std::to_string(key), .lease = 7}});
  apply(puts);
  EXPECT_EQ(revoke(7), Status::Code::permission_denied);
  apply(kv::Txn{.then = {{kv::DeleteOperation{.keys = {.key = "lock"}}}}});
  EXPECT_EQ(revoke(7), Status::Code::ok);
}

TEST_F(RightsTest, RevocationsTakeTurnsToListTheirKeys) {
  apply(kv::KeepHistory{});
  own(7, "app/a");
  own(8, "app/b");
  std::vector<std::shared_ptr<test::Told>> told;
  for (const std::int64_t lease : {7, 8}) {
    pb::LeaseRevokeRequest request;
    request.set_id(lease);
    calls_.push_back(
        methods_.at("/etcdserverpb.Lease/LeaseRevoke").begin(told.emplace_back(std::make_shared<test::Told>(&alice_))));
    calls_.back()->on_message(request);
  }
  holds_checks_ = true;
  for (std::size_t turn = 1; turn <= told.size(); ++turn) {
    serve_for(1'000);
    ASSERT_EQ(held_checks_.size(), turn);
    std::exchange(held_checks_.back(), nullptr)(nullptr);
  }
  serve_for(1'000);
  for (const auto& one : told) EXPECT_EQ(one->end.value().code, Status::Code::ok);
}

TEST_F(RightsTest, ALeaseIsUsedByThoseWhoMayWriteItsKeys) {
  apply(kv::KeepHistory{});
  own(7, "app/lock");
  own(8, "lock");
  for (const std::int64_t lease : {7, 8}) {
    pb::PutRequest put;
    put.set_key("app/pin");
    put.set_lease(lease);
    EXPECT_EQ(call("/etcdserverpb.KV/Put", put)->answers.empty(), lease == 8);
    pb::LeaseKeepAliveRequest renewal;
    renewal.set_id(lease);
    EXPECT_EQ(call("/etcdserverpb.Lease/LeaseKeepAlive", renewal)->answers.empty(), lease == 8);
  }
  EXPECT_EQ(call("/etcdserverpb.Lease/LeaseLeases", pb::LeaseLeasesRequest())->end->code,
            Status::Code::permission_denied);
}

// The check of a renewal may have seen the keys of a lagging member.
TEST_F(RightsTest, APutDoesNotRelyOnTheCheckOfARenewal) {
  apply(kv::KeepHistory{});
  own(7, "app/lock");
  kv::Txn puts;
  for (int key = 0; key < 100; ++key)
    puts.then.push_back({kv::PutOperation{.key = "app/" + std::to_string(key), .lease = 7}});
  apply(puts);
  pb::LeaseKeepAliveRequest renewal;
  renewal.set_id(7);
  ASSERT_FALSE(call("/etcdserverpb.Lease/LeaseKeepAlive", renewal)->answers.empty());
  apply(kv::Txn{.then = {{kv::PutOperation{.key = "lock", .lease = 7}}}});
  pb::PutRequest put;
  put.set_key("app/pin");
  put.set_lease(7);
  EXPECT_TRUE(call("/etcdserverpb.KV/Put", put)->answers.empty());
}

TEST_F(RightsTest, AStreamEndsAsSoonAsItsClientLosesARight) {
  add_gates(methods_, *group_);
  pb::WatchRequest request;
  request.mutable_create_request()->set_key("app/a");
  const auto told = call("/etcdserverpb.Watch/Watch", request);
  for (const std::string loser : {"bob", "alice"}) {
    EXPECT_FALSE(told->end.has_value());
    group_->client.callers().on_roles_changed([&loser](const node::Principal& client) { return client.has(loser); });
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
    group_->client.callers().on_roles_changed([](const node::Principal& /*client*/) { return true; });
    serve_for(10);
  }
  EXPECT_EQ(told->end.value().code, Status::Code::permission_denied);
}

TEST_F(RightsTest, PutsTakeTurnsToListTheKeysOfTheirLeases) {
  apply(kv::KeepHistory{});
  own(7, "app/a");
  holds_checks_ = true;
  pb::PutRequest put;
  put.set_key("app/b");
  put.set_lease(7);
  std::vector<std::shared_ptr<test::Told>> told;
  while (told.size() < 20) {
    told.push_back(std::make_shared<test::Told>(&alice_));
    calls_.emplace_back(methods_.at("/etcdserverpb.KV/Put").begin(told.back()))->on_message(put);
  }
  serve_for(500);
  EXPECT_EQ(held_checks_.size(), 4U);
  holds_checks_ = false;
  for (auto& check : held_checks_) check(nullptr);
  serve_for(2'000);
  for (const auto& one : told) EXPECT_EQ(one->end.value().code, Status::Code::ok);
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
