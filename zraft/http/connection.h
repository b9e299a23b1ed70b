// SPDX-License-Identifier: Apache-2.0
//
// One connection of a client. Its first bytes choose the protocol. See connections.h.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>

#include "zraft/base/bytes.h"
#include "zraft/http/protocol.h"
#include "zraft/net/tcp_connection.h"

namespace zraft::http {

class Connections;

class Connection final : public net::TcpConnection, public ConnectionControl {
 public:
  Connection(Connections& all, std::shared_ptr<net::TcpConnections> shared, std::string remote, bool is_spare,
             std::size_t own_bytes);

  void check(Instant now);
  void drain_clients();  // asks the client to use another connection, because the server will stop soon
  void stop();           // tells the client that the server stops, if that is possible without waiting

  void want_flush() override;
  void pause(bool is_paused) override;
  [[nodiscard]] const node::Principal* client() const override;
  [[nodiscard]] std::string client_address() const override { return remote(); }
  [[nodiscard]] std::string date() const override;
  [[nodiscard]] bool is_spare() const override { return is_spare_; }
  [[nodiscard]] bool has_room() const override;
  [[nodiscard]] bool can_hold(std::size_t size) const override;
  // Returns how long the connection has been idle, or nullopt if it must not be closed to make room for another.
  [[nodiscard]] std::optional<Duration> silence() const;

  std::size_t position = 0;  // index in the port's list of connections

 private:
  [[nodiscard]] Result<> take(BytesView input) override;
  [[nodiscard]] bool fill() override;
  void on_all_sent() override;
  [[nodiscard]] bool end_input() override;
  [[nodiscard]] std::size_t memory() const override;
  // Also destroys the connection's requests, so it must not be called from a request's handler.
  void on_closed(const Error& why) override;
  [[nodiscard]] bool choose_protocol(BytesView& input);
  void count_unread();
  [[nodiscard]] bool is_stalled();

  Connections& all_;
  const bool is_spare_;
  node::Allowance::Charge own_bytes_;
  // The time since the connection was accepted. Counted only for a connection above the port's limit.
  Duration age_;
  std::unique_ptr<Protocol> protocol_;  // null until the first bytes have arrived
  Bytes first_bytes_;                   // buffered until they suffice to choose the protocol
  bool is_finished_ = false;            // all output is sent; waiting for the client to close
  Duration waited_;                     // time spent waiting for the first bytes, or for the client to close
  // The bytes of answers that this client has not read, as counted in the port's total. 0 without Limits::stall_time.
  std::size_t unread_bytes_ = 0;
  std::uint64_t written_bytes_ = 0;
  Duration stalled_;  // time since the client last read any of the unread bytes
};

}  // namespace zraft::http
