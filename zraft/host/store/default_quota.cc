// SPDX-License-Identifier: Apache-2.0
//
// See default_quota.h.
#include "zraft/host/store/default_quota.h"

#include <algorithm>

#include "zraft/kv/store_settings.h"
#include "zraft/raft/quorum.h"

namespace zraft::host {
namespace {

// Returns the largest quota that `room` bytes of memory allow. The quota is less than `room`, because the store's
// history of old revisions needs a share too.
std::int64_t quota_within(std::int64_t room) {
  constexpr auto parts = static_cast<std::int64_t>(kv::history_share);
  return std::max<std::int64_t>(std::min(room, room_max) / (parts + 1) * parts, 1);
}

// Returns the memory that this store may use at one member: the store's size plus the free memory in the member's
// report `room`. The result is at most `room.total`. A member that lags or is down would otherwise get too large a
// result, because it holds only part of the store.
//
// `room.unaccounted` is memory that the member's process holds for no known purpose, and `usual` is the amount of it
// that most voters have. Any excess over `usual` is considered temporary, and counts as free.
std::int64_t room_for_store(const StoreSize& store, const node::Room& room, std::uint64_t usual) {
  const auto passing = static_cast<std::int64_t>(
      std::min<std::uint64_t>({room.lost, room.unaccounted - std::min(room.unaccounted, usual), room_max}));
  return std::min({store.bytes + std::clamp(room.left, -room_max, room_max) + passing,
                   std::max<std::int64_t>(room.total, 0), room_max});
}

enum class Standing : std::uint8_t { counts, on_trial, too_small, overfull };

// Classifies a member that has less memory than most voters. Only with the result `counts` does the member lower the
// group's quota. `for_store` is the memory that the store may use at this member.
//
// A voter with enough memory for the current quota gets `counts` even if the data does not fit: the store is just full.
Standing standing_of(const StoreSize& store, const node::Room& room, std::int64_t for_store, bool is_voter) {
  using Age = node::Room::Age;
  if (!is_voter && room.total < store.bytes) return Standing::too_small;
  const std::int64_t most = quota_within(room.total);
  const std::int64_t wanted = quota_with_margin(store.needed);
  if (room.age != Age::reduced) {
    if (store.quota == 0) return most < wanted ? Standing::too_small : Standing::counts;
    if (std::cmp_less_equal(store.quota - (store.quota / quota_steps), most)) return Standing::counts;
  }
  if (quota_within(for_store) < wanted) return Standing::too_small;
  return room.age == Age::lasting ? Standing::counts : Standing::on_trial;
}

// True if other stores have taken too much of a member's memory. `for_store`, the memory left for this store, is then:
//   - too little to hold the store with a margin, and
//   - far below what the current quota needs, and
//   - far below `of_majority`, the same figure for a majority of the voters.
// This can happen when a member joins or restarts. A member that fills up gradually lowers the quota in steps instead.
bool is_overfull(const StoreSize& store, std::int64_t for_store, std::int64_t of_majority) {
  const std::int64_t own = quota_within(for_store);
  return own < quota_with_margin(store.needed) && std::cmp_less(quota_with_margin(own), store.quota) &&
         quota_with_margin(own) < quota_within(of_majority);
}

}  // namespace

DefaultQuota default_quota_for(const StoreSize& store, const raft::Membership& membership, const RoomOf& room_of) {
  if (membership.voters.empty()) return {};
  const auto report_of = [&room_of](raft::NodeId id) { return room_of(id).value_or(node::Room{}); };
  const std::uint64_t usual = raft::quorum_value(membership, [&](auto id) { return report_of(id).unaccounted; });
  // Returns the median of `value_of` over the voters' reports: the least value that a majority does not exceed.
  const auto of_majority = [&](const auto& value_of) {
    return -raft::quorum_value(membership, [&](auto id) { return -value_of(report_of(id)); });
  };
  const std::int64_t usual_total = of_majority([](const auto& room) { return std::max<std::int64_t>(room.total, 0); });
  const std::int64_t usual_room = of_majority([&](const auto& room) { return room_for_store(store, room, usual); });
  std::int64_t least = usual_room;
  DefaultQuota result;
  bool may_rise = true;
  for (const raft::Member& member : membership.members) {
    const std::optional<node::Room> room = room_of(member.id);
    result.is_complete = result.is_complete && room;
    if (!room) continue;
    const std::int64_t for_store = room_for_store(store, *room, usual);
    const bool is_usual = room->total >= usual_total - (usual_total / static_cast<std::int64_t>(quota_steps));
    Standing standing =
        is_usual ? Standing::counts : standing_of(store, *room, for_store, membership.is_voter(member.id));
    if (standing == Standing::counts && is_overfull(store, for_store, usual_room)) standing = Standing::overfull;
    if (standing == Standing::counts) least = std::min(least, for_store);
    if (standing >= Standing::too_small) result.too_small.push_back(member.id);
    if (standing == Standing::overfull || (!is_usual && room->age == node::Room::Age::reduced)) may_rise = false;
  }
  if (least == room_max && store.quota == 0) return result;
  const auto quota = static_cast<std::uint64_t>(quota_within(least));
  // Do not raise the quota while a member has not reported its memory, or is overfull (is_overfull()). Nor raise it
  // just after a member's memory limit was reduced.
  result.bytes = (result.is_complete && may_rise) || store.quota == 0 ? quota : std::min(quota, store.quota);
  return result;
}

}  // namespace zraft::host
