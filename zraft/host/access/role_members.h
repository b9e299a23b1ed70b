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

  // Starts to add the node of `member` to `_roles`. Returns the error with which the caller refuses its membership
  // change until that node has joined.
  [[nodiscard]] Error enrol(const raft::Member& member);
  // Starts to give a leaving node the role retired_node(), which lets it read the roles if it joins again. Returns the
  // error with which the caller refuses to remove the node until it has that role.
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
  // The subjects of the changes in progress. A subject is a peer, a node, or `_roles` itself.
  std::set<std::string> in_progress_;
  std::pair<std::string, Error> last_failure_;   // the subject of the last change that failed, and its error
  std::unique_ptr<client::AsyncClient> client_;  // null until the first change
};

}  // namespace zraft::host
