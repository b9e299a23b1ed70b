// SPDX-License-Identifier: Apache-2.0
//
// The rehearsal, a dry run of the migration: checks whether this etcd member will serve after zraft has replaced etcd.
// etcd may keep running, and nothing is written or locked. The rehearsal makes the TLS handshakes that zraft would
// make, and imports the keys into memory if the machine and its cgroups have enough. It needs only the member's
// settings, and no login.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "server/settings.h"

namespace zraft::server {

struct Finding {
  // A `problem` means that the member would not serve after the migration.
  enum class Kind : std::uint8_t { good, warning, problem };
  Kind kind = Kind::good;
  std::string text = {};  // for a warning or a problem, also says what to do
};

struct RehearsalOptions {
  // True if this process runs next to a live etcd. False if it is the zraft node that has replaced etcd.
  bool is_beside_etcd = true;
  // If true, the rehearsal asks each etcd member's peer port for the hash of its data, and compares the imported store
  // with it. etcd pauses writes while it hashes.
  bool asks_for_hashes = false;
  std::function<bool()> is_stopped = nullptr;  // if it returns true, the rehearsal ends without a verdict
  // Optional. If the only problems are failed handshakes with other members, this is called before each retry. It
  // should wait a moment, and return true to retry or false to give up.
  std::function<bool()> wait_for_peers = nullptr;
};

// Calls `tell` for each finding, and last for the verdict. Returns true if there was no problem. Blocks. Requires: the
// settings have passed through in_force() and fit_into_memory().
bool rehearse(const Settings& settings, const std::function<void(const Finding&)>& tell,
              const RehearsalOptions& options);

}  // namespace zraft::server
