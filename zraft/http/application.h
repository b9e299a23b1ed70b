// SPDX-License-Identifier: Apache-2.0
//
// The interface between an HTTP port (port.h) and the application that answers its requests: the admin port
// (http_server.h), or the etcd API (etcd/transport/service.h). Everything runs on one event loop.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "zraft/base/bytes.h"
#include "zraft/base/time.h"
#include "zraft/http/admission.h"
#include "zraft/http/protocol.h"
#include "zraft/node/allowance.h"
#include "zraft/node/network.h"

namespace zraft::http {

// The limits of an HTTP port. Normal clients stay below them. A request above a limit is refused at once, with a text
// that names the reason.
struct Limits {
  // At the limit, a new connection replaces the one that has been idle longest. If none is idle, the new connection is
  // a spare connection, which answers only health checks and /metrics.
  std::size_t connections = 10'000;
  // The limit for the memory of the connections themselves. When it is used up, a new connection is treated as if the
  // limit `connections` were reached.
  node::Allowance connection_bytes = {};
  std::size_t spare_connections = 256;
  std::size_t header_bytes = std::size_t{32} << 10;  // limit for one request's line and headers
  std::size_t body_bytes = std::size_t{64} << 20;
  // Limit for the unanswered requests and unread answers of all connections together. Above the limit, the connection
  // that uses the most memory is closed.
  node::Allowance memory_bytes = std::size_t{256} << 20;
  // A client that reads nothing for this long is disconnected, but only while more than half of `unread_bytes` is used.
  // Setting this field also makes unread answers count against `unread_bytes` instead of `memory_bytes`. The
  // application then applies backpressure (ConnectionControl::has_room).
  std::optional<Duration> stall_time = std::nullopt;
  // The limit for answers that clients have not read; see `stall_time`. If nullopt, it is as large as `memory_bytes`.
  std::optional<node::Allowance> unread_bytes = std::nullopt;
  // Timeouts, accurate to about `check_interval`.
  Duration request_time = Duration::seconds(20);  // for a handshake, and for a request to arrive completely
  // An idle HTTP/1.1 connection is closed after this time. HTTP/2 connections may be idle for ever.
  Duration idle_time = Duration::seconds(300);
  Duration spare_time = Duration::seconds(5);  // a connection above the limit `connections` is closed after this time
  Duration check_interval = Duration::seconds(1);
  // How long a stopping server waits for the requests in flight to be answered.
  Duration farewell_time = Duration::seconds(2);
  bool needs_host = true;  // if true, an HTTP/1.1 request without the header Host is refused

  [[nodiscard]] std::size_t unread_bytes_max() const { return (unread_bytes ? *unread_bytes : memory_bytes).size(); }
  // Returns a signal that is notified when a client has read part of its answers, and when
  // ConnectionControl::has_room() may have become true.
  [[nodiscard]] const std::shared_ptr<node::RoomSignal>& room_for_answers() const {
    return (unread_bytes ? *unread_bytes : memory_bytes).room();
  }
};

struct HttpRequest {
  std::string method = {};
  std::string path = {};  // with its query, if it has one
  std::string host = {};
  std::string origin = {};    // the header Origin; empty if the request is not from a web page
  std::string timeout = {};   // the header grpc-timeout
  std::string type = {};      // Content-Type
  std::string coding = {};    // Content-Encoding
  std::string accepted = {};  // Accept-Encoding
  Bytes body = {};
  bool requires_leader = false;  // true if the header Grpc-Metadata-hasleader demands a leader
  std::string token = {};        // Grpc-Metadata-token, or else Authorization
  // The memory that Application::admission() has reserved for the body. May be null.
  node::Allowance::Share memory = {};
  // The next three fields are set only for HTTP/1.
  bool names_browser = false;   // User-Agent starts with "Mozilla/", or there is a Referer
  bool has_language = false;    // true if the header Accept-Language is present
  bool has_fetch_mode = false;  // true if the header Sec-Fetch-Mode is present

  // True if a request without TLS may come from a web page. A page can hide User-Agent and Referer, but its requests
  // always have Accept-Language. They lack Sec-Fetch-Mode, which browsers send only with TLS or to localhost. That
  // tells a page from the fetch() of Node.js, which sends both of these headers.
  [[nodiscard]] bool may_be_of_page() const { return names_browser || (has_language && !has_fetch_mode); }
};

// The reason for refusing a request that cannot be parsed.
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

// Sends the response to one request.
class HttpAnswer {
 public:
  virtual ~HttpAnswer() = default;
  // Sends a complete answer. Nothing may follow.
  virtual void respond(int status, HttpContent content) = 0;
  // Instead of respond(), sends an answer in parts, with the status 200.
  virtual void write_part(Bytes part) = 0;
  // Joins the next `size` bytes passed to write_part() into one HTTP/1.1 chunk. Calling end_parts() before the chunk is
  // complete closes the connection.
  virtual void join_parts(std::size_t /*size*/) {}
  virtual void end_parts() = 0;
  [[nodiscard]] virtual std::size_t unsent_bytes() const = 0;
  [[nodiscard]] virtual bool has_room() const { return true; }  // backpressure: see ConnectionControl::has_room()
  [[nodiscard]] virtual bool can_hold(std::size_t /*size*/) const { return true; }
  [[nodiscard]] virtual const node::Principal* principal() const = 0;
  [[nodiscard]] virtual std::string client_address() const = 0;
};

// Handles one request.
class Exchange {
 public:
  virtual ~Exchange() = default;
  virtual void start(HttpRequest request) = 0;
  virtual void detach() = 0;  // called when the client has gone; the HttpAnswer is invalid from then on
  // Called when the client has closed its side. Returns true if the response will still be sent.
  [[nodiscard]] virtual bool end_input() { return false; }
  virtual void on_sent() {}               // called when all parts so far are sent
  virtual void check(Instant /*now*/) {}  // called once in each check interval
  virtual void stop() {}                  // called when the server stops
  [[nodiscard]] virtual std::string type_of_parts() const { return "application/json"; }
};

class Application {
 public:
  virtual ~Application() = default;
  [[nodiscard]] virtual const Limits& limits() const = 0;
  // Creates the handler of one request. `answer` is valid until the handler has answered, or its detach() is called.
  [[nodiscard]] virtual std::shared_ptr<Exchange> begin(HttpAnswer& answer) = 0;
  // Returns the admission control for bodies. If null, bodies need no admission, and count against
  // Limits::memory_bytes.
  [[nodiscard]] virtual Admission* admission() { return nullptr; }
  [[nodiscard]] virtual HttpContent explain(const HttpProblem& problem) const = 0;
  // Creates the protocol for an HTTP/2 connection. Returns null if the application supports only HTTP/1.1.
  [[nodiscard]] virtual std::unique_ptr<Protocol> begin_http2(ConnectionControl& /*outlet*/) { return nullptr; }
  [[nodiscard]] virtual bool is_busy() const = 0;  // true while a stopping server must wait for requests
  virtual void on_stopped() {}                     // called when all connections are closed
};

}  // namespace zraft::http
