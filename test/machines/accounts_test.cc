// SPDX-License-Identifier: Apache-2.0
//
// A store with authentication checks each command and query.
#include <gtest/gtest.h>

#include "test/machines/member.h"
#include "zraft/machines/store/token_table.h"
#include "zraft/node/large_state.h"

namespace zraft::machines::test {
namespace {

const Caller a_node{.kind = Caller::Kind::node};
const Caller alice{.kind = Caller::Kind::user, .name = "alice"};
const Caller with_token{.kind = Caller::Kind::token, .name = Bytes(TokenTable::digest_bytes, 't')};

// Alice may read and write below `app/`, and only write `inbox`.
class Guarded : public testing::Test {
 protected:
  Guarded() {
    member_.apply(GrantLease{.lease = 7, .seconds = 100});
    member_.apply(GrantLease{.lease = 8, .seconds = 100});
    for (const char* key : {"app/1", "app/2"}) member_.run(put(key, "v", 7));
    for (const char* key : {"app/3", "secret"}) member_.run(put(key, "v", 8));
    change(AddUser{"root", "r"});
    change(GrantRole{"root", "root"});
    change(AddUser{"alice", "a"});
    change(AddRole{"app"});
    change(GrantRole{"alice", "app"});
    change(GrantPermission{"app", {Permission::Type::read_write, KeyRange::of_prefix("app/")}});
    change(GrantPermission{"app", {Permission::Type::write, {.key = "inbox"}}});
    change(SetAuthentication{true});
  }

  static std::optional<Denial> denial_in(const auto& result) {
    const auto* denied = std::get_if<Denied>(&result);
    return denied == nullptr ? std::nullopt : std::optional(denied->why);
  }
  std::optional<Denial> write(const Caller& caller, const RevisionCommand& command) {
    return denial_in(decode_revision_outcome(member_.apply(signed_by(caller, encode(command)))).value());
  }
  std::optional<Denial> read(const Caller& caller, const RevisionQuery& query) {
    return denial_in(decode_revision_answer(member_.machine.query(signed_by(caller, encode(query)))->result).value());
  }
  void change(const auto& what) { EXPECT_EQ(write(a_node, ChangeAccounts{what}), std::nullopt); }
  void log_in() { EXPECT_EQ(write(a_node, LogIn{"alice", "a", with_token.name, Duration::seconds(1)}), std::nullopt); }
  static Txn get(Bytes key) { return {.then = {{RangeOperation{.keys = {.key = std::move(key)}}}}}; }

