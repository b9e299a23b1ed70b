// SPDX-License-Identifier: Apache-2.0
//
// See port_memory.h.
#include "zraft/etcd/port_memory.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "zraft/etcd/calls/snapshot_calls.h"

namespace zraft::etcd {
namespace {

constexpr std::size_t mebibyte = std::size_t{1} << 20;
constexpr std::size_t gibibyte = std::size_t{1} << 30;
constexpr std::size_t plenty_of_memory = 64 * gibibyte;
// A node with at least this much memory lets a request load its whole result in one step, because even the store's
// largest possible result then takes only a small part of the memory.
constexpr std::size_t memory_for_bulk = 5 * gibibyte / 2;
// The memory budget for writing a snapshot. The node writes only as many at a time as fit into its memory limit, but
// at least one.
constexpr std::size_t memory_for_snapshot = 1300 * mebibyte;
// The memory budget for a call that returns a whole list without paging, such as all leases. The node runs only as many
// such calls at a time as fit into its memory limit, but at least one.
constexpr std::size_t memory_for_list = 256 * mebibyte;
constexpr std::size_t fields_of_operation = 12;
// A gRPC message may exceed the size limit of a request by this much, as in etcd.
constexpr std::size_t message_overhead = std::size_t{512} << 10;
// HTTP/2's default flow-control window (RFC 9113, 6.9.2). A client may send this much even if the server announces a
// smaller window.
constexpr std::size_t least_window = 65'535;

// Returns how many bytes of a large range or watch result are read at a time (one page), on a node with `limit` bytes
// of memory. A page is a small part of the memory, so that many clients can each hold one.
std::uint32_t page_bytes_for(std::size_t limit) {
  constexpr std::size_t page_bytes_min = std::size_t{64} << 10;
  return static_cast<std::uint32_t>(std::clamp<std::size_t>(limit / 2'048, page_bytes_min, range_page_bytes));
}

}  // namespace

PortMemory::PortMemory(std::shared_ptr<node::MemoryAccount> account)
    : account_(std::move(account)),
      limit_(account_ == nullptr ? plenty_of_memory : static_cast<std::size_t>(account_->limit())) {}

node::Allowance PortMemory::streams() const {
  return {account_, {.kind = node::MemoryKind::watches, .eighths = 6, .least = 4 * mebibyte}};
}

Limits PortMemory::limits_of_transport(const PortLimits& port) const {
  using enum node::MemoryKind;
  Limits limits;
  limits.connections = port.connections;
  limits.calls_per_connection = port.calls_per_connection;
  limits.streams = port.streams;
  limits.request_bytes = port.request_bytes;
  limits.message_bytes = port.request_bytes + message_overhead;
  limits.message_fields = operations_for(limit_) * fields_of_operation;
  const std::size_t spares = std::min(port.connections / 16, limit_ / (16 * mebibyte));
  limits.spare_connections = std::clamp<std::size_t>(spares, 16, limits.spare_connections);
  limits.first_window =
      static_cast<std::uint32_t>(std::clamp<std::size_t>(limit_ / 4'096, least_window, stream_window));

  limits.connection_bytes = {account_, {.kind = connections, .eighths = 6, .least = 8 * mebibyte}};
  limits.memory_bytes = {account_, {.kind = buffers, .eighths = 3, .least = 6 * mebibyte, .most = 256 * mebibyte}};
  limits.unread_bytes = node::Allowance(account_, {.kind = answers, .eighths = 2, .most = 256 * mebibyte});
  limits.call_bytes = {account_, {.kind = requests, .least = 3 * mebibyte, .most = gibibyte}};
  limits.waiting_bytes = {account_, {.kind = buffers, .eighths = 5, .least = 4 * mebibyte, .most = gibibyte}};
  // `admitted_bytes` must fit the largest request body, or such a request would block all others.
  const std::size_t body = limits.json_message_bytes();
  limits.admitted_bytes = {account_,
                           {.kind = requests, .eighths = 2, .least = std::max(body, 3 * mebibyte), .most = gibibyte}};
  return limits;
}

void PortMemory::set_in(ServedGroupOptions& group) const {
  using enum node::MemoryKind;
  group.watches.kept_bytes = {account_, {.kind = events, .eighths = 2, .most = 256 * mebibyte}};
  group.watches.revision_bytes = {account_, {.kind = events, .eighths = 6}};
  group.watches.page_bytes = group.page_bytes = page_bytes_for(limit_);
  group.kept_bytes = {account_, {.kind = answers, .eighths = 1, .most = 128 * mebibyte}};
  group.sorted_bytes = {account_, {.kind = answers, .eighths = 5}};
  group.has_room_for_bulk = limit_ >= memory_for_bulk;
  group.transaction_bytes = {account_, {.kind = requests, .eighths = 2, .most = gibibyte}};
  group.group.patient_bytes = {account_, {.kind = requests, .eighths = 2, .least = 3 * mebibyte, .most = gibibyte}};
  group.operations_in_memory = operations_for(limit_);
  group.whole_lists = std::clamp<std::size_t>(limit_ / memory_for_list, 1, group.whole_lists);
}

WatchLimits PortMemory::limits_of_watches(const PortLimits& port) const {
  return {
      .watches = streams(),
      .requests_bytes = {account_, {.kind = node::MemoryKind::requests, .least = 3 * mebibyte, .most = 256 * mebibyte}},
      .progress_interval = port.progress_interval};
}

node::Allowance PortMemory::renewals() const {
  return {account_, {.kind = node::MemoryKind::requests, .least = 3 * mebibyte, .most = gibibyte}};
}

std::size_t PortMemory::snapshots() const {
  return std::clamp<std::size_t>(limit_ / memory_for_snapshot, 1, snapshots_max);
}

}  // namespace zraft::etcd
