// SPDX-License-Identifier: Apache-2.0
//
// Finds out whether this member of etcd will serve after the swap. etcd may run, and nothing is written or locked. The
// rehearsal shakes hands as zraft would, and imports the keys into its own memory, as long as the machine and its
// cgroups can spare that. It needs only the settings of the member, and no login.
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

struct RehearsalOptions {
  bool is_beside_etcd = true;  // false: this process is the swapped node
  // Compares the imported store with the hash that each etcd gives its peers. An etcd takes no writes while it hashes.
  bool asks_for_hashes = false;
  std::function<bool()> is_stopped = nullptr;  // ends the rehearsal without a verdict
  // If set, and the only problems are those with other members: waits a moment, after which these members are tried
  // again, until the verdict is good. Returns false to give up.
  std::function<bool()> wait_for_peers = nullptr;
};

// Calls `tell` for each finding, and last for the verdict. Returns true if there was no problem. Blocks. Requires: the
// settings are those in force, and fit into the memory.
bool rehearse(const Settings& settings, const std::function<void(const Finding&)>& tell,
              const RehearsalOptions& options);

}  // namespace zraft::server
