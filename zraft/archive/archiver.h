// SPDX-License-Identifier: Apache-2.0
//
// A continuous backup of all groups of a cluster. The LogFollower reads their logs, and the VolumeWriter stores them.
// This class adds the full backups, prunes old objects, and reports the archive's lag. It logs each failure and retries
// the step without limit. Runs on the loop.
//
// A group gets a new full backup in three cases: its archived log continues from no backup; the log since the last
// backup is larger than that backup and than 256 MiB; or the group has changed and the last backup is old.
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
  Duration interval = Duration::seconds(1);         // time between two log objects
  Duration full_every = Duration::seconds(21'600);  // maximum time between full backups of a group that changes
  Duration keep_for = {};                           // how long past states stay restorable; 0 means for ever
  std::uint64_t bytes_per_second = 0;               // rate limit for each full backup; 0 means no limit
  Duration timeout = Duration::seconds(5);          // time limit for finding the leader of a group
  net::Origin origin = net::Origin::outside;
};

struct ArchiverReport {
  struct Group {
    std::string name;
    Duration lag;     // age of the newest restorable state; if there is none, the time since the group was found
    Date last_write;  // date of the newest archived write
    Date last_full;
    std::uint64_t gaps = 0;
    std::string why_behind;  // the likely cause of the lag; meaningful only if the lag is high
  };
  std::vector<Group> groups;     // one element for each group name, the largest lag first
  Duration lag;                  // the largest lag of a group, and at least the time since any node last answered
  std::size_t silent_nodes = 0;  // nodes that do not answer; they may have groups unknown to the archiver
  std::uint64_t failures = 0;
  std::uint64_t bytes_written = 0;
};

// Merges the indexes of the recent volumes into one Volume, from which a new archiver continues. The result has the
// name of the newest volume, and is empty for a new archive. Blocks. Errors: those of read_volumes().
[[nodiscard]] Result<Volume> read_past(ObjectStore& store);

class Archiver {
 public:
  // Requires: the objects that `seams` refers to outlive the last task on the worker.
  Archiver(Seams seams, ArchiverSettings settings, const Volume& past, Random random);

  [[nodiscard]] ArchiverReport report() const;
  // Waits up to 2 s to archive all writes that were committed before this call. Then closes the volume and calls
  // `done`.
  void stop(node::Task done);

 private:
  struct Backups {
    std::unique_ptr<backup::BackupJob> job;  // null if no full backup is running
    Instant next_attempt;
    Duration retry_pause;
    std::uint64_t bytes_read = 0;  // FollowedGroup::bytes_read when the last backup began
    bool lacks_snapshots = false;  // the last attempt showed that the state machine has no snapshots
    Date found;
    Date restorable_until;
    Date last_write;
    std::optional<Full> newest;  // the newest full backup from which the archived log continues without a gap
  };

  void tick();
  void update_backups();
  void back_up_if_due(bool only_uncovered);
  [[nodiscard]] bool is_due(const FollowedGroup& group, const Backups& backups) const;
  void back_up(const FollowedGroup& group, Backups& backups);
  void on_backed_up(raft::GroupId id, Full full, const Result<backup::Backup>& taken);
  void check_for_losses();
  void on_losses_checked(const Findings& findings);
  [[nodiscard]] bool check_for_second_cluster(const Findings& findings);
  void on_planned(PruningPlan plan);
  void end_pruning(const Result<>& how);
  [[nodiscard]] std::string why_behind(const FollowedGroup& group, const Backups& backups) const;
  void log_progress();
  void log_failure(const std::string& subject, const std::string& text);
  void close_when_current(Date asked, Instant deadline, node::Task done);

  const Seams seams_;
  const ArchiverSettings settings_;
  Random random_;
  VolumeWriter writer_;
  LogFollower follower_;
  std::map<raft::GroupId, Backups> backups_;
  std::set<std::string> lost_fulls_;  // names of full backups that are missing or damaged
  bool has_checked_losses_ = false;   // a check for lost objects has completed since the start
  PruningNotes pruning_notes_;
  Duration kept_for_ = settings_.keep_for;  // PruningPlan::keep_for of the last plan
  const Instant started_at_ = seams_.loop.now();
  const Date started_ = seams_.calendar();
  Instant next_pruning_;
  Instant progress_logged_at_ = seams_.loop.now();
  bool was_behind_ = false;
  std::size_t logged_silent_nodes_ = 0;
  std::map<std::string, Instant> failure_logged_at_;  // when each kind of failure was last logged, to limit repeats
  std::uint64_t failures_ = 0;
  std::uint64_t full_bytes_written_ = 0;
  node::Lifetime lifetime_;
};

}  // namespace zraft::archive
