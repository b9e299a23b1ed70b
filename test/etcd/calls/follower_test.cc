// SPDX-License-Identifier: Apache-2.0
//
// The calls at a node that does not lead: after its start, without a majority, and when their clients leave. The test
// plays the member of this node, a:1, and the leader, b:1, each with a real store.
#include "test/etcd/calls/one_node.h"
#include "zraft/base/versions.h"
#include "zraft/etcd/calls/cluster_calls.h"
#include "zraft/etcd/calls/key_value_calls.h"
#include "zraft/etcd/calls/lease_calls.h"
#include "zraft/etcd/calls/member_calls.h"
#include "zraft/etcd/calls/node_health.h"
#include "zraft/etcd/calls/watch_calls.h"
#include "zraft/etcd/group/statuses.h"
#include "zraft/etcd/messages/rpc.pb.h"

namespace zraft::etcd {
namespace {

class AtAFollower : public client::test::LongBench {
 protected:
  struct Running {
    std::shared_ptr<test::Told> heard = std::make_shared<test::Told>(nullptr);
    std::unique_ptr<Call> call;
  };

  void SetUp() override {
    add_key_value_calls(methods_, group_);
    add_watch_calls(methods_, group_);
    add_lease_calls(methods_, group_);
    add_cluster_calls(methods_, group_);
    add_member_calls(methods_, group_);
  }

  void answer_look(const Ask& ask) override {
    net::PeerStatus here{.group = "kv", .role = "follower", .leader = has_leader_ ? "y@b:1" : "", .term = {1}};
    here.membership = raft::membership_of({{{1}, "x@a:1"}, {{2}, "y@b:1"}});
    here.group_id = group_id_;
    here.self = {1};
    here.problem = problem_;
    here.contacts = contacts_;
    if (ask.request.is_for_leader && has_leader_) here.role = "leader";
    here.has_revisions = true;
    here.last = here.durable = uncommitted_;
    here.version = is_confirmed_ ? versions::newest : versions::v3;
    reply(ask, net::Status{.host = "a:1", .version = "1", .peers = {here}});
  }
  Bytes commit(const Bytes& command) {
    log_.push_back(command);
    leader_->begin_entry({.index = {log_.size() + 1}, .time = time_, .version = versions::newest});
    return leader_->apply({.index = {log_.size() + 1}, .data = command}).result;
  }
  void follow() {
    for (; !is_stalled_ && applied_ < log_.size(); ++applied_) {
      static_cast<void>(member_->apply({.index = {applied_ + 2}, .data = log_[applied_]}));
    }
  }
  // Commits the write. Like a real host, it lets the local member apply the write before the answer is sent.
  void answer_write(const Ask& ask) {
    const auto& write = ask.body<net::SessionWrite>();
    if (write.opening) ++sessions_;
    const Bytes result = commit(Bytes(write.data.bytes));
    follow();
    reply(ask, net::Data{.data = result, .term = term_});
  }
  void answer_query(const Ask& ask) {
    const auto& query = ask.body<net::Query>();
    const bool is_local = query.consistency == net::Consistency::stale ||
                          (query.consistency == net::Consistency::bounded && is_confirmed_);
    if (!is_local) ++reads_of_leader_;
    if (!is_local && !has_leader_) return reply(ask, {Code::not_leader, "there is no leader"});
    if (query.consistency == net::Consistency::linearizable) {
      return reply(ask, net::Data{.data = leader_->query(query.data)->result, .term = term_, .time = time_});
    }
    if (!is_local && is_stalled_) return;
    if (!is_local) follow();
    is_confirmed_ = is_confirmed_ || !is_local;
    reply(ask, net::Data{.data = member_->query(query.data)->result, .term = {1}});
  }
  void serve_for(std::int64_t ms) {
    for (; ms > 0; ms -= 10) {
      for (const Ask& ask : fresh()) {
        if (ask.is<net::Query>()) {
          answer_query(ask);
        } else if (ask.is<net::QueryChanges>()) {
          const Bytes& query = ask.body<net::QueryChanges>().data;
          if (ask.request.is_for_leader) reply(ask, net::Data{leader_->query(query)->result});
        } else if (!has_leader_) {
          reply(ask, {Code::not_leader, "there is no leader"});
        } else if (ask.is<net::Propose>()) {
          reply(ask, net::Data{.data = commit(ask.body<net::Propose>().data)});
        } else if (ask.is<net::OpenSession>()) {
          ++sessions_;
          reply(ask, net::SessionOpened{{9}});
        } else if (ask.is<net::SessionWrite>()) {
          answer_write(ask);
        } else {
          reply(ask, net::Nothing{});
        }
      }
      wait_ms(10);
    }
  }
  void restart_member() {
    member_ = std::make_unique<machines::MemoryKv>();
    applied_ = 0;
    is_confirmed_ = false;
  }

