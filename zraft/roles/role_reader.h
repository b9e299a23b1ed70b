// SPDX-License-Identifier: Apache-2.0
//
// Reads the roles of clients from the member of the group `_roles` on this host, after its start and after each change.
// If the group loses its majority, the roles that were read last stay in force.
//
// A member that restarts or joins may not have applied the newest roles yet. Until it has reached the commit index of
// the leader, it reports them as unknown.
#pragma once

#include <functional>
#include <optional>

#include "zraft/base/log_sink.h"
#include "zraft/node/loop.h"
#include "zraft/node/node.h"
#include "zraft/roles/roles.h"

namespace zraft::roles {

[[nodiscard]] Bytes query_of_roles();
[[nodiscard]] Result<Roles> roles_in_answer(BytesView answer);
// All that the members of the group show.
[[nodiscard]] KnownRoles unknown_roles_of(raft::GroupId group, const raft::Membership& membership);

class RoleReader {
 public:
  using Report = std::function<void(KnownRoles)>;

  // All references must outlive this object. `unapplied`: newer roles in the log than the state has.
  RoleReader(node::Loop& loop, node::Node& node, const LogSink& log_sink, Report report,
             std::optional<Roles> unapplied);
  ~RoleReader() { loop_.cancel(timer_); }
  RoleReader(const RoleReader&) = delete;
  RoleReader& operator=(const RoleReader&) = delete;

  // The state or the members of the group may have changed.
  void on_changed();

 private:
  void read();
  void on_answer(const node::Reply& reply);
  void report(KnownRoles::State state, Roles roles) const;

  node::Loop& loop_;
  node::Node& node_;
  const LogSink& log_sink_;
  const Report report_;
  bool is_current_;      // this member has applied everything that was committed before its start
  node::TimerId timer_;  // for the next read
  bool is_due_ = false;
  node::Lifetime lifetime_;
};

}  // namespace zraft::roles
