// SPDX-License-Identifier: Apache-2.0
//
// The one place that decides what the roles allow, and the audit log. Invariants:
//   1. A host serves no request without its Caller.
//   2. Code that executes a request, or sends it to another node, checks it with the guard at that moment, and again
//      after any wait.
//   3. A front end may check earlier, so that it can refuse a request at once. Rule 2 still holds for that request.
//   4. While the roles are unknown, the guard returns the error `loading`.
//
// The audit log says which client requested what, and the outcome. Only clients with a certificate have names, so there
// is no audit log without TLS. Any thread may call any method.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "zraft/base/log_sink.h"
#include "zraft/base/move_only_function.h"
#include "zraft/kv/accounts.h"
#include "zraft/net/requester.h"
#include "zraft/node/loop.h"
#include "zraft/roles/access.h"

namespace zraft::roles {

// Identifies who has sent a request to this node.
class Caller {
 public:
  // The caller of a request that this process makes for its own work. Such a request is always allowed.
  // `handle` identifies the LocalMember that sends the request, and is 0 for other requests.
  [[nodiscard]] static Caller this_node(std::uint64_t handle = 0) { return Caller(handle); }
  Caller(std::shared_ptr<const node::Principal> sender, net::Requesters requesters, std::uint64_t link = 0)
      : sender_(std::move(sender)), requesters_(std::move(requesters)), link_(link), is_this_node_(false) {}

  // The certificate of the direct sender: the other side of the connection, or the HTTP or etcd server that passes the
  // request on. Null if the sender is a node without a certificate. Its Principal::may_be_host is set only if the
  // sender has also introduced itself as a node.
  [[nodiscard]] const std::shared_ptr<const node::Principal>& sender() const { return sender_; }
  [[nodiscard]] const net::Requesters& requesters() const { return requesters_; }
  [[nodiscard]] std::uint64_t link() const { return link_; }  // the number of the connection; 0: inside this process
  [[nodiscard]] std::uint64_t handle() const { return handle_; }
  [[nodiscard]] bool is_this_node() const { return is_this_node_; }

 private:
  explicit Caller(std::uint64_t handle) : handle_(handle) {}

  std::shared_ptr<const node::Principal> sender_;
  net::Requesters requesters_;
  std::uint64_t link_ = 0;
  std::uint64_t handle_ = 0;
  bool is_this_node_ = true;
};

// The guard's decision that a request is allowed.
struct Verdict {
  // If not empty, each key attached to a lease that the request names must have one of these prefixes. Only the store
  // knows the attached keys, so pass the prefixes to the store as kv::Caller::lease_keys.
  std::vector<kv::KeyPrefix> lease_keys = {};
  // The roles on which the decision was based; null if it did not depend on roles.
  std::shared_ptr<const KnownRoles> roles = {};
};

// A callback that writes the outcome of a request to the audit log. Null if the request is not audited.
using Audited = MoveOnlyFunction<void(const Error& outcome)>;

class Guard {
 public:
  struct Settings {
    std::string node = {};  // the name of this node
    bool serves_only_peers = false;
    bool logs_changes = false;  // log changes of groups, members and roles, and refused requests
    bool logs_writes = false;
    LogSink log = {};
  };
  explicit Guard(Settings settings) : settings_(std::move(settings)) {}

  void set_roles(KnownRoles roles);
  [[nodiscard]] std::shared_ptr<const KnownRoles> roles() const;

  // --- decisions. Errors: denied, loading, and those of access.h ---

  // Decides whether the request is allowed. `keys` is the function that extracts the keys from a command of the group's
  // state machine, or an error if this node has no such function. If the request concerns a session, admit() adds the
  // client's name to the request, so that it can affect only that client's sessions.
  [[nodiscard]] Result<Verdict> admit(const Caller& caller, net::RequestBody& request, Instant now,
                                      const Result<KeyFinder>& keys = kv::key_finder());
  // Decides whether a caller that is not a member of a group may fetch a snapshot of that group (FetchSnapshot).
  [[nodiscard]] Result<> admit_to_snapshot(const Caller& caller, Instant now);
  // Checks that a verdict still holds after a wait. Errors: busy, so that the client sends the request again.
  [[nodiscard]] Result<> confirm(const Verdict& verdict, const net::Requesters& clients) const;

  // --- for front ends ---

  // Refuses a request that admit() would refuse now. The exception is the error `loading` while this node starts or
  // forms its first group: the roles are not known yet, and the request can wait for them.
  [[nodiscard]] Result<> refuse_early(const net::Requesters& clients, net::RequestBody request, Instant now);
  // True while all reads and writes outside of the group `_roles` are allowed, and none of them is logged.
  [[nodiscard]] bool is_open() const { return is_open_; }
  // True if the client may write every key of the group, so that its requests can be batched with those of others.
  [[nodiscard]] bool may_write_all(const net::Requester& client, const std::string& group) const;
  // Decides whether the client may use an HTTP route or a gRPC call; see roles::check_right(). Rights for keys are not
  // checked here, but later by admit(). Calls `then` at once, unless the node has just started and is still polling the
  // other nodes for the roles. Requires: the guard outlives the tasks of the loop.
  void admit_route(node::Loop& loop, std::shared_ptr<const net::Requester> client, const Right& right,
                   std::string group, MoveOnlyFunction<void(const Result<>&)> then);

  // --- the audit log ---

  [[nodiscard]] bool is_audited(const net::RequestBody& request) const;
  [[nodiscard]] Audited audited(const net::Requester& client, const net::RequestBody& request,
                                const Result<KeyFinder>& keys = kv::key_finder()) const;
  void log_refusal(const net::Requester& client, const Error& why, Instant now);

 private:
  [[nodiscard]] Result<> check_peers_only(const Caller& caller) const;
  [[nodiscard]] std::unexpected<Error> refuse(const Caller& caller, Error why, Instant now);

  const Settings settings_;
  std::atomic<bool> is_open_ = false;
  mutable std::mutex mutex_;  // guards the members below
  std::shared_ptr<const KnownRoles> roles_ = std::make_shared<KnownRoles>(KnownRoles::State::unknown);
  Instant second_end_;
  std::uint64_t logged_ = 0;  // the number of refused requests in the current second, to limit how many are logged
  std::uint64_t unreported_ = 0;
};

[[nodiscard]] Rights rights_of(const KnownRoles& known, const net::Requester& client);

}  // namespace zraft::roles
