// SPDX-License-Identifier: Apache-2.0
//
// The objects of an archive and their names (docs/archive_format.md). An archiver writes one *volume* after another: a
// series of log objects, and an index of what they have. No two archivers use the same name, so none needs a lock.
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
constexpr std::size_t object_bytes_max = std::size_t{256} << 20;  // of an index or log object, also unpacked
constexpr Duration volume_time_max = Duration::seconds(3600);

// A clock that is set back by less is taken as it is.
constexpr Duration clock_error_max = Duration::seconds(2);

// Tells an entry from another one with the same group id and index, which a node on an old image can write.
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

// Consecutive entries of one *history*: a series of entries in which indexes and dates only rise. Its id is that of the
// group, until the group's log or the archiver's clock is set back. Recovered, restored and created groups each have
// their own id. A span without entries only tells how long the log ended at `last`.
struct Span {
  raft::GroupId id = {};  // of the history
  raft::GroupId group_id = {};
  std::string group = {};
  std::string backend = {};
  raft::Index after = {};
  raft::Index last = {};
  Fingerprint fingerprint = {};     // of `last`
  Date until = {};                  // `last` covers all that was committed before this date
  Date last_write = {};             // of the newest entry
  raft::Index unbroken_after = {};  // the writer knows of no gap from here to `last`
  raft::Term term = {};             // with a known epoch, best that of `last`; 0: none
  Epoch epoch = {};
  Date ended = {};  // when the writer saw that the history has ended; 0: it has not

  [[nodiscard]] bool has_ended() const { return ended != Date{}; }
  [[nodiscard]] bool has_dates_after(Date date) const { return date + clock_error_max < std::max(until, last_write); }
  static void list(auto& self, auto& fields) {
    fields(self.id, self.group_id, self.group, self.backend, self.after, self.last, self.fingerprint);
    fields(self.until, self.last_write, self.unbroken_after, self.term, self.epoch, self.ended);
    fields.check(self.unbroken_after <= self.after && self.after <= self.last && self.last.value < (1ULL << 62U));
  }
};

// A full backup. For a state machine without snapshots it is the empty state: index 0, and no object.
struct Full {
  raft::GroupId id = {};  // of the history
  raft::GroupId group_id = {};
  raft::Index index = {};
  Date date = {};  // the group had reached `index` by then
  std::uint64_t bytes = 0;
  std::string name = {};  // in the folder `full`

  // Of two backups of a group, the greater one makes the other unnecessary, so all archivers must agree on the order.
  [[nodiscard]] bool is_before(const Full& other) const {
    return index != other.index ? index < other.index : name < other.name;
  }
  static void list(auto& self, auto& fields) {
    fields(self.id, self.group_id, self.index, self.date, self.bytes, self.name);
    fields.check(!self.name.contains('/'));
  }
};

// Entries of one term.
struct Piece {
  Span span;
  Fingerprint before;  // of the entry `span.after`
  Epoch epoch;
  Bytes records;  // raft/record.h

  static void list(auto& self, auto& fields) { fields(self.span, self.before, self.epoch, self.records); }
};

struct LogObject {
  std::string name = {};  // its own
  std::vector<Piece> pieces = {};

  static void list(auto& self, auto& fields) { fields(self.name, self.pieces); }
};

// The index of a volume. It begins with the newest span and backup of each group, so it needs no earlier index.
struct Volume {
  std::string name = {};
  std::string previous = {};  // the newest volume that its writer knew; empty: none
  std::string cluster = {};   // as the nodes' hello abbreviates it; empty: any
  Duration archived = {};     // for so long, its writer has heard of some group's log
  Date ends = {};             // it gets nothing that is newer
  Date kept_from = {};        // what only earlier moments need may have been removed
  std::uint32_t objects = 0;  // at least these exist. While the volume is open, more may follow
  bool is_closed = false;
  std::vector<Span> spans = {};  // sorted by id and `after`; none touches another
  std::vector<Full> fulls = {};

  void add(Span span);
  // Returns the newest span of each group, without its entries, and the newest backup from which it continues.
  [[nodiscard]] Volume ends_of_groups() const;

  static void list(auto& self, auto& fields) {
    fields(self.name, self.previous, self.cluster, self.archived, self.ends, self.kept_from);
    fields(self.objects, self.is_closed, self.spans, self.fulls);
  }
};

// Errors of the decoders: corrupt, unsupported. `name`: where the object was found.
[[nodiscard]] Bytes encode(const Volume& volume);
[[nodiscard]] Result<Volume> decode_volume(BytesView bytes, const std::string& name);
[[nodiscard]] Bytes encode(const LogObject& object);
[[nodiscard]] Result<LogObject> decode_log_object(BytesView bytes, const std::string& name);
// Verifies and splits the records of a group that follow the index `after`. Errors: corrupt, unsupported.
[[nodiscard]] Result<std::vector<raft::Record>> parse_records(Bytes records, raft::GroupId id, raft::Index after);

[[nodiscard]] std::string new_volume_name(Date now, std::uint32_t random);
[[nodiscard]] std::optional<Date> start_of_volume(const std::string& name);  // empty: it is no name of a volume
[[nodiscard]] std::string index_path(const std::string& volume);
[[nodiscard]] std::string log_path(const std::string& volume);
[[nodiscard]] std::string log_path(const std::string& volume, std::uint32_t number);  // from 1
[[nodiscard]] std::optional<std::uint32_t> number_of_log_object(const std::string& name);
[[nodiscard]] std::string full_path(const std::string& name);
[[nodiscard]] std::string new_full_name(const Full& full, std::uint32_t random, std::string group);
[[nodiscard]] std::optional<Full> parse_full_name(const std::string& name);  // without size and group id

}  // namespace zraft::archive
