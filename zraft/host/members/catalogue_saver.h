// SPDX-License-Identifier: Apache-2.0
//
// Holds a shard's catalogue (its list of members on disk), and writes its changes on a worker. The changes that arrive
// during a write are saved together in the next write.
#pragma once

#include <algorithm>

#include "zraft/directories/catalogue.h"
#include "zraft/host/host_context.h"

namespace zraft::host {

class CatalogueSaver {
 public:
  using Saved = MoveOnlyFunction<void(Result<>)>;

  // `saved` is the catalogue as it is on the disk. Requires: `files` and `worker` outlive this object.
  CatalogueSaver(directories::Catalogue saved, storage::Files& files, node::Worker& worker)
      : catalogue_(std::move(saved)), files_(files), worker_(worker), changes_(catalogue_) {}

  [[nodiscard]] const directories::Catalogue& entries() const { return catalogue_; }
  void add(const directories::CatalogueEntry& entry) { catalogue_.push_back(entry); }
  // mark_removed() and erase() require that the catalogue has an entry for `log`.
  void mark_removed(raft::GroupId log) { find(log)->is_removed = true; }
  void erase(raft::GroupId log) { catalogue_.erase(find(log)); }
  // Saves one of the numbered files into which the catalogue is split. If the write fails, the next save retries it.
  void save(std::uint32_t file, Saved done);

 private:
  [[nodiscard]] directories::Catalogue::iterator find(raft::GroupId log) {
    return std::ranges::find(catalogue_, log, &directories::CatalogueEntry::log);
  }
  void write();

  directories::Catalogue catalogue_;
  storage::Files& files_;
  node::Worker& worker_;
  directories::CatalogueChanges changes_;
  std::vector<Saved> waiting_;  // callbacks that wait for the next write
  bool is_writing_ = false;
  node::Lifetime lifetime_;
};

}  // namespace zraft::host
