// SPDX-License-Identifier: Apache-2.0
//
// Finds out whether this member of etcd will serve after the swap. etcd may run, and nothing is written or locked. The
// rehearsal shakes hands as zraft would, imports the keys into its own memory, and compares that with the hash which
// etcd gives its peers. So it needs only the settings of the member, and no login.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "server/settings.h"

namespace zraft::server {

struct Finding {
  enum class Kind : std::uint8_t { good, warning, problem };  // with a problem, the member will not serve
  Kind kind = Kind::good;
  std::string text = {};  // unless it is good, it says what to do
};

// Calls `tell` for each finding, and last for the verdict. Returns true if there was no problem. Blocks, at most until
// `is_stopped`, which may be null, returns true; there is no verdict then. Requires: the settings are those in force,
// and fit into the memory.
bool rehearse(const Settings& settings, const std::function<void(const Finding&)>& tell,
              const std::function<bool()>& is_stopped = nullptr);

}  // namespace zraft::server
