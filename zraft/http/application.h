// SPDX-License-Identifier: Apache-2.0
//
// The border between a port for HTTP (port.h) and what answers its requests: the admin port (http_server.h), and the
// API of etcd (etcd/service.h). Everything runs on one event loop.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "zraft/base/bytes.h"
#include "zraft/base/time.h"
#include "zraft/http/protocol.h"
#include "zraft/node/network.h"

namespace zraft::http {

// They are above what clients bring. What exceeds one is refused at once, with a text that names the reason.
struct Limits {
  // A further one replaces the one that is silent for the longest time. If none is, it is a spare connection, which
  // answers only probes.
  std::size_t connections = 10'000;
  std::size_t header_bytes = std::size_t{32} << 10;  // of one request, with its address
  std::size_t body_bytes = std::size_t{64} << 20;
  // All connections together: requests that are not answered, and answers that the clients have not read. Above it, the
  // connection that uses the most is closed.
  std::size_t memory_bytes = std::size_t{256} << 20;
  // With a value, unread answers have `memory_bytes` for themselves, and the application makes them as the clients read
  // (Outlet::has_room). While they use more than half, a client that reads nothing for this time is disconnected.
  std::optional<Duration> stall_time = std::nullopt;
  // Times to wait, exact to about `check_interval`.
  Duration request_time = Duration::seconds(20);  // for a handshake, and for a request to arrive completely
  Duration idle_time = Duration::seconds(300);    // of HTTP/1.1. An HTTP/2 connection may be idle for ever
  Duration spare_time = Duration::seconds(5);     // after which a spare connection is closed
  Duration check_interval = Duration::seconds(1);
  Duration farewell_time = Duration::seconds(2);  // for the last answers, when the server stops
  bool needs_host = true;                         // refuses HTTP/1.1 without the header Host
};

struct HttpRequest {
  std::string method = {};
  std::string path = {};  // with its query, if it has one
  std::string host = {};
  std::string origin = {};    // empty: not from a web page
  std::string timeout = {};   // the header grpc-timeout
  std::string type = {};      // Content-Type
  std::string coding = {};    // Content-Encoding
  std::string accepted = {};  // Accept-Encoding
  Bytes body = {};
  bool requires_leader = false;  // the header Grpc-Metadata-hasleader
  std::string token = {};        // Grpc-Metadata-token, or else Authorization
};

// Why a request is refused that cannot be read.
struct HttpProblem {
  int status = 400;
  std::string text = {};
};

struct HttpContent {
  Bytes body = {};
  std::string type = "application/json";
  std::string coding = {};
  std::vector<std::pair<std::string, std::string>> fields = {};  // further headers: name and value
};

// The way back for one request.
class HttpAnswer {
 public:
  virtual ~HttpAnswer() = default;
  // Sends a complete answer. Nothing may follow.
  virtual void respond(int status, HttpContent content) = 0;
  // Or sends an answer in parts, with the status 200.
  virtual void write_part(Bytes part) = 0;
  virtual void end_parts() = 0;
  [[nodiscard]] virtual std::size_t unsent_bytes() const = 0;
  [[nodiscard]] virtual bool has_room() const { return true; }  // see Outlet
  [[nodiscard]] virtual bool can_hold(std::size_t /*size*/) const { return true; }
  [[nodiscard]] virtual const node::Principal* principal() const = 0;
  [[nodiscard]] virtual std::string client_address() const = 0;
};

// What answers one request.
class Exchange {
 public:
  virtual ~Exchange() = default;
  virtual void start(HttpRequest request) = 0;
  virtual void detach() = 0;  // the client has gone: the way back must not be used any more
  // The client sends nothing more: it has gone, or it waits for the answer. Returns whether it gets one.
  [[nodiscard]] virtual bool end_input() { return false; }
  virtual void on_sent() {}               // all parts so far
  virtual void check(Instant /*now*/) {}  // once in each check interval
  virtual void stop() {}                  // the server stops
  [[nodiscard]] virtual std::string type_of_parts() const { return "application/json"; }
};

class Application {
 public:
  virtual ~Application() = default;
  [[nodiscard]] virtual const Limits& limits() const = 0;
  // For one request. `answer` lives until the exchange has answered, or until its detach().
  [[nodiscard]] virtual std::shared_ptr<Exchange> begin(HttpAnswer& answer) = 0;
  [[nodiscard]] virtual HttpContent explain(const HttpProblem& problem) const = 0;
  // For a connection with HTTP/2. Null: it must use HTTP/1.1.
  [[nodiscard]] virtual std::unique_ptr<Protocol> begin_http2(Outlet& /*outlet*/) { return nullptr; }
  [[nodiscard]] virtual bool is_busy() const = 0;  // with requests for which a server that stops must wait
  virtual void on_stopped() {}                     // all connections are closed
};

}  // namespace zraft::http
