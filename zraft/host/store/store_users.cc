// SPDX-License-Identifier: Apache-2.0
//
// See store_users.h.
#include "zraft/host/store/store_users.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "zraft/host/links/link_rules.h"
#include "zraft/host/logged_rights.h"
#include "zraft/kv/revisions.h"
#include "zraft/roles/access.h"

namespace zraft::host {
namespace {

using Rank = kv::Needs::Rank;

kv::Caller caller_of(const node::Principal& client) {
  if (client.common_name.empty()) return {};
  return {.kind = kv::Caller::Kind::user, .name = client.common_name};
}

// Returns the command or query in the request, or null if there is none. The caller handles a SessionWrite.
Bytes* message_in(net::RequestBody& request) {
  if (auto* propose = std::get_if<net::Propose>(&request)) return &propose->data;
  if (auto* query = std::get_if<net::Query>(&request)) return &query->data;
  if (auto* query = std::get_if<net::QueryChanges>(&request)) return &query->data;
  auto* watch = std::get_if<net::Watch>(&request);
  return watch == nullptr || watch->after ? nullptr : &watch->query;
}

std::optional<kv::Needs> needs_without_message(const net::RequestBody& request) {
  if (is_open_to_all(request)) return std::nullopt;
  const auto* watch = std::get_if<net::Watch>(&request);
  kv::Needs needs{.rank = roles::right_of(request).user == roles::User::root ? Rank::root : Rank::user};
  if (watch == nullptr) return needs;
  for (const auto& [key, is_prefix] : watch->watchable) {
    needs.keys.push_back({.keys = is_prefix ? kv::KeyRange::of_prefix(key) : kv::KeyRange{.key = key}});
  }
  return needs;
}

Error unknown_users() {
  return {Code::loading,
          "this member does not know the users of etcd until it has caught up with a leader; try again, "
          "or use the certificate of root or of its node"};
}

// Returns the rights that the store must confirm before the request is served. Errors: denied.
// A client's own signature is removed even while authentication seems to be off, because this member may lag.
Result<std::optional<kv::Needs>> sign_for_store(const kv::StoreUsage& store, const node::Principal& client,
                                                net::RequestBody& request) {
  if (const auto* writes = std::get_if<net::SessionWrites>(&request)) {
    const bool is_plain = store.account_changes == 0 && std::ranges::none_of(writes->commands, kv::is_signed);
    if (!is_plain) return std::unexpected(roles::only_single_writes());
  }
  auto* const write = std::get_if<net::SessionWrite>(&request);
  Bytes* const plain = message_in(request);
  const auto message = [&] { return write != nullptr ? write->data.bytes : BytesView(*plain); };
  const auto replace = [&](Bytes other) {
    if (write != nullptr) {
      write->data = piece_of(std::move(other));
    } else {
      *plain = std::move(other);
    }
  };
  const bool has_message = write != nullptr || plain != nullptr;
  if (has_message && kv::is_signed(message())) {
    replace(Bytes(kv::split_signed(message()).message));
    if (kv::is_signed(message())) return fail(Code::denied, "only a node may send a request in the name of a user");
  }
  // Whoever may read could otherwise keep any lock.
  if (has_message && !client.may_be_host && !roles::is_write(request) && kv::is_renewing_query(message())) {
    return fail(Code::denied, "only a node may renew leases by a query: send the command instead");
  }
  if (store.account_changes == 0) return std::nullopt;
  const kv::Caller caller = caller_of(client);
  if (caller.kind == kv::Caller::Kind::nobody && roles::is_write(request)) {
    return std::unexpected(kv::error_of(kv::Denial::no_user));
  }
  roles::limit_to_own_sessions(client, request);
  if (!has_message) return needs_without_message(request);
  replace(kv::signed_by(caller, message()));
  return std::nullopt;
}

// It uses the state of this member, so no leader is needed.
MachineRules::Check check_of(node::Node& member, const node::Principal& client, const kv::Needs& needs) {
  return [&member, query = kv::signed_by(caller_of(client), encode(kv::RevisionQuery(needs)))](
             Instant deadline, MachineRules::Checked then) mutable {
    auto judge = [then = std::move(then)](const node::Reply& reply) mutable {
      if (reply.error.code != Code::ok) return then(std::unexpected(reply.error));
      const auto answer = kv::decode_revision_answer(reply.data);
      if (!answer) return then(fail(answer));
      const auto* denied = std::get_if<kv::Denied>(&*answer);
      then(denied == nullptr ? Result<>() : std::unexpected(kv::error_of(denied->why)));
    };
    member.query(std::move(query), node::ReadMode::stale, deadline, std::move(judge));
  };
}

std::optional<kv::ChangeAccounts> change_of_accounts_in(BytesView message) {
  if (!kv::is_account_command(message)) return std::nullopt;
  auto command = kv::decode_revision_command(message);
  auto* const change = command ? std::get_if<kv::ChangeAccounts>(&*command) : nullptr;
  return change == nullptr ? std::nullopt : std::optional(std::move(*change));
}

// A permission that is granted replaces the earlier one for the same keys.
bool may_restrict(BytesView command) {
  const auto change = change_of_accounts_in(kv::split_signed(command).message);
  if (!change) return false;
  if (const auto* switched = std::get_if<kv::SetAuthentication>(&change->what)) return switched->is_on;
  return !std::holds_alternative<kv::AddUser>(change->what) && !std::holds_alternative<kv::AddRole>(change->what) &&
         !std::holds_alternative<kv::GrantRole>(change->what);
}

// The last unapplied entry that changes who may do what. 0: there is none. `is_on`: in the applied state.
raft::Index last_change_of_users(const raft::Core& core, bool is_on) {
  raft::Index last;
  for_unapplied_commands(core, [&](raft::Index index, BytesView bytes) {
    const auto [caller, message] = kv::split_signed(bytes);
    const auto change = change_of_accounts_in(message);
    if (!change) return;
    const auto* const switched = std::get_if<kv::SetAuthentication>(&change->what);
    // The store lets only root turn it off. A token has passed the gate of the etcd port.
    const bool is_root = caller.kind == kv::Caller::Kind::token || caller.name == kv::root_name;
    if (switched != nullptr && (switched->is_on || is_root)) is_on = switched->is_on;
    last = is_on ? index : raft::Index{};
  });
  return last;
}

// The last entry of a reply whose outcome is that of a change of users which has succeeded. 0: there is none.
raft::Index last_admitted(const net::Reply& reply) {
  const auto is_admitted = [](BytesView result) {
    const auto outcome = kv::decode_revision_outcome(result);
    return outcome && std::holds_alternative<kv::Admitted>(*outcome);
  };
  if (const auto* data = std::get_if<net::Data>(&reply.body))
    return is_admitted(data->data) ? data->index : raft::Index{};
  raft::Index last;
  if (reply.results() == nullptr) return last;
  for (const node::Settled& one : reply.results()->each) {
    if (is_admitted(one.result)) last = std::max(last, one.index);
  }
  return last;
}

}  // namespace

bool may_restrict_users(const net::RequestBody& request) {
  if (const auto* one = std::get_if<net::SessionWrite>(&request)) return may_restrict(one->data.bytes);
  const auto* many = std::get_if<net::SessionWrites>(&request);
  return many != nullptr && std::ranges::any_of(many->commands, may_restrict);
}

StoreUsers::StoreUsers(node::Node& member, const kv::StoreUsage& usage, std::string host_name)
    : member_(member), usage_(usage), host_name_(std::move(host_name)) {
  if (usage_.has_revisions) last_change_ = last_change_of_users(member_.core(), usage_.account_changes != 0);
}

// A leader may have replaced the entry.
bool StoreUsers::are_known() const {
  return std::min(last_change_, member_.core().log().last().index) <= member_.core().applied();
}

bool StoreUsers::trusts(const node::Principal& client) const {
  const auto is_its = [&client](const raft::Member& one) { return is_node_of(one, client); };
  return !usage_.has_revisions || (client.may_be_host && client.has(host_name_)) ||
         std::ranges::any_of(member_.core().membership().members, is_its);
}

bool StoreUsers::is_joining() const {
  const raft::Core& core = member_.core();
  if (!usage_.has_revisions || core.log().last().index == raft::Index{}) return false;
  return core.hard_state().is_incomplete || core.membership().find(core.config().self) == nullptr;
}

void StoreUsers::note_restriction(const net::Reply& reply) {
  restricted_at_ = std::max(restricted_at_, last_admitted(reply));
}

Result<> StoreUsers::check_restrictions() const {
  if (member_.runner().applied() < restricted_at_) return std::unexpected(unknown_users());
  return {};
}

// The store checks the reads that a node sends for its clients too. While authentication is on, root always exists.
Result<MachineRules::Check> StoreUsers::admit(const node::Principal* outsider, net::RequestBody& request) {
  const bool is_trusted = outsider == nullptr || trusts(*outsider);
  if (outsider == nullptr || outsider->common_name != kv::root_name) {
    const bool is_local = is_local_read(request);
    const bool needs_users = is_local || (!is_trusted && !is_open_to_all(request));
    const bool has_certificate = !is_trusted && !(outsider->names.empty() && outsider->common_name.empty());
    // A write is sent on to the leader, and reads are checked where they are served.
    const bool lacks_restriction = needs_users && !is_for_member(request) && !check_restrictions();
    if (lacks_restriction || (needs_users && !are_known()) || (is_local && has_certificate && is_joining())) {
      return std::unexpected(unknown_users());
    }
  }
  if (is_trusted) return nullptr;
  const auto needs = sign_for_store(usage_, *outsider, request);
  if (!needs) return fail(needs);
  return *needs ? check_of(member_, *outsider, **needs) : nullptr;
}

Result<MachineRules::Check> StoreUsers::admit_root(const node::Principal& outsider) {
  if (trusts(outsider)) return nullptr;
  const bool can_judge = are_known() && check_restrictions();
  if (!can_judge && outsider.common_name != kv::root_name) return std::unexpected(unknown_users());
  return usage_.account_changes == 0 ? nullptr : check_of(member_, outsider, {.rank = Rank::root});
}

}  // namespace zraft::host
