// SPDX-License-Identifier: Apache-2.0
//
// Calls of etcd clients while authentication is on. The group's status reports no version, as after a restart.
#include "test/etcd/calls/one_node.h"
#include "zraft/base/versions.h"
#include "zraft/etcd/auth/credentials.h"
#include "zraft/etcd/calls/auth_calls.h"
#include "zraft/etcd/calls/cluster_calls.h"
#include "zraft/etcd/calls/gates.h"
#include "zraft/etcd/calls/key_value_calls.h"
#include "zraft/etcd/calls/lease_calls.h"
#include "zraft/etcd/calls/lock_calls.h"
#include "zraft/etcd/calls/member_calls.h"
#include "zraft/etcd/calls/open_calls.h"
#include "zraft/etcd/calls/watch_calls.h"
#include "zraft/etcd/group/operations.h"
#include "zraft/etcd/messages/election.pb.h"
#include "zraft/etcd/messages/rpc.pb.h"

namespace zraft::etcd {
namespace {

namespace pb = ::etcdserverpb;

class WorkerAtOnce final : public node::Worker {
 public:
  void run(node::Task work, node::Task then) override {
    work();
    then();
  }
};

class UsersTest : public test::OneNode {
 protected:
  void SetUp() override {
    version_ = versions::v10;
    serve_group({.auth = {.token_seconds = 10, .bcrypt_cost = 4}});
    add_watch_calls(methods_, *group_);
    add_lease_calls(methods_, *group_);
    add_key_value_calls(methods_, *group_);
    add_cluster_calls(methods_, *group_);
    add_member_calls(methods_, *group_, {});
    add_lock_calls(methods_, *group_);
    add_auth_calls(methods_, *group_, hashes_, nullptr);
    add_gates(methods_, *group_);
    change(kv::AddUser{"root", "r"});
    change(kv::GrantRole{"root", "root"});
    change(kv::AddUser{"alice", "a"});
    change(kv::AddRole{"app"});
    change(kv::GrantRole{"alice", "app"});
    for (const char* key : {"a", "b"})
      change(kv::GrantPermission{"app", {kv::Permission::Type::read_write, {.key = key}}});
  }

  void as_node(const kv::RevisionCommand& command) {
    applied(kv::signed_by({kv::Caller::Kind::node}, encode(command)));
  }
  void change(const auto& what) { as_node(kv::ChangeAccounts{what}); }
  std::string token_of_alice() {
    change(kv::SetAuthentication{true});
    kv::LogIn login{.user = "alice", .hash = "a"};
    std::string token = group_->credentials.draw_token(login).value();
    as_node(login);
    return token;
  }
  std::shared_ptr<test::Told> call(const std::string& token, const std::string& method,
                                   const google::protobuf::Message& request) {
    auto told = std::make_shared<test::Told>(nullptr);
    told->set_token(token);
    calls_.push_back(methods_.at(method.starts_with('/') ? method : "/etcdserverpb." + method).begin(told));
    calls_.back()->on_message(request);
    serve_for(300);
    return told;
  }
  std::shared_ptr<test::Told> watch(const std::string& token, const std::string& key) {
    pb::WatchRequest request;
    request.mutable_create_request()->set_key(key);
    return call(token, "Watch/Watch", request);
  }
  std::string put(const std::string& token) {
    pb::PutRequest request;
    request.set_key("a");
    return call(token, "KV/Put", request)->end.value().text;
  }

