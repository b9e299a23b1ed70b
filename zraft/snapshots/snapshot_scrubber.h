// SPDX-License-Identifier: Apache-2.0
//
// Reads the complete snapshots of a member regularly and verifies their checksums, to find corruption before a snapshot
// is needed. It reads one chunk at a time in the task queue, so a new snapshot waits for at most one chunk. All
// scrubbers of a shard share one rate limit. The first pass begins within ten minutes of the start, and the next ones
// follow about every twelve hours. If a snapshot is removed during a pass, the pass continues at the same part of the
// next one. Otherwise it would never reach the last parts of a large store that is written to.
//
// Known limitation: data in the page cache is read from there, and not from the disk.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "zraft/base/random.h"
#include "zraft/snapshots/rate_limiter.h"
#include "zraft/snapshots/task_queue.h"
#include "zraft/storage/snapshot_store.h"

namespace zraft::snapshots {

class SnapshotScrubber {
 public:
  struct Seams {
    node::Loop& loop;
    TaskQueue& tasks;  // the queue of the directory
    storage::Files& files;
    RateLimiter& rate;
  };
  // Called after a chunk was corrupt in two reads. May change `complete`.
  using Damaged = std::function<void(raft::Position, const Error&)>;

  // `complete`: the present snapshots, oldest first. It must outlive this object.
  SnapshotScrubber(Seams seams, std::string directory, const std::vector<storage::SnapshotManifest>& complete,
                   Random random, Damaged damaged);
  ~SnapshotScrubber();
  SnapshotScrubber(const SnapshotScrubber&) = delete;
  SnapshotScrubber& operator=(const SnapshotScrubber&) = delete;

 private:
  void begin_pass_in(Duration pause);
  void step();
  void read(const storage::SnapshotManifest& manifest);
  void on_read(const Result<>& how);
  [[nodiscard]] const storage::SnapshotManifest* find();

  const Seams seams_;
  const std::string directory_;
  const std::vector<storage::SnapshotManifest>& complete_;
  Random random_;
  const Damaged damaged_;
  raft::Position at_;       // the snapshot that is being read
  std::size_t file_ = 0;    // the next file and chunk
  std::uint64_t chunk_ = 0;
  std::string part_;        // the name of this file if it is a part; otherwise empty
  bool is_second_ = false;  // the chunk was corrupt in the first read
  node::TimerId timer_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::snapshots
