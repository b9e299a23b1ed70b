// SPDX-License-Identifier: Apache-2.0
//
// The watches that were set over one connection. They live on the loop that has the connection's socket, so events from
// that loop's shard need no other thread. The host's loop only admits the requests that set and cancel watches.
//
// The answer to a Watch and all events of a group take the same path, so they arrive in order. A progress event relies
// on this order, because it covers all watches of the connection.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "zraft/base/move_only_function.h"
#include "zraft/host/shards.h"

namespace zraft::host {

class Links;
class ServedLink;

class LinkWatches {
 public:
  using Task = MoveOnlyFunction<void(LinkWatches*)>;  // the argument is null if the connection is closed

  LinkWatches(Links& links, ServedLink& connection) : links_(links), connection_(connection) {}

  // Serves and answers a Watch. `shard`: the shard of the watched group. `memory` is held until the watch ends.
  void set(net::Request request, std::size_t shard, std::shared_ptr<const void> memory);
  void cancel(std::uint64_t watch);
  // Closes the connection if it has watches. The client then reconnects and requests them again, so each watch is
  // checked again like a new one.
  void close_if_any(const std::string& why);
  void end_all();
  void tell(const WatchNotification& notification);

 private:
  struct Place {
    std::size_t shard = 0;
    std::string group;
    std::shared_ptr<const void> memory;
  };

  static void unwatch_later(Links& links, Place place, session::WatchId watch);
  [[nodiscard]] session::WatchId id_of(std::uint64_t request) const;
  void at(std::size_t shard, Shards::Task task);
  void cut_off();
  void send_event(const WatchNotification& notification);

  Links& links_;
  ServedLink& connection_;
  // The shard, group and memory of each watch, by the id of the request that created the watch.
  std::map<std::uint64_t, Place> places_;
  std::size_t unanswered_ = 0;
};

}  // namespace zraft::host
