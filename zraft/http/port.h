// SPDX-License-Identifier: Apache-2.0
//
// A port for clients of HTTP/1.1, and of HTTP/2 if the application supports it. Everything runs on one event loop, and
// nothing blocks. All functions must be called on the thread of the loop, or while the loop does not run.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "zraft/base/log_sink.h"
#include "zraft/base/move_only_function.h"
#include "zraft/base/result.h"
#include "zraft/http/application.h"
#include "zraft/net/event_loop.h"
#include "zraft/net/tls.h"
#include "zraft/net/url.h"

namespace zraft::net {
class TcpAcceptor;
}

namespace zraft::http {

class Connections;

struct PortOptions {
  std::string name = {};  // the port's name in messages, for example "admin port"
  // Where to listen: "HOST:PORT", or URLs separated by commas. The port number 0 means any free port.
  std::string listen = {};
  // Null means no TLS. If `listen` has URLs, only those with the scheme https or unixs use TLS.
  std::shared_ptr<net::TlsContext> tls = {};
  bool has_http2 = false;  // offer HTTP/2 to clients with TLS
  // Gets the messages about problems of the port. May be null.
  LogSink log = {};
  // If true, the access roles also apply to a client without a certificate, which counts as anonymous.
  bool has_roles = false;
};

// Returns the URLs that PortOptions::listen stands for. `has_tls` applies to the form "HOST:PORT". Errors: bad_request.
[[nodiscard]] Result<std::vector<net::Url>> urls_of(const std::string& listen, bool has_tls);

class Port {
 public:
  // The loop must outlive the port. Resolves a host name before it returns, which can block. Errors: io, bad_request.
  static Result<std::unique_ptr<Port>> open(const PortOptions& options, net::EventLoop& loop,
                                            std::unique_ptr<Application> application);
  // Ends all requests, and closes the connections.
  ~Port();
  Port(const Port&) = delete;
  Port& operator=(const Port&) = delete;

  // Starts a graceful shutdown: stops accepting, asks the clients to use other nodes, and calls `done` when the
  // requests in flight are answered, or after Limits::farewell_time. Streams continue until the port is destroyed.
  void drain_clients(MoveOnlyFunction<void()> done);

  // The URLs on which the port listens, with the port numbers that were actually bound.
  [[nodiscard]] const std::vector<net::Url>& urls() const { return urls_; }
  // Returns the first "HOST:PORT" on which the port listens, or "" if it has no such address.
  [[nodiscard]] const std::string& address() const { return address_; }

 private:
  explicit Port(std::shared_ptr<Connections> connections);
  [[nodiscard]] Result<> listen(net::EventLoop& loop, const std::string& name, net::Url url, bool has_both_forms);

  const std::shared_ptr<Connections> connections_;
  std::vector<std::unique_ptr<net::TcpAcceptor>> acceptors_;  // empty after drain_clients()
  std::vector<net::Url> urls_;
  std::string address_;
};

}  // namespace zraft::http
