// SPDX-License-Identifier: Apache-2.0
//
// See disk_backup.h.
#include "zraft/backup/disk_backup.h"

#include <utility>

#include "zraft/backup/backup_file.h"
#include "zraft/session/session_machine.h"
#include "zraft/snapshots/peer_snapshots.h"
#include "zraft/storage/snapshot_store.h"

namespace zraft::backup {
namespace {

// Restores the member's snapshot into `machine`, and applies its whole log. Returns the metadata of the resulting
// state.
Result<raft::SnapshotMeta> replay(const directories::StoppedHost& host, const directories::GroupCopy& copy,
                                  session::SessionMachine& machine) {
  raft::SnapshotMeta meta = copy.snapshot ? copy.snapshot->meta : raft::SnapshotMeta();
  if (copy.snapshot) {
    const auto reader =
        storage::open_snapshot(host.snapshot_files, snapshots::snapshot_directory_of(copy.entry.log), meta.last);
    if (!reader) return fail(reader);
    if (Result<> restored = node::restore_machine(machine, **reader, meta.last.index); !restored) return fail(restored);
  }
  for (const raft::Record& record : copy.log.entries) {
    for (const raft::Record& entry : record.split()) {
      if (entry.index() <= meta.last.index) continue;
      if (const auto applied = node::guarded([&] { return machine.apply(entry); }); !applied) return fail(applied);
      meta.last = entry.position();
      meta.time = entry.time();
    }
  }
  if (Result<> committed = node::guarded([&] { return machine.commit(meta.last.index); }); !committed) {
    return fail(committed);
  }
  meta.membership = copy.membership;
  meta.membership_index = copy.membership_index;
  return meta;
}

Result<> pack(storage::Files& scratch, const std::string& directory, const storage::SnapshotManifest& manifest,
              BackupWriter& writer) {
  const auto files = storage::open_snapshot_to_send(scratch, directory, manifest);
  if (!files) return fail(files);
  const auto chunks = writer.begin(manifest);
  if (!chunks) return fail(chunks);
  for (const BackupWriter::Chunk chunk : *chunks) {
    const std::size_t length = storage::chunk_length(manifest.files[chunk.file].size, chunk.number);
    const auto bytes = (*files)[chunk.file]->read(chunk.number * storage::snapshot_chunk_size, length);
    if (!bytes) return fail(bytes);
    if (Result<> put = writer.put(chunk, *bytes); !put) return put;
  }
  return writer.finish();
}

}  // namespace

Result<> back_up_copy(const directories::StoppedHost& host, const directories::GroupCopy& copy,
                      std::unique_ptr<node::StateMachine> state, storage::Files& scratch, BackupWriter& writer) {
  if (state->disk_machine() != nullptr || (!copy.snapshot && copy.log.base.last != raft::Position{})) {
    return fail(Code::unsupported, "the state machine of " + copy.entry.group + " has its own storage: copy the " +
                                       "directories of the node, or run zraft recover and then take a backup");
  }
  // Accept any program version. The caller has supplied the state machine, and must know which versions it supports.
  const auto machine = session::SessionMachine::open(std::move(state), session::entries_compared, versions::newest,
                                                     {.program_version = UINT32_MAX});
  if (!machine) return fail(machine);
  const auto meta = replay(host, copy, **machine);
  if (!meta) return fail(meta);
  auto task = node::guarded([&] { return (*machine)->snapshot(); });
  if (!task) return fail(task);
  const std::string directory = "snapshots";
  if (Result<> made = scratch.make_directory(directory); !made) return made;
  const auto manifest =
      storage::write_snapshot(scratch, directory, copy.entry.group_id, copy.entry.backend, *meta,
                              [&task](node::SnapshotWriter& to) { return node::guarded([&] { return (*task)(to); }); });
  return manifest ? pack(scratch, directory, *manifest, writer) : fail(manifest);
}

}  // namespace zraft::backup
