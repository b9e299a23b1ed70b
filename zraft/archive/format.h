// SPDX-License-Identifier: Apache-2.0
//
// The objects of an archive and their names (docs/archive_format.md). An archiver writes one *volume* after another: a
// series of log objects, and an index of their contents. Two archivers never use the same name, so they need no lock.
//
//   index/<volume>             rewritten while the volume is open
//   log/<volume>/<number>      entries of all groups; never changed
//   full/<date>-<id>-<index>-<random>-<group>.bak      an ordinary backup; never changed
//
//   an index or log object:  8 bytes magic | u32 version, 1 | u32 size of the body | the body, in zstd | u32 checksum
//
// The body has the fields (base/fields.h) of a Volume or a LogObject. The decoders accept any bytes.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "zraft/archive/calendar.h"
#include "zraft/base/result.h"
#include "zraft/raft/record.h"

namespace zraft::archive {

constexpr const char* index_folder = "index";
constexpr const char* log_folder = "log";
constexpr const char* full_folder = "full";
// The size limit of an index or a log object. It applies both before and after compression.
constexpr std::size_t object_bytes_max = std::size_t{256} << 20;
constexpr Duration volume_time_max = Duration::seconds(3600);

// The archiver tolerates a wall clock that is set back by up to this much. After a larger step, it archives each group
// under a new Span::id.
constexpr Duration clock_error_max = Duration::seconds(2);

// Distinguishes two different entries that have the same group id and index. Such a pair can arise when a node is
// started from an old disk image.
struct Fingerprint {
  raft::Term term = {};  // 0: unknown
  ClusterTime time = {};

  [[nodiscard]] static Fingerprint of(const raft::Record& record) { return {record.term(), record.time()}; }
  [[nodiscard]] bool is_known() const { return term != raft::Term{}; }
  [[nodiscard]] bool contradicts(const Fingerprint& other) const {
    return is_known() && other.is_known() && (term != other.term || time != other.time);
  }
  static void list(auto& self, auto& fields) { fields(self.term, self.time); }
};

// Consecutive entries of one *history*. A history is a series of a group's entries whose indexes and dates only
// increase. The first history of a group has the id of the group. If the group's log or the archiver's clock is set
// back, a new history with a new id begins. A recovered, restored or newly created group has a new group id, and so a
// new history. A span without entries only records that the log still ended at `last` at the date `until`.
struct Span {
  raft::GroupId id = {};  // the id of the history to which the entries belong
  raft::GroupId group_id = {};
  std::string group = {};
  std::string backend = {};
  raft::Index after = {};
  raft::Index last = {};
  Fingerprint fingerprint = {};     // identifies the entry `last`
  Date until = {};                  // no entry after `last` was committed before this date
  Date last_write = {};             // date of the newest entry
  raft::Index unbroken_after = {};  // the archiver knows of no gap between this index and `last`
  // The term to which `epoch` applies, normally the term of the entry `last`. 0 if no epoch is known.
  raft::Term term = {};
  Epoch epoch = {};
  Date ended = {};  // when the archiver saw the end of the history; 0 if it has not ended

  [[nodiscard]] bool has_ended() const { return ended != Date{}; }
  [[nodiscard]] bool has_dates_after(Date date) const { return date + clock_error_max < std::max(until, last_write); }
  // True if the history has ended because the archiver's clock was set back.
  [[nodiscard]] bool has_wrong_dates() const { return has_ended() && has_dates_after(ended); }
  static void list(auto& self, auto& fields) {
    fields(self.id, self.group_id, self.group, self.backend, self.after, self.last, self.fingerprint);
    fields(self.until, self.last_write, self.unbroken_after, self.term, self.epoch, self.ended);
    fields.check(self.unbroken_after <= self.after && self.after <= self.last && self.last.value < (1ULL << 62U));
  }
};

// A full backup. For a state machine without snapshots it is the empty state: index 0, and no object.
struct Full {
  raft::GroupId id = {};  // the Span::id of the entries that this backup belongs to
  raft::GroupId group_id = {};
  raft::Index index = {};
  Date date = {};  // the group had reached `index` by this date
  std::uint64_t bytes = 0;
  std::string name = {};  // the name of the backup's object in the folder `full`

