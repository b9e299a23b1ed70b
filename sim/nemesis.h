// SPDX-License-Identifier: Apache-2.0
//
// Injects faults: partitions, crashes and restarts, pauses, connection resets, slow disks and others, at random times
// according to the plan. rest() ends all faults and starts every host that is down, except for the dead ones.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sim/forger.h"
#include "sim/partitions.h"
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

  Duration hand_over_every{};  // an operator stops a host, which first hands its leaderships over

  // So many hosts crash at this time, and stay dead until revive().
  std::size_t deaths = 0;
  Duration deaths_at{};

  // The disk loses the newest batches of a log. This affects one host at a time: the next one only after the members of
  // the last one have recovered all entries.
  Duration lost_batches_every{};

  // A bit flips on a disk. This affects the same host for the whole run, so that a majority stays intact.
  Duration flipped_bit_every{};
  Duration failed_value_read_every{};  // the next reads of a store's values fail on one host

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

  // The state machines of a host need this long for each command, also for those that they replay after a restart.
  Duration slow_machine_every{};
  Duration slow_machine_length{};
  Duration slow_command_max{};

  Duration no_descriptors_every{};  // a host cannot open files
  Duration no_descriptors_length{};

  Duration forgery_every{};  // see forger.h

  Duration slow_disk_every{};
  Duration slow_disk_length{};
  std::int64_t slow_disk_factor = 1;
};

class Nemesis {
 public:
  Nemesis(World& world, Fabric& fabric, std::vector<std::unique_ptr<SimHost>>& hosts, FaultPlan plan);

  // Clients that a partition may cut off as well.
  void add_client(HostId client) { clients_.push_back(client); }
  void begin();
  // Stops injecting faults, and repairs all connections, disks and hosts.
  void rest();
  [[nodiscard]] bool has_dead_hosts() const { return !dead_.empty(); }
  void kill_for_good(SimHost& host);
  // Starts the dead hosts. Requires: rest() was called.
  void revive();

  // A peer frame that a host sends. The forger uses it.
  void overhear(const SimHost& host, const SharedBytes& frame) {
    if (forger_ != nullptr) forger_->overhear(world_.name_of(host.id()), frame);
  }

  // Ends a host that failed or crashed, and starts it again later. To be called after each event of the host.
  void tend(SimHost& host);
  // Repairs faults that do not heal by themselves.
  struct Repair {
    // Called when a host refuses to start because its disk is damaged. Follows the advice in the error: gives the host
    // an empty disk, and replaces its members.
    std::function<void(SimHost&)> replace;
    std::function<bool()> is_idle;  // no member is being replaced
  };
  void set_operator(Repair repair) { repair_ = std::move(repair); }
  // Ends the host, erases its disk, and starts it again later.
  void take_disk_of(SimHost& host);
  // Ends the host, and starts it later on the other volume.
  void exchange_volume_of(SimHost& host, Disk::Volume& other);
  // Descriptions of unexpected refusals to start. Each is a broken law.
  [[nodiscard]] std::vector<std::string> take_refusals() { return std::exchange(refusals_, {}); }
  [[nodiscard]] const std::map<std::string, std::uint64_t>& counts() const { return counts_; }

 private:
  using Fault = void (Nemesis::*)();
  void repeat(Duration every, Fault fault);
  void partition();
  void heal_partition(std::uint64_t number);
  void crash();
  void hand_over();
  void kill_for_good();
  void pause();
  void reset();
  void swap_addresses();
  void slow_disk();
  void full_disk();
  void hang_log();
  void hang_machine();
  void slow_machine();
  void take_descriptors();
  void forge();
  void lose_batches();
  void flip_bit();
  void fail_value_read();
  void watch_terms(SimHost& host);
  void end(SimHost& host, Ending ending);
  void restart_later(SimHost& host);
  void restart(SimHost& host);
  void start_without_data(SimHost& host);
  void judge(const SimHost& host, const Error& refusal);
  void give_up(SimHost& host);
  [[nodiscard]] bool is_damaged(const SimHost& host, const Error& refusal) const;
  [[nodiscard]] Ending draw_ending();
  [[nodiscard]] SimHost& any_host();
  [[nodiscard]] SimHost* leader();
  [[nodiscard]] SimHost& leader_or_any();

  World& world_;
  Fabric& fabric_;
  std::vector<std::unique_ptr<SimHost>>& hosts_;
  const FaultPlan plan_;
  Random random_;
  std::vector<HostId> clients_;
  std::unique_ptr<Forger> forger_;  // null: no forged frames in this run
  SimHost* incomplete_ = nullptr;   // the last host that lost batches
  SimHost* damaged_ = nullptr;      // the host whose disk flips bits
  bool is_ruined_ = false;          // that host refuses to start, and is to be replaced
  Repair repair_;
  std::vector<SimHost*> dead_;
  std::set<Process> stopping_;  // those that have begun to hand over
  bool is_resting_ = true;
  std::uint64_t partitions_ = 0;
  bool has_stale_names_ = false;
  std::map<HostId, raft::Term> terms_;  // the newest term seen on each host, over all its groups
  std::vector<HostId> ending_;          // hosts for which tend() has scheduled an event
  std::vector<std::string> refusals_;
  std::map<std::string, std::uint64_t> counts_;
};

}  // namespace zraft::sim