  // Begins a call, and serves requests until the call has an answer or `ms` milliseconds have passed.
  Running call(const std::string& method, const google::protobuf::Message& request, std::int64_t ms = 7'500) {
    Running running;
    running.call = methods_.at("/etcdserverpb." + method).begin(running.heard);
    running.call->on_message(request);
    for (; ms > 0 && !running.heard->end && running.heard->answers.empty(); ms -= 10) serve_for(10);
    return running;
  }
  Running put(const std::string& key, std::int64_t ms = 7'500) {
    etcdserverpb::PutRequest request;
    request.set_key(key);
    return call("KV/Put", request, ms);
  }
  static etcdserverpb::RangeRequest range(bool is_serializable) {
    etcdserverpb::RangeRequest request;
    request.set_key("k");
    request.set_serializable(is_serializable);
    return request;
  }
  Running watch() {
    etcdserverpb::WatchRequest request;
    request.mutable_create_request()->set_key("k");
    return call("Watch/Watch", request);
  }
  // Reads the key "k", and returns the number of keys found, or the error.
  std::string read(bool is_serializable) {
    const auto heard = call("KV/Range", range(is_serializable)).heard;
    if (!heard->answers.empty()) return std::to_string(heard->last<etcdserverpb::RangeResponse>().count());
    return heard->end && heard->end->code == Status::Code::unavailable ? "unavailable" : "no answer in time";
  }

