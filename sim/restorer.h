// SPDX-License-Identifier: Apache-2.0
//
// A simulated administrator process with its own disk, which takes a backup of a group and restores it. It uses the
// same jobs as the commands of `zraft`.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "sim/disk.h"
#include "sim/network.h"
#include "sim/worker.h"
#include "sim/world.h"
#include "zraft/backup/backup_job.h"
#include "zraft/backup/restore_job.h"

namespace zraft::sim {

class Restorer {
 public:
  // Requires: the referenced objects outlive this one.
  Restorer(World& world, Fabric& fabric, HostId id, std::vector<std::string> hosts);
  ~Restorer();
  Restorer(const Restorer&) = delete;
  Restorer& operator=(const Restorer&) = delete;

  // Takes the backup of a group, once.
  void take(const std::string& group, std::function<void(Result<backup::Backup>)> done);
  // Restores the backup from take() to a new group. `now` is the time on the administrator's clock, in microseconds
  // since 1970. Requires: the backup was taken, and the previous restore has ended.
  void restore(const std::string& group, std::vector<std::string> peers, Duration time_limit, std::uint64_t now,
               std::function<void(Result<backup::Restoration>)> done);

 private:
  World& world_;
  Fabric& fabric_;
  const std::vector<std::string> hosts_;
  Random random_;
  Process process_;
  SimLoop loop_;
  SimNetwork network_;
  SimWorker worker_;
  Disk disk_;
  SimFiles files_;
  std::unique_ptr<backup::BackupJob> backup_;
  std::unique_ptr<backup::RestoreJob> restoration_;
};

}  // namespace zraft::sim
