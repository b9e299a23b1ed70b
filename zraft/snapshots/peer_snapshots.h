// SPDX-License-Identifier: Apache-2.0
//
// The snapshots of one member on this host: complete ones, one being written, one being fetched, and those being sent.
// All tasks that change the directory run in one queue, in order.
//
//   node --save--> tmp-.. --> snap-..  --+--> the newest; older ones are removed, except backups and those being sent
//        --fetch-> part-.. --> snap-..  -'
//
// A member that fetches a snapshot can resume from another member that has the same one. So a snapshot is kept for a
// short time after it was sent. All methods run on the loop of the shard. See P58, P59 and P62 to P64 in
// test/pitfalls.md.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/base/random.h"
#include "zraft/node/snapshots.h"
#include "zraft/snapshots/rate_limiter.h"
#include "zraft/snapshots/snapshot_fetcher.h"
#include "zraft/snapshots/snapshot_scrubber.h"
#include "zraft/snapshots/snapshot_sender.h"
#include "zraft/snapshots/task_queue.h"
#include "zraft/storage/recovery.h"
#include "zraft/storage/snapshot_store.h"

namespace zraft::snapshots {

// The directory of the snapshots of a member, named after its log.
constexpr const char* snapshots_directory = "snapshots";
[[nodiscard]] std::string snapshot_directory_of(raft::GroupId log);
// Tells the recovery of a log how far the snapshots in these files reach. The files must outlive the result.
[[nodiscard]] storage::Covered covered_by(storage::Files& files);
// For a member that cannot run: opens the snapshot that is asked for, or else its newest, although it may be damaged.
// The receiver verifies each chunk, and may need only intact ones. Blocks.
[[nodiscard]] Result<std::shared_ptr<SharedSnapshot>> open_unverified(storage::Files& files, raft::GroupId log,
                                                                      const net::FetchSnapshot& asked);

class PeerSnapshots final : public node::Snapshots {
 public:
  struct Seams {
    node::Loop& loop;
    node::Network& network;
    node::Worker& worker;
    storage::Files& files;
    RateLimiter* scrub_rate;  // null: no checks for corrupt snapshots in the background
  };
  struct Settings {
    const net::Hello* hello = nullptr;  // of this host
    std::size_t backups = 0;    // number of older snapshots to keep
    Duration backup_age{};      // maximum age relative to the newest, in cluster time; 0: no limit
    Duration patience = Duration::seconds(1);  // without an answer from the sender
    // How long a snapshot is kept after the connection of its receiver has closed, so that the transfer can resume.
    // For a state machine that syncs, also how long a new snapshot waits for the member that has asked for it.
    Duration keep_sent = Duration::seconds(10);
    bool may_have_own_disk = false;  // the log is in another directory
  };
  struct Peer {
    raft::GroupId group;
    raft::NodeId self;
    std::string backend;
    std::string directory;
  };

  // The snapshots found at the start.
  struct Found {
    std::vector<storage::SnapshotManifest> complete;  // oldest first
    std::vector<raft::Position> damaged;              // corrupt ones that are still on disk
    raft::Index index_min = {};                       // the log cannot continue from a snapshot that ends before it
    bool can_sync = false;                            // the state machine itself is durable up to `index_min`
  };

  // `tell` receives log lines.
  PeerSnapshots(Seams seams, Settings settings, Peer peer, Found found, Random random, LogSink tell);
  ~PeerSnapshots() override;

  void save(const raft::SnapshotMeta& meta, node::SnapshotTask task, Done done) override;
  // The next save() verifies all parts that it shares, and not only some.
  void doubt_all_parts() { doubts_all_parts_ = true; }
  void doubt_part(const std::string& name) override;
  void fetch(const raft::Fetch& wanted, Fetched done) override;
  [[nodiscard]] bool is_fetching() const override { return fetcher_ != nullptr; }
  void drop_fetch() override;
  // Finishes the removals that have failed. It runs by itself some time after each failure.
  void remove_leftovers();
  [[nodiscard]] std::uint64_t newest_bytes() const override { return complete_.empty() ? 0 : complete_.back().bytes(); }
  [[nodiscard]] node::Level disk(std::uint64_t new_bytes) override;
  void read(raft::Position position, Use use, Done done) override;
  void supersede(raft::Index index) override;

