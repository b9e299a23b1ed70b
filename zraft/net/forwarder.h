// SPDX-License-Identifier: Apache-2.0
//
// Forwards requests from the members of this host to their leaders at one other host, and waits for the replies. A
// request that was sent needs no timer: the other host answers by its deadline, or the link breaks, or the member
// learns of another leader. In the last two cases the owner calls give_up().
//
// A request in the queue of a link cannot be withdrawn, and delays the entries of other groups. So while the link has a
// backlog, requests are *held* here, in a FairQueue of groups and callers. A held request whose deadline passes is
// never sent.
//
// Since version 12, requests use the two connections (lanes) between the hosts. An older host accepts requests only
// from clients, so the Forwarder connects to it once for each kind of client, when a request first needs that link.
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
  // Gets the final reply, and before it any partial results of a batch (Reply::is_early()).
  using Answer = MoveOnlyFunction<void(Reply)>;
  // Called just before a request that has waited for a congested link is sent. An error cancels the request. If the
  // function is null, the request is sent without a check.
  using Confirm = MoveOnlyFunction<Result<>()>;
  using Sender = std::uint32_t;  // identifies the local member that forwards a request
  // Selects one of the two links to the other host. Use `control` only for small requests that must not wait.
  enum class Lane : std::uint8_t { entries, control };

  // A link counts as congested if more than this many bytes wait in its send queue.
  static constexpr std::size_t backlog_max = std::size_t{512} << 10;

  // Requires: the loop and the network outlive this object.
  Forwarder(node::Loop& loop, node::Network& network, std::string address, std::size_t queue_bytes_max)
      : loop_(loop), network_(network), address_(std::move(address)), queue_bytes_max_(queue_bytes_max) {}
  ~Forwarder() { close("the connection to " + address_ + " is no longer needed"); }
  Forwarder(const Forwarder&) = delete;
  Forwarder& operator=(const Forwarder&) = delete;

  // Sets the two links to the other host, which must stay valid until close(). `version` is the protocol version that
  // both hosts use.
  void open(node::Link& entries, node::Link& control, std::uint16_t version);
  void close(const std::string& why);  // ends all requests

  // Forwards the request, and passes the reply to `answer`. Errors, besides those of the other host: busy, too_large,
  // timeout, timeout_unknown_outcome. Requires: open() was called.
  void send(Sender sender, Lane lane, Request&& request, Answer answer, Confirm confirm = nullptr);
  // Call with the replies that arrive on the link. Errors: corrupt.
  [[nodiscard]] Result<> take(const SharedBytes& body);
  // Sends the requests that were waiting for a congested link. Call it whenever a link has sent some bytes.
  void release();
  // Ends all requests of `sender`. Their callbacks get timeout_unknown_outcome, in a later task of the event loop.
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

  // A link on which this host acts as a client, because a host before version 12 accepts requests only from clients.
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
  std::map<std::uint64_t, Sent> sent_;  // by request id, whose upper 32 bits are the Sender
  FairQueue<Held> held_;
  std::size_t sent_bytes_ = 0;
  node::TimerId timer_;  // fires at the deadline of the first request in `held_`
  std::uint32_t last_number_ = 0;
};

}  // namespace zraft::net
