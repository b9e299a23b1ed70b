// SPDX-License-Identifier: Apache-2.0
//
// See account_rules.h.
#include "zraft/machines/rules/account_rules.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "zraft/base/versions.h"
#include "zraft/kv/needs.h"

namespace zraft::machines {
namespace {

using kv::Denial;
using CallerKind = kv::Caller::Kind;
using Rank = kv::Needs::Rank;
using AccountsPart = kv::ReadAccounts::Part;

constexpr Duration token_lifetime_max = Duration::seconds(std::int64_t{50} * 365 * 24 * 3600);

// True if the caller may access all keys of the lease. `end_of(key)` returns the end of the permitted key range that
// contains `key`, or nullopt if there is none. The check takes one step per permitted range, not one per key.
bool covers_lease(const MemoryStore& store, std::int64_t lease, const auto& end_of) {
  for (const std::uint64_t owner : store.owners_of(lease, versions::v10)) {
    for (auto key = store.first_owned(owner, {}); key;) {
      const auto end = end_of(*key);
      if (!end) return false;
      key = *end == kv::no_end ? std::nullopt : store.first_owned(owner, *end);
    }
  }
  return true;
}

// True if the prefixes in `caller.lease_keys` cover all keys of the leases that the message uses.
bool may_use_leases(const MemoryStore& store, const kv::Caller& caller, const auto& message) {
  if (!message) return true;  // a message that cannot be decoded has no effect
  return std::ranges::all_of(kv::needs_of(*message).leases, [&](const kv::LeaseUse& use) {
    return covers_lease(store, use.lease, [&](BytesView key) -> std::optional<Bytes> {
      for (const kv::KeyPrefix& prefix : caller.lease_keys) {
        const bool covers = key.starts_with(prefix.start) && (prefix.may_write || !use.is_write);
        if (covers) return kv::KeyRange::of_prefix(prefix.start).end;
      }
      return std::nullopt;
    });
  });
}

// Checks the rights of one caller, while authentication is on.
class AccessCheck {
 public:
  AccessCheck(const MemoryStore& store, const kv::Caller& caller) : store_(store), table_(store.accounts()) {
    if (caller.kind == CallerKind::user) user_ = caller.name;
    if (caller.kind == CallerKind::token) user_ = store.tokens().user_of(caller.name);
    has_bad_token_ = !user_ && (caller.kind == CallerKind::token || caller.kind == CallerKind::invalid);
    is_outdated_ = caller.revision && *caller.revision < table_.accounts().revision;
    is_root_ = caller.kind == CallerKind::node || (user_ && table_.has_role(*user_, kv::root_name));
  }

  // A message that cannot be decoded has no effect, so it needs no rights.
  template <class Decode>
  [[nodiscard]] Admission decide(BytesView bytes, Decode decode) const {
    if (has_bad_token_) return std::unexpected(Denial::invalid_token);
    if (is_root_ && !is_outdated_) return name();
    const auto& message = decode(bytes);
    const std::optional<Denial> why = message ? check(all_needs_of(*message)) : std::nullopt;
    return why ? Admission(std::unexpected(*why)) : name();
  }

 private:
  [[nodiscard]] BytesView name() const { return user_.value_or(BytesView()); }

  [[nodiscard]] static kv::Needs all_needs_of(const auto& message) { return kv::needs_of(message); }
  [[nodiscard]] kv::Needs all_needs_of(const kv::RevisionQuery& query) const {
    kv::Needs needs = kv::needs_of(query);
    if (const auto* read = std::get_if<kv::ReadAccounts>(&query)) {
      const bool is_own = read->part == AccountsPart::user
                              ? user_ == read->name
                              : read->part == AccountsPart::role && table_.has_role(name(), read->name);
      if (is_own) needs.rank = Rank::user;
    }
    if (const auto* list = std::get_if<kv::ReadLeases>(&query); list != nullptr && user_) {
      for (const kv::LeaseState& one : store_.leases().after(list->after, kv::ReadLeases::page_size)) {
        needs.leases.push_back({one.lease, false});
      }
    }
    return needs;
  }

  // Checks in the same order as etcd, so that a request fails with the same error.
  [[nodiscard]] std::optional<Denial> check(const kv::Needs& needs) const {
    if (needs.rank == Rank::anybody && needs.keys.empty() && needs.leases.empty()) return std::nullopt;
    if (!user_ || (needs.rank == Rank::root && user_->empty())) return Denial::no_user;
    if (needs.rank == Rank::root && table_.find_user(*user_) == nullptr) return Denial::user_not_found;
    if (needs.rank == Rank::root && !is_root_) return Denial::no_permission;
    if (needs.rank == Rank::current_user && is_outdated_) return Denial::old_revision;
    if (is_root_) return std::nullopt;
    for (const kv::KeyUse& use : needs.keys) {
      if (!table_.allows(*user_, use)) return Denial::no_permission;
    }
    const kv::User* const user = is_outdated_ ? nullptr : table_.find_user(name());
    for (const kv::LeaseUse& use : needs.leases) {
      const auto end_of = [&](BytesView key) {
        return user == nullptr ? std::nullopt : table_.covered_until(*user, key, use.is_write);
      };
      if (!covers_lease(store_, use.lease, end_of)) return is_outdated_ ? Denial::old_revision : Denial::no_permission;
    }
    return std::nullopt;
  }

