// SPDX-License-Identifier: Apache-2.0
//
// Opens the directories of stopped nodes for the offline commands. It fails if a directory does not exist. It does not
// create, change or lock anything.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "zraft/directories/recover.h"
#include "zraft/net/event_loop.h"
#include "zraft/storage/real_files.h"

namespace zraft::directories {

// The files use the loop, so they are destroyed first.
struct Directories {
  std::unique_ptr<net::EventLoop> loop;
  std::vector<std::unique_ptr<storage::RealFiles>> files;
  std::vector<StoppedHost> hosts;  // one for each shard that has had a group, or one for an empty node
  std::vector<std::size_t> shards;       // the shard numbers of `hosts`
  std::vector<std::string> nodes;        // the data directories of their nodes

  // Errors: not_found.
  [[nodiscard]] Result<storage::RealFiles*> open(const std::string& path);
};

// Requires: `log_dirs` and `snapshot_dirs` are empty or have one element for each of `data`.
[[nodiscard]] Result<Directories> open_directories(const std::vector<std::string>& data,
                                                   const std::vector<std::string>& log_dirs,
                                                   const std::vector<std::string>& snapshot_dirs);

// Runs recover() to its end. Blocks. Requires: the survey is of these directories.
[[nodiscard]] Result<NewGroup> recover_now(Directories& directories, Survey survey, std::size_t chosen);

// The directory of a shard below a directory of its node.
[[nodiscard]] std::string path_of_shard(const std::string& directory, std::size_t number);

}  // namespace zraft::directories
