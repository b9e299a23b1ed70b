// SPDX-License-Identifier: Apache-2.0
//
// Connections that move to the shard of their group. They keep their rights and limits, and can still do everything
// else. With three shards, the group kv is on shard 2.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "test/host/caller.h"
#include "test/net/join.h"
#include "zraft/base/versions.h"
#include "zraft/kv/messages.h"
#include "zraft/machines/memory_kv.h"
#include "zraft/roles/roles.h"

namespace zraft::host::test {
namespace {

class MovedLinks : public ::testing::Test {
 protected:
  MovedLinks() {
    world_.shards = 3;
    world_.backends["memory"] = [] { return std::make_unique<machines::MemoryKv>(); };
  }

  void start() {
    world_.must_start();
    create("kv", 77);
  }
  void create(const std::string& group, std::uint64_t id) {
    net::StartPeer wanted = lone_peer(group, id);
    wanted.backend = "memory";
    wanted.version = versions::v4;
    EXPECT_EQ(world_.told(wanted).error.code, Code::ok);
    world_.run(Duration::seconds(1));  // wait until the member is elected
  }
  void set_roles(const std::string& text) {
    const kv::Command command = kv::Transaction().put(roles::roles_key, text);
    EXPECT_EQ(world_.propose(roles::roles_group, kv::encode(command)).error.code, Code::ok);
    world_.run(Duration::milliseconds(20));
  }
  Code code_of(Caller& caller, net::RequestBody body) {
    caller.request(++last_id_, std::move(body));
    return caller.reply_to(last_id_).error.code;
  }
  void move(Caller& caller) {
    const std::size_t before = moved();
    caller.greet();
    EXPECT_EQ(code_of(caller, get("app/x")), Code::ok);
    EXPECT_EQ(moved(), before + 1);
  }
  std::size_t moved() { return world_.host().links().moved_to(2).size(); }
  [[nodiscard]] bool was_said(const std::string& part) const {
    return std::ranges::any_of(world_.said, [&](const std::string& line) { return has(line, part); });
  }
  static net::Propose put(const Bytes& key, const Bytes& value = "1", const std::string& group = "kv") {
    return {.group = group, .data = kv::encode(kv::Command(kv::Put{key, value}))};
  }
  static net::Query get(const Bytes& key) { return {.group = "kv", .data = kv::encode(kv::Query(kv::Get{key}))}; }
  static net::Watch watch(const std::string& group = "kv") {
    return {.group = group, .is_persistent = true, .query = get("x").data};
  }
  std::size_t watches_of(std::uint64_t group) { return world_.host().find_peer({{group}, {101}})->watches(); }
  // Returns a frame whose only effect is to raise the member's term to `term`.
  static Bytes later_term(std::uint64_t group, std::uint64_t term) {
    return net::test::join(net::encode(net::PeerFrame{
        .group = {group}, .message = {.from = {102}, .to = {101}, .term = {term}, .body = raft::StaleTerm{}}}));
  }
  raft::Term term_of(std::uint64_t group) { return world_.host().find_peer({{group}, {101}})->node().core().term(); }

