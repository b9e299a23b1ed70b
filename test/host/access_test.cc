// SPDX-License-Identifier: Apache-2.0
//
// A host checks the roles of its clients when a request arrives, and uses new roles at once.
#include <gtest/gtest.h>

#include <algorithm>
#include <stdexcept>

#include "test/host/caller.h"
#include "zraft/base/versions.h"
#include "zraft/kv/messages.h"
#include "zraft/machines/memory_kv.h"
#include "zraft/net/wire_bulk.h"
#include "zraft/roles/roles.h"

namespace zraft::host::test {
namespace {

// A command is the name of an account.
class Accounts final : public node::StateMachine {
  node::Applied apply(const node::Command&) override { return {}; }
  Result<node::Queried> query(BytesView) const override { return {}; }
  KeyFinder key_finder() const noexcept override {
    return {.of_command = [](BytesView command) {
      if (command.ends_with("!")) throw std::invalid_argument("no account");
      return std::vector<KeyAccess>{{Bytes(command), true}};
    }};
  }
};

class AccessToHost : public ::testing::Test {
 protected:
  AccessToHost() {
    world_.backends["memory"] = [] { return std::make_unique<machines::MemoryKv>(); };
    world_.backends["accounts"] = [] { return std::make_unique<Accounts>(); };
    world_.must_start();
    create("kv", 77);
    world_.fabric.set_principal(world_.other, {.names = {"alice"}});
  }

  void create(const std::string& group, std::uint64_t id) {
    net::StartPeer start = lone_peer(group, id);
    start.backend = "memory";
    EXPECT_EQ(world_.told(start).error.code, Code::ok);
  }
  // Creates a group whose sessions have owners.
  void create_locks() {
    net::StartPeer start = lone_peer("locks", 79);
    start.version = versions::v4;
    ASSERT_EQ(world_.told(start).error.code, Code::ok);
  }
  void set_roles(const std::string& text) {
    const kv::Command command = kv::Transaction().put(roles::roles_key, text);
    EXPECT_EQ(world_.propose(roles::roles_group, kv::encode(command)).error.code, Code::ok);
    world_.run(Duration::milliseconds(20));
  }
  static net::Propose put(const Bytes& key) { return {"kv", kv::encode(kv::Command(kv::Put{key, "1"}))}; }
  static net::Query get(const Bytes& key) { return {.group = "kv", .data = kv::encode(kv::Query(kv::Get{key}))}; }
  [[nodiscard]] bool was_said(const std::string& part) const {
    return std::ranges::any_of(world_.said, [&](const std::string& line) { return has(line, part); });
  }

