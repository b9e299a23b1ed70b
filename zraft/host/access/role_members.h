// SPDX-License-Identifier: Apache-2.0
//
// Keeps the members of the group `_roles` in step with those of the other groups:
//   - A node joins `_roles` as a learner before it gets a member of another group.
//   - Such a learner becomes a voter when another group grows to survive more failures than `_roles`.
//   - Before a node leaves `_roles`, its name gets the role retired_node(). Without a role of its own, the certificate
//     of the node would still be an admin.
//
// All methods run on the loop of the host.
#pragma once

#include <memory>
#include <set>
#include <string>
#include <utility>

#include "zraft/admin/async_admin.h"
#include "zraft/host/shards.h"

namespace zraft::host {

class RoleMembers {
 public:
  explicit RoleMembers(const HostParts& parts) : parts_(parts) {}

  // Starts to add the node of `member` to the group `_roles`. A node must be in `_roles` before it joins another group.
  // So the caller must refuse its current request to add `member`, with the error that this function returns.
  [[nodiscard]] Error enrol(const raft::Member& member);
  // Starts to give `node` the role retired_node(), which takes away all its rights except reading the roles. That must
  // happen before the node leaves `_roles`. So the caller must refuse the removal for now, with the returned error.
  [[nodiscard]] Error retire(const std::string& node);
  // Called when another group has committed this membership. Promotes learners of `_roles` if `_roles` would otherwise
  // survive fewer failures than that group.
  void on_changed(const raft::Membership& membership);

 private:
  void change(const std::string& subject, client::MemberChange wanted, const std::string& what);
  void add_role(const std::string& node, const client::Repeated& read);
  void end(const std::string& subject, const Result<>& outcome, const std::string& what);
  [[nodiscard]] Error refusal(const std::string& subject, const std::string& why) const;
  [[nodiscard]] bool begin(const std::string& subject);
  [[nodiscard]] Instant deadline() const;

  const HostParts parts_;
  HostContext& host_ = parts_.host;
  // One key for each change in progress: the peer for enrol(), the node name for retire(), or "_roles" for a promotion.
  std::set<std::string> in_progress_;
  std::pair<std::string, Error> last_failure_;  // the last change that failed: its key in `in_progress_`, and its error
  std::unique_ptr<client::AsyncClient> client_;  // null until the first change
};

}  // namespace zraft::host
