// SPDX-License-Identifier: Apache-2.0
//
// See access.h.
#include "zraft/roles/access.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "zraft/kv/messages.h"
#include "zraft/kv/revisions.h"
#include "zraft/net/peer_name.h"
#include "zraft/node/guarded.h"

namespace zraft::roles {
namespace {

constexpr std::size_t key_bytes_shown = 100;

using Parts = std::vector<KeyAccess>;

// In the order of their numbers on the wire, which never change.
constexpr auto rights_of_messages = [] {
  constexpr std::array names{"Propose",       "Query",         "GetStatus",          "CheckPeer",    "StartPeer",
                             "UndoPeer",      "ChangeMembers", "TransferLeadership", "DestroyPeer",  "SaveSnapshot",
                             "OpenSession",   "SessionWrite",  "KeepAlive",          "CloseSession", "Watch",
                             "CancelWatch",   "RestorePeer",   "UpgradeGroup",       "QueryChanges", "AwaitStatus",
                             "SessionWrites", "EnsureGroup",   "GetNodeStatus",      "PauseSpare",   "ReadLog"};
  static_assert(names.size() == std::variant_size_v<net::AnyRequest>, "add the message here and to rights_table.h");
  std::array<Right, names.size()> rows{};
  std::ranges::transform(names, rows.begin(), [](const char* name) { return right_of(Port::listen, name); });
  return rows;
}();

Role role_for(Need need) {
  switch (need) {
    case Need::nothing: return Role::none;
    case Need::read_keys:
    case Need::read_group:
    case Need::read_all: return Role::read;
    case Need::write_keys:
    case Need::write_part:
    case Need::write_group: return Role::write;
    case Need::repair:
    case Need::admin: return Role::admin;
  }
  UNREACHABLE("unknown need");
}

// A group that does not run here may be a store.
bool needs_admin(const net::RequestBody& request, const Result<KeyFinder>& keys) {
  const auto holds = [find = keys.value_or(kv::key_finder()).needs_admin](BytesView command) {
    return find != nullptr && node::guarded([&] { return Result<bool>(find(command)); }).value_or(true);
  };
  if (const auto* propose = std::get_if<net::Propose>(&request)) return holds(propose->data);
  if (const auto* write = std::get_if<net::SessionWrite>(&request)) return holds(write->data.bytes);
  const auto* writes = std::get_if<net::SessionWrites>(&request);
  return writes != nullptr && std::ranges::any_of(writes->commands, holds);
}

Need need_of(const net::RequestBody& request, const Result<KeyFinder>& keys) {
  if (needs_admin(request, keys)) return Need::admin;
  const auto* query = std::get_if<net::Query>(&request);
  const bool renews =
      query != nullptr && is_of_store(keys) && kv::is_renewing_query(kv::split_signed(query->data).message);
  return renews ? Need::write_keys : right_of(request).need;
}

Result<Parts> parts_of_message(BytesView message, bool is_command, const Result<KeyFinder>& keys) {
  if (!keys) return fail(keys);
  const Parts whole{{.is_write = is_command}};
  const auto find = is_command ? keys->of_command : keys->of_query;
  return find == nullptr ? whole : node::guarded([&] { return Result<Parts>(find(message)); }).value_or(whole);
}

Result<Parts> parts_of_commands(const raft::Commands& commands, const Result<KeyFinder>& keys) {
  Parts all;
  for (const BytesView command : commands) {
    Result<Parts> parts = parts_of_message(command, true, keys);
    if (!parts) return parts;
    std::ranges::move(*parts, std::back_inserter(all));
  }
  return all;
}

// Returns the parts of the group that the request uses.
Result<Parts> parts_of(const net::RequestBody& request, const Result<KeyFinder>& keys) {
  if (const auto* propose = std::get_if<net::Propose>(&request)) return parts_of_message(propose->data, true, keys);
  const auto* write = std::get_if<net::SessionWrite>(&request);
  if (write != nullptr) return parts_of_message(write->data.bytes, true, keys);
  if (const auto* writes = std::get_if<net::SessionWrites>(&request)) return parts_of_commands(writes->commands, keys);
  if (const auto* query = std::get_if<net::Query>(&request)) return parts_of_message(query->data, false, keys);
  if (const auto* query = std::get_if<net::QueryChanges>(&request)) return parts_of_message(query->data, false, keys);
  const auto* watch = std::get_if<net::Watch>(&request);
  if (watch == nullptr) return {};  // of a session
  if (!watch->after || !keys || keys->of_query == nullptr) return parts_of_message(watch->query, false, keys);
  Parts parts;
  for (const node::Watchable& any : watch->watchable) parts.push_back({.start = any.key});
  return parts;
}

bool covers(const Rule& rule, Role role, const std::string& group) {
  if (rule.role == Role::admin) return true;
  // The group of the roles can be read like others, but a client must not give itself a role.
  if (role >= Role::write && group == roles_group) return false;
  return rule.role >= role && (rule.group.empty() || rule.group == group);
}

// Keys can contain any bytes, and log lines and error messages cannot.
std::string shown(BytesView key) {
  std::string text(key.substr(0, key_bytes_shown));
  std::ranges::replace_if(
      text, [](unsigned char c) { return c < ' ' || c == 0x7f || c == '"'; }, '?');
  return "\"" + text + (key.size() > key_bytes_shown ? "...\"" : "\"");
}

Error denial(const Rights& rights, const node::Principal* client, const std::string& what) {
  std::string text = text_of(*client) + " may not " + what;
  text += rights.rules.empty() ? ": it has no role" : ": it has only the roles " + text_of(rights.rules);
  return {Code::denied, text + "; an admin can change them with `zraft role set`"};
}

Error unknown_roles() {
  return {Code::loading, std::string("the roles are not known yet, because the group ") + roles_group +
                             " does not run on this node, or has no leader, or most other nodes do not answer; try "
                             "again, or use the certificate of a node"};
}

// Decides what does not depend on keys. False: the client has rules, but none for the whole of this need.
Result<bool> has_whole(const Rights& rights, const node::Principal* client, Need need, const std::string& group) {
  using Kind = Rights::Kind;
  if (need == Need::nothing || rights.kind == Kind::everything) return true;
  if (rights.kind == Kind::repairs && need == Need::repair) return true;
  if (rights.kind == Kind::other_node) {
    if (need == Need::read_all || (need == Need::read_keys && group == roles_group)) return true;
    return fail(Code::denied, "the node " + text_of(*client) + " has no member of the group " + roles_group +
                                  ", so it may not send requests; use another node, or see zraft health");
  }
  if (rights.kind != Kind::by_rules) return std::unexpected(unknown_roles());
  return std::ranges::any_of(rights.rules, [&](const Rule& rule) {
    return covers(rule, role_for(need), group) && (need == Need::read_all ? rule.group : rule.prefix).empty();
  });
}

Result<> check_hosts(const KnownRoles& known, const net::RequestBody& request) {
  if (membership_in(request).members.empty()) return {};
  raft::Membership wanted = membership_in(request);
  const auto* start = std::get_if<net::StartPeer>(&request);
  // It joins a group, whose other members are not new. The leader adds this host to `_roles` before it adds the member.
  if (start != nullptr && wanted.find(start->self) == nullptr) {
    if (net::name_in(start->peer) == known.self) return {};
    wanted.members = {{start->self, start->peer}};
  }
  const std::vector<raft::Member> without = members_without_roles(known, wanted);
  if (without.empty()) return {};
  return std::unexpected(has_no_roles(without.front()));
}

Result<> check_new_roles(const KnownRoles& known, const node::Principal* client, BytesView bytes) {
  auto roles = roles_in_command(bytes);
  if (!roles) return fail(roles);
  if (roles->empty()) {
    return fail(Code::bad_request,
                std::string("no client would have a role; to turn off roles, run: zraft destroy ") + roles_group);
  }
  const KnownRoles after{.state = KnownRoles::State::known, .roles = std::move(*roles), .hosts = known.hosts};
  if (is_admin(rights_of(after, client))) return {};
  std::string name = client->names.empty() ? client->common_name : client->names.front();
  if (!check_client_name(name)) name = any_client;
  return fail(Code::bad_request, "this client would not be an admin any more; first run: zraft role set " + name +
                                     " admin, or use the certificate of another admin");
}

std::string owner_name_of(const node::Principal& client) {
  return client.names.empty() ? text_of(client) : client.names.front();
}

std::string verb_of(const net::RequestBody& request) {
  return std::visit(
      []<class Body>(const Body& body) -> std::string {
        if constexpr (std::is_same_v<Body, net::Propose> || std::is_same_v<Body, net::SessionWrite>) return "write";
        if constexpr (std::is_same_v<Body, net::SessionWrites>) return "write";
        if constexpr (std::is_same_v<Body, net::Query>) return "read";
        if constexpr (std::is_same_v<Body, net::Watch> || std::is_same_v<Body, net::QueryChanges>) return "watch";
        if constexpr (std::is_same_v<Body, net::SaveSnapshot>) return "write a snapshot";
        if constexpr (std::is_same_v<Body, net::ReadLog>) return "read the log";
        if constexpr (std::is_same_v<Body, net::UpgradeGroup>) return "raise the version";
        if constexpr (std::is_same_v<Body, net::ChangeMembers>) return "change the members";
        if constexpr (std::is_same_v<Body, net::TransferLeadership>) return "transfer the leadership";
        if constexpr (std::is_same_v<Body, net::CheckPeer>) return "check for a new member " + body.peer;
        if constexpr (std::is_same_v<Body, net::StartPeer>) return "start the member " + body.peer;
        if constexpr (std::is_same_v<Body, net::RestorePeer>) return "restore the member " + body.peer;
        if constexpr (std::is_same_v<Body, net::EnsureGroup>) return "form or join";
        if constexpr (std::is_same_v<Body, net::PauseSpare>) return "pause or resume the spare";
        if constexpr (std::is_same_v<Body, net::UndoPeer>) return "undo the creation of a member";
        if constexpr (std::is_same_v<Body, net::DestroyPeer>) return "destroy a member";
        if constexpr (std::is_same_v<Body, net::OpenSession> || std::is_same_v<Body, net::KeepAlive> ||
                      std::is_same_v<Body, net::CloseSession>) {
          return "use sessions";
        }
        return "read the status";
      },
      static_cast<const net::AnyRequest&>(request));
}

std::string describe_parts(const net::RequestBody& request, const Parts& parts) {
  std::string text = verb_of(request);
  if (!parts.empty() && !parts.back().start.empty()) text += " " + shown(parts.back().start);
  if (std::holds_alternative<net::PauseSpare>(request)) return text;
  return text + " in the group " + group_of(request).substr(0, key_bytes_shown);
}

}  // namespace

const std::string& group_of(const net::RequestBody& request) {
  static const std::string none;
  return std::visit(
      [](const auto& body) -> const std::string& {
        if constexpr (requires { body.group; }) {
          return body.group;
        } else {
          return none;
        }
      },
      static_cast<const net::AnyRequest&>(request));
}

bool is_of_store(const Result<KeyFinder>& keys) { return keys && keys->needs_admin == kv::key_finder().needs_admin; }

const Right& right_of(const net::RequestBody& request) { return rights_of_messages.at(request.index()); }

const raft::Membership& membership_in(const net::RequestBody& request) {
  static const raft::Membership none;
  if (const auto* start = std::get_if<net::StartPeer>(&request)) return start->membership;
  if (const auto* restore = std::get_if<net::RestorePeer>(&request)) return restore->membership;
  const auto* ensure = std::get_if<net::EnsureGroup>(&request);
  return ensure == nullptr ? none : ensure->first;
}

Result<Roles> roles_in_command(BytesView bytes) {
  const auto command = kv::decode_command(bytes);
  const auto* transaction = command ? std::get_if<kv::Transaction>(&*command) : nullptr;
  if (transaction == nullptr || transaction->writes.size() != 1 || transaction->writes.front().key != roles_key ||
      !transaction->writes.front().value) {
    return fail(Code::bad_request, std::string("the group ") + roles_group +
                                       " contains only the roles of clients; change them with `zraft role`");
  }
  return parse_roles(*transaction->writes.front().value);
}

Result<> check_access(const Rights& rights, const node::Principal* client, const net::RequestBody& request,
                      const Result<KeyFinder>& keys) {
  if (rights.kind == Rights::Kind::everything) return {};
  const Need need = need_of(request, keys);
  const std::string& group = group_of(request);
  const Result<bool> is_allowed = has_whole(rights, client, need, group);
  if (!is_allowed) return fail(is_allowed);
  if (*is_allowed) return {};
  const Role role = role_for(need);
  const auto has = [&](Role needed, BytesView start) {
    return std::ranges::any_of(
        rights.rules, [&](const Rule& rule) { return covers(rule, needed, group) && start.starts_with(rule.prefix); });
  };
  const bool has_some = std::ranges::any_of(rights.rules, [&](const Rule& rule) { return covers(rule, role, group); });
  if (!has_some || is_checked_by_port(need)) return std::unexpected(denial(rights, client, describe(request, keys)));
  const Result<Parts> parts = parts_of(request, keys);
  if (!parts) return fail(parts);
  for (const KeyAccess& part : *parts) {
    if (has(part.is_write ? Role::write : Role::read, part.start)) continue;
    return std::unexpected(denial(rights, client, describe_parts(request, {part})));
  }
  return {};
}

Result<> check_right(const Rights& rights, const node::Principal* client, const Right& right,
                     const std::string& group) {
  const Result<bool> is_allowed = has_whole(rights, client, right.need, group);
  if (!is_allowed) return fail(is_allowed);
  if (*is_allowed) return {};
  const Role role = role_for(right.need);
  const std::vector<Rule> needed{{role, role == Role::admin || right.need == Need::read_all ? "" : group}};
  return std::unexpected(denial(rights, client,
                                "use " + std::string(right.name) + ", which needs the role " + text_of(needed) +
                                    (right.need == Need::read_all ? " for all groups" : "")));
}

Result<> check_snapshot_access(const Rights& rights, const node::Principal* client) {
  return check_right(rights, client, right_of(Port::listen, "FetchSnapshot"), {});
}

Result<> check_effect_on_roles(const KnownRoles& known, const node::Principal* client,
                               const net::RequestBody& request) {
  if (group_of(request) != roles_group) return check_hosts(known, request);
  if (std::holds_alternative<net::SessionWrites>(request)) return std::unexpected(only_single_writes());
  if (const auto* propose = std::get_if<net::Propose>(&request)) return check_new_roles(known, client, propose->data);
  const auto* write = std::get_if<net::SessionWrite>(&request);
  return write == nullptr ? Result<>() : check_new_roles(known, client, write->data.bytes);
}

std::vector<raft::Member> members_without_roles(const KnownRoles& known, const raft::Membership& wanted) {
  std::vector<raft::Member> without;
  if (known.state != KnownRoles::State::known) return without;
  std::ranges::copy_if(wanted.members, std::back_inserter(without), [&known](const raft::Member& member) {
    const auto peer = net::parse_peer(member.peer);
    return peer && std::ranges::find(known.hosts, peer->name) == known.hosts.end();
  });
  return without;
}

std::optional<std::string> leaving_admin(const KnownRoles& known, const raft::Membership& wanted) {
  const bool is_known = known.state == KnownRoles::State::known;
  if (is_known && known.roles.empty()) return std::nullopt;
  for (const std::string& host : known.hosts) {
    const auto is_there = [&host](const raft::Member& member) { return net::name_in(member.peer) == host; };
    if (std::ranges::none_of(wanted.members, is_there) && !(is_known && known.roles.contains(host))) return host;
  }
  return std::nullopt;
}

Error has_no_roles(const raft::Member& member) {
  return {Code::bad_request, "the node " + net::name_in(member.peer) +
                                 " does not know the roles of clients; first run: zraft add " + roles_group + " " +
                                 member.peer};
}

void sign(const Rights& rights, const node::Principal* client, net::RequestBody& request) {
  std::string name;
  if (client != nullptr && (!is_admin(rights) || std::holds_alternative<net::OpenSession>(request))) {
    name = owner_name_of(*client);
  }
  const bool may_name_another = client != nullptr && client->may_be_host && is_admin(rights);
  std::visit(
      [&](auto& body) {
        if constexpr (requires { body.client; }) {
          if (!may_name_another || body.client.empty()) body.client = name;
        }
      },
      static_cast<net::AnyRequest&>(request));
}

void limit_to_own_sessions(const node::Principal& client, net::RequestBody& request) {
  std::visit(
      [&client](auto& body) {
        if constexpr (requires { body.client; }) body.client = owner_name_of(client);
      },
      static_cast<net::AnyRequest&>(request));
}

void open_sessions_to_admin(const Rights& rights, net::RequestBody& request) {
  if (!is_admin(rights) || std::holds_alternative<net::OpenSession>(request)) return;
  std::visit(
      [](auto& body) {
        if constexpr (requires { body.client; }) body.client.clear();
      },
      static_cast<net::AnyRequest&>(request));
}

std::string describe(const net::RequestBody& request, const Result<KeyFinder>& keys) {
  return describe_parts(request, parts_of(request, keys).value_or(Parts()));
}

bool is_write(const net::RequestBody& request) {
  return std::holds_alternative<net::Propose>(request) || std::holds_alternative<net::SessionWrite>(request) ||
         std::holds_alternative<net::SessionWrites>(request);
}

Error only_single_writes() {
  return {Code::unsupported, "this node checks or logs each of these writes: send them one by one"};
}

bool is_administrative(const net::RequestBody& request) {
  if (is_write(request)) return group_of(request) == roles_group;
  return role_for(right_of(request).need) == Role::admin && !std::holds_alternative<net::CheckPeer>(request);
}

}  // namespace zraft::roles
