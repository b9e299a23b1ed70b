// SPDX-License-Identifier: Apache-2.0
//
// See node_health.h.
#include "zraft/etcd/calls/node_health.h"

#include <algorithm>

#include "zraft/admin/advice.h"
#include "zraft/base/versions.h"

namespace zraft::etcd {
namespace {

constexpr Duration write_pause_min = Duration::milliseconds(2);  // polling interval while a probe waits for writes
constexpr Duration write_pause_max = Duration::milliseconds(200);

// Returns why the group refuses every request of this API, or an empty string if the group is suitable.
std::string unsuitability_of(const net::PeerStatus& member) {
  const std::string group = "the group " + member.group;
  if (!member.has_revisions) return group + " has the backend " + member.backend + ", and clients of etcd need memory";
  if (member.version == 0 || member.version >= versions::v5) return {};
  return group + " has version " + std::to_string(member.version) +
         ", which cannot serve clients of etcd: if this lasts, run zraft upgrade " + member.group;
}

}  // namespace

// Returns no alarm for a damaged log, on purpose. An alarm would make a liveness probe stop the node, and the node
// could not restart with the damaged log.
Health::Alarm alarm_of(const GroupClient& group) {
  if (!group.status().has_member()) return Health::Alarm::none;
  const net::PeerStatus& member = group.status().member();
  if (member.has_different_data) return Health::Alarm::corrupt;
  const node::Obstacle obstacle = member.condition.obstacle;
  if (node::is_of_full_log(obstacle)) return Health::Alarm::no_space;
  // Ignores Obstacle::alarm, by which the status shows an alarm of the store. reads().alarms() has the same alarm, and
  // is updated sooner after a write through this node's etcd port.
  const bool lacks_space =
      !member.condition.can_write && node::is_lack_of_space(obstacle) && obstacle != node::Obstacle::alarm;
  return lacks_space || !group.reads().alarms().empty() ? Health::Alarm::no_space : Health::Alarm::none;
}

// Subscribes to the status to record when the member has caught up. Checking only in probes is not enough, because the
// first probe may come after the leader is lost.
NodeHealth::NodeHealth(GroupClient& group) : group_(group) {
  group_.status().listen(lifetime_.watch(), [this] {
    if (group_.status().has_member() && group_.status().problem().empty()) caught_up_ = group_.status().member().self;
  });
}

void NodeHealth::refresh(MoveOnlyFunction<void()> then) {
  group_.status().suspect();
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
  // Whether the group suits this API depends on its version. A member learns the version from the log, so the check
  // waits until the member has caught up.
  const std::string why = caught_up_ == member.self ? unsuitability_of(member) : "";
  if (!why.empty()) health.member = health.local_reads = why;
  if (!member.problem.empty() || member.is(net::MemberRole::incomplete) || member.is_joining())
    health.member = client::problem_of(member);
  const node::Condition& condition = member.condition;
  if (health.alarm == Health::Alarm::no_space && !condition.can_write && condition.obstacle != node::Obstacle::alarm)
    health.alarm_reason = condition.why;
  if (health.member.empty()) health.member = group_.status().node_problem();
  health.is_learner = !member.membership.is_voter(member.self);
  return health;
}

// Sends the query directly to this node's member, and not through GroupClient::read(). That function would hide a
// failure of this member by asking the leader. It would also turn on the store's revision history.
void NodeHealth::confirm(MoveOnlyFunction<void(const Health&)> then) {
  if (const Health health = now(); !health.problem().empty()) return then(health);
  net::Query read{.group = group_.options().name,
                  .consistency = net::Consistency::follower,
                  .data = encode(kv::RevisionQuery(kv::ReadOverview{}))};
  const Instant deadline = group_.loop().now() + group_.options().request_time();
  group_.client().ask(group_.options().own_address, std::move(read), deadline,
                      [this, life = lifetime_.watch(), then = std::move(then)](const net::Reply& reply) mutable {
                        if (life.is_over()) return;
                        const Code code = reply.error.code;
                        if (code == Code::ok) return await_writes({}, std::move(then));
                        Health health = now();
                        const bool has_changed = code == Code::not_leader || code == Code::leader_changed;
                        health.leader = has_changed ? "etcdserver: leader changed" : reply.error.text;
                        then(health);
                      });
}

// Waits until the member has applied its log up to `last`, and reports a problem if the member stalls. This tests
// writes, which a read cannot do because it needs neither the disk nor bandwidth. A `last` of 0 means the current end
// of the log. If a new leader truncates the log below `last`, the wait ends at the log's new end.
void NodeHealth::await_writes(raft::Index last, MoveOnlyFunction<void(const Health&)> then) {
  group_.status().learn([this, life = lifetime_.watch(), last, then = std::move(then)]() mutable {
    if (life.is_over()) return;
    const net::PeerStatus& member = group_.status().member();
    if (last == raft::Index{}) last = member.last;
    Health health = now();
    if (!health.problem().empty() || std::min(last, member.last) <= member.applied) return then(health);
    const Instant time = group_.loop().now();
    if (!stall_ || stall_->applied != member.applied) stall_ = {.applied = member.applied, .since = time};
    if (time - stall_->since >= group_.options().request_time()) {
      health.leader = member.durable < member.last ? "the disk of this member does not complete its writes"
                                                   : "writes are not committed: see the disks and links of the others";
      return then(health);
    }
    const Duration pause = std::clamp((time - stall_->since) / 4, write_pause_min, write_pause_max);
    group_.loop().wake_at(time + pause, [this, life, last, then = std::move(then)]() mutable {
      if (!life.is_over()) await_writes(last, std::move(then));
    });
  });
}

}  // namespace zraft::etcd
