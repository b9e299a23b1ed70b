// SPDX-License-Identifier: Apache-2.0
//
// The thread-safe entry to a host for code in the same process: the handles, the front ends, and the program. The port
// knows the shard of each group, so a call goes straight to that shard's loop, and the calls of one thread for one
// group keep their order. The port may outlive the host; it then drops all calls.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/net/wire.h"
#include "zraft/node/loop.h"
#include "zraft/node/network.h"
#include "zraft/roles/guard.h"

namespace zraft::host {

class Host;

class LocalPort : public std::enable_shared_from_this<LocalPort> {
 public:
  using Answer = MoveOnlyFunction<void(net::Reply)>;
  using Call = MoveOnlyFunction<void(Host&)>;
  struct ShardSeams {
    node::Loop* loop = nullptr;
    node::Network* network = nullptr;
  };
  // Properties of the host that do not change while it runs.
  struct Facts {
    net::Hello hello;     // the hello message with which the host introduces itself on a connection
    std::string address;  // the address on which the host listens
    Duration election_timeout;
    std::size_t query_queue_bytes_max = 0;  // a copy of Options::query_queue_bytes_max
    std::shared_ptr<roles::Guard> guard;
    // True if each connection identifies its other side (node::Principal), so that access roles are enforced.
    bool names_nodes = false;
    // The most bytes of requests that one in-process sender (a LocalRoute) may have queued at one shard. Without this
    // limit, requests could pile up at the shard long after their callers have given up.
    std::size_t posted_bytes_max = std::size_t{64} << 20;
    std::vector<ShardSeams> shards;  // valid until the host ends
  };

  // --- for the host ---

  void open(Host& host, Facts facts);                           // call it before any other thread has the port
  void close();                                                 // Requires: all loops but the caller's have stopped
  void set_shard(const std::string& group, std::size_t shard);  // pass shard 0 for a group that no longer exists

  // --- for callers ---

  [[nodiscard]] const Facts& facts() const { return facts_; }
  [[nodiscard]] std::size_t shard_of(const std::string& group) const;  // 0 if there is no such group
  // Returns the shard whose loop must serve the request. That is the group's shard for reads, writes and session
  // requests, and shard 0, the loop of the host, for all other requests.
  [[nodiscard]] std::size_t shard_for(const net::RequestBody& request) const;
  // Runs `call` on the loop of this shard. Returns false if the host has ended.
  bool post(std::size_t shard, Call call);
  // Serves a request of the node itself. `answer` may run on the loop of any shard.
  void submit(net::Request request, Answer answer);
  // Serves a request at once. Requires: the caller runs on the loop of shard_for(request.body).
  static void serve(Host& host, std::size_t shard, net::Request&& request, const roles::Caller& caller, Answer answer);
  // Returns null if the host has ended. Requires: the caller runs on a loop of the host.
  [[nodiscard]] Host* host() const { return host_; }

 private:
  Facts facts_;
  mutable std::mutex mutex_;  // guards the members below. The loops of the host read `host_` without it
  Host* host_ = nullptr;
  std::map<std::string, std::size_t> shards_;  // the shard of each group, by name; omits the groups on shard 0
};

}  // namespace zraft::host
