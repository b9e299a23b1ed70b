// SPDX-License-Identifier: Apache-2.0
//
// Starts the first peer of a group with a state: connects to its host, sends RestorePeer, and serves the chunks that
// the host fetches over the same connection, until the host answers (net/wire_bulk.h). There is one attempt. If it
// fails or is destroyed, the connection closes, and the host removes what it has received.
#pragma once

#include <memory>
#include <string>

#include "zraft/base/move_only_function.h"
#include "zraft/client/members.h"
#include "zraft/net/wire.h"
#include "zraft/snapshots/snapshot_sender.h"

namespace zraft::backup {

class SnapshotUpload final : private node::LinkHandler {
 public:
  struct Wanted {
    net::RestorePeer peer;
    std::shared_ptr<snapshots::SharedSnapshot> snapshot;  // with the group and the membership of the peer
    std::uint64_t bytes_per_second = 0;                   // 0: unlimited
    client::Progress progress = nullptr;                  // may be null
    Duration silence_max = Duration::seconds(60);         // without any sign of life
    Duration restore_timeout = Duration::seconds(3600);   // without progress, as while the host loads the state
    std::string address = {};                             // of the host; empty: that in `peer`
    net::Origin origin = net::Origin::outside;
  };

  // `done` is called once, never from within a call. Requires: peer.peer is a "name@host:port". Errors: corrupt,
  // timeout, all_failed (no connection, or it broke), and those of the host.
  SnapshotUpload(node::Loop& loop, node::Network& network, Wanted wanted, MoveOnlyFunction<void(Result<>)> done);
  ~SnapshotUpload() override { loop_.cancel(timer_); }
  SnapshotUpload(const SnapshotUpload&) = delete;
  SnapshotUpload& operator=(const SnapshotUpload&) = delete;

 private:
  void on_frame(node::FrameKind kind, const SharedBytes& body) override;
  void on_closed(const Error& why) override { end(fail(Code::all_failed, why.text)); }
  [[nodiscard]] Result<> take(node::FrameKind kind, BytesView body);
  [[nodiscard]] Result<> greet(BytesView body);
  void watch();
  void show(const snapshots::SnapshotSender::Progress& progress) const;
  void end(Result<> how);

  node::Loop& loop_;
  const Wanted wanted_;
  MoveOnlyFunction<void(Result<>)> done_;  // null: it has ended
  snapshots::RateLimiter rate_;
  std::unique_ptr<node::Link> link_;
  std::unique_ptr<snapshots::SnapshotSender> sender_;
  bool is_greeted_ = false;
  Instant heard_at_;
  Instant moved_at_;   // when the transfer made progress last
  Instant probed_at_;  // when the host was asked last whether it lives
  node::TimerId timer_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::backup
