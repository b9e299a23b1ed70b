// SPDX-License-Identifier: Apache-2.0
//
// The admin port of a node: health checks, metrics, status, a dashboard, and the key-value store as HTTP/JSON. It has a
// port and threads of its own (http_server.h). They ask the node like any other client does, so a slow or hostile HTTP
// client never delays the node's loops.
//
//   /livez     200: the node answers                /metrics   Prometheus
//   /readyz    200: it has groups, with leaders     /status    JSON
//   /version                                        /cluster   members on this node and its peers, as JSON
//   /log       newest log lines, as JSON            /v1/...    key_value_api.h, session_api.h, member_api.h
//   /why       changes of the leader, as JSON       /          the dashboard, which reads /overview
//
// The certificates are those of the node. With TLS, clients need one too. Without it, listen on loopback, or on a
// trusted network only.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "zraft/health/health.h"
#include "zraft/host/embed.h"
#include "zraft/http/admin_limits.h"
#include "zraft/http/recent_log.h"

namespace zraft::http {

class AdminServer {
 public:
  struct Options {
    std::string listen;                    // "HOST:PORT"; port 0: any free one
    std::vector<std::string> directories;  // the metrics show their free space
    LogSink log = {};                      // for problems of the port; may be null
    AdminLimits limits = {};
    Duration election_timeout = {};  // of the host; a long one gives requests more time
    std::shared_ptr<net::TlsContext> etcd_tls = {};  // of the etcd port, for the metrics; null: it has none of its own
    health::EtcdNotes notes = {};
  };

  // Serves until it is destroyed. Requires: `host` and `log` outlive it. Errors: bad_request (`listen` is not
  // "HOST:PORT"), io (it cannot listen there).
  static Result<std::unique_ptr<AdminServer>> start(Options options, host::EmbeddedHost& host, const RecentLog& log);
  ~AdminServer();
  AdminServer(const AdminServer&) = delete;
  AdminServer& operator=(const AdminServer&) = delete;

  [[nodiscard]] const std::string& address() const;  // "HOST:PORT", with the real port

 private:
  struct State;
  explicit AdminServer(std::unique_ptr<State> state);

  std::unique_ptr<State> state_;
};

}  // namespace zraft::http
