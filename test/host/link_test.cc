// SPDX-License-Identifier: Apache-2.0
//
// Incoming frames on a link: first a hello, then only frames that its role may send. One link may send only a limited
// number of requests, and leave only a limited amount of answers unread. A link that breaks these rules is closed,
// without effect on others.
#include <gtest/gtest.h>

#include "test/host/caller.h"

namespace zraft::host::test {
namespace {

using node::FrameKind;
using sim::Ending;

class Links : public ::testing::Test {
 protected:
  Links() { world_.must_start(); }
  void create() {
    EXPECT_EQ(world_.told(lone_peer("kv")).error.code, Code::ok);
    EXPECT_EQ(world_.propose("kv", "first").error.code, Code::ok);
  }
  [[nodiscard]] bool was_said(const std::string& part) const {
    for (const std::string& line : world_.said) {
      if (has(line, part)) return true;
    }
    return false;
  }
  net::PeerFrame heartbeat_of(std::uint64_t group, std::uint64_t to) {
    return {.group = {group},
            .message = {.from = {102}, .to = {to}, .term = {1'000}, .body = raft::Heartbeat{}}};
  }
  static Bytes joined(const Pieces& pieces) {
    Bytes out;
    for (const Piece& piece : pieces) out.append(piece.bytes);
    return out;
  }

  HostWorld world_;
};

TEST_F(Links, CarryRequestsAndReplies) {
  create();
  Caller caller(world_);
  caller.greet();
  caller.request(7, net::Propose{"kv", "hello"});
  caller.request(9, net::GetStatus{});
  caller.run();
  ASSERT_EQ(caller.hellos.size(), 1U);
  EXPECT_EQ(caller.hellos.front().role, net::Hello::Role::host);
  EXPECT_EQ(caller.hellos.front().name, "n1");
  ASSERT_EQ(caller.replies.size(), 2U);
  EXPECT_EQ(caller.replies[0].id + caller.replies[1].id, 16U);
  for (const net::Reply& reply : caller.replies) EXPECT_EQ(reply.error.code, Code::ok) << reply.error.text;
}

// A machine that answers with more than a frame can have, and reports the same as a change.
class Large final : public node::StateMachine {
 public:
  node::Applied apply(const node::Command&) override { return {.result = all_, .changes = {{"key", all_}}}; }
  [[nodiscard]] Result<node::Queried> query(BytesView query) const override {
    return node::Queried{.result = query == "all" ? all_ : Bytes("small"), .watchable = {{"key"}}};
  }

 private:
  const Bytes all_ = Bytes(std::size_t{64} << 20, 'x');
};

TEST_F(Links, StayOpenIfAnAnswerOrEventIsTooLarge) {
  world_.end();
  world_.backends["large"] = [] { return std::make_unique<Large>(); };
  world_.must_start();
  net::StartPeer group = lone_peer("large");
  group.backend = "large";
  EXPECT_EQ(world_.told(group).error.code, Code::ok);
  world_.run(Duration::seconds(1));  // it is elected
  Caller caller(world_);
  caller.greet();
  caller.request(1, net::Query{"large", net::Consistency::linearizable, "all"});
  EXPECT_EQ(caller.reply_to(1).error.code, Code::too_large);
  caller.request(2, net::Watch{.group = "large", .is_persistent = true, .query = "small"});
  EXPECT_EQ(caller.reply_to(2).error, Error{});
  caller.request(3, net::Propose{"large", "x"});
  EXPECT_EQ(caller.reply_to(3).error.code, Code::too_large);
  ASSERT_EQ(caller.events.size(), 1U);
  EXPECT_EQ(caller.events[0].what, net::WatchEvent::What::closed);
  EXPECT_EQ(caller.events[0].error.code, Code::too_large);
  caller.request(4, net::Query{"large", net::Consistency::linearizable, ""});
  EXPECT_EQ(caller.reply_to(4).error, Error{});
}

TEST_F(Links, AreClosedIfTheFirstFrameIsNotAHello) {
  for (const FrameKind kind : {FrameKind::request, FrameKind::peer, FrameKind::reply}) {
    Caller caller(world_);
    caller.send(kind, net::encode(net::Request{.id = 1, .timeout_ms = 1, .body = net::GetStatus{}}));
    caller.run();
    EXPECT_TRUE(caller.is_closed());
    EXPECT_TRUE(caller.replies.empty());
  }
  EXPECT_TRUE(was_said("the first frame is not a hello"));
}

TEST_F(Links, AreClosedAfterAnUnexpectedFrame) {
  const Bytes peer = joined(net::encode(heartbeat_of(77, 101)));
  const Bytes hello = net::encode(net::Hello{.name = "again"});
  const Bytes reply = net::encode(net::Reply{});
  using Role = net::Hello::Role;
  const std::vector<std::tuple<Role, FrameKind, Bytes>> wrong = {
      {Role::client, FrameKind::peer, peer},    {Role::client, FrameKind::hello, hello},
      {Role::client, FrameKind::reply, reply},  {Role::host, FrameKind::reply, reply},
      {Role::host, FrameKind::hello, hello},    {Role::client, FrameKind::request, "no request"},
      {Role::host, FrameKind::peer, "no peer"},
  };
  for (const auto& [role, kind, body] : wrong) {
    Caller caller(world_);
    caller.greet(role);
    caller.run();
    EXPECT_FALSE(caller.is_closed());
    caller.send(kind, body);
    caller.run();
    EXPECT_TRUE(caller.is_closed()) << static_cast<int>(role) << " " << static_cast<int>(kind);
    EXPECT_TRUE(caller.replies.empty());
  }
}

TEST_F(Links, WithAnotherVersionReceiveOurHelloAndAreClosed) {
  Caller caller(world_);
  caller.send(FrameKind::hello,
              net::encode(net::Hello{.version = 900, .version_oldest = 900, .name = "one from the future"}));
  caller.run();
  ASSERT_EQ(caller.hellos.size(), 1U);
  EXPECT_EQ(caller.hellos.front().version, net::wire_version);
  EXPECT_TRUE(caller.is_closed());
  EXPECT_TRUE(was_said("900"));
}

TEST_F(Links, FromAnotherClusterReceiveOurHelloAndAreClosed) {
  world_.options.cluster = "prod";
  world_.restart();
  const auto is_refused = [this](const std::string& cluster) {
    Caller caller(world_);
    caller.send(FrameKind::hello,
                net::encode(net::Hello{.role = net::Hello::Role::host, .cluster = cluster, .name = "n2"}));
    caller.run();
    EXPECT_EQ(caller.hellos.at(0).cluster, "prod");
    return caller.is_closed();
  };
  EXPECT_FALSE(is_refused("prod"));
  EXPECT_FALSE(is_refused(""));
  EXPECT_TRUE(is_refused("test"));
  EXPECT_TRUE(was_said("it belongs to the cluster test, and this node to the cluster prod"));
}

TEST_F(Links, WithTooManyRequestsReceiveBusy) {
  world_.options.requests_per_link_max = 2;
  world_.restart();
  create();
  world_.disk.set_settings({.latency_mean = Duration::milliseconds(100)});
  Caller caller(world_);
  caller.greet();
  for (std::uint64_t id = 1; id <= 5; ++id) caller.request(id, net::Propose{"kv", "x"});
  caller.run(Duration::seconds(3));
  ASSERT_EQ(caller.replies.size(), 5U);
  std::size_t refused = 0;
  for (const net::Reply& reply : caller.replies) {
    if (reply.error.code != Code::busy) continue;
    ++refused;
    EXPECT_TRUE(has(reply.error.text, "requests_per_link_max is 2")) << reply.error.text;
  }
  EXPECT_EQ(refused, 3U);
  caller.request(6, net::Propose{"kv", "x"});
  caller.run();
  EXPECT_EQ(caller.replies.back().error.code, Code::ok);
}

TEST_F(Links, GetBusyForRequestsAndAnswersThatTheMemoryCannotHold) {
  const auto memory = std::make_shared<Options::RequestMemory>(20'000);
  world_.options.request_memory = memory;
  world_.options.query_queue_bytes_max = 100'000;
  world_.restart();
  create();
  EXPECT_EQ(world_.propose("kv", std::string(100'000, 'x')).error.code, Code::ok);
  Caller caller(world_);
  caller.greet();
  caller.run();
  const auto count_of = [&caller](const char* text) {
    return std::ranges::count_if(caller.replies, [text](const net::Reply& one) { return has(one.error.text, text); });
  };
  for (std::uint64_t id = 1; id <= 30; ++id) caller.request(id, net::Query{"kv", net::Consistency::stale, ""});
  world_.run(Duration::seconds(1));
  EXPECT_GT(count_of("too many large answers"), 10);
  world_.disk.set_settings({.latency_mean = Duration::milliseconds(100)});
  for (std::uint64_t id = 31; id <= 40; ++id) caller.request(id, net::Propose{"kv", std::string(8'000, 'x')});
  world_.run(Duration::seconds(5));
  EXPECT_EQ(count_of("no memory for more requests"), 8);
  EXPECT_EQ(caller.replies.size(), 40U);
  EXPECT_EQ(memory->bytes, 0U);
}

TEST_F(Links, AreClosedIfTheOtherSideDoesNotRead) {
  world_.options.link_queue_bytes_max = std::size_t{256} << 10;
  world_.restart();
  create();
  EXPECT_EQ(world_.propose("kv", std::string(100'000, 'x')).error.code, Code::ok);
  Caller caller(world_);
  caller.greet();
  caller.run();
  for (std::uint64_t id = 1; id <= 30; ++id) caller.request(id, net::Query{"kv", net::Consistency::stale, ""});
  world_.run(Duration::microseconds(60));
  world_.world.pause(world_.other, Duration::seconds(60));
  world_.run(Duration::seconds(30));
  EXPECT_TRUE(was_said("it reads its answers too slowly"));
  world_.run(Duration::seconds(60));
  EXPECT_TRUE(caller.is_closed());
  EXPECT_LT(caller.replies.size(), 30U);
  EXPECT_EQ(world_.propose("kv", "others are served").error.code, Code::ok);
}

TEST_F(Links, ThatCloseLoseOnlyTheirReplies) {
  create();
  world_.disk.set_settings({.latency_mean = Duration::milliseconds(100)});
  {
    Caller caller(world_);
    caller.greet();
    caller.request(1, net::Propose{"kv", "late"});
    world_.run(Duration::milliseconds(5));
    EXPECT_TRUE(caller.replies.empty());
  }
  world_.run(Duration::seconds(5));
  const net::Reply read = world_.told(net::Query{"kv", net::Consistency::linearizable, ""});
  EXPECT_EQ(std::get<net::Data>(read.body).data, "late");
}

// P57: a message to an unknown group or member has no effect.
TEST_F(Links, DropMessagesForUnknownMembers) {
  create();
  Caller caller(world_);
  caller.greet(net::Hello::Role::host);
  caller.send(FrameKind::peer, joined(net::encode(heartbeat_of(78, 101))));
  caller.send(FrameKind::peer, joined(net::encode(heartbeat_of(77, 999))));
  caller.run();
  EXPECT_FALSE(caller.is_closed());
  const net::Reply status = world_.told(net::GetStatus{"kv"});
  EXPECT_EQ(std::get<net::Status>(status.body).peers.front().term, raft::Term{2});
  net::PeerFrame known = heartbeat_of(77, 101);
  known.message.body = raft::StaleTerm{};  // a heartbeat would show the only voter that it is an old copy
  caller.send(FrameKind::peer, joined(net::encode(known)));
  caller.run(Duration::milliseconds(20));
  const net::Reply after = world_.told(net::GetStatus{"kv"});
  EXPECT_EQ(std::get<net::Status>(after.body).peers.front().term, raft::Term{1'000});
}

TEST_F(Links, RejectMessagesInTheNameOfAnotherHostsMember) {
  net::StartPeer member = lone_peer("kv");
  member.peer = "p1@n1:1";
  member.membership = raft::membership_of({{{101}, "p1@n1:1"}, {{102}, "p2@n2:1"}, {{103}, "p3@n3:1"}});
  EXPECT_EQ(world_.told(member).error.code, Code::ok);
  Caller caller(world_);
  caller.greet(net::Hello::Role::host, "n3:1");
  caller.send(FrameKind::peer, joined(net::encode(heartbeat_of(77, 101))));
  caller.run(Duration::milliseconds(20));
  const net::Reply status = world_.told(net::GetStatus{"kv"});
  EXPECT_LT(std::get<net::Status>(status.body).peers.front().term, raft::Term{1'000});
  EXPECT_TRUE(was_said("another node's member"));
}

// A host remembers that a connection may speak for a member.
TEST_F(Links, RejectMessagesForAMemberThatHasMovedToAnotherHost) {
  net::StartPeer member = lone_peer("kv");
  member.peer = "p1@n1:1";
  member.membership = raft::membership_of({{{101}, "p1@n1:1"}, {{102}, "p2@n2:1"}, {{103}, "p3@n3:1"}});
  EXPECT_EQ(world_.told(member).error.code, Code::ok);
  const raft::Core& core = world_.host().find_peer({{77}, {101}})->node().core();
  Caller caller(world_);
  caller.greet(net::Hello::Role::host, "n2:1");
  member.membership.members[1].peer = "p2@n4:1";
  const raft::Position last = core.log().last();
  Bytes members;
  encode(member.membership, members);
  const auto moves = raft::Record::make({77}, {{1'000}, next(last.index)}, raft::EntryType::membership, {}, members);
  net::PeerFrame frame = heartbeat_of(77, 101);
  frame.message.body = raft::Append{.previous = last, .commit = {}, .entries = {moves}};
  caller.send(FrameKind::peer, joined(net::encode(frame)));
  caller.run(Duration::milliseconds(20));
  ASSERT_EQ(core.membership(), member.membership);
  frame.message.term = {2'000};
  caller.send(FrameKind::peer, joined(net::encode(frame)));
  caller.run(Duration::milliseconds(20));
  EXPECT_EQ(core.term(), raft::Term{1'000});
  EXPECT_TRUE(was_said("another node's member"));
}

TEST_F(Links, FromHostsNeedACertificateWithTheirName) {
  const std::vector<std::pair<node::Principal, std::string>> wrong = {
      {{.names = {"a test"}, .may_be_host = false}, "its name is a test, but its certificate is only for clients"},
      {{.names = {"n2", "n3"}, .may_be_host = true}, "its name is a test, but its certificate is for n2, n3"}};
  for (const auto& [principal, why] : wrong) {
    world_.fabric.set_principal(world_.other, principal);
    Caller caller(world_);
    caller.greet(net::Hello::Role::host);
    caller.run();
    EXPECT_TRUE(caller.is_closed());
    EXPECT_TRUE(was_said(why));
  }
  world_.fabric.set_principal(world_.other, {.names = {"n2", "a test"}, .may_be_host = true});
  Caller caller(world_);
  caller.greet(net::Hello::Role::host);
  caller.run();
  EXPECT_FALSE(caller.is_closed());
}

// Without TLS, a host that was renamed is recognised by its address. With TLS, anyone could claim that address.
TEST_F(Links, WithTlsRejectMessagesFromAMemberAtAClaimedAddress) {
  net::StartPeer member = lone_peer("kv");
  member.peer = "p1@n1:1";
  member.membership = raft::membership_of({{{101}, "p1@n1:1"}, {{102}, "p2@n2:1"}, {{103}, "p3@n3:1"}});
  EXPECT_EQ(world_.told(member).error.code, Code::ok);
  world_.fabric.set_principal(world_.other, {.names = {"a test"}, .may_be_host = true});
  Caller caller(world_);
  caller.greet(net::Hello::Role::host, "n2:1");
  caller.send(FrameKind::peer, joined(net::encode(heartbeat_of(77, 101))));
  caller.run(Duration::milliseconds(20));
  const net::Reply status = world_.told(net::GetStatus{"kv"});
  EXPECT_LT(std::get<net::Status>(status.body).peers.front().term, raft::Term{1'000});
  EXPECT_TRUE(was_said("another node's member"));
}

// If a host has two peers of a group, one of them may have been removed without knowing it. Requests go to the other
// one.
TEST_F(Links, PassRequestsToThePeerWithTheLatestTerm) {
  net::StartPeer joiner = lone_peer("kv");
  joiner.self = {201};
  joiner.peer = "p9@n1:1";
  joiner.membership = raft::membership_of({{{101}, "p1@n1:1"}, {{102}, "p2@n2:1"}, {{103}, "p3@n3:1"}});
  EXPECT_EQ(world_.told(joiner).error.code, Code::ok);
  net::StartPeer member = joiner;
  member.self = {101};
  member.peer = "p1@n1:1";
  EXPECT_EQ(world_.told(member).error.code, Code::ok);
  Caller caller(world_);
  caller.greet(net::Hello::Role::host);
  caller.send(FrameKind::peer, joined(net::encode(heartbeat_of(77, 101))));
  caller.run(Duration::milliseconds(20));
  const net::Reply reply = world_.told(net::Propose{"kv", "x"}, Duration::milliseconds(50));
  EXPECT_EQ(reply.error.code, Code::not_leader);
  EXPECT_EQ(reply.leader, "p2@n2:1");
}

// P57: the sender gets a rejection that names the member, but not for every message.
TEST_F(Links, ReportTheSendersOfMessagesForUnknownMembers) {
  create();
  Caller caller(world_);
  caller.greet(net::Hello::Role::host);
  for (int sent = 0; sent < 5; ++sent) {
    caller.send(FrameKind::peer, joined(net::encode(heartbeat_of(78, 101))));
    caller.send(FrameKind::peer, joined(net::encode(heartbeat_of(77, 101))));
  }
  caller.run(Duration::milliseconds(500));
  // The only voter of the group 77 stops at the heartbeat of a later voter, and may reject the next one.
  std::erase_if(caller.turned_away, [](const auto& one) { return has(one.why, "was removed"); });
  ASSERT_EQ(caller.turned_away.size(), 1U);
  EXPECT_EQ(caller.turned_away[0].group, raft::GroupId{78});
  EXPECT_EQ(caller.turned_away[0].to, raft::NodeId{101});
  EXPECT_TRUE(has(caller.turned_away[0].why, "node n1 has no such member")) << caller.turned_away[0].why;
  caller.run(Duration::seconds(2));
  caller.send(FrameKind::peer, joined(net::encode(heartbeat_of(78, 101))));
  caller.run(Duration::milliseconds(100));
  EXPECT_EQ(caller.turned_away.size(), 2U) << "answered again after a while";
}

}  // namespace
}  // namespace zraft::host::test
