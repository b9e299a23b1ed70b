// SPDX-License-Identifier: Apache-2.0
//
// See access.h.
#include "zraft/roles/access.h"

#include <algorithm>
#include <iterator>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "zraft/kv/messages.h"
#include "zraft/node/guarded.h"

namespace zraft::roles {
namespace {

constexpr std::size_t key_bytes_shown = 100;

using Parts = std::vector<KeyAccess>;

Role role_for(const net::RequestBody& request) {
  return std::visit(
      []<class Body>(const Body&) {
        constexpr bool is_free = std::is_same_v<Body, net::GetStatus> || std::is_same_v<Body, net::AwaitStatus> ||
                                 std::is_same_v<Body, net::CancelWatch>;
        constexpr bool is_read = std::is_same_v<Body, net::Query> || std::is_same_v<Body, net::Watch> ||
                                 std::is_same_v<Body, net::QueryChanges> || std::is_same_v<Body, net::SaveSnapshot>;
        constexpr bool is_write = std::is_same_v<Body, net::Propose> || std::is_same_v<Body, net::SessionWrite> ||
                                  std::is_same_v<Body, net::OpenSession> || std::is_same_v<Body, net::KeepAlive> ||
                                  std::is_same_v<Body, net::CloseSession> || std::is_same_v<Body, net::SessionWrites>;
        return is_free ? Role::none : is_read ? Role::read : is_write ? Role::write : Role::admin;
      },
      static_cast<const net::AnyRequest&>(request));
}

Result<Parts> parts_of_message(BytesView message, bool is_command, const Result<KeyFinder>& keys) {
  if (!keys) return fail(keys);
  const Parts whole{{.is_write = is_command}};
  const auto find = is_command ? keys->of_command : keys->of_query;
  return find == nullptr ? whole : node::guarded([&] { return Result<Parts>(find(message)); }).value_or(whole);
}

Result<Parts> parts_of_commands(const net::SessionWrites::Commands& commands, const Result<KeyFinder>& keys) {
  Parts all;
  for (const BytesView command : commands.list) {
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
  if (std::holds_alternative<net::SaveSnapshot>(request)) return Parts{KeyAccess{}};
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
                             " does not run on this node, or has no leader; try again, or use the certificate of a "
                             "node"};
}

Result<> check_hosts(const KnownRoles& known, const net::RequestBody& request) {
  raft::Membership wanted;
  if (const auto* start = std::get_if<net::StartPeer>(&request)) {
    wanted = start->membership;
    // It joins a group, whose other members are not new.
    if (wanted.find(start->self) == nullptr) wanted.members = {{start->self, start->peer}};
  }
  if (const auto* restore = std::get_if<net::RestorePeer>(&request)) wanted = restore->membership;
  if (const auto* ensure = std::get_if<net::EnsureGroup>(&request)) wanted = ensure->first;
  const std::vector<raft::Member> without = members_without_roles(known, wanted);
  if (without.empty()) return {};
  return std::unexpected(has_no_roles(without.front()));
}

Result<> check_new_roles(const KnownRoles& known, const node::Principal* client, BytesView bytes) {
  const auto command = kv::decode_command(bytes);
  const auto* transaction = command ? std::get_if<kv::Transaction>(&*command) : nullptr;
  if (transaction == nullptr || transaction->writes.size() != 1 || transaction->writes.front().key != roles_key ||
      !transaction->writes.front().value) {
    return fail(Code::bad_request, std::string("the group ") + roles_group +
                                       " contains only the roles of clients; change them with `zraft role`");
  }
  auto roles = parse_roles(*transaction->writes.front().value);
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
        if constexpr (std::is_same_v<Body, net::UpgradeGroup>) return "raise the version";
        if constexpr (std::is_same_v<Body, net::ChangeMembers>) return "change the members";
        if constexpr (std::is_same_v<Body, net::TransferLeadership>) return "transfer the leadership";
        if constexpr (std::is_same_v<Body, net::CheckPeer>) return "check for a new member " + body.peer;
        if constexpr (std::is_same_v<Body, net::StartPeer>) return "start the member " + body.peer;
        if constexpr (std::is_same_v<Body, net::RestorePeer>) return "restore the member " + body.peer;
        if constexpr (std::is_same_v<Body, net::EnsureGroup>) return "form or join";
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

Result<> check_access(const Rights& rights, const node::Principal* client, const net::RequestBody& request,
                      const Result<KeyFinder>& keys) {
  if (rights.kind == Rights::Kind::everything) return {};
  const Role role = role_for(request);
  if (role == Role::none) return {};
  if (rights.kind == Rights::Kind::unknown) return std::unexpected(unknown_roles());
  const std::string& group = group_of(request);
  const auto has = [&](Role needed, BytesView start) {
    return std::ranges::any_of(
        rights.rules, [&](const Rule& rule) { return covers(rule, needed, group) && start.starts_with(rule.prefix); });
  };
  if (has(role, {})) return {};
  const bool has_some = std::ranges::any_of(rights.rules, [&](const Rule& rule) { return covers(rule, role, group); });
  if (!has_some) return std::unexpected(denial(rights, client, describe(request, keys)));
  const Result<Parts> parts = parts_of(request, keys);
  if (!parts) return fail(parts);
  for (const KeyAccess& part : *parts) {
    if (has(part.is_write ? Role::write : Role::read, part.start)) continue;
    return std::unexpected(denial(rights, client, describe_parts(request, {part})));
  }
  return {};
}

Result<> check_snapshot_access(const Rights& rights, const node::Principal* client) {
  if (rights.kind == Rights::Kind::everything) return {};
  if (rights.kind == Rights::Kind::unknown) return std::unexpected(unknown_roles());
  const auto reads_all = [](const Rule& rule) { return rule.role >= Role::read && rule.group.empty(); };
  if (std::ranges::any_of(rights.rules, reads_all)) return {};
  return std::unexpected(denial(rights, client, "read snapshots, which needs the role read for all groups"));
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

Error has_no_roles(const raft::Member& member) {
  return {Code::bad_request, "the node " + member.peer.substr(0, member.peer.find('@')) +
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
  return role_for(request) == Role::admin && !std::holds_alternative<net::CheckPeer>(request);
}

}  // namespace zraft::roles
