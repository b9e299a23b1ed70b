// SPDX-License-Identifier: Apache-2.0
//
// The connection of an AsyncClient to one host. It is opened when a request needs it, and carries requests when both
// sides have agreed on a version. After a failure it is opened again only after a pause, which grows with each failure
// up to a limit, with jitter.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "zraft/client/async_client.h"

namespace zraft::client {

class AsyncClient::Connection final : private node::LinkHandler {
 public:
  Connection(AsyncClient& session, std::string host) : session_(session), host_(std::move(host)) {}

  [[nodiscard]] const std::string& host() const { return host_; }
  [[nodiscard]] bool is_up() const { return is_up_; }
  [[nodiscard]] const std::string& cluster() const { return cluster_; }  // see AsyncClient::cluster_of()
  [[nodiscard]] bool is_usable(Instant now) const { return usable_from_ <= now && !is_silent(now) && !suspected_at_; }
  [[nodiscard]] const std::string& node() const { return node_; }         // its name, from the newest hello
  [[nodiscard]] std::uint16_t newest() const { return newest_; }
  [[nodiscard]] std::uint64_t run() const { return run_; }
  [[nodiscard]] std::size_t queued_bytes() const { return link_ == nullptr ? 0 : link_->queued_bytes(); }

  // Connects, unless connected or connecting.
  void open();
  enum class Expects : std::uint8_t {
    nothing,  // the answer may take any time
    a_sign,   // any frame within the attempt timeout; otherwise the host counts as silent
    service,  // in addition, an answer that only a leader can give; if it is late, the client looks for another leader
  };
  [[nodiscard]] static Expects expects_of(const Request& request);
  // Requires: is_up().
  void send(const net::Request& request, Expects expects);
  // The host has not answered the hello in time: it hangs, or the connection is dead. The time is the attempt timeout,
  // and grows while this is repeated, because a handshake with a distant host may need more.
  [[nodiscard]] bool is_ignored(Instant now) const;
  // The host is connected, but has sent nothing since a request an attempt timeout ago. Requests that have ended
  // meanwhile count too, so that many short requests detect a silent host as well as a long one.
  [[nodiscard]] bool is_silent(Instant now) const;
  // Call often while requests wait. See node::Link::progress().
  void note_progress(Instant now);
  [[nodiscard]] Instant moved() const { return moved_; }  // when something large was last seen on its way
  // Returns since when the host owes a hello to waiting requests, or the answer of a leader.
  [[nodiscard]] std::optional<Instant> owes_since() const;
  void give_up() { give_up({Code::timeout, host_ + " does not answer"}); }
  void give_up(const Error& why) { close(why); }
  // Avoids a host that does not answer for a while. The connection stays open, because answers may still arrive.
  void avoid();
  void note_answer();  // the host answers requests, and not only accepts connections
  // Call if the address may have led to the wrong node. The connection is not chosen any more, until leave_if_suspect()
  // has closed it. One that is younger than the attempt timeout stays, because the next one would hardly be better.
  void suspect();
  // `is_awaited`: requests wait for answers, which get some time to arrive.
  void leave_if_suspect(bool is_awaited);
  [[nodiscard]] bool is_suspect() const { return suspected_at_.has_value(); }
  void set_waiting(std::uint64_t id) { waiting_.insert(id); }
  [[nodiscard]] std::set<std::uint64_t> take_waiting() { return std::exchange(waiting_, {}); }

 private:
  void on_frame(node::FrameKind kind, const SharedBytes& body) override;
  void on_reply(net::Reply&& reply);
  void on_closed(const Error& why) override { close(why); }

  [[nodiscard]] Result<> greet(node::FrameKind kind, const SharedBytes& body);
  [[nodiscard]] net::Hello hello() const;
  [[nodiscard]] static std::uint16_t version_for(const net::RequestBody& body);
  void refuse(std::uint64_t id, Error why);
  void close(const Error& why);

  AsyncClient& session_;
  const std::string host_;
  std::unique_ptr<node::Link> link_;
  bool is_up_ = false;
  std::uint16_t version_ = net::wire_version;  // the version that both sides use
  std::uint16_t newest_ = 0;                   // the newest version that the host supports
  std::string cluster_;
  std::string node_;
  std::uint64_t run_ = 0;
  bool may_be_wrong_ = false;  // the node listens on another address than `host_`
  std::optional<Instant> suspected_at_;
  Duration pause_{};
  Instant usable_from_;
  Instant opened_;
  std::int64_t ignored_ = 0;  // hellos in a row
  std::uint64_t progress_ = 0;
  Instant moved_;
  std::optional<Instant> asked_at_;  // first request since the last received frame
  std::set<std::uint64_t> owed_;     // requests that wait for `service`
  Instant owes_since_;               // when the oldest of them was sent, or the last one was answered
  std::set<std::uint64_t> waiting_;  // requests to send when it is connected
};

}  // namespace zraft::client
