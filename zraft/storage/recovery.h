// SPDX-License-Identifier: Apache-2.0
//
// Reads the whole log at start-up and decides which batches are valid (docs/log_format.md, "Start-up"). It reads the
// batches from the first segment on; each is linked to the one before. At the first invalid batch it searches the rest
// of the log:
// - If a later batch confirms that the missing one was durable, the log is damaged. It is refused and not changed.
// - Otherwise the batch was never acknowledged, and the log is cut there. The cut part is made unreadable before
//   anything new is written, so that no later start can mistake it for valid data.
//
// Damage in segments that no group needs is harmless: the segments after them are read as a complete log. A group does
// not need the entries that its snapshot covers, although it keeps the newest of them for members that lag.
//
// Damage in what only some groups need does not stop the others. A group that will never run again loses these entries.
// Any other one is returned with its gap, and no segment is removed until it is repaired, incomplete or ended. If no
// group could run, the log is refused.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "zraft/raft/core.h"
#include "zraft/storage/directory.h"
#include "zraft/storage/log_index.h"
#include "zraft/storage/log_scrubber.h"
#include "zraft/storage/segment.h"

namespace zraft::storage {

// Returns the last index that the newest snapshot of this group covers; 0: there is none. Blocks. Null: the same as 0.
using Covered = std::function<raft::Index(raft::GroupId)>;
// Returns false for a group that will never run again. Null: a gap in any group is a reason to refuse the log.
using WillRun = std::function<bool(raft::GroupId)>;

// True if entries are missing after the base of the log.
[[nodiscard]] inline bool has_gap(const raft::Recovered& log) { return log.base.last.index < log.snapshot_min(); }
// The last entries of the log: those after the gap, if it has one.
[[nodiscard]] auto& last_entries(auto& log) { return log.later.empty() ? log.entries : log.later; }
// The last of these entries that may have changed the state, or else `base`.
[[nodiscard]] inline raft::Position last_write(const std::vector<raft::Record>& entries, raft::Position base) {
  for (auto entry = entries.rbegin(); entry != entries.rend(); ++entry) {
    if (entry->type() == raft::EntryType::command || entry->type() == raft::EntryType::session)
      return entry->last();
  }
  return base;
}

// The end of the log.
struct Tail {
  std::uint64_t offset = first_batch_offset;  // in the current segment
  std::uint64_t sequence = 0;                 // of the last batch
  std::uint64_t durable = 0;                  // every batch up to this one survives a power failure
  std::uint64_t claimed = 0;                  // the highest `synced_upto` in any batch
  std::uint32_t chain = 0;                    // checksum of the last batch's header
};

struct RecoveredLog {
  LogIndex log_index;
  std::map<raft::GroupId, raft::Recovered> groups;
  std::uint64_t first_segment = 1;   // the oldest segment file, needed or not
  std::deque<ClosedSegment> closed;  // the segments that were read, without the current one
  Segment current;
  Tail tail;
  std::optional<Segment> ready;  // the next segment, created in advance and not used yet
  std::vector<std::uint64_t> spares;
  std::vector<std::string> story;  // messages about what was found and done; empty if nothing was unusual
  // Durable batches at the end are missing. Sets HardState::is_incomplete of every group.
  bool has_lost_batches = false;
  bool has_skipped_segments = false;  // because one of them is damaged or missing
  // The groups that will never run, and have lost entries. Their HardState::is_incomplete is set, but not written yet.
  std::vector<raft::GroupId> given_up;
};

// Blocks. Requires: the directory is locked, and `identity` is its identity. Errors: corrupt, unsupported, io,
// wrong_owner. The text contains the file, the offset, the sequence number and what to do. After an error nothing was
// changed.
Result<RecoveredLog> recover(Files& files, const std::string& directory, const Identity& identity,
                             const Covered& covered = nullptr, const WillRun& will_run = nullptr);

// Returns what recover() would find, without changing the directory. Blocks. Requires: nobody writes to the directory.
// Errors: as for recover().
struct InspectedSegment {
  std::uint64_t number = 0;
  std::uint64_t size = 0;
  std::uint64_t end = first_batch_offset;  // after the last batch that belongs to the log
  std::uint64_t sequence = 0;              // of this last batch
};
struct InspectedLog {
  std::map<raft::GroupId, raft::Recovered> groups;
  std::vector<InspectedSegment> segments;  // the segments that were read, oldest first
  std::vector<std::string> story;
  std::optional<Error> damage;  // only from inspect_up_to_damage(): the error with which recover() would refuse the log
};
Result<InspectedLog> inspect(Files& files, const std::string& directory, const Identity& identity,
                             const Covered& covered = nullptr, const WillRun& will_run = nullptr);
// Like inspect(), but for a damaged log returns the part before the damage, and the damage itself. Errors: those that
// prevent reading any batch.
Result<InspectedLog> inspect_up_to_damage(Files& files, const std::string& directory, const Identity& identity);

}  // namespace zraft::storage
