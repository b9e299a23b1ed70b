// SPDX-License-Identifier: Apache-2.0
//
// Keeps the members of the group `_roles` in step with those of the other groups:
//   - A node joins it as a learner before it gets a member of another group.
//   - It becomes a voter when another group grows, and would otherwise survive more failures than `_roles`.
//   - Before a node leaves it, its name gets a role of its own. Otherwise its certificate would stay that of an admin.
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
  explicit RoleMembers(const Surroundings& around) : around_(around) {}

  // These two begin their work, and return the refusal of the change of members that must wait for it.
  [[nodiscard]] Error enrol(const raft::Member& member);
  [[nodiscard]] Error retire(const std::string& node);
  // Another group has committed this membership.
  void on_changed(const raft::Membership& membership);

 private:
  void change(const std::string& subject, client::MemberChange wanted, const std::string& what);
  void add_role(const std::string& node, const client::Repeated& read);
  void end(const std::string& subject, const Result<>& outcome, const std::string& what);
  [[nodiscard]] Error refusal(const std::string& subject, const std::string& why) const;
  [[nodiscard]] bool begin(const std::string& subject);
  [[nodiscard]] Instant deadline() const;

  const Surroundings around_;
  HostContext& host_ = around_.host;
  std::set<std::string> in_progress_;            // peers, names of nodes, and the name of the group
  std::pair<std::string, Error> last_failure_;   // of one of them
  std::unique_ptr<client::AsyncClient> client_;  // null: nothing was ever begun
};

}  // namespace zraft::host
