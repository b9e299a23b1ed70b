// SPDX-License-Identifier: Apache-2.0
//
// On each member, a large command gets a buffer of its own. So a state machine that keeps this buffer keeps no other
// command alive with it.
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "test/host/host_world.h"

namespace zraft::host::test {
namespace {

using SeenBuffers = std::vector<std::shared_ptr<const void>>;

class BufferRecorder final : public node::StateMachine {
 public:
  explicit BufferRecorder(SeenBuffers& seen) : seen_(seen) {}
  node::Applied apply(const node::Command& command) override {
    seen_.push_back(command.buffer);
    return {};
  }
  [[nodiscard]] Result<node::Queried> query(BytesView /*query*/) const override { return {}; }

 private:
  SeenBuffers& seen_;
};

TEST(LargeCommands, HaveABufferEachAtTheLeaderAndAtAFollower) {
  std::map<HostWorld*, SeenBuffers> seen;
  HostWorld first;
  HostWorld second(first, "n2");
  net::StartPeer start = lone_peer("g");
  start.backend = "recorder";
  start.membership = raft::membership_of({{{101}, "n1@n1:1"}, {{102}, "n2@n2:1"}});
  for (HostWorld* one : {&first, &second}) {
    one->backends["recorder"] = [&buffers = seen[one]] { return std::make_unique<BufferRecorder>(buffers); };
    one->must_start();
    const raft::Member& self = start.membership.members[one == &first ? 0 : 1];
    start.self = self.id;
    start.peer = self.peer;
    ASSERT_EQ(one->told(start).error.code, Code::ok);
  }
  first.run(Duration::seconds(3));
  // Propose in one turn, so that the entries share a frame. Both hosts get the commands, and the follower refuses them.
  for (HostWorld* one : {&first, &second}) {
    for (const std::size_t size : {5'000U, 100U, 5'000U}) {
      one->host().serve({.id = 1, .timeout_ms = 1'000, .body = net::Propose{"g", Bytes(size, 'x')}},
                        roles::Caller::this_node(), [](const net::Reply&) {});
    }
  }
  first.run(Duration::seconds(1));
  for (const auto& [host, buffers] : seen) {
    ASSERT_EQ(buffers.size(), 3U);
    EXPECT_NE(buffers[0], nullptr);
    EXPECT_EQ(buffers[1], nullptr);
    EXPECT_NE(buffers[2], nullptr);
    EXPECT_NE(buffers[0], buffers[2]);
  }
}

}  // namespace
}  // namespace zraft::host::test
