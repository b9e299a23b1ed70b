// SPDX-License-Identifier: Apache-2.0
//
// The start of a node with the setting initial_cluster: the checks before the node opens its directories, and the
// thread on which the node then finds its cluster (etcd/cluster/member_reconciler.h).
//
// If the node has etcd data, the file `etcd_origin` in the data directory holds the fingerprint that etcd's files had
// when this node read them. When the cluster has formed, etcd's files are moved aside (etcd/files/old_files.h), and
// `etcd_origin` is removed.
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

// Fails if the data to import from etcd needs more memory than this node allows for stores. `store_memory` is the
// memory that the data needs, from DirectorySurvey. Errors: no_space.
[[nodiscard]] Result<> check_memory_for(std::uint64_t store_memory, const Settings& settings);
// Returns a phrase that lists what a store keeps in memory. Used in messages.
[[nodiscard]] std::string what_stays_in_memory();

// Fails if files from an earlier run of zraft would prevent the start. Only reads, so etcd may still be running.
[[nodiscard]] Result<> check_remains(const Settings& settings);

// Returns the message for an error that prevents the start. If the node's own files are damaged and initial_cluster is
// set, the message explains how to get the data back from the other members or from a snapshot.
[[nodiscard]] std::string with_advice(const Error& why, const Settings& settings);

// Inspects the directories of zraft and etcd, and applies force_new_cluster. Returns what this node knows of the
// cluster to found or join; the result is empty without initial_cluster. Blocks. After an error, the node must not
// start. Requires: the settings have passed through in_force() and fit_into_memory().
[[nodiscard]] Result<etcd::Candidacy> prepare_cluster(const Settings& settings, const LogSink& log);

// Tells the host which group this node is about to found or join. Client requests then wait until the node has a member
// of that group, and the peer port serves the list of members. Call this before the client ports open.
void announce_candidacy(const etcd::Candidacy& own, host::EmbeddedHost& host);
// Returns the addresses of the other members that `own` lists.
[[nodiscard]] std::vector<std::string> other_nodes_of(const etcd::Candidacy& own);

class ClusterThread {
 public:
  struct Callbacks {
    std::function<void(const net::PeerStatus& member)> on_ready = {};
    LogSink log = {};
  };
  // Starts the thread. If the node must stop, the thread makes host.wait() return. Requires: `host` outlives the
  // returned object. Errors: io.
  static Result<std::unique_ptr<ClusterThread>> start(const Settings& settings, etcd::Candidacy own,
                                                      host::EmbeddedHost& host, Callbacks callbacks);
  ~ClusterThread() { static_cast<void>(stop()); }
  ClusterThread(const ClusterThread&) = delete;
  ClusterThread& operator=(const ClusterThread&) = delete;

  // Stops the thread. Returns the error that has forced the node to stop, if any: not_found if its member was removed.
  [[nodiscard]] Result<> stop();

 private:
  explicit ClusterThread(std::shared_ptr<net::EventLoop> loop) : loop_(std::move(loop)) {}
  void rehearse_while_waiting(const Settings& settings, const LogSink& log);

  std::shared_ptr<net::EventLoop> loop_;  // shared, because tasks of the host may still post to the loop
  std::optional<net::TcpNetwork> network_;
  std::optional<etcd::MemberReconciler> reconciler_;
  std::atomic<bool> is_stopped_ = false;
  Result<> ending_;
  std::jthread rehearsal_;  // runs the migration's dry run, until the node has a member or begins to import etcd's data
  std::optional<net::LoopThread> thread_;
};

}  // namespace zraft::server
