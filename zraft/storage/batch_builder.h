// SPDX-License-Identifier: Apache-2.0
//
// Builds one batch of the log. Small fields are copied into one buffer; records are referenced, not copied.
// Consecutive entries of one group become one item.
#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "zraft/base/piece.h"
#include "zraft/storage/wal_format.h"

namespace zraft::storage {

class BatchBuilder {
 public:
  void hard_state(raft::GroupId group, const raft::HardState& state);
  void truncate(raft::GroupId group, raft::Index from);
  void entry(raft::GroupId group, const raft::Record& record);
  void group_start(raft::GroupId group, const raft::SnapshotMeta& base);
  void group_end(raft::GroupId group);
  void carry(raft::GroupId group, const CarryItem& item);
  void mark(raft::GroupId group, const raft::SnapshotMeta& base);

  [[nodiscard]] std::size_t size() const { return size_; }  // of the body
  [[nodiscard]] std::uint32_t item_count() const { return item_count_; }

  // Returns the header, the body and the padding. Sets the fields of the header that describe the body, and its
  // checksum.
  [[nodiscard]] Pieces finish(BatchHeader& header) &&;

 private:
  // A part of the body: a range of small_, or records of one buffer.
  struct Part {
    std::size_t offset = 0;
    std::size_t length = 0;
    std::shared_ptr<const void> owner;
    BytesView record;
  };
  struct OpenRun {
    raft::GroupId group;
    std::size_t length_at;  // position of the item's length in small_
  };

  // Starts an item. Returns the position of its length in small_.
  std::size_t begin(ItemKind kind, raft::GroupId group);
  void end(std::size_t length_at, std::size_t length);
  void item(ItemKind kind, raft::GroupId group, BytesView payload);
  void add_small(std::size_t length);

  Bytes small_;
  std::vector<Part> parts_;
  std::optional<OpenRun> run_;
  std::size_t run_length_ = 0;
  std::size_t size_ = 0;
  std::uint32_t item_count_ = 0;
};

}  // namespace zraft::storage
