// SPDX-License-Identifier: Apache-2.0
//
// Reads the batches of a log, segment by segment, and builds the state and entries of each group. Does not access
// files.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "zraft/raft/core.h"
#include "zraft/storage/log_index.h"

namespace zraft::storage {

// The content of a segment file.
struct LoadedSegment {
  std::uint64_t number = 0;
  Bytes bytes;
};

class LogReader {
 public:
  explicit LogReader(std::uint64_t directory_id) : directory_(directory_id) {}

  // Reads the batches of the next segment. Returns the offset after the last batch that belongs to the log, or
  // first_batch_offset if there is none. Errors: corrupt, unsupported.
  Result<std::uint64_t> read(const LoadedSegment& segment);

  // Returns the header at `offset` if it is valid and belongs to this position of this log.
  [[nodiscard]] std::optional<BatchHeader> header_at(const LoadedSegment& segment, std::uint64_t offset) const;

  // Call after the last read(). Returns the state and entries of each group. `has_lost_batches`: durable batches at the
  // end are missing, so all groups are incomplete. `covered`: see recovery.h. Errors: corrupt.
  Result<std::map<raft::GroupId, raft::Recovered>> take_groups(
      bool has_lost_batches, const std::function<raft::Index(raft::GroupId)>& covered = nullptr);
  // After take_groups(): the groups that lack entries which they need, each with a text that names the entries.
  [[nodiscard]] const std::map<raft::GroupId, std::string>& gaps() const { return gaps_; }

  [[nodiscard]] const LogIndex& log_index() const { return log_index_; }
  [[nodiscard]] std::uint64_t sequence() const { return sequence_; }  // of the last batch
  [[nodiscard]] std::uint32_t chain() const { return chain_; }
  [[nodiscard]] std::uint64_t claimed() const { return claimed_; }

 private:
  using Entries = std::deque<raft::Record>;

  [[nodiscard]] bool is_first_segment() const { return first_ == segment_; }
  // Returns the header at `offset` if the next batch is complete there, or nothing if the log ends.
  Result<std::optional<BatchHeader>> next_batch(const LoadedSegment& segment, std::uint64_t offset) const;
  Result<> apply(const BatchHeader& header, BytesView body, bool starts_segment);
  Result<> apply(raft::GroupId group, const HardStateItem& item);
  Result<> apply(raft::GroupId group, const TruncateItem& item);
  Result<> apply(raft::GroupId group, const EntriesItem& item);
  Result<> apply(raft::GroupId group, const GroupStartItem& item);
  Result<> apply(raft::GroupId group, const GroupEndItem& item);
  Result<> apply(raft::GroupId group, const CarryItem& item);
  Result<> apply(raft::GroupId group, const MarkItem& item);
  Result<raft::Recovered> take_group(raft::GroupId id, const LogIndex::Group& group, bool is_incomplete,
                                     const std::function<raft::Index(raft::GroupId)>& covered);

  const std::uint64_t directory_;
  LogIndex log_index_;
  std::map<raft::GroupId, Entries> entries_;
  std::map<raft::GroupId, std::string> gaps_;
  std::uint64_t first_ = 0;    // the first segment read
  std::uint64_t segment_ = 0;  // the current segment
  std::uint64_t sequence_ = 0;
  std::uint64_t claimed_ = 0;
  std::uint32_t chain_ = 0;
  std::size_t carried_ = 0;  // number of carry items in the current batch
  bool may_carry_ = false;
};

}  // namespace zraft::storage
