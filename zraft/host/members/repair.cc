// SPDX-License-Identifier: Apache-2.0
//
// See repair.h.
#include "zraft/host/members/repair.h"

#include <algorithm>
#include <set>
#include <utility>

#include "zraft/host/links/link_rules.h"
#include "zraft/host/members/member_parts.h"
#include "zraft/host/members/member_state.h"
#include "zraft/storage/recovery.h"

namespace zraft::host {
namespace {

constexpr Duration pause_min = Duration::seconds(1);
constexpr Duration pause_max = Duration::seconds(10);
constexpr Duration gap_timeout = Duration::seconds(10);
// A message is forged or corrupt if its term exceeds the member's by more than this. raft::Core has the same limit.
constexpr std::uint64_t term_step_max = std::uint64_t{1} << 32;

// The newest membership in the log.
raft::LogWindow::Placed newest_membership(const raft::Recovered& recovered) {
  const std::vector<raft::Record>& entries = storage::last_entries(recovered);
  for (auto record = entries.rbegin(); record != entries.rend(); ++record) {
    if (record->type() != raft::EntryType::membership) continue;
    if (auto membership = raft::decode_membership(record->payload())) return {record->index(), std::move(*membership)};
  }
  return {recovered.base.membership_index, recovered.base.membership};
}

}  // namespace

Repair::Repair(ShardContext& shard, directories::CatalogueEntry entry, const PreparedPeer& failed,
               std::function<void()> retry, std::function<void()> removed)
    : shard_(shard), entry_(std::move(entry)), retry_(std::move(retry)) {
  raft::LogWindow::Placed newest = newest_membership(failed.recovered);
  for (const storage::SnapshotManifest& one : failed.snapshots) {
    const bool is_newer = one.group == entry_.group_id && newest.index < one.meta.membership_index;
    if (is_newer) newest = {one.meta.membership_index, one.meta.membership};
  }
  const auto from_here = [this](const raft::Message& message) { receive(message, {}, shard_.hello.address); };
  transport_ = shard.mesh->transport_for(entry_.group_id, entry_.self, while_alive(lifetime_, from_here));
  transport_->connect(newest.membership.members);
  probe_ = std::make_unique<RemovalProbe>(loop_, *transport_, entry_.self, std::move(newest),
                                          shard.options.election_timeout, std::move(removed));
}

void Repair::resume(PreparedPeer failed) {
  const bool is_transient = members::is_transient(failed.problem->code);
  // The pause doubles each time that the member fails again with damaged files, because fetching another snapshot is
  // expensive. After a transient disk error, the pause is the minimum.
  pause_ = is_transient ? pause_min : std::clamp(pause_ * 2, pause_min, pause_max);
  recovered_ = std::move(failed.recovered);
  damaged_ = std::move(failed.damaged);
  lacks_snapshot_ = failed.lacks_snapshot;
  snapshot_min_ = std::max(failed.snapshot_min, recovered_.snapshot_min());
  // The first attempt at a repair may fetch a snapshot at once. Later attempts wait for `pause_`.
  next_ = pause_ == pause_min ? loop_.now() : loop_.now() + pause_;
  if (is_transient) {
    timer_ = loop_.wake_at(loop_.now() + pause_, retry_);
  } else if (lacks_snapshot_) {
    timer_ = loop_.wake_at(next_, [this] { ask(); });
  }
}

void Repair::suspend() {
  loop_.cancel(timer_);
  snapshots_.reset();
  lacks_snapshot_ = is_writing_ = false;
}

// Prompts the other members to send a message, so that receive() can fetch a snapshot. In a quiesced group, no member
// sends anything by itself. A pre-vote request with an empty log changes nothing, and is always answered.
void Repair::ask() {
  timer_ = loop_.wake_at(loop_.now() + pause_min, [this] { ask(); });
  if (snapshots_ != nullptr && snapshots_->is_served()) return;
  const raft::Term term = recovered_.hard_state.term;
  std::set<raft::NodeId> others{last_heard_.value_or(entry_.self)};
  for (const raft::Member& member : membership().members) others.insert(member.id);
  others.erase(entry_.self);
  for (const raft::NodeId other : others) {
    transport_->send({.from = entry_.self,
                      .to = other,
                      .term = term,
                      .body = raft::RequestPreVote{.proposed = next(term), .last = {}, .membership = {}}});
  }
}

// A damaged member offers its snapshots only to nodes that host a member of the group. Other callers need access
// rights, which the member cannot check while its store is not running.
bool Repair::may_offer(raft::NodeId to, const node::Principal* caller) const {
  const raft::Member* const asker = membership().find(to);
  return lacks_snapshot_ && asker != nullptr && (caller == nullptr || is_node_of(*asker, *caller));
}

// Requests a snapshot from any member that sends a message, not only from the leader. That is safe, because a snapshot
// contains only committed entries. It is also necessary: if most members have lost their snapshots, no leader can be
// elected until they are repaired.
void Repair::receive(const raft::Message& message, const std::string& host, const std::string& bulk_address) {
  transport_->hear(message.from, host);
  last_heard_ = message.from;
  probe_->receive(message);
  const std::string& address = bulk_address.empty() ? host : bulk_address;
  if (!lacks_snapshot_ || address.empty()) return;
  const raft::Term term = recovered_.hard_state.term;
  if (message.term < term || term_step_max < message.term.value - term.value || loop_.now() < next_) return;
  if (is_writing_) return;
  // Start a fetch if there is none yet, or if the message has a later term. fetch() first writes that term to the log,
  // because a snapshot from a later term than the log's would be refused.
  if (snapshots_ == nullptr || term < message.term) return fetch(message, address);
  // If a member is already sending a snapshot, stay with that member. Another one may have a different snapshot, which
  // would restart the transfer.
  if (snapshots_->is_served()) return led_since_.reset();
  if (raft::is_of_leader(message) && storage::has_gap(recovered_)) {
    if (!led_since_) led_since_ = loop_.now();
    if (gap_timeout <= loop_.now() - *led_since_) return give_up_gap();
  }
  // The transfer is stuck if the sender's copies of all missing chunks are damaged too. In that case, try to restart
  // this member: the chunks received so far may be enough to repair its own snapshot.
  if (snapshots_->is_stuck()) return retry_soon();
  // Fetch from the sender of this message instead. The previous source may be down, or its snapshot may end before this
  // member's log begins.
  snapshots_->learn(message.from, address);
  snapshots_->fetch({.from = message.from, .last = {}, .term = recovered_.hard_state.term}, {});
}

// Fetches a snapshot from the sender of `message`. If the message has a newer term, first writes that term to the log.
// Without this write, the member would refuse a snapshot from the newer term when it restarts.
void Repair::fetch(const raft::Message& message, const std::string& address) {
  is_writing_ = true;
  log_ = shard_.wal->log_of(entry_.log);
  raft::Write write;
  if (recovered_.hard_state.term < message.term) {
    recovered_.hard_state.term = message.term;
    recovered_.hard_state.vote.reset();
    write.hard_state = recovered_.hard_state;
  }
  const auto written = [this, from = message.from, term = recovered_.hard_state.term, address](const Result<>& how) {
    // Do not fetch if the write has failed; the host stops in that case. Also do not fetch if, during the write, the
    // term has changed or the member has restarted.
    if (!how || term != recovered_.hard_state.term || !std::exchange(is_writing_, false)) return;
    if (snapshots_ == nullptr) {
      snapshots_ = snapshots_of(shard_, entry_, {.complete = {}, .damaged = damaged_, .index_min = snapshot_min_});
    }
    snapshots_->learn(from, address);
    // Restart the member even if the fetch has failed. The restart checks the member's files again.
    const auto fetched = [this](const Result<raft::SnapshotMeta>&) { retry_soon(); };
    snapshots_->fetch({.from = from, .last = {}, .term = term}, while_alive(lifetime_, fetched));
  };
  log_->write(std::move(write), node::Durability::durable, while_alive(lifetime_, written));
}

// Discards all entries of a log that has a gap caused by damage. That is safe because the leader has all committed
// entries. The truncation also lets the log that all groups share remove its damaged files.
void Repair::give_up_gap() {
  recovered_.hard_state.is_incomplete = true;
  recovered_.later.clear();
  recovered_.lost_up_to = {};
  is_writing_ = true;
  const auto written = [this](const Result<>& how) {
    if (how) retry_soon();
  };
  log_->write({.hard_state = recovered_.hard_state, .truncate_from = next(recovered_.base.last.index)},
              node::Durability::durable, while_alive(lifetime_, written));
}

void Repair::release_gap() {
  if (!storage::has_gap(recovered_)) return;
  raft::HardState state = recovered_.hard_state;
  state.is_incomplete = true;
  shard_.wal->log_of(entry_.log)->write({.hard_state = state}, node::Durability::durable, [](const Result<>&) {});
}

// Calls `retry_` in a later task. `retry_` may destroy an object that is now on the call stack, such as the member's
// transport or `snapshots_`.
void Repair::retry_soon() { loop_.post(while_alive(lifetime_, retry_)); }

}  // namespace zraft::host
