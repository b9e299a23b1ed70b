// SPDX-License-Identifier: Apache-2.0
//
// `zraft role`: prints and changes the roles of clients (zraft/roles/roles.h).
#pragma once

#include <chrono>

#include "cli/commands.h"

namespace CLI {
class App;
}

namespace zraft::cli {

void add_role(CLI::App& app, ChangeRole& change);
// Checks that the command line cannot express. Empty: no problem.
[[nodiscard]] std::string problem_of(const ChangeRole& change);
[[nodiscard]] Outcome run_role(const Command& command, const ChangeRole& change);

// If a creation was refused because one of its peers has no member of the group `_roles`, adds that peer as a learner.
// True: repeat the creation.
[[nodiscard]] bool enrol_refused(const Command& command, const std::vector<std::string>& peers, const Error& refusal);

[[nodiscard]] auto create_with_roles(const Command& command, const std::vector<std::string>& peers,
                                     const auto& create) {
  const auto end = std::chrono::steady_clock::now() + std::chrono::nanoseconds(command.timeout.ns);
  for (;;) {
    auto created = create();
    if (created || end < std::chrono::steady_clock::now() || !enrol_refused(command, peers, created.error())) {
      return created;
    }
  }
}

// Whether this member of the group `_roles` may be destroyed. A node without one lets every client do everything, so it
// must have no other groups then. `rows`: the members of all groups. Errors: conflict.
[[nodiscard]] Result<> check_loss_of_roles(const std::vector<client::MemberStatus>& rows, const std::string& peer);
// The same for the group and the nodes of a command.
[[nodiscard]] Result<> check_loss_of_roles(const Command& command, const std::string& peer);

}  // namespace zraft::cli
