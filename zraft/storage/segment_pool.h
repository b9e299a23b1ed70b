// SPDX-License-Identifier: Apache-2.0
//
// Manages the segments that are not being written. It creates the next one in advance, so that the log does not wait
// for a file to be allocated. It removes old ones from the log and keeps some of them as spares. All file operations
// run on the Worker, one at a time. Segments are removed from the log durably and oldest first, so a crash leaves no
// gap in their numbers.
//
// A spare keeps its content until it is used again, the oldest first. While a member lags, the pool keeps more spares
// for it (old_log.h), if the disk has plenty of room.
//
// If a segment cannot be created because of a lack of disk space or file descriptors, the pool retries until it
// succeeds. It leaves space for a few segments free for snapshots, because snapshots make old segments unnecessary.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "zraft/node/condition.h"
#include "zraft/node/loop.h"
#include "zraft/node/worker.h"
#include "zraft/storage/segment.h"

namespace zraft::storage {

class SegmentPool {
 public:
  struct Options {
    std::string directory;
    std::uint64_t directory_id = 0;
    std::uint64_t segment_size = 0;
    // With the default settings, the log fills 17 segments between two snapshots.
    std::size_t spares_max = 18;  // 2 if the disk is nearly full
    Duration retry_min = Duration::milliseconds(100);
    Duration retry_max = Duration::seconds(1);
    std::uint64_t segments_max = 0;  // of the log, with the spares that are kept for their content; 0: no limit
    std::function<std::uint64_t()> old_bytes_wanted = nullptr;  // see Wal::Options
    std::function<std::uint64_t()> state_bytes = nullptr;       // the same
  };
  static constexpr std::uint64_t unlimited = ~std::uint64_t{0};

  // Requires: `files` and `worker` outlive all jobs; `loop` outlives the pool. `tell` receives log messages about
  // failures that are retried, and about their end.
  SegmentPool(node::Loop& loop, node::Worker& worker, Files& files, Options options,
              std::function<void(const std::string&)> tell);
  ~SegmentPool();
  SegmentPool(const SegmentPool&) = delete;
  SegmentPool& operator=(const SegmentPool&) = delete;

  // Starts the pool. The log consists of the segments `oldest` to `current`.
  void start(std::uint64_t oldest, std::uint64_t current, std::optional<Segment> ready,
             const std::vector<std::uint64_t>& spares);

  // Sets the callback for the case that no segment can be created. It is called repeatedly, and should free old
  // segments.
  void on_short(std::function<void()> told) { short_ = std::move(told); }

  // Returns the number of bytes in segments after the current one that exist or can be created. `unlimited`: unknown.
  [[nodiscard]] std::uint64_t room() const;
  [[nodiscard]] std::uint64_t segment_size() const { return options_.segment_size; }
  // Updates room() soon, unless the last measurement is younger than `age`. Creating a segment measures too.
  void measure(Duration age = {});
  // The free disk space beyond the reserve for snapshots, at the last check.
  [[nodiscard]] std::uint64_t left() const { return left_; }
  // The same as a level. Without a limit until measure() has told the size of the disk.
  [[nodiscard]] node::Level disk() const;
  // True if room() is small because no file descriptor is free.
  [[nodiscard]] bool lacks_descriptors() const { return is_short_ && lacks_descriptors_; }
  // True if old segments should be freed early.
  [[nodiscard]] bool is_low() const { return room() < low_segments * options_.segment_size; }

  // Returns the next segment, of at least `size` bytes, if it is ready. Otherwise creates it as soon as there is
  // space, and calls `then` once: on success call take() again, on an error there will be no segment.
  std::optional<Segment> take(std::uint64_t size, std::function<void(Result<>)> then);

  // The segments before `number` are no longer needed.
  void release_before(std::uint64_t number);

 private:
  static constexpr std::uint64_t low_segments = 4;

  struct Made {
    Result<Segment> segment;
    std::uint64_t left = 0;  // bytes that further segments may use
  };
  struct Wanted {
    std::uint64_t size = 0;
    std::function<void(Result<>)> then;
    bool is_tried = false;  // the current job creates it
  };
  struct Retiring {
    bool keeps = false;    // as a spare
    bool is_gone = false;  // from the log, but maybe not durably
  };
  struct Numbers {
    std::uint64_t oldest = 0;  // the oldest segment in the log
    std::uint64_t needed = 0;  // the oldest segment that is still needed
    std::uint64_t next = 0;    // the one after the current segment
  };

  void work();
  void make_next(std::uint64_t size);
  void on_made(Made made);
  void on_failed(const Error& why);
  void retire_oldest();
  [[nodiscard]] bool has_space() const;
  [[nodiscard]] std::size_t old_spares_wanted() const;
  [[nodiscard]] std::size_t spares_wanted() const;
  void remove_oldest_spare();
  void look_at_surplus_later();
  void on_retired(Result<> retired);
  void retry_later();

  node::Loop& loop_;
  node::Worker& worker_;
  Files& files_;
  const Options options_;
  const std::function<void(const std::string&)> tell_;
  std::function<void()> short_;
  Numbers numbers_;
  std::optional<Segment> ready_;
  std::optional<Wanted> wanted_;
  std::deque<std::uint64_t> spares_;  // oldest first
  bool is_working_ = false;
  bool may_retire_ = true;
  std::shared_ptr<Retiring> retiring_;  // of the oldest segment; null: not begun
  node::TimerId retire_timer_;
  bool is_short_ = false;           // the last attempt to create a segment failed
  std::uint64_t left_ = unlimited;  // disk space for segments at the last check
  std::uint64_t free_ = unlimited;  // the same, but not 0 while only file descriptors are lacking
  std::uint64_t disk_size_ = 0;
  bool is_measuring_ = false;
  bool lacks_descriptors_ = false;
  Instant measured_;
  node::TimerId retry_timer_;
  node::TimerId surplus_timer_;
  Duration retry_after_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::storage
