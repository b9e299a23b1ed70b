// SPDX-License-Identifier: Apache-2.0
//
// The start of a node with the setting initial_cluster: the checks before the node opens its directories, and the
// thread on which the node then finds its cluster (etcd/cluster/member_reconciler.h).
//
// If the node has data of etcd, the file `etcd_origin` in the data directory holds the fingerprint of etcd's files from
// the time when this node read them. Both go when the cluster has formed (etcd/files/old_files.h).
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <thread>

#include "server/settings.h"
#include "zraft/etcd/cluster/member_reconciler.h"
#include "zraft/etcd/files/data_directory.h"
#include "zraft/host/embed.h"
#include "zraft/host/local/local_route.h"
#include "zraft/net/event_loop.h"
#include "zraft/net/tcp_network.h"

namespace zraft::server {

[[nodiscard]] etcd::DataDirectory etcd_directory_of(const etcd::ClusterSettings& cluster);

// Fails if DirectorySurvey::store_memory does not fit into the memory. Errors: no_space.
[[nodiscard]] Result<> check_room_for(std::uint64_t store_memory, const Settings& settings);
// Names what counts for `store_memory`, for messages.
[[nodiscard]] std::string what_stays_in_memory();

// Fails if what an earlier zraft has left in the directories would end the start. Only reads, and etcd may run.
[[nodiscard]] Result<> check_remains(const Settings& settings);

// Returns the text of an error with which a node cannot start. If the node's own files are damaged and it finds its
// cluster by itself, the text names the steps for such a node.
[[nodiscard]] std::string with_advice(const Error& why, const Settings& settings);

// Looks at the directories of zraft and etcd, and does what force_new_cluster asks for. Blocks. After an error, the
// node must not start. Without initial_cluster, the result is empty. Requires: the settings are those in force, and fit
// into the memory.
[[nodiscard]] Result<etcd::Candidacy> prepare_cluster(const Settings& settings, const LogSink& log);

// Makes client requests wait until the node has its member, and lets the port for peers list the members. Call this
// before the client ports open.
void announce_candidacy(const etcd::Candidacy& own, host::EmbeddedHost& host);
[[nodiscard]] std::vector<std::string> other_nodes_of(const etcd::Candidacy& own);  // their addresses

class ClusterThread {
 public:
  struct Callbacks {
    std::function<void(const net::PeerStatus& member)> on_ready = {};
    LogSink log = {};
  };
  // If the node must stop, the thread makes host.wait() return. Requires: the host outlives the result. Errors: io.
  static Result<std::unique_ptr<ClusterThread>> start(const Settings& settings, etcd::Candidacy own,
                                                      host::EmbeddedHost& host, Callbacks callbacks);
  ~ClusterThread() { static_cast<void>(stop()); }
  ClusterThread(const ClusterThread&) = delete;
  ClusterThread& operator=(const ClusterThread&) = delete;

  // Returns why the node had to stop, if it had to. not_found: its member was removed.
  [[nodiscard]] Result<> stop();

 private:
  explicit ClusterThread(std::shared_ptr<net::EventLoop> loop) : loop_(std::move(loop)) {}
  void rehearse_while_waiting(const Settings& settings, const LogSink& log);

  std::shared_ptr<net::EventLoop> loop_;  // shared, because tasks of the host may still post to the loop
  std::optional<net::TcpNetwork> network_;
  std::optional<etcd::MemberReconciler> reconciler_;
  std::atomic<bool> is_stopped_ = false;
  Result<> ending_;
  std::jthread rehearsal_;  // is asked to stop when the node has its member, or imports
  std::optional<net::LoopThread> thread_;
};

}  // namespace zraft::server
