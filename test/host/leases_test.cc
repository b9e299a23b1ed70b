// SPDX-License-Identifier: Apache-2.0
//
// The leader ends the leases that nobody renews (LeaseExpiry), and members report changes of their status
// (StatusChanges). No host has a front end.
#include <gtest/gtest.h>

#include "test/host/snapshot_world.h"
#include "zraft/base/versions.h"
#include "zraft/machines/memory_kv.h"
#include "zraft/machines/store/lease_table.h"

namespace zraft::host {
namespace {

class StoreOfThree : public testing::Test {
 protected:
  explicit StoreOfThree(machines::KvLimits limits = {}) {
    world_.each([limits](test::HostWorld& host) {
      host.options.election_timeout = Duration::seconds(1);
      host.options.snapshots.entries = 0;
      host.options.max_log_size = 0;
      host.backends["memory"] = [limits] { return std::make_unique<machines::MemoryKv>(limits); };
    });
    world_.start();
    for (const std::uint64_t n : {1U, 2U, 3U}) {
      net::StartPeer start = test::lone_peer("kv");
      start.self = world_.member(n).id;
      start.peer = world_.member(n).peer;
      start.backend = "memory";
      start.membership = world_.members({1, 2, 3});
      start.version = versions::newest;
      EXPECT_EQ(world_.host(n).told(start).error, Error{});
    }
    EXPECT_TRUE(world_.wait([this] { return world_.leader() != 0; }));
  }
  test::HostWorld& leader() { return world_.host(world_.leader()); }
  std::uint64_t follower() { return world_.leader() == 1 ? 2 : 1; }
  static Bytes as_node(const auto& message) { return kv::signed_by({kv::Caller::Kind::node}, encode(message)); }
  void write(const kv::RevisionCommand& command) { ASSERT_EQ(leader().propose("kv", as_node(command)).error, Error{}); }
  void propose(const kv::RevisionCommand& command, std::uint32_t timeout_ms = 60'000) {
    leader().host().serve({.timeout_ms = timeout_ms, .body = net::Propose{"kv", encode(command)}},
                          roles::Caller::this_node(), [](const net::Reply&) {});
  }
  std::int64_t leases() {
    const net::Query query{.group = "kv", .data = as_node(kv::RevisionQuery(kv::ReadLeases{}))};
    const net::Reply reply = leader().told(query);
    return std::get<kv::Leases>(kv::decode_revision_answer(std::get<net::Data>(reply.body).data).value()).count;
  }
  std::int64_t renew_by_query(std::int64_t lease) {
    const net::Query query{.group = "kv", .data = as_node(kv::RevisionQuery(kv::RenewLeases{{lease}}))};
    const net::Reply reply = leader().told(query);
    return std::get<kv::Renewed>(kv::decode_revision_answer(std::get<net::Data>(reply.body).data).value()).seconds[0];
  }
  // Sets `is_reported_` when the member reports a change from now on.
  void await_status(std::uint64_t n) {
    const raft::Index stamp = std::get<net::Data>(world_.host(n).told(net::AwaitStatus{"kv", {}}).body).index;
    is_reported_ = false;
    world_.host(n).host().serve({.timeout_ms = 120'000, .body = net::AwaitStatus{"kv", stamp}},
                                roles::Caller::this_node(), [this, stamp](const net::Reply& reply) {
                                  const auto* report = std::get_if<net::Data>(&reply.body);
                                  is_reported_ = report != nullptr && report->index != stamp;
                                });
  }
  bool is_reported_within(Duration time) {
    return world_.wait([this] { return is_reported_; }, time);
  }

  bool is_reported_ = false;
  test::SnapshotWorld world_{3};
};

TEST_F(StoreOfThree, ALeaseEndsInTimeAndCostsNoEntryBefore) {
  write(kv::GrantLease{.lease = 7, .seconds = 3'600});
  const raft::Index granted = world_.status(world_.leader()).last;
  world_.run(Duration::milliseconds(3'599'900));
  EXPECT_EQ(leases(), 1);
  EXPECT_EQ(world_.status(world_.leader()).last, granted);
  world_.run(Duration::milliseconds(300));
  EXPECT_EQ(leases(), 0);
  EXPECT_EQ(world_.status(world_.leader()).last, next(granted));
}

TEST_F(StoreOfThree, ARenewalStartsTheTimeOfItsLeaseAgain) {
  write(kv::GrantLease{.lease = 7, .seconds = 5});
  write(kv::GrantLease{.lease = 8, .seconds = INT64_MAX});
  write(kv::GrantLease{.lease = 9, .seconds = 5});
  world_.run(Duration::seconds(4));
  write(kv::RenewLeases{{7}});
  world_.run(Duration::seconds(4));
  EXPECT_EQ(leases(), 2);
  world_.run(Duration::seconds(2));
  EXPECT_EQ(leases(), 1);
}

TEST_F(StoreOfThree, AQueryRenewsALeaseWithoutAnEntry) {
  write(kv::GrantLease{.lease = 7, .seconds = 5});
  const raft::Index granted = world_.status(world_.leader()).last;
  for (int count = 0; count < 3; ++count) {
    world_.run(Duration::seconds(4));
    EXPECT_EQ(renew_by_query(7), 5);
  }
  world_.run(Duration::milliseconds(4'900));
  EXPECT_EQ(world_.status(world_.leader()).last, granted);
  world_.run(Duration::milliseconds(300));
  EXPECT_EQ(renew_by_query(7), 0);
}

// After an election, the cluster time resumes from the last entry, which is an hour older than the last renewal.
TEST_F(StoreOfThree, ALeaderThatReturnsDoesNotCountFromItsEarlierTerm) {
  write(kv::GrantLease{.lease = 7, .seconds = 100});
  for (int minute = 0; minute < 60; ++minute) {
    world_.run(Duration::seconds(60));
    ASSERT_EQ(renew_by_query(7), 100);
  }
  for (const std::uint64_t next : {follower(), world_.leader()}) {
    ASSERT_EQ(leader().told(net::TransferLeadership{"kv", world_.member(next).id}).error, Error{});
    world_.run(Duration::seconds(1));
  }
  world_.run(Duration::seconds(98));
  EXPECT_EQ(leases(), 1);
  world_.run(Duration::seconds(2));
  EXPECT_EQ(leases(), 0);
}

TEST_F(StoreOfThree, OnlyANodeRenewsByAQuery) {
  write(kv::GrantLease{.lease = 7, .seconds = 5});
  const kv::RevisionQuery renew = kv::RenewLeases{{7}};
  std::vector<Code> answers;
  for (const Bytes& data : {encode(renew), as_node(renew)}) {
    leader().host().serve({.body = net::Query{.group = "kv", .data = data}}, {std::make_shared<node::Principal>(), {}},
                          [&answers](const net::Reply& reply) { answers.push_back(reply.error.code); });
  }
  world_.run(Duration::seconds(1));
  EXPECT_EQ(answers, std::vector<Code>(2, Code::denied));
}

TEST_F(StoreOfThree, AQueryDoesNotRenewALeaseWhoseEndIsOnItsWay) {
  write(kv::GrantLease{.lease = 7, .seconds = 2});
  write(kv::GrantLease{.lease = 8, .seconds = 2});
  world_.run(Duration::milliseconds(2'050));
  EXPECT_EQ(renew_by_query(7), kv::Renewed::needs_command);
  write(kv::RenewLeases{{7}});
  EXPECT_EQ(renew_by_query(7), 2);
  world_.run(Duration::seconds(1));
  EXPECT_EQ(leases(), 1);
}

TEST_F(StoreOfThree, ANewLeaderGivesEachLeaseItsWholeTimeAndThenEndsAll) {
  constexpr std::int64_t count = 6'000;  // more than one check postpones, and more than one round of expiry ends
  for (std::int64_t lease = 1; lease <= count; ++lease) propose(kv::GrantLease{.lease = lease, .seconds = 10});
  world_.run(Duration::seconds(8));
  ASSERT_EQ(leader().told(net::TransferLeadership{"kv", world_.member(follower()).id}).error, Error{});
  world_.run(Duration::seconds(9));
  EXPECT_EQ(leases(), count);
  world_.run(Duration::seconds(4));
  EXPECT_EQ(leases(), 0);
}

TEST_F(StoreOfThree, TheTimeOfALeaseBeginsWithTheAnswer) {
  world_.run(Duration::seconds(1));
  world_.each([](test::HostWorld& host) { host.disk.gate().close(); });
  propose(kv::GrantLease{.lease = 7, .seconds = 2});
  world_.run(Duration::milliseconds(700));
  world_.each([](test::HostWorld& host) { host.disk.gate().open(); });
  world_.run(Duration::milliseconds(1'900));
  EXPECT_EQ(leases(), 1);
}

// A front end sends its next renewals only when the former have been answered.
TEST_F(StoreOfThree, ARenewalThatWaitsBehindASlowWriteSavesItsLease) {
  write(kv::GrantLease{.lease = 7, .seconds = 2});
  world_.run(Duration::milliseconds(1'700));
  world_.each([](test::HostWorld& host) { host.disk.gate().close(); });
  leader().host().serve({.body = net::Propose{"kv", encode(kv::RevisionCommand(kv::KeepHistory{}))}},
                        roles::Caller::this_node(),
                        [this](const net::Reply&) { leader().loop().post([this] { propose(kv::RenewLeases{{7}}); }); });
  world_.run(Duration::milliseconds(600));
  world_.each([](test::HostWorld& host) { host.disk.gate().open(); });
  world_.run(Duration::milliseconds(1'500));
  EXPECT_EQ(leases(), 1);
}

TEST_F(StoreOfThree, ARenewalSavesItsLeaseAlthoughItsCallerGivesUpBehindABacklog) {
  write(kv::GrantLease{.lease = 7, .seconds = 2});
  world_.run(Duration::milliseconds(1'200));
  world_.each([](test::HostWorld& host) { host.disk.gate().close(); });
  for (int count = 0; count < 200; ++count) propose(kv::KeepHistory{});
  propose(kv::RenewLeases{{7}}, 100);
  world_.run(Duration::milliseconds(600));
  world_.each([](test::HostWorld& host) { host.disk.gate().open(); });
  world_.run(Duration::milliseconds(1'500));
  EXPECT_EQ(leases(), 1);
}

TEST_F(StoreOfThree, AnOnlyVoterThatStoodStillWaitsForRenewals) {
  world_.run(Duration::seconds(1));
  const std::uint64_t voter = world_.leader();
  raft::Membership wanted = world_.status(voter).membership;
  wanted.voters = {world_.member(voter).id};
  ASSERT_EQ(leader().told(net::ChangeMembers{"kv", world_.status(voter).membership_index, wanted}).error, Error{});
  write(kv::GrantLease{.lease = 7, .seconds = 3});
  leader().world.pause(leader().id, Duration::seconds(10));
  world_.run(Duration::seconds(11));
  EXPECT_EQ(leases(), 1);
  world_.run(Duration::seconds(2));
  EXPECT_EQ(leases(), 0);
}

TEST_F(StoreOfThree, ALeaseEndsWhileAuthenticationIsOn) {
  write(kv::ChangeAccounts{kv::AddUser{"root", "hash"}});
  write(kv::ChangeAccounts{kv::GrantRole{"root", "root"}});
  await_status(follower());
  write(kv::ChangeAccounts{kv::SetAuthentication{true}});
  EXPECT_TRUE(is_reported_within(Duration::seconds(1)));
  write(kv::GrantLease{.lease = 7, .seconds = 2});
  world_.run(Duration::seconds(3));
  EXPECT_EQ(leases(), 0);
}

// The member to be destroyed checks the permission itself. AddressSanitizer notices if it is destroyed during that.
TEST_F(StoreOfThree, RootDestroysAMemberWhileAuthenticationIsOn) {
  write(kv::ChangeAccounts{kv::AddUser{"root", "hash"}});
  write(kv::ChangeAccounts{kv::GrantRole{"root", "root"}});
  write(kv::ChangeAccounts{kv::SetAuthentication{true}});
  world_.run(Duration::seconds(1));
  const auto destroy_as = [this](const std::string& user) {
    std::optional<Code> code;
    const auto client = std::make_shared<node::Principal>(node::Principal{.names = {}, .common_name = user});
    world_.host(1).host().serve({.body = net::DestroyPeer{"kv", {77}, world_.member(1).id}}, {client, {}},
                                [&code](const net::Reply& reply) { code = reply.error.code; });
    EXPECT_TRUE(world_.wait([&code] { return code.has_value(); }));
    return code;
  };
  EXPECT_EQ(destroy_as("nobody"), Code::denied);
  EXPECT_EQ(destroy_as("root"), Code::ok);
  world_.run(Duration::seconds(5));
  EXPECT_NE(world_.host(1).told(net::Propose{"kv", as_node(kv::RevisionCommand(kv::KeepHistory{}))}).error, Error{});
}

TEST_F(StoreOfThree, AnAlarmIsReportedButNoOrdinaryWrite) {
  world_.run(Duration::seconds(1));
  await_status(follower());
  write(kv::KeepHistory{});
  EXPECT_FALSE(is_reported_within(Duration::seconds(30)));
  write(kv::SetAlarm{.member = 1, .is_raised = true});
  EXPECT_TRUE(is_reported_within(Duration::seconds(1)));
}

// A learner does not campaign, so the core produces no event when the learner loses its leader.
TEST_F(StoreOfThree, ALearnerReportsThatItsLeaderIsGone) {
  const std::uint64_t learner = follower();
  const net::PeerStatus before = world_.status(world_.leader());
  raft::Membership wanted = before.membership;
  std::erase(wanted.voters, world_.member(learner).id);
  world_.run(Duration::seconds(1));
  ASSERT_EQ(leader().told(net::ChangeMembers{"kv", before.membership_index, wanted}).error, Error{});
  world_.run(Duration::seconds(2));
  await_status(learner);
  for (const std::uint64_t n : {1U, 2U, 3U}) {
    if (n != learner) world_.host(n).end();
  }
  EXPECT_TRUE(is_reported_within(Duration::seconds(5)));
  EXPECT_EQ(world_.status(learner).leader, "");
}

class LeaseCheckpoints : public StoreOfThree {
 protected:
  LeaseCheckpoints() : StoreOfThree({.has_lease_checkpoints = true}) {}

  // Returns the seconds that the leader has counted since the lease's last renewal, or -1 if the lease has ended.
  std::int64_t seconds_used(std::int64_t lease) {
    const net::Query query{.group = "kv", .data = encode(kv::RevisionQuery(kv::ReadLeaseStart{lease}))};
    const auto data = std::get<net::Data>(leader().told(query).body);
    const auto answer = kv::decode_revision_answer(data.data).value();
    const auto* start = std::get_if<kv::LeaseStart>(&answer);
    return start == nullptr ? -1 : (data.time.ns - start->time.ns) / Duration::seconds(1).ns;
  }
  void change_leader(bool restarts_all) {
    if (restarts_all) {
      world_.each([](test::HostWorld& host) { EXPECT_EQ(host.told(net::SaveSnapshot{"kv"}).error, Error{}); });
      world_.each([](test::HostWorld& host) { host.restart(); });
    } else {
      leader().restart();
    }
    ASSERT_TRUE(world_.wait([this] { return world_.leader() != 0; }));
  }
};

TEST_F(LeaseCheckpoints, ANewLeaderGivesOnlyTheRestAlsoAfterARestartOfAll) {
  write(kv::GrantLease{.lease = 7, .seconds = 700});
  for (const std::int64_t used : {300, 600}) {
    world_.run(Duration::seconds(310));
    EXPECT_EQ(seconds_used(7), used + 10);
    change_leader(used == 600);
    EXPECT_EQ(seconds_used(7), used);
  }
  world_.run(Duration::seconds(99));
  EXPECT_EQ(leases(), 1);
  world_.run(Duration::seconds(2));
  EXPECT_EQ(leases(), 0);
}

TEST_F(LeaseCheckpoints, NoLeaseEndsEarlyAndEachLeaderAddsAtMostOneInterval) {
  struct Model {
    std::int64_t seconds = 0;
    Instant renewed = {};
    std::int64_t leaders = 0;  // the number of leader changes since `renewed`
  };
  // The seconds that a new leader may add to a lease, including the election.
  const std::int64_t gift = (machines::checkpoint_interval.to_milliseconds() / 1'000) + 10;
  std::map<std::int64_t, Model> all;
  Random random(1);
  for (std::int64_t step = 1; step <= 50; ++step) {
    all[step] = {.seconds = random.between(200, 2'000), .renewed = leader().world.now()};
    write(kv::GrantLease{.lease = step, .seconds = all[step].seconds});
    world_.run(Duration::milliseconds(random.chance(300'000) ? 300'050 : random.between(1, 400'000)));
    const bool changes = random.chance(400'000);
    if (changes) change_leader(random.chance(500'000));
    for (auto& [lease, model] : all) {
      model.leaders += changes ? 1 : 0;
      const std::int64_t used = seconds_used(lease);
      const Instant now = leader().world.now();
      const std::int64_t age = (now - model.renewed).to_milliseconds() / 1'000;
      ASSERT_LE(used < 0 ? model.seconds : used, age) << lease;
      if (used < 0) continue;
      ASSERT_LE(used, model.seconds) << lease;
      ASSERT_GE(used, age - 1 - (model.leaders * gift)) << lease;
      if (used + 1 >= model.seconds || !random.chance(300'000)) continue;
      if (renew_by_query(lease) == kv::Renewed::needs_command) write(kv::RenewLeases{{lease}});
      model = {.seconds = model.seconds, .renewed = now};
    }
  }
}

}  // namespace
}  // namespace zraft::host
