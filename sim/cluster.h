// SPDX-License-Identifier: Apache-2.0
//
// One run of the simulator: the hosts, clients and checkers of one scenario, in their own world.
// 1. The groups are created without faults.
// 2. Safety phase: faults are injected, and no law may ever be broken.
// 3. Liveness phase: all faults are healed. Within bounded simulated time, each group must have one leader and
//    identical members, every operation must have ended (I50), no membership may be joint (I21), and no further
//    election may start once the leaders are spread (I51). If a minority stays dead, the clients must be served before
//    it returns (I68).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "sim/churn.h"
#include "sim/history.h"
#include "sim/kv_client.h"
#include "sim/log_bound.h"
#include "sim/nemesis.h"
#include "sim/operator.h"
#include "sim/raft_checker.h"
#include "sim/restorer.h"
#include "sim/run_result.h"
#include "sim/scenario.h"
#include "sim/session_clients.h"
#include "sim/sim_host.h"
#include "sim/users.h"

namespace zraft::sim {

class Cluster {
 public:
  // `narrator` may be empty.
  Cluster(const Scenario& scenario, World::Narrator narrator);
  ~Cluster();
  Cluster(const Cluster&) = delete;
  Cluster& operator=(const Cluster&) = delete;

  RunResult run();

 private:
  struct Group {
    std::string name;
    raft::GroupId id;
    History history;
    std::vector<std::unique_ptr<KvClient>> clients;
    std::unique_ptr<SessionClients> session_clients;  // null: no sessions in this run
    std::vector<std::unique_ptr<FrontEnd>> front_ends;
    std::unique_ptr<Users> users;  // null: there are none
  };

  [[nodiscard]] std::vector<std::string> addresses() const;  // of all hosts
  [[nodiscard]] std::vector<std::string> first_peers() const;
  void create_groups();
  void create(Group& group);
  void upgrade_later();
  void restore(Group& group);
  void write_before_backup(Group& group);
  void destroy(const Group& group);
  void try_creation();
  void check_creation();
  [[nodiscard]] KvClient::Acknowledged checker_of_writes(const Group& group);
  void add_clients(Group& group);
  void add_front_ends(Group& group, const std::vector<std::string>& addresses);
  // Runs until `is_over` returns true, a law is broken, or `limit` has passed. Returns whether `is_over` returned true
  // in time.
  bool run_until(Duration limit, const std::function<bool()>& is_over);
  // True if a balancer has moved a leader after `since`. Such an election restarts the timeouts of sessions and leases.
  [[nodiscard]] bool is_excused_by_balancer(Instant since, std::size_t excused_before) const;
  bool run_to(Instant end, const std::function<bool()>& is_over);
  void run_for(Duration length);
  void on_event(HostId host);
  void end_churn();
  void check_last_change();
  void gather(RaftChecker& checker, raft::GroupId group);
  void gather_of_clients();
  void end_sessions();
  void end_calm(Instant healed);
  void end_session_clients();
  void check_files();
  void excuse_missed_removals(const Group& group);
  void serve_front_ends();
  void end_front_ends();
  void await_end_of_sessions();
  // The leases of the group are exactly those that its users renew.
  [[nodiscard]] bool has_known_leases(const Group& group) const;
  void live();
  void live_without_the_dead();
  [[nodiscard]] bool serves_everybody(Duration limit);
  void check_frozen_leader();
  void check_histories();
  // The members in the newest leader's membership. Empty if there is no leader, or if one of them is not running.
  [[nodiscard]] std::vector<const host::Group*> members_of(const Group& group) const;
  [[nodiscard]] bool has_one_leader(const Group& group) const;
  [[nodiscard]] bool have_applied(const Group& group, raft::Index index) const;
  [[nodiscard]] bool has_converged(const Group& group) const;
  [[nodiscard]] std::string state_of(const Group& group) const;
  [[nodiscard]] bool all_groups(const std::function<bool(const Group&)>& claim) const;
  void expect(bool is_met, const std::string& law, const std::string& what);
  void count(RunResult& result) const;

  const Scenario scenario_;
  World world_;
  Fabric fabric_;
  SimHost::RaftCheckers checkers_;
  KvMachines::SessionCheckers session_checkers_;
  KvMachines::RevisionCheckers revision_checkers_;
  KvMachines machines_;
  LogBound log_bound_{scenario_.host.host};
  std::vector<std::unique_ptr<SimHost>> hosts_;
  std::vector<std::unique_ptr<Group>> groups_;
  std::unique_ptr<Operator> operator_;
  std::unique_ptr<Restorer> restorer_;  // null: no backups in this run
  std::unique_ptr<Nemesis> nemesis_;
  std::unique_ptr<Churn> churn_;
  std::optional<Result<>> created_under_faults_;
  std::vector<std::string> broken_;
  Instant slow_writes_end_;  // of those that began before the faults were healed; no limit begins earlier
  std::map<std::string, std::uint64_t> counts_of_users_;
  std::uint64_t undecided_ = 0;
};

}  // namespace zraft::sim
