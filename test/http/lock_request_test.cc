// SPDX-License-Identifier: Apache-2.0
//
// A request for a lock, at a node that the test plays.
#include "zraft/http/lock_request.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "test/http/no_connection.h"
#include "test/net/fake_network.h"
#include "zraft/http/http_server.h"

namespace zraft::http {
namespace {

// On a slow link, the reads and writes of a lock request wait behind the large writes of other clients.
TEST(LockRequests, KeepTheirSessionAliveWhileAStepIsNotAnswered) {
  const auto server = HttpServer::open().value();
  NoConnection back;
  const auto call = std::make_shared<Call>(*server, back, nullptr);
  static_cast<Exchange&>(*call).detach();
  call->request().name = "job";
  net::test::FakeLoop loop;
  net::test::FakeNetwork network;
  GroupRequests group(loop, network, {.hosts = {"a:1"}, .group = "kv"}, Random(1));
  WriteNumbers numbers;
  const HttpSession session(group, {}, {.group = "kv", .session = {7}}, numbers);
  std::make_shared<LockRequest>(call, session, Duration::seconds(60))->begin();
  loop.run_posted();
  net::test::FakeLink& link = network.link("a:1");
  link.bring(node::FrameKind::hello, net::encode(net::Hello{.role = net::Hello::Role::host, .name = "a"}));
  loop.advance(Duration::milliseconds(400));
  EXPECT_TRUE(std::ranges::any_of(link.sent, [](const auto& frame) {
    return frame.kind == node::FrameKind::request &&
           std::holds_alternative<net::KeepAlive>(net::decode_request(frame.body)->body);
  }));
}

}  // namespace
}  // namespace zraft::http
