// SPDX-License-Identifier: Apache-2.0
//
// The requests that members of this host have sent to their leaders at one other host, and that wait for their replies.
// They need no timer: the other host answers by the deadline of the request, or the link breaks, or the member learns
// of another leader. In the last two cases the owner calls give_up().
//
// Since version 12, they travel on a link that also carries entries. An older host takes requests only from a client,
// so it gets a further link, when the first request needs it.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "zraft/base/move_only_function.h"
#include "zraft/net/wire.h"
#include "zraft/node/loop.h"
#include "zraft/node/network.h"

namespace zraft::net {

class Forwarder final : private node::LinkHandler {
 public:
  using Answer = MoveOnlyFunction<void(Reply)>;  // also gets early replies
  using Sender = std::uint32_t;                  // a number for each member

  // Requires: the loop and the network outlive this object.
  Forwarder(node::Loop& loop, node::Network& network, std::string address, std::size_t queue_bytes_max)
      : loop_(loop), network_(network), address_(std::move(address)), queue_bytes_max_(queue_bytes_max) {}
  ~Forwarder() override { close("the connection to " + address_ + " is no longer needed"); }
  Forwarder(const Forwarder&) = delete;
  Forwarder& operator=(const Forwarder&) = delete;

  // `link` reaches the other host, and is valid until close(). Both sides use `version`.
  void open(node::Link& link, std::uint16_t version);
  void close(const std::string& why);

  // Errors, besides those of the other host: busy, too_large, timeout_unknown_outcome. Requires: open().
  void send(Sender sender, Request&& request, Answer answer);
  // Call with the replies that arrive on the link. Errors: corrupt.
  [[nodiscard]] Result<> take(const SharedBytes& body);
  // Ends the requests of this member with timeout_unknown_outcome, in a later task.
  void give_up(Sender sender, const std::string& why);

 private:
  using Waiting = std::map<std::uint64_t, Answer>;  // by id, which begins with the sender

  void on_frame(node::FrameKind kind, const SharedBytes& body) override;
  void on_closed(const Error& why) override;
  [[nodiscard]] node::Link& link();
  void end(Waiting::iterator first, Waiting::iterator last, const std::string& why);
  void refuse(Answer answer, Error why);

  node::Loop& loop_;
  node::Network& network_;
  const std::string address_;
  const std::size_t queue_bytes_max_;
  node::Link* link_ = nullptr;
  std::unique_ptr<node::Link> as_client_;  // to an older host
  std::uint16_t version_ = 0;
  Waiting waiting_;
  std::uint32_t last_number_ = 0;
};

}  // namespace zraft::net
