// SPDX-License-Identifier: Apache-2.0
//
// See lease_renewals.h.
#include "zraft/etcd/group/lease_renewals.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <variant>

#include "zraft/base/versions.h"
#include "zraft/etcd/group/statuses.h"

namespace zraft::etcd {

kv::RenewLeases LeaseRenewals::request_for(const Renewals& all) {
  kv::RenewLeases request;
  for (const QueuedRenewal& one : all) request.leases.push_back(one.lease);
  return request;
}

Sender LeaseRenewals::sender_of(const Renewals& all) const {
  Sender sender{.user = user_(), .requesters = {}};
  for (const QueuedRenewal& one : all) std::ranges::copy(one.requesters, std::back_inserter(sender.requesters));
  std::ranges::sort(sender.requesters);
  sender.requesters.erase(std::ranges::unique(sender.requesters).begin(), sender.requesters.end());
  return sender;
}

template <class Message>
LeaseRenewals::Renewals LeaseRenewals::tell(Renewals all, const std::expected<Message, Status>& result) {
  const auto* renewed = result ? std::get_if<kv::Renewed>(&*result) : nullptr;
  Renewals late;
  for (std::size_t i = 0; i < all.size(); ++i) {
    if (renewed == nullptr || i >= renewed->seconds.size()) {
      all[i].then(std::unexpected(result ? statuses::timed_out : result.error()));
    } else if (renewed->seconds[i] == kv::Renewed::needs_command) {
      late.push_back(std::move(all[i]));
    } else {
      all[i].then(Renewed{.revision = renewed->revision, .seconds = renewed->seconds[i]});
    }
  }
  return late;
}

void LeaseRenewals::renew(std::int64_t lease, const net::Requesters& requesters, Then<Renewed> then) {
  waiting_.push_back({.lease = lease, .requesters = requesters, .then = std::move(then)});
  if (is_renewing_) return;
  is_renewing_ = true;
  group_.loop().post([this, life = lifetime_.watch()] {
    if (!life.is_over()) renew_waiting();
  });
}

void LeaseRenewals::renew_waiting() {
  is_renewing_ = !waiting_.empty();
  if (!is_renewing_) return;
  const std::size_t count = std::min(waiting_.size(), kv::RenewLeases::at_once);
  Renewals all(std::make_move_iterator(waiting_.begin()),
               std::make_move_iterator(waiting_.begin() + static_cast<std::ptrdiff_t>(count)));
  waiting_.erase(waiting_.begin(), waiting_.begin() + static_cast<std::ptrdiff_t>(count));
  kv::RenewLeases request = request_for(all);
  const Sender sender = sender_of(all);
  auto then = [this, life = lifetime_.watch(), all = std::move(all)](auto result) mutable {
    if (life.is_over()) return;
    // Fails the waiting renewals too. They would otherwise fail only after a second timeout.
    if (!result) std::ranges::move(std::exchange(waiting_, {}), std::back_inserter(all));
    write_late(tell(std::move(all), result));
    renew_waiting();
  };
  if (!group_.status().store_has(versions::v12)) return group_.write_as(sender, std::move(request), std::move(then));
  group_.read_as(sender, std::move(request), std::move(then), &MemberReads::ask_leader_keyless);
}

void LeaseRenewals::write_late(Renewals late) {
  if (late.empty()) return;
  kv::RenewLeases request = request_for(late);
  const Sender sender = sender_of(late);
  group_.write_at_least_once(sender, std::move(request),
                             [life = lifetime_.watch(), late = std::move(late)](const auto& outcome) mutable {
                               if (!life.is_over()) tell(std::move(late), outcome);
                             });
}

void LeaseRenewals::ask_passed(std::int64_t lease, Then<Passed> then) {
  group_.client().repeat(
      {.body = net::Query{.group = group_.options().name, .data = encode(kv::RevisionQuery(kv::ReadLeaseStart{lease}))},
       .deadline = group_.loop().now() + group_.options().request_time(),
       .refresh = nullptr,
       .done = [this, life = lifetime_.watch(), then = std::move(then)](const client::Repeated& told) mutable {
         if (life.is_over()) return;
         const Error& error = told.reply.error;
         if (error.code == Code::bad_request && !group_.status().store_has(versions::v10)) return then(Duration{});
         const auto* data = std::get_if<net::Data>(&told.reply.body);
         if (error.code != Code::ok) return then(std::unexpected(status_of(error)));
         if (data == nullptr) return then(std::unexpected(statuses::timed_out));
         const auto answer = kv::decode_revision_answer(data->data);
         if (!answer) return then(std::unexpected(status_of(answer.error())));
         const auto* start = std::get_if<kv::LeaseStart>(&*answer);
         if (start == nullptr) return then(std::nullopt);
         // A member that has lost leadership since it confirmed the read reports no cluster time.
         if (data->time == ClusterTime{} && start->time != ClusterTime{})
           return then(std::unexpected(statuses::timed_out));
         then(Duration::nanoseconds(std::max<std::int64_t>(data->time.ns - start->time.ns, 0)));
       }});
}

// Subtracts an extra millisecond, so that a lease that was just renewed reports less than its full time to live. Some
// time has always passed since the renewal, even if the clock does not show it yet.
std::int64_t LeaseRenewals::seconds_left(const kv::LeaseState& lease, Passed passed) {
  if (!passed) return 0;
  const Duration left = Duration::seconds(lease.seconds) - *passed - Duration::milliseconds(1);
  return std::max<std::int64_t>(left.to_milliseconds() / 1'000, 0);
}

}  // namespace zraft::etcd
