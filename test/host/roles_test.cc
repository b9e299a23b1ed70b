// SPDX-License-Identifier: Apache-2.0
//
// Decides by the roles of a client which requests it may send. Each row of the table is one request.
#include "zraft/roles/roles.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <sstream>

#include "test/host/host_world.h"
#include "zraft/kv/messages.h"
#include "zraft/kv/revisions.h"
#include "zraft/roles/access.h"

namespace zraft::host::test {
namespace {

using namespace roles;

KnownRoles known(const std::string& text) {
  const auto roles = parse_roles(text);
  EXPECT_TRUE(roles.has_value()) << roles.error().text;
  return {.state = KnownRoles::State::known, .roles = roles.value_or(Roles()), .hosts = {"n1", "n2"}};
}

net::Query query(const kv::Query& query) { return {.group = "kv", .data = kv::encode(query)}; }
net::Propose write(const kv::Command& command, const std::string& group = "kv") {
  return {.group = group, .data = kv::encode(command)};
}
net::Watch watch_on(node::Watchable watchable) {
  return {.group = "kv", .session = {}, .query = {}, .after = raft::Index{7}, .watchable = {std::move(watchable)}};
}

class Access : public ::testing::Test {
 protected:
  // Returns the names of the clients that may send the request.
  std::string allowed(const net::RequestBody& request) {
    std::string names;
    for (const std::string name : {"reader", "part", "writer", "admin", "stolen", "other"}) {
      const node::Principal client{.names = {name}};
      const Result<> allowed = check_access(rights_of(roles_, &client), &client, request);
      if (allowed) names += (names.empty() ? "" : " ") + name;
      EXPECT_EQ(allowed ? Code::denied : allowed.error().code, Code::denied);
    }
    return names;
  }

