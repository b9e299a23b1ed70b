// SPDX-License-Identifier: Apache-2.0
//
// The cluster of a service run: one group on a reliable network, whose hosts get lasting faults. The class Cluster
// checks safety under faults that come and go. Here all delays are known, so the invariants can require service while a
// fault lasts. service_steps.h lists the steps of a run. The invariants, in addition to those of RaftChecker and
// Ledger:
//   I68 while the hosts without a fault are a quorum, the group has a leader, those hosts catch up, and clients are
//       served
//   I69 a leader never hands over to a member whose state machine is far behind
//   I70 a member whose program is too old for the group never becomes a voter
// After a violation, simulated time stops, and all functions that wait return false.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sim/caller.h"
#include "sim/ledger.h"
#include "sim/operator.h"
#include "sim/run_result.h"
#include "sim/sim_host.h"

namespace zraft::sim {

enum class Harm : std::uint8_t { none, dead, cut_off, hung_log, hung_machine, slow_machine };

class ServiceCluster {
 public:
  static constexpr const char* group_name = "service";
  static constexpr Duration call_timeout = Duration::seconds(2);
  using Hosts = std::vector<SimHost*>;

  struct Options {
    std::uint64_t seed = 0;
    std::size_t members = 3;  // the group's initial size; the cluster has two more hosts as spares
    SimHost::Options host;
    NetworkSettings network;
    bool has_blocking_machines = true;
    bool has_old_program = false;  // the last spare host runs a program that is too old for the group
    // True if there are no background writes. Clients then write only when a step checks that the group serves them.
    bool is_idle = false;
  };

  // Starts the hosts, creates the group, and adds its clients. `narrator` may be empty.
  ServiceCluster(const Options& options, World::Narrator narrator);
  ~ServiceCluster();
  ServiceCluster(const ServiceCluster&) = delete;
  ServiceCluster& operator=(const ServiceCluster&) = delete;

  // --- actions ---
  void create_group(const Hosts& voters);
  // Requires: no member has a fault.
  void destroy_group();
  // Requires: the host has no fault. With slow_machine, the host restarts and replays its log.
  void inflict(SimHost& host, Harm harm);
  void cure(SimHost& host);
  // Replaces the host's disk with an empty one. Meant for a host that has no member.
  void wipe(SimHost& host);
  // change() and transfer() send a request of the operator, and wait for its end.
  Result<> change(client::MemberChange change, Duration time_limit);
  void transfer(const SimHost* to);  // if `to` is null, the leader chooses the target
  // Makes the host hand over its leadership, as it does before a stop. Requires: the host is up.
  void hand_over(SimHost& host);
  // Gives all links this latency and bandwidth. With 0 for both, the links are as fast as at the start.
  void set_links(Duration distance, std::int64_t bytes_per_second);
  [[nodiscard]] std::unique_ptr<Caller> make_caller();
  [[nodiscard]] std::unique_ptr<Caller> make_caller_inside(SimHost& host);
  [[nodiscard]] std::vector<std::unique_ptr<Caller>>& callers() { return callers_; }

  // --- time ---
  void pass(Duration length);
  // Runs until `is_over` holds. If that takes longer than `limit`, reports `law` as violated and returns false.
  bool await(Duration limit, const std::string& law, const std::function<bool()>& is_over);
  // Waits until there is a leader, no change of members is in progress, and the members without a fault have caught up.
  bool settle();
  // Makes `caller` write and read until both succeed. If that takes longer than `limit`, reports `law` as violated.
  bool demand_service(Caller& caller, Duration limit, const std::string& law);
  // Calls the overload above for each of callers(), with recovery_timeout() as the limit.
  bool demand_service();
  void expect(bool is_met, const std::string& law);

  // --- the state ---
  [[nodiscard]] const Options& options() const { return options_; }
  [[nodiscard]] World& world() { return world_; }
  [[nodiscard]] const Ledger& ledger() const { return ledger_; }
  [[nodiscard]] Duration timeout() const { return options_.host.longest_timeout(); }  // the longest election timeout
  // A time limit for recovery: enough to detect a fault, and for a few elections and handovers, even if one fails.
  [[nodiscard]] Duration recovery_timeout() const { return timeout() * 25 + Duration::seconds(5); }
  [[nodiscard]] Harm harm_of(const SimHost& host) const { return harms_[host.id().value - 1]; }
  [[nodiscard]] bool is_old(const SimHost& host) const;
  // leader(), voters() and spares() return the hosts by their role at the last settle(). A spare has no member.
  [[nodiscard]] SimHost& leader() const { return *leader_; }
  [[nodiscard]] const Hosts& voters() const { return voters_; }
  [[nodiscard]] const Hosts& spares() const { return spares_; }
  [[nodiscard]] const raft::Core* core_at(SimHost& host) const;  // null if the host runs no member
  [[nodiscard]] bool has_failed() const { return !result_.broken.empty(); }
  void count(const std::string& what) { ++result_.counts[what]; }
  [[nodiscard]] RunResult result() const;

 private:
  void start(SimHost& host);
  void set_harm(const SimHost& host, Harm harm);
  void raise_program_version();
  // Waits for the answer to a request of the operator.
  Result<> await_answer(Duration time_limit);
  bool run_until(Duration limit, const std::function<bool()>& is_over);
  void on_event(HostId id);
  void on_sent(SimHost& sender, const raft::Message& message);
  void check_successor(raft::NodeId successor);
  [[nodiscard]] bool has_settled(raft::Index index) const;
  [[nodiscard]] SimHost& host_of(const raft::Member& member) const;
  [[nodiscard]] std::vector<std::string> addresses() const;
  [[nodiscard]] std::string state() const;

  const Options options_;
  World world_;
  Random random_;
  Fabric fabric_;
  SimHost::RaftCheckers checkers_;
  Ledger ledger_;
  std::vector<std::unique_ptr<SimHost>> hosts_;
  std::vector<Harm> harms_;  // the current fault of each host, in the order of `hosts_`
  Instant inflicted_at_;     // when the newest fault was injected
  std::unique_ptr<Operator> operator_;
  std::optional<Result<>> answer_;  // the answer to the operator's last request
  std::vector<std::unique_ptr<Caller>> callers_;
  // One caller inside each host. Such a caller fails with its host, so no invariant requires that it is served.
  std::vector<std::unique_ptr<Caller>> residents_;
  raft::GroupId group_;
  SimHost* leader_ = nullptr;
  Hosts voters_;
  Hosts spares_;
  RunResult result_;
};

}  // namespace zraft::sim
