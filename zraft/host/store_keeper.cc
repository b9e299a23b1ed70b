// SPDX-License-Identifier: Apache-2.0
//
// See store_keeper.h.
#include "zraft/host/store_keeper.h"

#include <algorithm>
#include <utility>

namespace zraft::host {
namespace {

constexpr auto share = static_cast<std::int64_t>(kv::history_share);
constexpr std::int64_t room_max = INT64_MAX / 16;
constexpr std::uint64_t quota_steps = 16;
constexpr std::uint64_t small_store_bytes = std::uint64_t{16} << 20;
constexpr std::uint64_t nearly_full_tenths = 8;
constexpr std::uint64_t relieved_tenths = 7;
constexpr Duration proposal_timeout = Duration::seconds(5);
constexpr Duration pause_after_failure = Duration::seconds(1);

std::string mebibytes(std::uint64_t bytes) { return std::to_string(bytes >> 20) + " MiB"; }

}  // namespace

SharedRoom::SharedRoom(std::uint64_t quota_bytes)
    : total(static_cast<std::int64_t>(std::min<std::uint64_t>(quota_bytes, room_max)) / share * (share + 1)),
      left(total) {}

StoreKeeper::StoreKeeper(node::Loop& loop, node::Node& node, const node::Transport& transport, StoreRoom room, Say say)
    : loop_(loop), node_(node), transport_(transport), room_(std::move(room)), say_(std::move(say)) {
  on_applied();
}

StoreKeeper::~StoreKeeper() {
  loop_.cancel(timer_);
  count(0);
}

void StoreKeeper::on_applied() {
  const node::StateUsage& usage = node_.runner().usage();
  count(usage.data_bytes + usage.history_bytes);
  warn(usage);
  tend();
}

void StoreKeeper::count(std::uint64_t bytes) {
  const auto freed = static_cast<std::int64_t>(std::exchange(bytes_, bytes) - bytes);
  if (room_ != nullptr && freed != 0) room_->left.fetch_add(freed, std::memory_order_relaxed);
}

std::optional<std::uint64_t> StoreKeeper::default_quota() const {
  if (!node_.runner().usage().default_quota) return std::nullopt;
  std::optional<node::Room> room = transport_.least_room();
  if (room_ != nullptr) room = room_->now().least(room.value_or(room_->now()));
  if (!room) return std::nullopt;
  // A member that is down or lags has less of this store than the leader, so it seems to have more left.
  const auto own = static_cast<std::int64_t>(bytes_);
  const std::int64_t total = std::clamp<std::int64_t>(room->total, 0, room_max);
  return std::max<std::int64_t>((own + std::clamp(room->left, -own, total - own)) / (share + 1) * share, 1);
}

std::uint64_t StoreKeeper::quota() const {
  const std::uint64_t quota = node_.runner().usage().quota_bytes;
  return quota != 0 ? quota : default_quota().value_or(0);
}

void StoreKeeper::warn(const node::StateUsage& usage) {
  const std::uint64_t tenths = has_warned_ ? relieved_tenths : nearly_full_tenths;
  const bool is_nearly_full = usage.quota_bytes != 0 && usage.counted_bytes * 10 >= usage.quota_bytes * tenths;
  if (std::exchange(has_warned_, is_nearly_full) == is_nearly_full) return;
  const std::string used = "the store uses " + mebibytes(usage.counted_bytes);
  if (!is_nearly_full) return say_(LogLevel::info, used + ", and has room again");
  say_(LogLevel::warning, used + " of its quota of " + mebibytes(usage.quota_bytes) +
                              ", where it refuses writes that add data: delete keys, or see `zraft store`");
}

void StoreKeeper::tend() {
  const std::optional<ClusterTime> now = node_.core().cluster_time(loop_.now());
  if (!now || is_proposing_) return;
  const node::StateUsage& usage = node_.runner().usage();
  if (const std::optional<std::uint64_t> wanted = default_quota()) {
    const std::uint64_t named = usage.default_quota.value_or(0);
    const bool matters = named != 0 || bytes_ > std::min(*wanted / quota_steps, small_store_bytes);
    const bool differs = std::max(*wanted, named) - std::min(*wanted, named) > named / quota_steps;
    if (matters && differs) return propose(kv::Configure{.default_quota = wanted});
  }
  if (!usage.upkeep_at) return;
  if (*usage.upkeep_at <= *now) return propose(kv::KeepHistory{});
  const Instant due = loop_.now() + Duration::nanoseconds(usage.upkeep_at->ns - now->ns);
  if (timer_ != node::TimerId{} && timer_due_ <= due + pause_after_failure) return;
  loop_.cancel(timer_);
  timer_due_ = due;
  timer_ = loop_.wake_at(due, [this] {
    timer_ = {};
    tend();
  });
}

// Posted, because the node makes the call that leads here.
void StoreKeeper::propose(const kv::RevisionCommand& command) {
  is_proposing_ = true;
  loop_.post([this, life = lifetime_.watch(), data = encode(command)]() mutable {
    if (life.is_over()) return;
    node_.propose(std::move(data), loop_.now() + proposal_timeout, [this, life](const node::Reply& reply) {
      if (life.is_over()) return;
      loop_.wake_at(loop_.now() + (reply.error.code == Code::ok ? Duration{} : pause_after_failure), [this, life] {
        if (life.is_over()) return;
        is_proposing_ = false;
        tend();
      });
    });
  });
}

}  // namespace zraft::host
