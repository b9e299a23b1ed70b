// SPDX-License-Identifier: Apache-2.0
//
// Clients that follow the changes of a group at any of its members (net::QueryChanges).
#include <gtest/gtest.h>

#include "test/host/snapshot_world.h"
#include "zraft/kv/messages.h"
#include "zraft/machines/memory_kv.h"

namespace zraft::host {
namespace {

using test::SnapshotWorld;

constexpr Duration heartbeat = Duration::milliseconds(400);

class Changes : public testing::Test {
 protected:
  Changes() {
    world_.each([](test::HostWorld& host) {
      host.options.heartbeat_interval = heartbeat;
      host.options.election_timeout = heartbeat * 4;
      host.backends["shelf"] = [] { return std::make_unique<machines::MemoryKv>(); };
    });
    world_.start();
    world_.create({1, 2, 3});
    EXPECT_TRUE(world_.wait([this] { return world_.leader() != 0; }));
  }
  void put(const Bytes& value) {
    const Bytes command = kv::encode(kv::Command(kv::Put{"key", value}));
    const net::Reply reply = world_.host(world_.leader()).told(net::Propose{"kv", command});
    ASSERT_EQ(reply.error, Error{});
  }
  [[nodiscard]] Instant now() { return world_.host(1).world.now(); }

  SnapshotWorld world_{3};
};

TEST_F(Changes, AreToldAtAFollowerWithoutWaitingForAHeartbeat) {
  put("first");
  world_.run(heartbeat * 2);
  const std::uint64_t follower = world_.leader() == 1 ? 2 : 1;
  std::optional<Instant> told;
  const net::QueryChanges wanted{
      .group = "kv", .after = world_.status(follower).applied, .data = kv::encode(kv::Query(kv::Get{"key"}))};
  world_.host(follower).host().serve({.id = 1, .timeout_ms = 10'000, .body = wanted}, roles::Caller::this_node(),
                                     [&](const net::Reply& reply) {
                                       ASSERT_EQ(reply.error, Error{});
                                       const auto answer = kv::decode_answer(std::get<net::Data>(reply.body).data);
                                       EXPECT_EQ(std::get<kv::Found>(answer.value()).value, "second");
                                       told = now();
                                     });
  put("second");
  const Instant written = now();
  ASSERT_TRUE(world_.wait([&] { return told.has_value(); }));
  EXPECT_LT(*told - written, heartbeat / 10);
}

}  // namespace
}  // namespace zraft::host
