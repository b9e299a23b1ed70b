// SPDX-License-Identifier: Apache-2.0
//
// Repairs a member that cannot run because its files are damaged or do not match. For its group, a damaged member is
// down: it neither votes nor acknowledges. Its log is not changed, so its promises still hold when it runs again.
//
//   prepare_peer() --fails--> here --.      (so does the state machine of a member that runs)
//                              ^     |-- its snapshot is missing: another member sends a message --> fetch one -.
//                              |     '-- the disk was full or failed: after a pause -----------------------------|
//                              '------------------------- fails again ---------------------------- start again <-'
//
// A member with a gap in its log may wait for a snapshot that never comes, because the lost entries were not committed.
// So if a leader is present and sends no snapshot, the member discards its entries, and marks itself as incomplete
// (raft/lost_entries.cc).
//
// A damaged member still sends its snapshot to the other members, so that members whose snapshots are damaged in
// different places can repair each other. All methods run on the loop of the shard.
#pragma once

#include "zraft/host/members/removal_probe.h"
#include "zraft/host/peer_start.h"
#include "zraft/host/shard_context.h"

namespace zraft::host {

class Repair {
 public:
  // Calls `retry` when the member should start again, and `removed` when its group has removed it. Neither may destroy
  // this object. Call resume() after the constructor.
  Repair(ShardContext& shard, directories::CatalogueEntry entry, const PreparedPeer& failed,
         std::function<void()> retry, std::function<void()> removed);
  ~Repair() { shard_.loop.cancel(timer_); }

  // Continues the repair after each failure of the member. Requires: `failed.problem` is set.
  void resume(PreparedPeer failed);
  // Called before the member starts again.
  void suspend();
  // Handles a message from another member. `host` is the sender's address, and `bulk_address` is the address at which
  // the sender serves snapshots. Each may be empty.
  void receive(const raft::Message& message, const std::string& host, const std::string& bulk_address);
  // Call when the member is removed from its group. Declares that entries lost from its log are no longer needed, so
  // that the log shared by all groups can remove its damaged files.
  void release_gap();

  [[nodiscard]] const raft::Recovered& log() const { return recovered_; }
  // Returns the newest known membership.
  [[nodiscard]] const raft::Membership& membership() const { return probe_->membership(); }
  [[nodiscard]] std::optional<snapshots::SnapshotFetcher::Progress> fetching() const {
    return snapshots_ == nullptr ? std::nullopt : snapshots_->fetching();
  }
  // True if the member's snapshots may be sent to `to`, although they are damaged. `caller` is the certificate of the
  // requester, and may be null.
  [[nodiscard]] bool may_offer(raft::NodeId to, const node::Principal* caller) const;
  // Returns the tasks that may still use the member's files, or null if there are none.
  [[nodiscard]] std::shared_ptr<snapshots::TaskQueue> tasks() const {
    return snapshots_ == nullptr ? nullptr : snapshots_->tasks();
  }

 private:
  void ask();
  void fetch(const raft::Message& message, const std::string& address);
  void give_up_gap();
  void retry_soon();

  ShardContext& shard_;
  node::Loop& loop_ = shard_.loop;
  const directories::CatalogueEntry entry_;
  const std::function<void()> retry_;
  raft::Recovered recovered_;
  std::vector<raft::Position> damaged_;  // the positions of the damaged snapshots
  bool lacks_snapshot_ = false;
  raft::Index snapshot_min_;
  // When this member began to wait for a snapshot although it hears from a leader. Reset while a snapshot is arriving.
  std::optional<Instant> led_since_;
  // The sender of the last message. ask() contacts this member too, because the damaged log may have lost all
  // membership entries.
  std::optional<raft::NodeId> last_heard_;
  Duration pause_;           // the pause before the next attempt at a repair
  Instant next_;             // the earliest time of the next attempt
  bool is_writing_ = false;  // true while a write to the log is in progress, such as that of a new term before a fetch
  std::unique_ptr<node::GroupLog> log_;  // `log_` and `snapshots_` are created when a fetch begins
  std::unique_ptr<snapshots::PeerSnapshots> snapshots_;
  std::unique_ptr<node::Transport> transport_;
  std::unique_ptr<RemovalProbe> probe_;
  node::TimerId timer_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::host
