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
#include "zraft/host/links/served_link.h"

namespace zraft::host {

class MovedLink final : private ServedLink {
 public:
  // Hands the link to the shard, and replaces `link` by a proxy. Returns false if the link cannot move. Call move() and
  // at_shard() on the host's loop.
  [[nodiscard]] static bool move(Links& links, std::size_t shard, std::unique_ptr<node::Link>& link, Remote remote);
  // Runs the task on the loop of the shard, unless the link is gone.
  static void at_shard(Links& links, std::size_t shard, std::uint64_t id, MoveOnlyFunction<void(MovedLink&)> task);

  // Requires: `link` is suspended.
  MovedLink(Links& links, std::size_t shard, std::unique_ptr<node::Link> link, Remote remote);
  ~MovedLink() override;

  [[nodiscard]] LinkWatches& watches() { return watches_; }

 private:
  class StandIn;
  void at_inbound(MoveOnlyFunction<void(Inbound&)> task);

  void on_frame(node::FrameKind kind, const SharedBytes& body) override;
  void on_sent() override;
  void on_closed(const Error& why) override;

  // receive() and serve() return false if the frame must be passed on to the host's loop.
  [[nodiscard]] bool receive(Result<net::PeerFrame> frame);
  [[nodiscard]] bool serve(net::Request& request);  // may move from `request`, but only if it returns true
  [[nodiscard]] bool may_serve(const net::RequestBody& request);
  void pass_on(node::FrameKind kind, const SharedBytes& body);
  void refuse(const std::string& why) override;

  Shard& shard_;
};

}  // namespace zraft::host
