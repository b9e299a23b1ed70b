// SPDX-License-Identifier: Apache-2.0
//
// See account_table.h.
#include "zraft/kv/account_table.h"

#include <algorithm>
#include <utility>

#include "zraft/base/fields.h"

namespace zraft::kv {
namespace {

constexpr BytesView first_key = no_end;
constexpr std::size_t coverage_bytes_max = 4 * AccountTable::bytes_max;

std::size_t encoded_size(const auto& account) {
  ByteCounter counter;
  FieldWriter<OwnFields, ByteCounter>{counter}(account);
  return counter.size;
}

auto place_of(auto& all, BytesView name) {
  return std::ranges::lower_bound(all, name, {}, [](const auto& account) { return BytesView(account.name); });
}

template <class Account>
const Account* find_in(const std::vector<Account>& all, BytesView name) {
  const auto place = place_of(all, name);
  return place != all.end() && place->name == name ? &*place : nullptr;
}

// Returns false if a name is too long, or occurs twice.
template <class Account>
bool sort_by_name(std::vector<Account>& all) {
  std::ranges::sort(all, {}, &Account::name);
  return std::ranges::adjacent_find(all, {}, &Account::name) == all.end() &&
         std::ranges::all_of(all, [](const Account& one) { return one.name.size() <= AccountTable::name_bytes_max; });
}

bool ends_before(BytesView end, BytesView other) { return end != no_end && (other == no_end || end < other); }

bool has_keys(const KeyRange& keys) {
  return !keys.key.empty() && (keys.end.empty() || keys.end == no_end || keys.key < keys.end);
}

std::vector<KeyRange> merged(const std::vector<Permission>& permissions, Permission::Type type) {
  std::vector<KeyRange> all;
  for (const auto& [granted, keys] : permissions) {
    if ((granted != type && granted != Permission::Type::read_write) || !has_keys(keys)) continue;
    all.push_back({keys.key, keys.end.empty() ? keys.key + '\0' : keys.end});
  }
  std::ranges::sort(all, {}, &KeyRange::key);
  std::vector<KeyRange> ranges;
  for (KeyRange& next : all) {
    if (ranges.empty() || (ranges.back().end != no_end && ranges.back().end < next.key)) {
      ranges.push_back(std::move(next));
    } else if (ends_before(ranges.back().end, next.end)) {
      ranges.back().end = std::move(next.end);
    }
  }
  return ranges;
}

}  // namespace

std::optional<AccountTable> AccountTable::of(Accounts accounts) {
  if (!sort_by_name(accounts.users) || !sort_by_name(accounts.roles)) return std::nullopt;
  AccountTable table;
  for (User& user : accounts.users) {
    std::ranges::sort(user.roles);
    table.bytes_ += encoded_size(user);
  }
  for (const Role& role : accounts.roles) table.bytes_ += encoded_size(role);
  table.accounts_ = std::move(accounts);
  return table.bytes_ <= bytes_max ? std::optional(std::move(table)) : std::nullopt;
}

const User* AccountTable::find_user(BytesView name) const { return find_in(accounts_.users, name); }
const Role* AccountTable::find_role(BytesView name) const { return find_in(accounts_.roles, name); }

bool AccountTable::has_role(BytesView user, BytesView role) const {
  const User* found = find_user(user);
  return found != nullptr && std::binary_search(found->roles.begin(), found->roles.end(), role, std::less<>());
}

// --- keys ---

const AccountTable::Coverage& AccountTable::coverage_of(const User& user) const {
  if (const auto known = coverages_by_user_.find(user.name); known != coverages_by_user_.end()) return *known->second;
  if (coverage_bytes_ > coverage_bytes_max) forget_coverages();
  std::shared_ptr<const Coverage>& coverage = coverages_[user.roles];
  if (coverage == nullptr) {
    std::vector<Permission> all;
    for (const Bytes& name : user.roles) {
      if (name == root_name) all.push_back({Permission::Type::read_write, {Bytes(first_key), Bytes(no_end)}});
      if (const Role* role = find_role(name)) all.insert(all.end(), role->permissions.begin(), role->permissions.end());
    }
    coverage_bytes_ += encoded_size(all) + all.size() * sizeof(Permission);
    coverage = std::make_shared<const Coverage>(
        Coverage{.readable = merged(all, Permission::Type::read), .writable = merged(all, Permission::Type::write)});
  }
  return *(coverages_by_user_[user.name] = coverage);
}

void AccountTable::forget_coverages() const {
  coverages_.clear();
  coverages_by_user_.clear();
  coverage_bytes_ = 0;
}

std::optional<BytesView> AccountTable::covered_until(const User& user, BytesView key, bool is_write) const {
  const Coverage& coverage = coverage_of(user);
  const std::vector<KeyRange>& ranges = is_write ? coverage.writable : coverage.readable;
  const auto after = std::ranges::upper_bound(ranges, key, {}, [](const KeyRange& one) { return BytesView(one.key); });
  if (after == ranges.begin() || !std::prev(after)->contains(key)) return std::nullopt;
  return std::prev(after)->end;
}

bool AccountTable::allows(BytesView user, const KeyUse& use) const {
  const User* found = find_user(user);
  if (found == nullptr) return false;
  const auto end = covered_until(*found, std::max<BytesView>(use.keys.key, first_key), use.is_write);
  return end && (use.keys.end.empty() || !ends_before(*end, use.keys.end));
}

// --- changes ---

std::optional<Denial> AccountTable::apply(const ChangeAccounts& change) {
  return std::visit([this](const auto& wanted) { return this->change(wanted); }, change.what);
}

void AccountTable::count_change() {
  forget_coverages();
  ++accounts_.revision;
  ++accounts_.changes;
}

template <class Account>
AccountTable::Verdict AccountTable::store(std::vector<Account>& all, Account account) {
  const Account* const before = find_in(all, account.name);
  const std::size_t bytes = bytes_ + encoded_size(account) - (before == nullptr ? 0 : encoded_size(*before));
  if (bytes > bytes_max || account.name.size() > name_bytes_max) return Denial::too_large;
  bytes_ = bytes;
  const auto place = place_of(all, account.name);
  if (before == nullptr) {
    all.insert(place, std::move(account));
  } else {
    *place = std::move(account);
  }
  count_change();
  return std::nullopt;
}

AccountTable::Verdict AccountTable::change(const SetAuthentication& wanted) {
  if (wanted.is_on == accounts_.is_on) return std::nullopt;
  if (wanted.is_on && find_user(root_name) == nullptr) return Denial::no_root_user;
  if (wanted.is_on && !has_role(root_name, root_name)) return Denial::no_root_role;
  accounts_.is_on = wanted.is_on;
  ++accounts_.changes;
  if (!wanted.is_on) ++accounts_.revision;
  return std::nullopt;
}

AccountTable::Verdict AccountTable::change(const AddUser& wanted) {
  if (wanted.user.empty()) return Denial::no_user;
  if (find_user(wanted.user) != nullptr) return Denial::user_exists;
  return store(accounts_.users, User{.name = wanted.user, .hash = wanted.hash});
}

AccountTable::Verdict AccountTable::change(const DeleteUser& wanted) {
  if (accounts_.is_on && wanted.user == root_name) return Denial::invalid_change;
  const User* user = find_user(wanted.user);
  if (user == nullptr) return Denial::user_not_found;
  bytes_ -= encoded_size(*user);
  accounts_.users.erase(place_of(accounts_.users, wanted.user));
  count_change();
  return std::nullopt;
}

// A user who was added without a password never gets one: the change succeeds, but stores no hash.
AccountTable::Verdict AccountTable::change(const SetPassword& wanted) {
  const User* before = find_user(wanted.user);
  if (before == nullptr) return Denial::user_not_found;
  User user = *before;
  if (user.hash) user.hash = wanted.hash;
  return store(accounts_.users, std::move(user));
}

// The role `root` can be granted even if no such role has been added.
AccountTable::Verdict AccountTable::change(const GrantRole& wanted) {
  const User* before = find_user(wanted.user);
  if (before == nullptr) return Denial::user_not_found;
  if (wanted.role != root_name && find_role(wanted.role) == nullptr) return Denial::role_not_found;
  if (has_role(wanted.user, wanted.role)) return std::nullopt;
  User user = *before;
  user.roles.insert(std::ranges::lower_bound(user.roles, wanted.role), wanted.role);
  return store(accounts_.users, std::move(user));
}

AccountTable::Verdict AccountTable::change(const RevokeRole& wanted) {
  if (accounts_.is_on && wanted.user == root_name && wanted.role == root_name) return Denial::invalid_change;
  const User* before = find_user(wanted.user);
  if (before == nullptr) return Denial::user_not_found;
  User user = *before;
  if (std::erase(user.roles, wanted.role) == 0) return Denial::role_not_granted;
  return store(accounts_.users, std::move(user));
}

AccountTable::Verdict AccountTable::change(const AddRole& wanted) {
  if (wanted.role.empty()) return Denial::no_role_name;
  if (find_role(wanted.role) != nullptr) return Denial::role_exists;
  return store(accounts_.roles, Role{.name = wanted.role});
}

AccountTable::Verdict AccountTable::change(const DeleteRole& wanted) {
  if (accounts_.is_on && wanted.role == root_name) return Denial::invalid_change;
  const Role* role = find_role(wanted.role);
  if (role == nullptr) return Denial::role_not_found;
  bytes_ -= encoded_size(*role);
  accounts_.roles.erase(place_of(accounts_.roles, wanted.role));
  for (User& user : accounts_.users) bytes_ -= std::erase(user.roles, wanted.role) * encoded_size(wanted.role);
  count_change();
  return std::nullopt;
}

AccountTable::Verdict AccountTable::change(const GrantPermission& wanted) {
  const KeyRange& keys = wanted.permission.keys;
  if (!has_keys(keys)) return Denial::invalid_change;
  const Role* before = find_role(wanted.role);
  if (before == nullptr) return Denial::role_not_found;
  Role role = *before;
  std::erase_if(role.permissions, [&keys](const Permission& one) { return one.keys == keys; });
  const auto is_later = [&keys](const Permission& one) { return one.keys.key > keys.key; };
  role.permissions.insert(std::ranges::find_if(role.permissions, is_later), wanted.permission);
  return store(accounts_.roles, std::move(role));
}

AccountTable::Verdict AccountTable::change(const RevokePermission& wanted) {
  const Role* before = find_role(wanted.role);
  if (before == nullptr) return Denial::role_not_found;
  Role role = *before;
  const auto is_wanted = [&wanted](const Permission& one) { return one.keys == wanted.keys; };
  if (std::erase_if(role.permissions, is_wanted) == 0) return Denial::permission_not_granted;
  return store(accounts_.roles, std::move(role));
}

}  // namespace zraft::kv
