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

#include "sim/front_end.h"
#include "sim/kv_client.h"
#include "sim/partitions.h"
#include "sim/session_clients.h"
#include "sim/sim_host.h"

namespace zraft::sim {

// Mean times between faults. 0 disables a fault.
struct FaultPlan {
  Duration partition_every{};
  Duration partition_length{};
  std::vector<Shape> shapes;
  std::uint64_t cut_clients_ppm = 0;  // partitions that also cut clients off from some hosts

  Duration crash_every{};
  Duration restart_after{};
  std::uint64_t power_ppm = 0;     // crashes in which the machine loses power
  std::uint64_t fuse_ppm = 0;      // crashes between two disk calls
  std::uint64_t all_down_ppm = 0;  // crashes of all hosts at once
  std::uint64_t new_term_ppm = 0;  // chance of a power failure soon after a host enters a new term

  // The disk loses the newest batches of a log. This affects one host at a time: the next one only after the members of
  // the last one have recovered all entries.
  Duration lost_batches_every{};

  // A bit flips on a disk. This affects the same host for the whole run, so that a majority stays intact.
  Duration flipped_bit_every{};

  Duration pause_every{};
  Duration pause_max{};

  Duration reset_every{};  // connection resets

  Duration swap_every{};  // two hosts get each other's address
  Duration stale_names_length{};

  Duration full_disk_every{};
  Duration full_disk_length{};

  // Log writes that do not complete, and state machines that hang. Both last for a limited time, and often affect the
  // leader.
  Duration hung_log_every{};
  Duration hung_machine_every{};
  Duration hang_max{};

  Duration no_descriptors_every{};  // a host cannot open files
  Duration no_descriptors_length{};

  Duration forgery_every{};  // see forger.h

  Duration slow_disk_every{};
  Duration slow_disk_length{};
  std::int64_t slow_disk_factor = 1;
};

// Changes of members and leaders by an operator. Mean times; 0 disables a change.
struct ChurnPlan {
  Duration change_every{};
  Duration wipe_every{};                     // a host loses its disk, and its members are replaced
  Duration patience = Duration::seconds(2);  // the operator's timeout for one change
  std::size_t members_max = 5;
};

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
  NetworkSettings network;
  FaultPlan faults;
  ChurnPlan churn;
  KvClientOptions client;
  SessionPlan sessions;
  RevisionPlan revisions;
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

// The scenario as one line of text.
[[nodiscard]] std::string describe(const Scenario& scenario);

}  // namespace zraft::sim
