// SPDX-License-Identifier: Apache-2.0
//
// Reads the WAL of etcd. A segment is a sequence of frames, and then zeros:
//
//   frame   u64, little-endian: 56 bits size of the record; if the highest bit is set, 3 bits size of the padding
//           a WalRecord (files.proto), then padding to a multiple of 8 bytes
//
// The checksum of a record continues that of the previous record, also across segments. The WAL is append-only: an
// entry replaces all earlier entries from its index on. A crash may tear the last write, which was never acknowledged.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "zraft/etcd/files/input.h"
#include "zraft/etcd/messages/files.pb.h"
#include "zraft/raft/types.h"

namespace zraft::etcd {

class WalReader {
 public:
  // Reads and checks all segments. Requires: `segments` is sorted by file name. Errors, also of visit_after(): corrupt,
  // or an error from reading a file.
  [[nodiscard]] static Result<WalReader> open(std::vector<Input> segments);

  [[nodiscard]] const etcdfiles::WalOwner& owner() const { return owner_; }
  [[nodiscard]] raft::Position last() const { return last_; }
  [[nodiscard]] raft::Index committed() const { return committed_; }
  [[nodiscard]] bool has_first_entry() const { return !runs_.empty() && runs_.front().first == 1; }
  // The committed snapshots, oldest first.
  [[nodiscard]] const std::vector<raft::Position>& snapshots() const { return snapshots_; }

  // Visits the entries after `index`, up to last(). Fails if an entry in that range is missing.
  [[nodiscard]] Result<> visit_after(raft::Index index,
                                     const std::function<Result<>(const etcdfiles::Entry&)>& visit) const;

 private:
  // A sequence of log entries that are adjacent in the WAL, and that no later entry has overwritten.
  struct Run {
    std::uint64_t written_before = 0;  // the number of entries in the WAL before this run, overwritten or not
    std::uint64_t first = 0;           // the log index of the first entry
    std::uint64_t count = 0;
  };

  WalReader() = default;
  [[nodiscard]] bool take(const etcdfiles::WalRecord& record);
  void take_entry(raft::Position position);

  std::vector<Input> segments_;
  etcdfiles::WalOwner owner_;
  std::vector<Run> runs_;
  std::uint64_t written_ = 0;  // number of entries in all segments so far
  raft::Position last_;
  raft::Index committed_;
  std::vector<raft::Position> snapshots_;
};

}  // namespace zraft::etcd