  HostWorld world_;
};

TEST_F(AccessToHost, FollowsTheRolesAtOnce) {
  Caller alice(world_);
  alice.greet();
  alice.run();
  alice.request(1, put("app/x"));
  EXPECT_EQ(alice.reply_to(1).error.code, Code::ok) << "there are no roles";
  create(roles::roles_group, 78);
  alice.request(2, put("app/x"));
  EXPECT_EQ(alice.reply_to(2).error.code, Code::ok) << "the group is empty";

  set_roles("ops admin\nalice read write:kv/app/\n");
  alice.request(3, put("app/x"));
  EXPECT_EQ(alice.reply_to(3).error.code, Code::ok);
  alice.request(4, put("x"));
  EXPECT_EQ(alice.reply_to(4).error.code, Code::denied);
  EXPECT_TRUE(was_said("audit: refused a request from")) << "audit log";
  set_roles("ops admin\nalice none\n");
  alice.request(5, get("app/x"));
  EXPECT_EQ(alice.reply_to(5).error.code, Code::denied);
  EXPECT_FALSE(alice.is_closed());

  net::DestroyPeer destroy{.group = roles::roles_group, .group_id = {78}, .self = {101}};
  alice.request(6, destroy);
  EXPECT_EQ(alice.reply_to(6).error.code, Code::denied);
  EXPECT_EQ(world_.told(destroy).error.code, Code::ok);
  alice.request(7, get("app/x"));
  EXPECT_EQ(alice.reply_to(7).error.code, Code::ok) << "there are no roles any more";
}

// The bytes of its commands may happen to be a put below the prefix, or a message of the store that has no key.
TEST_F(AccessToHost, ByAPrefixIsRefusedIfTheStateMachineNamesNoKeys) {
  create_locks();
  create(roles::roles_group, 78);
  set_roles("ops admin\nalice write:locks/app/\n");
  Caller alice(world_);
  alice.greet();
  const std::vector<net::RequestBody> requests = {
      net::Propose{"locks", put("app/x").data}, net::Propose{"locks", kv::encode(kv::Command(kv::Transaction()))},
      net::Query{.group = "locks", .data = get("app/x").data}, net::Query{.group = "locks", .data = get("").data},
      net::Watch{.group = "locks", .after = raft::Index{1}, .watchable = {{"app/x"}}}};
  for (std::uint64_t id = 1; id <= requests.size(); ++id) {
    alice.request(id, requests[id - 1]);
    EXPECT_EQ(alice.reply_to(id).error.code, Code::denied) << id;
  }
}

TEST_F(AccessToHost, ByAPrefixFollowsTheKeysThatTheStateMachineNames) {
  create(roles::roles_group, 78);
  set_roles("ops admin\nalice write:bank/alice/\n");
  Caller alice(world_);
  alice.greet();
  std::uint64_t id = 0;
  const auto code_of = [&](const Bytes& command) {
    alice.request(++id, net::Propose{"bank", command});
    return alice.reply_to(id).error.code;
  };
  EXPECT_EQ(code_of("alice/savings"), Code::not_found) << "another node may have the group";
  net::StartPeer start = lone_peer("bank", 80);
  start.backend = "accounts";
  ASSERT_EQ(world_.told(start).error.code, Code::ok);
  world_.run(Duration::seconds(1));
  EXPECT_EQ(code_of("alice/savings"), Code::ok);
  EXPECT_EQ(code_of("bob/savings"), Code::denied);
  EXPECT_TRUE(was_said("alice may not write \"bob/savings\" in the group bank"));
  EXPECT_EQ(code_of("alice/!"), Code::denied) << "an exception";
}

TEST_F(AccessToHost, FollowsTheRolesAtOnceWhereTheirGroupHasAFollower) {
  HostWorld second(world_, "n2");
  second.backends = world_.backends;
  second.must_start();
  const raft::Membership members = raft::membership_of({{{101}, "n1@n1:1"}, {{102}, "n2@n2:1"}});
  for (const raft::Member& one : members.members) {
    const net::StartPeer start{.group = roles::roles_group,
                               .group_id = {78},
                               .backend = "memory",
                               .self = one.id,
                               .peer = one.peer,
                               .membership = members};
    ASSERT_EQ((one.id == members.voters[0] ? world_ : second).told(start).error.code, Code::ok);
  }
  world_.run(Duration::seconds(2));
  // Several times, because a heartbeat may bring the commit by chance.
  for (const bool may_write : {false, true, false, true, false}) {
    const kv::Command command = kv::Put{roles::roles_key, may_write ? "ops admin\nalice write\n" : "ops admin\n"};
    const net::Propose change{roles::roles_group, kv::encode(command)};
    ASSERT_TRUE(world_.told(change).error.code == Code::ok || second.told(change).error.code == Code::ok);
    world_.run(Duration::milliseconds(5));
    for (HostWorld* one : {&world_, &second}) {
      EXPECT_EQ(one->admit({.names = {"alice"}}, put("x")).has_value(), may_write);
    }
  }
}

TEST_F(AccessToHost, TellsFrontEndsWhileTheyNeedNotAsk) {
  const auto is_open = [this] { return world_.host().port()->facts().guard->is_open(); };
  EXPECT_TRUE(is_open());
  create(roles::roles_group, 78);
  set_roles("ops admin\nalice none\n");
  EXPECT_FALSE(is_open());
  world_.restart();
  EXPECT_FALSE(is_open()) << "the roles are not read yet";
}

// A node that moved had a member at its former address.
TEST_F(AccessToHost, IsLimitedWhileOneMemberOfTheRolesIsHere) {
  const raft::Membership both = raft::membership_of({{{101}, "p1@n1:1"}, {{102}, "p2@n1:1"}});
  for (const raft::Member& one : both.members) {
    net::StartPeer start = lone_peer(roles::roles_group, 78);
    start.backend = "memory";
    start.self = one.id;
    start.peer = one.peer;
    start.membership = both;
    ASSERT_EQ(world_.told(start).error.code, Code::ok);
  }
  set_roles("ops admin\nalice none\n");
  Caller alice(world_);
  alice.greet();
  for (const std::uint64_t member : {102, 101}) {
    alice.request(member, get("x"));
    EXPECT_EQ(alice.reply_to(member).error.code, Code::denied);
    EXPECT_EQ(world_.told(net::DestroyPeer{roles::roles_group, {78}, {member}}).error.code, Code::ok);
  }
  alice.request(1, get("x"));
  EXPECT_EQ(alice.reply_to(1).error.code, Code::ok) << "the last member was destroyed";
}

// The audit log has only requests that the roles do not allow.
TEST_F(AccessToHost, IsRefusedBeforeTheRequestIsExamined) {
  create(roles::roles_group, 78);
  set_roles("ops admin\nalice write\n");
  Caller alice(world_);
  alice.greet();
  const kv::Command wanted = kv::Transaction().put(roles::roles_key, "ops none");
  alice.request(1, net::Propose{roles::roles_group, kv::encode(wanted)});
  EXPECT_EQ(alice.reply_to(1).error.code, Code::denied);
  EXPECT_TRUE(was_said("alice may not write \"roles\" in the group _roles"));
}

TEST_F(AccessToHost, ToSessionsIsForTheirOwnersAndAdmins) {
  create_locks();
  create(roles::roles_group, 78);
  set_roles("ops admin\nalice write\nbob write\n* write\n");
  const sim::HostId machine = world_.world.add_host("c2");
  world_.fabric.set_principal(machine, {.names = {"bob"}});
  Caller alice(world_);
  Caller bob(world_, machine);
  alice.greet();
  bob.greet();
  alice.request(1, net::OpenSession{.group = "locks", .nonce = {1, 2}, .session_timeout_ms = 60'000});
  const net::Reply opened = alice.reply_to(1);
  ASSERT_EQ(opened.error.code, Code::ok) << opened.error.text;
  const node::SessionId session = std::get<net::SessionOpened>(opened.body).session;

  const net::SessionWrite write{.group = "locks", .session = session, .sequence = 1, .data = piece_of("x")};
  bob.request(1, net::CloseSession{"locks", session});
  EXPECT_EQ(bob.reply_to(1).error.code, Code::denied);
  bob.request(2, write);
  EXPECT_EQ(bob.reply_to(2).error.code, Code::denied);
  bob.request(3, net::KeepAlive{.group = "locks", .session = session});
  EXPECT_EQ(bob.reply_to(3).error.code, Code::session_expired);
  bob.request(4, net::Watch{.group = "locks", .session = session, .after = raft::Index{1}, .watchable = {{"x"}}});
  EXPECT_EQ(bob.reply_to(4).error.code, Code::session_expired);
  const sim::HostId another = world_.world.add_host("c3");
  world_.fabric.set_principal(another, {});
  Caller nameless(world_, another);
  nameless.greet();
  nameless.request(1, net::CloseSession{"locks", session});
  EXPECT_EQ(nameless.reply_to(1).error.code, Code::denied) << "its certificate has no name";
  alice.request(2, write);
  EXPECT_EQ(alice.reply_to(2).error.code, Code::ok);

  set_roles("ops admin\nbob admin\n");
  bob.request(5, net::CloseSession{"locks", session});
  EXPECT_EQ(bob.reply_to(5).error.code, Code::ok);
}

// A host sends the requests of its HTTP clients with its own certificate.
TEST_F(AccessToHost, ToSessionsIsForTheClientThatAnotherHostNames) {
  create_locks();
  create(roles::roles_group, 78);
  set_roles("ops admin\nbob write\n");
  world_.fabric.set_principal(world_.other, {.names = {"n2"}, .may_be_host = true});
  Caller host(world_);
  host.greet();
  host.request(1, net::OpenSession{.group = "locks", .nonce = {1, 2}, .session_timeout_ms = 60'000, .client = "alice"});
  const net::Reply opened = host.reply_to(1);
  ASSERT_EQ(opened.error.code, Code::ok) << opened.error.text;
  const node::SessionId session = std::get<net::SessionOpened>(opened.body).session;
  host.request(2, net::CloseSession{"locks", session, "bob"});
  EXPECT_EQ(host.reply_to(2).error.code, Code::denied);

  const sim::HostId machine = world_.world.add_host("c2");
  world_.fabric.set_principal(machine, {.names = {"bob"}});
  Caller bob(world_, machine);
  bob.greet();
  bob.request(1, net::CloseSession{"locks", session, "alice"});
  EXPECT_EQ(bob.reply_to(1).error.code, Code::denied) << "a client cannot choose its name";
  host.request(3, net::CloseSession{"locks", session, "alice"});
  EXPECT_EQ(host.reply_to(3).error.code, Code::ok);
}

// During a rolling upgrade, older members could not read entries with owners.
TEST_F(AccessToHost, ToSessionsIsForAllClientsBeforeVersion4OfTheGroup) {
  create(roles::roles_group, 78);
  EXPECT_EQ(world_.propose("kv", put("x").data).error.code, Code::ok);
  set_roles("ops admin\nalice write\nbob write\n");
  Caller alice(world_);
  alice.greet();
  alice.request(1, net::OpenSession{.group = "kv", .nonce = {1, 2}, .session_timeout_ms = 60'000});
  const net::Reply opened = alice.reply_to(1);
  ASSERT_EQ(opened.error.code, Code::ok) << opened.error.text;
  const node::SessionId session = std::get<net::SessionOpened>(opened.body).session;
  const sim::HostId machine = world_.world.add_host("c2");
  world_.fabric.set_principal(machine, {.names = {"bob"}});
  Caller bob(world_, machine);
  bob.greet();
  bob.request(1, net::CloseSession{"kv", session});
  EXPECT_EQ(bob.reply_to(1).error.code, Code::ok);
}

TEST_F(AccessToHost, EndsWatchesThatWereAllowedBefore) {
  create(roles::roles_group, 78);
  set_roles("* admin\n");
  EXPECT_EQ(world_.propose("kv", put("x").data).error.code, Code::ok);
  Caller alice(world_);
  alice.greet();
  alice.request(1, net::Watch{.group = "kv", .session = {}, .is_persistent = true, .query = get("x").data});
  EXPECT_EQ(alice.reply_to(1).error.code, Code::ok);
  set_roles("* admin\nbob read\n");
  EXPECT_FALSE(alice.is_closed()) << "the roles of others do not matter";
  set_roles("* admin\nalice read:kv/app/\n");
  EXPECT_TRUE(alice.is_closed());
  EXPECT_TRUE(was_said("the roles of its client have changed"));
}

TEST_F(AccessToHost, SnapshotsNeedTheRoleForAllGroups) {
  create(roles::roles_group, 78);
  set_roles("ops admin\nalice write:kv\n");
  Caller alice(world_);
  alice.greet();
  alice.send(node::FrameKind::bulk,
             net::encode(net::FetchSnapshot{.group = {77}, .from = {101}, .to = {}, .partial = {}}));
  alice.run();
  ASSERT_EQ(alice.bulk.size(), 1U);
  const auto answer = net::decode_bulk(alice.bulk.front());
  ASSERT_TRUE(answer && std::holds_alternative<net::SnapshotOffered>(*answer));
  EXPECT_EQ(std::get<net::SnapshotOffered>(*answer).error.code, Code::denied);
}

// After a restart, the host may not know the newest roles until its member has a leader again.
// Requests over HTTP and over the etcd port have the certificate of the node, so they are checked before.
TEST_F(AccessToHost, AnAdminCannotLockItselfOutByAnotherProtocol) {
  create(roles::roles_group, 78);
  set_roles("alice admin\n");
  const kv::Command without_alice = kv::Transaction().put(roles::roles_key, "bob admin\n");
  const auto refused = world_.admit({.names = {"alice"}}, net::Propose{roles::roles_group, kv::encode(without_alice)});
  ASSERT_FALSE(refused.has_value());
  EXPECT_TRUE(has(refused.error().text, "this client would not be an admin any more")) << refused.error().text;
}

// The node of a lost member was removed from the group of the roles first.
TEST_F(AccessToHost, LetsAGroupKeepMembersWhoseNodesDoNotKnowTheRoles) {
  const raft::Member here{{101}, "p1@n1:1"};
  const raft::Member lost{{102}, "p2@n2:1"};
  Caller alice(world_);
  alice.greet();
  std::uint64_t last = 0;
  const auto change = [&](std::vector<raft::Member> members, std::vector<raft::NodeId> voters) {
    const net::Reply status = world_.told(net::GetStatus{"kv"});
    net::ChangeMembers wanted{.group = "kv", .expected = {}, .wanted = raft::membership_of(std::move(members))};
    wanted.expected = std::get<net::Status>(status.body).peers.front().membership_index;
    wanted.wanted.voters = std::move(voters);
    alice.request(++last, std::move(wanted));
    return alice.reply_to(last).error;
  };
  EXPECT_EQ(world_.propose("kv", kv::encode(kv::Command(kv::Put{"x", "1"}))).error.code, Code::ok);
  EXPECT_EQ(change({here, lost}, {here.id}).text, "");
  create(roles::roles_group, 78);
  set_roles("alice admin\n");
  EXPECT_TRUE(has(change({here, lost, {{103}, "p3@n3:1"}}, {here.id}).text, "first run: zraft add _roles p3@n3:1"));
  EXPECT_EQ(change({here, {lost.id, "p2@n2:2"}}, {here.id}).text, "");
}

TEST_F(AccessToHost, ClientsOfEtcdGetAnAddressThatIsInTheCertificate) {
  const auto told = [this](const std::string& listens, const std::string& certified) {
    world_.host().set_ports({.etcd_address = listens,
                             .problem = "",
                             .is_in_certificate = [certified](const std::string& host) { return host == certified; }});
    return std::get<net::Status>(world_.told(net::GetStatus{"kv"}).body).peers.front().etcd_address;
  };
  EXPECT_EQ(told("192.0.2.1:2379", "192.0.2.1"), "192.0.2.1:2379");
  EXPECT_EQ(told("192.0.2.1:2379", "other"), "n1:2379");
  EXPECT_EQ(told("0.0.0.0:2379", "n1"), "0.0.0.0:2379") << "the host of the member";
}

TEST_F(AccessToHost, IsRefusedUntilTheRolesAreKnown) {
  create(roles::roles_group, 78);
  set_roles("ops admin\n");
  world_.end();
  ASSERT_TRUE(world_.begin().has_value());
  EXPECT_FALSE(world_.admit({.names = {"lost"}, .may_be_host = true}, put("x")))
      << "also with a certificate that is valid for servers";
  Caller alice(world_);
  alice.greet();
  alice.request(1, get("x"));
  const Error early = alice.reply_to(1).error;
  EXPECT_EQ(early.code, Code::loading);
  EXPECT_TRUE(has(early.text, "the roles are not known yet")) << early.text;
  world_.run(Duration::seconds(2));
  alice.request(2, get("x"));
  EXPECT_EQ(alice.reply_to(2).error.code, Code::denied);
}

}  // namespace
}  // namespace zraft::host::test
