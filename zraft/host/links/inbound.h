// SPDX-License-Identifier: Apache-2.0
//
// An incoming connection. Both sides first send a hello. After that, a client sends requests, and another host sends
// Raft messages and forwarded requests. The connection is closed if the other side sends no hello in time, violates the
// format, or does not read its answers. A client with too many requests in progress gets the answer `busy`. Answers for
// a closed connection are dropped. If the first message or request for a member is for another shard, the connection
// moves to that shard (moved_link.h).
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "zraft/host/links/served_link.h"
#include "zraft/snapshots/inbound_fetch.h"

namespace zraft::host {

class Inbound final : public ServedLink {
 public:
  Inbound(Links& links, std::uint64_t id, std::unique_ptr<node::Link> link);
  ~Inbound() override { host_.loop().cancel(hello_timer_); }

  void on_frame(node::FrameKind kind, const SharedBytes& body) override;
  void on_closed(const Error& why) override;
  [[nodiscard]] bool is_open() const { return link_ != nullptr; }
  void refuse(const std::string& why) override;
  void turn_away(const net::TurnedAway& told);
  // Runs the task on the loop that holds the watches of this connection.
  void with_watches(LinkWatches::Task task);
  // Returns the watches if they are on the host's loop. Null if the connection is closed, or if it has moved or is
  // about to move to the loop of another shard.
  [[nodiscard]] LinkWatches* watches_here() { return is_open() && shard_ == 0 && !after_move_ ? &watches_ : nullptr; }
  // Called when the access roles have changed. Closes the connection if the client's rights have changed while it has
  // watches or is receiving a snapshot. The client then repeats these requests under its new rights. Also undoes a
  // restore in progress if the client no longer has the right to restore.
  void update_rights();
  // The progress of the snapshot that is being sent over this connection.
  [[nodiscard]] std::optional<snapshots::SnapshotSender::Progress> sending() const;

 private:
  [[nodiscard]] Result<> take(node::FrameKind kind, const SharedBytes& body);
  [[nodiscard]] Result<> route(Result<net::PeerFrame> frame);
  [[nodiscard]] Result<> greet(const SharedBytes& body);
  void serve(net::Request&& request);
  [[nodiscard]] Result<> serve_bulk(const SharedBytes& body);
  [[nodiscard]] roles::Caller caller_of(const net::Hello& theirs) const;
  [[nodiscard]] roles::Rights present_rights() const;
  void place(std::size_t shard);
  // Restores a member from the client's snapshot. Requires: the client's right to do so has been checked.
  void restore(const net::RestorePeer& body, Answer answer);
  // Receives a snapshot over this connection, for a member that is being restored.
  void fetch(snapshots::SnapshotFetcher::Wanted wanted, snapshots::SnapshotFetcher::Done done);
  void watch(net::Request request, std::shared_ptr<const void> memory);
  void cancel_watch(std::uint64_t watch, std::uint64_t request);
  void close();

  Access& access_ = links_.access();
  HostServices& services_ = links_.parts().services;
  node::TimerId hello_timer_;  // running until the hello arrives
  bool has_greeted_ = false;
  // The client's rights at the time when its watches and snapshot transfers were allowed.
  roles::Rights rights_;
  std::unique_ptr<snapshots::SnapshotSender> snapshots_;  // null until a snapshot is requested
  std::optional<net::UndoPeer> restoring_;  // how to undo the restore if the connection closes before the answer
  std::unique_ptr<snapshots::InboundFetch> fetch_;  // null until a restore fetches its snapshot
  bool is_placed_ = false;                          // whether the connection's shard has been chosen
  std::size_t shard_ = 0;                           // the shard whose loop has the socket
  // Tasks that wait until the connection has moved to its shard. nullopt if no move is pending.
  std::optional<std::vector<LinkWatches::Task>> after_move_;
};

}  // namespace zraft::host
