// SPDX-License-Identifier: Apache-2.0
//
// Checks what the clients of a front end may do. The loop of the host knows the roles, so the answer comes later, on
// the loop of the front end. The same holds for the metrics of a member.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/host/embed.h"
#include "zraft/monitoring/member_load.h"
#include "zraft/net/event_loop.h"
#include "zraft/net/wire.h"
#include "zraft/roles/rights_table.h"
#include "zraft/roles/role_followers.h"

namespace zraft::host {

class EmbeddedAccess {
 public:
  struct Allowed {
    net::RequestBody request;  // the request, with the client's name filled in where it needs one
    // Records the outcome of the request in the audit log. Null: the request is not audited.
    MoveOnlyFunction<void(const Error& outcome)> audited;
  };

  // The host and the loop must outlive this object.
  EmbeddedAccess(EmbeddedHost& host, net::EventLoop& loop) : host_(host), loop_(loop) {}
  // Waits until the host no longer uses the loop. Requires: the loop does not run.
  ~EmbeddedAccess();
  EmbeddedAccess(const EmbeddedAccess&) = delete;
  EmbeddedAccess& operator=(const EmbeddedAccess&) = delete;

  // Errors: those of Access::authorise.
  void check(const node::Principal& client, std::string from, net::RequestBody request,
             MoveOnlyFunction<void(Result<Allowed>)> then);
  // See Access::permit().
  void permit(const node::Principal& client, std::string from, const roles::Right& right, std::string group,
              MoveOnlyFunction<void(Result<>)> then);
  // Calls the listener after each change of the roles.
  void listen(std::function<void(const roles::HasLost&)> listener);
  // See Access::allows_all_keys(). While this is true, a caller may skip check() and save two thread switches. False
  // until the first check() has ended.
  [[nodiscard]] bool allows_all_keys(const std::string& group) const;
  // Reads the metrics of the group's member on this host. `then` gets nothing if no such member runs here.
  void read_load(std::string group, MoveOnlyFunction<void(std::optional<monitoring::MemberLoad>)> then);

 private:
  using Task = MoveOnlyFunction<void(Host*)>;  // not a reference, because the type is incomplete
  void at_host(Task task);

  EmbeddedHost& host_;
  net::EventLoop& loop_;
  std::shared_ptr<const std::atomic<bool>> allows_all_keys_;
  std::vector<Task> waiting_;  // for Access::when_roles_asked(), and only on the host's loop
  const std::shared_ptr<bool> is_in_use_ = std::make_shared<bool>(true);  // accessed only on the host's loop
};

}  // namespace zraft::host
