// SPDX-License-Identifier: Apache-2.0
//
// See revision_checker.h. The events of an entry tell the model which keys the entry has changed. The model computes
// the rest by itself: each key's create revision, number of writes, and previous value.
#include "sim/revision_checker.h"

#include <algorithm>
#include <iterator>
#include <variant>

#include "zraft/base/check.h"
#include "zraft/base/checksum.h"
#include "zraft/base/versions.h"
#include "zraft/kv/messages.h"
#include "zraft/machines/rules/revision_rules.h"
#include "zraft/session/entry.h"

namespace zraft::sim {

namespace {

// Returns a checksum of the changes that an entry has made. The checksum omits the command's result, because the leader
// has already handed that result to the client.
std::uint32_t checksum_of(const node::Outcome& outcome) {
  std::uint32_t sum = 0;
  for (const node::Change& change : outcome.changes) {
    sum = crc32c(change.key, sum);
    sum = crc32c("=", sum);
    sum = crc32c(change.event, sum);
  }
  return sum;
}

}  // namespace

void RevisionChecker::on_applied(raft::NodeId member, const raft::Record& record, const node::Outcome& outcome,
                                 Instant now) {
  const std::uint64_t index = record.index().value;
  const std::string where = "member " + std::to_string(member.value) + " at index " + std::to_string(index);
  if (next(changed_.last()) < record.index())
    return broken("I13: " + where + " applied an entry before any member had applied all entries before it");
  const std::uint32_t sum = checksum_of(outcome);
  if (changed_.has(record.index())) {
    if (changed_[record.index()] != sum) broken("I13: " + where + " changed other keys than the first member");
    return;
  }
  changed_.push_back(sum);
  if (record.type() == raft::EntryType::version) version_ = std::max(version_, raft::decode_version(record.payload()));
  const std::optional<BytesView> command = command_of(record, outcome);
  ended_.clear();
  retain(record.time());
  if (command && kv::is_revision_command(*command)) {
    if (!kv::is_configure(*command)) begin_history(record.index());
    const auto decoded = kv::decode_revision_command(*command);
    CHECK(decoded.has_value(), "an invalid command is in the log");
    std::visit([&](const auto& any) { on(any, static_cast<kv::Renewal>(index), now); }, *decoded);
  }
  retain(record.time());
  check_ended(record.index(), outcome.changes);
  const std::array<Level, 2> before = outcome.changes.empty() ? std::array<Level, 2>() : levels();
  change_all(record.index(), outcome.changes);
  revision_at_[record.time()] = revision_;
  for (std::size_t at = 0; at < before.size(); ++at) {
    if (before[at].limit != 0 && levels()[at].used > std::max(before[at].used, before[at].limit)) {
      broken("I65: " + where + " has more data than the quota allows");
    }
  }
  const auto is_put = [](const node::Change& one) {
    const auto event = kv::decode_event(one.event);
    return event && std::holds_alternative<kv::PutEvent>(*event);
  };
  // Only puts must fit into the quota, so an entry that also deletes keys is not checked.
  const bool is_checked = etcd_rules_.quota && !outcome.changes.empty() && std::ranges::all_of(outcome.changes, is_put);
  if (is_checked && !fits_database(0)) broken("I65: " + where + " has a larger database than the quota allows");
}

void RevisionChecker::begin_after(raft::Index index, bool is_counted) {
  changed_ = ByIndex<std::uint32_t>(index);
  is_counted_ = has_history_ = is_counted;
}

void RevisionChecker::learn_restored_version(raft::Version version) {
  if (changed_.base() != raft::Index{} && changed_.last() == changed_.base()) version_ = version;
}

void RevisionChecker::skip(std::uint64_t revisions) {
  revision_ = compacted_ = revision_ + static_cast<std::int64_t>(revisions);
}

// --- settings ---

void RevisionChecker::on(const kv::Configure& wanted, kv::Renewal, Instant) {
  ++counts_[wanted.default_quota ? "default quotas" : "changes of quota and retention"];
  settings_ = {.chosen_quota = wanted.chosen_quota.value_or(settings_.chosen_quota),
               .default_quota = wanted.default_quota.value_or(settings_.default_quota),
               .retention = wanted.retention.value_or(settings_.retention)};
  if (wanted.is_of_etcd) ++counts_["settings with etcd's rules"];
  if (wanted.chosen_quota) etcd_rules_.quota = wanted.is_of_etcd;
  if (wanted.retention) etcd_rules_.retention = wanted.is_of_etcd;
}

std::uint64_t RevisionChecker::memory_quota() const {
  return etcd_rules_.quota ? settings_.default_quota : settings_.quota();
}

// Counts the size as etcd stores the data: the keys at the compacted revision, and a record for each later change.
bool RevisionChecker::fits_database(std::uint64_t bytes) const {
  if (!etcd_rules_.quota || settings_.chosen_quota == 0 || settings_.chosen_quota > UINT32_MAX) return true;
  const auto add = [&bytes](const kv::MvccKeyValue& one) {
    bytes += machines::database_bytes(one.key.size(), one.value.size());
  };
  std::ranges::for_each(keys_at(kv::KeyRange::of_prefix(""), std::max<kv::Revision>(compacted_, 0)), add);
  for (auto later = changes_.upper_bound(compacted_); later != changes_.end(); ++later) {
    std::ranges::for_each(later->second, add, &kv::ChangeOfKey::now);
  }
  return bytes + leases_.size() * machines::lease_database_bytes <= settings_.chosen_quota;
}

// Since group version 11, there are two limits. `chosen_quota`, which the operator sets, limits the total size.
// `default_quota` limits the memory, and counts double if `chosen_quota` is set. Under etcd's quota rules, this
// function ignores `chosen_quota`.
std::array<RevisionChecker::Level, 2> RevisionChecker::levels() const {
  machines::Growth used{std::ssize(leases_) * machines::lease_bytes, std::ssize(leases_) * machines::lease_bytes};
  for (const auto& [key, stored] : keys_)
    used += machines::growth_of(key.size(), stored.value.size(), stored.owner != 0);
  const auto bytes = static_cast<std::uint64_t>(used.bytes);
  if (version_ < versions::v11) return {Level{bytes, memory_quota()}, Level{}};
  const std::uint64_t chosen = etcd_rules_.quota ? 0 : settings_.chosen_quota;
  return {Level{bytes, chosen},
          Level{static_cast<std::uint64_t>(used.memory), settings_.default_quota * (chosen == 0 ? 1 : 2)}};
}

// Advances `retained_` to the newest revision that automatic compaction may have reached. Compaction by size is not
// predictable, because the store measures its history only at intervals. So if the history may have exceeded its size
// limit, the checker accepts a compaction up to any revision.
void RevisionChecker::retain(ClusterTime now) {
  using By = kv::Retention::By;
  const auto& [by, amount] = settings_.retention;
  for (const std::uint64_t quota : {memory_quota(), version_ < versions::v11 ? 0 : settings_.default_quota}) {
    if (quota != 0 && changed_bytes_ > quota / kv::history_share) retained_ = revision_;
  }
  const auto revision_before = [this, now](Duration age) {
    const auto young = revision_at_.upper_bound({now.ns - age.ns});
    return young == revision_at_.begin() ? kv::Revision(-1) : std::prev(young)->second;
  };
  const auto number = static_cast<std::int64_t>(amount);
  if (by == By::revisions) {
    const kv::Revision newest = etcd_rules_.retention ? revision_before(Duration::seconds(300)) : revision_;
    retained_ = std::max(retained_, newest - number);
  }
  if (by == By::age) {
    const Duration age = Duration::milliseconds(number * (etcd_rules_.retention ? 2'100 : 1'000));
    retained_ = amount == 0 ? revision_ : std::max(retained_, revision_before(age));
  }
  if (by == By::size && changed_bytes_ > amount) retained_ = revision_;
}

// Returns the command that the entry passes to the store, or nothing, for example for a repeated write of a session.
std::optional<BytesView> RevisionChecker::command_of(const raft::Record& record, const node::Outcome& outcome) {
  if (outcome.refusal.code != Code::ok) return std::nullopt;
  if (record.type() == raft::EntryType::command) return record.payload();
  if (record.type() != raft::EntryType::session) return std::nullopt;
  const auto entry = session::decode_entry(record.payload());
  CHECK(entry.has_value(), "an entry of the session layer is invalid");
  const auto* write = std::get_if<session::Write>(&*entry);
  if (write == nullptr || !written_.emplace(write->session, write->sequence).second) return std::nullopt;
  return write->command;
}

// --- leases ---

void RevisionChecker::on(const kv::GrantLease& grant, kv::Renewal index, Instant now) {
  CHECK(grant.lease != 0, "the clients of the simulator choose the ids of their leases");
  if (!fits_database(machines::lease_database_bytes)) {
    ++counts_["leases refused by a quota of etcd"];
    return;
  }
  const auto is_full = [](Level level) { return level.limit != 0 && level.used + machines::lease_bytes > level.limit; };
  if (std::ranges::any_of(levels(), is_full)) {
    ++counts_["leases refused by the quota"];
    return;
  }
  const Lease lease{.seconds = std::max(grant.seconds, machines::lease_seconds_min), .renewed = index, .seen = now};
  if (leases_.emplace(grant.lease, lease).second) ++counts_["leases granted"];
}

void RevisionChecker::on(const kv::RenewLeases& renew, kv::Renewal index, Instant now) {
  for (const std::int64_t lease : renew.leases) {
    const auto found = leases_.find(lease);
    if (found == leases_.end()) continue;
    ++counts_["leases renewed by an entry"];
    found->second.renewed = index;
    found->second.seen = now;
  }
}

void RevisionChecker::on(const kv::RevokeLease& revoke, kv::Renewal, Instant) { end(revoke.lease); }

void RevisionChecker::on(const kv::EndLeases& ends, kv::Renewal, Instant now) {
  for (const kv::EndLeases::Overdue& overdue : ends.leases) {
    const auto found = leases_.find(overdue.lease);
    if (found == leases_.end() || found->second.renewed != overdue.renewed) continue;
    const Lease& lease = found->second;
    const Duration age = now - lease.seen;
    // 999 ms for each second of the lease: this tolerates a clock drift of 0.1%.
    if (age < Duration::milliseconds(lease.seconds * 999)) {
      broken("I54: lease " + std::to_string(overdue.lease) + " of " + std::to_string(lease.seconds) + " s ends " +
             std::to_string(age.to_milliseconds()) + " ms after its last renewal");
    }
    ++counts_["leases ended"];
    end(overdue.lease);
  }
}

void RevisionChecker::end(std::int64_t lease) {
  if (leases_.erase(lease) != 0) ended_.insert(kv::owner_of_lease(lease));
}

void RevisionChecker::check_ended(raft::Index index, const std::vector<node::Change>& changes) {
  if (ended_.empty()) return;
  std::set<Bytes> expected;
  for (const auto& [key, stored] : keys_) {
    if (ended_.contains(stored.owner)) expected.insert(key);
  }
  std::set<Bytes> deleted;
  for (const node::Change& one : changes) deleted.insert(one.key);
  counts_["keys deleted with their lease"] += deleted.size();
  if (deleted != expected) {
    broken("I55: the entry " + std::to_string(index.value) + " deletes " + std::to_string(deleted.size()) +
           " keys, but the leases that it ends own " + std::to_string(expected.size()));
  }
}

// --- revisions ---

// Starts recording the history of revisions at the entry `index`. An empty new store starts at revision 1. A store that
// has keys already, or was restored, has an unknown past, so its first revision is `index`.
void RevisionChecker::begin_history(raft::Index index) {
  if (std::exchange(has_history_, true)) return;
  past_.clear();
  changes_.clear();
  revision_at_.clear();
  retained_ = -1;
  revision_ = 1;
  if (keys_.empty() && index.value < raft::indexes_skipped_min) return;
  revision_ = compacted_ = kv::revision_of_number(index.value);
  for (const auto& [key, stored] : keys_) past_[key][0] = stored;
}

void RevisionChecker::on(const kv::Compact& compact, kv::Renewal, Instant) {
  if (compact.revision <= compacted_ || compact.revision > revision_) return;
  ++counts_["compactions"];
  compacted_ = compact.revision;
}

// Applies the changes of one entry. An entry normally takes one revision. But with etcd's numbering (`is_counted_`), an
// entry that ends several leases takes one revision for each lease that has keys.
void RevisionChecker::change_all(raft::Index index, const std::vector<node::Change>& changes) {
  std::optional<std::uint64_t> last_lease;
  for (const node::Change& one : changes) {
    const std::uint64_t lease = ended_.empty() || !keys_.contains(one.key) ? 0 : keys_.at(one.key).owner;
    const bool is_next = std::exchange(last_lease, lease) != lease;
    change(is_counted_ ? revision_ + (is_next ? 1 : 0) : kv::revision_of_number(index.value), one);
  }
}

void RevisionChecker::change(kv::Revision revision, const node::Change& change) {
  const auto event = kv::decode_event(change.event);
  if (!event) return broken("I40: the event of revision " + std::to_string(revision.value) + " is invalid");
  const std::uint64_t version = std::visit([](const auto& any) { return any.version; }, *event);
  if (version != kv::number_of(revision)) {
    broken("I64: " + change.key + " gets version " + std::to_string(version) + ", not " +
           std::to_string(revision.value));
  }
  kv::ChangeOfKey& here = changes_[revision].emplace_back();
  here.now.key = change.key;
  here.now.mod_revision = revision;
  const auto before = keys_.find(change.key);
  if (before != keys_.end()) here.previous = before->second;
  changed_bytes_ += 128 + change.key.size() + (here.previous ? here.previous->value.size() : 0);
  if (const auto* put = std::get_if<kv::PutEvent>(&*event)) {
    // A store that keeps no history counts each put as the first write of its key.
    const bool continues = here.previous && has_history_;
    here.now.value = put->value;
    here.now.owner = put->owner;
    here.now.create_revision = continues ? here.previous->create_revision : revision;
    here.now.writes = continues ? here.previous->writes + 1 : 1;
    keys_[change.key] = here.now;
  } else {
    here.is_deletion = true;
    keys_.erase(change.key);
  }
  past_[change.key][revision] = here.is_deletion ? std::nullopt : std::optional(here.now);
  revision_ = revision;
}

std::vector<kv::MvccKeyValue> RevisionChecker::keys_at(const kv::KeyRange& keys, kv::Revision revision) const {
  std::vector<kv::MvccKeyValue> found;
  for (const auto& [key, past] : past_) {
    const auto after = past.upper_bound(revision);
    if (!keys.contains(key) || after == past.begin()) continue;
    const auto& then = std::prev(after)->second;
    if (then) found.push_back(*then);
  }
  return found;
}

std::vector<kv::ChangeOfKey> RevisionChecker::changes(const kv::KeyRange& keys, kv::Revision from,
                                                      kv::Revision before) const {
  std::vector<kv::ChangeOfKey> found;
  for (auto entry = changes_.lower_bound(from); entry != changes_.end() && entry->first < before; ++entry) {
    std::ranges::copy_if(entry->second, std::back_inserter(found),
                         [&keys](const kv::ChangeOfKey& change) { return keys.contains(change.now.key); });
  }
  return found;
}

bool RevisionChecker::has_changes(const kv::KeyRange& keys, kv::Revision from, kv::Revision before) const {
  for (auto entry = changes_.lower_bound(from); entry != changes_.end() && entry->first < before; ++entry) {
    if (std::ranges::any_of(entry->second, [&keys](const auto& change) { return keys.contains(change.now.key); }))
      return true;
  }
  return false;
}

}  // namespace zraft::sim