  KnownRoles roles_ = known(
      "reader read\n"
      "part read:kv/app/ write:kv/app/mine/ write:kv/log/\n"
      "writer write\n"
      "admin admin\n"
      "stolen none\n"
      "* read:other\n");
};

TEST_F(Access, DependsOnTheRequestAndItsKeys) {
  const std::string readers = "reader part writer admin";
  const std::string all_keys = "reader writer admin";
  const std::string writers = "part writer admin";
  const std::string writers_of_all = "writer admin";
  const kv::Transaction own = kv::Transaction().if_exists("app/x").put("app/mine/x", "1").remove("log/1");
  const std::vector<std::pair<net::RequestBody, std::string>> table = {
      {net::GetStatus{"kv"}, readers + " stolen other"},
      {query(kv::Get{"app/x"}), readers},
      {query(kv::Get{"ap"}), all_keys},
      {query(kv::Get{}), readers},  // does not exist; shows that the group is a key-value store
      {query(kv::Scan{"app/", "", 0}), readers},
      {query(kv::Scan{"app", "", 0}), all_keys},
      {query(kv::Scan{"", "app/", 1}), all_keys},
      {query(kv::Count{"app/mine/"}), readers},
      {query(kv::Count{""}), all_keys},
      {net::Query{.group = "kv", .data = "not of the store"}, all_keys},
      {net::Query{.group = "other", .data = "x"}, "reader writer admin other"},
      {net::Watch{.group = "kv", .session = {}, .query = kv::encode(kv::Query(kv::Get{"app/x"}))}, readers},
      {net::Watch{.group = "kv", .session = {}, .query = kv::encode(kv::Query(kv::Scan{"", "", 0}))}, all_keys},
      {watch_on({.key = "app/x"}), readers},
      {watch_on({.key = "", .is_prefix = true}), all_keys},
      {write(kv::Put{"app/mine/x", "1"}), writers},
      {write(kv::Put{"app/x", "1"}), writers_of_all},
      {write(kv::Delete{"log/1"}), writers},
      {write(kv::CompareAndPut{"app/x", "1", "2"}), writers_of_all},
      {write(kv::CompareAndDelete{"log/1", 5}), writers},
      {write(own), writers},
      {write(kv::Transaction(own).if_exists("secret")), writers_of_all},
      {write(kv::Transaction(own).put("app/x", "1")), writers_of_all},
      {write(kv::Put{"app/mine/x", "1"}, "other"), writers_of_all},
      {net::Propose{"kv", "not of the store"}, writers_of_all},
      {net::SessionWrite{.group = "kv", .session = {9},
                         .data = piece_of(kv::encode(kv::Command(kv::Put{"log/1", ""})))},
       writers},
      {net::SessionWrite{.group = "kv", .session = {9},
                         .data = piece_of(kv::encode(kv::Command(kv::Put{"x", ""})))},
       writers_of_all},
      {net::OpenSession{.group = "kv"}, writers},
      {net::KeepAlive{.group = "kv", .session = {9}}, writers},
      {net::CloseSession{.group = "kv", .session = {9}}, writers},
      {net::SaveSnapshot{"kv"}, all_keys},
      {net::Propose{"kv", encode(kv::RevisionCommand(kv::ChangeAccounts{kv::SetAuthentication{true}}))}, "admin"},
      {net::Propose{"kv", encode(kv::RevisionCommand(kv::RenewLeases{{7}}))}, writers_of_all},
      {net::Query{.group = "kv", .data = encode(kv::RevisionQuery(kv::ReadLeases{}))}, all_keys},
      {net::ChangeMembers{.group = "kv", .expected = {}, .wanted = {}}, "admin"},
      {net::TransferLeadership{.group = "kv", .target = {}}, "admin"},
      {net::CheckPeer{.group = "new", .peer = "n1@h:1", .backend = "memory"}, "admin"},
      {lone_peer("new"), "admin"},
      {undo_of(lone_peer("kv")), "admin"},
      {net::DestroyPeer{.group = "kv", .group_id = {77}, .self = {101}}, "admin"},
      {net::Query{.group = roles_group, .data = kv::encode(kv::Query(kv::Get{roles_key}))}, "reader writer admin"},
      {write(kv::Put{roles_key, "writer admin"}, roles_group), "admin"},
  };
  for (const auto& [request, names] : table) EXPECT_EQ(allowed(request), names) << describe(request);
}

TEST_F(Access, ARefusalGivesTheReasonAndTheRemedy) {
  const node::Principal client{.names = {"part"}};
  const Result<> denied = check_access(rights_of(roles_, &client), &client, write(kv::Put{"se\ncret", "1"}));
  EXPECT_EQ(denied.error().text,
            "part may not write \"se?cret\" in the group kv: it has only the roles read:kv/app/ write:kv/app/mine/ "
            "write:kv/log/; an admin can change them with `zraft role set`");
}

TEST_F(Access, SnapshotsContainAllKeys) {
  for (const auto& [name, may] : {std::pair("reader", true), {"part", false}, {"stolen", false}, {"admin", true}}) {
    const node::Principal client{.names = {name}};
    EXPECT_EQ(check_snapshot_access(rights_of(roles_, &client), &client).has_value(), may) << name;
  }
}

TEST_F(Access, IsNotLimitedWithoutRolesWithoutTlsAndForHosts) {
  const node::Principal client{.names = {"stolen"}};
  const node::Principal host{.names = {"stolen", "n1"}, .may_be_host = true};
  EXPECT_EQ(rights_of(roles_, &client).kind, Rights::Kind::by_rules);
  EXPECT_EQ(rights_of(roles_, &host).kind, Rights::Kind::everything);
  EXPECT_EQ(rights_of(roles_, nullptr).kind, Rights::Kind::everything);
  EXPECT_EQ(rights_of({}, &client).kind, Rights::Kind::everything);
  EXPECT_EQ(rights_of(known(""), &client).kind, Rights::Kind::everything);
  EXPECT_EQ(rights_of({.state = KnownRoles::State::unknown}, &client).kind, Rights::Kind::unknown);
}

TEST_F(Access, FollowsTheCommonNameWhichNeverNamesAHost) {
  for (const node::Principal& client : {node::Principal{.names = {}, .common_name = "reader"},
                                        {.names = {"localhost"}, .common_name = "reader"},
                                        {.names = {"reader"}, .common_name = "reader"},
                                        {.names = {"reader"}, .may_be_host = true, .common_name = "n1"}}) {
    EXPECT_EQ(text_of(rights_of(roles_, &client).rules), "read") << text_of(client);
  }
}

// A certificate without an extended key usage is valid for servers too.
TEST_F(Access, IsLimitedByGivenRolesAlsoIfTheCertificateIsValidForServers) {
  const node::Principal lost{.names = {"lost"}, .may_be_host = true};
  EXPECT_FALSE(is_admin(rights_of(known("lost none"), &lost)));
  EXPECT_FALSE(is_admin(rights_of(known("lost none"), &lost, true)));
  EXPECT_EQ(text_of(rights_of(known("* read"), &lost).rules), "read");
  const Rights of_node = rights_of(known("* read"), &lost, true);
  EXPECT_TRUE(check_snapshot_access(of_node, &lost)) << "a new node must fetch the roles";
  EXPECT_FALSE(check_access(of_node, &lost, query(kv::Get{"x"})));
  EXPECT_TRUE(is_admin(rights_of(known("a admin"), &lost))) << "no role was given";
  const KnownRoles unknown{.state = KnownRoles::State::unknown, .hosts = {"n1"}};
  const node::Principal host{.names = {"n1"}, .may_be_host = true};
  EXPECT_EQ(rights_of(unknown, &lost).kind, Rights::Kind::unknown);
  EXPECT_TRUE(is_admin(rights_of(unknown, &host)));
  EXPECT_TRUE(is_admin(rights_of(known("n1 none\n* none"), &host)));
}

TEST_F(Access, OfACertificateWithSeveralNamesCombinesTheirRoles) {
  const node::Principal client{.names = {"x", "reader", "part", "*"}};
  EXPECT_EQ(text_of(rights_of(roles_, &client).rules), "read read:kv/app/ write:kv/app/mine/ write:kv/log/");
}

TEST(Roles, TheManualHasTheTableOfRights) {
  constexpr std::array ports{"The port `listen`", "The admin port", "The etcd port, in gRPC and JSON"};
  constexpr std::array needs{"-", "read, for its keys", "write, for its keys", "write, for any part of the group",
                             "read, for the group", "write, for the group", "read, for all groups",
                             "admin, also [without a majority](security.md#how-a-node-knows-the-roles)", "admin"};
  constexpr std::array users{"-", "any", "with a permission for its keys", "root, or the user itself", "root",
                             "none is accepted"};
  const std::string path = ZRAFT_SOURCE_DIR "/docs/rights.md";
  std::ostringstream page;
  page << std::ifstream(path).rdbuf();
  std::string wanted = page.str().substr(0, page.str().find("\n### "));
  for (const Right* row = std::begin(rights_table); row != std::end(rights_table);) {
    const Right& first = *row;
    if (row == std::begin(rights_table) || row[-1].port != row->port) {
      wanted += std::string("\n### ") + ports.at(std::to_underlying(row->port));
      wanted += "\n\n| request | role | user |\n|---|---|---|\n";
    }
    const auto kind_of = [](const Right& one) { return std::tuple(one.port, one.need, one.user); };
    for (; row != std::end(rights_table) && kind_of(*row) == kind_of(first); ++row) {
      wanted += (row == &first ? "| `" : ", `") + std::string(row->name) + "`";
    }
    wanted += std::string(" | ") + needs.at(std::to_underlying(first.need)) + " | " +
              users.at(std::to_underlying(first.user)) + " |\n";
  }
  if (std::getenv("REWRITE") != nullptr) std::ofstream(path) << wanted;
  EXPECT_EQ(page.str(), wanted) << "run this test with REWRITE=1";
}

TEST(Roles, AreLostOnlyIfNoRuleCoversThem) {
  const node::Principal client{.names = {"a"}};
  const auto keeps = [&client](const std::string& before, const std::string& now) {
    return includes(rights_of(known("a " + now), &client), rights_of(known("a " + before), &client));
  };
  for (const auto& [less, more] : {std::pair("none", "read:kv/x"), {"read:kv/x", "read:kv"}, {"read:kv", "write:kv"},
                                   {"write:kv", "write"}, {"write", "admin"}}) {
    EXPECT_TRUE(keeps(less, more)) << less;
    EXPECT_FALSE(keeps(more, less)) << more;
  }
}

TEST(Roles, AreDecodedAsTheyWereEncoded) {
  const std::string text = "* none\na read:kv/a:b/c/ write:k:v admin\n";
  const auto roles = parse_roles(text);
  ASSERT_TRUE(roles.has_value());
  EXPECT_EQ(roles->at("a").front(), (Rule{.role = Role::read, .group = "kv", .prefix = "a:b/c/"}));
  EXPECT_EQ(text_of(*roles), text);
}

TEST(Roles, ThatAreInvalidAreExplained) {
  for (const auto& [word, why] : {std::pair("", "must not be empty"),
                                  {"read kv", "contain spaces"},
                                  {"owner", "use read, write, admin or none"},
                                  {"admin:kv", "applies to all groups"},
                                  {"read:", "group is missing"},
                                  {"read:/a", "group is missing"}}) {
    const auto rule = parse_rule(word);
    ASSERT_FALSE(rule.has_value()) << word;
    EXPECT_TRUE(has(rule.error().text, why)) << rule.error().text;
  }
}

TEST_F(Access, ToTheRolesNeedsValidRolesWithTheClientAsAnAdmin) {
  const node::Principal client{.names = {"a"}};
  const auto problem = [this, &client](const net::RequestBody& request) {
    const Result<> good = check_effect_on_roles(roles_, &client, request);
    return good ? "" : good.error().text;
  };
  const auto set = [](const std::string& text) {
    return write(kv::Transaction().if_absent(roles_key).put(roles_key, text), roles_group);
  };
  EXPECT_EQ(problem(set("a admin")), "");
  EXPECT_EQ(problem(set("* admin")), "");
  EXPECT_TRUE(has(problem(set("a write\nb admin")), "first run: zraft role set a admin"));
  EXPECT_TRUE(has(problem(set("a owner")), "invalid role"));
  EXPECT_TRUE(has(problem(set("")), "to turn off roles"));
  EXPECT_TRUE(has(problem(write(kv::Transaction().remove(roles_key), roles_group)), "change them with"));
  EXPECT_TRUE(has(problem(write(kv::Transaction().put("x", "a admin"), roles_group)), "change them with"));
  EXPECT_TRUE(has(problem(net::Propose{roles_group, "x"}), "change them with"));
  EXPECT_EQ(problem(write(kv::Transaction().remove(roles_key))), "");
  const node::Principal host{.names = {"n1"}, .may_be_host = true};
  EXPECT_TRUE(check_effect_on_roles(roles_, &host, set("b admin")).has_value());
}

TEST_F(Access, ANodeLeavesOnlyIfItsNameIsKnownToHaveRoles) {
  const raft::Membership without_n2 = raft::membership_of({{{101}, "n1@a:1"}});
  EXPECT_EQ(leaving_admin(roles_, without_n2), "n2");
  roles_.roles["n2"] = retired_node();
  EXPECT_EQ(leaving_admin(roles_, without_n2), std::nullopt);
  roles_.state = KnownRoles::State::unknown;
  EXPECT_EQ(leaving_admin(roles_, without_n2), "n2") << "the roles on its disk may be outdated";
}

TEST_F(Access, IsCheckedByAllHostsOfAGroup) {
  net::StartPeer start{.group = "kv", .backend = {}, .self = {101}, .peer = "n1@a:1", .membership = {}};
  start.membership = raft::membership_of({{{101}, "n1@a:1"}, {{102}, "n3@b:1"}});
  const Result<> refused = check_effect_on_roles(roles_, nullptr, start);
  ASSERT_FALSE(refused.has_value());
  EXPECT_TRUE(has(refused.error().text, "first run: zraft add _roles n3@b:1")) << refused.error().text;
  start.group = roles_group;
  EXPECT_TRUE(check_effect_on_roles(roles_, nullptr, start).has_value());
  start.group = "kv";
  start.self = {103};
  start.peer = "n2@c:1";
  EXPECT_TRUE(check_effect_on_roles(roles_, nullptr, start).has_value()) << "it replaces n3, which is lost";
  start.peer = "n4@c:1";
  EXPECT_FALSE(check_effect_on_roles(roles_, nullptr, start).has_value());
}

}  // namespace
}  // namespace zraft::host::test
