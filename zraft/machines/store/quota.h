// SPDX-License-Identifier: Apache-2.0
//
// Keeps a store within its limits: refuses writes above the quota, and compacts the history as the retention says
// (kv/store_settings.h). Both decisions depend only on the log entries, so they are the same at all members.
//
// Keys, values and leases may fill the quota, and the history may take another quarter of the quota. A deletion only
// moves bytes from the data to the history. So the history may also use the bytes that the data lost in the last
// minute, which gives watchers time to read a large deletion. If an operator has chosen the retention, the history may
// use all of the quota that the data leaves free.
//
// Since version 11 of the group, large values are on the disk. A chosen quota then limits the whole size, and the
// default quota only what stays in memory, both in the way described above. Before version 11, one quota limits the
// whole size.
//
// A quota by etcd's rules (kv::EtcdRules) counts the minimum size that etcd's database would have, so whatever fits
// into etcd also fits into this store.
//
// The size and age of the history are sampled from time to time (VersionedMap::Moment), and compactions advance from
// one sample to the next.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "zraft/kv/store_settings.h"
#include "zraft/machines/store/contents.h"
#include "zraft/machines/store/kv_store.h"

namespace zraft::machines {

// Age and size limits of the history before group version 10. The size limit also applies to a store without a quota.
constexpr Duration history_age = Duration::seconds(600);
constexpr std::uint64_t history_bytes_max = std::uint64_t{256} << 20;
// The newest changes, up to this size, stay in memory even after a compaction (they are "spared"). The watches of a
// lagging member need these changes, because that member may apply writes and their compaction in one go.
constexpr std::uint64_t spared_bytes_max = std::uint64_t{8} << 20;

class Quota {
 public:
  // Called when the group reaches version 10. From then on, settings() replaces the fixed limits of the history.
  void begin(const VersionedMap& values);
  [[nodiscard]] bool has_begun() const { return has_begun_; }
  // Called when the group reaches version 11.
  void begin_values_on_disk() { has_values_on_disk_ = true; }
  [[nodiscard]] bool has_values_on_disk() const { return has_values_on_disk_; }
  [[nodiscard]] const kv::StoreSettings& settings() const { return settings_; }
  void configure(const kv::Configure& wanted);
  [[nodiscard]] kv::EtcdRules& etcd_rules() { return etcd_rules_; }
  [[nodiscard]] const kv::EtcdRules& etcd_rules() const { return etcd_rules_; }
  // Returns the quota from which the size limit of the history is derived, or 0 if there is none. Before group version
  // 11, this quota also limits the data.
  [[nodiscard]] std::uint64_t memory_quota() const;
  // Raises or clears the alarm for a member. Returns false if too many alarms are raised already.
  [[nodiscard]] bool set_alarm(const kv::SetAlarm& wanted);
  [[nodiscard]] const std::vector<std::uint64_t>& alarms() const { return alarms_; }

  // Returns the limit that the write would exceed, or Limit::none. Both the refusal of writes and the status reports
  // use this function, so the two always agree.
  [[nodiscard]] kv::Limit limit_for(const Contents& contents, const Demand& demand) const;
  // How full the store is, for reports to operators. The store refuses writes when `used` reaches `limit`. level()
  // reports the limit that the store will reach first: the quota that an operator has set, or the memory limit.
  struct Level {
    std::uint64_t used = 0;
    std::uint64_t limit = 0;  // 0: none
  };
  [[nodiscard]] Level level(const Contents& contents) const;
  // These functions report the two limits that level() combines. chosen_limit() is the quota that an operator has set,
  // and applies to level().used. memory_level() is the memory in use and its limit. A limit of 0 means none.
  [[nodiscard]] std::uint64_t chosen_limit() const;
  [[nodiscard]] Level memory_level(const Contents& contents) const;
  // Returns the size of the history. The size is only sampled (VersionedMap::Moment), so the result may be too high by
  // the changes between two samples.
  [[nodiscard]] std::uint64_t history_bytes(const VersionedMap& values) const;
  // Returns how many bytes of the newest changes stay in memory after a compaction, for lagging watches. That is
  // `spared_bytes_max`, or less if the settings allow only a smaller history.
  [[nodiscard]] std::uint64_t spared_bytes() const;
  // Compacts the history that is too old or too large. Call forget() before each command and after a compaction.
  void forget(Contents& contents, ClusterTime time);
  // Returns when forget() must be called if no command arrives, or nullopt if there is no need. `last` is the time of
  // the last command.
  [[nodiscard]] std::optional<ClusterTime> next_forget(const Contents& contents, ClusterTime last) const;

  // The fields that a snapshot stores, besides etcd_rules().
  static void list(auto& self, auto& fields) {
    fields(self.has_begun_, self.settings_, self.forgotten_bytes_, self.minute_began_, self.data_peak_,
           self.data_peak_before_);
    fields.ending(self.alarms_, [](const auto& alarms) { return !alarms.empty(); });
  }

 private:
  // True if the history counts towards the quota. A full store then refuses writes instead of compacting.
  [[nodiscard]] bool counts_history() const;
  // The limits of counted_bytes() and counted_memory(). 0: none.
  [[nodiscard]] std::uint64_t size_limit() const;
  [[nodiscard]] std::uint64_t memory_limit() const;
  // These functions return the size and the memory that count towards the limits. Keys, values and leases always count.
  // If counts_history() is true, the history counts too, except for a free allowance (kv::history_share).
  [[nodiscard]] std::uint64_t counted_bytes(const Contents& contents) const;
  [[nodiscard]] std::uint64_t counted_memory(const Contents& contents) const;
  [[nodiscard]] bool is_history_too_large(const Contents& contents, std::uint64_t peak) const;
  [[nodiscard]] std::uint64_t share() const;  // the bytes that the history may take in addition to the quota
  // Like share(), but at most the `amount` of a retention by size.
  [[nodiscard]] std::uint64_t retained_share() const;
  // Returns the size limit of the history. `peak`: the largest size of the data in the last minute.
  [[nodiscard]] std::uint64_t history_limit(std::uint64_t data, std::uint64_t peak) const;
  // Returns how much of history_bytes() belongs to the changes at the compacted revision. A compaction keeps these
  // changes, because a watch may start at that revision.
  [[nodiscard]] std::uint64_t compacted_bytes(const VersionedMap& values) const;
  // Returns the age at which history is compacted, or nullopt if age does not matter. Of the revisions that have
  // reached this age, the newest few are still kept; revisions_beyond_age() says how many.
  [[nodiscard]] std::optional<Duration> age_limit() const;
  [[nodiscard]] std::int64_t revisions_beyond_age() const;
  void note_data(std::uint64_t bytes, ClusterTime time);
  void compact(VersionedMap& values, kv::Revision revision);

  bool has_begun_ = false;
  // True since group version 11, when large values move to disk. A snapshot does not store this flag; a restore derives
  // it from the format of the file `table`.
  bool has_values_on_disk_ = false;
  kv::StoreSettings settings_;
  kv::EtcdRules etcd_rules_;
  std::uint64_t forgotten_bytes_ = 0;  // size of all changes that compactions have dropped
  ClusterTime minute_began_;
  std::uint64_t data_peak_ = 0;         // largest size of the data in the current minute
  std::uint64_t data_peak_before_ = 0;  // largest size of the data in the previous minute
  std::vector<std::uint64_t> alarms_;   // the members for which an alarm is raised
};

}  // namespace zraft::machines
