// SPDX-License-Identifier: Apache-2.0
//
// The state machines of zraft-sim: the backend `memory`, with the checkers of its sessions, revisions and snapshots.
// KvMachines also checks that a state machine is destroyed off the loop, and before the same process creates the next
// state machine of that group.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "sim/revision_checker.h"
#include "sim/session_checker.h"
#include "sim/sim_host.h"

namespace zraft::sim {

struct KvOptions {
  bool has_blocking_machines = false;  // state machines run on a worker, like those that use a disk
  Duration command_time{};             // how long a non-blocking state machine occupies the loop for each command
  Duration closing_time{};             // how long the destructor of any state machine takes
  machines::Revisions revisions = machines::Revisions::index;
  machines::KvLimits limits = {};
  std::size_t cache_bytes = 0;  // the size of each store's value cache
  // For tests of the checkers: if set, the first host applies what this function returns instead of each command.
  std::function<Bytes(BytesView command)> distort = {};
};

class KvMachines final : public Machines {
 public:
  using SessionCheckers = std::map<raft::GroupId, SessionChecker>;
  using RevisionCheckers = std::map<raft::GroupId, RevisionChecker>;

  // `sessions` and `revisions` may be null, which turns their checks off. Requires: the referenced objects outlive this
  // one.
  KvMachines(World& world, KvOptions options, SessionCheckers* sessions, RevisionCheckers* revisions)
      : world_(world), options_(std::move(options)), sessions_(sessions), revisions_(revisions) {}

  [[nodiscard]] host::Backends backends_of(SimHost& host) override;
  void on_group(raft::GroupId group, raft::Index begins_after) override;
  void on_applied(SimHost& host, const directories::CatalogueEntry& peer, const raft::Record& record,
                  const node::Outcome& outcome) override;
  void on_installed(SimHost& host, const directories::CatalogueEntry& peer, raft::Index last) override;
  [[nodiscard]] Result<std::optional<std::uint32_t>> checksum_of(
      const Disk& disk, raft::GroupId log, const storage::SnapshotManifest& manifest) const override;

  [[nodiscard]] std::vector<std::string> take_broken() { return std::exchange(broken_, {}); }

 private:
  // Records that a state machine is being created. Returns the function that the machine's destructor must call.
  [[nodiscard]] std::function<void()> begin_machine(Process process, const std::string& group);

  World& world_;
  const KvOptions options_;
  SessionCheckers* const sessions_;
  RevisionCheckers* const revisions_;
  // When the last state machine of each process and group ended, on that process's clock.
  std::map<std::pair<Process, std::string>, Instant> ends_;
  std::vector<std::string> broken_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::sim
