// SPDX-License-Identifier: Apache-2.0
//
// Takes one backup, on a loop: asks a member to write a snapshot that a leader has confirmed as current, and fetches it
// into the file. If that fails, it begins again with the next member. Knows the world through its seams only, so it can
// be simulated; take_backup() connects it to the real ones.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "zraft/backup/backup.h"
#include "zraft/backup/backup_file.h"
#include "zraft/base/move_only_function.h"
#include "zraft/client/async_client.h"
#include "zraft/snapshots/snapshot_fetcher.h"

namespace zraft::backup {

class BackupJob {
 public:
  struct Seams {
    node::Loop& loop;
    node::Network& network;
    node::Worker& worker;
    storage::Files& files;  // options.file is relative to them
  };

  // For a backup that goes to another place than a file.
  struct Custom {
    node::Loop& loop;
    node::Network& network;
    node::Worker& worker;
    OpenOutput open;
    net::Origin origin = net::Origin::outside;
    bool takes_existing = false;  // fetch the member's newest snapshot, whatever it lacks
  };

  // `done` is called once, never from within a call. Requires: the job lives until then.
  BackupJob(Seams seams, BackupOptions options, Random random, MoveOnlyFunction<void(Result<Backup>)> done);
  BackupJob(Custom seams, BackupOptions options, Random random, MoveOnlyFunction<void(Result<Backup>)> done);
  ~BackupJob() { seams_.loop.cancel(progress_timer_); }
  BackupJob(const BackupJob&) = delete;
  BackupJob& operator=(const BackupJob&) = delete;

  // The member that is writing the snapshot. It says nothing meanwhile, and the job may be destroyed. 0: none.
  [[nodiscard]] raft::NodeId awaited() const { return is_awaiting_snapshot_ ? member_.status.self : raft::NodeId{}; }

 private:
  void look();
  void choose(std::vector<client::MemberStatus> members);
  void ask_next();
  void fetch();
  void on_fetched(const Result<storage::SnapshotManifest>& fetched);
  void show_progress();

  const Custom seams_;
  const BackupOptions options_;
  Random random_;
  MoveOnlyFunction<void(Result<Backup>)> done_;
  client::AsyncClient client_;
  snapshots::TaskQueue tasks_;
  snapshots::RateLimiter rate_;
  std::vector<client::MemberStatus> members_;  // the next one to ask is the last
  client::MemberStatus member_;                // the one that sends the snapshot
  const Instant deadline_ = seams_.loop.now() + options_.timeout;
  Error last_failure_;
  std::string rival_;
  bool lacks_leader_ = false;  // so another look may help
  bool is_awaiting_snapshot_ = false;
  std::shared_ptr<BackupWriter> writer_;
  std::unique_ptr<snapshots::SnapshotFetcher> fetcher_;
  node::TimerId progress_timer_;
};

}  // namespace zraft::backup
