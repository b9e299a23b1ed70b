// SPDX-License-Identifier: Apache-2.0
//
// One machine of a simulated cluster. Its disk exists for the whole run. While the machine is up, it also has a process
// with its own loop, network and workers, which runs a real zraft::host::Host. start() does the same as zraftd at its
// start. end() is like kill -9 or a power failure, at any moment.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sim/disk.h"
#include "sim/network.h"
#include "sim/raft_checker.h"
#include "sim/revision_checker.h"
#include "sim/session_checker.h"
#include "sim/worker.h"
#include "sim/world.h"
#include "zraft/host/host.h"

namespace zraft::sim {

class SimHost : private host::Watcher {
 public:
  struct Options {
    host::Options host;
    DiskSettings disk;
    Duration worker_delay = Duration::milliseconds(1);
    std::int64_t drift_ppm_max = 0;
    std::size_t shards = 1;
    bool has_blocking_machines = false;  // state machines run off the loop, as those that use a disk
    Duration command_time{};             // that the others need for a command, on the loop
    machines::Revisions revisions = machines::Revisions::index;  // of the backend `memory`
    machines::KvLimits limits = {};
    bool is_timely = false;              // it is never paused, so it must meet all deadlines
    // For tests of the checkers: replaces the commands that the first host applies. Null: it applies those in its log.
    std::function<Bytes(BytesView command)> distort = {};
  };
  using RaftCheckers = std::map<raft::GroupId, RaftChecker>;
  using SessionCheckers = std::map<raft::GroupId, SessionChecker>;
  using RevisionCheckers = std::map<raft::GroupId, RevisionChecker>;

  // The host "n1" listens at "n1:1". Requires: the referenced objects outlive this one.
  SimHost(World& world, Fabric& fabric, RaftCheckers& checkers, HostId id, Options options);
  ~SimHost() override;
  SimHost(const SimHost&) = delete;
  SimHost& operator=(const SimHost&) = delete;

  // Starts the process. The host then continues to load. Errors: the reason why the host refused to start; stopped: it
  // crashed during the start. Requires: it is not up.
  Result<> start();
  // Starts with the wrong data disk, as if its own was not mounted: the log is there, but the data directory is that of
  // another host, or empty if `other` is null. The process ends again at once. Returns nothing if the host has no log
  // yet. Requires: the other host is not up.
  std::optional<Result<>> start_without_data(SimHost* other);
  // May be null: the laws of sessions are not checked. Requires: the host has not been started.
  void set_session_checkers(SessionCheckers* checkers) { session_checkers_ = checkers; }
  // The same for those of revisions and leases.
  void set_revision_checkers(RevisionCheckers* checkers) { revision_checkers_ = checkers; }
  // The error if the host started but could not load. end() must follow. It does not report crashes; see has_died().
  [[nodiscard]] const std::optional<Error>& refusal() const { return refusal_; }
  [[nodiscard]] RaftChecker::Moment moment() const { return {world_.local_now(process_), options_.is_timely}; }
  [[nodiscard]] bool is_up() const { return host_ != nullptr; }
  [[nodiscard]] bool is_loaded() const { return is_up() && !host_->is_loading(); }
  // It is loaded, and none of its members lacks entries that it acknowledged.
  [[nodiscard]] bool is_complete() const;
  // A fuse killed the process in the middle of a task. end() must follow.
  [[nodiscard]] bool has_died() const { return is_up() && !world_.is_alive(process_); }
  // Does nothing if the host is not up. Requires: no task of this host is running.
  void end(Ending ending);
  // Reports all changes to the checkers.
  void look();

  [[nodiscard]] HostId id() const { return id_; }
  [[nodiscard]] Process process() const { return process_; }
  [[nodiscard]] Disk& disk() { return disk_; }
  // While this gate is closed, no state machine makes progress. It is open after each start. Requires: the host is up.
  [[nodiscard]] Gate& machine_gate() { return running_->worker.gate(); }
  [[nodiscard]] std::string address() const { return options_.host.listen; }
  [[nodiscard]] host::Host* host() { return host_.get(); }
  // Null if this host does not run the member.
  [[nodiscard]] const host::Group* peer(raft::GroupId group, raft::NodeId member) const;
  // Ends the process. Then its disk loses up to `count` of the newest batches of the log. Returns false if it lost
  // none. Requires: the host is up and has one shard.
  bool lose_newest_batches(std::size_t count);
  // Ends the process and erases its disk. Requires: the host is up.
  void lose_disk();
  // The number of times that a member became quiescent.
  [[nodiscard]] std::uint64_t quiesced() const { return quiesced_; }
  // The reason why the host last stopped by itself.
  [[nodiscard]] const std::string& last_words() const { return last_words_; }

 private:
  // Everything that exists only as long as the process.
  struct Running {
    SimLoop loop;
    SimNetwork network;
    SimWorker log_worker;
    SimWorker worker;
    std::vector<SimFiles> files;  // one for each shard
    std::vector<SimFiles> data;   // the same for its data directory
  };

  Result<> start(Disk& data);
  void on_event(const directories::CatalogueEntry& peer, const raft::Event& event) override;
  void on_applied(const directories::CatalogueEntry& peer, const raft::Record& record,
                  const node::Outcome& outcome) override;
  void on_installed(const directories::CatalogueEntry& peer, const raft::SnapshotMeta& snapshot) override;

  World& world_;
  Fabric& fabric_;
  RaftCheckers& checkers_;
  SessionCheckers* session_checkers_ = nullptr;
  RevisionCheckers* revision_checkers_ = nullptr;
  const HostId id_;
  Options options_;
  Random random_;
  Disk disk_;
  Process process_;
  std::unique_ptr<Running> running_;
  std::unique_ptr<host::Host> host_;
  std::vector<directories::PeerKey> seen_;  // peers whose start was reported to the checkers
  // The newest snapshot of each peer that was reported to the checkers.
  std::map<directories::PeerKey, raft::Index> snapshots_;
  std::string last_words_;
  std::optional<Error> refusal_;
  std::uint64_t quiesced_ = 0;
};

// A host with a good disk always loads within this time.
constexpr Instant patience_to_load{Duration::seconds(60).ns};

// The leader of the newest term among the hosts that are up, or null.
[[nodiscard]] const host::Group* leader_of(const std::vector<std::unique_ptr<SimHost>>& hosts, raft::GroupId group);
// Null if no host runs the member.
[[nodiscard]] const host::Group* find_peer(const std::vector<std::unique_ptr<SimHost>>& hosts, raft::GroupId group,
                                           raft::NodeId member);

}  // namespace zraft::sim
