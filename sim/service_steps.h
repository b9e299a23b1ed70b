// SPDX-License-Identifier: Apache-2.0
//
// A service run: a seed determines a ServiceCluster and a sequence of steps. A fault lasts until a later step cures it,
// and the hosts without a fault always remain a quorum. The simulated operator is less careful: the group must refuse
// requests that would cost it its quorum. After each step, the invariants of service_cluster.h require service. Some
// steps check an invariant of their own:
//   I21 members can be replaced while a minority has faults
//   I71 under a load of ten times the state machines' capacity, successful writes reach 80 % of that capacity, and
//       service is normal a second after the load ends
//   I74 in a group of one or two voters, a leader whose disk pauses stays the leader
//   I75 large writes that saturate long and slow links cause no election, and no write is sent twice
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "sim/service_cluster.h"

namespace zraft::sim {

// The kinds of step in a service run. A step that is not possible when its turn comes is skipped.
enum class Step : std::uint8_t {
  kill,
  cut_off,
  hang_log,
  hang_machine,
  replay_slowly,
  lose_entries,
  pause_needed_disk,
  cure,
  transfer,
  hand_over,
  prefer,
  remove,
  replace,
  create_again,
  burst,
  overload,
  flood,
};

struct ServicePlan {
  ServiceCluster::Options cluster;
  std::vector<Step> steps;
};

[[nodiscard]] ServicePlan draw_service_plan(std::uint64_t seed);
// The plan as one line of text.
[[nodiscard]] std::string describe(const ServicePlan& plan);
// The counts of the result include the steps that were taken, by name. `narrator` may be empty.
[[nodiscard]] RunResult run_service(const ServicePlan& plan, World::Narrator narrator);

}  // namespace zraft::sim
