// SPDX-License-Identifier: Apache-2.0
//
// Holds a shard's catalogue, and writes its changes on a worker. Changes during a write share the next one.
#pragma once

#include <algorithm>

#include "zraft/directories/catalogue.h"
#include "zraft/host/host_context.h"

namespace zraft::host {

class CatalogueSaver {
 public:
  using Saved = MoveOnlyFunction<void(Result<>)>;

  // `saved`: as it is on the disk. The other arguments outlive this object.
  CatalogueSaver(directories::Catalogue saved, storage::Files& files, node::Worker& worker)
      : catalogue_(std::move(saved)), files_(files), worker_(worker), changes_(catalogue_) {}

  [[nodiscard]] const directories::Catalogue& entries() const { return catalogue_; }
  void add(const directories::CatalogueEntry& entry) { catalogue_.push_back(entry); }
  void mark_removed(raft::GroupId log) { find(log)->is_removed = true; }  // Requires: it is listed, like the next one
  void erase(raft::GroupId log) { catalogue_.erase(find(log)); }
  // Saves the entries in this file. What cannot be saved is tried again with the next change.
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
  std::vector<Saved> waiting_;  // for the next write
  bool is_writing_ = false;
  node::Lifetime lifetime_;
};

}  // namespace zraft::host