  const MemoryStore& store_;
  const kv::AccountTable& table_;
  std::optional<BytesView> user_;
  bool has_bad_token_ = false;
  bool is_outdated_ = false;
  bool is_root_ = false;
};

ClusterTime end_of_token(const MemoryStore& store, Duration lifetime) {
  return {store.entry().time.ns + std::clamp(lifetime, Duration{}, token_lifetime_max).ns};
}

}  // namespace

Admission check_command(const MemoryStore& store, const kv::Signed& command) {
  const bool is_limited = !command.caller.lease_keys.empty() && kv::is_revision_command(command.message);
  if (is_limited && !may_use_leases(store, command.caller, store.command_in(command.message))) {
    return std::unexpected(Denial::foreign_lease);
  }
  if (!store.accounts().accounts().is_on) return BytesView();
  const AccessCheck access_check(store, command.caller);
  const auto decode = [&store](BytesView bytes) -> const auto& { return store.command_in(bytes); };
  return kv::is_revision_command(command.message) ? access_check.decide(command.message, decode)
                                                  : access_check.decide(command.message, kv::decode_command);
}

Admission check_query(const MemoryStore& store, const kv::Signed& query) {
  const bool is_limited = !query.caller.lease_keys.empty() && kv::is_revision_query(query.message);
  if (is_limited && !may_use_leases(store, query.caller, store.query_in(query.message))) {
    return std::unexpected(Denial::foreign_lease);
  }
  if (!store.accounts().accounts().is_on) return BytesView();
  const AccessCheck access_check(store, query.caller);
  const auto decode = [&store](BytesView bytes) -> const auto& { return store.query_in(bytes); };
  return kv::is_revision_query(query.message) ? access_check.decide(query.message, decode)
                                              : access_check.decide(query.message, kv::decode_query);
}

node::Applied denied_command(const MemoryStore& store, BytesView command, Denial why) {
  if (kv::is_revision_command(command)) return {encode(kv::RevisionOutcome(kv::Denied{store.revision(), why}))};
  return {encode(kv::Outcome(kv::Refused{kv::error_of(why)}))};
}

Result<node::Queried> denied_query(const MemoryStore& store, BytesView query, Denial why) {
  if (!kv::is_revision_query(query)) return std::unexpected(kv::error_of(why));
  return node::Queried{encode(kv::RevisionAnswer(kv::Denied{store.revision(), why}))};
}

kv::RevisionOutcome apply_to_accounts(MemoryStore& store, const kv::ChangeAccounts& change) {
  if (const auto why = store.accounts().apply(change)) return kv::Denied{store.revision(), *why};
  if (const auto* gone = std::get_if<kv::DeleteUser>(&change.what)) store.tokens().end_those_of(gone->user);
  if (const auto* other = std::get_if<kv::SetPassword>(&change.what)) store.tokens().end_those_of(other->user);
  if (!store.accounts().accounts().is_on) store.tokens() = {};
  return admitted_as(store, {});
}

kv::RevisionOutcome apply_to_accounts(MemoryStore& store, const kv::LogIn& login) {
  if (!store.accounts().accounts().is_on) return kv::Denied{store.revision(), Denial::authentication_is_off};
  const kv::User* user = store.accounts().find_user(login.user);
  if (user == nullptr || user->hash != login.hash) return kv::Denied{store.revision(), Denial::wrong_password};
  if (login.token.size() == TokenTable::digest_bytes) {
    store.tokens().add({.digest = login.token, .user = login.user, .end = end_of_token(store, login.lifetime)});
  }
  return admitted_as(store, login.user);
}

kv::RevisionOutcome apply_to_accounts(MemoryStore& store, const kv::RenewTokens& renewal) {
  for (const Bytes& token : renewal.tokens) store.tokens().renew(token, end_of_token(store, renewal.lifetime));
  return kv::Applied{store.revision()};
}

kv::RevisionAnswer read_accounts(const MemoryStore& store, const kv::ReadAccounts& query) {
  const kv::AccountTable& table = store.accounts();
  const kv::Accounts& all = table.accounts();
  if (query.part == AccountsPart::all) return kv::AccountsRead{store.revision(), all};
  kv::Accounts part{.is_on = all.is_on, .revision = all.revision, .changes = all.changes};
  if (query.part == AccountsPart::names) {
    for (const kv::User& user : all.users) part.users.emplace_back().name = user.name;
    for (const kv::Role& role : all.roles) part.roles.emplace_back().name = role.name;
  } else if (query.part == AccountsPart::role) {
    if (const kv::Role* role = table.find_role(query.name)) part.roles.push_back(*role);
  } else if (const kv::User* user = table.find_user(query.name)) {
    part.users.push_back(*user);
    if (query.part == AccountsPart::user) part.users.back().hash.reset();
  }
  return kv::AccountsRead{store.revision(), std::move(part)};
}

kv::Admitted admitted_as(const MemoryStore& store, BytesView user) {
  const kv::Accounts& accounts = store.accounts().accounts();
  return {.revision = store.revision(),
          .user = Bytes(user),
          .is_on = accounts.is_on,
          .rights_revision = accounts.revision,
          .account_changes = accounts.changes};
}

}  // namespace zraft::machines
