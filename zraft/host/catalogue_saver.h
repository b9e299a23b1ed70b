// SPDX-License-Identifier: Apache-2.0
//
// Writes the changes of a shard's catalogue, on a worker. Changes that arrive during a write share the next one.
#pragma once

#include <cstdint>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/directories/catalogue.h"
#include "zraft/node/worker.h"
#include "zraft/storage/file.h"

namespace zraft::host {

class CatalogueSaver {
 public:
  using Saved = MoveOnlyFunction<void(Result<>)>;

  // Requires: the arguments outlive this object, and the catalogue is now as it is on the disk.
  CatalogueSaver(const directories::Catalogue& catalogue, storage::Files& files, node::Worker& worker)
      : catalogue_(catalogue), files_(files), worker_(worker), changes_(catalogue) {}

  // Saves the entries in this file. What cannot be saved is tried again with the next change.
  void save(std::uint32_t file, Saved done);

 private:
  void write();

  const directories::Catalogue& catalogue_;
  storage::Files& files_;
  node::Worker& worker_;
  directories::CatalogueChanges changes_;
  std::vector<Saved> waiting_;  // for the next write
  bool is_writing_ = false;
  node::Lifetime lifetime_;
};

}  // namespace zraft::host
