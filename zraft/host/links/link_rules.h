// SPDX-License-Identifier: Apache-2.0
//
// Rules and counters of an incoming connection, shared by the host's loop (inbound.h) and a shard's (moved_link.h).
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>

#include "zraft/host/options.h"
#include "zraft/net/wire.h"

namespace zraft::host {

// The counters of one connection. The host's loop and the shard's loop share them, so the connection's limits apply to
// the sum of its work on both loops.
struct LinkLoad {
  std::atomic<std::size_t> requests = 0;       // requests in flight
  std::atomic<std::size_t> bytes_to_host = 0;  // bytes of frames in transit between the two loops
  std::atomic<std::size_t> bytes_to_shard = 0;
  std::atomic<std::size_t> queued_bytes = 0;  // the size of the connection's send queue, as the shard last published it
  std::atomic<bool> is_closed = false;
  // True if the shard must notify the host's loop the next time that it sends bytes from the queue.
  std::atomic<bool> is_sending_awaited = false;
};

constexpr std::size_t small_message_bytes = std::size_t{2} << 10;
constexpr const char* roles_have_changed = "the roles of its client have changed";

// True if the request needs no etcd user, even while authentication is on.
[[nodiscard]] bool is_open_to_all(const net::RequestBody& request);
// True if the member would answer the request from its own state, without asking a leader.
[[nodiscard]] bool is_local_read(const net::RequestBody& request);
// True if `client` has the certificate of the node on which `member` runs.
[[nodiscard]] bool is_node_of(const raft::Member& member, const node::Principal& client);
// True for the requests that a running member serves by itself: reads, writes and those of sessions.
[[nodiscard]] bool is_for_member(const net::RequestBody& request);

// Estimates the bytes of memory that the request uses until it is answered.
[[nodiscard]] std::size_t memory_of(const net::RequestBody& request);

// Reserves memory for the request, and returns the reservation, or null if the request needs none. Keep the reservation
// until the request is answered, or until the watch ends. `in_flight` is the number of other requests on the same
// connection. Errors: busy.
[[nodiscard]] Result<std::shared_ptr<const void>> take_memory(const Options& options, const net::RequestBody& request,
                                                              std::size_t in_flight);

[[nodiscard]] net::Reply answer_is_too_large(std::size_t bytes);

}  // namespace zraft::host
