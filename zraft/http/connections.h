// SPDX-License-Identifier: Apache-2.0
//
// All connections of a port, on one event loop. One timer checks their timeouts, and runs only while connections exist.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/http/application.h"
#include "zraft/http/connection.h"
#include "zraft/http/port.h"
#include "zraft/net/event_loop.h"

namespace zraft::http {

class Connections : public std::enable_shared_from_this<Connections> {
 public:
  Connections(net::EventLoop& loop, const PortOptions& options, std::unique_ptr<Application> application);
  ~Connections();
  Connections(const Connections&) = delete;
  Connections& operator=(const Connections&) = delete;

  void accept(int socket, std::string remote, Connection::Encryption encryption);
  void drain_clients(MoveOnlyFunction<void()> done);  // starts a graceful shutdown: see Port::drain_clients()
  void stop();                                        // closes all connections

  // The connections call the following functions.
  [[nodiscard]] Application& application() { return *application_; }
  [[nodiscard]] const node::Principal* stranger() const { return has_roles_ ? &nameless_ : nullptr; }
  void remove(const Connection& connection);
  [[nodiscard]] std::size_t write_size() const;  // bytes that a connection may put into its queue at once
  [[nodiscard]] std::size_t unread_bytes() const { return unread_bytes_; }
  void count_unread(std::size_t before, std::size_t now) {
    unread_charge_.set_roughly(unread_bytes_ += now - before);
    if (now < before) room_->notify();
  }
  void log(const std::string& text);  // logs at most once in each check interval

 private:
  [[nodiscard]] bool make_room();
  void check();
  void check_later();
  void wait_for_answers(Instant deadline, MoveOnlyFunction<void()> done);

  net::EventLoop& loop_;
  const std::string name_;
  const LogSink log_;
  const bool has_roles_;
  const node::Principal nameless_ = {.names = {}, .is_anonymous = true};
  const std::unique_ptr<Application> application_;
  const std::shared_ptr<net::TcpConnections> shared_;
  std::vector<std::shared_ptr<Connection>> connections_;
  std::vector<Connection*> spares_;  // the spare connections among `connections_`, oldest first
  std::size_t unread_bytes_ = 0;
  const std::shared_ptr<node::RoomSignal> room_ = application_->limits().room_for_answers();
  node::Allowance::Charge unread_charge_{application_->limits().unread_bytes.value_or(node::Allowance())};
  Instant quiet_until_;
  node::TimerId timer_;
};

}  // namespace zraft::http
