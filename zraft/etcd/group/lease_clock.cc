// SPDX-License-Identifier: Apache-2.0
//
// See lease_clock.h.
#include "zraft/etcd/group/lease_clock.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "zraft/etcd/group/statuses.h"

namespace zraft::etcd {
namespace {

constexpr Duration look_interval = Duration::milliseconds(500);
constexpr Duration step_max = Duration::milliseconds(1'000);  // largest advance of the clock between two looks
constexpr Duration grace_of_others = Duration::seconds(5);    // extra wait at other nodes, so the leader acts first
constexpr std::size_t ended_at_once = 500;
constexpr std::size_t renewed_at_once = 10'000;
constexpr std::size_t read_for_each_ended = 100;  // a new listing needs one ended lease per this many leases
constexpr Duration time_to_ask_leader = Duration::seconds(2);

// Subtracts a millisecond, because some time has passed when the client asks, even if the clock has not moved yet.
std::int64_t seconds_left(const kv::LeaseState& lease, Duration passed) {
  const Duration left = Duration::seconds(lease.seconds) - passed - Duration::milliseconds(1);
  return std::max<std::int64_t>(left.to_milliseconds() / 1'000, 0);
}

}  // namespace

// --- renewals ---

// Renewals that arrive while a write is in flight share the next write.
void LeaseClock::renew(std::int64_t lease, GroupClient::Then<Renewed> then) {
  waiting_.push_back({.lease = lease, .then = std::move(then)});
  if (is_renewing_) return;
  is_renewing_ = true;
  group_.loop().post([this, life = lifetime_.watch()] {
    if (!life.is_over()) renew_waiting();
  });
}

void LeaseClock::renew_waiting() {
  is_renewing_ = !waiting_.empty();
  if (!is_renewing_) return;
  const std::size_t count = std::min(waiting_.size(), renewed_at_once);
  std::vector<QueuedRenewal> all(std::make_move_iterator(waiting_.begin()),
                                 std::make_move_iterator(waiting_.begin() + static_cast<std::ptrdiff_t>(count)));
  waiting_.erase(waiting_.begin(), waiting_.begin() + static_cast<std::ptrdiff_t>(count));
  kv::RenewLeases command;
  for (const QueuedRenewal& one : all) command.leases.push_back(one.lease);
  group_.write(nullptr, std::move(command),
               [this, life = lifetime_.watch(), all = std::move(all)](auto outcome) mutable {
                 if (life.is_over()) return;
                 // Fails the waiting renewals too. They would otherwise fail only after a second timeout.
                 if (!outcome) {
                   for (QueuedRenewal& one : std::exchange(waiting_, {})) all.push_back(std::move(one));
                 }
                 const auto* renewed = outcome ? std::get_if<kv::Renewed>(&*outcome) : nullptr;
                 for (std::size_t i = 0; i < all.size(); ++i) {
                   if (renewed != nullptr && i < renewed->seconds.size()) {
                     all[i].then(Renewed{.revision = renewed->revision, .seconds = renewed->seconds[i]});
                   } else {
                     all[i].then(std::unexpected(outcome ? statuses::timed_out : outcome.error()));
                   }
                 }
                 renew_waiting();
               });
}

// --- the clock ---

std::int64_t LeaseClock::left(const kv::LeaseState& lease) const {
  const auto found = leases_.find(lease.lease);
  const bool is_known = found != leases_.end() && found->second.renewed == lease.renewed;
  return seconds_left(lease, is_known && term_ == group_.term() ? clock_ - found->second.seen : Duration{});
}

// The clock of this node may have started after the last renewal, or have stood still while the node was cut off.
void LeaseClock::ask_left(const kv::LeaseState& lease, std::move_only_function<void(std::int64_t seconds)> then) {
  if (group_.leads()) return then(left(lease));
  group_.client().repeat(
      {.body = net::Query{.group = group_.options().name,
                          .data = encode(kv::RevisionQuery(kv::ReadLeaseStart{lease.lease}))},
       .deadline = group_.loop().now() + time_to_ask_leader,
       .refresh = nullptr,
       .done = [this, life = lifetime_.watch(), lease, then = std::move(then)](const client::Repeated& told) mutable {
         if (life.is_over()) return;
         const auto* data = std::get_if<net::Data>(&told.reply.body);
         const auto answer = kv::decode_revision_answer(data == nullptr ? BytesView() : BytesView(data->data));
         if (!answer || data == nullptr) return then(left(lease));
         const auto* start = std::get_if<kv::LeaseStart>(&*answer);
         if (start == nullptr) return then(0);  // the lease has ended meanwhile
         then(seconds_left(lease, Duration::nanoseconds(std::max<std::int64_t>(data->time.ns - start->time.ns, 0))));
       }});
}

void LeaseClock::look_later() {
  group_.loop().wake_at(group_.loop().now() + look_interval, [this, life = lifetime_.watch()] {
    if (!life.is_over()) look();
  });
}

// Without leases, look() reads only this node's state, so that an idle group can stay quiescent.
void LeaseClock::look() {
  if (!leases_.empty()) return read_leases();
  group_.read_here(nullptr, kv::ReadLeases{.after = newest_}, [this, life = lifetime_.watch()](auto answer) {
    if (life.is_over()) return;
    const auto* leases = answer ? std::get_if<kv::Leases>(&*answer) : nullptr;
    if (leases == nullptr || leases->count == 0) return look_later();
    read_leases();
  });
}

void LeaseClock::read_leases() {
  group_.read(nullptr, kv::ReadLeases{.after = newest_}, [this, life = lifetime_.watch()](auto answer) {
    if (life.is_over()) return;
    const Instant now = group_.loop().now();
    const Instant before = std::exchange(looked_, now);
    const auto* leases = answer ? std::get_if<kv::Leases>(&*answer) : nullptr;
    if (leases == nullptr) return look_later();
    if (before != Instant{}) clock_ = clock_ + std::min(now - before, step_max);
    take(*leases);
    if (!leases->is_last_page()) return read_leases();
    forget_ended(static_cast<std::size_t>(leases->count));
    end_overdue();
    look_later();
  });
}

void LeaseClock::take(const kv::Leases& leases) {
  for (const kv::LeaseState& lease : leases.leases) {
    const auto [place, is_new] = leases_.try_emplace(lease.lease);
    const Duration seen = is_new || place->second.renewed != lease.renewed ? clock_ : place->second.seen;
    place->second = {.seconds = lease.seconds, .renewed = lease.renewed, .seen = seen};
    newest_ = std::max(newest_, lease.renewed);
  }
  if (std::exchange(term_, group_.term()) == group_.term()) return;
  for (auto& [id, lease] : leases_) lease.seen = clock_;
}

// The group reports how many leases exist, but not which have ended. If many have, the next look lists all again. Until
// then, an ended lease costs memory, and one useless write when it is overdue.
void LeaseClock::forget_ended(std::size_t count) {
  if (is_listing_) std::erase_if(leases_, [](const auto& one) { return !one.second.is_listed; });
  is_listing_ = leases_.size() < count || (leases_.size() - count) * read_for_each_ended > count;
  if (!is_listing_) return;
  for (auto& [id, lease] : leases_) lease.is_listed = false;
  newest_ = -1;
}

// Each lease ends with a revision of its own, as when a client revokes it.
void LeaseClock::end_overdue() {
  std::size_t count = 0;
  for (const auto& [id, lease] : leases_) {
    const Duration time = Duration::seconds(lease.seconds) + (group_.leads() ? Duration{} : grace_of_others);
    if (clock_ - lease.seen < time) continue;
    const kv::EndLeases::Overdue overdue{.lease = id, .renewed = lease.renewed};
    group_.write(nullptr, kv::EndLeases{{overdue}}, [this, life = lifetime_.watch(), overdue](const auto& outcome) {
      if (life.is_over() || !outcome) return;
      const auto found = leases_.find(overdue.lease);
      if (found != leases_.end() && found->second.renewed == overdue.renewed) leases_.erase(found);
    });
    if (++count == ended_at_once) break;
  }
}

}  // namespace zraft::etcd
