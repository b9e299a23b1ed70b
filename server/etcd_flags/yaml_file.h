// SPDX-License-Identifier: Apache-2.0
//
// Reads the settings file of etcd. Its keys are the names of the flags, except in the sections for TLS, for sockets and
// for discovery. A key without a value counts as absent. A time without a unit is in nanoseconds.
#pragma once

#include <string>

#include "server/etcd_flags/given_flags.h"

namespace zraft::server::etcd_flags {

// Returns the flags in the file. Adds any problems to `asked`. Keys that etcd does not know cause only a note.
[[nodiscard]] GivenFlags read_yaml_file(const std::string& path, CommandLine& asked);

}  // namespace zraft::server::etcd_flags
