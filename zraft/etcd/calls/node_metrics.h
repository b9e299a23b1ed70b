// SPDX-License-Identifier: Apache-2.0
//
// Collects the values of /metrics (metrics_page.h) when the page is requested. Each request also measures the round
// trip to the other members, for the next page. So a node that nobody scrapes does no work for metrics.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/etcd/calls/metrics_page.h"
#include "zraft/etcd/calls/node_health.h"
#include "zraft/etcd/transport/service.h"
#include "zraft/host/embedded_access.h"

namespace zraft::etcd {

class NodeMetrics {
 public:
  using Then = MoveOnlyFunction<void(std::string page)>;

  // Requires: `access`, `group` and `health` outlive this object.
  NodeMetrics(host::EmbeddedAccess& access, GroupClient& group, NodeHealth& health, const Methods& methods)
      : access_(access), group_(group), health_(health), methods_(counted_methods(methods)) {}

  // Calls `then` with the text of /metrics within seconds, even if the member's event loop is stalled.
  void collect(Then then);
  // Sets the callbacks through which a port serves /metrics, and checks and counts its health probes. The page also
  // describes the certificates in `of_host` and `of_port`, the TLS contexts of the node and the port. Both may be null.
  void serve_in(ServiceOptions& service, std::shared_ptr<net::TlsContext> of_host,
                std::shared_ptr<net::TlsContext> of_port);

 private:
  void finish(const monitoring::MemberLoad* load);
  void measure_round_trips();
  void ping(const std::string& address, std::function<void(Duration)> then);

  host::EmbeddedAccess& access_;
  GroupClient& group_;
  NodeHealth& health_;
  const std::vector<CountedMethod> methods_;
  const std::shared_ptr<HealthCounts> health_counts_ = std::make_shared<HealthCounts>();
  // The callbacks of collect() that wait for the page that is being built. They all get the same page.
  std::vector<Then> waiting_;
  const node::MemoryAccount* memory_ = nullptr;  // tracks the node's memory, including that of the etcd port
  std::uint64_t round_ = 0;
  std::map<raft::NodeId, node::Histogram> round_trips_;
  Instant next_measurement_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::etcd
