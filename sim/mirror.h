// SPDX-License-Identifier: Apache-2.0
//
// Real directories beside a simulated disk, for state machines that use the files of the operating system. A simulated
// directory gets a real twin when Files::system_path() is called for it.
// - The twin of a snapshot's directory gets copies of the simulated files. What a library writes there is copied back
//   when the directory is listed. Such a twin ends with the process, so faults reach snapshots as usual.
// - The files of a state machine exist only in the twin, and the simulated directory lists them as empty. They survive
//   every crash, and end with the directory or the disk.
#pragma once

#include <filesystem>
#include <string>

#include "zraft/base/result.h"

namespace zraft::sim {

class Disk;

class Mirror {
 public:
  // `root` is the real directory under which this disk is mirrored. `machines` is the top-level simulated directory
  // that holds the files of all state machines.
  Mirror(std::filesystem::path root, std::string machines) : root_(std::move(root)), machines_(std::move(machines)) {}

  // Returns the path of the twin: the real directory that mirrors the simulated `directory`. Errors: io.
  Result<std::string> lend(const Disk& disk, const std::string& directory);
  // Finds the files and folders that exist only in the real copy of `directory`, and adds them to `disk`. Errors: io.
  Result<> take_back(Disk& disk, const std::string& directory);
  // Deletes the real copy of the simulated `path`. Call this when `path` is removed or renamed.
  void forget(const std::string& path);
  void on_end_of_process();

 private:
  [[nodiscard]] bool is_of_machine(const std::string& path) const { return (path + "/").starts_with(machines_ + "/"); }

  const std::filesystem::path root_;
  const std::string machines_;
};

}  // namespace zraft::sim
