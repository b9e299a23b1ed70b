// SPDX-License-Identifier: Apache-2.0
//
// Where a SnapshotFetcher writes what it fetches: the snapshots of a member, or a backup. The calls block, and are made
// on a worker, one at a time.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "zraft/storage/snapshot_store.h"

namespace zraft::snapshots {

class SnapshotTarget {
 public:
  using Chunk = storage::IncomingSnapshot::Chunk;

  virtual ~SnapshotTarget() = default;

  // Complete snapshots, which are not fetched again, and a partial one, which is resumed.
  virtual Result<storage::FoundSnapshots> find() = 0;
  // Returns the missing chunks, in the order in which they are fetched. May be called again, with another manifest.
  virtual Result<std::vector<Chunk>> begin(const storage::SnapshotManifest& manifest) = 0;
  // Error corrupt: these bytes do not match the manifest; nothing was written, and the chunk is fetched again.
  virtual Result<> put(Chunk chunk, BytesView bytes) = 0;
  // Makes the snapshot durable, and verifies it. Error corrupt: the chunks in missing() are fetched again.
  virtual Result<> finish() = 0;
  virtual std::vector<Chunk> missing() = 0;
  // After finish(): see IncomingSnapshot::stayed().
  virtual std::optional<storage::SnapshotManifest> stayed() { return std::nullopt; }
};

// The directory with the snapshots of a member.
class SnapshotDirectory final : public SnapshotTarget {
 public:
  // `trusted`: see IncomingSnapshot::begin().
  SnapshotDirectory(storage::Files& files, std::string path, std::optional<raft::Position> trusted = {})
      : files_(files), path_(std::move(path)), trusted_(trusted) {}

  Result<storage::FoundSnapshots> find() override { return storage::find_snapshots(files_, path_); }
  Result<std::vector<Chunk>> begin(const storage::SnapshotManifest& manifest) override {
    incoming_.reset();
    auto incoming = storage::IncomingSnapshot::begin(files_, path_, manifest, trusted_);
    if (!incoming) return fail(incoming);
    incoming_ = *std::move(incoming);
    return missing();
  }
  Result<> put(Chunk chunk, BytesView bytes) override { return incoming_->put(chunk, bytes); }
  Result<> finish() override { return incoming_->finish(); }
  std::vector<Chunk> missing() override { return incoming_->missing(); }
  std::optional<storage::SnapshotManifest> stayed() override { return incoming_->stayed(); }

 private:
  storage::Files& files_;
  const std::string path_;
  const std::optional<raft::Position> trusted_;
  std::optional<storage::IncomingSnapshot> incoming_;
};

}  // namespace zraft::snapshots
