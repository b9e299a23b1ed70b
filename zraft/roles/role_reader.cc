// SPDX-License-Identifier: Apache-2.0
//
// See role_reader.h.
#include "zraft/roles/role_reader.h"

#include <utility>

#include "zraft/kv/messages.h"
#include "zraft/net/peer_name.h"

namespace zraft::roles {
namespace {

constexpr Duration read_timeout = Duration::seconds(1);
constexpr Duration read_pause = Duration::milliseconds(100);  // after a failed read

}  // namespace

Bytes query_of_roles() { return kv::encode(kv::Query(kv::Get{roles_key})); }

Result<Roles> roles_in_answer(BytesView answer) {
  const auto decoded = kv::decode_answer(answer);
  if (!decoded) return std::unexpected(kv::not_a_store());
  const auto* found = std::get_if<kv::Found>(&*decoded);
  return found == nullptr ? Roles() : parse_roles(found->value);
}

KnownRoles unknown_roles_of(raft::GroupId group, const raft::Membership& membership) {
  KnownRoles known{.state = KnownRoles::State::unknown, .membership = membership, .group = group};
  for (const raft::Member& member : membership.members) {
    known.hosts.push_back(net::name_in(member.peer));
    known.addresses.insert(net::address_in(member.peer));
  }
  return known;
}

// A group whose only member has nothing but the first membership is new, so there are no roles yet.
RoleReader::RoleReader(node::Loop& loop, node::Node& node, const LogSink& log_sink, Report report,
                       std::optional<Roles> unapplied)
    : loop_(loop),
      node_(node),
      log_sink_(log_sink),
      report_(std::move(report)),
      is_current_(node.core().log().last().index == raft::Index{1} && node.core().membership().members.size() == 1) {
  auto tell = [this, life = lifetime_.watch(), unapplied = std::move(unapplied)](const node::Reply& reply) {
    if (life.is_over() || is_current_ || reply.error.code == Code::stopped) return;
    this->report(KnownRoles::State::unknown, unapplied.value_or(roles_in_answer(reply.data).value_or(Roles())));
  };
  loop_.post([this, life = lifetime_.watch(), tell = std::move(tell)] {
    if (!life.is_over()) node_.query(query_of_roles(), node::ReadMode::stale, loop_.now() + read_timeout, tell);
  });
  on_changed();
}

// Posted, because the node may be the caller.
void RoleReader::on_changed() {
  if (std::exchange(is_due_, true)) return;
  loop_.post([this, life = lifetime_.watch()] {
    if (!life.is_over()) read();
  });
}

void RoleReader::read() {
  is_due_ = false;
  const node::ReadMode mode = is_current_ ? node::ReadMode::stale : node::ReadMode::follower;
  node_.query(query_of_roles(), mode, loop_.now() + read_timeout,
              [this, life = lifetime_.watch()](const node::Reply& reply) {
                if (!life.is_over()) on_answer(reply);
              });
}

void RoleReader::on_answer(const node::Reply& reply) {
  if (reply.error.code != Code::ok) {
    if (reply.error.code == Code::stopped) return;
    loop_.cancel(timer_);
    timer_ = loop_.wake_at(loop_.now() + read_pause, [this] { on_changed(); });
    return;
  }
  is_current_ = true;
  auto roles = roles_in_answer(reply.data);
  if (!roles) {
    if (log_sink_) log_sink_(LogLevel::error, "the roles of clients stay as they are: " + roles.error().text);
    return;
  }
  report(KnownRoles::State::known, std::move(*roles));
}

void RoleReader::report(KnownRoles::State state, Roles roles) const {
  KnownRoles known = unknown_roles_of(node_.core().config().group, node_.core().membership());
  known.state = state;
  known.roles = std::move(roles);
  report_(std::move(known));
}

}  // namespace zraft::roles
