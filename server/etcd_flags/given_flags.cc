// SPDX-License-Identifier: Apache-2.0
//
// See given_flags.h.
#include "server/etcd_flags/given_flags.h"

#include <cctype>
#include <optional>
#include <set>
#include <utility>

#include "server/etcd_flags/go_values.h"
#include "server/etcd_flags/yaml_file.h"
#include "zraft/base/check.h"
#include "zraft/base/printable.h"

namespace zraft::server::etcd_flags {
namespace {

using Action = CommandLine::Action;

constexpr std::string_view variable_prefix = "ETCD_";

struct Arguments {
  GivenFlags flags;
  std::set<std::string> names;  // the flag names as written on the command line
  std::string config_file;
};

std::optional<Action> action_of(std::string_view name) {
  if (name == "h" || name == "help") return Action::show_help;
  if (name == "version") return Action::show_etcd_version;
  if (name == "print-config") return Action::print_config;
  if (name == "check-config") return Action::check_config;
  if (name == "rehearse") return Action::rehearse;
  if (name == "rehearse-with-hashes") return Action::rehearse_with_hashes;
  return std::nullopt;
}

std::string problem_of_word(const std::string& word) {
  if (word == "gateway" || word == "grpc-proxy") {
    return "zraft has no " + word + "; give the clients the URLs of the members, or run this command of etcd itself";
  }
  return "\"" + printable(word) + "\" is not a valid flag; write a boolean as --FLAG=false, and see etcd --help";
}

// Stops at the first problem, because after an unknown flag the parser cannot tell values from flags.
Result<Arguments> read_arguments(const std::vector<std::string>& arguments, Action& action) {
  Arguments found;
  for (std::size_t at = 0; at < arguments.size(); ++at) {
    const std::string& argument = arguments[at];
    if (argument == "--" && at + 1 == arguments.size()) break;
    if (argument.size() < 2 || !argument.starts_with('-')) return fail(Code::bad_request, problem_of_word(argument));
    const std::string rest = argument.substr(argument.starts_with("--") ? 2 : 1);
    const std::string name = rest.substr(0, rest.find('='));
    std::optional<std::string> value;
    if (name.size() < rest.size()) value = rest.substr(name.size() + 1);
    if (const auto asked = action_of(name)) {
      if (value != "false") action = *asked;
      continue;
    }
    const Flag* const flag = find_flag(name);
    if (flag == nullptr && name != "config-file") {
      return fail(Code::bad_request, "flag provided but not defined: -" + printable(name) + "; see etcd --help");
    }
    if (!value && flag != nullptr && flag->type == Type::boolean) value = "true";
    if (!value && at + 1 == arguments.size()) return fail(Code::bad_request, "flag needs an argument: -" + name);
    if (!value) value = arguments[++at];
    found.names.insert(name);
    if (flag == nullptr) {
      found.config_file = *value;
    } else if (const Result<> taken = found.flags.set(*flag, *value); !taken) {
      return fail(Code::bad_request, "--" + name + ": " + taken.error().text);
    }
  }
  return found;
}

// ETCD_DATA_DIR becomes data-dir. Returns "" if the variable contains a lower-case letter or a dash.
std::string flag_name_of(std::string_view variable) {
  std::string name;
  for (const char c : variable.substr(variable_prefix.size())) {
    const auto byte = static_cast<unsigned char>(c);
    if (c == '-' || std::islower(byte) != 0) return {};
    name += c == '_' ? '-' : static_cast<char>(std::tolower(byte));
  }
  return name;
}

void read_variables(const std::vector<std::string>& environment, Arguments& found, CommandLine& asked) {
  std::string unknown;
  for (const std::string& assignment : environment) {
    const std::string variable = assignment.substr(0, assignment.find('='));
    if (!variable.starts_with(variable_prefix) || variable == assignment) continue;
    const std::string value = assignment.substr(variable.size() + 1);
    const std::string name = flag_name_of(variable);
    const Flag* const flag = find_flag(name);
    if (flag == nullptr) {
      if (name != "config-file") unknown += (unknown.empty() ? "" : ", ") + variable;
    } else if (found.names.contains(name)) {
      asked.problems.push_back("conflicting environment variable: " + variable + " and --" + name +
                               " are both set; remove one of them");
    } else if (const Result<> taken = value.empty() ? Result<>() : found.flags.set(*flag, value); !taken) {
      asked.problems.push_back(variable + ": " + taken.error().text);
    }
  }
  if (!unknown.empty()) asked.notes.push_back("unrecognized environment variables are ignored: " + unknown);
}

}  // namespace

Result<> GivenFlags::set(const Flag& flag, std::string value) {
  const auto number = parse_integer(value);
  const char* advice = nullptr;
  if (flag.type == Type::boolean && !parse_boolean(value)) advice = "use true or false";
  if (flag.type == Type::count && number.value_or(-1) < 0) advice = "use a whole number from 0";
  if (flag.type == Type::integer && !number) advice = "use a whole number";
  if (flag.type == Type::duration && !parse_duration(value)) advice = "use a time with a unit, such as 500ms or 10m";
  if (advice != nullptr) return fail(Code::bad_request, "invalid value \"" + printable(value) + "\": " + advice);
  // As in etcd, an empty list of URLs keeps the previous value, but the flag still counts as given.
  if (value.empty() && flag.name.ends_with("-urls")) value = text(flag.name);
  values_.insert_or_assign(flag.name, std::move(value));
  return {};
}

std::string GivenFlags::text(std::string_view name) const {
  const Flag* const flag = find_flag(name);
  CHECK(flag != nullptr, "the table of flags lacks " + std::string(name));
  const auto found = values_.find(name);
  return found == values_.end() ? std::string(flag->by_default) : found->second;
}

bool GivenFlags::is_on(std::string_view name) const { return parse_boolean(text(name)).value_or(false); }

std::int64_t GivenFlags::number(std::string_view name) const { return parse_integer(text(name)).value_or(0); }

Duration GivenFlags::duration(std::string_view name) const { return parse_duration(text(name)).value_or(Duration{}); }

GivenFlags gather_flags(const std::vector<std::string>& arguments, const std::vector<std::string>& environment,
                        CommandLine& asked) {
  auto found = read_arguments(arguments, asked.action);
  if (!found) {
    asked.problems.push_back(found.error().text);
    return {};
  }
  constexpr std::string_view file_variable = "ETCD_CONFIG_FILE=";
  for (const std::string& assignment : environment) {
    if (found->config_file.empty() && assignment.starts_with(file_variable)) {
      found->config_file = assignment.substr(file_variable.size());
    }
  }
  if (found->config_file.empty()) {
    read_variables(environment, *found, asked);
    return std::move(found->flags);
  }
  found->names.erase("config-file");
  if (!found->names.empty()) asked.notes.push_back(found->config_file + " replaces all other flags and variables");
  return read_yaml_file(found->config_file, asked);
}

}  // namespace zraft::server::etcd_flags
