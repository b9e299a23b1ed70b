// SPDX-License-Identifier: Apache-2.0
//
// Translates etcd's settings into those of zraftd. It sets them by name, as a settings file does, so a settings file
// can express every configuration that etcd's flags can. See docs/etcd_flags.md.
#pragma once

#include <string>
#include <vector>

#include "server/command_line.h"

namespace zraft::server::etcd_flags {

// `arguments` excludes the program name. Each element of `environment` is NAME=VALUE. Changes no file.
[[nodiscard]] CommandLine translate(const std::vector<std::string>& arguments,
                                    const std::vector<std::string>& environment);

}  // namespace zraft::server::etcd_flags
