// SPDX-License-Identifier: Apache-2.0
//
// Fetches one snapshot from a member into a SnapshotTarget. It requests the newest snapshot, or the rest of a partial
// one, and writes each chunk when it arrives. When it has all chunks, it finishes the target. After a broken
// connection, a refusal or a timeout it waits a little, and requests the missing chunks again. An error of the target
// ends the transfer, and so does any error if only one attempt is allowed.
//
//   disk: finding --> waiting --> beginning --> fetching <--> finishing --> done
//         a partial               creates the                 syncs and verifies
//         snapshot                directory
//   link: none <--> greeting --> asking --> offered: chunks can be requested, up to the window
//
// Runs on the loop of a shard. A task queue, one for each directory, uses the target. If a second fetcher uses the same
// queue, its tasks start after the last task of the first one has ended (P87).
// Memory: the requested chunks, and those that are not written yet, fit into the window. See P63 and P64.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "zraft/base/log_sink.h"
#include "zraft/base/move_only_function.h"
#include "zraft/base/random.h"
#include "zraft/net/wire.h"
#include "zraft/net/wire_bulk.h"
#include "zraft/node/network.h"
#include "zraft/snapshots/rate_limiter.h"
#include "zraft/snapshots/snapshot_target.h"
#include "zraft/snapshots/task_queue.h"
#include "zraft/snapshots/transfer_rate.h"

namespace zraft::snapshots {

class SnapshotFetcher final : private node::LinkHandler {
 public:
  struct Seams {
    node::Loop& loop;
    node::Network& network;
    TaskQueue& tasks;             // of the target
    RateLimiter* rate = nullptr;  // of the requests; null: unlimited
  };
  struct Settings {
    net::Hello hello;                           // of this node
    std::size_t window = std::size_t{8} << 20;  // bytes requested and not yet written; at least two chunks
    Duration pause_min = Duration::milliseconds(20);
    Duration pause_max = Duration::seconds(1);
    // Timeout without data from the sender. It doubles each time, because a rate limit may slow the sender down.
    Duration patience = Duration::seconds(1);
    Duration patience_max = Duration::seconds(60);
    bool tries_again = true;  // false: the first error ends the transfer, and is passed to `done`
  };
  struct Wanted {
    raft::GroupId group;
    raft::NodeId self;
    raft::NodeId from;    // the member that sends the snapshot
    std::string address;  // of its node
    std::shared_ptr<SnapshotTarget> target;
    std::string backend;
    raft::Term term_max{UINT64_MAX};           // snapshots with a later last term are refused
    std::vector<raft::Position> damaged = {};  // damaged snapshots in the directory; ignored
    raft::Index index_min = {};                // snapshots that end before it are refused
  };
  struct Progress {
    raft::Position position;        // 0^0: not known yet
    std::uint64_t bytes = 0;        // on this disk
    std::uint64_t bytes_total = 0;
    std::uint64_t bytes_per_second = 0;
  };
  using Done = MoveOnlyFunction<void(Result<storage::SnapshotManifest>)>;

  // `tell` logs the sender and each new error. `done` is called once, never from within a call of this object, and may
  // destroy it. Destroying the fetcher earlier stops the transfer; the chunks on the disk remain.
  // Errors of `done`: no_space, io; corrupt (the disk repeatedly returns other bytes than were written). If only one
  // attempt is allowed, also the errors of the sender.
  SnapshotFetcher(Seams seams, Settings settings, Wanted wanted, Random random, LogSink tell, Done done);
  ~SnapshotFetcher() override;
  SnapshotFetcher(const SnapshotFetcher&) = delete;
  SnapshotFetcher& operator=(const SnapshotFetcher&) = delete;

  // Changes the sender. Resumes if that member has the same snapshot, otherwise fetches its newest one.
  void go_to(raft::NodeId from, const std::string& address, raft::Term term_max = {UINT64_MAX});

