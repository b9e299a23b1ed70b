// SPDX-License-Identifier: Apache-2.0
//
// See member_condition.h. Each of_*() function checks one cause. Releases before 0.7.0 recognise a full log by the
// words " log is full" in the problem text.
#include "zraft/host/member_condition.h"

#include <algorithm>
#include <array>
#include <utility>

namespace zraft::host {
namespace {

using node::Obstacle;
using node::Resource;

constexpr Duration stalled_after = Duration::seconds(30);
// The time after which a leader's state machine counts as stalled. It is shorter than for a follower, because the whole
// group waits for the leader.
constexpr Duration leader_stalled_after = Duration::seconds(3);
constexpr Duration election_time_min = Duration::seconds(10);
// A member reports `no_leader` only after this many election timeouts. The number is above ten, because a voter with
// priority 0 campaigns only after ten timeouts.
constexpr std::int64_t election_timeouts = 15;
constexpr Duration disk_warning_pause = Duration::seconds(60);

// Describes, for an error message, which writes are refused. `bytes` is the smallest refused size, or 0 for any size.
std::string writes_of(std::uint64_t bytes) {
  return bytes == 0 ? "writes that add data" : "writes of about " + std::to_string(bytes) + " bytes or more";
}

}  // namespace

// Puts only the member's worst obstacle into `status.condition`. An obstacle that stops reads is the worst, then one
// that stops only writes, then a mere warning.
void MemberCondition::add_to(net::PeerStatus& status) const {
  node::Condition& condition = status.condition;
  if (const auto& stopped = member_.node.stopped()) {
    condition = {.can_read = false, .can_write = false, .obstacle = Obstacle::not_running, .why = stopped->text};
    status.problem = stopped->text;
    return;
  }
  const node::GrowthGuard::Shortage shortage = member_.node.shortage();
  const std::array findings{of_leadership(), of_disk(shortage), of_log(),         of_machine(),
                            of_store(),      of_commits(),      of_leaders_disk()};
  const Finding& worst = *std::ranges::max_element(findings, {}, [](const Finding& one) {
    return std::tuple(one.stops_reads, one.stops_writes, one.obstacle != Obstacle::none);
  });
  if (const auto* own = std::ranges::find_if(findings, &Finding::is_problem); own != findings.end())
    status.problem = own->why;
  const kv::StoreUsage& store = member_.rules.usage();
  condition = {.can_read = !worst.stops_reads,
               .can_write = !worst.stops_writes,
               .obstacle = worst.obstacle,
               .why = worst.why,
               .quota = {store.counted_bytes, store.chosen_quota},
               .disk = shortage.disk,
               .memory = {store.counted_memory, member_.rules.memory_limit()}};
  // `status.quota_bytes` is the amount of data at which the store hits its quota or its memory limit, whichever is
  // first.
  const node::Level of_store{status.data_bytes, status.quota_bytes};
  if (condition.disk.left() < of_store.left()) {
    condition.next = Resource::disk;
    if (of_store.limit != 0) status.quota_bytes = std::max<std::uint64_t>(of_store.used + condition.disk.left(), 1);
  } else if (of_store.limit != 0) {
    condition.next = of_store.limit == store.chosen_quota ? Resource::quota : Resource::memory;
  }
}

MemberCondition::Finding MemberCondition::of_leadership() const {
  if (core().leader()) return {};
  const Duration waited = leaderless_for();
  const bool is_long = waited >= std::max(election_time_min, core().config().election_timeout * election_timeouts);
  return {.obstacle = is_long ? Obstacle::no_leader : Obstacle::electing,
          .why = "it knows no leader: a majority of the members must run and reach each other",
          .stops_writes = true,
          .stops_reads = true};
}

MemberCondition::Finding MemberCondition::of_disk(const node::GrowthGuard::Shortage& shortage) const {
  const bool refuses = core().is_leader() && !shortage.may_hand_over;
  Finding found{.obstacle = shortage.obstacle, .stops_writes = refuses};
  if (shortage.obstacle == Obstacle::disk_full) {
    found.why = std::string("the disk of its log is full, so it ") +
                (refuses ? "refuses writes" : "takes no more entries") + ": free space there";
    found.is_problem = true;
  } else if (shortage.obstacle == Obstacle::disk_nearly_full) {
    found.why = "its disk is nearly full" + (refuses ? ", so it refuses " + writes_of(shortage.bytes) : "") +
                ": free space there, or, while a snapshot still fits, delete keys and compact the history";
  } else if (shortage.obstacle == Obstacle::backlog && refuses) {
    found.why = "its snapshots do not keep up, so it refuses writes that add data: see its disk, and its log output";
  } else {
    return {};
  }
  return found;
}

MemberCondition::Finding MemberCondition::of_log() const {
  const raft::LogWindow& log = core().log();
  const raft::Config& config = core().config();
  if (log.bytes() + config.command_bytes_max <= config.log_bytes_max) return {};
  std::string why = "see its log output for the reason why no snapshot frees it";
  if (log.bytes_after(core().applied()) > log.bytes() / 2 && core().applied() < core().commit()) {
    why = stall(config.election_timeout);
    if (why.empty()) why = "its state machine applies the commands too slowly";
  }
  // A nearly full log may still take small writes. So report that writes are refused only if this member leads and has
  // found its log full (`full_since`).
  const auto* const leader = std::get_if<raft::Leader>(&core().role());
  const bool refuses = leader != nullptr && leader->full_since;
  return {.obstacle = Obstacle::log_full,
          .why = std::string("its log is full (log_bytes_max)") + (refuses ? ", so it refuses writes: " : ": ") + why,
          .stops_writes = refuses,
          .is_problem = true};
}

// Reports a stalled or slow state machine. On a follower, this obstacle stops neither reads nor writes, because the
// leader serves the follower's clients.
MemberCondition::Finding MemberCondition::of_machine() const {
  const bool leads = core().is_leader();
  std::string why = stall(leads ? leader_stalled_after : stalled_after);
  const bool replays = leads_unapplied_since_ && core().applied() < core().commit() &&
                       now() - *leads_unapplied_since_ >= core().config().election_timeout;
  if (why.empty() && replays) {
    why = "it leads, but answers no write until its state machine has applied " +
          std::to_string(core().commit() - core().applied()) + " earlier entries";
  }
  if (why.empty()) return {};
  if (leads) why += "; to let another member lead: zraft transfer " + member_.entry.group;
  return {Obstacle::slow_machine, why, leads, leads, true};
}

std::string MemberCondition::stall(Duration at_least) const {
  const auto& call = member_.node.runner().call();
  if (!call || now() - call->since < at_least) return {};
  return std::string(call->function) + " of its state machine has not returned for " +
         std::to_string((now() - call->since).to_milliseconds()) + " ms";
}

MemberCondition::Finding MemberCondition::of_commits() const {
  if (member_.node.commit_wait() < node::long_wait) return {};
  return {.obstacle = Obstacle::no_commit,
          .why = core().durable() <= core().commit()
                     ? "writes wait, because its disk does not complete them"
                     : "writes wait, because no majority stores them: see the disks and links of the other members",
          .stops_writes = true};
}

MemberCondition::Finding MemberCondition::of_store() const {
  const kv::StoreUsage& store = member_.rules.usage();
  const bool is_recent = store_refused_at_ && now() - *store_refused_at_ < node::refusal_memory;
  const kv::Limit limit = store.reached == kv::Limit::none && is_recent ? store.reached_by_refused : store.reached;
  const bool has_etcd_flags = member_.shard.options.serves_only_peers;
  const std::string refuses =
      ", so it refuses " + writes_of(store.reached == kv::Limit::none ? store.refused_bytes : 0) + ": ";
  const std::string raise = has_etcd_flags ? "raise --quota-backend-bytes" : "raise the quota with zraft store";
  switch (limit) {
    case kv::Limit::none: return {};
    case kv::Limit::alarm:
      return {Obstacle::alarm,
              "the store has the alarm NOSPACE" + refuses + "delete keys and compact the history, or " + raise +
                  ". Then run: etcdctl alarm disarm",
              true};
    case kv::Limit::quota:
      return {Obstacle::quota,
              "the store has reached its quota" + refuses + "delete keys and compact the history, or " + raise, true};
    case kv::Limit::memory:
      return {Obstacle::memory,
              "the memory for the store is full" + refuses + "delete keys" +
                  (has_etcd_flags ? "" : " in this or another group of its nodes") +
                  " and compact the history, or give the nodes more memory",
              true};
  }
  return {};
}

MemberCondition::Finding MemberCondition::of_leaders_disk() const {
  const bool holds = leaders_refusal_ && leaders_refusal_->puts == member_.rules.usage().puts &&
                     now() - leaders_refusal_->at < node::long_wait;
  if (!holds) return {};
  return {.obstacle = Obstacle::disk_nearly_full,
          .why =
              "the disk of its leader is nearly full, so writes that add data are refused: free space there, or "
              "delete keys and compact the history",
          .stops_writes = true};
}

// --- events ---

void MemberCondition::on_leader_changed() {
  leaderless_since_ = core().leader() ? std::nullopt : std::optional(leaderless_since_.value_or(now()));
  const std::optional<raft::Term> led = core().is_leader() ? std::optional(core().term()) : std::nullopt;
  if (std::exchange(led_, led) != led) leads_unapplied_since_ = led ? std::optional(now()) : std::nullopt;
  if (led) leaders_refusal_.reset();
}

void MemberCondition::on_store_changed() {
  const raft::Index refused{member_.rules.usage().refused_index};
  if (refused <= store_refused_index_) return;
  store_refused_index_ = refused;
  store_refused_at_ = now();
}

void MemberCondition::on_disk_short() {
  if (now() < quiet_until_) return;
  const Finding found = of_disk(member_.node.shortage());
  if (found.obstacle == Obstacle::none) return;
  quiet_until_ = now() + disk_warning_pause;
  member_.shard.say(LogLevel::warning, member_.entry, ": " + found.why);
}

// If the reply is no_space, records that the leader's disk is short of space. A no_space reply with a Data body is
// ignored, because it comes from the state machine, not from the disk.
void MemberCondition::on_forwarded(const net::Reply& reply) {
  if (reply.error.code != Code::no_space || std::holds_alternative<net::Data>(reply.body)) return;
  leaders_refusal_ = {.at = now(), .puts = member_.rules.usage().puts};
}

}  // namespace zraft::host
