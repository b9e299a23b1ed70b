// SPDX-License-Identifier: Apache-2.0
//
// See quota.h.
#include "zraft/machines/store/quota.h"

#include <algorithm>
#include <deque>

namespace zraft::machines {
namespace {

using By = kv::Retention::By;
using Moment = VersionedMap::Moment;

constexpr std::uint64_t moments_in_limit = 64;
constexpr std::uint64_t etcd_default_quota = std::uint64_t{2} << 30;
// A store's memory limit is normally the default quota. If an operator has set a quota, the memory limit is the default
// quota times this factor. The extra memory would otherwise be left to the rest of the node. A quota with etcd's
// meaning (kv::EtcdRules::quota) does not raise the memory limit.
constexpr std::uint64_t chosen_memory_factor = 2;
// At most this many members can have an alarm, so that the list fits into the snapshot file `settings`.
constexpr std::size_t alarms_max = 64;
constexpr Duration moment_interval = Duration::seconds(1);
constexpr Duration minute = Duration::seconds(60);
// etcd's auto-compaction runs every 5 minutes if it retains a number of revisions. If it retains a period of time, it
// runs once per period, but at least hourly.
constexpr Duration etcd_revisions_interval = Duration::seconds(300);
constexpr Duration etcd_age_interval_max = Duration::seconds(3600);
// etcd notes its current revision this many times per compaction interval, and compacts only to a noted revision. So it
// may keep history for an extra tenth of an interval.
constexpr std::int64_t etcd_samples_in_interval = 10;
// Larger settings are clamped to these values, so that no sum overflows.
constexpr std::uint64_t amount_max = std::uint64_t{1} << 60;
constexpr std::uint64_t seconds_max = std::uint64_t{100} * 365 * 24 * 3600;

Duration age_of(ClusterTime then, ClusterTime now) { return Duration::nanoseconds(now.ns - then.ns); }

void add_moment(VersionedMap& values, ClusterTime time, std::uint64_t limit) {
  std::deque<Moment>& moments = values.moments();
  const VersionedMap::Numbers& numbers = values.numbers();
  const bool is_new = moments.empty() || moments.back().revision != numbers.revision;
  const bool is_due = moments.empty() || age_of(moments.back().time, time) >= moment_interval ||
                      numbers.bytes - moments.back().bytes >= std::min(limit, history_bytes_max) / moments_in_limit;
  if (is_new && is_due) moments.push_back({.time = time, .revision = numbers.revision, .bytes = numbers.bytes});
}

// True if the store may accept a write that grows its data by `growth` bytes. `data` is the current size of the data.
// `limit` (0: none) applies to `counted`, which is `data` plus some history if the retention is off. A write that does
// not grow the data is allowed even above the limit, unless `counted` includes history. In that case every write counts
// as growth, because it adds history that nothing compacts automatically.
bool is_within(std::uint64_t limit, std::uint64_t counted, std::uint64_t data, std::int64_t growth) {
  const bool adds = growth > 0 || counted > data;
  return limit == 0 || !adds || counted + static_cast<std::uint64_t>(std::max<std::int64_t>(growth, 0)) <= limit;
}

// Compacts the history by a fixed age and size, as older builds do. This rule applies until group version 10.
void forget_by_constants(VersionedMap& values, ClusterTime time) {
  std::deque<Moment>& moments = values.moments();
  while (!moments.empty() && (age_of(moments.front().time, time) >= history_age ||
                              values.numbers().bytes - moments.front().bytes > history_bytes_max)) {
    if (moments.front().revision > values.compacted()) values.compact(moments.front().revision);
    moments.pop_front();
  }
}

}  // namespace

void Quota::begin(const VersionedMap& values) {
  if (values.has_history()) forgotten_bytes_ = values.numbers().bytes - history_bytes(values);
  has_begun_ = true;
}

void Quota::configure(const kv::Configure& wanted) {
  settings_.chosen_quota = std::min(wanted.chosen_quota.value_or(settings_.chosen_quota), amount_max);
  settings_.default_quota = std::min(wanted.default_quota.value_or(settings_.default_quota), amount_max);
  settings_.retention = wanted.retention.value_or(settings_.retention);
  settings_.retention.amount = std::min(settings_.retention.amount, amount_max);
  if (wanted.chosen_quota) etcd_rules_.quota = wanted.is_of_etcd;
  if (wanted.retention) etcd_rules_.retention = wanted.is_of_etcd;
}

std::uint64_t Quota::memory_quota() const { return etcd_rules_.quota ? settings_.default_quota : settings_.quota(); }

bool Quota::counts_history() const {
  return settings_.retention.by == By::off && (!etcd_rules_.retention || settings_.chosen_quota != 0);
}

bool Quota::set_alarm(const kv::SetAlarm& wanted) {
  std::erase(alarms_, wanted.member);
  if (!wanted.is_raised) return true;
  if (alarms_.size() >= alarms_max) return false;
  alarms_.insert(std::ranges::lower_bound(alarms_, wanted.member), wanted.member);
  return true;
}

std::uint64_t Quota::size_limit() const {
  if (!has_values_on_disk_) return memory_quota();
  return etcd_rules_.quota ? 0 : settings_.chosen_quota;
}

std::uint64_t Quota::memory_limit() const {
  if (!has_values_on_disk_) return 0;
  return settings_.default_quota * (size_limit() == 0 ? 1 : chosen_memory_factor);
}

kv::Limit Quota::limit_for(const Contents& contents, const Demand& demand) const {
  if (!alarms_.empty()) return kv::Limit::alarm;
  const bool has_quota_of_etcd = etcd_rules_.quota && settings_.chosen_quota != 0;
  if (has_quota_of_etcd && contents.database_bytes() + demand.database > settings_.chosen_quota)
    return kv::Limit::quota;
  if (!is_within(size_limit(), counted_bytes(contents), contents.data_bytes(), demand.growth.bytes))
    return chosen_limit() != 0 ? kv::Limit::quota : kv::Limit::memory;
  const bool fits = is_within(memory_limit(), counted_memory(contents), contents.data_memory(), demand.growth.memory);
  return fits ? kv::Limit::none : kv::Limit::memory;
}

// Before group version 11, returns 0 if the operator's quota has etcd's meaning (kv::EtcdRules::quota). The store's own
// size limit is then the default quota.
std::uint64_t Quota::chosen_limit() const {
  return !has_values_on_disk_ && etcd_rules_.quota ? 0 : settings_.chosen_quota;
}

Quota::Level Quota::memory_level(const Contents& contents) const {
  if (has_values_on_disk_) return {.used = counted_memory(contents), .limit = memory_limit()};
  return {.used = counted_bytes(contents), .limit = chosen_limit() == 0 ? memory_quota() : 0};
}

// `used` includes values on disk, so it cannot be compared with the memory limit directly. The free memory is therefore
// scaled by the store's current ratio of total size to memory, to estimate how much more data fits.
Quota::Level Quota::level(const Contents& contents) const {
  if (!has_values_on_disk_) return {.used = counted_bytes(contents), .limit = memory_quota()};
  const std::uint64_t used = etcd_rules_.quota ? contents.database_bytes() : counted_bytes(contents);
  const std::uint64_t chosen = settings_.chosen_quota;
  if (memory_limit() == 0) return {.used = used, .limit = chosen};
  const std::uint64_t counted = counted_memory(contents);
  const std::uint64_t free_memory = memory_limit() - std::min(counted, memory_limit());
  const std::uint64_t factor = std::max<std::uint64_t>(used / (counted + 1), 1);
  const std::uint64_t by_memory = used + std::min(free_memory, amount_max / factor) * factor;
  return {.used = used, .limit = chosen == 0 ? by_memory : std::min(chosen, by_memory)};
}

std::uint64_t Quota::counted_memory(const Contents& contents) const {
  const std::uint64_t history = counts_history() ? contents.values.history_memory() : 0;
  return contents.data_memory() + history - std::min(history, memory_limit() / kv::history_share);
}

std::uint64_t Quota::counted_bytes(const Contents& contents) const {
  if (!counts_history()) return contents.data_bytes();
  const std::uint64_t history = history_bytes(contents.values) - compacted_bytes(contents.values);
  return contents.data_bytes() + history - std::min(history, share());
}

std::uint64_t Quota::compacted_bytes(const VersionedMap& values) const {
  if (!values.has_history() || values.moments().empty()) return 0;
  const Moment& first = values.moments().front();
  return first.revision == values.compacted() ? first.bytes - forgotten_bytes_ : 0;
}

std::uint64_t Quota::history_bytes(const VersionedMap& values) const {
  if (!values.has_history()) return 0;
  if (has_begun_) return values.numbers().bytes - forgotten_bytes_;
  return values.moments().empty() ? 0 : values.numbers().bytes - values.moments().front().bytes;
}

std::uint64_t Quota::share() const {
  return memory_quota() == 0 ? history_bytes_max : memory_quota() / kv::history_share;
}

std::uint64_t Quota::retained_share() const {
  return settings_.retention.by == By::size ? std::min(settings_.retention.amount, share()) : share();
}

std::uint64_t Quota::spared_bytes() const { return std::min(spared_bytes_max, retained_share()); }

std::uint64_t Quota::history_limit(std::uint64_t data, std::uint64_t peak) const {
  const kv::Retention& retention = settings_.retention;
  const bool is_only_in_memory = has_values_on_disk_ && size_limit() == 0;
  std::uint64_t quota = retention.by == By::quota ? 0 : memory_quota();
  if (is_only_in_memory && retention.by == By::off) quota = std::max(quota, etcd_default_quota);
  const std::uint64_t allowed = share() + std::max(peak, quota) - data;
  if (retention.by == By::size) {
    return std::min(retention.amount + peak - data, memory_quota() == 0 || is_only_in_memory ? UINT64_MAX : allowed);
  }
  return is_only_in_memory && (retention.by == By::age || retention.by == By::revisions) ? UINT64_MAX : allowed;
}

// With the default retention, the history may not use the extra memory that an operator's quota gives the store
// (`chosen_memory_factor`). A history that nobody has asked for must not take memory from the node's other groups.
bool Quota::is_history_too_large(const Contents& contents, std::uint64_t peak) const {
  const std::uint64_t data = contents.data_bytes();
  if (history_bytes(contents.values) > history_limit(data, peak)) return true;
  if (memory_limit() == 0) return false;
  const std::uint64_t free = memory_limit() - std::min(contents.data_memory(), memory_limit());
  const std::uint64_t allowed = settings_.retention.by == By::quota
                                    ? settings_.default_quota / kv::history_share + std::min(free, peak - data)
                                    : memory_limit() / kv::history_share + free;
  return contents.values.history_memory() > allowed;
}

// If the retention has etcd's meaning (kv::EtcdRules), the store keeps a revision for the longest time that etcd might
// keep it. The store cannot match etcd exactly, because etcd's compaction times depend on when etcd was started.
std::optional<Duration> Quota::age_limit() const {
  if (!has_begun_) return history_age;
  if (settings_.retention.by == By::revisions && etcd_rules_.retention) return etcd_revisions_interval;
  if (settings_.retention.by != By::age) return std::nullopt;
  const Duration age = Duration::seconds(static_cast<std::int64_t>(std::min(settings_.retention.amount, seconds_max)));
  const Duration interval = etcd_rules_.retention ? std::min(age, etcd_age_interval_max) : Duration{};
  return age + interval + interval / etcd_samples_in_interval;
}

std::int64_t Quota::revisions_beyond_age() const {
  return settings_.retention.by == By::revisions ? static_cast<std::int64_t>(settings_.retention.amount) : 0;
}

// Updates the peak sizes of the data in the current and the previous minute. `bytes` is also the size during any idle
// time since the last command, because only commands change the data.
void Quota::note_data(std::uint64_t bytes, ClusterTime time) {
  data_peak_ = std::max(data_peak_, bytes);
  const Duration age = age_of(minute_began_, time);
  if (age < minute) return;
  data_peak_before_ = age < minute * 2 ? data_peak_ : bytes;
  data_peak_ = bytes;
  minute_began_ = time;
}

// Compacts the history to `revision`, and drops the older samples of the history's size (Moment). Before group version
// 11, the sample at the compacted revision stays, because the items replaced at that revision stay too.
void Quota::compact(VersionedMap& values, kv::Revision revision) {
  if (revision > values.compacted()) values.compact(revision);
  std::deque<Moment>& moments = values.moments();
  const kv::Revision first = values.compacted() + (has_values_on_disk_ ? 1 : 0);
  for (; !moments.empty() && moments.front().revision < first; moments.pop_front()) {
    forgotten_bytes_ = moments.front().bytes;
  }
}

void Quota::forget(Contents& contents, ClusterTime time) {
  VersionedMap& values = contents.values;
  if (!values.has_history()) return;
  const kv::Retention& retention = settings_.retention;
  add_moment(values, time, retained_share());
  if (!has_begun_) return forget_by_constants(values, time);
  note_data(contents.data_bytes(), time);
  compact(values, values.compacted());
  if (retention.by == By::revisions && !etcd_rules_.retention && retention.amount < kv::number_of(values.revision())) {
    compact(values, values.revision() - static_cast<std::int64_t>(retention.amount));
  }
  const std::deque<Moment>& moments = values.moments();
  if (const std::optional<Duration> age = age_limit()) {
    const auto is_old = [&](const Moment& moment) { return age_of(moment.time, time) >= *age; };
    // Finds the first sample that is younger than the age limit. A retention by revisions can keep many older samples,
    // so it needs a binary search.
    const auto young = retention.by == By::revisions ? std::ranges::partition_point(moments, is_old)
                                                     : std::ranges::find_if_not(moments, is_old);
    const kv::Revision oldest = young == moments.begin() ? 0 : std::prev(young)->revision - revisions_beyond_age();
    if (oldest > 0) compact(values, oldest);
  }
  const std::uint64_t peak = std::max(data_peak_, data_peak_before_);
  while (is_history_too_large(contents, peak) && !moments.empty() && moments.front().revision < values.revision()) {
    // With the retention off, the store may drop only the changes at the compacted revision, and only if their size
    // (compacted_bytes()) exceeds share().
    if (counts_history() && compacted_bytes(values) <= share()) return;
    compact(values, moments.front().revision + 1);
  }
}

// The result is at least a minute after `last`, so a busy store never needs an extra command to call forget(). An idle
// store gets at most one extra command a minute, until it has no history left to drop.
std::optional<ClusterTime> Quota::next_forget(const Contents& contents, ClusterTime last) const {
  const VersionedMap& values = contents.values;
  if (!values.has_history() || values.changes() == 0 || values.compacted() == values.revision()) return std::nullopt;
  const ClusterTime soon{last.ns + minute.ns};
  const std::deque<Moment>& moments = values.moments();
  const bool is_too_large = !counts_history() && is_history_too_large(contents, contents.data_bytes());
  if (is_too_large && !moments.empty() && moments.front().revision < values.revision()) return soon;
  const std::optional<Duration> age = age_limit();
  if (!age) return std::nullopt;
  const kv::Revision kept = std::max<kv::Revision>(values.compacted(), 0) + revisions_beyond_age();
  if (values.revision() <= kept) return std::nullopt;
  const auto next = std::ranges::upper_bound(moments, kept, {}, &Moment::revision);
  return next == moments.end() ? soon : std::max(soon, ClusterTime{next->time.ns + age->ns});
}

}  // namespace zraft::machines
