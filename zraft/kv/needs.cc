// SPDX-License-Identifier: Apache-2.0
//
// See needs.h. The rules for the messages of revisions.h are those of etcd 3.7.
#include "zraft/kv/needs.h"

#include <variant>

namespace zraft::kv {
namespace {

using Rank = Needs::Rank;

void add_use(Needs& to, KeyUse use) {
  to.rank = Rank::current_user;
  to.keys.push_back(std::move(use));
}
void add_read(Needs& to, const KeyRange& keys) { add_use(to, {.keys = keys}); }
void add_write(Needs& to, const KeyRange& keys) { add_use(to, {.keys = keys, .is_write = true}); }
void add_lease(Needs& to, std::int64_t lease, bool is_write) { to.leases.push_back({lease, is_write}); }

// The caller needs the rights for both branches, whichever branch runs.
void add_operations(Needs& to, const Txn& operations) {  // NOLINT(misc-no-recursion): the decoder limits it
  for (const Comparison& comparison : operations.comparisons) add_read(to, comparison.keys);
  for (const auto* branch : {&operations.then, &operations.otherwise}) {
    for (const Operation& one : *branch) {
      if (const auto* range = std::get_if<RangeOperation>(&one.what)) add_read(to, range->keys);
      if (const auto* inner = std::get_if<Txn>(&one.what)) add_operations(to, *inner);
      if (const auto* put = std::get_if<PutOperation>(&one.what)) {
        add_write(to, {.key = put->key});
        if (put->wants_previous) add_read(to, {.key = put->key});
        if (put->lease != 0) add_lease(to, put->lease, true);
      }
      if (const auto* deletion = std::get_if<DeleteOperation>(&one.what)) {
        add_write(to, deletion->keys);
        if (deletion->wants_previous) add_read(to, deletion->keys);
      }
    }
  }
}

}  // namespace

Needs needs_of(const Command& command) {
  Needs needs;
  std::visit(
      [&needs](const auto& any) {
        if constexpr (requires { any.key; }) {
          add_write(needs, {.key = any.key});
          // A conflict reveals the current value, so a conditional write also needs read access.
          if constexpr (requires { any.expected; } || requires { any.version; }) add_read(needs, {.key = any.key});
        } else {
          for (const Condition& condition : any.conditions) add_read(needs, {.key = condition.key});
          for (const Write& write : any.writes) add_write(needs, {.key = write.key});
        }
      },
      command);
  return needs;
}

// The empty key never exists and needs no rights. Clients read it to check that a group is a key-value store.
Needs needs_of(const Query& query) {
  Needs needs;
  std::visit(
      [&needs](const auto& any) {
        if constexpr (requires { any.prefix; }) {
          add_use(needs, {.keys = KeyRange::of_prefix(any.prefix), .is_prefix = true});
        } else if (!any.key.empty()) {
          add_read(needs, {.key = any.key});
        }
      },
      query);
  return needs;
}

Needs needs_of(const RevisionCommand& command) {
  Needs needs{.rank = Rank::user};
  if (const auto* operations = std::get_if<Txn>(&command)) {
    needs.rank = Rank::anybody;
    add_operations(needs, *operations);
  } else if (const auto* revoke = std::get_if<RevokeLease>(&command)) {
    add_lease(needs, revoke->lease, true);
  } else if (const auto* renew = std::get_if<RenewLeases>(&command)) {
    for (const std::int64_t lease : renew->leases) add_lease(needs, lease, true);
  } else if (!std::holds_alternative<GrantLease>(command)) {
    needs.rank = std::holds_alternative<KeepHistory>(command) ? Rank::anybody : Rank::root;
  }
  return needs;
}

Needs needs_of(const RevisionQuery& query) {
  Needs needs;
  if (const auto* asked = std::get_if<Needs>(&query)) return *asked;
  if (const auto* renew = std::get_if<RenewLeases>(&query)) return needs_of(RevisionCommand(*renew));
  if (const auto* operations = std::get_if<Txn>(&query)) add_operations(needs, *operations);
  if (const auto* changes = std::get_if<ReadChanges>(&query)) add_read(needs, changes->keys);
  if (const auto* lease = std::get_if<ReadLease>(&query)) {
    needs.rank = Rank::user;
    if (lease->wants_keys) add_lease(needs, lease->lease, false);
  }
  if (std::holds_alternative<ReadLeases>(query) || std::holds_alternative<ReadAlarms>(query)) needs.rank = Rank::user;
  if (std::holds_alternative<ReadAccounts>(query) || std::holds_alternative<Hold>(query)) needs.rank = Rank::root;
  return needs;
}

}  // namespace zraft::kv
