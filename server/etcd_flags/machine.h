// SPDX-License-Identifier: Apache-2.0
//
// What the translation must know of the machine, because the defaults of etcd depend on it.
#pragma once

#include <string>

namespace zraft::server::etcd_flags {

// Whether a socket on [::] accepts IPv4 too. etcd then listens there for 0.0.0.0.
[[nodiscard]] bool has_dual_stack();

// The IPv4 address of the interface with the default route. Empty: there is none.
[[nodiscard]] std::string default_host();

// Whether this directory has a WAL of etcd. etcd then takes the cluster from it, and not from its flags.
[[nodiscard]] bool has_wal(const std::string& directory);

// The name of the node that owns this data directory of zraft. Empty: none.
[[nodiscard]] std::string owner_of(const std::string& directory);

}  // namespace zraft::server::etcd_flags
