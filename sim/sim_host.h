// SPDX-License-Identifier: Apache-2.0
//
// One machine of a simulated cluster. Its disk exists for the whole run. While the machine is up, it also has a process
// with its own loop, network and workers, which runs a real zraft::host::Host. start() does the same as zraftd at its
// start. end() is like kill -9 or a power failure, at any moment.
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sim/disk.h"
#include "sim/network.h"
#include "sim/raft_checker.h"
#include "sim/worker.h"
#include "sim/world.h"
#include "zraft/host/host.h"
#include "zraft/host/local_member.h"

namespace zraft::sim {

class SimHost;

// The state machines that the hosts of a cluster run, and the checks that depend on them. No call may change the run.
class Machines {
 public:
  virtual ~Machines() = default;
  // Called at each start of the host.
  [[nodiscard]] virtual host::Backends backends_of(SimHost& host) = 0;
  // A group has its first member, whose log begins after this index.
  virtual void on_group(raft::GroupId /*group*/, raft::Index /*begins_after*/) {}
  virtual void on_applied(SimHost& /*host*/, const directories::CatalogueEntry& /*peer*/,
                          const raft::Record& /*record*/, const node::Outcome& /*outcome*/) {}
  virtual void on_installed(SimHost& /*host*/, const directories::CatalogueEntry& /*peer*/, raft::Index /*last*/) {}
  virtual void on_log_line(SimHost& /*host*/, std::string_view /*text*/) {}
  // A checksum of the state in a snapshot, which is the same at all members (I14). Nothing: it is not known.
  [[nodiscard]] virtual Result<std::optional<std::uint32_t>> checksum_of(
      const Disk& /*disk*/, raft::GroupId /*log*/, const storage::SnapshotManifest& /*manifest*/) const {
    return std::nullopt;
  }
};

class SimHost : private host::Watcher {
 public:
  struct Options {
    host::Options host;
    std::size_t log_memory = 0;  // for the logs of all members together; 0: no limit
    DiskSettings disk;
    Duration worker_delay = Duration::milliseconds(1);
    std::int64_t drift_ppm_max = 0;
    std::size_t shards = 1;
    bool is_timely = false;                  // it is never paused, so it must meet all deadlines
    std::optional<Duration> snapshot_delay;  // of the tasks for snapshots. None: the worker of the machines runs them
    // If it is longer than the election timeout of `host`, each start draws one between the two, and a heartbeat
    // interval that is up to a quarter shorter.
    Duration election_timeout_max{};
    std::uint64_t snapshot_overhead = 0;  // see host::ShardSeams

    [[nodiscard]] Duration longest_timeout() const { return std::max(host.election_timeout, election_timeout_max); }
  };
  using RaftCheckers = std::map<raft::GroupId, RaftChecker>;

  // The host "n1" listens at "n1:1". Requires: the referenced objects outlive this one.
  SimHost(World& world, Fabric& fabric, RaftCheckers& checkers, Machines& machines, HostId id, Options options);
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
  // The checkers see nothing more of this member, because it runs on an old image of its disk.
  void exempt(directories::PeerKey member) { exempt_ = member; }

