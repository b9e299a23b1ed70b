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

// Returns the memory that this store may use at the member that has reported `room`: the store's size plus the free
// memory there.
//
// `room.unaccounted` is memory that the member's process holds without a known use. A majority of the voters has at
// least `usual` bytes of such memory. Any excess over `usual` is considered temporary, and counts as free.
//
// The result is capped at `room.total`, because a member that is down or lags holds less of the store, and so reports
// too much free memory.
std::int64_t room_for_store(const StoreSize& store, const node::Room& room, std::uint64_t usual) {
  const auto passing = static_cast<std::int64_t>(
      std::min<std::uint64_t>({room.lost, room.unaccounted - std::min(room.unaccounted, usual), room_max}));
  return std::min({store.bytes + std::clamp(room.left, -room_max, room_max) + passing,
                   std::max<std::int64_t>(room.total, 0), room_max});
}

enum class Standing : std::uint8_t { counts, on_trial, too_small, overfull };

// Classifies a member that has less memory than most voters. The member lowers the group's quota only if the result is
// `counts`. `for_store` is the memory that the store may use at this member.
//
// A voter with enough memory for the current quota is never `too_small`. If the data does not fit there, the store is
// simply full.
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

// True if the memory that the store may use at a member (`for_store`) is too little in all three respects: it cannot
// hold the store with a margin, it is far below what the current quota needs, and it is far below `of_majority`.
//
// This happens if the node's other stores take the memory, for example when the member joins or restarts with less
// memory. It does not happen to a node that fills up gradually, because such a node lowers the quota step by step.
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
  // Applies `value_of` to the voters' reports, and returns the least value that a majority of them does not exceed.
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
  // Do not raise the quota while any member has not reported its memory, has lost too much of it to other stores
  // (is_overfull()), or has just had its memory reduced, perhaps only briefly.
  result.bytes = (result.is_complete && may_rise) || store.quota == 0 ? quota : std::min(quota, store.quota);
  return result;
}

}  // namespace zraft::host
