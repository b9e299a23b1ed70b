// SPDX-License-Identifier: Apache-2.0
//
// Collects the etcd flags that an operator has given: on the command line, in ETCD_* variables, or in a YAML file. A
// YAML file replaces all flags and variables. A flag and its variable must not both be set.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "server/command_line.h"
#include "server/etcd_flags/flag_table.h"

namespace zraft::server::etcd_flags {

class GivenFlags {
 public:
  // Errors: bad_request, if the value does not have the type of the flag.
  [[nodiscard]] Result<> set(const Flag& flag, std::string value);

  [[nodiscard]] bool has(std::string_view name) const { return values_.contains(name); }
  // Each getter returns the flag's value, or its default. Requires: the flag table has this name, with the getter's
  // type.
  [[nodiscard]] std::string text(std::string_view name) const;
  [[nodiscard]] bool is_on(std::string_view name) const;
  [[nodiscard]] std::int64_t number(std::string_view name) const;
  [[nodiscard]] Duration duration(std::string_view name) const;

  bool is_from_file = false;

 private:
  std::map<std::string_view, std::string> values_;  // by the flag's name in the flag table
};

// Each element of `environment` is NAME=VALUE. Stores the requested action, and any problems and notes, in `asked`.
[[nodiscard]] GivenFlags gather_flags(const std::vector<std::string>& arguments,
                                      const std::vector<std::string>& environment, CommandLine& asked);

}  // namespace zraft::server::etcd_flags
