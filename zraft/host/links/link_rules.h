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

// Both loops count here, so the limits of a connection hold for all its work together.
struct LinkLoad {
  std::atomic<std::size_t> requests = 0;       // requests in flight
  std::atomic<std::size_t> bytes_to_host = 0;  // bytes of frames in transit between the two loops
  std::atomic<std::size_t> bytes_to_shard = 0;
  std::atomic<std::size_t> queued_bytes = 0;  // a recent size of the send queue at the shard
  std::atomic<bool> is_closed = false;
  std::atomic<bool> is_sending_awaited = false;  // by the part at the host
};

constexpr std::size_t small_message_bytes = std::size_t{2} << 10;
constexpr const char* roles_have_changed = "the roles of its client have changed";

// True if the request needs no user.
[[nodiscard]] bool is_open_to_all(const net::RequestBody& request);
// True if the member would answer the request from its own state, without asking a leader.
[[nodiscard]] bool is_local_read(const net::RequestBody& request);
// True if this client's certificate is that of the member's node.
[[nodiscard]] bool is_node_of(const raft::Member& member, const node::Principal& client);
// True for the requests that a running member serves by itself: reads, writes and those of sessions.
[[nodiscard]] bool is_for_member(const net::RequestBody& request);

[[nodiscard]] std::size_t memory_of(const net::RequestBody& request);  // roughly, until its answer

// Returns the memory that the request holds until its answer, or a watch until its end. It is null if the request is
// not counted. `in_flight`: the other requests of its connection. Errors: busy.
[[nodiscard]] Result<std::shared_ptr<const void>> take_memory(const Options& options, const net::RequestBody& request,
                                                              std::size_t in_flight);

[[nodiscard]] net::Reply answer_is_too_large(std::size_t bytes);

}  // namespace zraft::host
