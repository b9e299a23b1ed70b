// SPDX-License-Identifier: Apache-2.0
//
// The rules for changes of users and roles, and the keys that their permissions cover.
#include "zraft/kv/account_table.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "zraft/base/random.h"

namespace zraft::kv {
namespace {

class Table : public testing::Test {
 protected:
  std::optional<Denial> change(const auto& what) { return table_.apply({what}); }
  void must(const auto& what) { ASSERT_EQ(change(what), std::nullopt); }

  AccountTable table_;
};

TEST_F(Table, AuthenticationNeedsRootAndThenKeepsIt) {
  EXPECT_EQ(change(SetAuthentication{true}), Denial::no_root_user);
  must(AddUser{"root", "hash"});
  EXPECT_EQ(change(SetAuthentication{true}), Denial::no_root_role);
  must(GrantRole{"root", "root"});
  must(SetAuthentication{true});
  EXPECT_EQ(table_.accounts().revision, 3U);
  const Accounts before = table_.accounts();
  EXPECT_EQ(change(DeleteUser{"root"}), Denial::invalid_change);
  EXPECT_EQ(change(DeleteRole{"root"}), Denial::invalid_change);
  EXPECT_EQ(change(RevokeRole{"root", "root"}), Denial::invalid_change);
  must(GrantRole{"root", "root"});
  must(SetAuthentication{true});
  EXPECT_EQ(table_.accounts(), before);
  must(SetAuthentication{false});
  EXPECT_EQ(table_.accounts().revision, 4U);
  must(DeleteUser{"root"});
}

TEST_F(Table, ADeletedRoleIsTakenFromItsUsers) {
  must(AddUser{"alice", std::nullopt});
  must(AddRole{"app"});
  must(GrantPermission{"app", {Permission::Type::read, {.key = "a"}}});
  must(GrantRole{"alice", "app"});
  must(SetPassword{"alice", "hash"});
  must(DeleteRole{"app"});
  must(AddRole{"app"});
  EXPECT_EQ(*table_.find_user("alice"), User{.name = "alice"});
  EXPECT_EQ(change(RevokeRole{"alice", "app"}), Denial::role_not_granted);
  EXPECT_EQ(change(RevokePermission{"app", {.key = "a"}}), Denial::permission_not_granted);
  EXPECT_EQ(change(GrantPermission{"app", {.keys = {"b", "a"}}}), Denial::invalid_change);
  EXPECT_EQ(table_.bytes(), AccountTable::of(table_.accounts()).value().bytes());
}

TEST_F(Table, RefusesToGrowBeyondItsLimits) {
  EXPECT_EQ(change(AddRole{Bytes(AccountTable::name_bytes_max + 1, 'r')}), Denial::too_large);
  must(AddRole{"app"});
  must(GrantPermission{"app", {.keys = {.key = Bytes(AccountTable::bytes_max - 100, 'k')}}});
  EXPECT_EQ(change(AddUser{"alice", Bytes(100, 'h')}), Denial::too_large);
  must(DeleteRole{"app"});
  must(AddUser{"alice", Bytes(100, 'h')});
}

TEST_F(Table, TheRangesOfManyRolesAreOneStep) {
  must(AddUser{"alice", std::nullopt});
  for (int number = 1000; number < 1100; ++number) {
    const Bytes name = std::to_string(number);
    must(AddRole{name});
    must(GrantPermission{name, {.keys = {name, std::to_string(number + 1)}}});
    must(GrantRole{"alice", name});
    ASSERT_EQ(table_.covered_until(*table_.find_user("alice"), "1000", false), std::to_string(number + 1));
  }
}

TEST_F(Table, AllowsARangeExactlyIfItAllowsEachOfItsKeys) {
  // Each random range begins and ends at one of these keys, and each gap between two letters contains one of them.
  std::vector<Bytes> keys{Bytes(no_end)};
  for (const char letter : BytesView("abcde")) keys.insert(keys.end(), {Bytes{letter}, Bytes{letter, '\0'}});
  Random random(7);
  const auto draw = [&random](std::size_t end) { return static_cast<std::size_t>(random.next() % end); };
  const auto draw_range = [&] {
    const std::size_t first = draw(keys.size() - 1);
    const std::size_t kind = draw(4);
    if (kind == 0) return KeyRange{.key = keys[first | 1U]};
    return KeyRange{keys[first], kind == 1 ? Bytes(no_end) : keys[first + 1 + draw(keys.size() - first - 1)]};
  };
  for (int round = 0; round < 500; ++round) {
    table_ = {};
    must(AddUser{"alice", std::nullopt});
    for (const char* role : {"one", "two"}) {
      must(AddRole{role});
      must(GrantRole{"alice", role});
      for (int count = 0; count < 2; ++count) {
        must(GrantPermission{role, {static_cast<Permission::Type>(draw(3)), draw_range()}});
      }
    }
    const KeyUse use{.keys = draw_range(), .is_write = draw(2) == 0};
    const auto is_granted = [&](const Bytes& key) {
      return std::ranges::any_of(table_.accounts().roles, [&](const Role& role) {
        return std::ranges::any_of(role.permissions, [&](const Permission& one) {
          return one.keys.contains(key) &&
                 one.type != (use.is_write ? Permission::Type::read : Permission::Type::write);
        });
      });
    };
    const bool expected =
        std::ranges::all_of(keys, [&](const Bytes& key) { return !use.keys.contains(key) || is_granted(key); });
    ASSERT_EQ(table_.allows("alice", use), expected) << "round " << round;
    ASSERT_FALSE(table_.allows("bob", use));
  }
}

}  // namespace
}  // namespace zraft::kv
