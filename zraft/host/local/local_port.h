// SPDX-License-Identifier: Apache-2.0
//
// How code in the process of a host reaches it, from any thread: the handles, the front ends, and the program. The port
// knows the shard of each group, so a call goes straight to that loop, and the calls of one thread for one group keep
// their order. It may outlive the host; calls are dropped from then on.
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
  // What does not change while the host runs.
  struct Facts {
    net::Hello hello;     // of the host
    std::string address;  // on which it listens
    Duration election_timeout;
    std::size_t query_queue_bytes_max = 0;  // see Options
    std::shared_ptr<roles::Guard> guard;
    bool names_nodes = false;  // see ShardSeams
    // Of the requests of one LocalRoute that wait for one shard. Their callers may have given up long ago.
    std::size_t posted_bytes_max = std::size_t{64} << 20;
    std::vector<ShardSeams> shards;  // valid until the host ends
  };

  // --- for the host ---

  void open(Host& host, Facts facts);                           // before any other thread has the port
  void close();                                                 // Requires: only the loop of the caller may still run
  void set_shard(const std::string& group, std::size_t shard);  // 0 also for a group that is gone

  // --- for callers ---

  [[nodiscard]] const Facts& facts() const { return facts_; }
  [[nodiscard]] std::size_t shard_of(const std::string& group) const;  // 0 if there is no such group
  // The shard that can serve this request without the host.
  [[nodiscard]] std::size_t shard_for(const net::RequestBody& request) const;
  // Runs `call` on the loop of this shard. Returns false if the host has ended.
  bool post(std::size_t shard, Call call);
  // Serves a request of the node itself. `answer` runs on the loop of any shard.
  void submit(net::Request request, Answer answer);
  // Serves a request at once. Requires: this is the loop of shard_for().
  static void serve(Host& host, std::size_t shard, net::Request&& request, const roles::Caller& caller, Answer answer);
  [[nodiscard]] Host* host() const { return host_; }  // Null: it has ended. Requires: this is a loop of the host

 private:
  Facts facts_;
  mutable std::mutex mutex_;  // guards the members below. The loops of the host read `host_` without it
  Host* host_ = nullptr;
  std::map<std::string, std::size_t> shards_;  // of the groups that are not on the first one
};

}  // namespace zraft::host
