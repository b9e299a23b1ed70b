// SPDX-License-Identifier: Apache-2.0
//
// Removes the temporary files of a command when a signal ends the command. The files can be as large as a backup, and
// hold the same data. After SIGKILL the files remain.
#pragma once

#include <csignal>
#include <string>
#include <thread>
#include <vector>

namespace zraft::cli {

// The path prefix of this process's temporary directories. No other process has the same prefix.
const std::string& temporary_prefix();

// A new directory for temporary files. The destructor removes it with its contents.
class TemporaryDirectory {
 public:
  TemporaryDirectory();
  ~TemporaryDirectory();
  TemporaryDirectory(const TemporaryDirectory&) = delete;
  TemporaryDirectory& operator=(const TemporaryDirectory&) = delete;
  TemporaryDirectory(TemporaryDirectory&&) = delete;
  TemporaryDirectory& operator=(TemporaryDirectory&&) = delete;
  [[nodiscard]] const std::string& path() const { return path_; }  // empty if the directory could not be created

 private:
  std::string path_;
};

class RemovedAtSignals {
 public:
  // Removes all files and directories whose paths begin with one of `prefixes` when SIGINT, SIGTERM or SIGHUP arrives.
  // Then the signal has its usual effect. Requires: no other thread runs yet.
  explicit RemovedAtSignals(std::vector<std::string> prefixes);
  ~RemovedAtSignals();
  RemovedAtSignals(const RemovedAtSignals&) = delete;
  RemovedAtSignals& operator=(const RemovedAtSignals&) = delete;

 private:
  sigset_t awaited_{};
  sigset_t former_{};  // signals that were blocked before
  std::jthread thread_;
};

}  // namespace zraft::cli
