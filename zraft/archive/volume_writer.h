// SPDX-License-Identifier: Apache-2.0
//
// Writes the volumes of one archiver (format.h), one object at a time, and repeats each write until it succeeds.
//
// Invariants: an index is written before the first log object of its volume, and lists only objects that are durable.
// Memory is bounded, because the caller adds entries only while has_room(). Runs on the loop.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "zraft/archive/format.h"
#include "zraft/archive/seams.h"
#include "zraft/base/random.h"

namespace zraft::archive {

class VolumeWriter {
 public:
  struct Settings {
    Duration interval;     // time between two log objects, unless an object is full earlier
    Duration volume_time;  // how long one volume stays open; at most volume_time_max
    Duration keep_for;     // for Volume::keep_for
  };
  struct Callbacks {
    std::function<void()> on_room;
    std::function<void(const Error&)> on_failed;
  };

  // `past`: the merged earlier volumes, from read_past() in archiver.h.
  VolumeWriter(const Seams& seams, Settings settings, Volume past, Random random, Callbacks callbacks);

  [[nodiscard]] bool has_room() const;
  void add(Piece piece);
  // Records the end and the dates of `span` in the index, without storing entries. `is_urgent` makes the index be
  // written soon. Set it if anything other than Span::until has changed.
  void note(Span span, bool is_urgent);
  void add(Full full);
  void set_cluster(std::string name) { volume_.cluster = std::move(name); }
  // Raises Volume::kept_from to `cutoff`. Calls `then`, unless it is null, when the index with this cutoff is durable,
  // or when a write fails for lack of space.
  void keep_from(Date cutoff, node::Task then);
  void end_volume() { is_ending_ = true; }  // closes the current volume soon, and begins the next
  // Writes the rest, closes the volume, and calls `then`. Nothing is written afterwards.
  void close(node::Task then);

  // The newest volume, without the entries that are not durable yet.
  [[nodiscard]] const Volume& volume() const { return volume_; }
  [[nodiscard]] bool has(const Full& full) const;  // the backup is in volume(), or is queued for it
  // Returns false if the backup was passed to add(), but no durable index lists it yet.
  [[nodiscard]] bool is_indexed(const Full& full) const;
  [[nodiscard]] std::uint64_t bytes_written() const { return bytes_written_; }

 private:
  // The data that waits to be written. `notes` holds the spans from note(), which have no entries. A note is newer than
  // the `pieces` with the same Span::id, so it must not enter the index before them.
  struct Batch {
    std::vector<Piece> pieces;
    std::size_t bytes = 0;
    std::map<raft::GroupId, Span> notes;
    std::vector<Full> fulls;
    bool is_urgent = false;
  };

  void work_soon();
  void work();
  void begin_volume();
  [[nodiscard]] Batch take_batch();
  void write_log_object();
  void write_index();
  void take_over(Batch batch);
  void put(std::string path, std::shared_ptr<std::function<Bytes()>> content, std::function<void()> then);

  const Seams& seams_;
  const Settings settings_;
  Random random_;
  const Callbacks callbacks_;
  Volume volume_;
  std::uint64_t volume_bytes_ = 0;
  std::uint64_t bytes_written_ = 0;
  Batch next_;
  bool is_writing_ = false;
  bool is_ending_ = false;
  Instant next_object_;  // earliest time for the next log object
  Instant index_due_;    // when to rewrite the index, if the volume has changed
  Instant urgent_due_;   // when to rewrite the index after an urgent change; never() if there is none
  Duration idle_pause_;  // time between two index writes while no entries arrive
  Instant indexed_at_;
  bool has_changed_ = false;  // true if `volume_` has changed since its index was last written
  std::vector<Full> unindexed_;
  node::Task after_index_;  // the pending callback of keep_from()
  Instant heard_at_ = seams_.loop.now();
  node::Task on_closed_;  // the callback of close(); null before that call
  node::Lifetime lifetime_;
};

}  // namespace zraft::archive
