// SPDX-License-Identifier: Apache-2.0
//
// The groups that requests to the admin port address. All requests for a group share one client, which reaches this
// node without a socket. Each request names its HTTP client, so that the node's guard can decide (roles/guard.h).
// Everything runs on the loop of the server.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "zraft/admin/async_admin.h"
#include "zraft/base/move_only_function.h"
#include "zraft/client/kv_client.h"
#include "zraft/client/watches.h"
#include "zraft/client/writes/proposer.h"
#include "zraft/http/call.h"
#include "zraft/roles/guard.h"
#include "zraft/roles/role_followers.h"

namespace zraft::http {

class GroupRequests {
 public:
  template <class Value>
  using Then = MoveOnlyFunction<void(Value)>;

  GroupRequests(node::Loop& loop, node::Network& network, const client::Settings& settings, Random random);

  // Runs the query. `then` gets an answer whose type matches the query, or an error.
  void read(const net::Requesters& requesters, const kv::Query& query, net::ReadChoice choice,
            Then<Result<kv::Answer>> then);
  // Commits the transaction. If `caller` is not null, the request is cancelled soon after the HTTP client of `caller`
  // has disconnected. The same holds for repeat().
  void commit(const net::Requesters& requesters, const kv::Transaction& transaction,
              Then<Result<client::Committed>> then, const CallPtr& caller = nullptr);
  // Checks that the group is a key-value store. Call it before a write, which another state machine could misinterpret.
  void check_store(Then<Result<>> then);
  // Sends a request and retries it as needed. `refresh` may update the request before each attempt.
  // Requires: the group detects duplicates of this request.
  void repeat(const net::Requesters& requesters, net::RequestBody request, Then<client::Repeated> then,
              Then<net::RequestBody&> refresh = nullptr, const CallPtr& caller = nullptr);
  void status(Duration timeout, Then<std::vector<client::MemberStatus>> then);

  [[nodiscard]] Duration request_time() const;
  [[nodiscard]] Instant deadline() const { return loop_.now() + request_time(); }
  [[nodiscard]] node::Loop& loop() { return loop_; }
  [[nodiscard]] client::AsyncClient& client() { return client_; }
  [[nodiscard]] client::Watches& watches() { return watches_; }
  [[nodiscard]] Random fork_random() { return random_.fork(); }
  // Returns a token that marks the group as in use: is_idle() is false while a copy of the token exists.
  [[nodiscard]] std::shared_ptr<void> presence() const { return presence_; }
  [[nodiscard]] bool is_idle() const { return presence_.use_count() == 1; }

 private:
  void cancel_when_left(std::weak_ptr<Call> caller, std::function<void()> cancel);

  node::Loop& loop_;
  Random random_;
  client::AsyncClient client_;
  client::Proposer writes_;
  client::Watches watches_;
  client::StatusReader members_;
  bool is_store_ = false;
  const std::shared_ptr<char> presence_ = std::make_shared<char>();
  node::Lifetime lifetime_;
};

class Groups {
 public:
  using Then = MoveOnlyFunction<void(GroupRequests& group, net::RequestBody& request)>;

  // `node` holds the client settings that all groups share. It names no group.
  Groups(node::Loop& loop, node::Network& network, client::Settings node, Random random, roles::Guard& guard);

  // Calls `then` with the group's GroupRequests, which lives at least as long as the call. `then` also gets `wanted`,
  // restricted to the client's own sessions. If the client is already known to lack the rights for `wanted`, refuses
  // the call instead.
  void open(const CallPtr& call, const std::string& group, net::RequestBody wanted, Then then);
  // Like open(), for a write to the keys of the group that the request names.
  void open_to_write(const CallPtr& call, const kv::Command& wanted, Then then);
  // Runs the query, and calls `then` with the answer. Refuses the call if the query fails.
  void read(const CallPtr& call, const kv::Query& query, net::ReadChoice choice,
            GroupRequests::Then<const kv::Answer&> then);
  // Calls `end` as soon as a change of the access roles forbids the call's client to send `wanted`. This is for calls
  // that wait for a long time.
  void follow_roles(const CallPtr& call, net::RequestBody wanted, std::function<void(Call&, const Error&)> end);
  void on_roles_changed(const roles::HasLost& has_lost) const { role_subscribers_.tell(has_lost); }

 private:
  struct Open {
    std::unique_ptr<GroupRequests> group;
    // The value of the counter `uses_` when this group was last used. The lowest value marks the least recently used
    // group.
    std::uint64_t used = 0;
  };
  [[nodiscard]] GroupRequests& group(const std::string& name);

  node::Loop& loop_;
  node::Network& network_;
  const client::Settings node_;
  Random random_;
  roles::Guard& guard_;
  std::map<std::string, Open> groups_;
  std::uint64_t uses_ = 0;
  roles::RoleSubscribers role_subscribers_;
};

}  // namespace zraft::http