  // `lost` is called when the newest snapshot is corrupt, or another member needs a snapshot and there is none. A new
  // one should then be written, even if none is due.
  void set_lost(std::function<void()> lost) { lost_ = std::move(lost); }
  // Stores the address where this member serves its snapshots.
  void learn(raft::NodeId member, const std::string& address) { addresses_[member] = address; }
  // Opens a snapshot for sending: the one that a partial transfer needs, or else the newest. If the receiver reports a
  // damaged chunk, the chunk is verified first. `found` is called on this loop.
  void open(const net::FetchSnapshot& asked, SnapshotSender::Found found);
  // The task queue of the directory. A successor of this object uses the same queue, so that its tasks run after the
  // remaining ones.
  [[nodiscard]] const std::shared_ptr<TaskQueue>& tasks() const { return tasks_; }
  [[nodiscard]] const std::vector<storage::SnapshotManifest>& complete() const { return complete_; }
  [[nodiscard]] std::optional<SnapshotFetcher::Progress> fetching() const;
  [[nodiscard]] bool is_served() const { return fetcher_ != nullptr && fetcher_->is_served(); }
  [[nodiscard]] bool is_stuck() const { return fetcher_ != nullptr && fetcher_->is_stuck(); }

 private:
  void add(storage::SnapshotManifest manifest);
  [[nodiscard]] storage::SnapshotManifest earlier_than(raft::Index index) const;
  void remove_damaged(raft::Position added);
  [[nodiscard]] bool is_superseded() const { return complete_.back().meta.last.index < synced_; }  // the newest one
  void on_machine_at(raft::Index index);
  void prune();
  [[nodiscard]] const storage::SnapshotManifest* find(std::optional<raft::Position> position) const;
  void open_newest(raft::NodeId to, std::optional<raft::Position> partial, SnapshotSender::Found found);
  void on_damaged(raft::Position position, const Error& why);
  void want_one();
  void remove(raft::Position position);
  void on_removed(const Result<>& removed);
  void remove_partial(raft::Index up_to);
  // The snapshot is not removed while the pin exists, and for `keep` after that.
  [[nodiscard]] std::shared_ptr<void> pin(raft::Position position, Duration keep);
  // Runs `work` in the task queue, and then `then` on this loop, unless this object is gone.
  template <class T>
  void on_disk(MoveOnlyFunction<T()> work, MoveOnlyFunction<void(T)> then);

  const Seams seams_;
  const Settings settings_;
  const Peer peer_;
  const raft::Index index_min_;
  const bool can_sync_;
  raft::Index synced_;   // see supersede()
  Instant fresh_until_;  // the newest snapshot is served until then, even if it is superseded
  static constexpr std::size_t askers_max = 1'024;
  std::set<raft::NodeId> askers_;         // the members that wait for the next snapshot
  std::set<raft::NodeId> askers_served_;  // those that have waited for the newest one, and have not got it yet
  std::vector<storage::SnapshotManifest> complete_;  // oldest first
  Random random_;
  const LogSink tell_;
  std::shared_ptr<TaskQueue> tasks_;  // shared, because tasks may remain after this object
  std::map<raft::NodeId, std::string> addresses_;
  std::unique_ptr<SnapshotFetcher> fetcher_;
  bool may_have_partial_ = true;  // on the disk; an earlier process may have left one
  bool will_remove_leftovers_ = false;
  static constexpr Duration trust_time = Duration::seconds(60);
  struct LastFetched {
    raft::Position last;
    Instant at;
    std::uint64_t damages = 0;
    // It is kept until the machine has got that far. An earlier process may have left a newer one, not installed.
    bool is_awaited = true;
  };
  std::optional<LastFetched> fetched_;  // was verified then
  std::map<raft::Position, std::size_t> pins_;
  std::vector<raft::Position> damaged_;  // not in complete_; each is removed when a newer one replaces it
  std::optional<storage::SnapshotManifest> newest_damaged_;  // the next snapshot may share its intact parts
  // A damaged part may be in several snapshots. So after any damage, the next snapshot verifies all that it shares.
  std::uint64_t damages_;          // found so far
  std::uint64_t damages_healed_ = 0;  // found before the newest snapshot that has verified all began
  bool doubts_all_parts_ = false;
  // A store with large values may save several snapshots a second, and would then read more than it writes.
  static constexpr Duration check_interval = Duration::seconds(10);
  Instant next_check_;  // of some shared parts
  // The last measurement of the disk, which a worker makes.
  struct DiskLevel {
    std::atomic<std::uint64_t> used = 0;
    std::atomic<std::uint64_t> size = 0;
    void measure(storage::Files& files);
  };
  const std::shared_ptr<DiskLevel> disk_ = std::make_shared<DiskLevel>();
  std::optional<Instant> measured_;  // when the last measurement began
  bool is_awaiting_room_ = false;    // a timer will measure again
  std::function<void()> lost_;
  bool is_wanted_ = false;                      // lost_ was called, and there is no new snapshot yet
  std::unique_ptr<SnapshotScrubber> scrubber_;  // null: no scrubbing, see Seams
  // Tells a snapshot that is being written on the worker that nobody needs it any more. Otherwise a host with a large
  // state would stop only after the rest of it is written.
  std::shared_ptr<std::atomic<bool>> is_over_ = std::make_shared<std::atomic<bool>>(false);
  node::Lifetime lifetime_;
};

}  // namespace zraft::snapshots
