// SPDX-License-Identifier: Apache-2.0
//
// How a host creates a peer and undoes the creation. A crash at any call to the disk leaves a complete peer or nothing.
#include <gtest/gtest.h>

#include "test/host/host_world.h"
#include "test/host/snapshot_world.h"

namespace zraft::host::test {
namespace {

using sim::Ending;

class Creation : public ::testing::Test {
 protected:
  Creation() { world_.must_start(); }
  Code code_of(net::RequestBody body) { return world_.told(std::move(body)).error.code; }
  std::string text_of(net::RequestBody body) { return world_.told(std::move(body)).error.text; }

  HostWorld world_;
};

TEST_F(Creation, StartsAPeerThatServes) {
  EXPECT_EQ(code_of(lone_peer("kv")), Code::ok);
  const net::Reply written = world_.propose("kv", "hello");
  EXPECT_EQ(written.error.code, Code::ok) << written.error.text;
  const net::Reply read = world_.told(net::Query{"kv", net::Consistency::linearizable, ""});
  EXPECT_EQ(std::get<net::Data>(read.body).data, "hello");
}

TEST_F(Creation, HappensOnceEvenIfItIsRequestedRepeatedly) {
  EXPECT_EQ(code_of(lone_peer("kv")), Code::ok);
  EXPECT_EQ(code_of(lone_peer("kv")), Code::ok);
  EXPECT_EQ(world_.host().peers().size(), 1U);
}

TEST_F(Creation, HappensOnceEvenIfItIsRequestedAgainWhileItIsInProgress) {
  std::vector<Code> told;
  for (int i = 0; i < 2; ++i) {
    world_.host().serve({.id = 1, .timeout_ms = 10'000, .body = lone_peer("kv")}, roles::Caller::this_node(),
                        [&](const net::Reply& reply) { told.push_back(reply.error.code); });
    world_.run(Duration::microseconds(150));
  }
  world_.run(Duration::seconds(1));
  ASSERT_EQ(told.size(), 2U);
  for (const Code code : told) EXPECT_TRUE(code == Code::ok || code == Code::busy) << name_of(code);
  EXPECT_EQ(code_of(lone_peer("kv")), Code::ok);
}

TEST_F(Creation, RefusesASecondGroupWithTheSameName) {
  EXPECT_EQ(code_of(lone_peer("kv", 1)), Code::ok);
  const net::Reply refused = world_.told(lone_peer("kv", 2));
  EXPECT_EQ(refused.error.code, Code::already_present);
  EXPECT_TRUE(has(refused.error.text, "n1")) << refused.error.text;
  EXPECT_TRUE(has(refused.error.text, "kv")) << refused.error.text;
  EXPECT_EQ(code_of(net::CheckPeer{"kv", "p1@n1:1", "echo"}), Code::already_present);
  EXPECT_EQ(code_of(net::CheckPeer{"kv2", "n1@n1:1", "echo"}), Code::ok);
}

// The ids come from the client. Two groups with the same ones would share a transport.
TEST_F(Creation, RefusesTheIdsOfAnotherGroup) {
  ASSERT_EQ(world_.told(lone_peer("kv")).error.code, Code::ok);
  EXPECT_EQ(world_.told(lone_peer("other")).error.code, Code::already_present);
}

TEST_F(Creation, RefusesUnprintableNames) {
  for (const std::string name : {"", "a b", "a/b", "a\nb", "\"", "\\", "\x7f", "\xc3\xa4"}) {
    EXPECT_EQ(code_of(lone_peer(name)), Code::bad_request) << name;
    EXPECT_EQ(code_of(net::CheckPeer{name, "p1@n1:1", "echo"}), Code::bad_request) << name;
  }
  EXPECT_EQ(code_of(lone_peer(std::string(129, 'a'))), Code::bad_request);
  EXPECT_EQ(code_of(lone_peer(std::string(128, 'a'))), Code::ok);
}

TEST_F(Creation, RefusesAPeerThatIsNotNameAtHostPort) {
  for (const std::string peer : {"", "p1", "p1@", "@n1:1", "p1@n1"}) {
    EXPECT_EQ(code_of(net::CheckPeer{"kv", peer, "echo"}), Code::bad_request) << peer;
  }
}

TEST_F(Creation, NamesTheAvailableBackendsIfTheRequestedOneIsMissing) {
  world_.backends["other"] = world_.backends.at("echo");
  world_.restart();
  net::StartPeer wanted = lone_peer("kv");
  wanted.backend = "rocks";
  const std::string text = text_of(wanted);
  EXPECT_TRUE(has(text, "\"rocks\"") && has(text, "echo, other")) << text;
  EXPECT_EQ(text_of(net::CheckPeer{"kv", "p1@n1:1", "rocks"}), text);
}

TEST_F(Creation, RefusesAPeerThatIsNotAMember) {
  net::StartPeer wanted = lone_peer("kv");
  wanted.self = {102};
  EXPECT_EQ(code_of(wanted), Code::bad_request);
  wanted = lone_peer("kv");
  wanted.group_id = {};
  EXPECT_EQ(code_of(wanted), Code::bad_request);
}

TEST_F(Creation, RefusesAnInvalidMembership) {
  net::StartPeer wanted = lone_peer("kv");
  wanted.membership.voters.clear();
  EXPECT_NE(code_of(wanted), Code::ok);
  wanted = lone_peer("kv");
  wanted.membership.members.push_back(wanted.membership.members.front());
  EXPECT_NE(code_of(wanted), Code::ok);
  EXPECT_TRUE(world_.host().peers().empty());
}

TEST_F(Creation, SurvivesARestart) {
  EXPECT_EQ(code_of(lone_peer("kv")), Code::ok);
  EXPECT_EQ(world_.propose("kv", "hello").error.code, Code::ok);
  world_.end(Ending::power_lost);
  world_.must_start();
  ASSERT_EQ(world_.host().peers().size(), 1U);
  world_.run(Duration::seconds(1));
  const net::Reply read = world_.told(net::Query{"kv", net::Consistency::linearizable, ""});
  EXPECT_EQ(std::get<net::Data>(read.body).data, "hello");
}

TEST_F(Creation, KeepsGroupsApart) {
  EXPECT_EQ(code_of(lone_peer("a", 1)), Code::ok);
  EXPECT_EQ(code_of(lone_peer("b", 2)), Code::ok);
  EXPECT_EQ(world_.propose("a", "of a").error.code, Code::ok);
  EXPECT_EQ(world_.propose("b", "of b").error.code, Code::ok);
  world_.restart();
  world_.run(Duration::seconds(1));
  EXPECT_EQ(std::get<net::Data>(world_.told(net::Query{"a", net::Consistency::linearizable, ""}).body).data, "of a");
  EXPECT_EQ(std::get<net::Data>(world_.told(net::Query{"b", net::Consistency::linearizable, ""}).body).data, "of b");
}

// --- undoing a creation ---

// The other member never starts, so the group gets no leader.
net::StartPeer without_majority(const std::string& group, std::uint64_t id) {
  net::StartPeer start = lone_peer(group, id);
  start.membership = raft::membership_of({start.membership.members.front(), {{start.self.value + 1}, "p2@n2:1"}});
  return start;
}

TEST_F(Creation, CannotBeUndoneOnceThereWasALeader) {
  EXPECT_EQ(code_of(lone_peer("kv")), Code::ok);
  world_.run(Duration::seconds(1));
  EXPECT_EQ(code_of(undo_of(lone_peer("kv"))), Code::conflict);
  world_.restart();
  EXPECT_EQ(code_of(undo_of(lone_peer("kv"))), Code::conflict);
}

TEST(CreationOfSeveral, CannotBeUndoneAtAMemberThatHasOnlyVoted) {
  SnapshotWorld world(3);
  world.start();
  world.create({1, 2, 3});
  const auto core = [&world]() -> const raft::Core& { return world.peer(2)->node().core(); };
  for (int step = 0; step < 10'000'000 && core().term() == raft::Term{1}; ++step) world.run(Duration::microseconds(1));
  ASSERT_NE(core().term(), raft::Term{1});
  world.host(1).end();
  world.host(3).end();
  ASSERT_EQ(core().log().last().term, raft::Term{1});
  const net::UndoPeer undo{"kv", world.peer(2)->entry().group_id, world.member(2).id};
  EXPECT_EQ(world.host(2).told(undo).error.code, Code::conflict);
}

TEST_F(Creation, CanBeUndoneWhichFreesTheName) {
  EXPECT_EQ(code_of(without_majority("kv", 1)), Code::ok);
  EXPECT_EQ(code_of(undo_of(lone_peer("kv", 1))), Code::ok);
  EXPECT_TRUE(world_.host().peers().empty());
  EXPECT_EQ(code_of(undo_of(lone_peer("kv", 1))), Code::ok);
  EXPECT_EQ(code_of(lone_peer("kv", 2)), Code::ok);
  world_.restart();
  ASSERT_EQ(world_.host().peers().size(), 1U);
  EXPECT_EQ(world_.host().peers().begin()->first.first, raft::GroupId{2});
}

TEST_F(Creation, CannotBeUndoneOnceTheGroupIsInUse) {
  EXPECT_EQ(code_of(lone_peer("kv")), Code::ok);
  EXPECT_EQ(world_.propose("kv", "hello").error.code, Code::ok);
  EXPECT_EQ(code_of(undo_of(lone_peer("kv"))), Code::conflict);
  EXPECT_EQ(world_.propose("kv", "again").error.code, Code::ok);
}

TEST_F(Creation, CannotBeUndoneForAnotherPeer) {
  EXPECT_EQ(code_of(undo_of(lone_peer("kv"))), Code::ok);
  EXPECT_EQ(code_of(lone_peer("kv", 5)), Code::ok);
  net::UndoPeer of_another = undo_of(lone_peer("kv", 5));
  of_another.self = {102};
  EXPECT_EQ(code_of(of_another), Code::ok);
  EXPECT_EQ(code_of(undo_of(lone_peer("kv", 6))), Code::ok);
  EXPECT_EQ(world_.host().peers().size(), 1U);
}

// 1. A client gives up waiting for StartPeer, which is still in progress.
// 2. It sends UndoPeer. If the host answered that there is no such peer, StartPeer would complete afterwards, and the
//    name would be in use for ever.
TEST_F(Creation, CanBeUndoneWhileItIsInProgress) {
  std::vector<Code> told;
  const auto tell = [&](const net::Reply& reply) { told.push_back(reply.error.code); };
  world_.host().serve({.id = 1, .timeout_ms = 10'000, .body = without_majority("kv", 1)}, roles::Caller::this_node(),
                      tell);
  world_.host().serve({.id = 2, .timeout_ms = 10'000, .body = undo_of(lone_peer("kv", 1))}, roles::Caller::this_node(),
                      tell);
  world_.run(Duration::seconds(1));
  EXPECT_EQ(told.size(), 2U);
  EXPECT_TRUE(world_.host().peers().empty());
  EXPECT_EQ(code_of(lone_peer("kv", 2)), Code::ok);
}

TEST_F(Creation, IsRefusedAfterItWasUndone) {
  EXPECT_EQ(code_of(undo_of(lone_peer("kv", 1))), Code::ok);
  EXPECT_EQ(code_of(lone_peer("kv", 1)), Code::conflict);
  EXPECT_EQ(code_of(lone_peer("kv", 2)), Code::ok);
}

// --- crashes ---

// Crashes the host at its n-th disk call after the request `body`, restarts it, and checks its state. Returns false if
// the host answered before the n-th call.
bool crash_at(HostWorld& world, std::uint64_t n, Ending ending, net::RequestBody body, Code& code) {
  world.disk.set_fuse(n, [&world] { world.kill(); });
  const auto reply = world.ask(std::move(body));
  world.disk.set_fuse(0, {});
  code = reply ? reply->error.code : Code::timeout_unknown_outcome;
  world.end(ending);
  world.must_start();
  return !reply;
}

class CrashInCreation : public ::testing::TestWithParam<Ending> {};

TEST_P(CrashInCreation, LeavesACompletePeerOrNothing) {
  bool has_crashed = true;
  for (std::uint64_t n = 1; has_crashed; ++n) {
    HostWorld world(n);
    world.must_start();
    world.run(Duration::milliseconds(20));
    Code code = Code::ok;
    has_crashed = crash_at(world, n, GetParam(), lone_peer("kv", 1), code);
    SCOPED_TRACE("crash at call " + std::to_string(n));
    const bool is_there = !world.host().peers().empty();
    EXPECT_TRUE(is_there || code != Code::ok);
    EXPECT_EQ(world.told(lone_peer("kv", is_there ? 1 : 2)).error.code, Code::ok);
    EXPECT_EQ(world.propose("kv", "hello").error.code, Code::ok);
    world.disk.set_settings({.keep_ppm = 0});
    world.end(Ending::power_lost);
    world.must_start();
    EXPECT_EQ(world.host().peers().size(), 1U);
    ASSERT_LT(n, 200U);
  }
}

TEST_P(CrashInCreation, DuringTheUndoLeavesACompletePeerOrNothing) {
  bool has_crashed = true;
  for (std::uint64_t n = 1; has_crashed; ++n) {
    HostWorld world(n);
    world.must_start();
    EXPECT_EQ(world.told(without_majority("kv", 1)).error.code, Code::ok);
    Code code = Code::ok;
    has_crashed = crash_at(world, n, GetParam(), undo_of(lone_peer("kv", 1)), code);
    SCOPED_TRACE("crash at call " + std::to_string(n));
    EXPECT_TRUE(world.host().peers().empty() || code != Code::ok);
    EXPECT_EQ(world.told(undo_of(lone_peer("kv", 1))).error.code, Code::ok);
    EXPECT_EQ(world.told(lone_peer("kv", 2)).error.code, Code::ok);
    world.restart();
    EXPECT_EQ(world.host().peers().size(), 1U);
    ASSERT_LT(n, 200U);
  }
}

INSTANTIATE_TEST_SUITE_P(Endings, CrashInCreation, ::testing::Values(Ending::killed, Ending::power_lost),
                         [](const auto& one) { return one.param == Ending::killed ? "killed" : "power_lost"; });

// 1. Writing the catalogue fails, so StartPeer fails, and the state on the disk is unknown.
// 2. The client undoes the creation.
// 3. After a restart, the peer must not exist.
TEST_F(Creation, IsUndoneForGoodIfTheCatalogueCannotBeWritten) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    HostWorld world(seed);
    world.mounted.log = &world.log_disk;
    world.must_start();
    world.disk.set_settings({.fail_sync_ppm = 500'000});
    const net::Reply failed = world.told(lone_peer("kv", 1));
    world.disk.set_settings({});
    if (failed.error.code == Code::ok) continue;
    EXPECT_EQ(world.told(undo_of(lone_peer("kv", 1))).error.code, Code::ok);
    world.restart();
    EXPECT_TRUE(world.host().peers().empty()) << "seed " << seed;
  }
}

}  // namespace
}  // namespace zraft::host::test
