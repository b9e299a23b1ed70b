// SPDX-License-Identifier: Apache-2.0
//
// See memory_settings.h.
#include "server/memory_settings.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "server/memory_limit.h"
#include "zraft/host/host_memory.h"
#include "zraft/net/frame.h"

namespace zraft::server {
namespace {

constexpr std::uint64_t mebibyte = std::uint64_t{1} << 20;
constexpr std::uint64_t memory_min = 16 * mebibyte;
// Queue limits scale with the node's memory, but stop shrinking below this amount of memory.
constexpr std::uint64_t small_memory = 256 * mebibyte;
constexpr std::uint64_t plenty_of_memory = 4'096 * mebibyte;
constexpr std::uint64_t quota_share = 3;
constexpr std::uint64_t native_operation_bytes = 512;  // memory for one operation while its transaction is applied

class Fitting {
 public:
  Fitting(std::uint64_t memory, std::vector<std::string>& notes) : memory_(memory), notes_(notes) {}

  // Lowers `value` to `most` if it is larger. Adds a note about that, unless the value was the default.
  template <class Number>
  void limit(std::string_view name, Number& value, Number by_default, std::uint64_t most) const {
    if (std::cmp_less_equal(value, most)) return;
    if (value != by_default) {
      notes_.push_back(std::string(name) + " is reduced from " + std::to_string(value) + " to " + std::to_string(most) +
                       ", because this node may use " + mebibytes_of(memory_) + " of memory; give it more");
    }
    value = static_cast<Number>(most);
  }

  // Calls limit(). The cap is `usual` if `value` is the default, and twice `usual` if the operator has changed `value`.
  template <class Number>
  void lower(std::string_view name, Number& value, Number by_default, std::uint64_t usual) const {
    limit(name, value, by_default, value == by_default ? usual : 2 * usual);
  }

 private:
  const std::uint64_t memory_;
  std::vector<std::string>& notes_;
};

// Lowers the log's limits so that the log fits into `log_bytes` of memory. Half of `log_bytes` is for the entries
// between two snapshots. The rest is for the entries that arrive while a snapshot is written.
void fit_log(host::Options& options, std::uint64_t log_bytes, const Fitting& fit) {
  const host::Options usual;
  const std::uint64_t command = options.command_bytes_max;
  fit.lower("uncommitted_bytes_max", options.uncommitted_bytes_max, usual.uncommitted_bytes_max,
            std::max(command / 2 * 3, log_bytes / 8));
  fit.lower("log_bytes_retained", options.log_bytes_retained, usual.log_bytes_retained, log_bytes / 16);
  fit.lower("snapshot_bytes", options.snapshots.bytes, usual.snapshots.bytes,
            std::max(std::min(4 * command, 16 * mebibyte), log_bytes / 2));
  const std::uint64_t needed =
      options.snapshots.bytes / 2 * 3 + options.uncommitted_bytes_max + options.log_bytes_retained;
  // If snapshots.bytes is 0, allow four times `log_bytes`. The log then needs more room, because a snapshot begins only
  // when the logs take a quarter of the node's free memory (see MemoryAccount).
  fit.lower("log_bytes_max", options.log_bytes_max, usual.log_bytes_max,
            options.snapshots.bytes == 0 ? 4 * log_bytes : std::max(needed, log_bytes));
}

void fit_links(host::Options& options, std::uint64_t memory, const Fitting& fit) {
  const host::Options usual;
  const std::uint64_t part = std::max(memory, small_memory) / 256;
  fit.lower("link_queue_bytes_max", options.link_queue_bytes_max, usual.link_queue_bytes_max,
            std::max(32 * part, options.command_bytes_max + 4 * mebibyte));
  fit.lower("watch_queue_bytes_max", options.watch_queue_bytes_max, usual.watch_queue_bytes_max, 4 * part);
  fit.lower("watch_history_bytes", options.watch_history_bytes, usual.watch_history_bytes, 8 * part);
  fit.lower("greeting_links_max", options.greeting_links_max, usual.greeting_links_max, part / 8'192);
  if (memory < plenty_of_memory) options.query_queue_bytes_max = 2 * part;
}

// Raises the log and network limits in `fitted`, so that the largest command that `configured` allows still fits. A
// node with little memory may refuse large commands from its own clients. But it must still replicate every command
// that a leader on another node has accepted.
void raise_limits_for_peers(host::EmbedOptions& fitted, const host::EmbedOptions& configured) {
  host::Options& own = fitted.host;
  const std::size_t command = std::min(configured.host.command_bytes_max, net::frame_body_max);
  if (command <= own.command_bytes_max) return;
  own.memory->command_bytes_of_peers = command;
  own.log_bytes_max += command - own.command_bytes_max;
  own.link_queue_bytes_max = std::max(own.link_queue_bytes_max, command + mebibyte);
  fitted.inbound_bytes_max = std::max(configured.inbound_bytes_max, own.link_queue_bytes_max);
}

}  // namespace

std::uint64_t memory_for_store(std::uint64_t bytes) { return bytes * quota_share; }

// Also lowers max_segment_size, although that is a size on disk: at startup, each shard reads one whole log segment at
// a time into memory.
Result<Settings> fit_into_memory(Settings settings, std::uint64_t memory, std::vector<std::string>& notes) {
  if (memory < memory_min) {
    return fail(Code::bad_request, "this node may use " + mebibytes_of(memory) + " of memory, and needs at least " +
                                       mebibytes_of(memory_min) + "; raise its limit, or memory_bytes_max");
  }
  const Fitting fit(memory, notes);
  const Settings usual;
  const Settings configured = with_limits_for_etcd(settings);
  const std::uint64_t request = host::request_bytes_for(memory);
  fit.limit("etcd_request_bytes_max", settings.etcd.request_bytes, usual.etcd.request_bytes, request);
  fit.limit("etcd_operations_max", settings.etcd.operations, usual.etcd.operations, etcd::operations_for(memory));
  host::Options& given = settings.host.host;
  fit.limit("command_bytes_max", given.command_bytes_max, usual.host.host.command_bytes_max,
            host::command_bytes_for(memory));
  fit.limit(
      "max_segment_size", given.max_segment_size, usual.host.host.max_segment_size,
      std::max<std::uint64_t>(std::max(memory, small_memory / 2) / 8 / settings.host.shards / mebibyte, 1) * mebibyte);
  settings = with_limits_for_etcd(std::move(settings));

  settings.kv.operations_max = memory / 8 / native_operation_bytes;
  host::Options& host = settings.host.host;
  host.quota_bytes = memory / quota_share;
  fit_log(host, memory / 8, fit);
  fit_links(host, memory, fit);
  host.memory = host::host_memory_of(std::make_shared<node::MemoryAccount>(memory, quota_share));
  raise_limits_for_peers(settings.host, configured.host);
  return settings;
}

http::AdminLimits admin_limits_of(const std::shared_ptr<node::MemoryAccount>& account) {
  const std::uint64_t memory = std::max(static_cast<std::uint64_t>(account->limit()), small_memory);
  return {.memory_bytes = std::min<std::uint64_t>(memory / 64, http::AdminLimits().memory_bytes), .account = account};
}

}  // namespace zraft::server
