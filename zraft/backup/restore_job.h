// SPDX-License-Identifier: Apache-2.0
//
// Restores one backup, on a loop: sends the state to the first peer of a new group, and starts the others. Or only asks
// the hosts whether they can create the peers. Like BackupJob, it knows the world through its seams only.
#pragma once

#include <memory>

#include "zraft/backup/backup.h"
#include "zraft/backup/backup_file.h"
#include "zraft/backup/restore_source.h"
#include "zraft/backup/snapshot_upload.h"
#include "zraft/base/move_only_function.h"
#include "zraft/client/async_client.h"

namespace zraft::backup {

class RestoreJob {
 public:
  // `now`: microseconds since 1970. `done` is called once, never from within a call. Requires: the job lives until
  // then.
  RestoreJob(node::Loop& loop, node::Network& network, const RestoreOptions& options,
             const std::shared_ptr<const BackupReader>& backup, std::uint64_t now, Random random,
             MoveOnlyFunction<void(Result<Restoration>)> done);
  RestoreJob(node::Loop& loop, node::Network& network, RestoreOptions options, RestoreSource source, Random random,
             MoveOnlyFunction<void(Result<Restoration>)> done);
  RestoreJob(const RestoreJob&) = delete;
  RestoreJob& operator=(const RestoreJob&) = delete;

 private:
  void check();
  void on_checked();
  void restore(Random random);
  void upload(const net::RestorePeer& first, MoveOnlyFunction<void(Result<>)> done);

  node::Loop& loop_;
  node::Network& network_;
  const RestoreOptions options_;
  const RestoreSource source_;
  MoveOnlyFunction<void(Result<Restoration>)> done_;
  client::AsyncClient client_;
  std::unique_ptr<SnapshotUpload> upload_;
  Restoration restoration_;
  std::size_t unanswered_ = 0;  // peers that are being checked
};

}  // namespace zraft::backup