  std::unique_ptr<machines::MemoryKv> leader_ = std::make_unique<machines::MemoryKv>();
  std::unique_ptr<machines::MemoryKv> member_ = std::make_unique<machines::MemoryKv>();
  std::vector<Bytes> log_;
  std::size_t applied_ = 0;
  int sessions_ = 0;  // the number of sessions opened
  int reads_of_leader_ = 0;
  bool has_leader_ = true;
  bool is_confirmed_ = false;  // since its start, the member has confirmed that its state is current
  bool is_stalled_ = false;    // the member applies nothing
  std::string problem_;        // the problem that the member reports in its status
  raft::Index uncommitted_;    // the index of an uncommitted entry at the end of the member's log
  raft::GroupId group_id_{1};
  raft::Term term_{1};
  ClusterTime time_;
  std::vector<net::Contact> contacts_;
  ServedGroup group_{loop_, network_, {.group = {.own_address = "a:1"}}, Random(3)};
  Methods methods_;
};

TEST_F(AtAFollower, AMemberThatHasJustStartedShowsNoOldState) {
  commit(encode(kv::RevisionCommand(kv::Txn{.then = {{kv::PutOperation{.key = "k"}}}})));
  is_stalled_ = true;
  EXPECT_EQ(read(true), "1") << "the leader answers";
  EXPECT_NE(group_.client.status().problem(), "");
  has_leader_ = false;
  EXPECT_EQ(read(true), "unavailable");
  EXPECT_EQ(call("Maintenance/Status", etcdserverpb::StatusRequest()).heard->end->code, Status::Code::unavailable);
  has_leader_ = true;
  is_stalled_ = false;
  serve_for(1'500);
  EXPECT_EQ(group_.client.status().problem(), "");
  EXPECT_GT(
      call("Maintenance/Status", etcdserverpb::StatusRequest()).heard->last<etcdserverpb::StatusResponse>().dbsize(),
      0);
  has_leader_ = false;
  restart_member();
  EXPECT_EQ(read(true), "unavailable");
}

TEST_F(AtAFollower, AMemberThatLagsShowsNothingOlderThanAnAnsweredWriteUntilItIsCutOff) {
  put("other");
  is_stalled_ = true;
  const auto written = put("k").heard->last<etcdserverpb::PutResponse>().header().revision();
  EXPECT_EQ(read(true), "1");
  has_leader_ = false;
  contacts_ = {{.id = {2}}};
  EXPECT_TRUE(call("KV/Range", range(true), 2'500).heard->answers.empty()) << "it may be an election";
  EXPECT_EQ(read(true), "0");
  EXPECT_EQ(call("Maintenance/Status", etcdserverpb::StatusRequest()).heard->end->code, Status::Code::ok);
  EXPECT_EQ(watch().heard->last<etcdserverpb::WatchResponse>().header().revision(), written);
}

TEST_F(AtAFollower, TheLeaderChecksTheCallerOfAChangeOfMembers) {
  put("k");
  is_stalled_ = true;
  for (const kv::ChangeAccounts& change : std::vector<kv::ChangeAccounts>{
           {kv::AddUser{"root", "hash"}}, {kv::GrantRole{"root", "root"}}, {kv::SetAuthentication{true}}}) {
    group_.client.write(nullptr, change, [](const auto& outcome) { EXPECT_TRUE(outcome); });
    serve_for(100);
  }
  etcdserverpb::MemberUpdateRequest update;
  update.set_id(1);
  update.add_peerurls("http://c:1");
  EXPECT_EQ(call("Cluster/MemberUpdate", update).heard->end->denial, kv::Denial::no_user);
}

TEST_F(AtAFollower, CallsForALeaseNameNoRevisionThatTheMemberLacks) {
  commit(encode(kv::RevisionCommand(kv::GrantLease{.lease = 7, .seconds = 20})));
  const auto known = put("other").heard->last<etcdserverpb::PutResponse>().header().revision();
  is_stalled_ = true;
  commit(encode(kv::RevisionCommand(kv::Txn{.then = {{kv::PutOperation{.key = "k"}}}})));
  etcdserverpb::LeaseKeepAliveRequest renewal;
  renewal.set_id(7);
  const auto renewed = call("Lease/LeaseKeepAlive", renewal).heard->last<etcdserverpb::LeaseKeepAliveResponse>();
  EXPECT_EQ(renewed.ttl(), 20);
  EXPECT_EQ(renewed.header().revision(), known);
  call("Lease/LeaseTimeToLive", etcdserverpb::LeaseTimeToLiveRequest());
  reads_of_leader_ = 0;
  EXPECT_EQ(read(true), "0");
  EXPECT_EQ(reads_of_leader_, 0);
  is_stalled_ = false;
  const auto later = call("Lease/LeaseKeepAlive", renewal).heard->last<etcdserverpb::LeaseKeepAliveResponse>();
  EXPECT_EQ(later.header().revision(), known + 1) << "a member that is only a moment behind catches up first";
}

TEST_F(AtAFollower, TheRenewalOfALeaseWithACheckpointIsACommandOutsideOfTheSession) {
  commit(encode(kv::RevisionCommand(kv::GrantLease{.lease = 7, .seconds = 600})));
  time_.ns += Duration::seconds(300).ns;
  commit(encode(kv::RevisionCommand(kv::CheckpointLeases{{{.lease = 7, .renewed = 2}}})));
  etcdserverpb::LeaseKeepAliveRequest renewal;
  renewal.set_id(7);
  serve_for(1'500);
  EXPECT_EQ(call("Lease/LeaseKeepAlive", renewal).heard->last<etcdserverpb::LeaseKeepAliveResponse>().ttl(), 600);
  EXPECT_EQ(log_.back(), encode(kv::RevisionCommand(kv::RenewLeases{{7}})));
  EXPECT_TRUE(kv::is_urgent(log_.back()));
  EXPECT_EQ(sessions_, 0);
}

TEST_F(AtAFollower, WithoutAMajorityServesWhatEtcdServes) {
  const auto written = put("k").heard->last<etcdserverpb::PutResponse>().header().revision();
  has_leader_ = false;
  EXPECT_EQ(read(true), "1");
  EXPECT_EQ(read(false), "unavailable");
  etcdserverpb::TxnRequest txn;
  *txn.add_success()->mutable_request_range() = range(true);
  EXPECT_EQ(call("KV/Txn", txn).heard->end->code, Status::Code::ok);
  *txn.add_failure()->mutable_request_range() = range(false);
  EXPECT_EQ(call("KV/Txn", txn).heard->end->code, Status::Code::unavailable);
  EXPECT_EQ(call("Lease/LeaseLeases", etcdserverpb::LeaseLeasesRequest()).heard->end->code, Status::Code::ok);

  etcdserverpb::WatchRequest request;
  request.mutable_create_request()->set_key("k");
  request.mutable_create_request()->set_start_revision(written);
  const Running stream = call("Watch/Watch", request);
  serve_for(100);
  EXPECT_EQ(stream.heard->last<etcdserverpb::WatchResponse>().events_size(), 1);
  restart_member();
  request.mutable_cancel_request()->set_watch_id(stream.heard->last<etcdserverpb::WatchResponse>().watch_id());
  stream.call->on_message(request);
  serve_for(100);
  EXPECT_TRUE(stream.heard->last<etcdserverpb::WatchResponse>().canceled());
  EXPECT_FALSE(stream.heard->end);
}

TEST_F(AtAFollower, TheFirstRequestToANewGroupWaitsForItsLeader) {
  has_leader_ = false;
  const Running first = put("k", 3'000);
  EXPECT_FALSE(first.heard->end);
  has_leader_ = true;
  serve_for(500);
  ASSERT_TRUE(first.heard->end);
  EXPECT_EQ(first.heard->end->code, Status::Code::ok);
}

TEST_F(AtAFollower, AWriteIsNotSentAgainAfterItsClientHasLeft) {
  for (const char* when : {"before the history has begun", "in an open session"}) {
    has_leader_ = false;
    put("k", 500);
    serve_for(10);  // refuses the last attempt
    has_leader_ = true;
    serve_for(1'000);
    EXPECT_EQ(read(false), "0") << when;
    put("other");
  }
}

// When a new group replaces the old one, the front end must send KeepHistory again. Otherwise its watches would miss
// the writes of other protocols.
TEST_F(AtAFollower, BeginsTheHistoryOfAGroupThatHasReplacedItsOwn) {
  put("k");
  const Running former = watch();
  ++group_id_.value;
  log_.clear();
  leader_ = std::make_unique<machines::MemoryKv>();
  restart_member();
  serve_for(2'000);
  EXPECT_EQ(log_, std::vector{encode(kv::RevisionCommand(kv::KeepHistory{}))});
  EXPECT_EQ(sessions_, 2) << "the former id may be that of another session now";
  serve_for(4'000);
  EXPECT_GT(former.heard->last<etcdserverpb::WatchResponse>().compact_revision(), 0) << "it would miss events";
}

TEST_F(AtAFollower, ACancellationNamesTheWritesOfOtherNodes) {
  const Running stream = watch();
  commit(encode(kv::RevisionCommand(kv::Txn{.then = {{kv::PutOperation{.key = "other"}}}})));
  follow();
  etcdserverpb::WatchRequest request;
  request.mutable_cancel_request()->set_watch_id(stream.heard->last<etcdserverpb::WatchResponse>().watch_id());
  stream.call->on_message(request);
  serve_for(100);
  EXPECT_EQ(stream.heard->last<etcdserverpb::WatchResponse>().header().revision(), std::ssize(log_) + 1);
}

TEST_F(AtAFollower, AnEmptyTransactionSeesTheWritesOfOtherNodes) {
  put("k");
  commit(encode(kv::RevisionCommand(kv::Txn{.then = {{kv::PutOperation{.key = "other"}}}})));
  const auto answer = call("KV/Txn", etcdserverpb::TxnRequest()).heard->last<etcdserverpb::TxnResponse>();
  EXPECT_EQ(answer.header().revision(), std::ssize(log_) + 1);
}

TEST_F(AtAFollower, WatchesGoOnWhileTheDiskOfTheMemberIsFull) {
  put("other");
  const Running stream = watch();
  is_stalled_ = true;
  problem_ = "the disk of its log is full";
  commit(encode(kv::RevisionCommand(kv::Txn{.then = {{kv::PutOperation{.key = "k"}}}})));
  serve_for(6'000);
  EXPECT_EQ(stream.heard->last<etcdserverpb::WatchResponse>().events_size(), 1);
  EXPECT_EQ(group_.client.status().leader_problem(), "");
}

TEST_F(AtAFollower, OnlyALinearizableListOfMembersNeedsAMajority) {
  put("k");
  has_leader_ = false;
  etcdserverpb::MemberListRequest request;
  EXPECT_EQ(call("Cluster/MemberList", request).heard->end->code, Status::Code::ok);
  request.set_linearizable(true);
  EXPECT_EQ(call("Cluster/MemberList", request).heard->end->code, Status::Code::unavailable);
}

TEST_F(AtAFollower, AMemberThatCatchesUpAsksForNoUpgrade) {
  is_stalled_ = true;
  NodeHealth& health = group_.health;
  serve_for(1'500);
  EXPECT_TRUE(health.now().problem().ends_with("is catching up")) << health.now().problem();
}

TEST_F(AtAFollower, IsUnhealthyWhileWritesHangAlthoughReadsSucceed) {
  put("k");
  const auto problem = [this] {
    std::optional<std::string> told;
    group_.health.confirm([&told](const Health& health) { told = health.problem(); });
    while (!told) serve_for(10);
    return *told;
  };
  EXPECT_EQ(problem(), "");
  uncommitted_ = {9};
  EXPECT_TRUE(problem().contains("writes are not committed"));
}

TEST_F(AtAFollower, AsksNoLeaderWhereEtcdAsksNone) {
  put("k");
  read(false);
  reads_of_leader_ = 0;
  etcdserverpb::TxnRequest txn;
  *txn.add_success()->mutable_request_range() = range(true);
  EXPECT_FALSE(call("KV/Txn", txn).heard->answers.empty());
  EXPECT_FALSE(call("Lease/LeaseLeases", etcdserverpb::LeaseLeasesRequest()).heard->answers.empty());
  EXPECT_FALSE(watch().heard->answers.empty());
  EXPECT_EQ(reads_of_leader_, 0);
}

TEST_F(AtAFollower, EachRenewalEndsWithinTheTimeOfARequest) {
  put("k");
  has_leader_ = false;
  const Running first = call("Lease/LeaseKeepAlive", etcdserverpb::LeaseKeepAliveRequest(), 100);
  const Running second = call("Lease/LeaseKeepAlive", etcdserverpb::LeaseKeepAliveRequest());
  ASSERT_TRUE(first.heard->end && second.heard->end);
  EXPECT_EQ(second.heard->end->code, Status::Code::unavailable);
}

TEST_F(AtAFollower, AHeaderHasTheTermOfItsAnswer) {
  put("k");
  term_ = {2};
  EXPECT_EQ(put("k").heard->last<etcdserverpb::PutResponse>().header().raft_term(), 2U);
}

TEST_F(AtAFollower, ALeaseHasTheTimeOfTheLeadersClock) {
  commit(encode(kv::RevisionCommand(kv::GrantLease{.lease = 7, .seconds = 20})));
  time_.ns += Duration::seconds(13).ns;
  etcdserverpb::LeaseTimeToLiveRequest request;
  request.set_id(7);
  EXPECT_EQ(call("Lease/LeaseTimeToLive", request).heard->last<etcdserverpb::LeaseTimeToLiveResponse>().ttl(), 6);
  has_leader_ = false;
  const Running during_cut = call("Lease/LeaseTimeToLive", request, 2'500);
  has_leader_ = true;
  serve_for(1'000);
  EXPECT_EQ(during_cut.heard->last<etcdserverpb::LeaseTimeToLiveResponse>().ttl(), 6);
}

// If the store chose the id, every new group would hand out the same lease ids.
TEST_F(AtAFollower, TheNodeChoosesTheIdOfALease) {
  etcdserverpb::LeaseGrantRequest request;
  request.set_ttl(20);
  const auto id = call("Lease/LeaseGrant", request).heard->last<etcdserverpb::LeaseGrantResponse>().id();
  EXPECT_GT(id, 0);
  EXPECT_EQ(log_.back(), encode(kv::RevisionCommand(kv::GrantLease{.lease = id, .seconds = 20})));
  request.set_id(static_cast<std::int64_t>(kv::negative_lease_mask));
  EXPECT_EQ(call("Lease/LeaseGrant", request).heard->end->code, Status::Code::invalid_argument);
}

}  // namespace
}  // namespace zraft::etcd
