// SPDX-License-Identifier: Apache-2.0
//
// Facts about the local machine on which etcd's defaults depend. The translation of etcd's flags needs them.
#pragma once

#include <string>

namespace zraft::server::etcd_flags {

// Whether a socket on [::] accepts IPv4 too. If so, etcd binds [::] when a URL says 0.0.0.0.
[[nodiscard]] bool has_dual_stack();

// Returns the IPv4 address of the interface with the default route, or "" if there is none.
[[nodiscard]] std::string default_host();

// Whether this directory has an etcd WAL. If so, etcd reads the cluster's members from the WAL, not from its flags.
[[nodiscard]] bool has_wal(const std::string& directory);

// Returns the name of the node that owns this zraft data directory, or "" if it has no owner.
[[nodiscard]] std::string owner_of(const std::string& directory);

}  // namespace zraft::server::etcd_flags
