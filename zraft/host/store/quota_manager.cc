// SPDX-License-Identifier: Apache-2.0
//
// See quota_manager.h.
#include "zraft/host/store/quota_manager.h"

#include <algorithm>
#include <utility>

#include "zraft/admin/advice.h"

namespace zraft::host {
namespace {

constexpr auto share = static_cast<std::int64_t>(kv::history_share);
// The memory that a node needs without any data: the program itself, plus the node's minimum of free memory.
constexpr std::uint64_t empty_node_bytes = std::uint64_t{48} << 20;
constexpr std::uint64_t small_store_bytes = std::uint64_t{16} << 20;
constexpr std::uint64_t nearly_full_tenths = 8;
constexpr std::uint64_t relieved_tenths = 7;
constexpr Duration time_to_hear_of_shrinking = Duration::seconds(5);
constexpr Duration time_for_first_reports = Duration::seconds(5);
constexpr Duration memory_poll_interval = Duration::seconds(1);
constexpr Duration proposal_timeout = Duration::seconds(5);
constexpr Duration pause_after_failure = Duration::seconds(1);

}  // namespace

Bytes from_node(const kv::StoreUsage& store, Bytes command) {
  if (store.account_changes == 0) return command;
  return kv::signed_by({kv::Caller::Kind::node}, command);
}

StoreMemoryPool::StoreMemoryPool(std::uint64_t quota_bytes, std::shared_ptr<const node::MemoryAccount> its_account)
    : account(std::move(its_account)),
      first_limit(account == nullptr ? 0 : account->limit()),
      first_total(static_cast<std::int64_t>(std::min<std::uint64_t>(quota_bytes, room_max)) / share * (share + 1)) {}

std::int64_t StoreMemoryPool::total() const {
  if (account == nullptr) return first_total;
  const double growth = static_cast<double>(account->limit()) / static_cast<double>(first_limit);
  return static_cast<std::int64_t>(static_cast<double>(first_total) * growth);
}

// Returns the pool's total memory and its free memory (`left`).
//
// Some stores (kv::StoreUsage::has_chosen_quota) may grow to 2 * (their size + `left`). If the pool has such stores,
// `left` is reduced so that this growth still fits into the node's memory.
node::Room StoreMemoryPool::now() const {
  const std::int64_t taken = used.load(std::memory_order_relaxed);
  const std::int64_t total = this->total();
  const auto with_reserve = [&](node::Room room) {
    const std::int64_t claims = claimed;
    const std::int64_t wanted = unfilled;
    const std::int64_t owed_to_others = std::max<std::int64_t>(total - reservable() - (taken - (claims - wanted)), 0);
    room.claimed = static_cast<std::uint64_t>(claims);
    room.reserved = static_cast<std::uint64_t>(std::max<std::int64_t>(std::min(wanted, room.left - owed_to_others), 0));
    return room;
  };
  if (account == nullptr) return with_reserve({.total = total, .left = total - taken});
  const std::int64_t twice = doubled.load(std::memory_order_relaxed);
  const auto left_of = [&](std::int64_t free) {
    return std::min(total - taken, twice == 0 ? free : (free - twice) / 2);
  };
  const std::int64_t free = account->free_for_stores();
  const std::int64_t unaccounted = account->unaccounted();
  return with_reserve({.total = total,
                       .left = left_of(free),
                       .unaccounted = static_cast<std::uint64_t>(unaccounted),
                       .lost = static_cast<std::uint64_t>(left_of(free + unaccounted) - left_of(free))});
}

std::uint64_t StoreMemoryPool::memory_needed() const {
  if (account == nullptr || first_total == 0) return 0;
  const std::int64_t total = quota_with_margin(std::max<std::int64_t>(used - (doubled / 2), 0)) / share * (share + 1);
  const double factor = static_cast<double>(first_limit) / static_cast<double>(first_total);
  return empty_node_bytes + static_cast<std::uint64_t>(static_cast<double>(total) * factor);
}

QuotaManager::QuotaManager(const MachineRules::Member& member, const kv::StoreUsage& usage)
    : member_(member), usage_(usage) {
  if (room_ != nullptr && member_.entry.group != roles::roles_group) ++room_->stores;
  on_applied();
}

QuotaManager::~QuotaManager() {
  loop_.cancel(timer_);
  count(0, false, 0);
  if (room_ != nullptr && member_.entry.group != roles::roles_group) --room_->stores;
}

void QuotaManager::on_applied() {
  const kv::StoreUsage& usage = usage_;
  const std::uint64_t bytes = usage.memory_bytes;
  if (bytes < bytes_ || !reports_.empty()) note_reports(bytes < bytes_);
  if (bytes < bytes_ && (bytes_ >= peak_bytes_ || peak_until_ <= loop_.now())) {
    peak_bytes_ = bytes_;
    peak_until_ = loop_.now() + time_to_hear_of_shrinking;
  }
  count(bytes, usage.has_chosen_quota, usage.chosen_quota);
  warn(usage);
  warn_of_reserve();
  tend();
}

// Returns the store's size. For a few seconds after the store has shrunk, returns the earlier size instead, because the
// other members' reports of free memory may still date from before the shrinking.
std::uint64_t QuotaManager::recent_bytes() const {
  return std::max(bytes_, loop_.now() < peak_until_ ? peak_bytes_ : 0);
}

// Updates `reports_`, which lists the reports of free memory that date from before the store shrank. Such a report is
// too low, because its member frees memory when it applies the deletions. If the member is down, the report stays.
void QuotaManager::note_reports(bool shrinks) {
  std::erase_if(reports_, [this](const auto& one) {
    return member_.transport.room_of(one.first).value_or(node::Room{}).left != one.second.left;
  });
  if (!shrinks) return;
  for (const raft::Member& member : node_.core().membership().members) {
    const std::int64_t left = member_.transport.room_of(member.id).value_or(node::Room{}).left;
    if (left != node::Room::unlimited) reports_.try_emplace(member.id, Report{left, recent_bytes()});
  }
}

void QuotaManager::count(std::uint64_t bytes, bool is_doubled, std::uint64_t chosen_quota) {
  const auto set = [](std::uint64_t& own, std::uint64_t now, std::atomic<std::int64_t>* all) {
    const auto added = static_cast<std::int64_t>(now - std::exchange(own, now));
    if (all != nullptr && added != 0) all->fetch_add(added, std::memory_order_relaxed);
  };
  set(bytes_, bytes, room_ == nullptr ? nullptr : &room_->used);
  set(doubled_, is_doubled ? bytes : 0, room_ == nullptr ? nullptr : &room_->doubled);
  if (room_ == nullptr || (chosen_quota == 0 && claimed_ == 0)) return;
  const std::uint64_t with_history = chosen_quota + (chosen_quota / kv::history_share);
  const std::uint64_t claim = std::cmp_less_equal(with_history, room_->reservable()) ? with_history : 0;
  set(claimed_, claim, &room_->claimed);
  set(unfilled_, claim - std::min(claim, bytes), &room_->unfilled);
}

// The store lacks a reservation in two cases: its quota is too large to reserve, or the node's free memory does not
// cover the reservations of all stores. The second case arises, for example, if other stores took the memory first.
bool QuotaManager::lacks_reserve() const {
  if (room_ == nullptr || usage_.chosen_quota == 0 || room_->stores < 2) return false;
  return claimed_ == 0 || std::cmp_less(room_->now().reserved, room_->unfilled.load());
}

void QuotaManager::warn_of_reserve() {
  if (has_warned_of_reserve_ && usage_.chosen_quota == 0) has_warned_of_reserve_ = false;
  if (has_warned_of_reserve_ || !lacks_reserve()) return;
  has_warned_of_reserve_ = true;
  say(LogLevel::warning, client::problem_of_reserve(member_.shard.options.name));
}

// Returns `room` after subtracting the reservations of the node's other stores from the free memory.
//
// If this store may use twice its default quota (kv::StoreUsage::has_chosen_quota), the free memory is also reduced to
// leave space for that doubling.
std::optional<node::Room> QuotaManager::without_reserve_of_others(std::optional<node::Room> room) const {
  if (!room || room->claimed <= claimed_) return room;
  const std::uint64_t reserved = std::min<std::uint64_t>(room->reserved, room_max);
  const auto of_others = static_cast<std::int64_t>(reserved - std::min(reserved, unfilled_));
  const std::int64_t left = std::clamp(room->left, -room_max, room_max);
  // If the reservations do not all fit, this store still keeps its own reservation.
  room->left = std::max(left - of_others, std::min(left, static_cast<std::int64_t>(unfilled_)));
  if (usage_.has_chosen_quota) room->left = (room->left - static_cast<std::int64_t>(recent_bytes())) / 2;
  return room;
}

// Returns the member's report of free memory, adjusted as if this store had the size recent_bytes() there.
std::optional<node::Room> QuotaManager::room_of(raft::NodeId member) const {
  const auto recent = static_cast<std::int64_t>(recent_bytes());
  if (member == node_.core().config().self) {
    node::Room own = room_ == nullptr ? node::Room{} : room_->now();
    // `own.left` is based on the store's present size. Subtract the extra memory that the size `recent` would take.
    own.left -= recent - static_cast<std::int64_t>(bytes_);
    own.age = member_.shard.own_room.note(own.total, 0, loop_.now());
    return own;
  }
  std::optional<node::Room> there = member_.transport.room_of(member);
  if (const auto old = reports_.find(member); there && old != reports_.end() && old->second.left == there->left) {
    there->left = std::min(there->left, room_max) +
                  std::max<std::int64_t>(static_cast<std::int64_t>(old->second.bytes) - recent, 0);
  }
  return there;
}

DefaultQuota QuotaManager::default_quota() const {
  if (!usage_.default_quota) return {};
  const StoreSize size{.bytes = static_cast<std::int64_t>(recent_bytes()),
                       .needed = static_cast<std::int64_t>(bytes_ - (doubled_ / 2)),
                       .quota = *usage_.default_quota};
  return default_quota_for(size, node_.core().membership(),
                           [this](raft::NodeId member) { return without_reserve_of_others(room_of(member)); });
}

std::uint64_t QuotaManager::quota() const {
  const std::uint64_t quota = usage_.quota_bytes;
  return quota != 0 ? quota : default_quota().bytes.value_or(0);
}

std::uint64_t QuotaManager::memory_limit() const {
  if (usage_.memory_limit != 0) return usage_.memory_limit;
  return default_quota().bytes.value_or(0) * (usage_.has_chosen_quota ? 2 : 1);
}

void QuotaManager::warn(const kv::StoreUsage& usage) {
  const std::uint64_t tenths = has_warned_ ? relieved_tenths : nearly_full_tenths;
  const bool is_nearly_full = usage.quota_bytes != 0 && usage.counted_bytes * 10 >= usage.quota_bytes * tenths;
  if (std::exchange(has_warned_, is_nearly_full) == is_nearly_full) return;
  const std::string used = "the store uses " +
                           std::to_string(usage.counted_bytes * 100 / std::max<std::uint64_t>(usage.quota_bytes, 1)) +
                           " % of its quota of " + std::to_string(usage.quota_bytes >> 20) + " MiB";
  if (!is_nearly_full) return say(LogLevel::info, "the store has room again");
  say(LogLevel::warning, used +
                             ". At 100 % it refuses writes that add data: delete keys and compact the history, or "
                             "raise the quota, or give each node more memory if the quota is the default");
}

void QuotaManager::warn_of(std::vector<raft::NodeId> too_small) {
  for (const raft::NodeId id : too_small) {
    if (std::ranges::count(told_small_, id) != 0) continue;
    say(LogLevel::warning, client::problem_of_small(node_.core().membership().find(id)->peer, memory_needed()));
  }
  told_small_ = std::move(too_small);
}

void QuotaManager::tend() {
  const std::optional<ClusterTime> now = node_.core().cluster_time(loop_.now());
  if (!now || is_proposing_) return;
  const kv::StoreUsage& usage = usage_;
  auto [wanted, too_small, is_complete] = default_quota();
  warn_of(std::move(too_small));
  bool awaits_reports = false;
  if (wanted) {
    const std::uint64_t named = usage.default_quota.value_or(0);
    const std::uint64_t bytes = usage.data_bytes + usage.history_bytes;
    // Even a small store gets a quota if it keeps a history and the node tracks its memory (node::MemoryAccount):
    //   - The quota also limits the size of results, which can be many times as large as the store.
    //   - The quota tells later leaders how much memory the members had. So before the first quota is set, the leader
    //     waits a while for the memory reports of all members.
    const bool is_always_named = room_ != nullptr && room_->account != nullptr && usage.has_history;
    awaits_reports = is_always_named && named == 0 && !is_complete && loop_.now() - began_ < time_for_first_reports;
    const bool matters = named != 0 || (is_always_named && !awaits_reports) ||
                         bytes > std::min(*wanted / quota_steps, small_store_bytes);
    const bool differs = std::max(*wanted, named) - std::min(*wanted, named) > named / quota_steps;
    if (matters && differs) return propose(kv::Configure{.default_quota = wanted});
  }
  // The store has memory to free, but does so only when it applies a command. So propose a command without other
  // effects. Do not use KeepHistory for a store without a history, because that command would start one.
  if (usage.upkeep_at && *usage.upkeep_at <= *now) {
    return usage.has_history ? propose(kv::KeepHistory{}) : propose(kv::Configure{});
  }
  // Check the quota periodically while the store is nearly full or reports are missing. Memory may become free without
  // any log entry, and the quota should then rise before the next write.
  std::optional<Duration> pause = has_warned_ || awaits_reports ? std::optional(memory_poll_interval) : std::nullopt;
  if (usage.upkeep_at) {
    const Duration upkeep = Duration::nanoseconds(usage.upkeep_at->ns - now->ns);
    pause = std::min(pause.value_or(upkeep), upkeep);
  }
  if (!pause) return;
  const Instant due = loop_.now() + *pause;
  if (timer_ != node::TimerId{} && timer_due_ <= due + pause_after_failure) return;
  loop_.cancel(timer_);
  timer_due_ = due;
  timer_ = loop_.wake_at(due, [this] {
    timer_ = {};
    tend();
  });
}

// Proposes in a later task, because this function may run inside a callback of the node.
void QuotaManager::propose(const kv::RevisionCommand& command) {
  is_proposing_ = true;
  const auto go_on = while_alive(lifetime_, [this] {
    is_proposing_ = false;
    tend();
  });
  const auto done = while_alive(lifetime_, [this, go_on](const node::Reply& reply) {
    loop_.wake_at(loop_.now() + (reply.error.code == Code::ok ? Duration{} : pause_after_failure), go_on);
  });
  loop_.post(while_alive(lifetime_, [this, done, data = from_node(usage_, encode(command))]() mutable {
    node_.propose(std::move(data), loop_.now() + proposal_timeout, done);
  }));
}

}  // namespace zraft::host
