// SPDX-License-Identifier: Apache-2.0
//
// The log in memory: a base, the records after it, and all memberships among them. A snapshot covers everything up to
// the base. The base may lie before the end of the newest snapshot, because some records are kept for members that lag
// a little. When a membership is truncated, the one before it is in force again, even if it is that of the base (P46).
//
// Laws: the records begin after the base and have no gaps, terms never fall, and all records are of one group.
#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "zraft/base/long_queue.h"
#include "zraft/base/queue.h"
#include "zraft/raft/record.h"
#include "zraft/raft/types.h"

namespace zraft::raft {

class LogWindow {
 public:
  explicit LogWindow(SnapshotMeta base);

  [[nodiscard]] const SnapshotMeta& base() const { return base_; }
  [[nodiscard]] Index first() const { return next(base_.last.index); }  // of the first record, if any
  [[nodiscard]] Position last() const { return last_; }
  [[nodiscard]] std::size_t bytes() const { return end_ - start_; }
  // The size and the number of the records that have entries after `index`. Requires: index <= last.
  [[nodiscard]] std::size_t bytes_after(Index index) const;
  [[nodiscard]] std::size_t records_after(Index index) const { return records_.size() - place_after(index); }

  // Empty before the base and after the last entry. Index 0 has term 0.
  [[nodiscard]] std::optional<Term> term_at(Index index) const;
  // The record that has this entry, and the entry alone. Requires: first <= index <= last.
  [[nodiscard]] const Record& record_of(Index index) const;
  [[nodiscard]] Record at(Index index) const { return record_of(index).part(index, index); }
  // The entries from `index` to the end of their record. Requires the same.
  [[nodiscard]] Record record_from(Index index) const;
  // All entries after `index`. Requires: base <= index <= last.
  [[nodiscard]] std::vector<Record> entries_after(Index index) const;

  // Requires: the record follows last(), its term is not smaller, and a membership in it is valid.
  void append(const Record& record);
  // Removes all entries from `index` on. Requires: first <= index.
  void truncate_from(Index index);
  // Drops all entries up to `index`, which becomes the base. Requires: base <= index <= last.
  void drop_to(Index index);
  // Replaces the whole log by `base`.
  void reset(SnapshotMeta base);
  // Describes a snapshot that ends at `index`. Requires: base <= index <= last, and `index` is committed.
  [[nodiscard]] SnapshotMeta meta_at(Index index) const;

  // The last position up to `bound` whose term is not above `term`. Two logs can agree up to there at most, so
  // backtracking skips whole terms (end of thesis 3.5). Terms before the base are unknown: a bound there is returned
  // with term 0.
  [[nodiscard]] Position last_with_term_at_most(Term term, Index bound) const;

  // The newest membership in the log, committed or not. It is in force as soon as it is appended (thesis 4.1).
  [[nodiscard]] const Membership& membership() const { return memberships_.back().membership; }
  [[nodiscard]] Index membership_index() const { return memberships_.back().index; }
  struct Placed {
    Index index;
    Membership membership;
  };
  // The membership of the base and all later ones, oldest first; never empty.
  [[nodiscard]] const std::vector<Placed>& memberships() const { return memberships_; }
  // The membership in force at `index`. Requires: base <= index.
  [[nodiscard]] const Placed& membership_at(Index index) const;
  [[nodiscard]] ClusterTime last_time() const { return records_.empty() ? base_.time : records_.back().time(); }

 private:
  // Where a record ends.
  struct End {
    Index last;
    std::size_t offset = 0;  // 0 is the start of the first append
  };

  // The place of the first record that has an entry after `index`.
  [[nodiscard]] std::size_t place_after(Index index) const;

  SnapshotMeta base_;
  Position last_;  // nearly every step asks for it, and with many groups the last record is not in the cache
  LongQueue<Record> records_;
  Queue<End> ends_;
  std::vector<Placed> memberships_;
  std::size_t start_ = 0;  // the offset of the first record
  std::size_t end_ = 0;    // the offset at which the log ends
};

}  // namespace zraft::raft
