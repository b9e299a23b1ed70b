// SPDX-License-Identifier: Apache-2.0
//
// The text of /metrics, with the names, types and labels of etcd (docs/http.md). A metric whose value is not known, or
// that has no meaning here, is left out.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "zraft/etcd/transport/call.h"
#include "zraft/http/process_usage.h"
#include "zraft/monitoring/member_load.h"
#include "zraft/net/status.h"
#include "zraft/node/memory_account.h"

namespace zraft::etcd {

struct CountedMethod {
  std::string name;  // "/SERVICE/METHOD"
  std::string type;  // gRPC's method type: unary, server_stream, bidi_stream
  std::shared_ptr<const CallCounts> counts;
};

[[nodiscard]] std::vector<CountedMethod> counted_methods(const Methods& methods);

struct MetricValues {
  std::string version = {};
  const net::PeerStatus* member = nullptr;       // null: no member runs on this node
  const monitoring::MemberLoad* load = nullptr;  // the load figures of that member; null if they are not known
  std::uint64_t pending_writes = 0;              // writes in flight from this node
  std::uint64_t failed_writes = 0;
  HealthCounts health = {};
  std::map<raft::NodeId, node::Histogram::Reading> round_trips = {};
  std::vector<CountedMethod> methods = {};
  http::ProcessUsage process = {};
  const node::MemoryAccount* memory = nullptr;  // null: the node does not track its memory
};

[[nodiscard]] std::string metrics_page(const MetricValues& values);

}  // namespace zraft::etcd
