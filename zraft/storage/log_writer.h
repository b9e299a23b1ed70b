// SPDX-License-Identifier: Apache-2.0
//
// The writer of the log. Requests are queued as units: a write, the start or the end of one group. Each batch contains
// as many units as fit. Only one batch is written at a time: with two, puts gain at most 5 %, but recovery
// would be more complex. Rules:
// - The units of one group are written and answered in the order of the calls. In a backlog, groups take turns.
// - A segment is completely durable before the next one gets its first batch.
// - `synced_upto` of a batch is at most the last batch that was durable when it was issued.
// - After the first error nothing more is written, and all units fail with this error.
// - If no new segment can be created, this is not an error: units wait.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "zraft/base/fair_queue.h"
#include "zraft/base/move_only_function.h"
#include "zraft/node/histogram.h"
#include "zraft/node/loop.h"
#include "zraft/node/storage.h"
#include "zraft/storage/log_scrubber.h"
#include "zraft/storage/recovery.h"
#include "zraft/storage/segment_pool.h"
#include "zraft/storage/synced_mark.h"

namespace zraft::storage {

class LogWriter {
 public:
  struct Options {
    std::uint64_t directory_id = 0;
    std::string directory;
    std::uint64_t batch_bytes_max = 0;
    Duration idle_mark_after;
    std::uint64_t segments_max = 0;  // desired maximum number of segments; 0: no limit
    std::function<void(const std::vector<std::pair<raft::GroupId, raft::Index>>&)> on_pinned;  // may be null
    std::function<void(const Error&)> on_failed;  // may be null
    node::Histogram* append_times = nullptr;      // see Wal::Options
    node::Histogram* sync_times = nullptr;
  };
  using Done = MoveOnlyFunction<void(Result<>)>;

  // A request and its callback.
  struct Unit {
    enum class Kind : std::uint8_t { write, start, end };
    Kind kind = Kind::write;
    raft::GroupId group;
    raft::SnapshotMeta base;  // for Kind::start
    raft::Write write;
    bool durable = true;
    bool is_whole = false;  // write everything in one batch, as for Kind::start
    Done done;
    std::size_t placed = 0;        // number of entries that are already in a batch
    bool is_begun = false;         // everything before the entries is in a batch
    std::optional<Error> refusal;  // write nothing and answer with this error
    std::size_t size = 0;          // size of its items; set by submit()
    Instant since;                 // set by submit()
  };

  // `closed`: the segments before `current`.
  LogWriter(node::Loop& loop, Options options, LogIndex log_index, std::deque<ClosedSegment> closed, Segment current,
            Tail tail, std::unique_ptr<SegmentPool> pool, std::unique_ptr<SyncedMark> mark);
  ~LogWriter();
  LogWriter(const LogWriter&) = delete;
  LogWriter& operator=(const LogWriter&) = delete;

  void submit(Unit unit);
  // True if the group was started and not ended, by the units submitted so far.
  [[nodiscard]] bool has(raft::GroupId group) const;
  // Whether there is space for commands of this size. Keeps a part of the last segment free for terms, votes and
  // snapshot marks.
  [[nodiscard]] bool has_room(std::size_t bytes) const;
  [[nodiscard]] bool has_room_in_reserve(std::size_t bytes) const;
  [[nodiscard]] bool has_room_to_grow(std::size_t bytes) const;
  [[nodiscard]] node::Level disk() const { return pool_->disk(); }
  void measure_disk(Duration age) { pool_->measure(age); }
  [[nodiscard]] bool is_worth_rewriting(raft::GroupId group, std::size_t bytes) const;  // see Wal

  [[nodiscard]] bool is_deleted() const { return had_name_ && !current_.file->has_name(); }  // see Wal

  // The closed segments that are still needed, oldest first.
  [[nodiscard]] const std::deque<ClosedSegment>& closed() const { return closed_; }
  // A closed segment is damaged. Calls `on_pinned` with the groups that need this segment or an older one. These
  // segments are removed as soon as no group needs them.
  void free_damaged(std::uint64_t segment);

 private:
  struct Batch {
    BatchBuilder items;
    std::vector<Unit> whole;  // units that are complete with this batch
    bool durable = false;
    bool is_begun = false;  // contains a unit, even if that needs no bytes
    bool frees = false;     // contains an item that can make old segments unnecessary
    bool is_fresh = false;  // contains a unit that is no rewrite
    std::size_t rewritten = 0;  // the size of the other units
  };

  void pump_soon();
  void pump();
  void fill(Batch& batch);
  bool place(Batch& batch, Unit& unit);
  void place_head(Batch& batch, Unit& unit);
  void place_entries(Batch& batch, raft::GroupId group, std::span<const raft::Record> records);
  void issue(Batch batch);
  void measure(const std::vector<Unit>& units, bool durable, Instant now) const;
  void on_written(Result<> written, std::vector<Unit> units, bool durable, bool frees);
  void next_segment();
  void begin_segment(Segment segment);
  void release();
  void tell_pinned();
  void poison(const Error& error);
  void fail_all();
  void mark_when_idle();
  [[nodiscard]] std::uint64_t room() const;  // free bytes in the current segment
  [[nodiscard]] bool has_free(std::uint64_t bytes) const;

  node::Loop& loop_;
  const Options options_;
  LogIndex log_index_;
  std::deque<ClosedSegment> closed_;
  Segment current_;
  const bool had_name_ = current_.file->has_name();  // some file systems count no names
  Tail tail_;
  std::unique_ptr<SegmentPool> pool_;
  std::unique_ptr<SyncedMark> mark_;
  std::deque<Unit> queue_;        // units whose order is final. It is empty only if `backlog_` is
  FairQueue<Unit> backlog_;       // the units behind those in `queue_`
  std::size_t queued_bytes_ = 0;  // size of the units in both
  std::optional<Error> error_;
  struct {
    bool is_busy = false;  // a batch, a sync or a wait for a segment is in progress
    bool is_pump_posted = false;
    bool must_carry = false;  // the next batch is the first of its segment
    Instant last_issue;
  } state_;
  std::uint64_t unneeded_before_ = 0;    // no group needs the segments before this one, by the durable batches
  std::uint64_t unneeded_at_start_ = 0;  // the same at the start of the current segment
  std::uint64_t damaged_before_ = 0;     // no start can read the segments before this one
  std::uint64_t fresh_bytes_ = 0;        // of all batches so far, without the rewrites
  std::map<raft::GroupId, std::uint64_t> rewritten_at_;  // fresh_bytes_ at the last rewrite
  node::TimerId idle_timer_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::storage