  [[nodiscard]] Progress progress() const;
  // Whether the sender has offered a snapshot that is accepted, and has not failed since.
  [[nodiscard]] bool is_served() const { return link_state_ == LinkState::offered; }
  // Whether all chunks have arrived, so that the snapshot may be complete on the disk already.
  [[nodiscard]] bool is_finishing() const { return disk_state_ == DiskState::finishing; }
  // Whether some chunks have arrived, and all others are damaged at the sender.
  [[nodiscard]] bool is_stuck() const;

 private:
  using Chunk = SnapshotTarget::Chunk;
  enum class DiskState : std::uint8_t { finding, waiting, beginning, fetching, finishing, done };
  enum class LinkState : std::uint8_t { none, greeting, asking, offered };
  struct Disk;  // shared with the tasks, so that it outlives them
  struct Arrived {
    Chunk chunk;
    SharedBytes body;
    BytesView data;  // part of `body`
  };
  using Batch = std::vector<Arrived>;
  struct Written {
    std::size_t count = 0;  // written chunks of the batch
    Result<> how;           // the error of the next one, if any
  };

  void on_frame(node::FrameKind kind, const SharedBytes& body) override;
  void on_closed(const Error& why) override;
  [[nodiscard]] Result<> take(node::FrameKind kind, const SharedBytes& body);
  [[nodiscard]] Result<> greet(const SharedBytes& body);
  [[nodiscard]] Result<> take_offer(const net::SnapshotOffered& offered);
  [[nodiscard]] Result<> take_chunk(const net::SnapshotChunk& came, const SharedBytes& body);

  void connect();
  void drop_link();
  void retry(const Error& why);
  void put_off(Chunk damaged);
  void watch_silence();
  void ask_for_more();
  void wait_for_rate();
  [[nodiscard]] std::size_t length_of(Chunk chunk) const;

  void find();
  void begin(storage::SnapshotManifest manifest);
  void fetch(const std::vector<Chunk>& missing);
  void write_some();
  void on_written(const Written& written);
  void finish_if_whole();
  void on_finished(const Result<>& how, const std::vector<Chunk>& missing);
  void end(Result<storage::SnapshotManifest> result);
  void say(LogLevel level, const std::string& text);
  void say_where(const std::string& what);
  // Runs `work` on the task queue, then `then` on the loop, unless this fetcher was destroyed.
  template <class T>
  void on_disk(MoveOnlyFunction<T(Disk&)> work, MoveOnlyFunction<void(T)> then);

  const Seams seams_;
  const Settings settings_;
  Wanted wanted_;
  Random random_;
  const LogSink tell_;
  Done done_;

  LinkState link_state_ = LinkState::none;
  std::unique_ptr<node::Link> link_;  // null: none
  std::uint64_t link_progress_ = 0;
  Duration pause_;                    // before the next attempt, about
  Duration patience_;
  bool is_paused_ = false;
  node::TimerId retry_timer_;
  node::TimerId silence_timer_;
  bool waits_for_rate_ = false;
  Instant heard_at_;
  std::optional<std::string> told_;  // the error that was logged last

  DiskState disk_state_ = DiskState::finding;
  std::shared_ptr<Disk> disk_;
  std::optional<raft::Position> begun_;              // a partial snapshot in the directory, or 0^index_min
  std::vector<storage::SnapshotManifest> complete_;  // in the directory
  std::optional<storage::SnapshotManifest> manifest_;
  std::uint64_t begins_ = 0;                // calls of begin(); results of earlier ones are ignored
  std::deque<Chunk> missing_;               // not requested
  std::deque<Chunk> asked_;                 // requested over this link, in the order of the answers
  std::optional<net::WantChunk> doubted_;   // arrived damaged; the sender verifies its copy
  std::set<Chunk> damaged_;                 // all that did, and are still missing
  bool has_written_ = false;
  Batch arrived_;                           // not passed to the disk yet
  std::shared_ptr<const Batch> writing_;    // null: nothing
  std::size_t held_ = 0;                    // bytes of asked, arrived and writing
  std::uint64_t bytes_ = 0;                 // on this disk
  int corrupt_ = 0;                         // how often finish() found corrupt chunks
  TransferRate speed_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::snapshots
