// SPDX-License-Identifier: Apache-2.0
//
// etcd's pages for probes and load balancers: /health, /livez and /readyz, with their parameters and their individual
// checks. Any process that answers counts as alive, because a restart restores neither a quorum nor a lost disk. So
// only readiness depends on the quorum and the disk.
#pragma once

#include <optional>
#include <string>

#include "zraft/http/request.h"

namespace zraft::etcd {

// The health of this node. Each string describes a problem, and is empty if there is none.
struct Health {
  enum class Alarm { none, no_space, corrupt };
  std::string member = {};       // a problem of this node or its member
  Alarm alarm = Alarm::none;     // no_space: writes are refused; corrupt: the members' data differs
  std::string local_reads = {};  // why serializable reads cannot be answered here
  std::string leader = {};       // why requests that need a leader cannot be answered
  bool is_learner = false;
  // The cause of the no_space alarm. Empty if the alarm comes from the store's own list of alarms.
  std::string alarm_reason = {};

  // Returns why clients should use another node, or an empty string if this node is healthy.
  [[nodiscard]] const std::string& problem() const { return member.empty() ? leader : member; }
};

// Returns the response to a probe, or nullopt if the path is not that of a probe.
[[nodiscard]] std::optional<http::Response> answer_probe(const http::Request& request, const Health& health);
// True if the probe succeeds only while the leader is reachable.
[[nodiscard]] bool relies_on_leader(const http::Request& request, Health health);

}  // namespace zraft::etcd
