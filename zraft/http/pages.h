// SPDX-License-Identifier: Apache-2.0
//
// The contents of the admin port, as functions from a status to text. They have no thread and no socket, so tests call
// them directly.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "zraft/admin/json.h"
#include "zraft/client/members.h"
#include "zraft/http/process_usage.h"
#include "zraft/http/recent_log.h"
#include "zraft/monitoring/measurements.h"
#include "zraft/monitoring/metrics_text.h"
#include "zraft/net/tls.h"
#include "zraft/net/wire.h"

namespace zraft::http {

extern const std::string_view dashboard;  // HTML

struct DiskSpace {
  std::string directory;
  std::uint64_t free = 0;
  std::uint64_t total = 0;
};

// Empty: this node has all its members, and each serves and knows a leader. Otherwise one line for each problem. A full
// store is none: it concerns all nodes alike, and clients must reach one to delete keys.
[[nodiscard]] std::string problems_of(const net::Status& status);
// One line that says what this node can do for its clients.
[[nodiscard]] std::string summary_of(const net::Status& status);

// The latest changes of all leaders, newest first. `now_ms`: like in the next function.
[[nodiscard]] client::Json changes_json(const std::vector<client::MemberStatus>& members, std::int64_t now_ms,
                                        std::size_t count_max);
// All members, and the latest changes of all leaders, as JSON. `now_ms`: milliseconds since 1970, when the members
// answered.
[[nodiscard]] std::string cluster_text(const std::vector<client::MemberStatus>& members, std::int64_t now_ms);

// Adds the metrics of zraft, but not those of the process.
void add_node(monitoring::Metrics& metrics, const net::Status& status, const monitoring::Load& load,
              const std::vector<DiskSpace>& disks, const std::array<std::uint64_t, 4>& log_lines);
// Prometheus text format 0.0.4.
[[nodiscard]] std::string metrics_text(const net::Status& status, const monitoring::Load& load,
                                       const ProcessUsage& process, const std::vector<DiskSpace>& disks,
                                       const std::array<std::uint64_t, 4>& log_lines);
[[nodiscard]] std::string metrics_text(const std::vector<net::TlsContext::Expiry>& expiries);
// Of the certificates of the node, and of those that its etcd port has instead. Each may be null.
[[nodiscard]] std::string certificate_metrics(const net::TlsContext* of_host, const net::TlsContext* of_etcd);

}  // namespace zraft::http
