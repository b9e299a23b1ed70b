// SPDX-License-Identifier: Apache-2.0
//
// Writes of a client inside a node whose member follows: their round trips, and what happens when the leader changes.
#include <gtest/gtest.h>

#include <optional>

#include "test/host/snapshot_world.h"
#include "test/net/fake_network.h"
#include "zraft/client/writes/proposer.h"
#include "zraft/host/links/large_answers.h"
#include "zraft/kv/messages.h"
#include "zraft/kv/revisions.h"
#include "zraft/machines/memory_kv.h"

namespace zraft::host {
namespace {

constexpr Duration round_trip = Duration::milliseconds(100);

class Forwarding : public testing::Test {
 protected:
  void SetUp() override {
    world_.each([](test::HostWorld& host) {
      host.options.heartbeat_interval = Duration::milliseconds(400);
      host.options.election_timeout = Duration::seconds(2);
      host.backends["shelf"] = [] { return std::make_unique<machines::MemoryKv>(); };
    });
    world_.start();
    world_.create({1, 2, 3});
    ASSERT_TRUE(world_.wait([this] { return world_.leader() != 0; }));
    leader_ = world_.leader();
    follower_ = (leader_ % 3) + 1;
    while (world_.status(follower_).version < versions::v12) {
      world_.host(leader_).told(net::UpgradeGroup{"kv"});
      world_.run(round_trip);
    }
    connect();
  }
  void connect() {
    test::HostWorld& follower = world_.host(follower_);
    follower.fabric.set_settings({.distance = round_trip / 2, .peer_frames_in_order = true});
    client_.emplace(follower.loop(), follower.network(),
                    client::Settings{.hosts = {follower.options.listen}, .group = "kv", .origin = net::Origin::node},
                    Random(1), client::AsyncClient::Place::inside_first_host);
    writes_.emplace(follower.loop(), *client_, Random(2));
  }

  [[nodiscard]] Instant now() { return world_.host(follower_).loop().now(); }
  void begin(Bytes command, Duration timeout = Duration::seconds(30)) {
    outcome_.reset();
    writes_->write(std::move(command), now() + timeout, [this](client::Outcome outcome) {
      outcome_ = std::move(outcome);
      ended_ = now();
      applied_at_end_ = world_.peer(follower_)->node().core().applied();
    });
  }
  Code end() {
    return world_.wait([this] { return outcome_.has_value(); }) ? outcome_->error.code : Code::timeout;
  }
  std::int64_t round_trips_of(Bytes command) {
    const Instant began = now();
    begin(std::move(command));
    EXPECT_EQ(end(), Code::ok);
    return (ended_ - began).ns / round_trip.ns;
  }
  static Bytes put() { return kv::encode(kv::Command(kv::Put{"key", "value"})); }
  // Stores a large value, and returns a small write whose result has that value.
  Bytes write_with_large_result() {
    round_trips_of(encode(kv::RevisionCommand(kv::KeepHistory{})));
    round_trips_of(kv::encode(kv::Command(kv::Put{"large", large_value_})));
    world_.run(Duration::seconds(1));
    const kv::Txn reading{.then = {{kv::PutOperation{.key = "key"}}, {kv::RangeOperation{.keys = {.key = "large"}}}}};
    return encode(kv::RevisionCommand(reading));
  }

