// SPDX-License-Identifier: Apache-2.0
//
// See log_reclaimer.h.
#include "zraft/host/members/log_reclaimer.h"

namespace zraft::host {
namespace {

constexpr std::size_t freed_at_once = 16;
constexpr Duration freeing_pause = Duration::milliseconds(100);

}  // namespace

void LogReclaimer::on_pinned(const storage::Pinned& pinned) {
  std::map<raft::GroupId, directories::PeerKey> by_log;
  for (const MemberRow* const member : table_.listed()) by_log.emplace(member->entry.log, member->key());
  wanted_ = {};
  for (const auto& [log, to] : pinned) {
    if (const auto member = by_log.find(log); member != by_log.end()) wanted_.push_back({member->second, to});
  }
  if (!is_pausing_) free_some();
}

void LogReclaimer::free_some() {
  for (std::size_t i = 0; i < freed_at_once && !wanted_.empty(); ++i) {
    const auto [key, to] = wanted_.front();
    wanted_.pop_front();
    if (MemberRow* const member = table_.find(key)) free_log(*member, to);
  }
  is_pausing_ = !wanted_.empty();
  if (!is_pausing_) return;
  shard_.loop.wake_at(shard_.loop.now() + freeing_pause, while_alive(shard_.lifetime, [this] { free_some(); }));
}

// Makes a member stop needing the old segments of the shared log that hold its entries up to `to`. Normally a snapshot
// does that. Otherwise the member's entries are copied to the end of the log. All of its entries must be copied, even
// those after `to`, so that the member's next write continues from the last copied entry.
void LogReclaimer::free_log(MemberRow& member, raft::Index to) {
  if (Group* const group = member.group.get()) {
    const raft::LogWindow& log = group->node().core().log();
    if (group->free_log(to)) return;
    if (group->node().stopped()) group->node().write_rest();
    if (!should_rewrite(member, log.bytes())) return;
    shard_.wal->rewrite_group(member.entry.log, log.entries_after(log.base().last.index));
  } else if (const auto* entries = member.entries_at_rest(); entries && should_rewrite(member, member.entry_bytes())) {
    shard_.wal->rewrite_group(member.entry.log, *entries);
  }
}

bool LogReclaimer::should_rewrite(MemberRow& member, std::size_t bytes) {
  if (!shard_.wal->is_worth_rewriting(member.entry.log, bytes)) return false;
  if (bytes <= storage::Wal::rewritten_bytes_max) return true;
  if (std::exchange(member.is_too_long, true)) return false;
  shard_.say(LogLevel::warning, member.current_entry(),
             " keeps old files of the log, and its " + std::to_string(bytes >> 20) + " MiB of entries are too many " +
                 "to rewrite. The log grows until this member writes a snapshot, or its copy is deleted");
  return false;
}

}  // namespace zraft::host
