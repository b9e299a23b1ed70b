// SPDX-License-Identifier: Apache-2.0
//
// The watches that were set over one connection. They live on the loop that has the connection's socket, so the events
// of that shard need no other thread. The host only admits the requests that set and cancel watches.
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
#include "zraft/host/host.h"

namespace zraft::host {

class Host::LinkWatches {
 public:
  using Task = MoveOnlyFunction<void(LinkWatches*)>;  // null: the connection is closed

  // Sends an event over the connection of its watch. Call it on the loop of shard `from`. A client that reads too
  // slowly loses all its watches, and gets an error for each. So it never slows down the group.
  static void deliver(Host& host, std::size_t from, const WatchTold& told);

  // `home`: the shard on whose loop this object is used. `remote`: the client's address, for the log.
  LinkWatches(Host& host, std::size_t home, std::uint64_t link, std::string remote, ServedLink& connection);

  // Serves and answers a Watch. `shard`: the shard of the watched group. `memory` is held until the watch ends.
  void set(net::Request request, std::size_t shard, std::shared_ptr<const void> memory);
  void cancel(std::uint64_t watch);
  // Closes the connection if it has watches. The client sets them again, and each is admitted anew.
  void close_if_any(const std::string& why);
  void end_all();

 private:
  struct Place {
    std::size_t shard = 0;
    std::string group;
    std::shared_ptr<const void> memory;
  };

  // Returns the watches of `link`, or null if they are not on the loop of `shard`. The caller runs on that loop.
  [[nodiscard]] static LinkWatches* find(Host& host, std::size_t shard, std::uint64_t link);
  // Runs the task on the loop that has the watches of this connection.
  static void reach(Host& host, std::size_t from, std::uint64_t link, Task task);
  static void unwatch_later(Host& host, Place place, session::WatchId watch);
  void at(std::size_t shard, Host::Task task);
  void tell(const WatchTold& told);
  void cut_off();
  void send_event(const WatchTold& told);

  Host& host_;
  const std::size_t home_;
  const std::uint64_t link_;
  const std::string remote_;
  ServedLink& connection_;
  std::map<std::uint64_t, Place> places_;  // by the id of the request that set the watch
  std::size_t unanswered_ = 0;
};

}  // namespace zraft::host