  const Bytes large_value_ = Bytes(100'000, 'v');
  test::SnapshotWorld world_{3};
  std::uint64_t leader_ = 0;
  std::uint64_t follower_ = 0;
  std::optional<client::AsyncClient> client_;
  std::optional<client::Proposer> writes_;
  std::optional<client::Outcome> outcome_;
  Instant ended_;
  raft::Index applied_at_end_;
};

TEST_F(Forwarding, TakesTwoRoundTripsAlsoForTheFirstWriteOfASession) {
  EXPECT_EQ(round_trips_of(put()), 2);
  EXPECT_EQ(round_trips_of(put()), 2);
  writes_->forget_session();
  world_.run(Duration::seconds(3'600));
  EXPECT_EQ(round_trips_of(put()), 2);
}

TEST_F(Forwarding, WithAHistoryTheWriterFindsItsWriteAtItsOwnMember) {
  round_trips_of(encode(kv::RevisionCommand(kv::KeepHistory{})));
  world_.run(Duration::seconds(1));
  EXPECT_EQ(round_trips_of(put()), 2);
  EXPECT_EQ(applied_at_end_, world_.status(leader_).last);
}

TEST_F(Forwarding, LargeResultsComeFromTheOwnMemberAndNotOverTheLink) {
  const Bytes command = write_with_large_result();
  world_.host(follower_).fabric.set_settings(
      {.distance = round_trip / 2, .uplink_bytes_per_second = 100'000, .peer_frames_in_order = true});
  int complete = 0;
  for (int count = 0; count < 10; ++count) {
    writes_->write(Bytes(command), now() + Duration::seconds(60),
                   [&](const client::Outcome& outcome) { complete += outcome.data.contains(large_value_) ? 1 : 0; });
  }
  EXPECT_EQ(round_trips_of(put()), 2);
  EXPECT_EQ(complete, 10);
  EXPECT_EQ(round_trips_of(command), 2);
  EXPECT_TRUE(outcome_->data.contains(large_value_));
}

TEST_F(Forwarding, ARepeatedWriteGetsItsLargeResultToo) {
  begin(write_with_large_result());
  world_.run(round_trip * 5 / 4);  // the followers now have the entry
  for (int reset = 0; reset < 100; ++reset) world_.host(follower_).fabric.reset_one();
  ASSERT_EQ(end(), Code::ok);
  EXPECT_TRUE(outcome_->data.contains(large_value_));
}

TEST_F(Forwarding, AMemberThatLagsGetsALargeResultFromTheLeader) {
  const Bytes command = write_with_large_result();
  world_.host(follower_).disk.gate().close();
  begin(command, round_trip * 15);  // less than an election timeout
  ASSERT_EQ(end(), Code::ok);
  EXPECT_TRUE(outcome_->data.contains(large_value_));
  EXPECT_LT(applied_at_end_.value, outcome_->index);
}

TEST_F(Forwarding, AWriteWhoseLeaderDiesIsAppliedOnce) {
  begin(kv::encode(kv::Command(kv::CompareAndPut{.key = "key", .expected = {}, .value = "value"})));
  world_.run(round_trip * 5 / 4);  // the followers now have the entry
  world_.host(leader_).end();
  ASSERT_EQ(end(), Code::ok);
  EXPECT_TRUE(std::holds_alternative<kv::Done>(kv::decode_outcome(outcome_->data).value()));
}

TEST_F(Forwarding, AReadWhoseLeaderDiesGoesToTheNextOne) {
  client_->query(kv::encode(kv::Query(kv::Get{"key"})), {}, now() + Duration::seconds(30),
                 [this](client::Outcome outcome) { outcome_ = std::move(outcome); });
  world_.run(round_trip);
  world_.host(leader_).end();
  EXPECT_EQ(end(), Code::ok);
}

TEST_F(Forwarding, AWriteLeavesALeaderThatIsCutOff) {
  const sim::HostId cut_off = world_.host(leader_).id;
  std::vector<sim::Blocked> blocked;
  for (const std::uint64_t n : {follower_, (follower_ % 3) + 1}) {
    blocked.push_back({cut_off, world_.host(n).id});
    blocked.push_back({world_.host(n).id, cut_off});
  }
  world_.host(1).fabric.set_blocked(blocked);
  EXPECT_LT(round_trips_of(put()), 50) << "one election, and no further timeout";
}

// The read must fail early, so that its client can retry. The member then forwards the read to the new leader.
TEST_F(Forwarding, AReadThatWaitsForTheDiskOfALeaderEndsWithItsLeadership) {
  test::HostWorld& leader = world_.host(leader_);
  leader.disk.gate().close();
  begin(put());
  world_.run(round_trip * 3);
  const Instant began = now();
  const net::Query read{.group = "kv", .data = kv::encode(kv::Query(kv::Get{"key"}))};
  EXPECT_EQ(leader.told(read, Duration::seconds(15)).error.code, Code::timeout);
  EXPECT_LT(now() - began, Duration::seconds(5));
  leader.disk.gate().open();
  EXPECT_EQ(end(), Code::ok);
}

TEST_F(Forwarding, TheHttpApiDoesNotGetTheRightsOfItsNode) {
  const auto as_node = [](const kv::RevisionCommand& command) {
    return kv::signed_by({kv::Caller::Kind::node}, encode(command));
  };
  test::HostWorld& follower = world_.host(follower_);
  client::AsyncClient http(follower.loop(), follower.network(),
                           {.hosts = {follower.options.listen}, .group = "kv", .origin = net::Origin::front_end},
                           Random(3), client::AsyncClient::Place::inside_first_host);
  const auto propose = [&] {
    outcome_.reset();
    http.propose(as_node(kv::GrantLease{.lease = 7, .seconds = 60}), now() + Duration::seconds(5),
                 [this](client::Outcome outcome) { outcome_ = std::move(outcome); });
    return end();
  };
  EXPECT_EQ(propose(), Code::ok);
  for (const kv::ChangeAccounts& change : std::vector<kv::ChangeAccounts>{
           {kv::AddUser{"root", "hash"}}, {kv::GrantRole{"root", "root"}}, {kv::SetAuthentication{true}}}) {
    ASSERT_EQ(world_.host(leader_).propose("kv", as_node(change)).error, Error{});
  }
  EXPECT_EQ(propose(), Code::denied);
}

TEST_F(Forwarding, ARenewalPassesTheLargeWritesOfItsNode) {
  round_trips_of(encode(kv::RevisionCommand(kv::GrantLease{.lease = 7, .seconds = 5})));
  world_.host(follower_).fabric.set_settings(
      {.distance = round_trip / 2, .uplink_bytes_per_second = 1'000'000, .peer_frames_in_order = true});
  for (int count = 0; count < 8; ++count) {
    writes_->write(kv::encode(kv::Command(kv::Put{"key", Bytes(1'000'000, 'v')})), now() + Duration::seconds(60),
                   [](const client::Outcome&) {});
  }
  world_.run(Duration::seconds(1));
  const auto take = [this](client::Outcome outcome) { outcome_ = std::move(outcome); };
  const auto expect_quick = [this] {
    const Instant began = now();
    outcome_.reset();
    EXPECT_EQ(end(), Code::ok);
    EXPECT_LT(now() - began, Duration::seconds(1));
  };
  for (const kv::RevisionQuery& step : std::vector<kv::RevisionQuery>{
           kv::Needs{.leases = {{7, true}}}, kv::RenewLeases{{7}}, kv::ReadLease{7}, kv::ReadLeaseStart{7}}) {
    client_->query(encode(step), {}, now() + Duration::seconds(30), take);
    expect_quick();
  }
}

TEST_F(Forwarding, AWriteMeetsTheLimitsOfItsOwnNodeAndNotThoseOfTheLeader) {
  const auto put_with_limit = [this](std::size_t limit, std::size_t bytes) {
    writes_.reset();
    client_.reset();
    test::HostWorld& follower = world_.host(follower_);
    follower.options.command_bytes_max = 2 * limit;
    follower.backends["shelf"] = [limit] {
      return std::make_unique<machines::MemoryKv>(machines::KvLimits{.value_bytes_max = limit});
    };
    follower.restart();
    connect();
    begin(kv::encode(kv::Command(kv::Put{"key", Bytes(bytes, 'v')})));
    return end();
  };
  EXPECT_EQ(put_with_limit(4'000'000, 3'000'000), Code::ok);
  EXPECT_EQ(put_with_limit(2'000, 3'000), Code::too_large);
  EXPECT_EQ(put_with_limit(2'000, 5'000), Code::too_large);
  EXPECT_EQ(world_.leader(), leader_);
}

TEST_F(Forwarding, AMemberThatLacksARestrictionWhichItHasForwardedAnswersNoLocalRead) {
  test::HostWorld& follower = world_.host(follower_);
  const auto change = [this](const kv::ChangeAccounts& what) { round_trips_of(encode(kv::RevisionCommand(what))); };
  const net::Query read{
      .group = "kv", .consistency = net::Consistency::stale, .data = encode(kv::RevisionQuery(kv::Needs{}))};
  follower.disk.gate().close();
  change({kv::AddUser{"root", "hash"}});
  change({kv::GrantRole{"root", "root"}});
  change({kv::DeleteUser{"unknown"}});
  EXPECT_EQ(follower.told(read).error, Error{});
  change({kv::SetAuthentication{true}});
  EXPECT_EQ(follower.told(read).error.code, Code::loading);
  Code of_stranger = Code::ok;
  follower.host().serve({.body = net::SaveSnapshot{"kv"}}, {std::make_shared<node::Principal>(), {}},
                        [&of_stranger](const net::Reply& reply) { of_stranger = reply.error.code; });
  world_.run(round_trip);
  EXPECT_EQ(of_stranger, Code::loading);
  follower.disk.gate().open();
  world_.run(Duration::seconds(3));
  EXPECT_EQ(follower.told(read).error, Error{});
}

TEST_F(Forwarding, AClientCannotAdmitItsOwnWrite) {
  const Piece large = piece_of(kv::encode(kv::Command(kv::Put{"key", Bytes(1'500'000, 'v')})));
  Code code = Code::ok;
  world_.host(leader_).host().serve(
      {.body = net::SessionWrite{.group = "kv", .session = {1}, .sequence = 1, .data = large, .is_admitted = true}},
      {std::make_shared<node::Principal>(), {}}, [&code](const net::Reply& reply) { code = reply.error.code; });
  world_.run(Duration::seconds(1));
  EXPECT_EQ(code, Code::too_large);
}

TEST_F(Forwarding, WritesWithoutASessionTakeTurnsByConnection) {
  std::string answered;
  for (const char name : std::string_view("aaaaaaaaaaaaaaaaB")) {
    const Bytes large = kv::encode(kv::Command(kv::Put{"key", Bytes(900'000, 'v')}));
    const roles::Caller caller(std::make_shared<node::Principal>(), {}, name == 'a' ? 1 : 2);
    world_.host(leader_).host().serve(
        {.timeout_ms = 10'000, .body = net::Propose{"kv", large}}, caller,
        [&answered, name](const net::Reply& reply) { answered += reply.error.code == Code::ok ? name : '?'; });
  }
  world_.run(Duration::seconds(10));
  EXPECT_LT(answered.find('B'), 8U) << answered;
}

// Handle 1 sends commands `t`, which are bound to a term, and then an unbound command `a`. Handle 2 sends `B`.
TEST_F(Forwarding, EachHandleKeepsItsOrderAndWaitsOnlyForItsOwnBacklog) {
  std::string answered;
  const auto note = [&answered](char name) {
    return [&answered, name](const net::Reply& reply) { answered += reply.error.code == Code::ok ? name : '?'; };
  };
  Host& host = world_.host(leader_).host();
  const net::PeerStatus status = world_.status(leader_);
  const Bytes large = kv::encode(kv::Command(kv::Put{"key", Bytes(900'000, 'v')}));
  for (int count = 0; count < 16; ++count) {
    host.shard(0).propose_in_term("kv", large, {.term = status.term, .group = status.group_id}, Duration::seconds(10),
                                  note('t'), 1);
  }
  host.serve({.timeout_ms = 10'000, .body = net::Propose{"kv", put()}}, roles::Caller::this_node(1), note('a'));
  host.serve({.timeout_ms = 10'000, .body = net::Propose{"kv", put()}}, roles::Caller::this_node(2), note('B'));
  world_.run(Duration::seconds(10));
  EXPECT_LT(answered.find('B'), 8U) << answered;
  EXPECT_EQ(answered.find('a'), 17U) << answered;
}

class ForwardedQueries : public testing::Test {
 protected:
  void note(const net::Reply& reply) {
    sent_ += std::to_string(reply.id) + " " + std::string(name_of(reply.error.code)) + ", ";
  }
  void answer(std::uint64_t id, std::size_t bytes, std::uint32_t timeout_ms = 0, net::RequestBody body = net::Query{}) {
    answers_.answer(answers_.note({.timeout_ms = timeout_ms, .body = std::move(body)}, /*is_of_host=*/true),
                    {.id = id, .body = net::Data{.data = Bytes(bytes, 'x')}});
  }

  net::test::FakeLoop loop_;
  const Options options_;
  std::size_t queued_ = 0;
  std::string sent_;
  LargeAnswers answers_{
      loop_, options_, {[this] { return queued_; }, [this](const net::Reply& reply) { note(reply); }}};
};

TEST_F(ForwardedQueries, NeverFillTheLinkOfAHost) {
  queued_ = options_.link_queue_bytes_max / 4;
  answer(1, queued_);
  answer(2, 10'000);
  answer(3, 10'000, 0, net::SessionWrite{});
  EXPECT_EQ(sent_, "2 busy, 3 ok, ");
}

TEST_F(ForwardedQueries, LargeAnswersWaitWhileTheLinkIsBehindAndSmallOnesPass) {
  queued_ = 1'000'000;
  answer(1, 1'000'000, 1'000);
  answer(2, 1'000'000, 1'000, net::SessionWrite{});
  answer(3, 10);
  loop_.advance(Duration::seconds(2));
  EXPECT_EQ(sent_, "3 ok, 1 timeout, ");
  queued_ = 0;
  answers_.release();
  EXPECT_EQ(sent_, "3 ok, 1 timeout, 2 ok, ");
}

}  // namespace
}  // namespace zraft::host
