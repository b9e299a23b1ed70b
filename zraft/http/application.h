// SPDX-License-Identifier: Apache-2.0
//
// The border between a port for HTTP (port.h) and what answers its requests: the admin port (http_server.h), and the
// API of etcd (etcd/transport/service.h). Everything runs on one event loop.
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

// The limits exceed normal client use. A request above a limit is refused at once, with a text that names the reason.
struct Limits {
  // At the limit, a new connection replaces the one that has been idle longest. If none is idle, the new connection is
  // a spare connection, which answers only probes.
  std::size_t connections = 10'000;
  node::Allowance connection_bytes = {};  // of the connections themselves; without room, the same happens
  std::size_t spare_connections = 256;
  std::size_t header_bytes = std::size_t{32} << 10;  // limit for one request's line and headers
  std::size_t body_bytes = std::size_t{64} << 20;
  // Limit for the unanswered requests and unread answers of all connections together. Above the limit, the connection
  // that uses the most memory is closed.
  node::Allowance memory_bytes = std::size_t{256} << 20;
  // If set, unread answers get their own `unread_bytes`, and the application applies backpressure
  // (ConnectionControl::has_room). While unread answers use more than half of that, a client that reads nothing for
  // this time is disconnected.
  std::optional<Duration> stall_time = std::nullopt;
  std::optional<node::Allowance> unread_bytes = std::nullopt;  // empty: as much as `memory_bytes`
  // Timeouts, accurate to about `check_interval`.
  Duration request_time = Duration::seconds(20);  // for a handshake, and for a request to arrive completely
  Duration idle_time = Duration::seconds(300);    // for HTTP/1.1 only: HTTP/2 may be idle for ever
  Duration spare_time = Duration::seconds(5);     // a spare connection is closed after this time
  Duration check_interval = Duration::seconds(1);
  Duration farewell_time = Duration::seconds(2);  // for the last answers, when the server stops
  bool needs_host = true;                         // refuses HTTP/1.1 without the header Host

  [[nodiscard]] std::size_t unread_bytes_max() const { return (unread_bytes ? *unread_bytes : memory_bytes).size(); }
  // Is notified when a client has taken a part of its answers, and when ConnectionControl::has_room() may have become
  // true.
  [[nodiscard]] const std::shared_ptr<node::RoomSignal>& room_for_answers() const {
    return (unread_bytes ? *unread_bytes : memory_bytes).room();
  }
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
  bool requires_leader = false;        // the header Grpc-Metadata-hasleader
  std::string token = {};              // Grpc-Metadata-token, or else Authorization
  node::Allowance::Share memory = {};  // of the body, from Application::admission(); may be null
  // These three only for HTTP/1.
  bool names_browser = false;   // by User-Agent or Referer
  bool has_language = false;    // Accept-Language
  bool has_fetch_mode = false;  // Sec-Fetch-Mode

  // For a request without TLS. A page can hide its browser, but cannot drop the language, or add the mode, which
  // browsers send only with TLS or to localhost. The fetch() of Node.js sends both.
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
  // Sends the next `size` bytes of parts as one chunk of HTTP/1.1. If fewer follow, end_parts() ends the connection.
  virtual void join_parts(std::size_t /*size*/) {}
  virtual void end_parts() = 0;
  [[nodiscard]] virtual std::size_t unsent_bytes() const = 0;
  [[nodiscard]] virtual bool has_room() const { return true; }  // see ConnectionControl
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
  // Creates the handler of one request. `answer` lives until the exchange has answered, or until Exchange::detach().
  [[nodiscard]] virtual std::shared_ptr<Exchange> begin(HttpAnswer& answer) = 0;
  // Null: a body needs no admission, and counts for Limits::memory_bytes.
  [[nodiscard]] virtual Admission* admission() { return nullptr; }
  [[nodiscard]] virtual HttpContent explain(const HttpProblem& problem) const = 0;
  // Creates the protocol for an HTTP/2 connection. Returns null if the application supports only HTTP/1.1.
  [[nodiscard]] virtual std::unique_ptr<Protocol> begin_http2(ConnectionControl& /*outlet*/) { return nullptr; }
  [[nodiscard]] virtual bool is_busy() const = 0;  // true while a stopping server must wait for requests
  virtual void on_stopped() {}                     // called when all connections are closed
};

}  // namespace zraft::http
