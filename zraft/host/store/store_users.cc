// SPDX-License-Identifier: Apache-2.0
//
// See store_users.h.
#include "zraft/host/store/store_users.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "zraft/base/versions.h"
#include "zraft/host/links/link_rules.h"
#include "zraft/host/logged_rights.h"
#include "zraft/kv/needs.h"
#include "zraft/kv/revisions.h"
#include "zraft/roles/access.h"

namespace zraft::host {
namespace {

using Rank = kv::Needs::Rank;

// A result that denies access has at most this size, so larger results need not be decoded to look for a denial.
constexpr std::size_t denial_bytes_max = 32;

kv::Caller caller_of(const node::Principal& client) {
  if (client.common_name.empty()) return {};
  return {.kind = kv::Caller::Kind::user, .name = client.common_name};
}

// The command or query in a request.
class Message {
 public:
  explicit Message(net::RequestBody& request) : write_(std::get_if<net::SessionWrite>(&request)) {
    if (auto* propose = std::get_if<net::Propose>(&request)) plain_ = &propose->data;
    if (auto* query = std::get_if<net::Query>(&request)) plain_ = &query->data;
    if (auto* query = std::get_if<net::QueryChanges>(&request)) plain_ = &query->data;
    if (auto* watch = std::get_if<net::Watch>(&request); watch != nullptr && !watch->after) plain_ = &watch->query;
  }

  [[nodiscard]] bool exists() const { return write_ != nullptr || plain_ != nullptr; }
  // bytes() and replace() require exists().
  [[nodiscard]] BytesView bytes() const { return write_ != nullptr ? write_->data.bytes : BytesView(*plain_); }
  void replace(Bytes other) const {
    if (write_ == nullptr) return plain_->swap(other);
    write_->data = piece_of(std::move(other));
  }