  // Orders the backups of a group. Pruning lets a later backup replace an earlier one, so all archivers must agree
  // on this order.
  [[nodiscard]] bool is_before(const Full& other) const {
    return index != other.index ? index < other.index : name < other.name;
  }
  static void list(auto& self, auto& fields) {
    fields(self.id, self.group_id, self.index, self.date, self.bytes, self.name);
    fields.check(!self.name.contains('/'));
  }
};

// A time in which a history was being archived: from one of its full backups to the end of its newest span.
struct Period {
  Date from;
  Date until;

  // If the periods of two histories with one name overlap, neither has replaced the other. They probably belong to two
  // clusters that use the same archive.
  [[nodiscard]] bool overlaps(const Period& other) const {
    return from + clock_error_max < other.until && other.from + clock_error_max < until;
  }
};

// Consecutive log entries of one group and one term, as a log object stores them.
struct Piece {
  Span span;
  Fingerprint before;  // identifies the entry `span.after`, which precedes these entries
  Epoch epoch;
  Bytes records;  // the entries, encoded as in raft/record.h

  static void list(auto& self, auto& fields) { fields(self.span, self.before, self.epoch, self.records); }
};

struct LogObject {
  std::string name = {};  // the object's own path, to detect a misplaced copy
  std::vector<Piece> pieces = {};

  static void list(auto& self, auto& fields) { fields(self.name, self.pieces); }
};

// The index object of a volume, which is a series of log objects. Each index also carries over every group's newest
// span and backup from earlier volumes, so a reader can find those in the newest index alone.
struct Volume {
  std::string name = {};
  std::string previous = {};  // the newest volume that the archiver knew before this one; may be empty
  std::string cluster = {};   // the cluster's name, abbreviated as in a node's hello; empty matches any cluster
  // For how long the archiver received news of at least one group's log while this volume was open. Pruning measures
  // the retention time (`keep_for`) as the sum of these durations, not on the wall clock.
  Duration archived = {};
  Duration keep_for = {};  // the retention time of the archiver that writes the volume; 0 means for ever
  Date ends = {};          // when the volume ends; data that is read later goes into the next volume
  // The pruning cutoff. Objects that are needed only to restore states before this date may be gone.
  Date kept_from = {};
  std::uint32_t objects = 0;  // number of log objects; an open volume may have more
  bool is_closed = false;
  std::vector<Span> spans = {};  // sorted by id and `after`; adjacent or overlapping spans are merged
  std::vector<Full> fulls = {};

  void add(Span span);
  // Returns what the next volume carries over from this one. For each history that has not ended, that is the end of
  // the newest span, and the newest backup. The backup is left out if the archived log has a gap after it.
  [[nodiscard]] Volume ends_of_groups() const;

  static void list(auto& self, auto& fields) {
    fields(self.name, self.previous, self.cluster, self.archived, self.ends, self.kept_from);
    fields(self.objects, self.is_closed, self.spans, self.fulls);
    fields.ending(self.keep_for, [](Duration time) { return time != Duration{}; });
  }
};

// Encode and decode an index or a log object. A decoder checks that the object belongs at `name`, where it was found.
// Errors of the decoders: corrupt, unsupported.
[[nodiscard]] Bytes encode(const Volume& volume);
[[nodiscard]] Result<Volume> decode_volume(BytesView bytes, const std::string& name);
[[nodiscard]] Bytes encode(const LogObject& object);
[[nodiscard]] Result<LogObject> decode_log_object(BytesView bytes, const std::string& name);
// Verifies and splits the records of a group that follow the index `after`. Errors: corrupt, unsupported.
[[nodiscard]] Result<std::vector<raft::Record>> parse_records(Bytes records, raft::GroupId id, raft::Index after);

[[nodiscard]] std::string new_volume_name(Date now, std::uint32_t random);
[[nodiscard]] std::optional<Date> start_of_volume(const std::string& name);  // nullopt if `name` is no volume name
[[nodiscard]] std::string index_path(const std::string& volume);
[[nodiscard]] std::string log_path(const std::string& volume);
[[nodiscard]] std::string log_path(const std::string& volume, std::uint32_t number);  // numbers start at 1
[[nodiscard]] std::optional<std::uint32_t> number_of_log_object(const std::string& name);
[[nodiscard]] std::string full_path(const std::string& name);
[[nodiscard]] std::string new_full_name(const Full& full, std::uint32_t random, std::string group);
[[nodiscard]] std::optional<Full> parse_full_name(const std::string& name);  // leaves `bytes` and `group_id` unset

}  // namespace zraft::archive
