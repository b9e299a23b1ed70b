// SPDX-License-Identifier: Apache-2.0
//
// See default_quota.h.
#include "zraft/host/default_quota.h"

#include <algorithm>
#include <utility>

#include "zraft/kv/store_settings.h"
#include "zraft/raft/quorum.h"

namespace zraft::host {
namespace {

// The rest of the room is for the history.
std::int64_t quota_within(std::int64_t room) {
  constexpr auto parts = static_cast<std::int64_t>(kv::history_share);
  return std::max<std::int64_t>(std::min(room, room_max) / (parts + 1) * parts, 1);
}

// `usual`: the unaccounted memory that counts. A member that is down or lags holds less of the store, and so reports
// too much room. Hence the limit of `total`.
std::int64_t room_for_store(const StoreSize& store, const node::Room& room, std::uint64_t usual) {
  const auto passing = static_cast<std::int64_t>(
      std::min<std::uint64_t>({room.lost, room.unaccounted - std::min(room.unaccounted, usual), room_max}));
  return std::min({store.bytes + std::clamp(room.left, -room_max, room_max) + passing, room.total, room_max});
}

// A member to which the quota is fitted already is not too small: then the store is full.
bool is_too_small(const StoreSize& store, std::int64_t total, std::int64_t for_store) {
  const std::int64_t most = quota_within(total);
  if (store.quota == 0) return most < quota_with_margin(store.needed);
  const bool is_fitted = std::cmp_less_equal(store.quota - (store.quota / quota_steps), most);
  return !is_fitted && quota_within(for_store) < quota_with_margin(store.needed);
}

}  // namespace

DefaultQuota default_quota_for(const StoreSize& store, const raft::Membership& membership, const RoomOf& room_of) {
  if (membership.voters.empty()) return {};
  const auto report_of = [&room_of](raft::NodeId id) { return room_of(id).value_or(node::Room{}); };
  const std::uint64_t usual = raft::quorum_value(membership, [&](auto id) { return report_of(id).unaccounted; });
  std::int64_t least =
      raft::quorum_value(membership, [&](auto id) { return room_for_store(store, report_of(id), usual); });
  DefaultQuota result;
  bool is_complete = true;
  for (const raft::Member& member : membership.members) {
    const std::optional<node::Room> room = room_of(member.id);
    is_complete = is_complete && room;
    if (!room) continue;
    const std::int64_t for_store = room_for_store(store, *room, usual);
    const auto lacks_room = [&](std::int64_t more) {
      const std::int64_t total = std::min(room->total, room_max) + more;
      return is_too_small(store, total, for_store + more) || (!membership.is_voter(member.id) && total < store.bytes);
    };
    if (lacks_room(0)) result.too_small.push_back(member.id);
    const std::int64_t reduction = std::min(room->reduction, room_max);
    if (!lacks_room(reduction)) least = std::min(least, for_store + reduction);
  }
  if (least == room_max && store.quota == 0) return result;
  const auto quota = static_cast<std::uint64_t>(quota_within(least));
  // While a member is silent, the quota never rises: an earlier leader may have known that member's room.
  result.bytes = is_complete || store.quota == 0 ? quota : std::min(quota, store.quota);
  return result;
}

}  // namespace zraft::host
