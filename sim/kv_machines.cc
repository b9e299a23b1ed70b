// SPDX-License-Identifier: Apache-2.0
//
// See kv_machines.h.
#include "sim/kv_machines.h"

#include <utility>

#include "sim/snapshot_state.h"
#include "zraft/kv/messages.h"
#include "zraft/machines/memory_kv.h"

namespace zraft::sim {

namespace {

// Wraps the store `Kv`, and adds two traits of real state machines: a command takes time, and a failed restore leaves
// wrong contents. A node that keeps using those contents thus diverges from the other members.
template <class Kv>
class FragileKv final : public Kv {
 public:
  FragileKv(const KvOptions& options, std::function<void()> work, std::function<void()> close)
      : Kv(options.limits, options.revisions, machines::make_value_cache(options.cache_bytes)),
        may_block_(options.has_blocking_machines),
        work_(std::move(work)),
        close_(std::move(close)),
        distort_(options.distort) {}
  ~FragileKv() override { close_(); }
  FragileKv(const FragileKv&) = delete;
  FragileKv& operator=(const FragileKv&) = delete;
  FragileKv(FragileKv&&) = delete;
  FragileKv& operator=(FragileKv&&) = delete;

 private:
  node::Applied apply(const node::Command& command) override {
    work_();
    if (distort_ == nullptr) return Kv::apply(command);
    const Bytes data = distort_(command.data);
    node::Command distorted = command;
    distorted.data = data;
    return Kv::apply(distorted);
  }
  [[nodiscard]] bool may_block() const override { return may_block_; }
  Result<> restore(node::SnapshotReader& reader) override {
    const Bytes wrong = kv::encode(kv::Command(kv::Put{.key = "a part of a snapshot", .value = ""}));
    Kv::apply({.index = {1}, .time = {}, .data = wrong});
    return Kv::restore(reader);
  }

  const bool may_block_;
  const std::function<void()> work_;
  const std::function<void()> close_;
  const std::function<Bytes(BytesView)> distort_;
};

}  // namespace

host::Backends KvMachines::backends_of(SimHost& host) {
  KvOptions options = options_;
  if (host.id().value > 1) options.distort = nullptr;
  host::Backends backends;
  backends["memory"] = [this, options, &host](const node::MachinePlace& place) -> std::unique_ptr<node::StateMachine> {
    const auto work = [this, &host] {
      if (options_.has_blocking_machines) return world_.spend_on_worker(host.command_time());
      world_.spend(host.id(), options_.command_time);
    };
    const auto close = begin_machine(host.process(), place.group);
    if (sessions_ != nullptr) return std::make_unique<FragileKv<IndexedKv>>(options, work, close);
    return std::make_unique<FragileKv<machines::MemoryKv>>(options, work, close);
  };
  return backends;
}

// Reports a violation if the previous state machine of `group` in `process` still exists. Requires: a host has only one
// member of a group at a time.
std::function<void()> KvMachines::begin_machine(Process process, const std::string& group) {
  const std::string which = "succession: a state machine of " + group + " at " + world_.name_of(process.host);
  const Instant former = std::exchange(ends_[{process, group}], Instant::never());
  if (world_.is_alive(process) && world_.local_now(process) < former) {
    broken_.push_back(which + " begins before the former one has ended");
  }
  return [this, life = lifetime_.watch(), process, group, which] {
    if (life.is_over() || !world_.is_alive(process)) return;
    if (!world_.is_on_worker()) broken_.push_back(which + " is destroyed on the loop");
    // Record the end a quarter of the closing time early, as a margin for clock drift. The worker waits in simulated
    // real time, but the end is compared with the process's clock, which may run slower.
    world_.spend_on_worker(options_.closing_time * 3 / 4);
    ends_[{process, group}] = world_.local_now(process);
    world_.spend_on_worker(options_.closing_time / 4);
  };
}

void KvMachines::on_group(raft::GroupId group, raft::Index begins_after) {
  const bool is_counted = options_.revisions == machines::Revisions::counted;
  if (sessions_ != nullptr) (*sessions_)[group].begin_after(begins_after, is_counted);
  if (revisions_ != nullptr) (*revisions_)[group].begin_after(begins_after, is_counted);
}

void KvMachines::on_applied(SimHost& host, const directories::CatalogueEntry& peer, const raft::Record& record,
                            const node::Outcome& outcome) {
  const host::Group* group = host.peer(peer.group_id, peer.self);
  if (revisions_ != nullptr) {
    RevisionChecker& checker = (*revisions_)[peer.group_id];
    if (group != nullptr) checker.learn_restored_version(group->shared_machine()->version());
    checker.on_applied(peer.self, record, outcome, world_.now());
  }
  if (sessions_ == nullptr) return;
  (*sessions_)[peer.group_id].on_applied(peer.self, record, outcome,
                                         group == nullptr ? nullptr : group->shared_machine().get());
}

void KvMachines::on_installed(SimHost& host, const directories::CatalogueEntry& peer, raft::Index last) {
  const host::Group* group = host.peer(peer.group_id, peer.self);
  if (sessions_ == nullptr || group == nullptr) return;
  (*sessions_)[peer.group_id].on_installed(peer.self, last, *group->shared_machine());
}

Result<std::optional<std::uint32_t>> KvMachines::checksum_of(const Disk& disk, raft::GroupId log,
                                                             const storage::SnapshotManifest& manifest) const {
  return checksum_of_state(disk, log, manifest);
}

}  // namespace zraft::sim
