// SPDX-License-Identifier: Apache-2.0
//
// The output of `zraft health` and `zraft spares`.
#pragma once

#include <string>
#include <vector>

#include "zraft/health/health.h"

namespace zraft::cli {

[[nodiscard]] std::string health_text(const std::vector<health::Problem>& problems,
                                      const std::vector<health::Spare>& spares = {});
// `options`: arguments, such as the TLS flags, to insert into each `zraft` command that the report recommends.
[[nodiscard]] std::string health_json(const std::vector<health::Problem>& problems,
                                      const std::vector<std::string>& options = {},
                                      const std::vector<health::Spare>& spares = {});
[[nodiscard]] std::string spares_table(const std::vector<health::Spare>& spares);
[[nodiscard]] std::string spares_json(const std::vector<health::Spare>& spares);

}  // namespace zraft::cli
