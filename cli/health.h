// SPDX-License-Identifier: Apache-2.0
//
// The findings of `zraft health`, from the statuses of the members. Advice is the next step for the state that the rows
// show. It deletes only what admin/copy_gate.h lets go, or a group that has never had a key.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "zraft/client/admin.h"

namespace zraft::cli {

// docs/cli.md, "Advice for scripts", describes the actions.
struct Advice {
  enum class Action : std::uint8_t { decide, wait, start, run, run_stopped, restart_with };
  Action action = Action::decide;
  std::string node = {};  // "name@host:port", or only the address
  std::vector<std::string> command = {};
};

struct HealthProblem {
  std::string group;  // empty: of a node that has no member of any group
  std::string text;   // what is wrong, and what to do
  Advice advice = {};
};

// Empty: there are groups, and all are healthy.
[[nodiscard]] std::vector<HealthProblem> health_problems(const std::vector<client::MemberStatus>& rows);
[[nodiscard]] std::string health_text(const std::vector<HealthProblem>& problems);
// `options`: for each command of zraft, such as the certificates.
[[nodiscard]] std::string health_json(const std::vector<HealthProblem>& problems,
                                      const std::vector<std::string>& options = {});

}  // namespace zraft::cli
