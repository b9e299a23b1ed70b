// SPDX-License-Identifier: Apache-2.0
//
// A continuous backup of all groups of a cluster. The LogFollower reads their logs, and the VolumeWriter stores them.
// This class adds the full backups, prunes, and tells how far the archive is behind. It never gives up: each failure is
// logged, and the step is repeated. Runs on the loop.
//
// A group gets a full backup if it has none from which its log continues, if the log since the last one is larger than
// that backup, or if it has changed and that backup is old.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "zraft/archive/log_follower.h"
#include "zraft/archive/losses.h"
#include "zraft/archive/pruning.h"
#include "zraft/backup/backup_job.h"

namespace zraft::archive {

struct ArchiverSettings {
  std::vector<std::string> hosts;
  Duration interval = Duration::seconds(1);         // between two log objects
  Duration full_every = Duration::seconds(21'600);  // at least, for a group that changes
  Duration keep_for = {};                           // 0: for ever
  std::uint64_t bytes_per_second = 0;               // of each full backup; 0: no limit
  Duration timeout = Duration::seconds(5);          // to find the leader of a group
  net::Origin origin = net::Origin::outside;
};

struct ArchiverReport {
  struct Group {
    std::string name;
    Duration lag;     // since the newest moment that can be restored; without one, since the group was found
    Date last_write;  // the newest one in the archive
    Date last_full;
    std::uint64_t gaps = 0;
    std::string why_behind;  // if it is
  };
  std::vector<Group> groups;     // by falling lag; one for each name
  Duration lag;                  // the largest, and at least the time since a node has answered
  std::size_t silent_nodes = 0;  // they may have groups that it does not know
  std::uint64_t failures = 0;
  std::uint64_t bytes_written = 0;
};

// Joins the recent volumes into one to continue from, with the name of the newest. It is empty for a new archive.
// Blocks. Errors: those of read_volumes().
[[nodiscard]] Result<Volume> read_past(ObjectStore& store);

class Archiver {
 public:
  // Requires: the seams outlive the last task of the worker.
  Archiver(Seams seams, ArchiverSettings settings, const Volume& past, Random random);

  [[nodiscard]] ArchiverReport report() const;
  // Archives the writes so far, as far as the nodes give them within a moment, and closes the volume.
  void stop(node::Task done);

 private:
  struct Backups {
    std::unique_ptr<backup::BackupJob> job;  // null: none runs
    Instant next_attempt;
    Duration retry_pause;
    std::uint64_t bytes_read = 0;  // of the log, when the last one began
    bool lacks_snapshots = false;  // as the last attempt has shown
    Date found;
    Date restorable_until;
    Date last_write;
    std::optional<Full> newest;  // from which the log continues
  };

  void tick();
  void look_at_archive();
  void back_up_if_due(bool only_uncovered);
  [[nodiscard]] bool is_due(const FollowedGroup& group, const Backups& backups) const;
  void back_up(const FollowedGroup& group, Backups& backups);
  void on_backed_up(raft::GroupId id, Full full, const Result<backup::Backup>& taken);
  void look_for_losses();
  void on_looked(const std::vector<Loss>& losses);
  void on_planned(PruningPlan plan);
  void end_pruning(const Result<>& how);
  [[nodiscard]] std::string why_behind(const FollowedGroup& group, const Backups& backups) const;
  void tell_progress();
  void tell_failure(const std::string& subject, const std::string& text);
  void close_when_current(Date asked, Instant deadline, node::Task done);

  const Seams seams_;
  const ArchiverSettings settings_;
  Random random_;
  VolumeWriter writer_;
  LogFollower follower_;
  std::map<raft::GroupId, Backups> backups_;
  std::set<std::string> lost_fulls_;  // missing or damaged
  bool has_looked_ = false;           // for losses
  PruningNotes pruning_notes_;
  const Instant started_at_ = seams_.loop.now();
  const Date started_ = seams_.calendar();
  Instant next_pruning_;
  Instant told_at_ = seams_.loop.now();
  bool was_behind_ = false;
  std::size_t told_silent_ = 0;
  std::map<std::string, Instant> failure_told_at_;  // by subject
  std::uint64_t failures_ = 0;
  std::uint64_t full_bytes_written_ = 0;
  node::Lifetime lifetime_;
};

}  // namespace zraft::archive
