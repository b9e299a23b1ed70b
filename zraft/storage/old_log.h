// SPDX-License-Identifier: Apache-2.0
//
// Serves a lagging member with entries of one group that a snapshot already covers. It reads them from the old segments
// of the log, and from the spare files that still have their content (segment_pool.h). No index of these entries is
// kept in memory in advance, so the reader works in three steps:
//
// 1. It finds the segment to begin with. The first batch of each segment records the last index of every group.
// 2. The first pass scans the batches from there on, and notes the terms and some file offsets of the entries. It
//    applies truncations, and stops at the base of the log. The base is committed, so all entries before it are too.
// 3. The second pass scans the batches again, and takes the entries that have the noted terms. A term and an index
//    identify exactly one entry.
//
// The log writer and the segment pool keep running meanwhile, and may rename, reuse or remove any file. The checksums
// and the checksum chain of the batches reveal that, and the lagging member then gets a snapshot instead.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "zraft/node/storage.h"
#include "zraft/storage/file.h"
#include "zraft/storage/wal_format.h"

namespace zraft::storage {

class OldLog final : public node::OldLogReader {
 public:
  struct Source {
    std::string directory;
    std::uint64_t directory_id = 0;
    std::uint64_t segment_size = 0;
  };

  // Requires: `files` outlives all calls.
  OldLog(Files& files, Source source, raft::GroupId group) : files_(files), source_(std::move(source)), group_(group) {}

  Result<std::optional<Found>> read(const Wanted& wanted) override;

 private:
  struct Place {
    std::uint64_t segment = 0;
    std::uint64_t offset = first_batch_offset;
  };
  // A read position at the start of a batch.
  struct Cursor {
    Place place;
    std::optional<std::uint32_t> chain;  // the header checksum of the previous batch; nullopt if it is unknown
  };
  struct Batch {
    Place place;
    std::uint64_t size = 0;
    std::vector<Item> items;  // only the items of this reader's group
  };
  // A run of entries with the same term. It ends where the next Stretch begins.
  struct Stretch {
    raft::Position first;
    Place place;                     // the location of the batch that holds the entry `first`
    std::uint64_t bytes_before = 0;  // total size of the entries that were scanned before `first`
  };

  [[nodiscard]] Result<std::optional<Found>> read_some(const Wanted& wanted);
  [[nodiscard]] Result<> open(std::uint64_t segment);
  // Reads the batch at the cursor, and advances the cursor. Returns nullopt if there is no valid batch of this log at
  // that place.
  [[nodiscard]] Result<std::optional<Batch>> batch_at(Cursor& cursor);
  [[nodiscard]] Result<Batch> next_batch(Cursor& cursor);

  [[nodiscard]] Result<> begin(const Wanted& wanted);
  [[nodiscard]] Result<bool> pass_on_to(const Wanted& wanted);
  [[nodiscard]] Result<> note(const Item& item, Place place);
  [[nodiscard]] Result<> note(const raft::Record& record, Place place);
  void begin_after(raft::Position base);

  [[nodiscard]] raft::Index first_known() const { return before_ ? before_->index : first_; }
  // Returns the Stretch that contains the entry `index`, or null if that entry was not scanned.
  [[nodiscard]] const Stretch* stretch_of(raft::Index index) const;
  [[nodiscard]] std::optional<raft::Term> term_at(raft::Index index) const;
  [[nodiscard]] raft::Index last_within(raft::Position bound) const;
  [[nodiscard]] Result<> take_more(raft::Index wanted);

  Files& files_;
  const Source source_;
  const raft::GroupId group_;
  std::unique_ptr<File> file_;  // open only during read()
  std::uint64_t file_number_ = 0;

  std::optional<raft::Index> begun_for_;
  // The position of the first of two passes over the log. The first pass notes only the entries' terms and offsets.
  Cursor passed_;
  std::optional<raft::Position> before_;  // the entry before `first_`, if it is known
  raft::Index first_;
  raft::Index last_;
  raft::Index verified_;  // the last scanned entry that is known to be committed
  std::vector<Stretch> stretches_;
  std::uint64_t bytes_ = 0;  // total size of the entries that the first pass has scanned

  Cursor taken_;                    // the position of the second pass, which takes the entries themselves
  raft::Index next_;                // the entry that the second pass takes next; 0 if the pass must seek first
  std::deque<raft::Record> ready_;  // entries that the second pass has taken, but read() has not returned yet
};

}  // namespace zraft::storage
