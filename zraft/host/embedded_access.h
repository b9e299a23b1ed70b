// SPDX-License-Identifier: Apache-2.0
//
// Passes changes of the roles, and the metrics of a member, from the loop of the host to the loop of a front end.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "zraft/base/move_only_function.h"
#include "zraft/host/embed.h"
#include "zraft/monitoring/measurements.h"
#include "zraft/monitoring/member_load.h"
#include "zraft/net/event_loop.h"
#include "zraft/roles/role_followers.h"

namespace zraft::host {

class EmbeddedAccess {
 public:
  // The host and the loop must outlive this object.
  EmbeddedAccess(EmbeddedHost& host, net::EventLoop& loop) : host_(host), loop_(loop) {}
  // Waits until the host no longer uses the loop. Requires: the loop does not run.
  ~EmbeddedAccess();
  EmbeddedAccess(const EmbeddedAccess&) = delete;
  EmbeddedAccess& operator=(const EmbeddedAccess&) = delete;

  // Calls the listener after each change of the roles.
  void listen(std::function<void(const roles::HasLost&)> listener);
  // Reads the metrics of the group's member on this host. `then` gets nullopt if no such member runs here.
  void read_load(std::string group, MoveOnlyFunction<void(std::optional<monitoring::MemberLoad>)> then);

  // Receives the measurements of the whole host, and the largest lag of its members in entries (Host::read_lag()).
  using TakeLoad = MoveOnlyFunction<void(monitoring::Load load, std::optional<std::uint64_t> lag)>;
  void read_host_load(TakeLoad then);

 private:
  EmbeddedHost& host_;
  net::EventLoop& loop_;
  const std::shared_ptr<bool> is_in_use_ = std::make_shared<bool>(true);  // accessed only on the host's loop
};

}  // namespace zraft::host
