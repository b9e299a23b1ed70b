// SPDX-License-Identifier: Apache-2.0
//
// Rules and counters of an incoming connection, shared by the host's loop (inbound.h) and a shard's (moved_link.h).
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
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
};

// Lets a query learn that its connection has closed.
void tie_to_link(net::RequestBody& request, const std::shared_ptr<LinkLoad>& load);

constexpr std::size_t small_message_bytes = std::size_t{2} << 10;
constexpr const char* roles_have_changed = "the roles of its client have changed";
constexpr const char* reads_too_slowly = "it reads its answers too slowly (link_queue_bytes_max is reached)";

// True for the requests that a running member serves by itself: reads, writes and those of sessions.
[[nodiscard]] bool is_for_member(const net::RequestBody& request);

// Returns the memory that the request holds until its answer, or a watch until its end. It is null if the request is
// not counted. `in_flight`: the other requests of its connection. Errors: busy.
[[nodiscard]] Result<std::shared_ptr<const void>> take_memory(const Options& options, const net::RequestBody& request,
                                                              std::size_t in_flight);

// Sends the reply, or an error if the reply is too large for a frame. `takes_objects`: the client has sent an object.
void send_reply(node::Link& link, net::Reply&& reply, std::uint16_t version, bool takes_objects);

}  // namespace zraft::host
