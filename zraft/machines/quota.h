// SPDX-License-Identifier: Apache-2.0
//
// Keeps a store within its memory: refuses writes above the quota, and compacts the history as the retention says
// (kv/store_settings.h). Both follow from the entries of the log, so all members decide alike.
//
// The keys, values and leases may fill the quota, and the history a quarter of it in addition. A deletion only moves
// bytes from the data to the history. So the history may also use what the data has lost in the last minute, and
// watchers have time to read the events of a large deletion. With a retention that an operator has chosen, it may use
// all that the data leaves of the quota.
//
// The history is measured at its moments (VersionedMap::Moment), and compacted from one moment to the next.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "zraft/kv/store_settings.h"
#include "zraft/machines/versioned_map.h"

namespace zraft::machines {

// Before version 7, a group keeps its history for this time and up to this size. The size also holds without a quota.
constexpr Duration history_age = Duration::seconds(600);
constexpr std::uint64_t history_bytes_max = std::uint64_t{256} << 20;

class Quota {
 public:
  // The group has reached version 7, and the settings begin to hold.
  void begin(const VersionedMap& values);
  [[nodiscard]] bool has_begun() const { return has_begun_; }
  [[nodiscard]] const kv::StoreSettings& settings() const { return settings_; }
  void configure(const kv::Configure& wanted);
  // Returns false if there are too many alarms.
  [[nodiscard]] bool set_alarm(const kv::SetAlarm& wanted);
  [[nodiscard]] const std::vector<std::uint64_t>& alarms() const { return alarms_; }

  [[nodiscard]] bool has_room(const VersionedMap& values, std::int64_t growth) const;
  // What the quota limits: the data, and if the retention is off, also the history beyond its share.
  [[nodiscard]] std::uint64_t counted_bytes(const VersionedMap& values) const;
  // Too large by at most the changes between two moments.
  [[nodiscard]] std::uint64_t history_bytes(const VersionedMap& values) const;
  // Compacts the history that is too old or too large. Call it before each command, and after a compaction.
  void forget(VersionedMap& values, ClusterTime time);
  // When forget() should be called if no command comes. `last`: the time of the last command.
  [[nodiscard]] std::optional<ClusterTime> next_forget(const VersionedMap& values, ClusterTime last) const;

  // For snapshots.
  static void list(auto& self, auto& fields) {
    fields(self.has_begun_, self.settings_, self.forgotten_bytes_, self.minute_began_, self.data_peak_,
           self.data_peak_before_);
    fields.ending(self.alarms_, [](const auto& alarms) { return !alarms.empty(); });  // since version 8
  }

 private:
  [[nodiscard]] std::uint64_t share() const;  // of the history
  // `peak`: the size of the data in the last minute.
  [[nodiscard]] std::uint64_t history_limit(std::uint64_t data, std::uint64_t peak) const;
  // Of the history: what a compaction has left only because watches may begin at its revision.
  [[nodiscard]] std::uint64_t compacted_bytes(const VersionedMap& values) const;
  [[nodiscard]] std::optional<Duration> age_limit() const;
  void note_data(std::uint64_t bytes, ClusterTime time);
  void compact(VersionedMap& values, kv::Revision revision);

  bool has_begun_ = false;
  kv::StoreSettings settings_;
  std::uint64_t forgotten_bytes_ = 0;  // of all changes before the history
  ClusterTime minute_began_;
  std::uint64_t data_peak_ = 0;         // in this minute
  std::uint64_t data_peak_before_ = 0;  // in the minute before it
  std::vector<std::uint64_t> alarms_;   // the members in whose names they were raised
};

}  // namespace zraft::machines
