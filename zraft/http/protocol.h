// SPDX-License-Identifier: Apache-2.0
//
// HTTP/2 and HTTP/1.1 below their sockets: a Protocol turns the bytes of one client into calls, and their answers into
// bytes. It has no socket, so tests and fuzzers can use it alone.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "zraft/base/bytes.h"
#include "zraft/base/time.h"
#include "zraft/node/network.h"

namespace zraft::http {

// Whether a request is a health check. `path`: with its query.
[[nodiscard]] inline bool is_probe(std::string_view path) {
  return path.starts_with("/health") || path.starts_with("/livez") || path.starts_with("/readyz") ||
         path.starts_with("/grpc.health.v1.Health/");
}

// Why a spare connection refuses a request.
constexpr const char* too_many_connections = "this node has too many connections: ask another node, or try again later";

// What a protocol needs of its connection.
class Outlet {
 public:
  virtual ~Outlet() = default;
  // Calls Protocol::produce() soon, in a task of its own. Many calls in one turn of the loop cause one.
  virtual void want_flush() = 0;
  [[nodiscard]] virtual const node::Principal* client() const = 0;  // null: unknown
  [[nodiscard]] virtual std::string client_address() const = 0;
  // The value of the header Date. Empty: there is no clock.
  [[nodiscard]] virtual std::string date() const { return {}; }
  // The connection is above the limit of the port, so only probes are answered on it.
  [[nodiscard]] virtual bool is_spare() const { return false; }
  // Backpressure: false while the clients of the port have left so much unread that answers which can wait should.
  [[nodiscard]] virtual bool has_room() const { return true; }
  // False if even an answer of this size that cannot wait must be dropped.
  [[nodiscard]] virtual bool can_hold(std::size_t /*size*/) const { return true; }
};

class Protocol {
 public:
  virtual ~Protocol() = default;  // the client has gone: destroys its calls
  // Returns false if the connection must be closed at once, because no answer is possible.
  [[nodiscard]] virtual bool receive(BytesView input) = 0;
  // Appends output until `out` has about `size_max` bytes. If nothing is left, it appends nothing.
  virtual void produce(Bytes& out, std::size_t size_max) = 0;
  // The client sends nothing more. Returns true if it still gets an answer.
  [[nodiscard]] virtual bool end_input() { return false; }
  // After the output that is left, the connection ends.
  [[nodiscard]] virtual bool is_over() const = 0;
  // Incomplete requests, and unread_bytes().
  [[nodiscard]] virtual std::size_t memory() const = 0;
  // Answers that were not produced yet, without the pieces that they share with others.
  [[nodiscard]] virtual std::size_t unread_bytes() const = 0;
  // How long nobody has waited for anything. No value: somebody does, or the protocol allows it.
  [[nodiscard]] virtual std::optional<Duration> silence() const { return std::nullopt; }
  // Called once in each check interval. Ends what takes too long. Returns false if that is the whole connection.
  [[nodiscard]] virtual bool check(Instant now) = 0;
  // The server will stop soon: asks the client to use another connection for its next requests.
  virtual void send_away() = 0;
  // The server stops: ends all calls, and tells the client.
  virtual void stop() = 0;
};

}  // namespace zraft::http
