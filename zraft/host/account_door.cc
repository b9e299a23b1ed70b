// SPDX-License-Identifier: Apache-2.0
//
// See account_door.h.
#include "zraft/host/account_door.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "zraft/kv/revisions.h"
#include "zraft/net/peer_name.h"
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

}  // namespace

bool is_open_to_all(const net::RequestBody& request) { return roles::right_of(request).user == roles::User::nobody; }

bool is_local_read(const net::RequestBody& request) {
  const auto* query = std::get_if<net::Query>(&request);
  if (query == nullptr) return std::holds_alternative<net::QueryChanges>(request);
  return query->consistency == net::Consistency::stale || query->consistency == net::Consistency::after;
}

Error unknown_users() {
  return {Code::loading,
          "this member does not know the users of etcd until it has caught up with a leader; try again, "
          "or use the certificate of root or of its node"};
}

bool is_node_of(const raft::Member& member, const node::Principal& client) {
  return client.may_be_host && client.has(net::name_in(member.peer));
}

bool is_trusted(const kv::StoreUsage& store, const raft::Membership& members, const node::Principal& client,
                const std::string& own_name) {
  if (!store.has_revisions) return true;
  const auto is_its = [&client](const raft::Member& one) { return is_node_of(one, client); };
  return (client.may_be_host && client.has(own_name)) || std::ranges::any_of(members.members, is_its);
}

// A client's own signature is removed even while authentication seems to be off, because this member may lag.
Result<std::optional<kv::Needs>> sign_for_store(const kv::StoreUsage& store, const node::Principal& client,
                                                net::RequestBody& request) {
  if (const auto* writes = std::get_if<net::SessionWrites>(&request)) {
    const bool is_plain = store.account_changes == 0 && std::ranges::none_of(writes->commands.list, kv::is_signed);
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

void ask_store(node::Node& member, const node::Principal& client, const kv::Needs& needs, Instant deadline,
               MoveOnlyFunction<void(Result<>)> then) {
  member.query(kv::signed_by(caller_of(client), encode(kv::RevisionQuery(needs))), node::ReadMode::stale, deadline,
               [then = std::move(then)](const node::Reply& reply) mutable {
                 if (reply.error.code != Code::ok) return then(std::unexpected(reply.error));
                 const auto answer = kv::decode_revision_answer(reply.data);
                 if (!answer) return then(fail(answer));
                 const auto* denied = std::get_if<kv::Denied>(&*answer);
                 then(denied == nullptr ? Result<>() : std::unexpected(kv::error_of(denied->why)));
               });
}

}  // namespace zraft::host
