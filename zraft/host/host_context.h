// SPDX-License-Identifier: Apache-2.0
//
// What all parts of a host share: the seams (its interfaces to network, disk and threads), the settings, and the type
// of a reply callback. The host owns the context, which outlives every part. Any loop may read the constant fields.
#pragma once

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "zraft/base/log_sink.h"
#include "zraft/base/random.h"
#include "zraft/host/group_view.h"
#include "zraft/host/leader_balancer.h"
#include "zraft/host/options.h"
#include "zraft/net/wire.h"
#include "zraft/node/network.h"
#include "zraft/node/worker.h"
#include "zraft/roles/guard.h"
#include "zraft/storage/file.h"

namespace zraft::client {
class AsyncClient;
}

namespace zraft::host {

class Watcher;
struct StoreMemoryPool;

struct ShardSeams {
  node::Loop& loop;
  node::Network& network;
  // Runs only the I/O of log segments. It gets no other tasks, because any group may be waiting for that I/O.
  node::Worker& log_worker;
  // Runs tasks that only one group or request waits for, such as applying a batch to a state machine, or writing the
  // catalogue (the list of the shard's members on disk).
  node::Worker& worker;
  // Runs long tasks, such as snapshots. It may be the same worker as `worker` if that one has no limit on its threads.
  node::Worker& snapshot_worker;
  storage::Files& files;           // the directory of the catalogue, which lists the shard's members
  storage::Files& log_files;       // the directory of the log; may be the same as `files`
  storage::Files& snapshot_files;  // the directory of the snapshots; may be the same as `files`
  // Called whenever a group's GroupView (its state and leader, as seen here) may have changed. May be null.
  std::function<void(const std::string& group, GroupView view)> on_view = nullptr;
  // Bytes added to the size of a snapshot when the cost of its transfer is estimated (node::Node::Options). The
  // simulator sets this, because its snapshots are much smaller than real ones.
  std::uint64_t snapshot_overhead = 0;
  // True if each connection identifies its other side (node::Principal), so that access roles are enforced.
  bool names_nodes = false;
};

struct HostContext {
  const std::vector<ShardSeams> seams;  // one for each shard; the host runs on the loop of the first
  const Options options;
  const Backends backends;
  const LogSink log_sink;
  Watcher* const watcher = nullptr;                       // may be null
  const std::shared_ptr<StoreMemoryPool> room = nullptr;  // memory shared by all stores; null if the host has no quota
  const std::shared_ptr<roles::Guard> guard =
      std::make_shared<roles::Guard>(roles::Guard::Settings{.node = options.name,
                                                            .serves_only_peers = options.serves_only_peers,
                                                            .logs_changes = log_sink && options.audit != Audit::none,
                                                            .logs_writes = log_sink && options.audit == Audit::writes,
                                                            .log = log_sink});
  const std::unique_ptr<LeaderCount> leaders = std::make_unique<LeaderCount>();
  Random random{options.seed};                  // only for the loop of the host
  const std::uint64_t run = random.next() | 1;  // identifies this run of the process

  [[nodiscard]] node::Loop& loop() const { return seams.front().loop; }
  void say(LogLevel level, const std::string& text) const {
    if (log_sink) log_sink(level, text);
  }
};

using Answer = MoveOnlyFunction<void(net::Reply)>;

// The other nodes that connect to this host because they consider it a member of their cluster.
struct Callers {
  std::vector<std::string> hosts = {};  // addresses of the connected zraft hosts
  std::string etcd = {};                // address from which an etcd member has just connected; empty if none has
};

// Services that the host offers to its parts. Call them on the host's loop.
class HostServices {
 public:
  virtual ~HostServices() = default;
  // Serves one request from the network or from this process. The reply has no request id; `answer` must fill it in. A
  // Watch cannot be served this way, because it needs a connection.
  virtual void serve(net::Request&& request, const roles::Caller& caller, Answer answer) = 0;
  [[nodiscard]] virtual std::string address() const = 0;  // the listen address, with the actual port
  [[nodiscard]] virtual net::Hello hello() const = 0;
  [[nodiscard]] virtual Callers callers() const = 0;
  [[nodiscard]] virtual std::unique_ptr<client::AsyncClient> new_client() = 0;  // for requests to other hosts
};

// A reply without a body. Code::ok means success.
[[nodiscard]] inline net::Reply reply_of(Error error) { return {.error = std::move(error)}; }
[[nodiscard]] inline net::Reply reply_of(const Result<>& result) { return reply_of(result ? Error{} : result.error()); }

// Returns a callback that passes its arguments to `then`, unless the owner of `lifetime` has been destroyed.
[[nodiscard]] auto while_alive(const node::Lifetime& lifetime, auto then) {
  return [life = lifetime.watch(), then = std::move(then)](auto&&... arguments) mutable -> void {
    if (!life.is_over()) then(std::forward<decltype(arguments)>(arguments)...);
  };
}

// Runs `work` on the worker, and passes its result to `then` on the loop, while the owner of `lifetime` lives.
void compute(node::Worker& worker, const node::Lifetime& lifetime, auto work, auto then) {
  const auto result = std::make_shared<decltype(work())>();
  worker.run([result, work = std::move(work)]() mutable { *result = work(); },
             while_alive(lifetime, [result, then = std::move(then)]() mutable { then(std::move(*result)); }));
}

}  // namespace zraft::host