  Member member_{Revisions::counted, {.steps_on_loop_max = 1}};
};

TEST_F(Guarded, AUserGetsHerKeysAndNoOthers) {
  EXPECT_EQ(write(alice, put("app/4", "v")), std::nullopt);
  EXPECT_EQ(write(alice, put("inbox", "v")), std::nullopt);
  EXPECT_EQ(read(alice, get("inbox")), Denial::no_permission);
  EXPECT_EQ(write(alice, Txn{.then = {{PutOperation{.key = "inbox", .wants_previous = true}}}}), Denial::no_permission);
  EXPECT_EQ(write(alice, Txn{.otherwise = {{put("secret", "in a branch that does not run")}}}), Denial::no_permission);
  EXPECT_EQ(write(alice, erase(all)), Denial::no_permission);
  EXPECT_EQ(read(alice, ReadChanges{.keys = all}), Denial::no_permission);
  EXPECT_EQ(write(alice, Compact{2}), Denial::no_permission);
  EXPECT_EQ(write({}, put("app/4", "v")), Denial::no_user);
  EXPECT_EQ(member_.machine.size(), 6U);
}

TEST_F(Guarded, ALeaseStaysWithinThePrefixesOfItsCallerAlsoWithoutUsers) {
  const Caller writer{.kind = Caller::Kind::node, .lease_keys = {{"app/1", true}, {"app/", true}}};
  const Caller reader{.kind = Caller::Kind::node, .lease_keys = {{"", false}}};
  for (const bool is_on : {true, false}) {
    change(SetAuthentication{is_on});
    EXPECT_EQ(read(reader, ReadLease{.lease = 8, .wants_keys = true}), std::nullopt);
    EXPECT_EQ(read(writer, ReadLease{.lease = 8, .wants_keys = true}), Denial::foreign_lease);
    EXPECT_EQ(read(writer, RenewLeases{{7, 8}}), Denial::foreign_lease);
    EXPECT_EQ(write(writer, put("app/4", "v", 8)), Denial::foreign_lease);
    EXPECT_EQ(write(writer, RevokeLease{8}), Denial::foreign_lease);
    EXPECT_EQ(write(reader, RevokeLease{7}), Denial::foreign_lease);
    EXPECT_EQ(write(writer, put("app/4", "v", 7)), std::nullopt);
  }
  EXPECT_EQ(member_.machine.version_needed(signed_by(writer, encode(RevisionCommand(RevokeLease{7})))), versions::v14);
}

TEST_F(Guarded, ALeaseNeedsTheRightsToAllItsKeys) {
  for (const std::int64_t lease : {8, 7}) {
    const auto expected = lease == 7 ? std::nullopt : std::optional(Denial::no_permission);
    EXPECT_EQ(read(alice, ReadLease{.lease = lease, .wants_keys = true}), expected);
    EXPECT_EQ(write(alice, put("app/4", "v", lease)), expected);
    EXPECT_EQ(write(alice, RenewLeases{{lease}}), expected);
    EXPECT_EQ(write(alice, RevokeLease{lease}), expected);
  }
  EXPECT_EQ(read(alice, ReadLease{.lease = 8}), std::nullopt);
  EXPECT_EQ(read(alice, ReadLeases{}), Denial::no_permission);
  EXPECT_EQ(write({}, GrantLease{.seconds = 5}), Denial::no_user);
}

TEST_F(Guarded, TheMessagesOfZraftAreCheckedToo) {
  const auto is_denied = [this](const Caller& caller, const kv::Command& command) {
    const kv::Outcome outcome = decode_outcome(member_.apply(signed_by(caller, encode(command)))).value();
    return std::holds_alternative<Refused>(outcome) && std::get<Refused>(outcome).error.code == Code::denied;
  };
  EXPECT_TRUE(std::holds_alternative<Refused>(member_.apply(kv::Command(Put{"app/1", "v"}))));
  EXPECT_FALSE(is_denied(alice, Put{"inbox", "v"}));
  EXPECT_TRUE(is_denied(alice, CompareAndPut{"inbox", "guess", "v"}));
  EXPECT_TRUE(member_.machine.query(signed_by(alice, encode(kv::Query(Scan{.prefix = "app/"})))));
  EXPECT_EQ(member_.machine.query(signed_by(alice, encode(kv::Query(Count{"ap"})))).error().code, Code::denied);
  EXPECT_EQ(member_.machine.query(encode(kv::Query(Get{"app/1"}))).error().code, Code::denied);
}

TEST_F(Guarded, ALongQueryIsCheckedBeforeItRunsOnACopy) {
  const Bytes query = encode(RevisionQuery(Txn{.then = {{RangeOperation{.keys = all}}}}));
  node::LargeState& large = *member_.machine.large_state();
  EXPECT_TRUE(large.is_long_query(signed_by(alice, query)));
  EXPECT_FALSE(large.freeze(query));
  EXPECT_FALSE(large.freeze(signed_by(alice, query)));
  EXPECT_EQ(large.freeze(signed_by(a_node, query))()->result, member_.machine.query(signed_by(a_node, query))->result);
}

TEST_F(Guarded, AUserReadsHerOwnAccountButNoHash) {
  using Part = ReadAccounts::Part;
  EXPECT_EQ(read(alice, ReadAccounts{Part::user, "alice"}), std::nullopt);
  EXPECT_EQ(read(alice, ReadAccounts{Part::role, "app"}), std::nullopt);
  for (const ReadAccounts& query :
       {ReadAccounts{Part::password, "alice"}, {Part::user, "root"}, {Part::role, "root"}, {}}) {
    EXPECT_EQ(read(alice, query), Denial::no_permission);
  }
  EXPECT_EQ(write(alice, ChangeAccounts{GrantRole{"alice", "root"}}), Denial::no_permission);
}

TEST_F(Guarded, AJwtOpensNoKeyAfterTheRightsHaveChanged) {
  const Caller with_jwt{.kind = Caller::Kind::user, .name = "root", .revision = 8};
  EXPECT_EQ(read(with_jwt, get("secret")), std::nullopt);
  change(AddRole{"other"});
  EXPECT_EQ(read(with_jwt, get("secret")), Denial::old_revision);
}

TEST_F(Guarded, ATokenEndsUnlessItIsRenewed) {
  EXPECT_EQ(read(with_token, get("app/1")), Denial::invalid_token);
  log_in();
  for (int entry = 0; entry < 20; ++entry) write(a_node, RenewTokens{{with_token.name}, Duration::seconds(1)});
  EXPECT_EQ(read(with_token, get("app/1")), std::nullopt);
  // At `upkeep_at`, an idle store requests a command. Applying that command expires the token.
  member_.time = Instant{member_.machine.large_state()->store()->usage().upkeep_at.value().ns};
  member_.apply(KeepHistory{});
  EXPECT_EQ(read(with_token, get("app/1")), Denial::invalid_token);
}

TEST_F(Guarded, ATokenEndsWithThePassword) {
  log_in();
  change(SetPassword{"alice", "b"});
  EXPECT_EQ(read(with_token, get("app/1")), Denial::invalid_token);
  EXPECT_EQ(write(a_node, LogIn{"alice", "a", with_token.name, Duration::seconds(1)}), Denial::wrong_password);
}

TEST_F(Guarded, ASnapshotHasTheAccountsAndTheTokens) {
  log_in();
  Member other(Revisions::counted);
  other.restore_from(member_);
  EXPECT_EQ(other.machine.state_digest(), member_.machine.state_digest());
  for (const Bytes& query :
       {signed_by(a_node, encode(RevisionQuery(ReadAccounts{}))),
        signed_by(with_token, encode(RevisionQuery(get("app/1")))), encode(RevisionQuery(get("a")))}) {
    EXPECT_EQ(other.machine.query(query)->result, member_.machine.query(query)->result);
  }
  auto files = files_of(member_.machine);
  files.at("accounts").pop_back();
  EXPECT_EQ(restore(other.machine, files).error().code, Code::corrupt);
}

TEST(Tokens, CountTheirMemory) {
  TokenTable tokens;
  for (const char* digest : {"a", "b", "c", "c"}) tokens.add({digest, Bytes(1'000, *digest), {}});
  EXPECT_NEAR(static_cast<double>(tokens.memory()), 4'000, 300);
  tokens.end_those_of(Bytes(1'000, 'a'));
  tokens.end_until({});
  EXPECT_EQ(tokens.memory(), 0U);
}

TEST(Tokens, TheOneThatEndsFirstMakesRoom) {
  TokenTable tokens;
  for (std::size_t number = 0; number <= TokenTable::tokens_max; ++number) {
    tokens.add({std::to_string(number), "alice", {number == 5 ? 1 : 2}});
  }
  EXPECT_EQ(tokens.size(), TokenTable::tokens_max);
  EXPECT_EQ(tokens.user_of("5"), std::nullopt);
}

}  // namespace
}  // namespace zraft::machines::test
