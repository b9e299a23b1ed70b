// SPDX-License-Identifier: Apache-2.0
//
// The etcd API on one node: unmodified etcd clients read and write the keys of a zraft group. The front end has its own
// thread, and reaches the group like a client. Writes go to the leader. This node's member serves reads and watches
// while it keeps up with the group; otherwise the leader does.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "zraft/base/log_sink.h"
#include "zraft/base/move_only_function.h"
#include "zraft/base/result.h"
#include "zraft/etcd/auth_settings.h"
#include "zraft/etcd/cluster_settings.h"
#include "zraft/etcd/port_limits.h"
#include "zraft/host/embed.h"
#include "zraft/http/node_monitor.h"
#include "zraft/net/url.h"
#include "zraft/node/memory_account.h"

namespace zraft::etcd {

class FrontEnd {
 public:
  struct Options {
    // Where to listen for clients: "HOST:PORT", or a comma-separated list of URLs. Port 0 picks any free port.
    std::string listen = {};
    std::string group = "kv";  // the group whose keys the clients see
    // The folder in which the members' client URLs are saved across restarts. If empty, they are not saved.
    std::string directory = {};
    PortLimits limits = {};
    LogSink log = {};
    std::string metrics_listen = {};  // URLs that serve only the probes and the metrics
    bool has_json = true;             // true if the API is served as JSON over HTTP too, not only as gRPC
    ClusterSettings cluster = {};
    // The TLS context of the client port. If null, the port uses the host's certificates.
    std::shared_ptr<net::TlsContext> tls = {};
    AuthSettings auth = {};
    // Logs each header field of HTTP/2, for debugging. May be null.
    LogSink header_log = {};
    std::shared_ptr<node::MemoryAccount> memory = {};  // tracks and limits the node's memory; null: memory is plentiful
    Duration election_timeout = Duration::seconds(1);  // the node's election timeout
    // If set, `metrics_listen` also serves the metrics of zraft and a dashboard, for a node that has no admin port.
    std::optional<http::NodeMonitor::Options> monitor = {};
    bool shows_monitor_to_clients = false;  // true if the client port also serves zraft's metrics and the dashboard
  };

  // Serves until the result is destroyed. Requires: the host outlives the result. Errors: bad_request, io (listening).
  static Result<std::unique_ptr<FrontEnd>> start(const Options& options, host::EmbeddedHost& host);
  ~FrontEnd();
  FrontEnd(const FrontEnd&) = delete;
  FrontEnd& operator=(const FrontEnd&) = delete;

  // Calls `then` on the thread of this object as soon as this node serves clients and its health probes report ready.
  // If ClusterSettings::initial_cluster is set, gRPC clients wait until then.
  void await_ready(MoveOnlyFunction<void()> then);

  // Starts a graceful shutdown (http::Port::drain_clients()), which asks the clients to use other nodes. Call it before
  // the node stops. Blocks until the requests in flight are answered, for at most two seconds.
  void drain_clients();

  // The addresses on which the front end listens, with the port numbers that were actually bound.
  [[nodiscard]] const std::string& address() const;  // the first "HOST:PORT"; empty: there are only Unix sockets
  [[nodiscard]] const std::vector<net::Url>& urls() const;
  [[nodiscard]] std::vector<net::Url> metrics_urls() const;

 private:
  struct World;
  explicit FrontEnd(std::unique_ptr<World> world);

  std::unique_ptr<World> world_;
};

}  // namespace zraft::etcd
