// SPDX-License-Identifier: Apache-2.0
//
// See node_health.h.
#include "zraft/etcd/calls/node_health.h"

#include "zraft/base/versions.h"
#include "zraft/client/member_problem.h"

namespace zraft::etcd {
namespace {

// Returns why the group refuses every request of this API, or an empty string if the group is suitable.
std::string unsuitability_of(const net::PeerStatus& member) {
  const std::string group = "the group " + member.group;
  if (!member.has_revisions) return group + " has the backend " + member.backend + ", and clients of etcd need memory";
  if (member.version == 0 || member.version >= versions::v5) return {};
  return group + " has version " + std::to_string(member.version) +
         ", which cannot serve clients of etcd: if this lasts, run zraft upgrade " + member.group;
}

}  // namespace

// Matches the problem's text, because a status has no code for it (host::Group::problem). A damaged log raises no
// alarm: a liveness probe would stop the node, which could not start again.
Health::Alarm alarm_of(const GroupClient& group) {
  if (!group.status().has_member()) return Health::Alarm::none;
  const std::string& problem = group.status().member().problem;
  if (problem.contains(" have different data")) return Health::Alarm::corrupt;
  return problem.contains(" log is full") || !group.reads().alarms().empty() ? Health::Alarm::no_space
                                                                             : Health::Alarm::none;
}

// Listens to notice when the member has caught up, because the first probe may come only after the leader is lost.
NodeHealth::NodeHealth(GroupClient& group) : group_(group) {
  group_.status().listen(lifetime_.watch(), [this] {
    if (group_.status().has_member() && group_.status().problem().empty()) caught_up_ = group_.status().member().self;
  });
}

void NodeHealth::refresh(MoveOnlyFunction<void()> then) {
  group_.status().doubt();
  group_.status().learn(std::move(then));
}

Health NodeHealth::now() {
  Health health{.alarm = alarm_of(group_), .leader = group_.status().problem()};
  if (!group_.status().has_member()) {
    health.member = health.local_reads =
        "this node runs no member of the group " + group_.options().name + ": " +
        (group_.status().absence().empty() ? "it is new, was removed, or has lost its data; see its log"
                                           : group_.status().absence());
    return health;
  }
  const net::PeerStatus& member = group_.status().member();
  if (health.leader.empty()) caught_up_ = member.self;
  if (caught_up_ != member.self) health.local_reads = "this member has not caught up with a leader since its start";
  // A member learns the version of its group from the log.
  const std::string why = caught_up_ == member.self ? unsuitability_of(member) : "";
  if (!why.empty()) health.member = health.local_reads = why;
  if (!member.problem.empty() || member.role == "incomplete") health.member = client::problem_of(member);
  health.is_learner = !member.membership.is_voter(member.self);
  return health;
}

// Avoids GroupClient::read(), which would begin the history, and would ask the leader if the member fails.
void NodeHealth::confirm(MoveOnlyFunction<void(const Health&)> then) {
  if (const Health health = now(); !health.problem().empty()) return then(health);
  net::Query read{.group = group_.options().name,
                  .consistency = net::Consistency::follower,
                  .data = encode(kv::RevisionQuery(kv::ReadOverview{}))};
  group_.client().ask(group_.options().own_address, std::move(read), group_.loop().now() + request_time,
                      [this, life = lifetime_.watch(), then = std::move(then)](const net::Reply& reply) mutable {
                        if (life.is_over()) return;
                        Health health = now();
                        const Code code = reply.error.code;
                        if (code == Code::not_leader || code == Code::leader_changed) {
                          health.leader = "etcdserver: leader changed";
                        } else if (code != Code::ok) {
                          health.leader = reply.error.text;
                        }
                        then(health);
                      });
}

}  // namespace zraft::etcd
