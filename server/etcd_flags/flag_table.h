// SPDX-License-Identifier: Apache-2.0
//
// Every flag of etcd 3.4 to 3.7, and how zraftd treats it. The parser, the translation, --help and docs/etcd_flags.md
// all use this table.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace zraft::server::etcd_flags {

// The type of a flag's value. A `count` is an integer that must not be negative.
enum class Type : std::uint8_t { text, boolean, count, integer, duration };

enum class Fate : std::uint8_t {
  honoured,  // becomes a setting of zraftd
  needless,  // has no effect in zraftd; the log says so
  refused,   // is an error unless the flag has its default value
};

struct Flag {
  std::string_view name = {};
  Type type = Type::text;
  std::string_view by_default = {};  // the default value; empty stands for "", false or 0
  bool was_experimental = false;     // also has the name experimental-NAME
};

// Flags that zraftd treats in the same way.
struct FlagGroup {
  Fate fate = Fate::honoured;
  // For ignored or refused flags: the reason. For honoured flags: the names of the zraftd settings that they become, in
  // the order of `flags`. Any further names belong to the first flag.
  std::string_view text = {};
  std::vector<Flag> flags = {};
  // True if the flags matter only at a member's first start. zraftd refuses them at that start, and ignores them later.
  bool is_for_first_start = false;
};

[[nodiscard]] std::span<const FlagGroup> flag_groups();
// Returns null if etcd has no such flag.
[[nodiscard]] const Flag* find_flag(std::string_view name);
// Returns the etcd flag from which this setting of zraftd gets its value, or "" if there is none.
[[nodiscard]] std::string_view flag_of_setting(std::string_view setting);
// True if --feature-gates accepts this name.
[[nodiscard]] bool is_feature_gate(std::string_view name);

[[nodiscard]] std::string help_text();
[[nodiscard]] std::string markdown_tables();

}  // namespace zraft::server::etcd_flags
