// SPDX-License-Identifier: Apache-2.0
//
// A link between two loops of one process, without a socket. Frames get no header or checksum, and objects are not
// encoded at all. All that is sent in one turn of a loop arrives together.
//
//   auto [near, far] = InnerLink::pair();
//   near->set_handler(this);
//   near->read_on(loop);   // the other side does the same on its own loop
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "zraft/node/loop.h"
#include "zraft/node/network.h"

namespace zraft::net {

class InnerLink final : public node::Link {
 public:
  using Pair = std::pair<std::unique_ptr<InnerLink>, std::unique_ptr<InnerLink>>;
  static Pair pair();
  ~InnerLink() override;
  InnerLink(const InnerLink&) = delete;
  InnerLink& operator=(const InnerLink&) = delete;

  // Binds this end to `loop`, where it receives from now on. Frames that were sent earlier arrive too. The loop must
  // outlive this end. Requires: a handler is set before the current task ends.
  void read_on(node::Loop& loop);
  // Sets the authenticated identity of the other side, which principal() returns.
  void set_principal(node::Principal principal) { principal_ = std::move(principal); }

  void set_handler(node::LinkHandler* handler) override { handler_ = handler; }
  void send(node::FrameKind kind, Pieces body) override;
  [[nodiscard]] bool carries_objects() const override { return true; }
  void send_object(std::any&& object, std::size_t size) override;
  [[nodiscard]] std::size_t queued_bytes() const override;
  [[nodiscard]] std::string remote() const override { return "this process"; }
  [[nodiscard]] const node::Principal* principal() const override { return principal_ ? &*principal_ : nullptr; }
  [[nodiscard]] bool suspend() override;
  void resume(node::Loop& loop, node::Network& network, node::LinkHandler* handler) override;

 private:
  struct Channel;
  struct Frame;
  InnerLink(std::shared_ptr<Channel> in, std::shared_ptr<Channel> out);
  void push(Frame&& frame, std::size_t size);
  void set_loop(node::Loop* loop);
  static void wake(const std::shared_ptr<Channel>& channel);
  static void deliver(Channel& channel, const node::Loop* loop);

  const std::shared_ptr<Channel> in_;
  const std::shared_ptr<Channel> out_;
  node::LinkHandler* handler_ = nullptr;
  std::optional<node::Principal> principal_;
};

}  // namespace zraft::net
