// SPDX-License-Identifier: Apache-2.0
//
// The pages with which etcd answers probes and load balancers: /health, /livez and /readyz, with their parameters and
// their single checks. A process that answers is alive, because a restart brings back neither a majority nor a lost
// disk. So only readiness depends on the majority and the disk.
#pragma once

#include <optional>
#include <string>

#include "zraft/http/request.h"

namespace zraft::etcd {

// Each text says what is wrong, or is empty.
struct Health {
  enum class Alarm { none, no_space, corrupt };
  std::string member = {};       // a problem of this node or its member
  Alarm alarm = Alarm::none;     // writes are refused for lack of space, or the data differs
  std::string local_reads = {};  // why serializable reads cannot be answered here
  std::string leader = {};       // why requests that need a leader cannot be answered
  bool is_learner = false;
  std::string alarm_reason = {};  // empty: an operator knows it, because the alarm is one of the store

  // Returns why clients should use another node, or an empty string if this node is healthy.
  [[nodiscard]] const std::string& problem() const { return member.empty() ? leader : member; }
};

// Returns nothing if the path is not that of a probe.
[[nodiscard]] std::optional<http::Response> answer_probe(const http::Request& request, const Health& health);
// True if the probe succeeds only while the leader is reachable.
[[nodiscard]] bool relies_on_leader(const http::Request& request, Health health);

}  // namespace zraft::etcd
