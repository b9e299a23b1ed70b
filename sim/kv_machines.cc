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

// Like many state machines of users, it needs time for a command, and it is left with wrong contents if a restore fails
// in the middle. If it is used afterwards, its state differs from that of the other members.
template <class Kv>
class FragileKv final : public Kv {
 public:
  FragileKv(const KvOptions& options, std::function<void()> work)
      : Kv(options.limits, options.revisions, machines::make_value_cache(options.cache_bytes)),
        may_block_(options.has_blocking_machines),
        work_(std::move(work)),
        distort_(options.distort) {}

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
  const std::function<Bytes(BytesView)> distort_;
};

}  // namespace

host::Backends KvMachines::backends_of(SimHost& host) {
  KvOptions options = options_;
  if (host.id().value > 1) options.distort = nullptr;
  host::Backends backends;
  backends["memory"] = [this, options, &host]() -> std::unique_ptr<node::StateMachine> {
    const auto work = [this, &host] {
      if (options_.has_blocking_machines) return world_.spend_on_worker(host.command_time());
      world_.spend(host.id(), options_.command_time);
    };
    if (sessions_ != nullptr) return std::make_unique<FragileKv<IndexedKv>>(options, work);
    return std::make_unique<FragileKv<machines::MemoryKv>>(options, work);
  };
  return backends;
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
