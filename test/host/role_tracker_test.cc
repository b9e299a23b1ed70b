// SPDX-License-Identifier: Apache-2.0
//
// A node keeps refusing a client without rights while its member of the group `_roles` is lost, removed or destroyed.
#include "test/host/caller.h"
#include "test/host/five_hosts.h"
#include "zraft/admin/change_plan.h"
#include "zraft/host/local/local_route.h"
#include "zraft/kv/messages.h"
#include "zraft/kv/revisions.h"
#include "zraft/net/wire_bulk.h"
#include "zraft/roles/roles.h"

namespace zraft::host::test {
namespace {

class GuardedHosts : public FiveHosts {
 protected:
  GuardedHosts() {
    for (HostWorld& host : hosts_) {
      host.fabric.set_principal(host.id, {.names = {host.options.name}, .may_be_host = true});
      host.names_nodes = true;
      host.restart();
    }
    create("kv");
  }

  void create(const std::string& group) {
    EXPECT_TRUE(at(0, [&](auto& loop, auto& client, Instant deadline, auto done) {
      client::create_group(loop, client, {group, wanted_.peers}, deadline, Random(++changes_), done);
    }));
    run_seconds(2);
  }
  void write(const std::string& group, const Bytes& command) {
    EXPECT_TRUE(std::ranges::any_of(
        hosts_, [&](HostWorld& host) { return host.told(net::Propose{group, command}).error.code == Code::ok; }));
    run_seconds(1);
  }
  void set_roles(const std::string& text) {
    write(roles::roles_group, kv::encode(kv::Command(kv::Transaction().put(roles::roles_key, text))));
  }
  void guard() {
    create(roles::roles_group);
    set_roles("ops admin\n");
  }
  // Returns a client that acts as a front end inside node `n`, and checks no rights itself.
  std::unique_ptr<client::AsyncClient> front_end(std::size_t n) {
    HostWorld& host = hosts_[n];
    const client::Settings settings{
        .hosts = {host.options.listen, "n1:1"},
        .group = "kv",
        .origin = net::Origin::node,
        .local_node = std::make_shared<LocalRoute>(host.host().port(), host.loop(), net::Origin::node)};
    return std::make_unique<client::AsyncClient>(host.loop(), host.network(), settings, Random(1),
                                                 client::AsyncClient::Place::inside_first_host);
  }
  static std::shared_ptr<net::Reply> send(client::AsyncClient& through, const std::string& name,
                                          net::RequestBody request) {
    auto reply = std::make_shared<net::Reply>(net::Reply{.error = {Code::stopped, "no answer yet"}});
    through.repeat({.body = std::move(request),
                    .deadline = Instant::never(),
                    .refresh = nullptr,
                    .done = [reply](client::Repeated told) { *reply = std::move(told.reply); },
                    .requesters = {std::make_shared<net::Requester>(node::Principal{.names = {name}}, "a port")}});
    return reply;
  }
  void create_with_version_13() {
    for (std::size_t n = 0; n < 3; ++n) hosts_[n].end();
    hosts_[0].options.version = versions::v13;
    for (std::size_t n = 0; n < 3; ++n) wipe(n);
    create("kv");
    ASSERT_EQ(status(1).version, versions::v13);
  }
  void expect_leases_within_prefixes();
  void expect_leases_through_a_node_without_a_member();
  void remove_roles(std::size_t n) {
    EXPECT_TRUE(at(0, [&](auto& loop, auto& client, Instant deadline, auto done) {
      client::change_members(loop, client, {.group = roles::roles_group, .gone = {peer(n)}}, deadline, Random(1),
                             nullptr, done);
    }));
    run_seconds(5);
  }
  Result<> destroy_roles(const std::optional<std::string>& only) {
    return at(0, [&](auto& loop, auto& client, Instant deadline, auto done) {
      client::destroy(loop, client, {roles::roles_group, only}, deadline,
                      [done](const auto& gone) { done(gone ? Result<>() : fail(gone)); });
    });
  }
  void restart_alone(std::size_t n) {
    for (HostWorld& host : hosts_) host.end();
    hosts_[n].must_start();
    run_seconds(3);
  }

