// SPDX-License-Identifier: Apache-2.0
//
// Reads entries of one group that a snapshot covers from the old segments of the log, and from the spares that still
// have their content (segment_pool.h). Nothing is kept in memory for this before it is needed:
//
// 1. The first batch of each segment tells the last index of every group. So the reader finds where to begin.
// 2. It passes the batches from there on, and notes the terms and some places of the entries. It follows truncations,
//    until it has seen the base of the log. The base is committed, so all that it has noted before is committed too.
// 3. It passes the batches again, and takes the entries that have the noted terms: a position names only one entry.
//
// The writer and the pool go on meanwhile, and may rename, reuse or remove any file. The checksums and the chain of the
// batches show that, and the member then gets a snapshot.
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
  // Before a batch.
  struct Cursor {
    Place place;
    std::optional<std::uint32_t> chain;  // empty: the batch before is unknown
  };
  struct Batch {
    Place place;
    std::uint64_t size = 0;
    std::vector<Item> items;  // of the group
  };
  // Entries of one term, up to the next stretch.
  struct Stretch {
    raft::Position first;
    Place place;                     // of the batch with that entry
    std::uint64_t bytes_before = 0;  // of the earlier entries
  };

  [[nodiscard]] Result<std::optional<Found>> read_some(const Wanted& wanted);
  [[nodiscard]] Result<> open(std::uint64_t segment);
  // Returns nothing if the segment has no batch of the log there.
  [[nodiscard]] Result<std::optional<Batch>> batch_at(Cursor& cursor);
  [[nodiscard]] Result<Batch> next_batch(Cursor& cursor);

  [[nodiscard]] Result<> begin(const Wanted& wanted);
  [[nodiscard]] Result<bool> pass_on_to(const Wanted& wanted);
  [[nodiscard]] Result<> note(const Item& item, Place place);
  [[nodiscard]] Result<> note(const raft::Record& record, Place place);
  void begin_after(raft::Position base);

  [[nodiscard]] raft::Index first_known() const { return before_ ? before_->index : first_; }
  [[nodiscard]] const Stretch* stretch_of(raft::Index index) const;  // null: the entry is not noted
  [[nodiscard]] std::optional<raft::Term> term_at(raft::Index index) const;
  [[nodiscard]] raft::Index last_within(raft::Position bound) const;
  [[nodiscard]] Result<> take_more(raft::Index wanted);

  Files& files_;
  const Source source_;
  const raft::GroupId group_;
  std::unique_ptr<File> file_;  // only during read()
  std::uint64_t file_number_ = 0;

  std::optional<raft::Index> begun_for_;
  Cursor passed_;                         // of the first pass
  std::optional<raft::Position> before_;  // the entry before `first_`, if it is known
  raft::Index first_;
  raft::Index last_;
  raft::Index verified_;  // the noted entries up to here are committed
  std::vector<Stretch> stretches_;
  std::uint64_t bytes_ = 0;  // of all noted entries

  Cursor taken_;                    // of the second pass
  raft::Index next_;                // the entry that it takes next; 0: it has not begun
  std::deque<raft::Record> ready_;  // those before it
};

}  // namespace zraft::storage
