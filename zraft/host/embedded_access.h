// SPDX-License-Identifier: Apache-2.0
//
// Checks what the clients of a front end may do. The loop of the host knows the roles, so the answer comes later, on
// the loop of the front end. The same holds for the numbers of a member.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "zraft/host/embed.h"
#include "zraft/monitoring/member_load.h"
#include "zraft/net/event_loop.h"
#include "zraft/net/wire.h"

namespace zraft::host {

class EmbeddedAccess {
 public:
  struct Allowed {
    net::RequestBody request;  // names the client where it belongs to one
    // Takes the outcome of the request, for the audit log. Null: the log does not include it.
    std::move_only_function<void(const Error& outcome)> audited;
  };

  // The host and the loop must outlive it.
  EmbeddedAccess(EmbeddedHost& host, net::EventLoop& loop) : host_(host), loop_(loop) {}
  // Waits until the host uses the loop no more. Requires: the loop does not run.
  ~EmbeddedAccess();
  EmbeddedAccess(const EmbeddedAccess&) = delete;
  EmbeddedAccess& operator=(const EmbeddedAccess&) = delete;

  // Errors: those of Host::authorise.
  void check(const node::Principal& client, std::string from, net::RequestBody request,
             std::move_only_function<void(Result<Allowed>)> then);
  // See Host::allows_all_keys(). A caller that skips check() then saves two changes of the thread. False until the
  // first check() has ended.
  [[nodiscard]] bool allows_all_keys(const std::string& group) const;
  // Nothing: no member of the group runs here.
  void read_load(std::string group, std::move_only_function<void(std::optional<monitoring::MemberLoad>)> then);

 private:
  EmbeddedHost& host_;
  net::EventLoop& loop_;
  std::shared_ptr<const std::atomic<bool>> allows_all_keys_;
  const std::shared_ptr<bool> is_in_use_ = std::make_shared<bool>(true);  // for the loop of the host only
};

}  // namespace zraft::host
