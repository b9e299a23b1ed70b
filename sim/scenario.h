// SPDX-License-Identifier: Apache-2.0
//
// The scenario of a seed: cluster, settings, network, disks, faults and clients of one run. Swarm testing (Groce et al.
// 2012): each class of faults is disabled with probability one half, so that rare combinations of faults also occur
// without all the others.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include <optional>

#include "sim/churn.h"
#include "sim/front_end.h"
#include "sim/kv_client.h"
#include "sim/kv_machines.h"
#include "sim/nemesis.h"
#include "sim/session_clients.h"
#include "sim/sim_host.h"
#include "zraft/base/versions.h"

namespace zraft::sim {

// Users of revisions and leases (kv/revisions.h).
struct RevisionPlan {
  std::size_t front_ends = 0;  // of each group, at different hosts; 0: nobody uses revisions
  std::uint64_t clients = 0;   // bit n: the client n uses them
  FrontEndOptions front_end;
};

struct Scenario {
  std::uint64_t seed = 0;
  std::size_t members = 3;
  std::size_t spares = 0;  // hosts that have no member at first
  std::size_t groups = 1;
  std::size_t clients = 3;  // for each group
  SimHost::Options host;
  KvOptions store;
  NetworkSettings network;
  FaultPlan faults;
  ChurnPlan churn;
  KvClientOptions client;
  SessionPlan sessions;
  RevisionPlan revisions;
  bool has_users = false;  // of etcd, instead of all other clients
  // Of the groups at their creation. If the hosts support a later one, it is raised during the safety phase.
  raft::Version version = versions::newest;
  Duration upgrade_at;
  // Every other client only reads, and the rest only write. A client that also writes notices a new leader soon. A
  // client that only reads stays with the old leader for as long as that one answers.
  bool has_readers = false;
  bool has_uneven_shards = false;   // every other host has one shard more than the rest
  bool has_bulk_listeners = false;  // snapshots use a separate port
  // The groups are restored from backups before the safety phase.
  bool has_restored_groups = false;
  Duration safety_phase;
  // One more group is created while faults are injected. The creation must succeed, or leave nothing behind.
  std::optional<Duration> creation_at;
  Duration creation_patience;
};

[[nodiscard]] Scenario draw_scenario(std::uint64_t seed);
// The same with changes of members.
[[nodiscard]] Scenario draw_membership_scenario(std::uint64_t seed);
// The same with clients that have sessions, and with watchers.
[[nodiscard]] Scenario draw_session_scenario(std::uint64_t seed);

// Gives some scenarios an earlier version, and some etcd's users. Both leave out the clients that they cannot serve.
[[nodiscard]] Scenario with_version_and_users(Scenario scenario);

// Gives some scenarios hosts with different timers, handovers, slow machines, slow links, or a minority that stays
// dead.
[[nodiscard]] Scenario with_uneven_hosts(Scenario scenario);

// The scenario as one line of text.
[[nodiscard]] std::string describe(const Scenario& scenario);

}  // namespace zraft::sim
