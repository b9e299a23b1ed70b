// SPDX-License-Identifier: Apache-2.0
//
// Parses the command line of zraftd. Flags have the names of the settings. They override the settings file, which
// overrides the defaults.
#pragma once

#include <string>
#include <vector>

#include "server/settings.h"

namespace zraft::server {

struct CommandLine {
  enum class Action : std::uint8_t {
    run,
    check_config,
    print_config,
    rehearse,  // only with the flags of etcd
    rehearse_with_hashes,
    show_help,
    show_version,
    show_etcd_version,
  };

  Action action = Action::run;
  Settings settings;
  std::vector<std::string> problems;  // one sentence each; empty: the settings are valid
  std::vector<std::string> notes;     // warnings for the log
  std::string help;
};

// `arguments` does not include the name of the program. Reads the file given with --config. If the first
// argument is "etcd", the others and the environment are those of etcd (etcd_flags/translation.h).
[[nodiscard]] CommandLine parse_command_line(std::vector<std::string> arguments);

}  // namespace zraft::server
