// SPDX-License-Identifier: Apache-2.0
//
// Collects what a port shows of its node: the data of the dashboard, and zraft's metrics. The admin port has a
// NodeMonitor, and so does the etcd port of a node without an admin port. All methods run on the loop of that port.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "zraft/health/health.h"
#include "zraft/host/embedded_access.h"
#include "zraft/http/activity.h"
#include "zraft/http/overview.h"
#include "zraft/http/pages.h"

namespace zraft::http {

// Returns the free and total disk space of the directories, except for unreadable ones. Blocks briefly.
[[nodiscard]] std::vector<DiskSpace> space_of(const std::vector<std::string>& directories);
[[nodiscard]] std::int64_t now_ms();  // Unix time in milliseconds

class NodeMonitor {
 public:
  struct Options {
    std::vector<std::string> directories = {};  // the directories whose free disk space the metrics show
    // The node's log output, whose lines the metrics count. May be null.
    const RecentLog* log = nullptr;
    health::EtcdNotes notes = {};
    // True if the HTTP port offers no access to keys or to the log, and no changes of members.
    bool is_read_only = false;
  };

  // `client` is used to ask the nodes for their status, and its first host must be this node. Requires: the references
  // outlive this object, and the loop does not run while this object is destroyed.
  NodeMonitor(node::Loop& loop, client::AsyncClient& client, host::EmbeddedAccess& access, Options options);

  // Builds the overview as JSON (overview.h). This is slow with many groups. It is safe to call on any thread.
  using MakeOverview = MoveOnlyFunction<std::string()>;
  // Calls `then` within seconds, with the number of members in the cluster and a function that builds the overview.
  // Concurrent callers share one round of status requests.
  void overview(OverviewScope scope, MoveOnlyFunction<void(std::size_t members, MakeOverview make)> then);
  // Passes zraft's own metrics (see add_node()) to `then` as text, within a few seconds. The text omits memory metrics
  // and addresses. It is empty if the node does not answer.
  void metrics(MoveOnlyFunction<void(std::string)> then);

 private:
  void sample();
  void gather();

  node::Loop& loop_;
  client::AsyncClient& client_;
  host::EmbeddedAccess& access_;
  const Options options_;
  const std::string own_address_ = client_.hosts().front();
  client::StatusReader reader_{{own_address_}, client::AllGroups{}, client::Reach::cluster};
  std::shared_ptr<const client::ClusterStatus> cluster_;
  std::int64_t gathered_ms_ = 0;
  Instant fresh_until_;
  std::vector<node::Task> waiting_;  // callers that wait for the gather() in progress
  Activity activity_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::http
