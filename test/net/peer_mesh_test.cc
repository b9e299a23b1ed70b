// SPDX-License-Identifier: Apache-2.0
//
// The peer mesh over a simulated network: which links exist, when they are reopened, and which messages are sent or
// dropped.
#include "zraft/net/peer_mesh.h"

#include <gtest/gtest.h>

#include <optional>
#include <ranges>

#include "test/net/fake_network.h"

namespace zraft::net {
namespace {

using node::FrameKind;
using raft::GroupId;
using raft::NodeId;
using raft::Term;
using test::FakeLink;
using test::FakeLoop;
using test::FakeNetwork;

constexpr GroupId group{9};
constexpr NodeId self{1};

std::vector<raft::Member> members(std::vector<raft::Member> list) { return list; }

raft::Message heartbeat(NodeId to, std::uint64_t round = 1) {
  return {.from = self, .to = to, .term = Term{3}, .body = raft::Heartbeat{.commit = {}, .round = {round}}};
}

// With 0 bytes, it has no entry.
raft::Message append(std::size_t bytes) {
  raft::Append body;
  if (bytes > 0)
    body.entries = {raft::Record::make(group, {Term{3}, {1}}, raft::EntryType::command, {}, Bytes(bytes, 'x'))};
  return {.from = self, .to = NodeId{2}, .term = Term{3}, .body = std::move(body)};
}

class PeerMeshTest : public ::testing::Test {
 protected:
  void SetUp() override { start({.name = "me"}); }

  void start(MeshSettings settings) {
    transport_.reset();
    const auto on_event = [this](const LinkEvent& event) {
      events_.push_back(event.address + (event.is_up ? " up" : " down: " + event.why.text));
    };
    mesh_.emplace(loop_, network_, std::move(settings), Random(1), on_event, nullptr,
                  [this](PeerMesh::MemberKey) { ++told_gone_; });
    transport_ = mesh_->transport_for(group, self, nullptr);
  }
  void connect_to_b() { transport_->connect(members({{self, "a@a:1"}, {NodeId{2}, "b@b:1"}})); }
  // Each attempt dials two lanes. These return the control lane of the last one, and the lane of its entries.
  FakeLink& lane(const std::string& address) {
    return **std::next(std::ranges::find(network_.attempts | std::views::reverse, address, &FakeLink::address));
  }
  FakeLink& entries_of(const FakeLink& control) {
    return **std::next(std::ranges::find(network_.attempts, &control, &std::shared_ptr<FakeLink>::get));
  }
  FakeLink& b() { return lane("b:1"); }
  [[nodiscard]] std::size_t attempts() const { return network_.attempts.size() / 2; }
  [[nodiscard]] std::size_t attempts_at(const std::string& address) const { return network_.attempts_at(address) / 2; }
  void greet(FakeLink& control, const Hello& hello) {
    for (FakeLink* one : {&control, &entries_of(control)}) {
      if (one->handler != nullptr) one->bring(FrameKind::hello, encode(hello));
    }
  }
  void agree(FakeLink& link, const std::string& name = "b", const std::string& address = {}) {
    greet(link, {.role = Hello::Role::host, .name = name, .address = address});
  }
  void agree_as(FakeLink& link, std::uint64_t run) {
    greet(link, {.role = Hello::Role::host, .name = "b", .run = run});
  }
  // Forwards a request to member 2. The result gets its replies.
  std::shared_ptr<std::vector<Reply>> forward(Forwarder::Lane lane = Forwarder::Lane::entries,
                                              bool is_from_client = false) {
    auto replies = std::make_shared<std::vector<Reply>>();
    mesh_->forward({group, self}, NodeId{2}, lane,
                   {.body = Propose{"kv", "x"}, .is_for_leader = true, .is_from_client = is_from_client},
                   [replies](Reply reply) { replies->push_back(std::move(reply)); });
    return replies;
  }
  // The time until the mesh connects again. Requires: the link is down.
  Duration pause_before_next(const std::string& address) {
    const std::size_t before = attempts_at(address);
    const Instant from = loop_.now();
    while (attempts_at(address) == before) loop_.advance(Duration::milliseconds(1));
    return loop_.now() - from;
  }

