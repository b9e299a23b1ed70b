// SPDX-License-Identifier: Apache-2.0
//
// See link_rules.h.
#include "zraft/host/links/link_rules.h"

#include <algorithm>
#include <string>
#include <utility>
#include <variant>

#include "zraft/host/host_memory.h"
#include "zraft/host/log_reads.h"
#include "zraft/net/frame.h"
#include "zraft/net/peer_name.h"
#include "zraft/roles/access.h"

namespace zraft::host {
namespace {

constexpr std::size_t request_overhead_bytes = 600;
// The memory of each write in a batched request, besides its data.
constexpr std::size_t write_overhead_bytes = 200;
// If the budget for requests is larger than this, small requests are not worth counting.
constexpr std::size_t plenty_for_requests = std::size_t{512} << 20;
// A connection may have this many small requests in flight without reserving memory. So its client can keep its
// sessions alive even while other clients use up the memory.
constexpr std::size_t free_requests = 4;

std::size_t data_bytes_of(const net::RequestBody& request) {
  if (const auto* write = std::get_if<net::SessionWrite>(&request)) return write->data.bytes.size();
  if (const auto* writes = std::get_if<net::SessionWrites>(&request)) {
    return writes->commands.bytes() + writes->commands.size() * write_overhead_bytes;
  }
  if (const auto* proposal = std::get_if<net::Propose>(&request)) return proposal->data.size();
  if (const auto* query = std::get_if<net::Query>(&request)) return query->data.size();
  if (const auto* changes = std::get_if<net::QueryChanges>(&request)) return changes->data.size();
  if (const auto* read = std::get_if<net::ReadLog>(&request)) {
    // A ReadLog request is small, so the size limit of its answer is counted instead.
    return std::min<std::size_t>(read->bytes_max, LogReads::answer_bytes_max);
  }
  const auto* watch = std::get_if<net::Watch>(&request);
  return watch == nullptr ? 0 : 2 * watch->query.size() + watch->watchable.size() * request_overhead_bytes;
}

bool opens_session(const net::RequestBody& request) {
  if (const auto* write = std::get_if<net::SessionWrite>(&request)) return write->opening.has_value();
  if (const auto* writes = std::get_if<net::SessionWrites>(&request)) return writes->opening.has_value();
  return std::holds_alternative<net::OpenSession>(request);
}

std::unexpected<Error> no_memory(const Options& options) {
  return fail(Code::busy, "node " + options.name + " has no memory for more requests and watches; try again later");
}

// Reserves `size` bytes from Options::memory. If nothing else is reserved, a request of any size is admitted. The
// memory that the connection already holds is estimated as `in_flight` times `size`.
Result<std::shared_ptr<const void>> take_from(const Options& options, bool is_watch, std::size_t size,
                                              std::size_t in_flight) {
  const node::Allowance& all = is_watch ? options.memory->watches : options.memory->requests;
  if (!is_watch && size <= small_message_bytes && all.size() > plenty_for_requests) return nullptr;
  if (all.used() != 0 && !all.has_room(size, std::min(in_flight * size, all.used()))) return no_memory(options);
  return std::make_shared<const node::Allowance::Charge>(all, size);
}

}  // namespace

std::size_t memory_of(const net::RequestBody& request) { return request_overhead_bytes + data_bytes_of(request); }

// Watches are long-lived, so they may use only half of Options::request_memory. Any other request is admitted, whatever
// its size, while at least half of that memory is free.
Result<std::shared_ptr<const void>> take_memory(const Options& options, const net::RequestBody& request,
                                                std::size_t in_flight) {
  const std::shared_ptr<Options::RequestMemory>& memory = options.request_memory;
  if (memory == nullptr && options.memory == nullptr) return nullptr;
  if (options.memory != nullptr && opens_session(request)) {
    auto share = options.memory->sessions.take(session::session_bytes);
    if (share == nullptr) {
      return fail(Code::busy, "node " + options.name + " has no memory for more sessions; close some, or give it more");
    }
    if (std::holds_alternative<net::OpenSession>(request)) return share;
  }
  const bool is_watch = std::holds_alternative<net::Watch>(request);
  const std::size_t size = memory_of(request);
  if (!is_watch && size <= small_message_bytes && in_flight < free_requests) return nullptr;
  if (memory == nullptr) return take_from(options, is_watch, size, in_flight);
  const std::size_t used = memory->bytes;
  const std::size_t half = memory->bytes_max / 2;
  if (is_watch ? used + size > half : used > half && used + size > memory->bytes_max) return no_memory(options);
  memory->bytes += size;
  return std::shared_ptr<const void>(memory.get(), [memory, size](const void*) { memory->bytes -= size; });
}

bool is_open_to_all(const net::RequestBody& request) { return roles::right_of(request).user == roles::User::nobody; }

bool is_local_read(const net::RequestBody& request) {
  const auto* query = std::get_if<net::Query>(&request);
  if (query == nullptr) return std::holds_alternative<net::QueryChanges>(request);
  return query->consistency == net::Consistency::stale || query->consistency == net::Consistency::after;
}

bool is_node_of(const raft::Member& member, const node::Principal& client) {
  return client.may_be_host && client.has(net::name_in(member.peer));
}

bool is_for_member(const net::RequestBody& request) {
  return std::holds_alternative<net::Propose>(request) || std::holds_alternative<net::Query>(request) ||
         std::holds_alternative<net::QueryChanges>(request) || std::holds_alternative<net::OpenSession>(request) ||
         std::holds_alternative<net::SessionWrite>(request) || std::holds_alternative<net::KeepAlive>(request) ||
         std::holds_alternative<net::CloseSession>(request) || std::holds_alternative<net::SessionWrites>(request);
}

// Returns the error reply for an answer that does not fit into a frame. Its empty Data body tells the client not to
// retry the request.
net::Reply answer_is_too_large(std::size_t bytes) {
  Error why{Code::too_large, "the answer has " + std::to_string(bytes) + " bytes, and a message can have at most " +
                                 std::to_string(net::frame_body_max) + "; ask for less at a time. " +
                                 net::write_was_applied};
  return {.error = std::move(why), .body = net::Data{}, .cause = node::Cause::answer_is_too_large};
}

}  // namespace zraft::host
