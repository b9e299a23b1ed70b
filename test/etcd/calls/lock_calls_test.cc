// SPDX-License-Identifier: Apache-2.0
//
// The services Lock and Election.
#include "zraft/etcd/calls/lock_calls.h"

#include "test/etcd/calls/one_node.h"
#include "zraft/etcd/group/operations.h"
#include "zraft/etcd/messages/election.pb.h"
#include "zraft/etcd/messages/lock.pb.h"

namespace zraft::etcd {
namespace {

namespace locks = ::v3lockpb;
namespace elections = ::v3electionpb;

class LockCalls : public test::OneNode {
 protected:
  void SetUp() override {
    serve_group();
    add_lock_calls(methods_, *group_);
    apply(kv::KeepHistory{});
    for (const std::int64_t lease : {1, 2, 0xab}) apply(kv::GrantLease{.lease = lease, .seconds = 100});
  }
  void settle() { serve_for(500); }
  Running call(const std::string& method, const google::protobuf::Message& request) {
    Running running = begin_call(method, request);
    settle();
    return running;
  }
  Running lock(const std::string& name, std::int64_t lease) {
    locks::LockRequest request;
    request.set_name(name);
    request.set_lease(lease);
    return call("/v3lockpb.Lock/Lock", request);
  }
  void unlock(const Running& holder) {
    locks::UnlockRequest request;
    request.set_key(holder.heard->last<locks::LockResponse>().key());
    EXPECT_EQ(call("/v3lockpb.Lock/Unlock", request).heard->end->code, Status::Code::ok);
  }
  Running campaign(std::int64_t lease, const std::string& value) {
    elections::CampaignRequest request;
    request.set_name("boss");
    request.set_lease(lease);
    request.set_value(value);
    return call("/v3electionpb.Election/Campaign", request);
  }
  template <class Request>
  Status::Code change(const std::string& method, const Running& by, const std::string& value = {}) {
    Request request;
    *request.mutable_leader() = by.heard->last<elections::CampaignResponse>().leader();
    if constexpr (requires { request.set_value(value); }) request.set_value(value);
    return call("/v3electionpb.Election/" + method, request).heard->end->code;
  }
  std::string leader() {
    elections::LeaderRequest request;
    request.set_name("boss");
    const auto asked = call("/v3electionpb.Election/Leader", request).heard;
    return asked->answers.empty() ? asked->end->text : asked->last<elections::LeaderResponse>().kv().value();
  }
};

TEST_F(LockCalls, ALockPassesInTheOrderOfTheRequests) {
  const Running first = lock("jobs", 0xab);
  EXPECT_EQ(first.heard->last<locks::LockResponse>().key(), "jobs/ab");
  const Running second = lock("jobs", 2);
  const Running third = lock("jobs", 1);
  const Running other = lock("jobs2", 1);
  EXPECT_EQ(other.heard->end->code, Status::Code::ok) << "another lock";
  EXPECT_FALSE(second.heard->end || third.heard->end);
  unlock(first);
  EXPECT_EQ(second.heard->last<locks::LockResponse>().key(), "jobs/2");
  EXPECT_FALSE(third.heard->end);
  unlock(second);
  EXPECT_EQ(third.heard->last<locks::LockResponse>().key(), "jobs/1");
}

TEST_F(LockCalls, WhoWaitsReadsAgainAfterACompaction) {
  const Running first = lock("jobs", 1);
  const Running second = lock("jobs", 2);
  const auto compact_all = [this] {
    for (const char* key : {"one", "other"}) apply(etcd::only(kv::PutOperation{.key = key}));
    apply(kv::Compact{kv::revision_of_number(index_)});
  };
  compact_all();
  settle();
  EXPECT_FALSE(second.heard->end);
  apply(kv::RevokeLease{.lease = 1});
  compact_all();
  settle();
  EXPECT_EQ(second.heard->last<locks::LockResponse>().key(), "jobs/2");
}

TEST_F(LockCalls, WhoGivesUpLeavesTheQueue) {
  const Running first = lock("jobs", 1);
  Running second = lock("jobs", 2);
  second.call.reset();
  settle();
  EXPECT_EQ(store_.size(), 1U);
  unlock(first);
  EXPECT_EQ(lock("jobs", 0xab).heard->end->code, Status::Code::ok);
}

// A holder calls Lock again if the answer was lost, or if the client has restarted with the same lease.
TEST_F(LockCalls, TheHolderGetsItsLockAgain) {
  const Running first = lock("jobs", 1);
  EXPECT_EQ(lock("jobs", 1).heard->last<locks::LockResponse>().key(), first.heard->last<locks::LockResponse>().key());
}

TEST_F(LockCalls, TheHolderKeepsItsLockIfItGivesUpAnotherCall) {
  const Running first = lock("jobs", 1);
  const Running rival = lock("jobs", 2);
  locks::LockRequest request;
  request.set_name("jobs");
  request.set_lease(1);
  for (std::int64_t steps = 0; steps < 4; ++steps) {
    Running again = begin_call("/v3lockpb.Lock/Lock", request);
    for (std::int64_t step = 0; step < steps; ++step) serve();
    again.call.reset();
    settle();
    EXPECT_FALSE(rival.heard->end) << steps;
  }
}

// The client retries before the node that serves its first call notices that the client has gone.
TEST_F(LockCalls, ALaterCallTakesThePlaceOver) {
  const Running holder = lock("jobs", 1);
  Running first = lock("jobs", 2);
  const Running rival = lock("jobs", 0xab);
  const Running second = lock("jobs", 2);
  first.call.reset();
  settle();
  unlock(holder);
  EXPECT_EQ(second.heard->last<locks::LockResponse>().key(), "jobs/2");
  EXPECT_FALSE(rival.heard->end);
}

TEST_F(LockCalls, CallsThatAreGivenUpWithoutAMajorityLeaveNoPlace) {
  unlock(lock("jobs", 1));
  locks::LockRequest request;
  request.set_name("jobs");
  request.set_lease(1);
  for (int tries = 0; tries < 3; ++tries) {
    const Running given_up = begin_call("/v3lockpb.Lock/Lock", request);
    wait_ms(20);
  }
  settle();
  EXPECT_EQ(store_.size(), 0U);
}

TEST_F(LockCalls, LargeCampaignsWaitForTheirTurnAndCountAsPending) {
  lock("jobs", 1);
  elections::CampaignRequest request;
  request.set_value(std::string(node::ByteWindow::bytes_min / 2, 'v'));
  request.set_lease(1);
  std::vector<Running> campaigns;
  for (const char* name : {"a", "b", "c", "d"}) {
    request.set_name(name);
    campaigns.push_back(begin_call("/v3electionpb.Election/Campaign", request));
  }
  wait_ms(10);
  EXPECT_EQ(std::ranges::count_if(fresh(), [](const Ask& ask) { return ask.is<net::SessionWrite>(); }), 2);
  EXPECT_EQ(group_->client.pending_writes(), 4U);
}

TEST_F(LockCalls, NeedALeaseThatLives) {
  EXPECT_EQ(lock("jobs", 77).heard->end->text, "etcdserver: requested lease not found");
  const Running first = lock("jobs", 1);
  const Running second = lock("jobs", 2);
  apply(kv::RevokeLease{2});
  apply(kv::RevokeLease{1});
  settle();
  ASSERT_TRUE(second.heard->end.has_value());
  EXPECT_EQ(second.heard->end->text, "mutex: session is expired");
  EXPECT_NE(lock("jobs", 0).heard->last<locks::LockResponse>().key(), "jobs/0") << "a new lease";
}

TEST_F(LockCalls, AnElectionTellsTheValueOfItsLeader) {
  EXPECT_EQ(leader(), "election: no leader");
  elections::LeaderRequest request;
  request.set_name("boss");
  const Running observer = call("/v3electionpb.Election/Observe", request);
  const auto seen = [&observer] { return observer.heard->last<elections::LeaderResponse>().kv().value(); };
  EXPECT_TRUE(observer.heard->answers.empty());

  const Running first = campaign(1, "anna");
  const Running second = campaign(2, "bert");
  EXPECT_EQ(first.heard->end->code, Status::Code::ok);
  EXPECT_FALSE(second.heard->end);
  EXPECT_EQ(leader(), "anna");
  EXPECT_EQ(change<elections::ProclaimRequest>("Proclaim", first, "anna at work"), Status::Code::ok);
  EXPECT_EQ(seen(), "anna at work");

  EXPECT_EQ(change<elections::ResignRequest>("Resign", first), Status::Code::ok);
  EXPECT_EQ(second.heard->end->code, Status::Code::ok);
  EXPECT_EQ(seen(), "bert");
  EXPECT_EQ(observer.heard->answers.size(), 3U) << "each once";
  EXPECT_EQ(change<elections::ProclaimRequest>("Proclaim", first, "again"), Status::Code::unknown) << "not any more";
  EXPECT_EQ(leader(), "bert");
}

// A client that reads slowly needs only the newest value, so the server queues no older ones.
TEST_F(LockCalls, AnObserverThatDoesNotReadCostsNoMemory) {
  elections::LeaderRequest request;
  request.set_name("boss");
  const Running observer = call("/v3electionpb.Election/Observe", request);
  const Running first = campaign(1, "0");
  observer.heard->unread = 1;
  for (const char* value : {"1", "2", "3"}) change<elections::ProclaimRequest>("Proclaim", first, value);
  EXPECT_EQ(observer.heard->answers.size(), 1U);
  observer.heard->unread = 0;
  observer.call->on_drained();
  settle();
  EXPECT_EQ(observer.heard->answers.size(), 2U);
  EXPECT_EQ(observer.heard->last<elections::LeaderResponse>().kv().value(), "3");
}

}  // namespace
}  // namespace zraft::etcd