  static net::Query stale_get() { return {"kv", net::Consistency::stale, kv::encode(kv::Query(kv::Get{"x"}))}; }
  Code at_front_end(std::size_t n, const std::string& name) {
    const Result<> may = hosts_[n].admit({.names = {name}}, stale_get());
    return may ? Code::ok : may.error().code;
  }
  Code over_link(std::size_t n, const std::string& name, net::RequestBody request) {
    const sim::HostId machine = hosts_[n].world.add_host("c" + std::to_string(++changes_));
    hosts_[n].fabric.set_principal(machine, {.common_name = name});
    Caller caller(hosts_[n], machine, hosts_[n].options.listen);
    caller.greet();
    caller.request(1, std::move(request));
    run_seconds(2);
    return caller.reply_to(1).error.code;
  }
  net::PeerStatus member_of_roles(std::size_t n) {
    return std::get<net::Status>(hosts_[n].told(net::GetStatus{roles::roles_group}).body).peers.at(0);
  }
  bool is_loading_roles(std::size_t n) {
    bool is_loading = false;
    hosts_[n].host().serve({.body = net::GetStatus{roles::roles_group}}, roles::Caller::this_node(),
                           [&is_loading](const net::Reply& reply) {
                             const auto* status = std::get_if<net::Status>(&reply.body);
                             is_loading = status != nullptr && !status->peers.empty() &&
                                          status->peers[0].is(net::MemberRole::loading);
                           });
    return is_loading;
  }
  bool has_roles(std::size_t n) { return hosts_[n].told(net::GetStatus{roles::roles_group}).error.code == Code::ok; }
};

// The request for the last member can arrive while the others elect their first leader.
TEST_F(GuardedHosts, AClientCreatesTheRolesHoweverLateItsRequestsArrive) {
  hosts_[4].fabric.set_principal(hosts_[4].id, {.names = {"ops"}});
  for (std::uint64_t round = 0; round < 100; ++round) {
    hosts_[0].fabric.set_settings({.delay_mean = Duration::milliseconds(5), .tail_ppm = 100'000});
    const Result<> created = at(4, [&](auto& loop, auto& client, Instant deadline, auto done) {
      client::create_group(loop, client, {roles::roles_group, wanted_.peers}, deadline, Random(round), done);
    });
    ASSERT_TRUE(created) << round << ": " << created.error().text;
    for (std::size_t n = 0; n < 3; ++n) EXPECT_TRUE(has_roles(n));
    for (std::size_t n = 0; n < 3; ++n) hosts_[n].end();
    for (std::size_t n = 0; n < 3; ++n) wipe(n);
  }
}

TEST_F(GuardedHosts, ANodeThatHasSeenTheFirstMemberLoadStillLetsAClientCreateTheRoles) {
  const raft::Membership members = raft::membership_of({{{1}, peer(0)}, {{2}, peer(1)}, {{3}, peer(2)}});
  const auto start_of = [&](std::size_t n) {
    return net::StartPeer{roles::roles_group, {9}, "memory", {n + 1}, peer(n), members, versions::newest};
  };
  hosts_[0].host().serve({.body = start_of(0)}, roles::Caller::this_node(), [](const net::Reply& /*reply*/) {});
  for (int step = 0; step < 10'000 && !is_loading_roles(0); ++step) hosts_[0].run(Duration::microseconds(1));
  hosts_[0].worker_gate().close();
  for (const std::size_t n : {1U, 2U}) hosts_[n].restart();  // at their start, they check the other nodes for roles
  run_seconds(1);
  ASSERT_TRUE(is_loading_roles(0));
  EXPECT_EQ(at_front_end(1, "ops"), Code::loading) << "the member may have roles";
  hosts_[0].worker_gate().open();
  run_seconds(1);
  EXPECT_EQ(over_link(1, "ops", start_of(1)), Code::ok);
}

TEST_F(GuardedHosts, ANodeThatHasLostItsDiskFetchesTheRolesByItself) {
  guard();
  ++hosts_[2].options.seed;  // the others must notice that this is another process
  wipe(2);
  run_seconds(5);
  EXPECT_TRUE(has_roles(2));
  EXPECT_EQ(at_front_end(2, "lost"), Code::denied);
  EXPECT_EQ(at_front_end(2, "ops"), Code::ok);
}

TEST_F(GuardedHosts, ANewNodeGetsTheRolesWithItsFirstMember) {
  guard();
  ASSERT_TRUE(change({.voters = {peer(3)}}));
  EXPECT_TRUE(has_roles(3));
  EXPECT_EQ(at_front_end(3, "lost"), Code::denied);
}

TEST_F(GuardedHosts, AnEmptyNodeAsksBeforeItStartsAMemberForAClient) {
  guard();
  net::StartPeer start{"kv", status(1).group_id, "memory", {99}, peer(0), raft::membership_of({{{98}, peer(1)}})};
  ASSERT_TRUE(change({.gone = {peer(0)}}));
  remove_roles(0);
  wipe(0);
  EXPECT_EQ(over_link(0, "lost", start), Code::denied);
  EXPECT_EQ(over_link(0, "ops", start), Code::ok);
}

TEST_F(GuardedHosts, ARequestThatHasWaitedIsDecidedByTheRolesOfThen) {
  guard();
  set_roles("ops admin\nalice write\n");
  for (const std::size_t n : {0U, 1U}) hosts_[n].end();
  const auto through = front_end(2);
  const auto read = send(*through, "alice", net::Query{.group = "kv", .data = stale_get().data});
  run_seconds(2);
  hosts_[2].host().port()->facts().guard->set_roles(
      {.state = roles::KnownRoles::State::known, .roles = *roles::parse_roles("ops admin\n")});
  run_seconds(2);
  EXPECT_EQ(read->error.code, Code::denied) << read->error.text;
}

TEST_F(GuardedHosts, ANodeThatIsToJoinKnowsNoRolesUntilAMajorityHasAnswered) {
  guard();
  for (const std::size_t n : {0U, 1U}) hosts_[n].end();
  hosts_[2].options.initial_nodes = {"n1:1", "n2:1"};
  wipe(2);
  const auto through = front_end(2);
  const auto of_stranger = send(*through, "lost", net::Query{.group = "kv", .data = stale_get().data});
  const auto of_admin = send(*through, "ops", net::Query{.group = "kv", .data = stale_get().data});
  run_seconds(5);
  EXPECT_EQ(at_front_end(2, "lost"), Code::loading);
  EXPECT_EQ(over_link(2, "lost", lone_peer("other", 5)), Code::loading);
  for (const std::size_t n : {0U, 1U}) hosts_[n].must_start();
  run_seconds(10);
  EXPECT_EQ(of_stranger->error.code, Code::denied) << of_stranger->error.text;
  EXPECT_EQ(of_admin->error.code, Code::ok) << of_admin->error.text;
}

TEST(Guard, LetsARequestWaitWhileItsNodeFormsButDoesNotAllowIt) {
  roles::Guard guard({});
  const net::Requesters clients{std::make_shared<net::Requester>(node::Principal{.names = {"alice"}}, "a port")};
  net::RequestBody request = net::Query{.group = "kv"};
  EXPECT_FALSE(guard.refuse_early(clients, request, {}));
  guard.set_roles({.state = roles::KnownRoles::State::unknown, .is_forming = true});
  EXPECT_TRUE(guard.refuse_early(clients, request, {}));
  EXPECT_FALSE(guard.admit({nullptr, clients}, request, {}));
}

TEST_F(GuardedHosts, ANodeThatIsToJoinIsOpenIfAMajorityHasNoRoles) {
  hosts_[0].end();
  hosts_[2].options.initial_nodes = {"n1:1", "n2:1"};
  wipe(2);
  run_seconds(3);
  EXPECT_EQ(at_front_end(2, "anybody"), Code::ok);
}

TEST_F(GuardedHosts, AnEmptyNodeJoinsNoGroupWhoseVotersItCannotAsk) {
  guard();
  const net::StartPeer start{"kv", status(1).group_id, "memory", {99}, peer(3), status(1).membership};
  for (const std::size_t n : {0U, 1U, 2U}) hosts_[n].end();
  const net::Reply refused = hosts_[3].told(start);
  EXPECT_TRUE(refused.error.text.contains("whether there are roles")) << refused.error.text;
}

void GuardedHosts::expect_leases_within_prefixes() {
  guard();
  set_roles("ops admin\nalice write:kv/alice/\nreader read\n");
  const auto put = [](const Bytes& key, std::int64_t lease) {
    return kv::RevisionCommand(kv::Txn{.then = {{kv::PutOperation{.key = key, .lease = lease}}}});
  };
  for (const kv::RevisionCommand& command :
       {kv::RevisionCommand(kv::GrantLease{7, 1'000}), kv::RevisionCommand(kv::GrantLease{8, 1'000}), put("alice/1", 7),
        put("alice/2", 8), put("bob/1", 8)}) {
    write("kv", encode(command));
  }
  for (std::size_t n = 0; n < 3; ++n) {
    const auto through = front_end(n);
    const auto is_denied = [&](const std::string& name, net::RequestBody request) {
      const bool is_write = std::holds_alternative<net::Propose>(request);
      const auto reply = send(*through, name, std::move(request));
      run_seconds(1);
      EXPECT_TRUE(reply->error.code == Code::ok || reply->error.code == Code::denied) << reply->error.text;
      if (reply->error.code != Code::ok) return true;
      const Bytes& data = std::get<net::Data>(reply->body).data;
      return is_write ? std::holds_alternative<kv::Denied>(kv::decode_revision_outcome(data).value())
                      : std::holds_alternative<kv::Denied>(kv::decode_revision_answer(data).value());
    };
    const auto query = [](const kv::RevisionQuery& asked) { return net::Query{.group = "kv", .data = encode(asked)}; };
    for (const std::int64_t lease : {7, 8}) {
      EXPECT_EQ(is_denied("alice", net::Propose{"kv", encode(put("alice/3", lease))}), lease == 8);
      EXPECT_EQ(is_denied("alice", query(kv::RenewLeases{{lease}})), lease == 8);
      EXPECT_EQ(is_denied("alice", query(kv::ReadLease{.lease = lease, .wants_keys = true})), lease == 8);
      EXPECT_TRUE(is_denied("reader", query(kv::RenewLeases{{lease}})));
    }
    EXPECT_TRUE(is_denied("alice", net::Propose{"kv", encode(kv::RevisionCommand(kv::RevokeLease{8}))}));
    EXPECT_TRUE(std::ranges::any_of(hosts_[n].said, [](const std::string& line) {
      return line.contains("audit: refused") && line.contains("all keys of the lease");
    }));
  }
}

TEST_F(GuardedHosts, TheStoreDecidesAboutTheLeasesOfAClientWithPrefixes) { expect_leases_within_prefixes(); }

void GuardedHosts::expect_leases_through_a_node_without_a_member() {
  guard();
  set_roles("ops admin\nalice write:kv/alice/\n");
  const auto put = [](const Bytes& key, std::int64_t lease) {
    return encode(kv::RevisionCommand(kv::Txn{.then = {{kv::PutOperation{.key = key, .lease = lease}}}}));
  };
  for (const std::int64_t lease : {7, 8}) write("kv", encode(kv::RevisionCommand(kv::GrantLease{lease, 1'000})));
  write("kv", put("bob/1", 8));
  ASSERT_TRUE(change({.gone = {peer(2)}}));
  const auto through = front_end(2);
  for (const std::int64_t lease : {7, 8}) {
    const auto reply = send(*through, "alice", net::Propose{"kv", put("alice/1", lease)});
    run_seconds(5);
    if (lease == 8 && reply->error.code == Code::denied) continue;
    ASSERT_EQ(reply->error.code, Code::ok) << reply->error.text;
    const auto outcome = kv::decode_revision_outcome(std::get<net::Data>(reply->body).data);
    EXPECT_EQ(std::holds_alternative<kv::Denied>(outcome.value()), lease == 8);
  }
}

TEST_F(GuardedHosts, SuchAClientUsesItsLeasesThroughANodeWithoutAMember) {
  expect_leases_through_a_node_without_a_member();
}

TEST_F(GuardedHosts, BeforeVersion14TheOwnMemberDecidesAboutSuchLeases) {
  create_with_version_13();
  expect_leases_within_prefixes();
}

TEST_F(GuardedHosts, TwoSignaturesHideNoChangeOfUsers) {
  create_with_version_13();
  guard();
  set_roles("ops admin\nalice write:kv\n");
  const Bytes change = encode(kv::RevisionCommand(kv::ChangeAccounts{kv::AddUser{"root", "r"}}));
  const Bytes twice = kv::signed_by({.lease_keys = {{.start = "a"}}}, kv::signed_by({}, change));
  for (std::size_t n = 0; n < 3; ++n) EXPECT_EQ(over_link(n, "alice", net::Propose{"kv", twice}), Code::denied);
}

TEST_F(GuardedHosts, BeforeVersion14TheLeaderDecidesForANodeWithoutAMember) {
  create_with_version_13();
  for (std::size_t n = 0; n < 3; ++n) {
    hosts_[n].options.version = versions::newest;
    hosts_[n].restart();
  }
  run_seconds(3);
  expect_leases_through_a_node_without_a_member();
  EXPECT_EQ(status(1).version, versions::v13);
}

TEST_F(GuardedHosts, TheRolesSurviveAsManyFailuresAsTheGroupsThatGrow) {
  guard();
  for (const std::size_t n : {3U, 4U}) {
    ASSERT_TRUE(change({.voters = {peer(n)}}));
    run_seconds(3);
    EXPECT_EQ(member_of_roles(0).membership.voters.size(), n == 3 ? 3U : 5U);
  }
}

TEST_F(GuardedHosts, AnAdminAddsANodeThroughAFrontEnd) {
  guard();
  const auto through = front_end(0);
  Result<> added = fail(Code::stopped, "no answer yet");
  client::change_members(hosts_[0].loop(), *through, {.group = "kv", .voters = {peer(3)}},
                         hosts_[0].loop().now() + Duration::seconds(20), Random(1), nullptr,
                         [&added](const Result<>& changed) { added = changed; },
                         {std::make_shared<net::Requester>(node::Principal{.names = {"ops"}}, "a port")});
  run_seconds(20);
  EXPECT_TRUE(added) << added.error().text;
}

TEST_F(GuardedHosts, ANodeThatLeavesLosesItsRightsAndCanJoinAgain) {
  guard();
  remove_roles(2);
  const Result<> may = hosts_[0].admit({.names = {"n3"}, .may_be_host = true}, stale_get());
  EXPECT_TRUE(!may && may.error().code == Code::denied);
  hosts_[4].fabric.set_principal(hosts_[4].id, {.names = {"ops"}});
  const Result<> added = at(4, [&](auto& loop, auto& client, Instant deadline, auto done) {
    client.learn_host("n1:1");
    client::change_members(
        loop, client, {.group = roles::roles_group, .voters = {peer(2)}, .gone = {peer(2)}, .is_only_if_needed = true},
        deadline, Random(1), nullptr, done);
  });
  EXPECT_TRUE(added) << added.error().text;
}

TEST_F(GuardedHosts, OnlyRootMayAskANodeToFormAGroupThatHasUsers) {
  for (const auto& what :
       {kv::ChangeAccounts{kv::AddUser{"root", "r"}}, kv::ChangeAccounts{kv::GrantRole{"root", "root"}},
        kv::ChangeAccounts{kv::SetAuthentication{true}}}) {
    write("kv", encode(kv::RevisionCommand(what)));
  }
  const net::EnsureGroup ensure{.group = "kv", .backend = "memory", .peer = peer(0), .first = status(0).membership};
  EXPECT_EQ(over_link(0, "alice", ensure), Code::denied);
  EXPECT_EQ(over_link(0, "root", ensure), Code::ok);
}

TEST_F(GuardedHosts, ANodeThatHasLeftServesNobodyAndIsRefused) {
  guard();
  remove_roles(2);
  EXPECT_EQ(at_front_end(2, "ops"), Code::loading);
  EXPECT_TRUE(status(2).problem.contains("refuses clients"));
  ASSERT_TRUE(destroy_roles(peer(2)));
  run_seconds(2);
  EXPECT_EQ(at_front_end(2, "lost"), Code::loading);
  {
    client::AsyncClient front_end(hosts_[2].loop(), hosts_[2].network(),
                                  {.hosts = {"n1:1"}, .origin = net::Origin::node}, Random(1));
    Code told = Code::ok;
    front_end.ask("n1:1", stale_get(), hosts_[2].loop().now() + Duration::seconds(1),
                  [&told](const net::Reply& reply) { told = reply.error.code; });
    run_seconds(2);
    EXPECT_EQ(told, Code::denied);
  }
  restart_alone(2);
  EXPECT_EQ(at_front_end(2, "lost"), Code::loading);
}

TEST_F(GuardedHosts, TheRolesEndOnlyIfTheyAreDestroyed) {
  guard();
  ASSERT_TRUE(destroy_roles(peer(2)));
  wipe(0);
  wipe(1);
  run_seconds(5);
  EXPECT_EQ(at_front_end(2, "lost"), Code::loading) << "their disks are lost";
}

TEST_F(GuardedHosts, ANodeWithoutAnyRolesOnItsDiskGivesNoSnapshotToAnUnknownNode) {
  guard();
  ASSERT_TRUE(destroy_roles(peer(2)));
  restart_alone(2);
  const sim::HostId machine = hosts_[2].world.add_host("retired");
  hosts_[2].fabric.set_principal(machine, {.names = {"a test"}, .may_be_host = true});
  Caller retired(hosts_[2], machine, hosts_[2].options.listen);
  retired.greet(net::Hello::Role::host, "retired:1");
  retired.send(node::FrameKind::bulk, net::encode(net::FetchSnapshot{status(2).group_id, status(2).self}));
  retired.run();
  const Error told = std::get<net::SnapshotOffered>(net::decode_bulk(retired.bulk.at(0)).value()).error;
  EXPECT_TRUE(told.text.contains("the roles are not known yet")) << told.text;
}

TEST_F(GuardedHosts, DestroyedRolesStayOffAlthoughANodeHasMissedIt) {
  guard();
  hosts_[2].end();
  EXPECT_FALSE(destroy_roles({}));
  hosts_[2].must_start();
  run_seconds(5);
  EXPECT_EQ(at_front_end(0, "lost"), Code::ok);
  restart_alone(1);
  EXPECT_EQ(at_front_end(1, "lost"), Code::ok);
}

TEST_F(GuardedHosts, RolesThatAnOlderReleaseHasDestroyedStayOff) {
  guard();
  const Bytes noted = hosts_[0].content("zraft.guarded");
  for (std::size_t n = 0; n < 3; ++n) {
    const net::PeerStatus own = member_of_roles(n);
    const net::DestroyPeer body{.group = own.group, .group_id = own.group_id, .self = own.self, .is_remembered = false};
    ASSERT_EQ(hosts_[n].told(body).error.code, Code::ok);
    hosts_[n].end();
  }
  hosts_[0].overwrite("zraft.guarded", noted);
  restart_alone(0);
  EXPECT_EQ(at_front_end(0, "lost"), Code::loading) << "the others may still have the group";
  hosts_[1].must_start();
  hosts_[2].must_start();
  run_seconds(5);
  EXPECT_EQ(at_front_end(0, "lost"), Code::ok);
}

TEST_F(GuardedHosts, WithoutAMajorityAnAdminMayRepairButNotRead) {
  guard();
  const net::DestroyPeer destruction{"kv", status(0).group_id, status(0).self};
  restart_alone(0);
  EXPECT_EQ(over_link(0, "ops", stale_get()), Code::loading);
  EXPECT_EQ(over_link(0, "lost", destruction), Code::loading);
  EXPECT_EQ(over_link(0, "ops", destruction), Code::ok);
}

TEST_F(GuardedHosts, ADestructionThatMissesTheMajorityOpensNoNodeForLong) {
  guard();
  const auto end_at = [this](std::size_t n) {
    const net::PeerStatus own = member_of_roles(n);
    const net::DestroyPeer body{.group = own.group, .group_id = own.group_id, .self = own.self, .ends_group = true};
    EXPECT_EQ(over_link(n, "ops", body), Code::ok);
    run_seconds(3);
  };
  end_at(2);
  EXPECT_EQ(at_front_end(2, "lost"), Code::denied);
  restart_alone(0);
  end_at(0);
  EXPECT_EQ(at_front_end(0, "lost"), Code::loading) << "the others may know that this client is no admin any more";
}

TEST_F(GuardedHosts, ANodeWithRolesOfItsOwnJoinsNoGroup) {
  guard();
  wanted_.peers = {peer(3)};
  create(roles::roles_group);
  const net::StartPeer start{"kv", status(0).group_id, "memory", {99}, peer(3), status(0).membership};
  EXPECT_TRUE(hosts_[3].told(start).error.text.contains("they may have other roles"));
}

TEST_F(GuardedHosts, RolesThatAnEmptyNodeGotAloneDoNotCountInItsCluster) {
  guard();
  hosts_[0].end();
  hosts_[1].end();
  wipe(2);
  const net::StartPeer own{roles::roles_group, {77}, "memory", {99}, peer(2), raft::membership_of({{{99}, peer(2)}})};
  ASSERT_EQ(over_link(2, "lost", own), Code::ok);
  const kv::Command rules = kv::Transaction().put(roles::roles_key, "lost admin\n");
  ASSERT_EQ(over_link(2, "lost", net::Propose{own.group, kv::encode(rules)}), Code::ok);
  hosts_[0].must_start();
  hosts_[1].must_start();
  run_seconds(5);
  EXPECT_EQ(at_front_end(2, "lost"), Code::loading);
  EXPECT_EQ(at_front_end(0, "ops"), Code::ok);
  const net::StartPeer start{"kv", status(0).group_id, "memory", {98}, peer(2), status(0).membership};
  EXPECT_EQ(hosts_[2].told(start).error.code, Code::busy);
  restart_alone(2);
  EXPECT_EQ(at_front_end(2, "lost"), Code::loading);
  hosts_[0].must_start();
  hosts_[1].must_start();
  const net::DestroyPeer destruction{
      .group = own.group, .group_id = own.group_id, .self = own.self, .ends_group = true};
  ASSERT_EQ(hosts_[2].told(destruction).error.code, Code::ok);
  EXPECT_NE(at_front_end(2, "lost"), Code::ok);
  run_seconds(5);
  EXPECT_EQ(at_front_end(2, "lost"), Code::denied);
}

TEST_F(GuardedHosts, ARemovedMemberKnowsWhoHadTheRoleRoot) {
  for (const std::string user : {"root", "an \"operator\""}) {
    write("kv", encode(kv::RevisionCommand(kv::ChangeAccounts{kv::AddUser{user, "r"}})));
    write("kv", encode(kv::RevisionCommand(kv::ChangeAccounts{kv::GrantRole{user, "root"}})));
  }
  write("kv", encode(kv::RevisionCommand(kv::ChangeAccounts{kv::SetAuthentication{true}})));
  const net::DestroyPeer destruction{"kv", status(2).group_id, status(2).self};
  net::ChangeMembers removal{.group = "kv", .expected = status(2).membership_index, .wanted = status(2).membership};
  client::erase_member(removal.wanted, destruction.self);
  for (std::size_t n = 0; n < 9 && hosts_[n % 3].told(removal).error.code != Code::ok; ++n) {
    hosts_[0].run(Duration::milliseconds(20));  // the first request only wakes the group
  }
  run_seconds(5);
  restart_alone(2);
  ASSERT_TRUE(status(2).is(net::MemberRole::removed));
  EXPECT_EQ(over_link(2, "guest", destruction), Code::denied);
  EXPECT_EQ(over_link(2, "an \"operator\"", destruction), Code::ok);
}

TEST_F(GuardedHosts, AMemberThatHasNotAppliedItsLogKeepsTheNotedRoots) {
  for (const kv::ChangeAccounts& change :
       {kv::ChangeAccounts{kv::AddUser{"root", "r"}}, {kv::GrantRole{"root", "root"}}, {kv::SetAuthentication{true}}}) {
    write("kv", encode(kv::RevisionCommand(change)));
  }
  restart_alone(0);
  EXPECT_TRUE(hosts_[0].content("zraft.guarded").contains("root"));
}

TEST_F(GuardedHosts, ARestartedMemberKnowsThatItsLogHasUsers) {
  for (const kv::ChangeAccounts& change :
       {kv::ChangeAccounts{kv::AddUser{"root", "r"}}, {kv::GrantRole{"root", "root"}}, {kv::SetAuthentication{true}}}) {
    write("kv", encode(kv::RevisionCommand(change)));
  }
  const net::DestroyPeer destruction{"kv", status(0).group_id, status(0).self};
  restart_alone(0);
  EXPECT_EQ(over_link(0, "guest", stale_get()), Code::loading);
  EXPECT_EQ(over_link(0, "guest", destruction), Code::loading);
  EXPECT_EQ(over_link(0, "root", destruction), Code::ok);
}

TEST_F(GuardedHosts, WithoutRolesAndUsersANodeServesAlone) {
  restart_alone(0);
  EXPECT_EQ(over_link(0, "guest", stale_get()), Code::ok);
}

}  // namespace
}  // namespace zraft::host::test