  WorkerAtOnce worker_;
  HashQueue hashes_{worker_, 1};
  std::vector<std::unique_ptr<Call>> calls_;
};

TEST_F(UsersTest, ANodeThatHasNotHeardOfAuthenticationServesItsUsersOnly) {
  EXPECT_EQ(put("Bearer " + token_of_alice()), "");
  EXPECT_EQ(put(""), "etcdserver: user name is empty");
  EXPECT_EQ(put("guessed"), "etcdserver: invalid auth token");
}

TEST_F(UsersTest, OpenCallsNeedNoLoginAndShowNoKey) {
  change(kv::SetAuthentication{true});
  const auto refusal_of = [this](const std::string& method, const google::protobuf::Message& request) {
    return call("expired", method, request)->end.value().text;
  };
  const std::string denied = "etcdserver: invalid auth token";
  pb::LeaseGrantRequest grant;
  grant.set_id(5);
  grant.set_ttl(60);
  EXPECT_EQ(refusal_of("Maintenance/Status", pb::StatusRequest()), denied);
  open_calls(methods_, {.has_open_status = true});
  EXPECT_EQ(refusal_of("Maintenance/Status", pb::StatusRequest()), "");
  pb::AlarmRequest alarm;
  EXPECT_EQ(refusal_of("Maintenance/Alarm", alarm), "");
  alarm.set_action(pb::AlarmRequest::ACTIVATE);
  EXPECT_EQ(refusal_of("Maintenance/Alarm", alarm), denied);
  EXPECT_EQ(refusal_of("Lease/LeaseGrant", grant), denied);
  open_calls(methods_, {.has_open_leases = true});
  EXPECT_EQ(refusal_of("Lease/LeaseGrant", grant), "");
  pb::LeaseTimeToLiveRequest lease;
  lease.set_id(5);
  EXPECT_EQ(refusal_of("Lease/LeaseTimeToLive", lease), "");
  lease.set_keys(true);
  EXPECT_EQ(refusal_of("Lease/LeaseTimeToLive", lease), denied);
  EXPECT_EQ(refusal_of("KV/Compact", pb::CompactionRequest()), denied);
  EXPECT_EQ(put("expired"), denied);
}

TEST_F(UsersTest, APasswordGivesATokenOnlyWhileAuthenticationIsOn) {
  pb::AuthUserChangePasswordRequest chosen;
  chosen.set_name("alice");
  chosen.set_password("secret");
  EXPECT_EQ(call("", "Auth/UserChangePassword", chosen)->end.value().code, Status::Code::ok);
  pb::AuthenticateRequest login;
  login.set_name("alice");
  EXPECT_EQ(call("", "Auth/Authenticate", login)->end.value().text, "etcdserver: authentication is not enabled");
  change(kv::SetAuthentication{true});
  EXPECT_EQ(call("", "Auth/Authenticate", login)->end.value().denial, kv::Denial::wrong_password);
  login.set_password("secret");
  EXPECT_EQ(put(call("", "Auth/Authenticate", login)->last<pb::AuthenticateResponse>().token()), "");
}

TEST_F(UsersTest, AGroupOfAnOlderBuildHasNoUsersAndNoRoles) {
  version_ = versions::v5;
  refuse_read_ = [](const kv::RevisionQuery& query) {
    const bool is_new = std::holds_alternative<kv::ReadAccounts>(query) || std::holds_alternative<kv::Needs>(query);
    return is_new ? Error{Code::bad_request, "cannot decode"} : Error();
  };
  const auto end_of = [this](const std::string& method) {
    return call("", method, *methods_.at("/etcdserverpb." + method).request)->end.value();
  };
  for (const char* method : {"Auth/UserList", "Auth/RoleList", "Auth/AuthStatus", "Maintenance/Defragment"}) {
    EXPECT_EQ(end_of(method).code, Status::Code::ok) << method;
  }
  for (const char* method : {"Auth/UserGet", "Auth/UserDelete"}) {
    EXPECT_EQ(end_of(method).text, "etcdserver: user name not found");
  }
  for (const char* method : {"Auth/RoleGet", "Auth/RoleDelete"}) {
    EXPECT_EQ(end_of(method).text, "etcdserver: role name not found");
  }
  EXPECT_EQ(end_of("Auth/Authenticate").denial, kv::Denial::authentication_is_off);
  EXPECT_EQ(end_of("Auth/AuthEnable").code, Status::Code::unimplemented);
}

TEST_F(UsersTest, ATokenLastsAsLongAsItIsUsed) {
  const std::string token = token_of_alice();
  for (int round = 0; round < 3; ++round) {
    EXPECT_EQ(put(token), "");
    serve_for(9'000);
  }
  serve_for(5'000);
  EXPECT_EQ(put(token), "etcdserver: invalid auth token");
}

TEST_F(UsersTest, AWatchEndsBeforeTheFirstEventAfterItsRightIsGone) {
  const std::string token = token_of_alice();
  EXPECT_EQ(watch(token, "secret")->last<pb::WatchResponse>().cancel_reason(),
            "rpc error: code = PermissionDenied desc = etcdserver: permission denied");
  const auto lost = watch(token, "a");
  const auto kept = watch(token, "b");
  change(kv::RevokePermission{"app", {.key = "a"}});
  for (const char* key : {"a", "b"}) as_node(etcd::only(kv::PutOperation{.key = key}));
  serve_for(300);
  EXPECT_EQ(lost->answers.size(), 1U) << "Go's client would take a cancellation for an end without an error";
  EXPECT_EQ(lost->end.value().code, Status::Code::unavailable);
  EXPECT_TRUE(watch(token, "a")->last<pb::WatchResponse>().cancel_reason().ends_with("permission denied"));
  EXPECT_EQ(kept->last<pb::WatchResponse>().events_size(), 1);
}

TEST_F(UsersTest, ALargeAnswerIsAuthorisedOnce) {
  change(kv::GrantPermission{"app", {kv::Permission::Type::read, kv::KeyRange::of_prefix("large/")}});
  for (const char* key : {"large/1", "large/2", "large/3"}) {
    as_node(etcd::only(kv::PutOperation{.key = key, .value = Bytes(1U << 20, 'v')}));
  }
  const std::string token = token_of_alice();
  before_each_read_ = [this] {
    if (kv::is_hold(kv::split_signed(query_).message)) change(kv::DeleteUser{"alice"});
  };
  pb::RangeRequest request;
  request.set_key("large/");
  request.set_range_end("large0");
  EXPECT_EQ(call(token, "KV/Range", request)->last<pb::RangeResponse>().kvs_size(), 3);
  EXPECT_EQ(put(token), "etcdserver: invalid auth token");
}

TEST_F(UsersTest, AHashOutlastsACompaction) {
  for (const char* key : {"1", "2", "3"})
    apply(etcd::only(kv::PutOperation{.key = key, .value = Bytes(1U << 20, 'v')}));
  pb::HashKVRequest request;
  request.set_revision(static_cast<std::int64_t>(index_));
  const std::uint32_t hash = call("", "Maintenance/HashKV", request)->last<pb::HashKVResponse>().hash();
  before_each_read_ = [this] {
    if (bytes_read_ < 1U << 20) return;
    apply(kv::Compact{std::get<kv::TxnResult>(apply(etcd::only(kv::PutOperation{.key = "3"}))).revision});
  };
  bytes_read_ = 0;
  EXPECT_EQ(call("", "Maintenance/HashKV", request)->last<pb::HashKVResponse>().hash(), hash);
}

TEST_F(UsersTest, ACertificateWithoutANameIsAUserWithoutRightsAndInJsonNobody) {
  change(kv::SetAuthentication{true});
  const node::Principal nameless;
  pb::RangeRequest request;
  request.set_key("health");
  for (const bool is_json : {false, true}) {
    const auto told = std::make_shared<test::Told>(&nameless);
    told->speaks_json = is_json;
    const auto running = methods_.at("/etcdserverpb.KV/Range").begin(told);
    running->on_message(request);
    serve_for(300);
    EXPECT_EQ(told->end.value().text, is_json ? "etcdserver: user name is empty" : "etcdserver: permission denied");
  }
}

// Go's client logs in only if it gets exactly the error "user name is empty".
TEST_F(UsersTest, AClientWithoutACertificateIsNobody) {
  change(kv::SetAuthentication{true});
  const node::Principal anonymous{.names = {}, .is_anonymous = true};
  pb::RangeRequest request;
  request.set_key("a");
  const auto told = std::make_shared<test::Told>(&anonymous);
  const auto running = methods_.at("/etcdserverpb.KV/Range").begin(told);
  running->on_message(request);
  serve_for(300);
  EXPECT_EQ(told->end.value().text, "etcdserver: user name is empty");
}

TEST_F(UsersTest, AWatchOfNobodyEndsWhenAuthenticationBegins) {
  const auto early = watch("", "a");
  change(kv::SetAuthentication{true});
  as_node(etcd::only(kv::PutOperation{.key = "a"}));
  serve_for(300);
  EXPECT_EQ(early->answers.size(), 1U);
  EXPECT_EQ(early->end.value().code, Status::Code::unavailable);
}

TEST_F(UsersTest, AnObserverOutlastsItsTokenButNotItsRight) {
  change(kv::GrantPermission{"app", {kv::Permission::Type::read, kv::KeyRange::of_prefix("vote/")}});
  v3electionpb::LeaderRequest request;
  request.set_name("vote");
  const auto told = call(token_of_alice(), "/v3electionpb.Election/Observe", request);
  serve_for(20'000);
  as_node(etcd::only(kv::PutOperation{.key = "vote/1", .value = "first"}));
  serve_for(300);
  change(kv::DeleteRole{"app"});
  as_node(etcd::only(kv::PutOperation{.key = "vote/1", .value = "second"}));
  serve_for(300);
  EXPECT_EQ(told->last<v3electionpb::LeaderResponse>().kv().value(), "first");
  EXPECT_EQ(told->end.value().denial, kv::Denial::no_permission);
}

TEST_F(UsersTest, ALeaseIsKeptAliveOnlyByThoseWhoMayWriteItsKeys) {
  as_node(kv::GrantLease{.lease = 7, .seconds = 100});
  as_node(etcd::only(kv::PutOperation{.key = "a", .lease = 7}));
  const std::string token = token_of_alice();
  pb::LeaseKeepAliveRequest request;
  request.set_id(7);
  EXPECT_EQ(call("", "Lease/LeaseKeepAlive", request)->end.value().denial, kv::Denial::no_user);
  const auto told = call(token, "Lease/LeaseKeepAlive", request);
  EXPECT_EQ(told->last<pb::LeaseKeepAliveResponse>().ttl(), 100);
  as_node(etcd::only(kv::PutOperation{.key = "secret", .lease = 7}));
  calls_.back()->on_message(request);
  serve_for(300);
  EXPECT_EQ(told->end.value().denial, kv::Denial::no_permission);
}

TEST_F(UsersTest, TheStatusNeedsAUserAndMaintenanceNeedsRoot) {
  const std::string token = token_of_alice();
  EXPECT_EQ(call("", "Maintenance/Status", pb::StatusRequest())->end.value().denial, kv::Denial::no_user);
  EXPECT_EQ(call(token, "Maintenance/Status", pb::StatusRequest())->end.value().code, Status::Code::ok);
  EXPECT_EQ(call(token, "Maintenance/Hash", pb::HashRequest())->end.value().denial, kv::Denial::no_permission);
  change(kv::GrantRole{"alice", "root"});
  EXPECT_EQ(call(token, "Maintenance/Hash", pb::HashRequest())->end.value().code, Status::Code::ok);
}

TEST_F(UsersTest, ACheckThatFailsAdmitsNobodyToTheStatus) {
  change(kv::SetAuthentication{true});
  EXPECT_EQ(call("", "Maintenance/Status", pb::StatusRequest())->end.value().denial, kv::Denial::no_user);
  refuse_read_ = [](const kv::RevisionQuery& query) {
    return std::holds_alternative<kv::Needs>(query) ? Error{Code::timeout, "too slow"} : Error{};
  };
  EXPECT_EQ(call("", "Maintenance/Status", pb::StatusRequest())->end.value().code, Status::Code::unavailable);
}

}  // namespace
}  // namespace zraft::etcd
