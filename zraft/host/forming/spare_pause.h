// SPDX-License-Identifier: Apache-2.0
//
// Stores whether an operator has paused this node as a spare. The spare keeps the flag itself, and each leader queries
// it before it uses the spare (spares.h). So a pause survives the restarts of all other nodes, which is its purpose. It
// also survives a restart of the spare, as the empty file `zraft.paused` in the data directory. All methods run on the
// loop of the host.
#pragma once

#include <memory>

#include "zraft/client/async_client.h"
#include "zraft/host/shards.h"
#include "zraft/snapshots/task_queue.h"

namespace zraft::host {

class SparePause {
 public:
  explicit SparePause(const HostParts& parts) : parts_(parts), saves_(host_.seams.front().worker) {}

  // Reads the state from the disk. Blocks. Errors: io.
  [[nodiscard]] Result<> open();
  [[nodiscard]] bool is_paused() const { return is_paused_; }
  // Pauses or resumes a spare. Requires: the request was checked against the access roles that this node knows.
  void on(const net::PauseSpare& body, const roles::Caller& caller, Answer answer);

 private:
  void save(bool is_paused, Answer answer);
  void pass_on(const net::PauseSpare& body, Answer answer);

  const HostParts parts_;
  const HostContext& host_ = parts_.host;
  snapshots::TaskQueue saves_;
  std::size_t under_way_ = 0;
  bool is_paused_ = false;
  std::unique_ptr<client::AsyncClient> client_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::host
