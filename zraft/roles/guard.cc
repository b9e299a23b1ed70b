// SPDX-License-Identifier: Apache-2.0
//
// See guard.h.
#include "zraft/roles/guard.h"

#include <algorithm>
#include <variant>

namespace zraft::roles {
namespace {

constexpr std::uint64_t refusals_per_second = 10;  // the limit on logged refusals, so that a client cannot fill the log
constexpr Duration start_pause = Duration::milliseconds(10);
constexpr Right of_all_keys = right_of(Port::listen, "SessionWrites");

using Way = net::Requester::Way;

// Checks a request that batches the writes of several clients. Such requests come from a front end, the HTTP or etcd
// server. If the batch is refused, the front end resends its items one by one, so each client gets its own verdict.
Result<> check_shared(const KnownRoles& known, const net::Requesters& clients, const net::RequestBody& request) {
  for (const auto& client : clients) {
    const Rights rights = rights_of(known, *client);
    Result<> allowed = check_right(rights, &client->certificate, of_all_keys, group_of(request));
    if (allowed) allowed = check_access(rights, &client->certificate, request);
    if (!allowed) return allowed;
  }
  return {};
}

// Checks the request of one client. If the request names leases, it may be allowed only on the condition that their
// keys have certain prefixes (Verdict::lease_keys). Returns those prefixes, or none if there is no such condition.
Result<std::vector<kv::KeyPrefix>> check_alone(const Rights& rights, const node::Principal& client,
                                               const net::RequestBody& request, const Result<KeyFinder>& keys) {
  const Result<> whole = check_access(rights, &client, request, keys);
  if (whole) return {};
  const bool may_name_leases = std::holds_alternative<net::Propose>(request) ||
                               std::holds_alternative<net::SessionWrite>(request) ||
                               std::holds_alternative<net::Query>(request);
  if (whole.error().code != Code::denied || !may_name_leases || !is_of_store(keys)) return fail(whole);
  if (const Result<> rest = check_access(rights, &client, request, kv::key_finder_without_leases()); !rest) {
    return fail(rest);
  }
  std::vector<kv::KeyPrefix> prefixes;
  for (const Rule& rule : rights.rules) {
    const bool applies = rule.role >= Role::read && (rule.group.empty() || rule.group == group_of(request));
    if (applies) prefixes.push_back({.start = rule.prefix, .may_write = rule.role >= Role::write});
  }
  if (prefixes.empty()) return fail(whole);
  return prefixes;
}

}  // namespace

// A node that has left `_roles`, the group that stores the roles, learns of role changes too late. Such a node treats
// the roles as unknown for the clients of its HTTP and etcd ports.
Rights rights_of(const KnownRoles& known, const net::Requester& client) {
  if (known.has_left && client.way == Way::front_end) return {.kind = Rights::Kind::unknown};
  return rights_of(known, &client.certificate, client.way == Way::link_of_node);
}

void Guard::set_roles(KnownRoles roles) {
  const std::lock_guard lock(mutex_);
  is_open_ = roles.state == KnownRoles::State::off && !settings_.logs_writes;
  roles_ = std::make_shared<const KnownRoles>(std::move(roles));
}

std::shared_ptr<const KnownRoles> Guard::roles() const {
  const std::lock_guard lock(mutex_);
  return roles_;
}

Result<Verdict> Guard::admit(const Caller& caller, net::RequestBody& request, Instant now,
                             const Result<KeyFinder>& keys) {
  if (caller.is_this_node()) return {};
  if (const Result<> open = check_peers_only(caller); !open && right_of(request).user != User::nobody)
    return fail(open);
  const net::Requesters& clients = caller.requesters();
  if (clients.empty() && group_of(request) != roles_group && membership_in(request).members.empty()) return {};
  Verdict verdict{.roles = roles()};
  const KnownRoles& known = *verdict.roles;
  const net::Requester* const client = clients.empty() ? nullptr : clients.front().get();
  const bool is_of_front_end = client != nullptr && client->way == Way::front_end;
  if (clients.size() > 1 || (is_of_front_end && std::holds_alternative<net::SessionWrites>(request))) {
    if (const Result<> allowed = check_shared(known, clients, request); !allowed) return fail(allowed);
  } else if (client != nullptr) {
    const Rights rights = rights_of(known, *client);
    auto lease_keys = check_alone(rights, client->certificate, request, keys);
    if (!lease_keys) return refuse(caller, lease_keys.error(), now);
    verdict.lease_keys = std::move(*lease_keys);
    is_of_front_end ? open_sessions_to_admin(rights, request) : sign(rights, &client->certificate, request);
    // Kind::repairs means that the current roles are unknown, so the client might have lost its admin role. Ignore its
    // claim that the whole group is being destroyed (`ends_group`). The roles then stay in force until every member of
    // `_roles`, the group that stores them, has been destroyed.
    auto* const destruction = std::get_if<net::DestroyPeer>(&request);
    if (destruction != nullptr && rights.kind == Rights::Kind::repairs) destruction->ends_group = false;
  }
  // Skip check_effect_on_roles() if this node's HTTP or etcd server is about to forward the request. The node that
  // receives the request runs the check.
  if (is_of_front_end && caller.sender() == nullptr && group_of(request) != roles_group) return verdict;
  const Result<> harmless = check_effect_on_roles(known, client == nullptr ? nullptr : &client->certificate, request);
  if (!harmless) return fail(harmless);
  return verdict;
}

Result<> Guard::admit_to_snapshot(const Caller& caller, Instant now) {
  if (const Result<> open = check_peers_only(caller); !open) return refuse(caller, open.error(), now);
  for (const auto& client : caller.requesters()) {
    KnownRoles known = *roles();
    // A damaged member must be able to fetch a snapshot even while this node cannot confirm the current roles. So a
    // request from another node is checked against the newest roles on this node's disk, if there are any.
    if (client->way == Way::link_of_node && !known.roles.empty()) known.state = KnownRoles::State::known;
    const Result<> allowed = check_snapshot_access(rights_of(known, *client), &client->certificate);
    if (!allowed) return refuse(caller, allowed.error(), now);
  }
  return {};
}

Result<> Guard::confirm(const Verdict& verdict, const net::Requesters& clients) const {
  if (verdict.roles == nullptr) return {};
  const std::shared_ptr<const KnownRoles> known = roles();
  const auto keeps_rights = [&](const auto& client) {
    const Rights now = rights_of(*known, *client);
    return is_admin(now) || now == rights_of(*verdict.roles, *client);
  };
  if (known == verdict.roles || std::ranges::all_of(clients, keeps_rights)) return {};
  return fail(Code::busy, "the roles of this client have changed while its request waited; try again");
}

Result<> Guard::check_peers_only(const Caller& caller) const {
  if (!settings_.serves_only_peers || caller.sender() == nullptr || caller.sender()->may_be_host) return {};
  return fail(Code::denied, "this port of node " + settings_.node +
                                " serves only other nodes (peers_only); use etcdctl with a client URL");
}

Result<> Guard::refuse_early(const net::Requesters& clients, net::RequestBody request, Instant now) {
  const std::shared_ptr<const KnownRoles> known = roles();
  const auto verdict = admit({nullptr, clients}, request, now);
  const bool may_wait = !verdict && verdict.error().code == Code::loading && (known->is_starting || known->is_forming);
  return verdict || may_wait ? Result<>() : fail(verdict);
}

bool Guard::may_write_all(const net::Requester& client, const std::string& group) const {
  return check_right(rights_of(*roles(), client), &client.certificate, of_all_keys, group).has_value();
}

// NOLINTNEXTLINE(misc-no-recursion): through a timer
void Guard::admit_route(node::Loop& loop, std::shared_ptr<const net::Requester> client, const Right& right,
                        std::string group, MoveOnlyFunction<void(const Result<>&)> then) {
  const std::shared_ptr<const KnownRoles> known = roles();
  if (known->is_starting) {
    loop.wake_at(loop.now() + start_pause, [this, &loop, client = std::move(client), right, group = std::move(group),
                                            then = std::move(then)]() mutable {
      admit_route(loop, std::move(client), right, std::move(group), std::move(then));
    });
    return;
  }
  if (!is_checked_by_port(right.need)) return then({});
  const Result<> allowed = check_right(rights_of(*known, *client), &client->certificate, right, group);
  if (!allowed) log_refusal(*client, allowed.error(), loop.now());
  then(allowed);
}

// --- the audit log ---

bool Guard::is_audited(const net::RequestBody& request) const {
  return settings_.logs_changes && (is_administrative(request) || (settings_.logs_writes && is_write(request)));
}

Audited Guard::audited(const net::Requester& client, const net::RequestBody& request,
                       const Result<KeyFinder>& keys) const {
  if (!is_audited(request)) return nullptr;
  const std::string what = describe(request, is_of_store(keys) ? kv::key_finder_without_leases() : keys);
  return [log = settings_.log, line = "audit: " + text_of(client.certificate) + " at " + client.address + ": " +
                                      what](const Error& outcome) {
    const bool is_done = outcome.code == Code::ok;
    log(LogLevel::info, line + ": " + (is_done ? "done" : std::string(name_of(outcome.code)) + ", " + outcome.text));
  };
}

std::unexpected<Error> Guard::refuse(const Caller& caller, Error why, Instant now) {
  if (!caller.requesters().empty()) log_refusal(*caller.requesters().front(), why, now);
  return std::unexpected(std::move(why));
}

void Guard::log_refusal(const net::Requester& client, const Error& why, Instant now) {
  if (!settings_.logs_changes || why.code != Code::denied) return;
  std::string text = "audit: refused a request from " + client.address + ": " + why.text;
  {
    const std::lock_guard lock(mutex_);
    if (second_end_ <= now) {
      second_end_ = now + Duration::seconds(1);
      logged_ = 0;
    }
    if (++logged_ > refusals_per_second) return void(++unreported_);
    if (const std::uint64_t others = std::exchange(unreported_, 0); others > 0) {
      text += " (" + std::to_string(others) + " other refused requests were not logged)";
    }
  }
  settings_.log(LogLevel::warning, text);
}

}  // namespace zraft::roles
