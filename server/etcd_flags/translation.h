// SPDX-License-Identifier: Apache-2.0
//
// Translates the settings of etcd into those of zraftd. The translation sets them by name, as a settings file does, so
// plain zraftd can do everything that zraftd can do under the name etcd. See docs/etcd_flags.md.
#pragma once

#include <string>
#include <vector>

#include "server/command_line.h"

namespace zraft::server::etcd_flags {

// `arguments`: after the name of the program. `environment`: each as NAME=VALUE. Changes no file.
[[nodiscard]] CommandLine translate(const std::vector<std::string>& arguments,
                                    const std::vector<std::string>& environment);

}  // namespace zraft::server::etcd_flags