  FakeLoop loop_;
  FakeNetwork network_;
  std::vector<std::string> events_;
  int told_gone_ = 0;
  std::optional<PeerMesh> mesh_;
  std::unique_ptr<node::Transport> transport_;
};

TEST_F(PeerMeshTest, ConnectsToEveryOtherMemberAndSendsAHelloFirst) {
  transport_->connect(members({{self, "a@a:1"}, {NodeId{2}, "b@b:1"}, {NodeId{3}, "c@c:1"}}));
  ASSERT_EQ(attempts(), 2u);
  const auto hello = decode_hello(b().sent.at(0).body);
  EXPECT_EQ(b().sent.at(0).kind, FrameKind::hello);
  ASSERT_TRUE(hello.has_value());
  EXPECT_EQ(hello->role, Hello::Role::host);
  EXPECT_EQ(hello->name, "me");
}

TEST_F(PeerMeshTest, SendsAMessageToItsMemberInAFrameOfItsGroup) {
  transport_->connect(members({{self, "a@a:1"}, {NodeId{2}, "b@b:1"}, {NodeId{3}, "c@c:1"}}));
  transport_->send(heartbeat(NodeId{2}, 7));
  ASSERT_EQ(b().sent.size(), 2u);
  EXPECT_EQ(lane("c:1").sent.size(), 1u);
  EXPECT_EQ(b().sent[1].kind, FrameKind::peer);
  const auto frame = decode_peer_frame(std::make_shared<const Bytes>(b().sent[1].body));
  ASSERT_TRUE(frame.has_value());
  EXPECT_EQ(frame->group, group);
  EXPECT_EQ(frame->message.to, NodeId{2});
  EXPECT_EQ(std::get<raft::Heartbeat>(frame->message.body).round.value, 7u);
}

TEST_F(PeerMeshTest, SmallMessagesOfSeveralGroupsShareAFrameAndKeepTheirOrder) {
  const auto other = mesh_->transport_for(GroupId{10}, self, nullptr);
  connect_to_b();
  other->connect(members({{self, "a@a:1"}, {NodeId{2}, "b@b:1"}}));
  agree(b());
  transport_->send(append(1));
  other->send(append(0));
  transport_->send(append(5'000));
  other->send(append(0));
  loop_.run_posted();
  std::vector<FrameKind> kinds;
  for (const FakeLink::Sent& sent : entries_of(b()).sent) kinds.push_back(sent.kind);
  ASSERT_EQ(kinds, (std::vector{FrameKind::hello, FrameKind::peers, FrameKind::peer, FrameKind::peers}));
  BytesView first = entries_of(b()).sent[1].body;
  EXPECT_EQ(decode_message(take_message(first))->group, group);
  EXPECT_EQ(decode_message(take_message(first))->group, GroupId{10});
  EXPECT_TRUE(first.empty());
}

TEST_F(PeerMeshTest, AHostBeforeVersion11GetsAFrameForEachMessage) {
  const auto other = mesh_->transport_for(GroupId{10}, self, nullptr);
  connect_to_b();
  transport_->send(heartbeat(NodeId{2}));
  b().open();
  greet(b(), {.version = versions::v10, .role = Hello::Role::host, .name = "b"});
  transport_->send(heartbeat(NodeId{2}));
  loop_.run_posted();
  ASSERT_EQ(b().sent.size(), 3u);
  EXPECT_TRUE(b().sent[1].kind == FrameKind::peer && b().sent[2].kind == FrameKind::peer);
}

TEST_F(PeerMeshTest, AnAcknowledgementWaitsForTheVersionOfTheOtherHost) {
  for (const std::uint16_t version : {versions::v11, versions::v12}) {
    start({.name = "me"});
    connect_to_b();
    transport_->send({self, NodeId{2}, Term{3}, raft::Appended{.match = {9}, .round = {}, .applied = raft::Index{8}}});
    b().open();
    EXPECT_EQ(b().sent.size(), 1u);
    greet(b(), {.version = version, .role = Hello::Role::host, .name = "b"});
    const auto frame = decode_peer_frame(std::make_shared<const Bytes>(b().sent.at(1).body));
    ASSERT_TRUE(frame.has_value());
    EXPECT_EQ(std::get<raft::Appended>(frame->message.body).match.value, 9u);
    EXPECT_EQ(std::get<raft::Appended>(frame->message.body).applied.has_value(), version == versions::v12);
  }
}

TEST_F(PeerMeshTest, DropsAMessageToAnUnknownMember) {
  connect_to_b();
  transport_->send(heartbeat(NodeId{5}));
  EXPECT_EQ(attempts(), 1u);
  EXPECT_EQ(b().sent.size(), 1u);
}

TEST_F(PeerMeshTest, GroupsShareALinkAndTheLastGroupClosesIt) {
  auto other = mesh_->transport_for(GroupId{10}, self, nullptr);
  connect_to_b();
  other->connect(members({{self, "x@a:1"}, {NodeId{4}, "y@b:1"}}));
  EXPECT_EQ(attempts(), 1u);
  transport_.reset();
  EXPECT_NE(b().handler, nullptr);
  other.reset();
  EXPECT_EQ(b().handler, nullptr);
  EXPECT_TRUE(mesh_->links().empty());
}

TEST_F(PeerMeshTest, AChangeOfTheMembershipKeepsTheCommonLinks) {
  transport_->connect(members({{self, "a@a:1"}, {NodeId{2}, "b@b:1"}, {NodeId{3}, "c@c:1"}}));
  transport_->connect(members({{self, "a@a:1"}, {NodeId{2}, "b@b:1"}, {NodeId{4}, "d@d:1"}}));
  EXPECT_EQ(attempts_at("b:1"), 1u);
  EXPECT_EQ(lane("c:1").handler, nullptr);
  EXPECT_NE(lane("d:1").handler, nullptr);
}

TEST_F(PeerMeshTest, TwoMembersAtOneAddressShareALink) {
  transport_->connect(members({{self, "a@a:1"}, {NodeId{2}, "b@b:1"}, {NodeId{3}, "c@b:1"}}));
  EXPECT_EQ(attempts(), 1u);
  transport_->connect(members({{self, "a@a:1"}, {NodeId{3}, "c@b:1"}}));
  EXPECT_NE(b().handler, nullptr);
}

TEST_F(PeerMeshTest, MembersOfOneProcessReachEachOtherWithoutALink) {
  std::vector<raft::Message> got;
  auto other =
      mesh_->transport_for(group, NodeId{2}, [&](raft::Message message) { got.push_back(std::move(message)); });
  const auto both = members({{self, "a@a:1"}, {NodeId{2}, "b@a:1"}});
  transport_->connect(both);
  other->connect(both);
  transport_->send(heartbeat(NodeId{2}));
  EXPECT_TRUE(got.empty());  // not delivered inside the call of send
  loop_.run_posted();
  ASSERT_EQ(got.size(), 1u);
  EXPECT_EQ(got[0].from, self);
  EXPECT_TRUE(network_.attempts.empty());
}

TEST_F(PeerMeshTest, P87_DropsAMessageToAMemberThatHasStopped) {
  int got = 0;
  auto other = mesh_->transport_for(group, NodeId{2}, [&](const raft::Message&) { ++got; });
  transport_->send(heartbeat(NodeId{2}));
  other.reset();
  loop_.run_posted();
  other = mesh_->transport_for(group, NodeId{2}, [&](const raft::Message&) { ++got; });
  transport_->send(heartbeat(NodeId{2}));
  transport_.reset();
  other.reset();
  mesh_.reset();
  loop_.run_posted();
  EXPECT_EQ(got, 0);
}

TEST_F(PeerMeshTest, RetriesABrokenLinkWithGrowingPauses) {
  connect_to_b();
  for (const int ms : {20, 40, 80, 160, 320, 640, 1000, 1000}) {
    b().close("refused");
    const Duration pause = pause_before_next("b:1");
    EXPECT_GE(pause, Duration::milliseconds(ms / 2)) << ms;
    EXPECT_LE(pause, Duration::milliseconds(ms + 1)) << ms;
  }
}

TEST_F(PeerMeshTest, HostsThatLoseEachOtherReconnectAtDifferentTimes) {
  std::vector<raft::Member> list{{self, "a@a:1"}};
  for (std::uint64_t id = 2; id < 12; ++id) list.push_back({NodeId{id}, "m@h:" + std::to_string(id)});
  transport_->connect(members(list));
  for (std::size_t i = 0; i < 10; ++i) FakeLink(*network_.attempts[2 * i]).close("reset");
  std::size_t moments = 0;
  for (int ms = 0; ms < 21; ++ms) {
    const std::size_t before = attempts();
    loop_.advance(Duration::milliseconds(1));
    if (attempts() > before) ++moments;
  }
  EXPECT_EQ(attempts(), 20u);
  EXPECT_GT(moments, 3u);
}

TEST_F(PeerMeshTest, OnlyACompletedHandshakeResetsThePause) {
  connect_to_b();
  for (int i = 0; i < 6; ++i) {
    b().open();  // accepts the connection and closes it
    b().close("reset");
    pause_before_next("b:1");
  }
  b().close("reset");
  EXPECT_GT(pause_before_next("b:1"), Duration::milliseconds(400));
  agree(b());
  b().close("reset");
  EXPECT_LE(pause_before_next("b:1"), Duration::milliseconds(21));
}

TEST_F(PeerMeshTest, AMessageFromAMemberEndsThePauseOfItsLink) {
  connect_to_b();
  b().close("refused");
  transport_->hear(NodeId{3}, {});
  EXPECT_EQ(attempts(), 1u);
  transport_->hear(NodeId{2}, {});
  EXPECT_EQ(attempts(), 2u);
  transport_->hear(NodeId{2}, {});
  loop_.advance(Duration::seconds(5));
  EXPECT_EQ(attempts(), 2u);
  EXPECT_EQ(loop_.timers(), 0u);
}

// A restarted host sends nothing until its leader contacts it.
TEST_F(PeerMeshTest, AnIncomingConnectionEndsThePauseOfTheLinkToThatHost) {
  connect_to_b();
  b().close("refused");
  mesh_->heard_at("c:1");
  EXPECT_EQ(attempts(), 1u);
  mesh_->heard_at("b:1");
  EXPECT_EQ(attempts(), 2u);
}

TEST_F(PeerMeshTest, AHostThatListensOnAnotherAddressIsRecognizedByItsName) {
  connect_to_b();
  b().close("refused");
  mesh_->heard_at("10.0.0.2:1", "stranger");
  EXPECT_EQ(attempts(), 1u);
  mesh_->heard_at("10.0.0.2:1", "b");
  EXPECT_EQ(attempts(), 2u);
}

// Found by zraft-sim --seed 634: a connection attempt from the time of a partition hung for seconds afterwards, and the
// leader could not answer the requests of a follower.
TEST_F(PeerMeshTest, AMessageFromAMemberEndsAHangingAttempt) {
  connect_to_b();
  ASSERT_EQ(attempts_at("b:1"), 1U);
  loop_.advance(Duration::milliseconds(500));
  transport_->hear(NodeId{2}, {});
  EXPECT_EQ(attempts_at("b:1"), 1U) << "the attempt may only be slow";
  loop_.advance(Duration::seconds(1));
  transport_->hear(NodeId{2}, {});
  EXPECT_EQ(attempts_at("b:1"), 2U);
  transport_->hear(NodeId{2}, {});
  EXPECT_EQ(attempts_at("b:1"), 2U) << "the new attempt gets the same time";
}

TEST_F(PeerMeshTest, EntriesDoNotWaitForTheQueueOfAnAttemptThatHasHung) {
  connect_to_b();
  const auto other = mesh_->transport_for(GroupId{10}, self, nullptr);
  entries_of(b()).queued = 1'000'000;
  transport_->send(append(1));
  loop_.advance(Duration::seconds(2));
  transport_->hear(NodeId{2}, {});
  agree(b());
  entries_of(b()).sent.clear();
  transport_->send(append(100'000));
  EXPECT_EQ(entries_of(b()).sent.size(), 1U);
}

// The sender leads by a membership that this member does not have yet.
TEST_F(PeerMeshTest, AnswersAMemberOutsideTheMembershipAtItsReportedAddress) {
  connect_to_b();
  transport_->hear(NodeId{3}, "c:1");
  agree(lane("c:1"));
  transport_->send(heartbeat(NodeId{3}));
  EXPECT_EQ(lane("c:1").sent.size(), 2u);
}

TEST_F(PeerMeshTest, AnswersAMovedHostAtItsReportedAddress) {
  connect_to_b();
  b().close("refused");
  transport_->hear(NodeId{2}, "moved:1");
  agree(lane("moved:1"));
  transport_->send(heartbeat(NodeId{2}));
  EXPECT_EQ(lane("moved:1").sent.size(), 2u);
}

TEST_F(PeerMeshTest, DoesNotReconnectAnUnneededLink) {
  connect_to_b();
  b().close("refused");
  transport_->connect(members({{self, "a@a:1"}}));
  loop_.advance(Duration::seconds(5));
  EXPECT_EQ(attempts(), 1u);
  EXPECT_EQ(loop_.timers(), 0u);
}

TEST_F(PeerMeshTest, DropsAndCountsMessagesForAFailedHost) {
  connect_to_b();
  transport_->send(heartbeat(NodeId{2}));
  b().close("refused");
  transport_->send(heartbeat(NodeId{2}));
  const LinkStatus status = mesh_->links().at(0);
  EXPECT_EQ(status.address, "b:1");
  EXPECT_EQ(status.sent, 1u);
  EXPECT_EQ(status.dropped, 1u);
  EXPECT_FALSE(status.is_up);
}

TEST_F(PeerMeshTest, W48_LimitsTheQueueAndDropsTheRest) {
  start({.name = "me", .queue_bytes_max = 1000});
  connect_to_b();
  agree(b());
  const std::size_t before = b().sent.size();
  b().queued = 1000;
  transport_->send(heartbeat(NodeId{2}));
  EXPECT_EQ(b().sent.size(), before);
  EXPECT_EQ(mesh_->links().at(0).dropped, 1u);
  b().queued = 500;
  transport_->send(heartbeat(NodeId{2}));
  EXPECT_EQ(b().sent.size(), before + 1);
}

TEST_F(PeerMeshTest, LimitsAllQueuesTogetherButNotTheSmallOnes) {
  constexpr std::size_t mib = std::size_t{1} << 20;
  start({.name = "me", .all_queues_bytes_max = 8 * mib});
  transport_->connect(members({{self, "a@a:1"}, {NodeId{2}, "b@b:1"}, {NodeId{3}, "c@c:1"}, {NodeId{4}, "d@d:1"}}));
  for (const std::string name : {"b", "c", "d"}) agree(lane(name + ":1"), name);
  b().queued = 5 * mib;
  lane("c:1").queued = 3 * mib;
  const auto sends_to = [&](std::uint64_t member, const char* address) {
    const std::size_t before = lane(address).sent.size();
    transport_->send(heartbeat(NodeId{member}));
    return lane(address).sent.size() > before;
  };
  EXPECT_FALSE(sends_to(2, "b:1"));
  EXPECT_FALSE(sends_to(3, "c:1"));
  EXPECT_TRUE(sends_to(4, "d:1"));
  b().queued = 4 * mib;
  EXPECT_TRUE(sends_to(3, "c:1"));
}

TEST_F(PeerMeshTest, W48_DropsAMessageThatIsTooLongForEveryHost) {
  start({.name = "me", .frame_bytes_max = 100});
  connect_to_b();
  transport_->send(append(100));
  EXPECT_EQ(entries_of(b()).sent.size(), 1u);
  EXPECT_EQ(mesh_->links().at(0).dropped, 1u);
}

TEST_F(PeerMeshTest, ClosesALinkAfterAnythingButOneValidHello) {
  const Bytes hello = encode(Hello{.role = Hello::Role::host});
  const std::vector<std::pair<FrameKind, Bytes>> bad{
      {FrameKind::peer, hello},
      {FrameKind::hello, "not a hello"},
      {FrameKind::hello, encode(Hello{.role = Hello::Role::client})},
      {FrameKind::hello, encode(Hello{.version = 9, .version_oldest = 9, .role = Hello::Role::host})}};
  connect_to_b();
  for (const auto& [kind, body] : bad) {
    b().open();
    FakeLink& link = b();
    link.bring(kind, body);
    EXPECT_EQ(link.handler, nullptr);
    pause_before_next("b:1");
  }
  agree(b());
  FakeLink& link = b();
  link.bring(FrameKind::hello, hello);
  EXPECT_EQ(link.handler, nullptr);
}

TEST_F(PeerMeshTest, DoesNotTalkToANodeOfAnotherCluster) {
  start({.name = "me", .cluster = "prod"});
  connect_to_b();
  b().open();
  FakeLink& link = b();
  link.bring(FrameKind::hello, encode(Hello{.role = Hello::Role::host, .cluster = "test", .name = "b"}));
  EXPECT_EQ(link.handler, nullptr);
  EXPECT_EQ(events_,
            std::vector<std::string>{
                "b:1 down: b:1: it belongs to the cluster test, and this node to the cluster prod; correct the "
                "address, or the setting cluster of one node"});
  pause_before_next("b:1");
  agree(b());  // a node without the name of a cluster
  EXPECT_TRUE(mesh_->links().at(0).is_up);
}

TEST_F(PeerMeshTest, TellsLongNamesOfClustersApart) {
  start({.name = "me", .cluster = "production-east"});
  connect_to_b();
  for (const std::string cluster : {"producti", "production-west", "production-east"}) {
    if (b().handler == nullptr) pause_before_next("b:1");
    greet(b(), {.role = Hello::Role::host, .cluster = cluster, .name = "b"});
    EXPECT_EQ(mesh_->links().at(0).is_up, cluster == "production-east") << cluster;
  }
}

TEST_F(PeerMeshTest, DialsAgainUntilTheNameLeadsToTheRightNode) {
  connect_to_b();
  for (const char* listens_on : {"192.0.2.3:1", "0.0.0.0:1", "c:1"}) {
    agree(b(), "c", listens_on);
    ASSERT_EQ(b().handler, nullptr) << listens_on;
    transport_->hear(NodeId{2}, {});
    EXPECT_EQ(b().handler, nullptr) << "messages of b must not cause a connection each";
    pause_before_next("b:1");
  }
  agree(b());
  EXPECT_EQ(events_, (std::vector<std::string>{"b:1 down: b:1 leads to the node c, and not to b; if DNS does not "
                                               "follow soon, correct the address with `zraft replace` or "
                                               "`etcdctl member update`",
                                               "b:1 up"}));
}

TEST_F(PeerMeshTest, LeavesANodeWhoseAddressNowBelongsToAnotherMember) {
  connect_to_b();
  agree(b());
  transport_->connect(members({{self, "a@a:1"}, {NodeId{2}, "b@b:1"}, {NodeId{3}, "c@b:1"}}));
  static_cast<void>(mesh_->beat());
  EXPECT_NE(b().handler, nullptr);
  transport_->connect(members({{self, "a@a:1"}, {NodeId{3}, "c@b:1"}}));
  static_cast<void>(mesh_->beat());
  EXPECT_EQ(b().handler, nullptr);
}

TEST_F(PeerMeshTest, RecognisesANodeWithAnotherNameByItsAddress) {
  transport_->connect(members({{self, "a@a:1"}, {NodeId{2}, "p2@b:1"}, {NodeId{3}, "p3@192.0.2.3:1"}}));
  agree(b(), "b", "b:1");
  agree(lane("192.0.2.3:1"), "c", "0.0.0.0:1");
  EXPECT_EQ(events_, (std::vector<std::string>{"b:1 up", "192.0.2.3:1 up"}));
}

TEST_F(PeerMeshTest, AnswersAMovedHostWhoseOldAddressAnotherNodeHasTaken) {
  connect_to_b();
  agree(b(), "c", "b:1");
  transport_->hear(NodeId{2}, "moved:1");
  ASSERT_EQ(attempts_at("moved:1"), 1U);
  agree(lane("moved:1"));
  transport_->send(heartbeat(NodeId{2}));
  EXPECT_EQ(lane("moved:1").sent.size(), 2U);
}

TEST_F(PeerMeshTest, ReportsOnceWhyALinkIsDownAndWhenItIsUp) {
  connect_to_b();
  for (int i = 0; i < 3; ++i) {
    b().close("refused");
    pause_before_next("b:1");
  }
  b().close("timed out");
  pause_before_next("b:1");
  agree(b());
  EXPECT_TRUE(mesh_->links().at(0).is_up);
  b().close("refused");
  EXPECT_EQ(events_,
            (std::vector<std::string>{"b:1 down: refused", "b:1 down: timed out", "b:1 up", "b:1 down: refused"}));
}

TEST_F(PeerMeshTest, IgnoresAMemberWithoutAUsableAddress) {
  transport_->connect(members({{self, "a@a:1"}, {NodeId{2}, "nonsense"}, {NodeId{3}, "c@c:1"}}));
  EXPECT_EQ(attempts(), 1u);
}

// --- lanes ---

TEST_F(PeerMeshTest, AFullLaneOfEntriesDelaysNoOtherMessage) {
  start({.name = "me", .queue_bytes_max = 10'000});
  connect_to_b();
  agree(b());
  transport_->send(append(5'000));
  transport_->send({self, NodeId{2}, Term{3}, raft::Committed{{1}}});
  EXPECT_EQ(entries_of(b()).sent.size(), 3U);
  entries_of(b()).queued = 10'001;
  transport_->send(heartbeat(NodeId{2}));
  transport_->send({self, NodeId{2}, Term{3}, raft::Vote{}});
  transport_->send({self, NodeId{2}, Term{3}, raft::Appended{}});
  static_cast<void>(mesh_->beat());
  EXPECT_EQ(b().sent.size(), 6U) << "with the hello, the beat and its probe";
  EXPECT_EQ(entries_of(b()).sent.size(), 3U);
}

TEST_F(PeerMeshTest, LanesComeUpAndFailTogether) {
  connect_to_b();
  b().bring(FrameKind::hello, encode(Hello{.role = Hello::Role::host, .name = "b"}));
  EXPECT_FALSE(mesh_->can_forward({group, self}, NodeId{2}));
  entries_of(b()).bring(FrameKind::hello, encode(Hello{.role = Hello::Role::host, .name = "b"}));
  EXPECT_TRUE(mesh_->can_forward({group, self}, NodeId{2}));
  entries_of(b()).close("reset");
  EXPECT_EQ(b().handler, nullptr);
  EXPECT_EQ(events_, (std::vector<std::string>{"b:1 up", "b:1 down: reset"}));
}

TEST_F(PeerMeshTest, ReplacesALaneThatIsInUseAndDoesNotAnswer) {
  const auto survives = [this](const std::function<void()>& between_beats) {
    for (int count = 0; count < 100 && mesh_->links().at(0).is_up; ++count) {
      between_beats();
      static_cast<void>(mesh_->beat());
    }
    return mesh_->links().at(0).is_up;
  };
  const auto use = [this](bool is_for_entries) {
    (is_for_entries ? entries_of(b()) : b()).bring(FrameKind::reply, encode(Reply{}));
    transport_->send(is_for_entries ? append(1) : heartbeat(NodeId{2}));
  };
  for (const bool is_for_entries : {true, false}) {
    start({.name = "me"});
    connect_to_b();
    agree(b());
    EXPECT_TRUE(survives([] {}));
    EXPECT_TRUE(survives([&] { use(is_for_entries); }));
    EXPECT_FALSE(survives([&] { use(!is_for_entries); }));
  }
}

TEST_F(PeerMeshTest, LanesMustReachTheSameProcess) {
  connect_to_b();
  b().bring(FrameKind::hello, encode(Hello{.role = Hello::Role::host, .name = "b", .run = 1}));
  entries_of(b()).bring(FrameKind::hello, encode(Hello{.role = Hello::Role::host, .name = "b", .run = 2}));
  EXPECT_EQ(events_, std::vector<std::string>{"b:1 down: b:1 leads to several nodes"});
}

TEST_F(PeerMeshTest, AnOlderHostGetsNoAnnouncement) {
  connect_to_b();
  greet(b(), {.version = versions::v11, .role = Hello::Role::host, .name = "b"});
  transport_->send({self, NodeId{2}, Term{3}, raft::Committed{{1}}});
  EXPECT_EQ(entries_of(b()).sent.size(), 1U);
}

// etcd's alert for a dead member looks at the failed sends, also in a cluster that is quiet.
TEST_F(PeerMeshTest, CountsTheBeatsForAFailedHost) {
  connect_to_b();
  b().close("refused");
  static_cast<void>(mesh_->beat());
  EXPECT_EQ(mesh_->links().at(0).dropped, 1U);
}

// --- forwarded requests ---

TEST_F(PeerMeshTest, ForwardsARequestWithoutDialling) {
  connect_to_b();
  agree(b());
  const auto replies = forward();
  EXPECT_EQ(network_.attempts.size(), 2U);
  const auto request = decode_request(entries_of(b()).sent.at(1).body);
  ASSERT_TRUE(request.has_value());
  EXPECT_FALSE(request->is_for_leader) << "two members that take each other for the leader would pass it round";
  const Bytes reply = encode(Reply{.id = request->id, .body = Data{.data = "done"}});
  entries_of(b()).bring(FrameKind::reply, reply);
  entries_of(b()).bring(FrameKind::reply, reply);
  ASSERT_EQ(replies->size(), 1U);
  EXPECT_EQ(std::get<Data>(replies->front().body).data, "done");
  entries_of(b()).bring(FrameKind::reply, "nonsense");
  EXPECT_FALSE(mesh_->links().at(0).is_up);
}

TEST_F(PeerMeshTest, AForwardedRequestEndsWhenNoAnswerCanBeExpected) {
  const std::vector<std::function<void()>> ends{
      [this] { b().close("reset"); }, [this] { transport_->follow(NodeId{3}); }, [this] { transport_.reset(); }};
  for (const auto& end : ends) {
    start({.name = "me"});
    connect_to_b();
    agree(b());
    const auto replies = forward();
    transport_->follow(NodeId{2});
    loop_.advance(Duration::seconds(60));
    EXPECT_TRUE(replies->empty());
    end();
    loop_.run_posted();
    ASSERT_EQ(replies->size(), 1U);
    EXPECT_EQ(replies->front().error.code, Code::timeout_unknown_outcome);
  }
}

TEST_F(PeerMeshTest, RefusesToForwardOverAFullLink) {
  start({.name = "me", .queue_bytes_max = 1000});
  connect_to_b();
  agree(b());
  entries_of(b()).queued = 1001;
  const auto replies = forward();
  loop_.run_posted();
  EXPECT_EQ(replies->at(0).error.code, Code::busy);
}

TEST_F(PeerMeshTest, HoldsRequestsWhileTheLinkIsBehindAndLetsTheirSendersTakeTurns) {
  const auto lane = network_.connect("b:1", nullptr);
  FakeLink& link = *network_.attempts.back();
  Forwarder forwarder(loop_, network_, "b:1", SIZE_MAX);
  forwarder.open(*lane, *lane, wire_version);
  std::vector<Code> answers;
  const auto send = [&](Forwarder::Sender sender, const std::string& name, std::uint32_t timeout_ms,
                        std::size_t bytes = 1'000'000) {
    forwarder.send(sender, Forwarder::Lane::entries,
                   {.timeout_ms = timeout_ms, .body = Propose{name, Bytes(bytes, 'x')}},
                   [&](const Reply& reply) { answers.push_back(reply.error.code); });
  };
  const auto sent = [&link] {
    std::string names;
    for (const auto& frame : link.sent) {
      if (frame.kind == FrameKind::request) names += std::get<Propose>(decode_request(frame.body)->body).group;
    }
    return names;
  };
  link.queued = 10'000'000;
  send(1, "a", 1'000);
  send(1, "b", 1'000, 10);
  for (const char* name : {"c", "d"}) send(1, name, 9'000);
  for (const char* name : {"X", "Y", "Z"}) send(2, name, 9'000, 10);
  loop_.advance(Duration::seconds(2));
  EXPECT_EQ(sent(), "a") << "entries alone hold nothing up";
  EXPECT_EQ(answers, std::vector<Code>{Code::timeout});
  Result<> may;
  forwarder.send(
      2, Forwarder::Lane::entries, {.body = Propose{"!", "x"}},
      [&](const Reply& reply) { answers.push_back(reply.error.code); }, [&may] { return may; });
  may = fail(Code::busy, "its client has lost a role");
  link.queued = 0;
  forwarder.release();
  loop_.run_posted();
  EXPECT_EQ(sent(), "aXYZcd") << "a turn counts bytes";
  EXPECT_EQ(answers.back(), Code::busy);
  forwarder.close("the test is over");
  loop_.run_posted();
}

TEST_F(PeerMeshTest, WhileTheLaneIsBehindTheEntriesOfAGroupPassThoseOfAnother) {
  connect_to_b();
  const auto light = mesh_->transport_for(GroupId{10}, self, nullptr);
  light->connect(members({{self, "a@a:1"}, {NodeId{2}, "b@b:1"}}));
  agree(b());
  FakeLink& link = entries_of(b());
  link.sent.clear();
  link.queued = 10'000'000;
  for (int count = 0; count < 2; ++count) transport_->send(append(100'000));
  light->send(append(0));
  loop_.run_posted();
  EXPECT_TRUE(link.sent.empty());
  EXPECT_GT(mesh_->links().at(0).queued_bytes, 10'200'000U);
  link.queued = 0;
  link.handler->on_sent();
  ASSERT_EQ(link.sent.size(), 3U);
  EXPECT_LT(link.sent.front().body.size(), 1'000U);
}

TEST_F(PeerMeshTest, AFullLaneDropsFromTheLongestBacklog) {
  start({.name = "me", .queue_bytes_max = 2'000'000});
  connect_to_b();
  const auto light = mesh_->transport_for(GroupId{10}, self, nullptr);
  light->connect(members({{self, "a@a:1"}, {NodeId{2}, "b@b:1"}}));
  agree(b());
  FakeLink& link = entries_of(b());
  link.sent.clear();
  link.queued = 1'000'000;
  for (const std::size_t bytes : {100'000U, 1'000U, 1U}) {
    for (int count = 0; count < 100; ++count) transport_->send(append(bytes));
  }
  light->send(append(0));
  EXPECT_LE(mesh_->links().at(0).queued_bytes, 2'000'000U);
  link.queued = 0;
  link.handler->on_sent();
  BytesView shared = link.sent.at(0).body;
  EXPECT_EQ(decode_message(take_message(shared))->group, GroupId{10});
}

TEST_F(PeerMeshTest, AFullForwarderRefusesFromTheLongestBacklog) {
  const auto lane = network_.connect("b:1", nullptr);
  network_.attempts.back()->queued = 1'000'000;
  Forwarder forwarder(loop_, network_, "b:1", 3'500'000);
  forwarder.open(*lane, *lane, wire_version);
  std::string refused;
  for (const char name : std::string_view("ABCDEx")) {
    const bool is_light = name == 'x';
    forwarder.send(is_light ? 2 : 1, Forwarder::Lane::entries,
                   {.body = Propose{"kv", Bytes(is_light ? 1 : 1'000'000, 'v')}},
                   [&refused, name](const Reply& reply) { refused.append(reply.error.code == Code::busy, name); });
  }
  loop_.run_posted();
  EXPECT_EQ(refused, "E");
  forwarder.close("the test is over");
  loop_.run_posted();
}

TEST_F(PeerMeshTest, AnUrgentRequestDoesNotWaitBehindEntries) {
  start({.name = "me", .queue_bytes_max = 1000});
  connect_to_b();
  agree(b());
  entries_of(b()).queued = 1001;
  const auto replies = forward(Forwarder::Lane::control);
  b().bring(FrameKind::reply, encode(Reply{.id = decode_request(b().sent.at(1).body)->id}));
  EXPECT_EQ(replies->at(0).error, Error{});
}

TEST_F(PeerMeshTest, AnOlderHostLearnsWhichRequestsAreFromClients) {
  connect_to_b();
  greet(b(), {.version = versions::v11, .role = Hello::Role::host, .name = "b"});
  for (const bool is_from_client : {false, true}) {
    forward(Forwarder::Lane::entries, is_from_client);
    const FakeLink& link = *network_.attempts.back();
    EXPECT_EQ(decode_hello(link.sent.at(0).body)->origin, is_from_client ? Origin::front_end : Origin::node);
  }
}

TEST_F(PeerMeshTest, ForwardsToAnOlderHostAsAClient) {
  connect_to_b();
  greet(b(), {.version = versions::v11, .role = Hello::Role::host, .name = "b"});
  const auto replies = forward();
  ASSERT_EQ(network_.attempts.size(), 3U);
  FakeLink& link = *network_.attempts.back();
  EXPECT_EQ(decode_hello(link.sent.at(0).body)->role, Hello::Role::client);
  EXPECT_EQ(link.sent.at(1).kind, FrameKind::request);
  link.close("refused");
  loop_.run_posted();
  EXPECT_EQ(replies->at(0).error.code, Code::timeout_unknown_outcome);
  EXPECT_TRUE(mesh_->links().at(0).is_up);
}

// --- messages to unknown members ---

TEST_F(PeerMeshTest, ReportsAHostThatRepeatedlyRejectsAMember) {
  std::vector<std::string> told;
  transport_.reset();
  mesh_.emplace(loop_, network_, MeshSettings{.name = "me"}, Random(1), nullptr,
                [&](const TurnedAwayEvent& event) { told.push_back(event.address + ": " + event.why); });
  transport_ = mesh_->transport_for(group, self, nullptr);
  connect_to_b();
  agree(b());
  const auto turn_away = [&](NodeId from) {
    b().bring(FrameKind::turned_away, encode(TurnedAway{.group = group, .from = from, .to = {2}, .why = "gone"}));
  };
  turn_away(self);
  EXPECT_TRUE(told.empty()) << "the member may be starting";
  turn_away(self);
  turn_away(self);
  EXPECT_EQ(told, std::vector<std::string>{"b:1: gone"}) << "once";
  turn_away(NodeId{7});
  turn_away(NodeId{7});
  EXPECT_EQ(told.size(), 1U) << "member 7 is not in this process";
  b().bring(FrameKind::turned_away, "nonsense");
  EXPECT_FALSE(mesh_->links().at(0).is_up);
}

// --- beats ---

using Woken = std::vector<PeerMesh::MemberKey>;
const Woken the_group = {{group, self}};

TEST_F(PeerMeshTest, SendsOneBeatToEachHostForAllGroups) {
  start({.name = "me", .run = 5});
  connect_to_b();
  const auto other = mesh_->transport_for(GroupId{10}, self, nullptr);
  other->connect(members({{self, "a@a:1"}, {NodeId{2}, "b@b:1"}}));
  agree_as(b(), 7);
  const std::size_t before = b().sent.size();
  static_cast<void>(mesh_->beat());
  static_cast<void>(mesh_->beat());
  ASSERT_EQ(b().sent.size(), before + 2);
  EXPECT_EQ(b().sent.back().kind, FrameKind::beat);
  const auto beat = decode_beat(b().sent.back().body);
  ASSERT_TRUE(beat.has_value());
  EXPECT_EQ(beat->run, 5U);
  EXPECT_GE(beat->number, 2U);
}

TEST_F(PeerMeshTest, AProcessIsGoneWhenItRefusesANewConnectionAndHasClosedItsOwn) {
  for (const bool hangs_up_first : {true, false}) {
    start({.name = "me"});
    told_gone_ = 0;
    connect_to_b();
    agree_as(b(), 7);
    loop_.advance(Duration::seconds(1));
    if (hangs_up_first) mesh_->set_connected(7, false);
    const std::size_t before = attempts();
    b().close("reset");
    ASSERT_EQ(attempts(), before + 1) << "at once";
    EXPECT_TRUE(mesh_->has_just_lost({group, self}, NodeId{2}));
    EXPECT_FALSE(transport_->is_gone(NodeId{2}));
    b().close("refused");
    EXPECT_EQ(transport_->is_gone(NodeId{2}), hangs_up_first) << "behind a proxy that restarts, it is still heard";
    mesh_->set_connected(7, false);
    EXPECT_TRUE(transport_->is_gone(NodeId{2}));
    pause_before_next("b:1");
    b().close("refused");
    EXPECT_EQ(told_gone_, 1);
    transport_->hear(NodeId{2}, "b:1");
    EXPECT_FALSE(transport_->is_gone(NodeId{2})) << "a new process has sent a message";
  }
}

TEST_F(PeerMeshTest, AProcessBehindAProxyIsGoneAlthoughItsOwnAddressWasNeverReached) {
  connect_to_b();
  transport_->hear(NodeId{2}, "inside:1");
  agree_as(b(), 7);
  loop_.advance(Duration::seconds(1));
  mesh_->set_connected(7, false);
  b().close("reset");
  EXPECT_TRUE(mesh_->has_just_lost({group, self}, NodeId{2}));
  b().close("refused");
  EXPECT_TRUE(transport_->is_gone(NodeId{2}));
}

TEST_F(PeerMeshTest, AProcessWhoseConnectionsWereAllResetIsNotGone) {
  connect_to_b();
  agree_as(b(), 7);
  loop_.advance(Duration::seconds(1));
  mesh_->set_connected(7, false);
  b().close("reset");
  agree_as(b(), 7);
  EXPECT_FALSE(mesh_->has_just_lost({group, self}, NodeId{2}));
  EXPECT_EQ(told_gone_, 0);
}

TEST_F(PeerMeshTest, AProcessBeforeVersion12IsNeverGoneBecauseItMayHaveALease) {
  connect_to_b();
  greet(b(), {.version = 11, .role = Hello::Role::host, .name = "b", .run = 7});
  loop_.advance(Duration::seconds(1));
  mesh_->set_connected(7, false);
  b().close("reset");
  b().close("refused");
  EXPECT_FALSE(transport_->is_gone(NodeId{2}));
}

TEST_F(PeerMeshTest, AMemberIsAliveWhileBeatsOfItsHostArrive) {
  start({.name = "me", .run = 5});
  connect_to_b();
  agree_as(b(), 7);
  EXPECT_EQ(mesh_->beat(), the_group) << "a host that sends no beats may not know this member";
  EXPECT_TRUE(mesh_->beat().empty());
  EXPECT_FALSE(transport_->heard(NodeId{2}).has_value()) << "no beat has arrived yet";
  mesh_->heard_beat({.run = 7, .number = 1});
  const Instant first = loop_.now();
  EXPECT_EQ(mesh_->beat(), the_group) << "it came";
  EXPECT_EQ(transport_->heard(NodeId{2}), first);
  loop_.advance(Duration::milliseconds(200));
  EXPECT_TRUE(mesh_->beat().empty());
  mesh_->heard_beat({.run = 7, .number = 1});
  EXPECT_EQ(transport_->heard(NodeId{2}), first) << "a repeated beat is ignored";
  loop_.advance(Duration::milliseconds(200));
  EXPECT_EQ(mesh_->beat(), the_group) << "the host is lost";
  EXPECT_FALSE(transport_->heard(NodeId{2}).has_value());
  mesh_->heard_beat({.run = 7, .number = 2});
  EXPECT_EQ(mesh_->beat(), the_group) << "the host is back";
}

// Otherwise the group would lose the host between two of its beats, and elect another leader each time.
TEST_F(PeerMeshTest, AGroupDoesNotQuiesceWithAHostWhoseBeatsAreRare) {
  start({.name = "me", .run = 5});
  connect_to_b();
  agree_as(b(), 7);
  std::uint64_t reviews = 0;
  // The other host sends a beat at one of so many reviews.
  const auto count_offers = [&](std::uint64_t one_of) {
    int offers = 0;
    for (int count = 0; count < 20; ++count) {
      if (++reviews % one_of == 0) mesh_->heard_beat({.run = 7, .number = reviews});
      loop_.advance(Duration::milliseconds(100));
      static_cast<void>(mesh_->beat());
      transport_->send({.from = self, .to = NodeId{2}, .term = Term{3}, .body = raft::Heartbeat{.may_quiesce = true}});
      loop_.run_posted();
      BytesView body = b().sent.back().body;
      const bool is_shared = b().sent.back().kind == FrameKind::peers;
      const auto frame = decode_peer_frame(std::make_shared<const Bytes>(is_shared ? take_message(body) : body));
      offers += std::get<raft::Heartbeat>(frame.value().message.body).may_quiesce ? 1 : 0;
    }
    return offers;
  };
  EXPECT_EQ(count_offers(3), 0);
  EXPECT_GE(count_offers(1), 15);
}

// On a busy machine, this process may get no processor for a while. The beats of the others have arrived, but are not
// read yet.
TEST_F(PeerMeshTest, ALateLoopReadsBeforeItTakesAHostForLost) {
  start({.name = "me", .run = 5});
  connect_to_b();
  agree_as(b(), 7);
  mesh_->heard_beat({.run = 7, .number = 1});
  EXPECT_EQ(mesh_->beat(), the_group);
  loop_.advance(Duration::seconds(1));
  EXPECT_TRUE(mesh_->beat().empty());
  mesh_->heard_beat({.run = 7, .number = 2});
  loop_.advance(Duration::milliseconds(100));
  EXPECT_TRUE(mesh_->beat().empty()) << "it was never lost";
  loop_.advance(Duration::seconds(1));
  EXPECT_TRUE(mesh_->beat().empty());
  loop_.advance(Duration::seconds(1));
  EXPECT_EQ(mesh_->beat(), the_group) << "it is lost, also for a loop that is always late";
}

TEST_F(PeerMeshTest, BoundsTheElectionsThatBeginTogether) {
  std::size_t begun = 0;
  while (begun < 10'000 && transport_->may_campaign()) ++begun;
  EXPECT_GE(begun, 10U);
  EXPECT_LE(begun, 100U);
  EXPECT_FALSE(transport_->may_campaign());
  loop_.advance(Duration::milliseconds(20));
  EXPECT_TRUE(transport_->may_campaign());
}

TEST_F(PeerMeshTest, ABusyLoopGetsMoreTimeForTheElectionsThatHaveBegun) {
  while (transport_->may_campaign()) {
  }
  loop_.pause(Duration::milliseconds(120));
  loop_.advance(Duration::milliseconds(300));
  EXPECT_FALSE(transport_->may_campaign());
  loop_.advance(Duration::milliseconds(200));
  EXPECT_TRUE(transport_->may_campaign());
}

TEST_F(PeerMeshTest, ARestartedProcessCountsAsAnotherOne) {
  start({.name = "me", .run = 5});
  connect_to_b();
  agree_as(b(), 7);
  mesh_->heard_beat({.run = 7, .number = 9});
  EXPECT_EQ(mesh_->beat(), the_group);
  b().close("it was started again");
  pause_before_next("b:1");
  agree_as(b(), 8);
  mesh_->heard_beat({.run = 7, .number = 10});
  mesh_->heard_beat({.run = 8, .number = 1});
  EXPECT_EQ(mesh_->beat(), the_group) << "a restart between two checks is noticed";
  EXPECT_TRUE(mesh_->beat().empty());
}

TEST_F(PeerMeshTest, MembersInThisProcessAreAlwaysAlive) {
  const auto other = mesh_->transport_for(group, NodeId{2}, nullptr);
  EXPECT_EQ(transport_->heard(NodeId{2}), loop_.now());
  EXPECT_FALSE(transport_->heard(NodeId{3}).has_value());
}

TEST_F(PeerMeshTest, OnlyAHostOfVersion13HearsOfUnaccountedMemory) {
  for (const std::uint16_t version : {versions::v12, versions::v13}) {
    start({.name = "me"});
    connect_to_b();
    greet(b(), {.version = version, .role = Hello::Role::host, .name = "b"});
    static_cast<void>(mesh_->beat(node::Room{.total = 9, .left = 5, .unaccounted = 3, .lost = 1}));
    const node::Room heard = decode_beat(b().sent.back().body).value().room.value();
    EXPECT_EQ(heard.left, 5);
    EXPECT_EQ(heard.unaccounted + heard.lost, version == versions::v13 ? 4U : 0U);
  }
}

}  // namespace
}  // namespace zraft::net
