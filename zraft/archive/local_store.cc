// SPDX-License-Identifier: Apache-2.0
//
// See local_store.h.
#include "zraft/archive/local_store.h"

#include <utility>

#include "zraft/kv/store.h"
#include "zraft/machines/memory_kv.h"
#include "zraft/session/replay.h"

namespace zraft::archive {
namespace {

constexpr const char* local_snapshots = "snapshots";

Result<> unpack_backup(const backup::BackupReader& backup, storage::Files& scratch) {
  const auto emptied = storage::remove_all_snapshots(scratch, local_snapshots);
  const Result<> made = emptied ? scratch.make_directory(local_snapshots) : emptied;
  auto incoming =
      made ? storage::IncomingSnapshot::begin(scratch, local_snapshots, backup.header().manifest) : fail(made);
  if (!incoming) return fail(incoming);
  for (const storage::IncomingSnapshot::Chunk chunk : incoming->missing()) {
    const Result<Bytes> bytes = backup.chunk(chunk.file, chunk.number);
    if (Result<> put = bytes ? incoming->put(chunk, *bytes) : fail(bytes); !put) return put;
  }
  return incoming->finish();
}

}  // namespace

LocalStore::LocalStore(std::unique_ptr<session::SessionMachine> machine, storage::Files& scratch,
                       storage::SnapshotManifest manifest)
    : machine_(std::move(machine)), saver_(scratch, local_snapshots, std::move(manifest), *machine_) {}

Result<std::unique_ptr<LocalStore>> LocalStore::open(const backup::BackupReader& backup, storage::Files& scratch) {
  const storage::SnapshotManifest& manifest = backup.header().manifest;
  if (manifest.backend != indexed_store && manifest.backend != counted_store) {
    return fail(Code::unsupported, "the group " + backup.header().group + " has the backend " + manifest.backend +
                                       ", and is no store for clients of etcd");
  }
  if (Result<> unpacked = unpack_backup(backup, scratch); !unpacked) return fail(unpacked);
  const auto revisions = manifest.backend == counted_store ? machines::Revisions::counted : machines::Revisions{};
  auto machine =
      session::SessionMachine::open(std::make_unique<machines::MemoryKv>(machines::KvLimits{}, revisions),
                                    session::entries_compared, versions::newest, {.program_version = UINT32_MAX});
  const auto reader = machine ? storage::open_snapshot(scratch, local_snapshots, manifest.meta.last) : fail(machine);
  const Result<> restored =
      reader ? node::restore_machine(**machine, **reader, manifest.meta.last.index) : fail(reader);
  if (!restored) return fail(restored);
  return std::unique_ptr<LocalStore>(new LocalStore(std::move(*machine), scratch, manifest));
}

Result<> LocalStore::apply(const raft::Record& record) {
  const Result<> applied = session::apply_record(*machine_, record);
  return applied ? saver_.after_batch(record.size()) : applied;
}

std::uint64_t LocalStore::counted_revision() { return machine_->large_state()->store()->usage().revision.value_or(0); }

}  // namespace zraft::archive
