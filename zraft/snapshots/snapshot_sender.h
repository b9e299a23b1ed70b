// SPDX-License-Identifier: Apache-2.0
//
// Sends snapshots over one incoming connection (net/wire_bulk.h). It finds the requested snapshot, offers its manifest,
// and sends the requested chunks in order. The chunks go from the file directly to the socket; their checksums are in
// the manifest. Memory is limited: a receiver with too many requests is refused, and nothing more is queued for a
// receiver that does not read. All methods run on the loop of the connection.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/base/result.h"
#include "zraft/net/wire_bulk.h"
#include "zraft/node/network.h"
#include "zraft/snapshots/rate_limiter.h"
#include "zraft/snapshots/transfer_rate.h"
#include "zraft/storage/snapshot_format.h"

namespace zraft::snapshots {

// A snapshot that is open for sending. All its receivers share it.
struct SharedSnapshot {
  Bytes manifest;  // encoded
  storage::SnapshotManifest parsed;
  std::vector<std::shared_ptr<node::SendableFile>> files;  // in the order of the manifest
  std::shared_ptr<void> pin;  // while it exists, the snapshot is not removed
};

class SnapshotSender {
 public:
  using Found = MoveOnlyFunction<void(Result<std::shared_ptr<SharedSnapshot>>)>;
  // Opens the requested snapshot and calls Found on the loop, immediately or later.
  using Lookup = std::function<void(net::FetchSnapshot, Found)>;

  struct Settings {
    std::size_t wants_max = 64;  // chunk requests that are waiting; SnapshotFetcher uses at most half of it
    // Bytes queued in this process for the connection, not counting one chunk.
    std::size_t queue_bytes_max = std::size_t{2} << 20;
    Duration look_again = Duration::milliseconds(5);  // between checks of a full queue
    // A snapshot is closed after this time without requests, so that it can be removed. A later request gets an error,
    // and the receiver must request the snapshot again.
    Duration idle_max = Duration::seconds(30);
  };

  struct Progress {
    raft::GroupId group;
    raft::NodeId to;  // 0: a client
    raft::Position position;
    std::uint64_t bytes = 0;        // sent over this connection
    std::uint64_t bytes_total = 0;  // of the snapshot
    std::uint64_t bytes_per_second = 0;
    Duration idle{};  // since the last message or chunk
  };

  // `link` and `rate` must outlive this object.
  SnapshotSender(node::Loop& loop, node::Link& link, RateLimiter& rate, Lookup lookup, Settings settings);
  SnapshotSender(node::Loop& loop, node::Link& link, RateLimiter& rate, Lookup lookup)
      : SnapshotSender(loop, link, rate, std::move(lookup), Settings{}) {}
  ~SnapshotSender();
  SnapshotSender(const SnapshotSender&) = delete;
  SnapshotSender& operator=(const SnapshotSender&) = delete;

  // Handles the body of a frame of kind `bulk`. Errors: the other side broke the protocol; close the connection.
  [[nodiscard]] Result<> on_message(BytesView body);

  // Empty if no snapshot is being sent.
  [[nodiscard]] std::optional<Progress> progress() const;

 private:
  [[nodiscard]] Result<> on(const net::FetchSnapshot& asked);
  [[nodiscard]] Result<> on(const net::WantChunk& want);
  void offer(Result<std::shared_ptr<SharedSnapshot>> found);
  void send_some();
  void send_one(const net::WantChunk& want, std::size_t length);
  void look_again();
  void watch_idle();

  node::Loop& loop_;
  node::Link& link_;
  RateLimiter& rate_;
  const Lookup lookup_;
  const Settings settings_;
  net::FetchSnapshot asked_;
  bool is_looking_up_ = false;
  std::shared_ptr<SharedSnapshot> snapshot_;  // null: none was offered
  bool is_let_go_ = false;                    // closed because the transfer was idle for too long
  std::deque<net::WantChunk> wants_;
  bool waits_turn_ = false;
  node::TimerId timer_;
  bool is_timer_set_ = false;
  node::TimerId idle_timer_;
  std::uint64_t bytes_ = 0;
  TransferRate speed_;
  Instant active_at_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::snapshots
