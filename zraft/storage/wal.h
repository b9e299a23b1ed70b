// SPDX-License-Identifier: Apache-2.0
//
// The write-ahead log of one shard, shared by all its groups. It is read once at start, and later only for members
// that lag. Only one durable write is in progress at a time. All requests that arrive meanwhile share the next one
// (group commit). After a failed write or sync, nothing more is acknowledged.
//
// Here a *group* is the log of one peer, identified by a number that the caller chooses. So two peers of one group can
// share a log.
//
// A separate log file for each group would need one sync for each write of each group, and one open file for each idle
// group.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/node/histogram.h"
#include "zraft/node/loop.h"
#include "zraft/node/storage.h"
#include "zraft/node/worker.h"
#include "zraft/raft/core.h"
#include "zraft/storage/file.h"
#include "zraft/storage/old_log.h"

namespace zraft::storage {

// The directory of the log within `log_dir`.
inline constexpr const char* log_directory = "log";

class LogScrubber;
class LogWriter;

// Groups, and for each the last index of its entries that keep old segments.
using Pinned = std::vector<std::pair<raft::GroupId, raft::Index>>;

class Wal {
 public:
  struct Options {
    std::string directory = log_directory;  // within Files; created if necessary
    std::string owner;                      // name of this host; the directory of another host is refused
    // Id of the directory, if it is created now. The caller chooses it at random (P57).
    std::uint64_t new_directory_id = 0;
    std::uint64_t max_segment_size = std::uint64_t{16} << 20;  // 64 KiB to 1 GiB, a multiple of 4096
    std::uint64_t batch_bytes_max = std::uint64_t{8} << 20;  // of one durable write; a single record may be larger
    // Number of logs on this disk. Together they should use at most a quarter of it, in segments of at most 1/32 of
    // it. On a small disk, max_segment_size and bytes_wanted are reduced accordingly.
    std::uint64_t logs_on_disk = 1;
    // After this time without a write, the log writes an empty batch that confirms the last one. So the next start can
    // distinguish damage to the last batch from an interrupted write.
    Duration idle_mark_after = Duration::milliseconds(50);
    // Desired maximum size of the log, at least two segments. Above it, `on_pinned` is called at the start of each
    // segment with the groups that keep the oldest ones. 0, or null: no limit.
    std::uint64_t bytes_wanted = 0;
    std::function<void(const Pinned&)> on_pinned;
    // How many bytes of segments to keep although no group needs them, for members that lag (old_log.h). They count for
    // `bytes_wanted`. Called on the loop; may be null.
    std::function<std::uint64_t()> old_bytes_wanted;
    // The size of the states of all groups. Those segments leave as much free, for the next snapshots. May be null.
    std::function<std::uint64_t()> state_bytes;
    // Maximum rate, in bytes per second, at which closed segments are checked in the background; 0: never. `on_pinned`
    // is called with the groups that need a damaged segment.
    std::uint64_t scrub_rate = 0;
    // Called once, on the loop, when a write or sync has failed. Nothing is acknowledged any more. May be null.
    std::function<void(const Error&)> on_failed;
    // Durations, observed on the loop: from the request of a group to write until the write is complete, and of the
    // durable writes to the disk alone. Requests share writes. Each may be null, or must outlive the Wal.
    node::Histogram* append_times = nullptr;
    node::Histogram* sync_times = nullptr;
    // How far the snapshot of a group reaches, for read(): see recovery.h. May be null.
    std::function<raft::Index(raft::GroupId)> covered;
    // Whether a group may ever run again, for read(): see recovery.h. May be null.
    std::function<bool(raft::GroupId)> will_run;
    // Receives log messages about problems that are not fatal.
    std::function<void(const std::string&)> tell = [](const std::string&) {};
  };

  struct Opened {
    std::unique_ptr<Wal> wal;
    std::map<raft::GroupId, raft::Recovered> groups;
    std::vector<std::string> story;  // log messages about the start-up
    bool has_damage = false;         // the story tells of data that the disk has lost or changed
  };

  // The most that rewrite_group() writes, because all groups wait for it. By default, a snapshot is due after half as
  // much.
  static constexpr std::size_t rewritten_bytes_max = std::size_t{512} << 20;

  using Done = MoveOnlyFunction<void(Result<>)>;

  // The result of read(), for begin().
  struct Contents {
    Contents();
    Contents(Contents&&) noexcept;
    Contents& operator=(Contents&&) noexcept;
    ~Contents();

    struct Impl;
    std::unique_ptr<Impl> impl;
  };

  // Returns whether the directory contains a log or parts of one. Blocks; changes nothing.
  static Result<bool> is_there(Files& files, const std::string& directory);
  // Locks the directory and reads the log. Creates both if necessary. Blocks; may run on any thread. Requires: `files`
  // outlives the Wal. Errors, each with what to do: busy, wrong_owner, unsupported, corrupt (for these, nothing was
  // changed), bad_request (invalid options), io, no_space.
  static Result<Contents> read(Files& files, Options options);
  // Starts to write at the end of the log. Call on the loop. Requires: `contents` comes from read() with the same
  // `files`; `files` and `worker` outlive all jobs; `loop` outlives the Wal.
  static Opened begin(node::Loop& loop, node::Worker& worker, Files& files, Contents contents);
  // Calls read() and begin().
  static Result<Opened> open(node::Loop& loop, node::Worker& worker, Files& files, Options options);

  ~Wal();  // does not wait for writes in progress; their `done` is not called
  Wal(const Wal&) = delete;
  Wal& operator=(const Wal&) = delete;

  // --- all on the loop; the `done`s of a group are called in the order of the calls, never before the call returns ---

  // Starts a group, atomically. It is durable when `done` reports success. Requires: the log does not contain the
  // group.
  void start_group(raft::GroupId group, raft::SnapshotMeta base, std::vector<raft::Record> entries,
                   raft::HardState hard_state, Done done);
  // Writes all entries of a group again, atomically, so that they no longer need old segments. Does nothing if there
  // is not enough space, or if they exceed rewritten_bytes_max. Requires: `entries` are the last entries of the group,
  // after all writes that were requested so far.
  void rewrite_group(raft::GroupId group, std::vector<raft::Record> entries);
  // True if rewriting entries of this size frees a damaged segment, or much more space than it takes.
  [[nodiscard]] bool is_worth_rewriting(raft::GroupId group, std::size_t bytes) const;
  // Removes a group. Later writes to it fail with `stopped`.
  void end_group(raft::GroupId group, Done done);

  // The damage of a closed segment that groups still need. The next start would refuse this log.
  [[nodiscard]] const std::optional<Error>& damage() const;
  // True if somebody has deleted the segment that is being written. Writes succeed, but the next start finds none.
  [[nodiscard]] bool is_deleted() const;
  // Measures the free space on a worker, unless the last measurement is younger than `age`. Other programs can fill
  // the disk, or free it, while the log writes nothing.
  void measure_disk(Duration age);

  [[nodiscard]] bool has(raft::GroupId group) const;
  // Requires: has(group); the Wal outlives the returned object.
  [[nodiscard]] std::unique_ptr<node::GroupLog> log_of(raft::GroupId group);

 private:
  Wal(std::unique_ptr<LogWriter> writer, std::unique_ptr<LogScrubber> scrubber, Files& files, OldLog::Source source);

  std::unique_ptr<LogWriter> writer_;
  std::unique_ptr<LogScrubber> scrubber_;
  Files& files_;
  const OldLog::Source source_;
};

}  // namespace zraft::storage
