// SPDX-License-Identifier: Apache-2.0
//
// The start of a node with the setting initial_cluster: what must happen before it opens its directories, and the
// thread on which it then finds its cluster (etcd/cluster/keeper.h).
//
// Beside the data of etcd, the file `etcd_origin` of the data directory has the fingerprint of etcd's files from the
// time when this node read them.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>

#include "server/settings.h"
#include "zraft/etcd/cluster/keeper.h"
#include "zraft/host/embedded_network.h"
#include "zraft/net/event_loop.h"

namespace zraft::server {

// Looks at the directories of zraft and etcd, and does what force_new_cluster asks for. Blocks. After an error, the
// node must not start. Without initial_cluster, the result is empty. Requires: the settings are those in force, and fit
// into the memory.
[[nodiscard]] Result<etcd::Candidacy> prepare_cluster(const Settings& settings, const LogSink& log);

// From now on, requests of clients wait for the member. Call it before their ports open.
void announce_candidacy(const etcd::Candidacy& own, host::EmbeddedHost& host);

class ClusterThread {
 public:
  struct Callbacks {
    std::function<void(const net::PeerStatus& member)> on_ready = {};
    LogSink log = {};
  };
  // If the node must stop, this makes host.wait() return. Requires: the host outlives the result. Errors: io.
  static Result<std::unique_ptr<ClusterThread>> start(const Settings& settings, etcd::Candidacy own,
                                                      host::EmbeddedHost& host, Callbacks callbacks);
  ~ClusterThread() { static_cast<void>(stop()); }
  ClusterThread(const ClusterThread&) = delete;
  ClusterThread& operator=(const ClusterThread&) = delete;

  // Returns why the node had to stop, if it had to. not_found: its member was removed.
  [[nodiscard]] Result<> stop();

 private:
  explicit ClusterThread(std::shared_ptr<net::EventLoop> loop) : loop_(std::move(loop)) {}

  std::shared_ptr<net::EventLoop> loop_;  // tasks of the host may still post to it
  std::optional<host::EmbeddedNetwork> network_;
  std::optional<etcd::ClusterKeeper> keeper_;
  std::atomic<bool> is_stopped_ = false;
  Result<> ending_;
  std::optional<net::LoopThread> thread_;
};

}  // namespace zraft::server
