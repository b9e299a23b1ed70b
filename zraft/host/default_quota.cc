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

enum class Standing : std::uint8_t { counts, on_trial, too_small };

// A voter to which the quota is fitted already is never too small: the store is full then.
Standing standing_of(const StoreSize& store, const node::Room& room, std::int64_t for_store, bool is_voter) {
  if (!is_voter && room.total < store.bytes) return Standing::too_small;
  const std::int64_t most = quota_within(room.total);
  if (store.quota == 0) {
    if (most < quota_with_margin(store.needed)) return Standing::too_small;
    return room.age == node::Room::Age::reduced ? Standing::on_trial : Standing::counts;
  }
  if (std::cmp_less_equal(store.quota - (store.quota / quota_steps), most)) return Standing::counts;
  if (quota_within(for_store) < quota_with_margin(store.needed)) return Standing::too_small;
  return room.age == node::Room::Age::lasting ? Standing::counts : Standing::on_trial;
}

}  // namespace

DefaultQuota default_quota_for(const StoreSize& store, const raft::Membership& membership, const RoomOf& room_of) {
  if (membership.voters.empty()) return {};
  const auto report_of = [&room_of](raft::NodeId id) { return room_of(id).value_or(node::Room{}); };
  const std::uint64_t usual = raft::quorum_value(membership, [&](auto id) { return report_of(id).unaccounted; });
  std::int64_t least =
      raft::quorum_value(membership, [&](auto id) { return room_for_store(store, report_of(id), usual); });
  DefaultQuota result;
  bool may_rise = true;
  for (const raft::Member& member : membership.members) {
    const std::optional<node::Room> room = room_of(member.id);
    result.is_complete = result.is_complete && room;
    if (!room) continue;
    const std::int64_t for_store = room_for_store(store, *room, usual);
    const Standing standing = standing_of(store, *room, for_store, membership.is_voter(member.id));
    if (standing == Standing::counts) least = std::min(least, for_store);
    if (standing == Standing::too_small) result.too_small.push_back(member.id);
    if (standing != Standing::counts && room->age == node::Room::Age::reduced) may_rise = false;
  }
  if (least == room_max && store.quota == 0) return result;
  const auto quota = static_cast<std::uint64_t>(quota_within(least));
  // The quota may be fitted to a member that is silent, or to the former memory of one, which it may get back.
  result.bytes = (result.is_complete && may_rise) || store.quota == 0 ? quota : std::min(quota, store.quota);
  return result;
}

}  // namespace zraft::host
