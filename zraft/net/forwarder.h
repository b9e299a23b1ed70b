// SPDX-License-Identifier: Apache-2.0
//
// The requests that members of this host have sent to their leaders at one other host, and that wait for their replies.
// They need no timer: the other host answers by the deadline of the request, or the link breaks, or the member learns
// of another leader. In the last two cases the owner calls give_up().
//
// What a link has taken cannot be withdrawn, and delays the entries of other groups. So while the link is behind,
// requests are *held* here. Their groups and callers take turns, and a request whose deadline passes is never sent.
//
// Since version 12, they travel on the lanes of the link between the hosts. An older host takes requests only from a
// client, so it gets a further link for each kind of client, when the first request needs it.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "zraft/base/fair_queue.h"
#include "zraft/base/move_only_function.h"
#include "zraft/net/wire.h"
#include "zraft/node/loop.h"
#include "zraft/node/network.h"

namespace zraft::net {

class Forwarder {
 public:
  using Answer = MoveOnlyFunction<void(Reply)>;         // also gets early replies
  using Confirm = MoveOnlyFunction<Result<>()>;         // whether a held request may still be sent; null: it may
  using Sender = std::uint32_t;                         // a number for each member
  enum class Lane : std::uint8_t { entries, control };  // control: only for small requests that must not wait

  static constexpr std::size_t backlog_max = std::size_t{512} << 10;  // a link with a longer queue is behind

  // Requires: the loop and the network outlive this object.
  Forwarder(node::Loop& loop, node::Network& network, std::string address, std::size_t queue_bytes_max)
      : loop_(loop), network_(network), address_(std::move(address)), queue_bytes_max_(queue_bytes_max) {}
  ~Forwarder() { close("the connection to " + address_ + " is no longer needed"); }
  Forwarder(const Forwarder&) = delete;
  Forwarder& operator=(const Forwarder&) = delete;

  // The links reach the other host, and last until close(). Both sides use `version`.
  void open(node::Link& entries, node::Link& control, std::uint16_t version);
  void close(const std::string& why);  // ends all requests

  // Errors, besides those of the other host: busy, too_large, timeout, timeout_unknown_outcome. Requires: open().
  void send(Sender sender, Lane lane, Request&& request, Answer answer, Confirm confirm = nullptr);
  // Call with the replies that arrive on the link. Errors: corrupt.
  [[nodiscard]] Result<> take(const SharedBytes& body);
  void release();  // call it when a link has sent something
  // Ends the requests of this member with timeout_unknown_outcome, in a later task.
  void give_up(Sender sender, const std::string& why);

 private:
  struct Sent {
    Answer answer;
    std::size_t bytes = 0;
  };
  struct Held {
    std::uint64_t id = 0;
    Answer answer;
    Bytes body;
    node::Link* link = nullptr;
    Instant deadline;
    Confirm confirm;
  };

  // A link to an older host.
  struct AsClient final : node::LinkHandler {
    explicit AsClient(Forwarder& its_owner) : owner(its_owner) {}
    void on_frame(node::FrameKind kind, const SharedBytes& body) override;
    void on_sent() override { owner.release(); }
    void on_closed(const Error& why) override;

    Forwarder& owner;
    std::unique_ptr<node::Link> link;
  };

  [[nodiscard]] node::Link& link_for(const Request& request, Lane lane);
  [[nodiscard]] bool is_behind(const node::Link& link) const;
  void pass_on(Held request);
  void end(std::uint64_t first, std::uint64_t last, const std::string& why);
  void refuse(Answer answer, Error why);

  node::Loop& loop_;
  node::Network& network_;
  const std::string address_;
  const std::size_t queue_bytes_max_;
  node::Link* entries_ = nullptr;
  node::Link* control_ = nullptr;
  AsClient as_node_{*this};
  AsClient as_front_end_{*this};
  std::uint16_t version_ = 0;
  std::map<std::uint64_t, Sent> sent_;  // by id, which begins with the sender
  FairQueue<Held> held_;
  std::size_t sent_bytes_ = 0;
  node::TimerId timer_;  // for the deadline of the request whose turn it is
  std::uint32_t last_number_ = 0;
};

}  // namespace zraft::net
