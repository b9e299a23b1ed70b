// SPDX-License-Identifier: Apache-2.0
//
// Parses flags with CLI11. Its exceptions are caught here.
#include "server/command_line.h"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <map>
#include <memory>
#include <utility>

#include "cli/help_text.h"
#include "server/etcd_flags/translation.h"
#include "server/handshake_checks.h"

namespace zraft::server {
namespace {

constexpr const char* about =
    "Run a node that stores replicated groups and serves clients.\n"
    "Every setting can be a flag or a key in a settings file. Flags override the file.\n"
    "As `zraftd etcd`, or under the name etcd, it takes the settings of etcd instead.\n"
    "`zraftd rehearse PID` tells whether zraftd can take the place of this running etcd, and changes nothing. With "
    "--hashes it also compares the data with each member's hash, which pauses the writes of etcd.\n"
    "Exit status: 0 stopped by SIGTERM or SIGINT, or removed as a member of etcd, 1 the node could not start or "
    "its disk failed, 2 invalid settings.";

// Accepts --election-timeout for --election_timeout.
std::string with_underscores(std::string argument) {
  if (!argument.starts_with("--")) return argument;
  const std::size_t end = std::min(argument.find('='), argument.size());
  std::string name = argument.substr(2, end - 2);
  std::replace(name.begin(), name.end(), '-', '_');
  return find_setting(name) == nullptr ? argument : "--" + name + argument.substr(end);
}

std::vector<std::string> read_file(const std::string& path, Settings& settings) {
  // A std::ifstream would take a directory, or the part before a disk error, for the whole file.
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::fopen(path.c_str(), "re"), std::fclose);
  std::string text;
  std::array<char, 4096> part{};
  for (std::size_t count = 1; file && count > 0;) {
    count = std::fread(part.data(), 1, part.size(), file.get());
    text.append(part.data(), count);
  }
  if (!file || std::ferror(file.get()) != 0) {
    return {"cannot read " + path + ": " + std::strerror(errno) + "; check the path given to --config"};
  }
  return read_toml(text, path, settings);
}

// Reports unknown flags and arguments. The value after an unknown flag is not reported separately.
std::vector<std::string> strangers_in(const std::vector<std::string>& arguments) {
  std::vector<std::string> problems;
  for (const std::string& argument : arguments) {
    if (argument.starts_with("-")) problems.push_back("unknown flag " + argument + "; see zraftd --help");
  }
  if (problems.empty() && !arguments.empty()) {
    problems.push_back("unexpected argument \"" + arguments.front() + "\"; zraftd takes only flags, see zraftd --help");
  }
  return problems;
}

std::vector<std::string> environment() {
  std::vector<std::string> variables;
  for (char* const* variable = environ; *variable != nullptr; ++variable) variables.emplace_back(*variable);
  return variables;
}

// etcd has no flags for these settings, and ignores these variables.
void take_own_variables(CommandLine& asked) {
  constexpr std::array<std::pair<const char*, const char*>, 2> known{
      {{"ZRAFT_MEMORY_BYTES_MAX", "memory_bytes_max"}, {"ZRAFT_ETCD_OPEN_CALLS", "etcd_open_calls"}}};
  for (const std::string& variable : environment()) {
    for (const auto& [name, setting] : known) {
      const std::string start = std::string(name) + "=";
      if (!variable.starts_with(start) || variable == start) continue;
      const Result<> taken = find_setting(setting)->set(asked.settings, variable.substr(start.size()));
      if (!taken) asked.problems.push_back(name + (": " + taken.error().text));
    }
  }
}

// A file of variables with the line ends of Windows leaves a CR in each value. Dropping it would be wrong: the data may
// be in a directory whose name has it.
std::vector<std::string> words_with_cr(std::vector<std::string> words, bool reads_variables) {
  for (std::string& variable : reads_variables ? environment() : std::vector<std::string>()) {
    if (variable.starts_with("ETCD_") || variable.starts_with("ZRAFT_")) words.push_back(std::move(variable));
  }
  std::vector<std::string> problems;
  for (const std::string& word : words) {
    if (!word.ends_with('\r')) continue;
    problems.push_back(word.substr(0, word.find_first_of("=\r")) +
                       " ends with a carriage return (CR); save its file with the line ends of Unix. If the name of " +
                       "an existing directory has the CR too, rename it first");
  }
  return problems;
}

CommandLine parse_own_flags(std::vector<std::string> arguments) {
  CommandLine asked;
  std::string path;
  std::map<std::string, std::string> flags;
  bool check = false;
  bool print = false;
  bool version = false;

  CLI::App app(about, "zraftd");
  app.allow_extras();
  app.add_option("--config", path, "Settings file (TOML); zraftd.toml is an example.")->type_name("FILE");
  for (const Setting& setting : all_settings()) {
    const std::string name(setting.name);
    if (setting.kind == Setting::Kind::boolean) {
      app.add_flag("--" + name, flags[name], std::string(setting.brief));
      continue;
    }
    app.add_option("--" + name, flags[name], std::string(setting.brief))->type_name(std::string(setting.takes));
  }
  app.add_flag("--check-config", check, "Check the settings and the certificates, and exit.");
  app.add_flag("--print-config", print, "Print the effective settings as a settings file and exit.");
  app.add_flag("--version", version, "Print the version and exit.");

  std::transform(arguments.begin(), arguments.end(), arguments.begin(), with_underscores);
  std::reverse(arguments.begin(), arguments.end());  // CLI11 expects them in reverse
  try {
    app.parse(arguments);
  } catch (const CLI::CallForHelp&) {
    asked.action = CommandLine::Action::show_help;
    asked.help = cli::help_text(app);
    return asked;
  } catch (const CLI::ParseError& error) {
    asked.problems.push_back(std::string(error.what()) + "; see zraftd --help");
    return asked;
  }
  if (version) {
    asked.action = CommandLine::Action::show_version;
    return asked;
  }
  if (check) asked.action = CommandLine::Action::check_config;
  if (print) asked.action = CommandLine::Action::print_config;

  asked.problems = strangers_in(app.remaining());
  if (!path.empty()) {
    for (std::string& problem : read_file(path, asked.settings)) asked.problems.push_back(std::move(problem));
  }
  for (const Setting& setting : all_settings()) {
    const std::string name = "--" + std::string(setting.name);
    if (app.count(name) == 0) continue;
    if (const Result<> taken = setting.set(asked.settings, flags.at(std::string(setting.name))); !taken) {
      asked.problems.push_back(name + ": " + taken.error().text);
    }
  }
  // A setting that could not be parsed would also be reported as missing.
  if (asked.problems.empty()) asked.problems = problems_of(asked.settings);
  return asked;
}

}  // namespace

CommandLine parse_command_line(std::vector<std::string> arguments) {
  const bool is_etcd = !arguments.empty() && arguments.front() == "etcd";
  std::vector<std::string> with_cr = words_with_cr(arguments, is_etcd);
  CommandLine asked = is_etcd ? etcd_flags::translate({arguments.begin() + 1, arguments.end()}, environment())
                              : parse_own_flags(std::move(arguments));
  if (is_etcd) take_own_variables(asked);
  if (!with_cr.empty()) asked.problems = std::move(with_cr);
  if (asked.action == CommandLine::Action::check_config && (asked.problems.empty() || !is_etcd)) {
    std::ranges::move(check_own_certificates(asked.settings), std::back_inserter(asked.problems));
  }
  return asked;
}

}  // namespace zraft::server