  HostWorld world_;
  std::uint64_t last_id_ = 1'000;
};

TEST_F(MovedLinks, KeepTheOrderOfWritesThatArriveDuringTheMove) {
  start();
  Caller caller(world_);
  caller.greet();
  for (std::uint64_t id = 1; id <= 200; ++id) caller.request(id, put("x"));
  caller.run();
  EXPECT_EQ(moved(), 1U);
  std::map<std::uint64_t, raft::Index> indexes;
  for (const net::Reply& reply : caller.replies) indexes[reply.id] = std::get<net::Data>(reply.body).index;
  ASSERT_EQ(indexes.size(), 200U);
  for (const auto& [id, index] : indexes) EXPECT_EQ(index, indexes.at(1) + (id - 1));
  EXPECT_EQ(world_.host().load().requests, 0U);
  EXPECT_EQ(world_.host().load().queued_bytes, 0U);
}

TEST_F(MovedLinks, StillReachTheHostAndOtherShards) {
  start();
  create("other", 79);
  Caller caller(world_);
  move(caller);
  EXPECT_EQ(code_of(caller, net::GetStatus{}), Code::ok);
  EXPECT_EQ(code_of(caller, put("x", "1", "other")), Code::ok);
  EXPECT_EQ(code_of(caller, put("x", "1", "none")), Code::not_found);
  EXPECT_EQ(code_of(caller, watch()), Code::ok);
  EXPECT_EQ(code_of(caller, put("x")), Code::ok);
  EXPECT_EQ(caller.events.size(), 1U);
  EXPECT_EQ(code_of(caller, net::DestroyPeer{"kv", {77}, {101}}), Code::ok);
  EXPECT_EQ(code_of(caller, put("x")), Code::not_found);
}

TEST_F(MovedLinks, HaveWatchesAtAllShardsUntilTheyAreCancelledOrClosed) {
  start();
  create("first", 78);
  create("other", 79);
  Caller caller(world_);
  caller.greet();
  const std::map<std::uint64_t, std::string> groups{{77, "kv"}, {78, "first"}, {79, "other"}};
  for (const auto& [id, group] : groups) {
    for (const std::uint64_t request : {id, id + 10}) caller.request(request, watch(group));
  }
  caller.run();
  EXPECT_EQ(moved(), 1U);
  EXPECT_EQ(world_.host().load().requests, 0U);
  for (const auto& [id, group] : groups) {
    EXPECT_EQ(code_of(caller, net::CancelWatch{id + 10}), Code::ok);
    EXPECT_EQ(watches_of(id), 1U);
    EXPECT_EQ(code_of(caller, put("x", "1", group)), Code::ok);
    ASSERT_EQ(caller.events.size(), 1U) << group;
    EXPECT_EQ(std::exchange(caller.events, {}).front().watch, id);
  }
  caller.hang_up();
  caller.run();
  for (const auto& [id, group] : groups) EXPECT_EQ(watches_of(id), 0U) << group;
}

// A watch with a session is set only after a write has proved that the session is alive. The test closes the connection
// during that write.
TEST_F(MovedLinks, LeaveNoWatchThatIsSetAfterTheyHaveClosed) {
  start();
  Caller caller(world_);
  move(caller);
  net::Watch wanted = watch();
  const net::Reply opened = world_.told(net::OpenSession{.group = "kv", .session_timeout_ms = 10'000});
  wanted.session = std::get<net::SessionOpened>(opened.body).session;
  world_.disk.gate().close();
  caller.request(1, wanted);
  caller.run(Duration::milliseconds(5));
  caller.hang_up();
  caller.run(Duration::milliseconds(5));
  ASSERT_EQ(moved(), 0U);
  ASSERT_TRUE(caller.replies.size() == 1 && watches_of(77) == 0) << "it is not set yet";
  world_.disk.gate().open();
  caller.run();
  EXPECT_EQ(watches_of(77), 0U);
}

TEST_F(MovedLinks, WithWatchesAreClosedWhenTheirRightsChange) {
  start();
  create(roles::roles_group, 78);
  set_roles("ops admin\nalice write\n");
  world_.fabric.set_principal(world_.other, {.names = {"alice"}});
  Caller alice(world_);
  move(alice);
  EXPECT_EQ(code_of(alice, watch()), Code::ok);
  set_roles("ops admin\nalice none\n");
  EXPECT_TRUE(alice.is_closed());
  EXPECT_EQ(watches_of(77), 0U);
}

TEST_F(MovedLinks, OfHostsCarryTheMessagesOfAllShards) {
  start();
  create("other", 79);
  Caller host(world_);
  host.greet(net::Hello::Role::host);
  host.send(node::FrameKind::peer, later_term(77, 1'000));
  host.run(Duration::milliseconds(20));
  EXPECT_EQ(moved(), 1U);
  for (const std::uint64_t group : {77U, 79U, 80U}) host.send(node::FrameKind::peer, later_term(group, 2'000));
  host.run(Duration::milliseconds(20));
  EXPECT_EQ(term_of(77), raft::Term{2'000});
  EXPECT_EQ(term_of(79), raft::Term{2'000});
  ASSERT_EQ(host.turned_away.size(), 1U);
  EXPECT_EQ(host.turned_away[0].group, raft::GroupId{80});
}

TEST_F(MovedLinks, OfHostsCarryFramesThatSeveralShardsShare) {
  start();
  create("other", 79);
  Caller host(world_);
  host.greet(net::Hello::Role::host);
  for (const std::uint64_t term : {1'000U, 2'000U}) {  // before and after the move
    Bytes body;
    for (const std::uint64_t group : {77U, 79U}) Encoder(body).bytes(later_term(group, term));
    host.send(node::FrameKind::peers, body);
    host.run(Duration::milliseconds(20));
    EXPECT_EQ(moved(), 1U);
    EXPECT_TRUE(term_of(77) == raft::Term{term} && term_of(79) == raft::Term{term}) << term;
  }
  host.send(node::FrameKind::peers, "no message");
  host.run(Duration::milliseconds(20));
  EXPECT_TRUE(host.is_closed());
}

TEST_F(MovedLinks, FreeTheirPlacesWhenEitherSideCloses) {
  start();
  Caller leaving(world_);
  move(leaving);
  Caller wrong(world_, world_.world.add_host("c2"));
  move(wrong);
  leaving.hang_up();
  wrong.send(node::FrameKind::peer, later_term(77, 1'000));
  wrong.run();
  EXPECT_TRUE(wrong.is_closed());
  EXPECT_LT(term_of(77), raft::Term{1'000}) << "a client cannot speak for a member";
  EXPECT_EQ(moved(), 0U);
  EXPECT_EQ(world_.host().load().client_links, 0U);
}

TEST_F(MovedLinks, CountTheRequestsOnBothLoopsTogether) {
  world_.options.requests_per_link_max = 2;
  start();
  create("other", 79);
  Caller caller(world_);
  move(caller);
  world_.disk.gate().close();
  caller.request(1, put("x", "1", "other"));
  caller.run(Duration::milliseconds(1));
  caller.request(2, put("x"));
  caller.request(3, put("x"));
  caller.run(Duration::milliseconds(5));
  world_.disk.gate().open();
  EXPECT_EQ(caller.reply_to(1).error.code, Code::ok);
  EXPECT_EQ(caller.reply_to(2).error.code, Code::ok);
  EXPECT_EQ(caller.reply_to(3).error.code, Code::busy);
}

TEST_F(MovedLinks, StayInTheMemoryForRequestsAndAnswers) {
  const auto memory = std::make_shared<Options::RequestMemory>(20'000);
  world_.options.request_memory = memory;
  world_.options.query_queue_bytes_max = 100'000;
  start();
  EXPECT_EQ(world_.propose("kv", put("large", Bytes(100'000, 'x')).data).error.code, Code::ok);
  Caller caller(world_);
  move(caller);
  const auto count_of = [&caller](const char* text) {
    return std::ranges::count_if(caller.replies, [text](const net::Reply& one) { return has(one.error.text, text); });
  };
  for (std::uint64_t id = 1; id <= 20; ++id) caller.request(id, get("large"));
  world_.run(Duration::seconds(1));
  EXPECT_GT(count_of("too many large answers"), 5);
  world_.disk.set_settings({.latency_mean = Duration::milliseconds(100)});
  for (std::uint64_t id = 21; id <= 30; ++id) caller.request(id, put("k", Bytes(8'000, 'x')));
  world_.run(Duration::seconds(5));
  EXPECT_EQ(count_of("no memory for more requests"), 8);
  EXPECT_EQ(memory->bytes, 0U);
}

TEST_F(MovedLinks, AreClosedIfTheOtherSideDoesNotRead) {
  world_.options.link_queue_bytes_max = std::size_t{256} << 10;
  start();
  Caller caller(world_);
  move(caller);
  EXPECT_EQ(code_of(caller, put("x", Bytes(100'000, 'x'))), Code::ok);
  for (std::uint64_t id = 1; id <= 30; ++id) caller.request(id, get("x"));
  world_.world.pause(world_.other, Duration::seconds(60));
  world_.run(Duration::seconds(30));
  EXPECT_TRUE(was_said("it reads its answers too slowly"));
  EXPECT_EQ(moved(), 0U);
}

// After the pause, the shard reads all frames before the host has its turn.
TEST_F(MovedLinks, CannotPileUpFramesForTheHost) {
  world_.options.link_queue_bytes_max = std::size_t{16} << 10;
  start();
  Caller client(world_);
  move(client);
  Caller host(world_, world_.world.add_host("n2"));
  host.greet(net::Hello::Role::host);
  host.send(node::FrameKind::peer, later_term(77, 1'000));
  host.run();
  world_.world.pause(world_.id, Duration::milliseconds(50));
  for (std::uint64_t id = 1; id <= 200; ++id) {
    client.request(id, net::GetStatus{});
    host.send(node::FrameKind::peer, later_term(79, 1'000));
  }
  host.run();
  EXPECT_TRUE(client.is_closed());
  EXPECT_TRUE(was_said("it sends faster than this node serves it"));
  EXPECT_FALSE(host.is_closed()) << "its messages are dropped instead";
}

TEST_F(MovedLinks, LoseTheirWatchesIfTheOtherSideDoesNotRead) {
  world_.options.watch_queue_bytes_max = std::size_t{256} << 10;
  start();
  Caller caller(world_);
  move(caller);
  EXPECT_EQ(code_of(caller, watch()), Code::ok);
  world_.world.pause(world_.other, Duration::seconds(5));
  for (int n = 0; n < 10; ++n) EXPECT_EQ(world_.told(put("x", Bytes(100'000, 'x'))).error.code, Code::ok);
  world_.run(Duration::seconds(6));
  ASSERT_FALSE(caller.events.empty());
  EXPECT_EQ(caller.events.back().error.code, Code::busy);
  EXPECT_EQ(world_.host().load().queued_bytes, 0U);
  EXPECT_EQ(code_of(caller, put("x")), Code::ok);
}

TEST_F(MovedLinks, FollowTheRoles) {
  start();
  world_.fabric.set_principal(world_.other, {.names = {"alice"}});
  Caller alice(world_);
  move(alice);
  create(roles::roles_group, 80);
  set_roles("ops admin\nalice read write:kv/app/\n");
  EXPECT_EQ(code_of(alice, put("app/x")), Code::ok);
  EXPECT_EQ(code_of(alice, put("x")), Code::denied);
  EXPECT_TRUE(was_said("audit: refused a request from"));
  set_roles("ops admin\nalice none\n");
  EXPECT_EQ(code_of(alice, get("app/x")), Code::denied);
  set_roles("alice admin\n");
  EXPECT_EQ(code_of(alice, put("x", "1", roles::roles_group)), Code::bad_request) << "on the same shard";
}

TEST_F(MovedLinks, CannotUseTheSessionsOfOthers) {
  start();
  create(roles::roles_group, 78);
  set_roles("ops admin\nalice write\n");
  const net::Reply opened = world_.told(net::OpenSession{.group = "kv", .session_timeout_ms = 10'000, .client = "bob"});
  const node::SessionId session = std::get<net::SessionOpened>(opened.body).session;
  world_.fabric.set_principal(world_.other, {.names = {"alice"}});
  Caller alice(world_);
  move(alice);
  EXPECT_EQ(code_of(alice, net::CloseSession{.group = "kv", .session = session, .client = "bob"}), Code::denied);
}

}  // namespace
}  // namespace zraft::host::test