 private:
  net::SessionWrite* const write_;
  Bytes* plain_ = nullptr;
};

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

// Marks the request's command or query as coming from `client`, if authentication is on. Returns the rights, if any,
// that the store must confirm before the request is served. Errors: denied.
//
// Always removes a caller name that the client has put into the message. This member may lag, so it cannot be sure that
// authentication is off.
Result<std::optional<kv::Needs>> sign_for_store(const kv::StoreUsage& store, const node::Principal& client,
                                                net::RequestBody& request) {
  if (const auto* writes = std::get_if<net::SessionWrites>(&request)) {
    const bool is_plain = store.account_changes == 0 && std::ranges::none_of(writes->commands, kv::is_signed);
    if (!is_plain) return std::unexpected(roles::only_single_writes());
  }
  const Message message(request);
  const kv::Signed sent = message.exists() ? kv::split_signed(message.bytes()) : kv::Signed();
  if (kv::is_signed(sent.message)) return fail(Code::denied, "only a node may send a request in the name of a user");
  // Only a node may renew leases by a query. Otherwise any client with read access could keep any lock alive.
  if (!client.may_be_host && !roles::is_write(request) && kv::is_renewing_query(sent.message)) {
    return fail(Code::denied, "only a node may renew leases by a query: send the command instead");
  }
  const bool has_users = store.account_changes != 0;
  kv::Caller caller = has_users ? caller_of(client) : kv::Caller();
  if (has_users && caller.kind == kv::Caller::Kind::nobody && roles::is_write(request)) {
    return std::unexpected(kv::error_of(kv::Denial::no_user));
  }
  if (has_users) roles::limit_to_own_sessions(client, request);
  if (!message.exists()) return has_users ? needs_without_message(request) : std::nullopt;
  // The client's own `lease_keys` are safe to keep, because they only limit which leases it may use.
  caller.lease_keys = sent.caller.lease_keys;
  if (has_users || !caller.lease_keys.empty()) {
    message.replace(kv::signed_by(caller, sent.message));
  } else if (kv::is_signed(message.bytes())) {
    message.replace(Bytes(sent.message));
  }
  return std::nullopt;
}

// Returns a check that asks the store whether `caller` has the rights `needs`. With the default `mode`, the check is a
// stale read, so it needs no leader.
MachineRules::Check check_of(node::Node& member, const kv::Caller& caller, const kv::Needs& needs,
                             node::ReadMode mode = node::ReadMode::stale) {
  return [&member, mode, query = kv::signed_by(caller, encode(kv::RevisionQuery(needs)))](
             Instant deadline, MachineRules::Checked then) mutable {
    auto judge = [then = std::move(then)](const node::Reply& reply) mutable {
      if (reply.error.code != Code::ok) return then(std::unexpected(reply.error));
      const auto answer = kv::decode_revision_answer(reply.data);
      if (!answer) return then(fail(answer));
      const auto* denied = std::get_if<kv::Denied>(&*answer);
      then(denied == nullptr ? Result<>() : std::unexpected(kv::error_of(denied->why)));
    };
    member.query(std::move(query), mode, deadline, std::move(judge));
  };
}

std::optional<kv::ChangeAccounts> change_of_accounts_in(BytesView message) {
  if (!kv::is_account_command(message)) return std::nullopt;
  auto command = kv::decode_revision_command(message);
  auto* const change = command ? std::get_if<kv::ChangeAccounts>(&*command) : nullptr;
  return change == nullptr ? std::nullopt : std::optional(std::move(*change));
}

// True if the command may take a right away. Even granting a permission may, because it replaces an earlier permission
// for the same keys.
bool may_restrict(BytesView command) {
  const auto change = change_of_accounts_in(kv::split_signed(command).message);
  if (!change) return false;
  if (const auto* switched = std::get_if<kv::SetAuthentication>(&change->what)) return switched->is_on;
  return !std::holds_alternative<kv::AddUser>(change->what) && !std::holds_alternative<kv::AddRole>(change->what) &&
         !std::holds_alternative<kv::GrantRole>(change->what);
}

// Returns the index of the last unapplied entry that changes access rights, or 0 if there is none. Also returns 0 if
// that entry leaves authentication off. `is_on` says whether authentication is on before the unapplied entries.
raft::Index last_change_of_users(const raft::Core& core, bool is_on) {
  raft::Index last;
  for_unapplied_commands(core, [&](raft::Index index, BytesView bytes) {
    const auto [caller, message] = kv::split_signed(bytes);
    const auto change = change_of_accounts_in(message);
    if (!change) return;
    const auto* const switched = std::get_if<kv::SetAuthentication>(&change->what);
    // Only root can turn authentication off. Treat a caller with a token as root, because the etcd port has checked the
    // token before it proposed the entry.
    const bool is_root = caller.kind == kv::Caller::Kind::token || caller.name == kv::root_name;
    if (switched != nullptr && (switched->is_on || is_root)) is_on = switched->is_on;
    last = is_on ? index : raft::Index{};
  });
  return last;
}

// Returns the index of the last successful change of users that the reply reports, or 0 if there is none.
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

void sign_lease_keys(const std::vector<kv::KeyPrefix>& prefixes, net::RequestBody& request) {
  const Message message(request);
  kv::Signed parts = kv::split_signed(message.bytes());
  parts.caller.lease_keys = prefixes;
  message.replace(kv::signed_by(parts.caller, parts.message));
}

std::vector<kv::KeyPrefix> take_lease_keys(net::RequestBody& request) {
  const Message message(request);
  kv::Signed parts = message.exists() ? kv::split_signed(message.bytes()) : kv::Signed();
  std::vector<kv::KeyPrefix> prefixes = std::exchange(parts.caller.lease_keys, {});
  if (prefixes.empty()) return {};
  const bool has_user = parts.caller.kind != kv::Caller::Kind::nobody;
  message.replace(has_user ? kv::signed_by(parts.caller, parts.message) : Bytes(parts.message));
  return prefixes;
}

Result<> verdict_on_leases(const net::Reply& reply, bool is_write) {
  if (reply.error.code == Code::denied) return std::unexpected(reply.error);
  const auto is_foreign = [](const auto& decoded) {
    const auto* const denied = decoded ? std::get_if<kv::Denied>(&*decoded) : nullptr;
    return denied != nullptr && denied->why == kv::Denial::foreign_lease;
  };
  const auto* const result = std::get_if<net::Data>(&reply.body);
  if (result == nullptr || result->data.size() > denial_bytes_max) return {};
  const bool is_refused = is_write ? is_foreign(kv::decode_revision_outcome(result->data))
                                   : is_foreign(kv::decode_revision_answer(result->data));
  return is_refused ? std::unexpected(kv::error_of(kv::Denial::foreign_lease)) : Result<>();
}

StoreUsers::StoreUsers(node::Node& member, const kv::StoreUsage& usage, std::string host_name)
    : member_(member), usage_(usage), host_name_(std::move(host_name)) {
  if (usage_.has_revisions) last_change_ = last_change_of_users(member_.core(), usage_.account_changes != 0);
}

// True if the entry at `last_change_` is applied. If a leader has truncated the log before that index, it is enough
// that the whole log is applied.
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

// Lets the request use only leases whose keys all lie within `prefixes`. From group version 14 on, adds the prefixes to
// the request (kv::Caller::lease_keys), so that the store enforces them. An older group may not understand that field.
// There, this function instead returns a check that looks up the request's leases beforehand.
Result<MachineRules::Check> StoreUsers::limit_leases(const std::vector<kv::KeyPrefix>& prefixes, raft::Version version,
                                                     net::RequestBody& request) {
  if (version >= versions::v14) {
    sign_lease_keys(prefixes, request);
    return nullptr;
  }
  const kv::Signed parts = kv::split_signed(Message(request).bytes());
  const auto needs_in = [](const auto& decoded) {
    return decoded ? Result<kv::Needs>(kv::needs_of(*decoded)) : fail(decoded);
  };
  const Result<kv::Needs> needs = roles::is_write(request)
                                      ? needs_in(kv::decode_revision_command_without_values(parts.message))
                                      : needs_in(kv::decode_revision_query(parts.message));
  if (!needs) return fail(needs);
  return check_of(member_, {.kind = kv::Caller::Kind::node, .lease_keys = prefixes}, {.leases = needs->leases},
                  node::ReadMode::follower);
}

// While this member's list of users may be out of date, refuses requests that depend on user rights. Local reads are
// refused even if a node sends them, because the store checks the rights of the node's client. Requests of root are
// not refused for this reason, because root always exists while authentication is on.
Result<MachineRules::Check> StoreUsers::admit(const node::Principal* sender, net::RequestBody& request) {
  const bool is_trusted = sender == nullptr || trusts(*sender);
  if (sender == nullptr || sender->common_name != kv::root_name) {
    const bool is_local = is_local_read(request);
    const bool needs_users = is_local || (!is_trusted && !is_open_to_all(request));
    const bool has_certificate = !is_trusted && !(sender->names.empty() && sender->common_name.empty());
    // Refuse the request if this member has forwarded a write that took rights away, and has not applied it yet. Reads,
    // writes and session requests (is_for_member()) are exempt here: writes go on to the leader, and local reads get
    // the same check later.
    const bool lacks_restriction = needs_users && !is_for_member(request) && !check_restrictions();
    if (lacks_restriction || (needs_users && !are_known()) || (is_local && has_certificate && is_joining())) {
      return std::unexpected(unknown_users());
    }
  }
  if (is_trusted) return nullptr;
  const auto needs = sign_for_store(usage_, *sender, request);
  if (!needs) return fail(needs);
  return *needs ? check_of(member_, caller_of(*sender), **needs) : nullptr;
}

Result<MachineRules::Check> StoreUsers::admit_root(const node::Principal& sender) {
  if (trusts(sender)) return nullptr;
  const bool can_judge = are_known() && check_restrictions();
  if (!can_judge && sender.common_name != kv::root_name) return std::unexpected(unknown_users());
  return usage_.account_changes == 0 ? nullptr : check_of(member_, caller_of(sender), {.rank = Rank::root});
}

}  // namespace zraft::host
