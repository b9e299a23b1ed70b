// SPDX-License-Identifier: Apache-2.0
//
// An incoming connection that has moved to the shard of its groups, so their messages, reads, writes and events need no
// other thread. All other frames go to the connection's Inbound at the host, which sends through a proxy link.
//
//   socket <--> MovedLink <--> Shard n     messages and requests for the members there, and their events
//                   '--------> Inbound     new watches, snapshots, status, administration, other shards, refusals
//
// Only the host refuses requests. In any doubtful case, the MovedLink passes the frame to the host.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "zraft/base/move_only_function.h"
#include "zraft/host/host.h"
#include "zraft/host/large_answers.h"
#include "zraft/host/link_rules.h"
#include "zraft/host/link_watches.h"

namespace zraft::host {

class Host::MovedLink final : private node::LinkHandler, private LinkWatches::Connection {
 public:
  // What the Inbound knows about the other side.
  struct Known {
    std::uint64_t id = 0;
    std::string remote;
    bool is_host = false;
    bool is_front_end = false;
    bool is_in_budget = false;
    std::uint16_t version = 0;
    roles::Rights rights;
    std::shared_ptr<const node::Principal> outsider;  // see net::Request
    Shard::Sender sender;
    std::shared_ptr<LinkLoad> load;
  };

  // These three run on the host's loop. move() replaces `link` by a proxy, or returns false if the link cannot move.
  [[nodiscard]] static bool move(Host& host, std::size_t shard, std::unique_ptr<node::Link>& link, Known known);
  static void set_rights(Host& host, std::size_t shard, std::uint64_t id, roles::Rights rights);
  static void with_watches(Host& host, std::size_t shard, std::uint64_t id, LinkWatches::Task task);

  // Requires: `link` is suspended.
  MovedLink(Host& host, std::size_t shard, std::unique_ptr<node::Link> link, Known known);
  ~MovedLink() override;
  MovedLink(const MovedLink&) = delete;
  MovedLink& operator=(const MovedLink&) = delete;

  [[nodiscard]] LinkWatches& watches() { return watches_; }

 private:
  class StandIn;
  static void at_shard(Host& host, std::size_t shard, std::uint64_t id, MoveOnlyFunction<void(MovedLink&)> task);
  void at_inbound(MoveOnlyFunction<void(Inbound&)> task);

  void on_frame(node::FrameKind kind, const SharedBytes& body) override;
  void on_object(std::any& object) override;
  void on_closed(const Error& why) override;

  // receive() and serve() return false if the frame is for the host.
  [[nodiscard]] bool receive(Result<net::PeerFrame> frame);
  [[nodiscard]] bool serve(net::Request& request);  // takes the request only if it returns true
  [[nodiscard]] bool may_serve(const net::RequestBody& request);
  void pass_on(node::FrameKind kind, const SharedBytes& body);
  [[nodiscard]] std::size_t queued_bytes() const override { return link_ == nullptr ? 0 : link_->queued_bytes(); }
  void send(node::FrameKind kind, Pieces body) override;
  void end_request(net::Reply&& reply) override;
  void publish_queue();
  void refuse(const std::string& why) override;

  Host& host_;
  const std::size_t number_;  // the number of the shard
  Shard& shard_;
  std::unique_ptr<node::Link> link_;  // null: closed. The Inbound then removes this object
  Known known_;
  bool takes_objects_ = false;  // the client has sent an object instead of a frame
  LinkWatches watches_{host_, number_, known_.id, known_.remote, *this};
  LargeAnswers answers_{shard_.loop(),
                        host_.options_,
                        {.queued_bytes = [this] { return queued_bytes(); },
                         .end_request = [this](net::Reply&& reply) { end_request(std::move(reply)); }}};
  node::TimerId queue_timer_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::host
