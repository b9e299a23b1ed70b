// SPDX-License-Identifier: Apache-2.0
//
// See role_members.h.
#include "zraft/host/access/role_members.h"

#include <algorithm>
#include <vector>

#include "zraft/kv/messages.h"
#include "zraft/net/peer_name.h"
#include "zraft/roles/role_reader.h"

namespace zraft::host {
namespace {

constexpr std::size_t role_changes_max = 1'024;  // the limit on changes in progress at the same time
constexpr std::int64_t attempts_of_role_change = 10;

}  // namespace

// The node joins as a learner, so that `_roles` keeps its majority if the node fails. The node is also listed in
// `.gone`, which replaces any old member that the node may have from an earlier time in `_roles`.
Error RoleMembers::enrol(const raft::Member& member) {
  if (!host_.seams.front().names_nodes) return roles::has_no_roles(member);
  const std::string& peer = member.peer;
  change(peer, {.learners = {peer}, .gone = {peer}, .keeps_kinds = true}, "has joined the group _roles, as a learner");
  return refusal(peer, "first joins the group _roles, to learn what clients may do");
}

// Aims at an odd number of voters, because an even number survives no more failures than one voter fewer.
void RoleMembers::on_changed(const raft::Membership& membership) {
  const raft::Membership own = host_.guard->roles()->membership;
  const auto voters_of = [](const raft::Membership& group) {
    return std::ranges::count_if(group.members, [&](const raft::Member& member) { return group.will_vote(member.id); });
  };
  const std::ptrdiff_t missing = ((voters_of(membership) - 1) / 2 * 2) + 1 - voters_of(own);
  std::vector<std::string> peers;
  for (const raft::Member& learner : own.members) {
    const auto votes_there = [&](const raft::Member& other) {
      return membership.will_vote(other.id) && net::name_in(other.peer) == net::name_in(learner.peer);
    };
    const bool may_vote = !own.will_vote(learner.id) && std::ranges::any_of(membership.members, votes_there);
    if (may_vote && std::ssize(peers) < missing) peers.push_back(learner.peer);
  }
  if (!peers.empty()) change(roles::roles_group, {.voters = std::move(peers)}, "has got more voters");
}

Error RoleMembers::retire(const std::string& node) {
  if (begin(node)) {
    client_->repeat({.body = net::Query{.group = roles::roles_group, .data = roles::query_of_roles()},
                     .deadline = deadline(),
                     .refresh = nullptr,
                     .done = [this, node](const client::Repeated& read) { add_role(node, read); }});
  }
  return refusal(node, "first loses its rights, because it leaves the group _roles");
}

// Adds the role retired_node() for `node` to the roles in `read`, and writes them back. The write has no effect if the
// roles have changed since the read. The next attempt to remove the node then calls retire() again.
void RoleMembers::add_role(const std::string& node, const client::Repeated& read) {
  const auto* const data = std::get_if<net::Data>(&read.reply.body);
  if (read.reply.error.code != Code::ok || data == nullptr) return end(node, std::unexpected(read.reply.error), {});
  const auto answer = kv::decode_answer(data->data);
  const auto* const found = answer ? std::get_if<kv::Found>(&*answer) : nullptr;
  auto all = found == nullptr ? std::unexpected(kv::not_a_store()) : roles::parse_roles(found->value);
  if (!all) return end(node, fail(all), {});
  if (all->empty() || !all->try_emplace(node, roles::retired_node()).second) return void(in_progress_.erase(node));
  const kv::Command command =
      kv::Transaction().if_version(roles::roles_key, found->version).put(roles::roles_key, roles::text_of(*all));
  client_->repeat({.body = net::Propose{roles::roles_group, kv::encode(command)},
                   .deadline = deadline(),
                   .refresh = nullptr,
                   .done = [this, node](const client::Repeated& written) {
                     const Error& error = written.reply.error;
                     end(node, error.code == Code::ok ? Result<>() : std::unexpected(error),
                         "leaves the group _roles, so its certificate keeps only the role read:_roles");
                   }});
}

void RoleMembers::change(const std::string& subject, client::MemberChange wanted, const std::string& what) {
  if (!begin(subject)) return;
  wanted.group = roles::roles_group;
  wanted.is_only_if_needed = true;
  client::change_members(host_.loop(), *client_, std::move(wanted), deadline(), host_.random.fork(), nullptr,
                         [this, subject, what](const Result<>& changed) { end(subject, changed, what); });
}

bool RoleMembers::begin(const std::string& subject) {
  if (client_ == nullptr) client_ = parts_.services.new_client();
  return in_progress_.size() < role_changes_max && in_progress_.insert(subject).second;
}

void RoleMembers::end(const std::string& subject, const Result<>& outcome, const std::string& what) {
  in_progress_.erase(subject);
  if (outcome) host_.say(LogLevel::info, subject + " " + what);
  last_failure_ = outcome ? decltype(last_failure_)() : std::pair(subject, outcome.error());
}

Error RoleMembers::refusal(const std::string& subject, const std::string& why) const {
  const bool has_failed = last_failure_.first == subject;
  return {Code::not_stable,
          subject + " " + why + (has_failed ? "; the last attempt: " + last_failure_.second.text : "")};
}

Instant RoleMembers::deadline() const {
  return host_.loop().now() + (client_->attempt_timeout() * attempts_of_role_change);
}

}  // namespace zraft::host
