// SPDX-License-Identifier: Apache-2.0
//
// The API of etcd on one node: unmodified etcd clients read and write the keys of a zraft group. It has a thread of its
// own, and reaches the group like a client, through whichever member leads.
#pragma once

#include <memory>
#include <string>

#include "zraft/base/log_sink.h"
#include "zraft/base/result.h"
#include "zraft/etcd/port_limits.h"
#include "zraft/host/embed.h"

namespace zraft::etcd {

class FrontEnd {
 public:
  struct Options {
    std::string listen = {};     // "HOST:PORT"; port 0: any free one
    std::string group = "kv";    // whose keys the clients see
    std::string directory = {};  // for the file with the addresses of the members; empty: there is none
    PortLimits limits = {};
    LogSink log = {};
  };

  // Serves until it is destroyed. Requires: the host outlives it. Errors: bad_request, io (it cannot listen there).
  static Result<std::unique_ptr<FrontEnd>> start(const Options& options, host::EmbeddedHost& host);
  ~FrontEnd();
  FrontEnd(const FrontEnd&) = delete;
  FrontEnd& operator=(const FrontEnd&) = delete;

  // Before the node stops: sends the clients to other nodes. Blocks until their requests are answered, or for two
  // seconds. See http::Port.
  void send_away();

  [[nodiscard]] const std::string& address() const;  // "HOST:PORT", with the real port

 private:
  struct World;
  explicit FrontEnd(std::unique_ptr<World> world);

  std::unique_ptr<World> world_;
};

}  // namespace zraft::etcd