  [[nodiscard]] HostId id() const { return id_; }
  [[nodiscard]] Process process() const { return process_; }
  [[nodiscard]] Disk& disk() { return disk_; }
  // While this gate is closed, no state machine makes progress. It is open after each start. Requires: the host is up.
  [[nodiscard]] Gate& machine_gate() { return running_->worker.gate(); }
  // The time that the state machines of this host need for a command, if they run on the worker.
  void set_command_time(Duration time) { command_time_ = time; }
  [[nodiscard]] Duration command_time() const { return command_time_; }
  [[nodiscard]] const std::string& name() const { return options_.host.name; }  // of its node; a twin has another's
  [[nodiscard]] std::string address() const { return options_.host.listen; }
  [[nodiscard]] host::Host* host() { return host_.get(); }
  // What is behind a LocalMember of the program in this process. No callback runs after the process has ended.
  // Requires: the host is up.
  [[nodiscard]] std::weak_ptr<host::LocalMember::State> open_handle(const std::string& group);
  // Null if this host does not run the member.
  [[nodiscard]] const host::Group* peer(raft::GroupId group, raft::NodeId member) const;
  // Ends the process. Then its disk loses up to `count` of the newest batches of the log. Returns false if it lost
  // none. Requires: the host is up and has one shard.
  bool lose_newest_batches(std::size_t count);
  // Ends the process and erases its disk. Requires: the host is up.
  void lose_disk();
  // The number of times that a member became quiescent.
  [[nodiscard]] std::uint64_t quiesced() const { return quiesced_; }
  // The same for a member that began to catch up from the log on this disk.
  [[nodiscard]] std::uint64_t old_log_uses() const { return old_log_uses_; }
  // Until when an election may follow from a transfer of its balancer.
  [[nodiscard]] Instant balances_until() const { return balances_until_; }
  // A removal has failed with an I/O error, so a log of this process removes no more segments (segment_pool.cc).
  [[nodiscard]] bool keeps_segments() const { return keeps_segments_; }
  void set_program_version(std::uint32_t version) { options_.host.program_version = version; }  // from the next start
  // The reason why the host last stopped by itself.
  [[nodiscard]] const std::string& last_words() const { return last_words_; }
  // The path of a file or folder of zraft that nobody needs: of a member that no catalogue lists, or of a snapshot that
  // is half fetched or temporary. Empty: there is none, or the host is not loaded. A member that `was_removed`, and
  // has not heard of it, may go on fetching.
  [[nodiscard]] std::string needless_file(const std::function<bool(directories::PeerKey)>& was_removed) const;

 private:
  // Everything that exists only as long as the process.
  struct Running {
    std::vector<SimLoop> loops;  // one for each shard, and one for the hub
    SimNetwork network;
    SimWorker log_worker;
    SimWorker worker;
    SimWorker callback_worker;
    std::optional<SimWorker> snapshot_worker = {};
    std::vector<SimFiles> files = {};  // one for each shard
    std::vector<SimFiles> data = {};   // the same for its data directory
    std::shared_ptr<host::MemberHub> hub = {};
    std::vector<std::shared_ptr<host::LocalMember::State>> handles = {};
  };

  Result<> start(Disk& data);
  void add_foreign_files();
  void on_log_line(std::string_view text);
  [[nodiscard]] host::Options with_drawn_timers();
  void on_event(const directories::CatalogueEntry& peer, const raft::Event& event) override;
  void on_applied(const directories::CatalogueEntry& peer, const raft::Record& record,
                  const node::Outcome& outcome) override;
  void on_installed(const directories::CatalogueEntry& peer, const raft::SnapshotMeta& snapshot) override;

  World& world_;
  Fabric& fabric_;
  RaftCheckers& checkers_;
  std::optional<directories::PeerKey> exempt_;
  Machines& machines_;
  const HostId id_;
  Options options_;
  Random random_;
  Disk disk_;
  Process process_;
  std::unique_ptr<Running> running_;
  std::unique_ptr<host::Host> host_;
  std::vector<directories::PeerKey> seen_;  // peers whose start was reported to the checkers
  std::set<directories::PeerKey> stopped_;
  // The newest snapshot of each peer that was reported to the checkers.
  std::map<directories::PeerKey, raft::Index> snapshots_;
  std::string last_words_;
  std::optional<Error> refusal_;
  std::uint64_t refused_opens_at_start_ = 0;
  std::uint64_t quiesced_ = 0;
  std::uint64_t old_log_uses_ = 0;
  Instant balances_until_;
  bool keeps_segments_ = false;
  Duration command_time_;
};

// A host with a good disk always loads within this time.
constexpr Instant patience_to_load{Duration::seconds(60).ns};

// The leader of the newest term among the hosts that are up, or null.
[[nodiscard]] const host::Group* leader_of(const std::vector<std::unique_ptr<SimHost>>& hosts, raft::GroupId group);
// Null if no host runs the member.
[[nodiscard]] const host::Group* find_peer(const std::vector<std::unique_ptr<SimHost>>& hosts, raft::GroupId group,
                                           raft::NodeId member);

}  // namespace zraft::sim
