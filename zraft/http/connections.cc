// SPDX-License-Identifier: Apache-2.0
//
// See connections.h.
#include "zraft/http/connections.h"

#include <algorithm>
#include <utility>

#include "zraft/net/connection_memory.h"
#include "zraft/net/tcp_socket.h"

namespace zraft::http {
namespace {

// A graceful shutdown first waits this long, so that requests that are already on their way can arrive.
constexpr Duration time_to_leave = Duration::milliseconds(50);
constexpr Duration look_pause = Duration::milliseconds(5);
// The limit on spare connections (accepted only for health checks and metrics) while file descriptors are scarce. It is
// low, to leave descriptors for the log and for the links to other nodes.
constexpr std::size_t last_spares_max = 4;
constexpr std::size_t large_write_bytes = std::size_t{256} << 10;
constexpr std::size_t small_write_bytes = std::size_t{4} << 10;

std::string advice_for(const std::string& port, const Limits& limits) {
  return "; a client of the " + port +
         (limits.stall_time ? " must send fewer large requests at once" : " must read its answers faster");
}

}  // namespace

Connections::Connections(net::EventLoop& loop, const PortOptions& options, std::unique_ptr<Application> application)
    : loop_(loop),
      name_(options.name),
      log_(options.log),
      has_roles_(options.has_roles),
      application_(std::move(application)),
      shared_(std::make_shared<net::TcpConnections>(
          loop, net::TcpConnections::Settings{.inbound_bytes_max = application_->limits().memory_bytes,
                                              .advice = advice_for(name_, application_->limits()),
                                              .tls = options.tls,
                                              .is_http = options.has_http2})) {}

Connections::~Connections() { stop(); }

void Connections::accept(int socket, std::string remote, Connection::Encryption encryption) {
  const std::size_t connections_max = application_->limits().connections;
  const std::size_t regular = connections_.size() - spares_.size();
  const bool lacks_descriptors = net::is_one_too_many(socket);
  const bool has_tls = shared_->settings.tls != nullptr && encryption != Connection::Encryption::never;
  const std::size_t own_bytes = net::connection_bytes + (has_tls ? net::tls_connection_bytes : 0);
  const bool lacks_memory = !application_->limits().connection_bytes.has_room(own_bytes + net::http2_connection_bytes);
  const bool is_spare = (regular >= connections_max || lacks_descriptors || lacks_memory) && !make_room();
  if (is_spare) {
    log("the " + name_ + " answers only health checks on the connection of " + remote + ": " + std::to_string(regular) +
        " connections are open" +
        (lacks_memory ? ", and the node has no memory for more"
                      : "; the limit is " + std::to_string(connections_max) + ", or that of open files"));
    while (spares_.size() >= (lacks_descriptors ? last_spares_max : application_->limits().spare_connections)) {
      const std::shared_ptr<Connection> oldest = connections_[spares_.front()->position];
      oldest->close({Code::timeout, "a newer spare connection needs the place"});
    }
  }
  const auto connection = std::make_shared<Connection>(*this, shared_, std::move(remote), is_spare, own_bytes);
  if (is_spare) spares_.push_back(connection.get());
  connection->position = connections_.size();
  connections_.push_back(connection);
  check_later();
  connection->open(socket, encryption);
}

// Closes the connection whose client has been silent for the longest time, so hostile clients cannot keep others out.
bool Connections::make_room() {
  const auto found = std::ranges::max_element(connections_, {}, [](const auto& one) { return one->silence(); });
  if (found == connections_.end() || !(*found)->silence()) return false;
  const std::shared_ptr<Connection> silent = connections_[(*found)->position];
  silent->close({Code::busy, "closed the silent connection of " + silent->remote() + " to the " + name_ +
                                 ", because others need its place"});
  return true;
}

void Connections::remove(const Connection& connection) {
  if (connection.is_spare()) std::erase(spares_, &connection);
  const std::size_t position = connection.position;
  std::swap(connections_[position], connections_.back());
  connections_[position]->position = position;
  connections_.pop_back();
}

// Returns how many bytes a connection may queue for its socket at once. The result is smaller when the port is short of
// memory, because queued bytes stay in memory while the socket is full.
std::size_t Connections::write_size() const {
  return shared_->inbound_bytes < shared_->bytes_max / 4 ? large_write_bytes : small_write_bytes;
}

void Connections::drain_clients(MoveOnlyFunction<void()> done) {
  for (const auto& connection : connections_) connection->drain_clients();
  const Instant now = loop_.now();
  loop_.wake_at(now + time_to_leave, [weak = weak_from_this(), deadline = now + application_->limits().farewell_time,
                                      done = std::move(done)]() mutable {
    if (const auto self = weak.lock()) self->wait_for_answers(deadline, std::move(done));
  });
}

void Connections::wait_for_answers(Instant deadline, MoveOnlyFunction<void()> done) {
  if (!application_->is_busy() || loop_.now() >= deadline) return done();
  loop_.wake_at(loop_.now() + look_pause, [weak = weak_from_this(), deadline, done = std::move(done)]() mutable {
    if (const auto self = weak.lock()) self->wait_for_answers(deadline, std::move(done));
  });
}

void Connections::stop() {
  loop_.cancel(timer_);
  while (!connections_.empty()) {
    const std::shared_ptr<Connection> last = connections_.back();
    last->stop();
    last->close({Code::stopped, "the server stops"});
  }
  application_->on_stopped();
}

// Starts the timer for check(), unless it is running. Connections measure time by counting checks, so a second timer
// would shorten their timeouts.
void Connections::check_later() {
  if (timer_ != node::TimerId{}) return;
  timer_ = loop_.wake_at(loop_.now() + application_->limits().check_interval, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->check();
  });
}

void Connections::check() {
  timer_ = {};
  const Instant now = loop_.now();
  // Iterate backwards, because closing a connection moves the list's last element into its slot.
  for (std::size_t at = connections_.size(); at-- > 0;) {
    const std::shared_ptr<Connection> connection = connections_[at];
    connection->check(now);
  }
  while (!connections_.empty() && application_->limits().connection_bytes.surplus() > 0) {
    const std::shared_ptr<Connection> last = connections_.back();
    last->close({Code::busy,
                 "closed the connection of " + last->remote() + " to the " + name_ + ": " + net::stores_need_memory});
  }
  if (!connections_.empty()) check_later();
}

void Connections::log(const std::string& text) {
  if (!log_ || loop_.now() < quiet_until_) return;
  quiet_until_ = loop_.now() + application_->limits().check_interval;
  log_(LogLevel::warning, text);
}

}  // namespace zraft::http
