// SPDX-License-Identifier: Apache-2.0
//
// The requests that a front end may post to its node's shards are limited. The simulated world does not run during
// these tests, so all posted requests stay queued.
#include "zraft/host/local/local_route.h"

#include <gtest/gtest.h>

#include "test/host/host_world.h"
#include "test/storage/manual_loop.h"
#include "zraft/host/local/member_requests.h"

namespace zraft::host::test {
namespace {

class RouteOfAFrontEnd : public ::testing::TestWithParam<Audit> {
 protected:
  RouteOfAFrontEnd() {
    world_.shards = 3;
    world_.names_nodes = true;
    world_.options.audit = GetParam();
    world_.must_start();
    EXPECT_EQ(world_.told(lone_peer("one", 31)).error.code, Code::ok);
    EXPECT_EQ(world_.told(lone_peer("two", 32)).error.code, Code::ok);
    route_ = std::make_unique<LocalRoute>(world_.host().port(), loop_, net::Origin::front_end);
  }

  bool is_refused(const std::string& group, std::size_t bytes) {
    const std::size_t before = refused_;
    route_->serve({.timeout_ms = 1'000, .body = net::Query{group, net::Consistency::linearizable, Bytes(bytes, 'x')}},
                  {},
                  [this](const net::Reply& reply) { refused_ += has(reply.error.text, "too many requests") ? 1 : 0; });
    loop_.run();
    return refused_ > before;
  }

  HostWorld world_;
  zraft::test::ManualLoop loop_;
  std::unique_ptr<LocalRoute> route_;
  std::size_t refused_ = 0;
};

TEST_P(RouteOfAFrontEnd, RefusesOnlyForTheShardBeforeWhichTooMuchWaits) {
  constexpr std::size_t large = std::size_t{8} << 20;
  std::size_t taken = 0;
  while (taken < 20 && !is_refused("one", large)) ++taken;
  EXPECT_EQ(taken, 8U);
  EXPECT_FALSE(is_refused("one", 10));
  EXPECT_FALSE(is_refused("two", large));
  world_.run(Duration::seconds(2));
  loop_.run();
  EXPECT_FALSE(is_refused("one", large));
}

INSTANTIATE_TEST_SUITE_P(Audits, RouteOfAFrontEnd, ::testing::Values(Audit::admin, Audit::writes),
                         [](const auto& one) { return one.param == Audit::admin ? "admin" : "writes"; });

// metrics() takes two requests. The first is answered, and the second is refused.
TEST(RouteOfAHandle, MetricsGivesTheErrorOfARefusedRequest) {
  HostWorld world;
  world.must_start();
  ASSERT_EQ(world.told(lone_peer("one", 31)).error.code, Code::ok);
  LocalPort::Facts facts = world.host().port()->facts();
  facts.posted_bytes_max = 0;
  const auto port = std::make_shared<LocalPort>();
  port->open(world.host(), std::move(facts));
  zraft::test::ManualLoop loop;
  const auto hub = MemberHub::make(MemberHub::Seams{.loop = &loop, .network = &world.network()});
  hub->open({.port = port, .network = nullptr, .adopt_thread = nullptr, .log_sink = nullptr});
  MemberRequests requests(*hub, "one");
  Code code = Code::ok;
  requests.metrics([&code](const Result<std::string>& page) { code = page ? Code::ok : page.error().code; });
  world.run(Duration::seconds(1));
  requests.status([](const Result<net::PeerStatus>&) {});
  loop.run();
  EXPECT_EQ(code, Code::busy);
  requests.end("the test is over");
  world.run(Duration::seconds(1));
  loop.run();
}

}  // namespace
}  // namespace zraft::host::test
