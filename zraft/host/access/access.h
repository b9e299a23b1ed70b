// SPDX-License-Identifier: Apache-2.0
//
// Decides what a client may do, over whichever protocol it asks, and writes the audit log. The rules are in
// roles/access.h, and the RoleKeeper knows the roles. All methods run on the loop of the host.
//
// The audit log has lines that say which client requested what, and the outcome. Only clients with a certificate have
// names, so there is no audit log without TLS.
//
// `client` is the certificate of the client; null: there is no TLS. `from` is its address, for the audit log.
#pragma once

#include <atomic>

#include "zraft/host/access/role_keeper.h"
#include "zraft/roles/rights_table.h"
#include "zraft/roles/role_followers.h"

namespace zraft::host {

// Takes the outcome of a request, for the audit log. Null: the log does not include this request.
using Audited = MoveOnlyFunction<void(const Error& outcome)>;

class Access {
 public:
  Access(const Surroundings& around, const Formations& formations);

  [[nodiscard]] RoleKeeper& keeper() { return keeper_; }
  // The listener is called after each change of the roles, until it returns false.
  void listen(std::function<bool(const roles::HasLost&)> listener) { listeners_.push_back(std::move(listener)); }

  // --- for front ends ---
  // Checks whether a client may send this request, and signs it, for requests that a front end sends for its client.
  // The caller reports the outcome. Errors: see roles/access.h.
  [[nodiscard]] Result<Audited> authorise(const node::Principal& client, const std::string& from,
                                          net::RequestBody& request);
  // The same for a route or a call; see roles::check_right(). With an empty `from`, a refusal is not logged.
  [[nodiscard]] Result<> permit(const node::Principal& client, const std::string& from, const roles::Right& right,
                                const std::string& group);
  // Runs the task at once, unless the host has just started and is asking the other nodes whether there are roles.
  void when_roles_asked(node::Task task) { keeper_.is_starting() ? keeper_.after_look(std::move(task)) : task(); }
  // True while authorise() would allow every read and write outside the group `_roles`, and log none of them. Any
  // thread may read the flag.
  [[nodiscard]] std::shared_ptr<const std::atomic<bool>> allows_all_keys() const { return allows_all_keys_; }
  // Serves a request of a front end of this process, after the checks that one on a connection would get.
  void serve_front_end(net::Request&& request, Answer answer, bool may_wait = true);

  // --- for connections ---
  // True if the rights of the client depend on what the other nodes answer. A client repeats only reads and writes.
  [[nodiscard]] bool needs_look(const roles::Rights& rights, const net::RequestBody& request);
  // The checks of a request that has its `outsider`. Afterwards it names its client.
  [[nodiscard]] Result<> admit(const roles::Rights& rights, const node::Principal* client, const std::string& from,
                               net::Request& request);
  // The same for a snapshot. `caller`: see net::Request::outsider.
  [[nodiscard]] Result<> admit_to_snapshot(roles::Rights rights, const node::Principal* client, const std::string& from,
                                           const node::Principal* caller, bool is_host);
  // Whether the outcome of this request is logged. Any loop may call it.
  [[nodiscard]] bool is_audited(const node::Principal* client, const net::RequestBody& request) const;
  [[nodiscard]] Audited audited(const node::Principal& client, const std::string& from,
                                const net::RequestBody& request);

 private:
  static constexpr std::uint64_t refusals_per_second = 10;  // in the log, so that a client cannot fill it

  [[nodiscard]] Result<> check(const roles::Rights& rights, const node::Principal* client, const std::string& from,
                               const net::RequestBody& request);
  [[nodiscard]] Result<> check_peers_only(const node::Principal* caller) const;
  void log_refusal(const std::string& from, const Error& why);
  void on_roles_changed(const roles::KnownRoles& before);

  const Surroundings around_;
  HostContext& host_ = around_.host;
  snapshots::RateLimiter refusals_{host_.loop(), refusals_per_second};
  std::uint64_t unreported_ = 0;  // refusals
  const std::shared_ptr<std::atomic<bool>> allows_all_keys_ = std::make_shared<std::atomic<bool>>(false);
  std::vector<std::function<bool(const roles::HasLost&)>> listeners_;
  RoleKeeper keeper_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::host
