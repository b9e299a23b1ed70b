// SPDX-License-Identifier: Apache-2.0
//
// The users and roles of a store, with etcd's rules for changing them and for checking which keys a user may read and
// write. The store owns one table, and a node that serves watches keeps a copy. Not thread-safe: even the const
// functions update a cache.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "zraft/kv/accounts.h"

namespace zraft::kv {

class AccountTable {
 public:
  // These limits must be equal at all members, or their answers would differ.
  static constexpr std::size_t name_bytes_max = 1'000;
  // The size limit of all users and roles together, in their encoded form.
  static constexpr std::size_t bytes_max = std::size_t{16} << 20;

  // Builds a table from `accounts`, and sorts its users and roles. Returns nullopt if a name occurs twice, or a size
  // limit is exceeded.
  [[nodiscard]] static std::optional<AccountTable> of(Accounts accounts);

  [[nodiscard]] const Accounts& accounts() const { return accounts_; }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }
  [[nodiscard]] const User* find_user(BytesView name) const;  // null if there is no such user
  [[nodiscard]] const Role* find_role(BytesView name) const;
  [[nodiscard]] bool has_role(BytesView user, BytesView role) const;

  // True if the roles of the user together grant the access in `use` to all of its keys.
  [[nodiscard]] bool allows(BytesView user, const KeyUse& use) const;
  // Returns the end of the contiguous key range that the user may access, starting at `key`. The end is exclusive, or
  // `no_end` if unbounded. Returns nullopt if the user may not access `key`. The view is valid until the next call.
  [[nodiscard]] std::optional<BytesView> covered_until(const User& user, BytesView key, bool is_write) const;

  // Applies the change. If the change is not allowed, returns the reason and leaves the table unchanged.
  [[nodiscard]] std::optional<Denial> apply(const ChangeAccounts& change);

 private:
  using Verdict = std::optional<Denial>;
  // The keys that a set of roles may access, as sorted ranges that neither overlap nor touch. Each range has an
  // explicit `end`, even if it holds a single key.
  struct Coverage {
    std::vector<KeyRange> readable;
    std::vector<KeyRange> writable;
  };

  Verdict change(const SetAuthentication& wanted);
  Verdict change(const AddUser& wanted);
  Verdict change(const DeleteUser& wanted);
  Verdict change(const SetPassword& wanted);
  Verdict change(const GrantRole& wanted);
  Verdict change(const RevokeRole& wanted);
  Verdict change(const AddRole& wanted);
  Verdict change(const DeleteRole& wanted);
  Verdict change(const GrantPermission& wanted);
  Verdict change(const RevokePermission& wanted);
  // Adds the user or role, or replaces the one with its name.
  template <class Account>
  Verdict store(std::vector<Account>& all, Account account);
  [[nodiscard]] const Coverage& coverage_of(const User& user) const;
  void forget_coverages() const;
  void count_change();

  Accounts accounts_;
  std::size_t bytes_ = 0;
  // Caches the merged permissions for each list of roles, so that a check is one search, however many roles a user has.
  // Each change of the accounts clears the cache.
  mutable std::map<std::vector<Bytes>, std::shared_ptr<const Coverage>> coverages_;
  mutable std::map<Bytes, std::shared_ptr<const Coverage>> coverages_by_user_;
  mutable std::size_t coverage_bytes_ = 0;
};

}  // namespace zraft::kv
