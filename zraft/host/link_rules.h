// SPDX-License-Identifier: Apache-2.0
//
// What an incoming connection needs on the loop of the host (inbound.h) and on that of a shard (moved_link.h).
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>

#include "zraft/net/wire.h"

namespace zraft::host {

// Both loops count here, so the limits of a connection hold for all its work together.
struct LinkLoad {
  std::atomic<std::size_t> requests = 0;       // in progress
  std::atomic<std::size_t> bytes_to_host = 0;  // of frames that are posted from one loop to the other
  std::atomic<std::size_t> bytes_to_shard = 0;
  std::atomic<std::size_t> queued_bytes = 0;  // at the shard, a short time ago
};

constexpr const char* roles_have_changed = "the roles of its client have changed";
constexpr const char* reads_too_slowly = "it reads its answers too slowly (link_queue_bytes_max is reached)";

// True for the requests that a running member serves by itself: reads, writes and those of sessions.
[[nodiscard]] bool is_for_member(const net::RequestBody& request);

// Sends the reply, or an error if the reply is too large for a frame. `takes_objects`: the client has sent one.
void send_reply(node::Link& link, net::Reply&& reply, std::uint16_t version, bool takes_objects);

}  // namespace zraft::host
