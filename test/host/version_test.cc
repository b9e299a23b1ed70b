// SPDX-License-Identifier: Apache-2.0
//
// Hosts of different versions in one group. The group rises to a later version only when all its members support it,
// and then refuses hosts that do not.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <memory>

#include "test/host/host_world.h"
#include "zraft/base/versions.h"
#include "zraft/kv/messages.h"
#include "zraft/kv/revisions.h"
#include "zraft/machines/memory_kv.h"

namespace zraft::host::test {
namespace {

constexpr raft::Version older = net::wire_version_oldest;

class GroupVersion : public ::testing::Test {
 protected:
  GroupVersion() {
    for (const std::string name : {"n2", "n3", "n4"}) hosts_.push_back(std::make_unique<HostWorld>(first_, name));
    for (std::size_t n = 1; n <= 4; ++n) host(n).options.version = older;
    for (std::size_t n = 1; n <= 4; ++n) host(n).must_start();
    for (std::size_t n = 1; n <= 3; ++n) EXPECT_EQ(host(n).told(start_of(n)).error.code, Code::ok);
  }
  ~GroupVersion() override {
    for (const auto& one : hosts_) one->end();
  }

  HostWorld& host(std::size_t n) { return n == 1 ? first_ : *hosts_[n - 2]; }
  static raft::Member member(std::size_t n) {
    const std::string name = "n" + std::to_string(n);
    return {{100 + n}, name + "@" + name + ":1"};
  }
  static net::StartPeer start_of(std::size_t n) {
    net::StartPeer start = lone_peer("kv");
    start.self = member(n).id;
    start.peer = member(n).peer;
    start.version = older;
    start.membership = raft::membership_of({member(1), member(2), member(3)});
    return start;
  }
  void restart(std::size_t n, raft::Version version) {
    host(n).end();
    host(n).options.version = version;
    host(n).must_start();
    first_.run(Duration::seconds(2));
  }
  net::PeerStatus status(std::size_t n) {
    const net::Reply reply = host(n).told(net::GetStatus{"kv"});
    const auto* found = std::get_if<net::Status>(&reply.body);
    return found == nullptr || found->peers.empty() ? net::PeerStatus{} : found->peers.front();
  }
  std::size_t leader() {
    for (int attempt = 0; attempt < 100; ++attempt, first_.run(Duration::milliseconds(50))) {
      for (std::size_t n = 1; n <= 3; ++n) {
        if (host(n).is_up() && status(n).role == "leader") return n;
      }
    }
    ADD_FAILURE() << "nobody leads";
    return 1;
  }
  Error upgrade() {
    first_.run(Duration::seconds(1));
    const Error error = host(leader()).told(net::UpgradeGroup{"kv"}).error;
    first_.run(Duration::seconds(1));
    return error;
  }

  HostWorld first_;
  std::vector<std::unique_ptr<HostWorld>> hosts_;
};

TEST_F(GroupVersion, RisesWhenAllMembersSupportIt) {
  restart(1, versions::newest);
  restart(2, versions::newest);
  host(3).told(net::TransferLeadership{"kv", member(1).id});  // it knows of no later version
  const Error early = upgrade();
  EXPECT_EQ(early.code, Code::unsupported);
  EXPECT_TRUE(has(early.text, "n3@n3:1 supports only version 4")) << early.text;
  host(3).end();
  EXPECT_TRUE(has(upgrade().text, "the leader is not connected to n3@n3:1"));
  host(3).options.version = versions::newest;
  host(3).must_start();
  EXPECT_EQ(status(1).version, older);
  EXPECT_EQ(upgrade().code, Code::ok);
  for (std::size_t n = 1; n <= 3; ++n) EXPECT_EQ(status(n).version, versions::newest);
  EXPECT_EQ(upgrade().code, Code::ok) << "again";
  restart(leader(), versions::newest);
  for (std::size_t n = 1; n <= 3; ++n) EXPECT_EQ(status(n).version, versions::newest);
}

TEST_F(GroupVersion, KeepsOlderHostsOut) {
  for (std::size_t n = 1; n <= 3; ++n) restart(n, versions::newest);
  ASSERT_EQ(upgrade().code, Code::ok);
  // A downgrade.
  restart(3, older);
  EXPECT_EQ(status(3).role, "damaged");
  EXPECT_TRUE(has(status(3).problem, "Run a newer build on this node")) << status(3).problem;
  EXPECT_EQ(host(leader()).propose("kv", "x").error.code, Code::ok) << "the others continue";
  restart(3, versions::newest);
  EXPECT_EQ(status(3).role, "follower");

  net::StartPeer late = start_of(4);
  late.version = versions::newest;
  const Error refused = host(4).told(late).error;
  EXPECT_EQ(refused.code, Code::unsupported);
  EXPECT_TRUE(has(refused.text, "supports only version 4")) << refused.text;
}

TEST_F(GroupVersion, OfANewGroupIsGivenAtItsCreation) {
  restart(1, versions::newest);
  net::StartPeer start = lone_peer("new", 78);
  start.version = versions::newest;
  ASSERT_EQ(first_.told(start).error.code, Code::ok);
  ASSERT_EQ(first_.propose("new", "x").error.code, Code::ok);
  const net::Reply reply = first_.told(net::GetStatus{"new"});
  EXPECT_EQ(std::get<net::Status>(reply.body).peers.front().version, versions::newest);
}

// A new leader may not have applied the entry with the version yet.
TEST_F(GroupVersion, ClientsRetryACommandThatNeedsALaterOne) {
  first_.backends["memory"] = [] { return std::make_unique<machines::MemoryKv>(); };
  restart(1, older);
  net::StartPeer start = lone_peer("keys", 78);
  start.backend = "memory";
  start.version = older;
  ASSERT_EQ(first_.told(start).error.code, Code::ok);
  ASSERT_EQ(first_.propose("keys", encode(kv::Command(kv::Put{"a", "1"}))).error.code, Code::ok);
  const net::Reply reply = first_.told(net::Propose{"keys", encode(kv::RevisionCommand(kv::KeepHistory{}))});
  EXPECT_EQ(reply.error.code, Code::loading);
  EXPECT_FALSE(std::holds_alternative<net::Data>(reply.body)) << "the client would not retry";
}

}  // namespace
}  // namespace zraft::host::test
