// SPDX-License-Identifier: Apache-2.0
//
// The state of each group in the log, without its entries. The writer uses it to repeat the state of every group at
// the start of a segment, and to find the segments that are no longer needed. The reader builds it again with the same
// checks. A call that breaks a rule of the log returns an error and changes nothing. For the reader this means a
// corrupt log, for the writer a bug.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "zraft/base/result.h"
#include "zraft/storage/batch_builder.h"
#include "zraft/storage/wal_format.h"

namespace zraft::storage {

// The name of a group in error messages.
[[nodiscard]] std::string name_of(raft::GroupId group);

class LogIndex {
 public:
  struct Group {
    raft::HardState state;
    raft::SnapshotMeta base;
    raft::Index last;
    // For each segment with entries of this group, the last index in it. Oldest first.
    std::vector<std::pair<std::uint64_t, raft::Index>> held;
    raft::Index held_from = {};  // `held` has no entry before this one
    // See keep_damaged().
    std::uint64_t kept_from = 0;
    raft::Index lost_to = {};

    [[nodiscard]] bool keeps_damaged() const { return base.last.index < lost_to && !state.is_incomplete; }
  };

  Result<> start(raft::GroupId group, const raft::SnapshotMeta& base);
  Result<> end(raft::GroupId group);
  Result<> set(raft::GroupId group, const raft::HardState& state);
  Result<> truncate(raft::GroupId group, raft::Index from);
  Result<> append(raft::GroupId group, std::uint64_t segment, raft::Index index, std::size_t count = 1);
  Result<> mark(raft::GroupId group, const raft::SnapshotMeta& base);
  // A segment begins with the state of every group. `agree` compares it with the known state. `adopt` takes over the
  // state of an unknown group, if the first segments of the log were removed.
  Result<> agree(raft::GroupId group, const CarryItem& item) const;
  Result<> adopt(raft::GroupId group, const CarryItem& item);
  // The entries of the group up to `lost_to` could not be read, but an operator may still restore their files. So the
  // group needs all segments from `oldest` on, until its base has passed these entries or it is incomplete.
  void keep_damaged(raft::GroupId group, std::uint64_t oldest, raft::Index lost_to);

  [[nodiscard]] const std::map<raft::GroupId, Group>& groups() const { return groups_; }
  [[nodiscard]] bool has(raft::GroupId group) const { return groups_.contains(group); }

  // Returns the oldest segment that is still needed, at most `newest`.
  [[nodiscard]] std::uint64_t first_needed(std::uint64_t newest) const;
  // Returns the groups that need segments before `segment`, and for each the last index in these segments.
  [[nodiscard]] std::vector<std::pair<raft::GroupId, raft::Index>> held_before(std::uint64_t segment) const;
  void carry(BatchBuilder& batch) const;

 private:
  Result<Group*> find(raft::GroupId group);

  std::map<raft::GroupId, Group> groups_;
};

}  // namespace zraft::storage
