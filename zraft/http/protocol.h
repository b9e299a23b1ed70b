// SPDX-License-Identifier: Apache-2.0
//
// The interface between a socket and HTTP/2 or HTTP/1.1: a Protocol turns the bytes of one client into calls, and their
// answers into bytes. A Protocol has no socket, so tests and fuzzers can use it alone.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "zraft/base/bytes.h"
#include "zraft/base/time.h"
#include "zraft/node/network.h"

namespace zraft::http {

// True if a request is a health check. `path` may include the query.
[[nodiscard]] inline bool is_probe(std::string_view path) {
  return path.starts_with("/health") || path.starts_with("/livez") || path.starts_with("/readyz") ||
         path.starts_with("/grpc.health.v1.Health/");
}

// True if this path is served even on a spare connection, that is, a connection above the port's connection limit.
[[nodiscard]] inline bool is_for_spares(std::string_view path) { return is_probe(path) || path == "/metrics"; }

// The error text for a request on a spare connection, if is_for_spares() is false for its path.
constexpr const char* too_many_connections = "this node has too many connections: ask another node, or try again later";

// What a protocol needs of its connection.
class ConnectionControl {
 public:
  virtual ~ConnectionControl() = default;
  // Schedules Protocol::produce() in a task of its own. Several calls in one turn of the loop cause only one flush.
  virtual void want_flush() = 0;
  virtual void pause(bool /*is_paused*/) {}  // pauses or resumes reading; a little input may still arrive
  // Returns the client's identity, or null if it is unknown.
  [[nodiscard]] virtual const node::Principal* client() const = 0;
  [[nodiscard]] virtual std::string client_address() const = 0;
  // Returns the value for the header Date, or "" if the connection has no clock.
  [[nodiscard]] virtual std::string date() const { return {}; }
  // True if the connection is above the port's connection limit, so it answers only probes and metrics.
  [[nodiscard]] virtual bool is_spare() const { return false; }
  // Backpressure: false while the port's clients have too much unread data. Answers that can wait should then wait.
  [[nodiscard]] virtual bool has_room() const { return true; }
  // Returns false if memory is so short that an answer of this size must be dropped, even if the answer cannot wait.
  [[nodiscard]] virtual bool can_hold(std::size_t /*size*/) const { return true; }
};

class Protocol {
 public:
  virtual ~Protocol() = default;  // runs when the client has gone, and destroys the client's calls
  // Returns false if the connection must be closed at once, because no answer is possible.
  [[nodiscard]] virtual bool receive(BytesView input) = 0;
  // Appends output until `out` has about `size_max` bytes. If nothing is left, it appends nothing.
  virtual void produce(Bytes& out, std::size_t size_max) = 0;
  // Called when the client has closed its side. Returns true if a response will still be sent.
  [[nodiscard]] virtual bool end_input() { return false; }
  // True if the connection must end once the remaining output is sent.
  [[nodiscard]] virtual bool is_over() const = 0;
  // Returns the memory in use: unread_bytes(), plus the bytes of incomplete requests that no Admission::Ticket counts.
  [[nodiscard]] virtual std::size_t memory() const = 0;
  // Returns the bytes of answers that produce() has not output yet. Buffers that several answers share do not count.
  [[nodiscard]] virtual std::size_t unread_bytes() const = 0;
  // Returns how long the connection has been idle; nullopt if it is busy, or if the protocol allows idle connections.
  [[nodiscard]] virtual std::optional<Duration> silence() const { return std::nullopt; }
  // Called once in each check interval to end calls that time out. Returns false if the whole connection must close.
  [[nodiscard]] virtual bool check(Instant now) = 0;
  // Called when the server will stop soon. Asks the client to use another connection for its next requests.
  virtual void drain_clients() = 0;
  // Called when the server stops. Ends all calls, and tells the client.
  virtual void stop() = 0;
};

}  // namespace zraft::http
