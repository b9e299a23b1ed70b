// SPDX-License-Identifier: Apache-2.0
//
// The state of a Client. Only the client's thread uses it, except for the settings and the loop's post().
#pragma once

#include "zraft/client/blocking_guard.h"
#include "zraft/client/client.h"
#include "zraft/client/watches.h"
#include "zraft/client/writes/proposer.h"
#include "zraft/net/event_loop.h"

namespace zraft::client {

class StatusReader;

struct ClientInside::World {
  // `settings` and `has_stopped` must outlive `loop`, because the destructor of `loop` ends requests, whose callbacks
  // may call the client.
  Settings settings;
  bool has_stopped = false;  // true once ~Client() has stopped the client's thread
  std::unique_ptr<net::EventLoop> loop;
  std::unique_ptr<node::Network> network;
  std::unique_ptr<AsyncClient> session;
  std::unique_ptr<Proposer> writes;
  std::unique_ptr<Watches> watches;
  Random random{0};
  std::shared_ptr<StatusReader> members;  // null until the status is first read
  BlockingGuard guard;
  std::thread::id thread_id;
  std::optional<net::LoopThread> thread;  // last, so it stops first
};

}  // namespace zraft::client
