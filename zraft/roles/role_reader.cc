// SPDX-License-Identifier: Apache-2.0
//
// See role_reader.h.
#include "zraft/roles/role_reader.h"

#include <utility>

#include "zraft/kv/messages.h"
#include "zraft/net/wire.h"

namespace zraft::roles {
namespace {

constexpr Duration read_timeout = Duration::seconds(1);
constexpr Duration read_pause = Duration::milliseconds(100);  // after a failed read

std::vector<std::string> hosts_of(node::Node& node) {
  std::vector<std::string> names;
  for (const raft::Member& member : node.core().membership().members) {
    if (const auto peer = net::parse_peer(member.peer)) names.push_back(peer->name);
  }
  return names;
}

}  // namespace

// The log of a new group contains only the first membership, so there are no roles yet.
RoleReader::RoleReader(node::Loop& loop, node::Node& node, const LogSink& log_sink, Report report)
    : loop_(loop),
      node_(node),
      log_sink_(log_sink),
      report_(std::move(report)),
      is_current_(node.core().log().last().index <= raft::Index{1}) {
  // The certificates of these hosts may do everything, also while the group has no leader.
  loop_.post([this, life = lifetime_.watch()] {
    if (life.is_over() || is_current_) return;
    report_({.state = KnownRoles::State::unknown, .hosts = hosts_of(node_)});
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
  node_.query(kv::encode(kv::Query(kv::Get{roles_key})), mode, loop_.now() + read_timeout,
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
  auto roles = roles_in(reply);
  if (!roles) {
    if (log_sink_) log_sink_(LogLevel::error, "the roles of clients stay as they are: " + roles.error().text);
    return;
  }
  report_({.state = KnownRoles::State::known, .roles = std::move(*roles), .hosts = hosts_of(node_)});
}

Result<Roles> RoleReader::roles_in(const node::Reply& reply) const {
  const auto answer = kv::decode_answer(reply.data);
  if (!answer) return std::unexpected(kv::not_a_store());
  const auto* found = std::get_if<kv::Found>(&*answer);
  return found == nullptr ? Roles() : parse_roles(found->value);
}

}  // namespace zraft::roles
