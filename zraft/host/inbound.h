// SPDX-License-Identifier: Apache-2.0
//
// An incoming connection. Both sides first send a hello. Then a client sends requests, and another host Raft
// messages and the requests that it forwards. The connection is closed if the other side sends no hello in time, breaks
// the format, or does not read its answers. A client with too many requests in progress gets the answer `busy`. Answers
// for a closed connection are dropped. The first message or request for a member of another shard moves the connection
// there (moved_link.h).
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "zraft/host/host.h"
#include "zraft/host/large_answers.h"
#include "zraft/host/link_rules.h"
#include "zraft/host/link_watches.h"
#include "zraft/snapshots/inbound_fetch.h"

namespace zraft::host {

class Host::Inbound final : private node::LinkHandler, private LinkWatches::Connection {
 public:
  Inbound(Host& host, std::uint64_t id, std::unique_ptr<node::Link> link);
  ~Inbound() override { host_.seams_.front().loop.cancel(hello_timer_); }

  void on_frame(node::FrameKind kind, const SharedBytes& body) override;
  void on_object(std::any& object) override;
  void on_closed(const Error& why) override;
  [[nodiscard]] bool is_open() const { return link_ != nullptr; }
  // Closes the connection and logs the reason.
  void refuse(const std::string& why) override;
  void turn_away(const net::TurnedAway& told);
  // Runs the task where the watches of this connection are.
  void with_watches(LinkWatches::Task task);
  // Null: the connection is closed, has moved, or is about to.
  [[nodiscard]] LinkWatches* watches_here() { return is_open() && shard_ == 0 && !after_move_ ? &watches_ : nullptr; }
  // The roles have changed. Closes the connection of a client that lost or gained rights if it has watches or is
  // receiving a snapshot, because these were allowed by its previous roles. The client requests them again.
  void update_rights();
  // Receives a snapshot over this connection, for a member that is being restored.
  void fetch(snapshots::SnapshotFetcher::Wanted wanted, snapshots::SnapshotFetcher::Done done);
  // The progress of the snapshot that is being sent over this connection.
  [[nodiscard]] std::optional<snapshots::SnapshotSender::Progress> sending() const;
  [[nodiscard]] const Shard::Sender& sender() const { return sender_; }
  [[nodiscard]] std::size_t requests() const { return load_->requests; }
  [[nodiscard]] std::size_t queued_bytes() const override { return link_ == nullptr ? 0 : link_->queued_bytes(); }

 private:
  [[nodiscard]] Result<> take(node::FrameKind kind, const SharedBytes& body);
  [[nodiscard]] Result<> route(Result<net::PeerFrame> frame);
  [[nodiscard]] Result<> greet(const SharedBytes& body);
  void serve(net::Request&& request, bool may_wait = true);
  [[nodiscard]] bool needs_look(const net::RequestBody& request) const;
  void serve_after_look(net::Request request);
  [[nodiscard]] Result<> serve_bulk(const SharedBytes& body);
  // Whether the other side runs in a node, and logs the requests of its clients itself.
  [[nodiscard]] bool is_front_end() const;
  [[nodiscard]] bool is_in_budget() const;  // its requests take Options::request_memory
  [[nodiscard]] std::shared_ptr<const node::Principal> as_outsider() const;
  [[nodiscard]] Result<> check_peers_only() const;
  [[nodiscard]] roles::Rights present_rights() const;
  void place(std::size_t shard);
  void move_to(std::size_t shard);
  void restore(net::RestorePeer body, Answer answer);
  void watch(net::Request request, std::shared_ptr<const void> memory);
  void cancel_watch(std::uint64_t watch, std::uint64_t request);
  void send(node::FrameKind kind, Pieces body) override;
  void end_request(net::Reply&& reply) override;
  void answer(net::Reply&& reply);
  void close();

  Host& host_;
  const std::uint64_t id_;
  std::unique_ptr<node::Link> link_;  // null: closed, and about to be deleted
  const std::string remote_ = link_->remote();
  node::TimerId hello_timer_;  // running until the hello arrives
  std::optional<net::Hello> theirs_;
  std::uint16_t version_ = net::wire_version;  // the version that both sides use
  roles::Rights rights_;                       // of a client
  std::shared_ptr<const node::Principal> outsider_;  // see net::Request
  Shard::Sender sender_;  // the addresses of the other side, if it is a host
  std::unique_ptr<snapshots::SnapshotSender> snapshots_;  // null: no snapshot was requested
  std::optional<net::UndoPeer> restoring_;  // how to undo the restore if the connection closes before the answer
  std::unique_ptr<snapshots::InboundFetch> fetch_;  // null: not started
  const std::shared_ptr<LinkLoad> load_ = std::make_shared<LinkLoad>();
  bool takes_objects_ = false;  // the client has sent one
  bool is_placed_ = false;  // the shard for this connection is chosen
  std::size_t shard_ = 0;   // where its socket is
  std::optional<std::vector<LinkWatches::Task>> after_move_;  // empty: no move is pending
  LinkWatches watches_{host_, 0, id_, remote_, *this};        // unless it has moved
  LargeAnswers answers_{host_.seams_.front().loop,
                        host_.options_,
                        {.queued_bytes = [this] { return queued_bytes(); },
                         .end_request = [this](net::Reply&& reply) { end_request(std::move(reply)); }}};
  node::Lifetime lifetime_;
};

}  // namespace zraft::host
