// SPDX-License-Identifier: Apache-2.0
//
// Formats the text of --help for zraft and zraftd. The layout of CLI11 differs between its versions, but the man pages
// and the shell completions are generated from this text (tools/help_pages.py). So CLI11 supplies only the names and
// descriptions, and this file does the layout.
#pragma once

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstddef>
#include <string>
#include <vector>

namespace zraft::cli {

inline std::string help_row(const std::string& term, const std::string& description) {
  constexpr std::size_t column = 30;
  const std::string next_line = '\n' + std::string(column, ' ');
  std::string row = "  " + term;
  if (row.size() >= column && !description.empty()) row += next_line;
  row.resize(std::max(row.size(), column), ' ');
  for (const char letter : description) row += letter == '\n' ? next_line : std::string(1, letter);
  return row + '\n';
}

inline std::string help_list(const std::string& label, const auto& options) {
  std::vector<std::string> names;
  for (const CLI::Option* option : options) names.push_back(option->get_name());
  std::ranges::sort(names);
  std::string list = names.empty() ? "" : label;
  for (const std::string& name : names) list += ' ' + name;
  return list;
}

// Returns the text after an option's name in the help: its type, default and variable, and the options that it needs or
// excludes.
inline std::string help_details(const CLI::Option& option) {
  if (!option.get_option_text().empty()) return ' ' + option.get_option_text();
  std::string details;
  if (option.get_type_size() != 0) {
    if (!option.get_type_name().empty()) details += ' ' + option.get_type_name();
    if (!option.get_default_str().empty()) details += '=' + option.get_default_str();
    if (option.get_expected_max() > 1) details += " ...";
    if (option.get_required()) details += " REQUIRED";
  }
  if (!option.get_envname().empty()) details += " (Env:" + option.get_envname() + ')';
  return details + help_list(" Needs:", option.get_needs()) + help_list(" Excludes:", option.get_excludes());
}

// Commands that the help lists together.
struct Task {
  std::string title;
  std::vector<std::string> commands;
};

// Lists the subcommands grouped by task if `tasks` covers all of them, and otherwise in one block.
inline std::string help_commands(const CLI::App& app, const std::vector<Task>& tasks) {
  const std::vector<const CLI::App*> all = app.get_subcommands({});
  std::string rows;
  std::size_t listed = 0;
  for (const Task& task : tasks) {
    rows += " -- " + task.title + " --\n";
    for (const std::string& name : task.commands) {
      const auto command = std::ranges::find(all, name, &CLI::App::get_name);
      if (command == all.end()) continue;
      rows += help_row(name, (*command)->get_description());
      ++listed;
    }
  }
  if (listed == all.size() && listed != 0) return rows;
  rows.clear();
  for (const CLI::App* command : all) rows += help_row(command->get_name(), command->get_description());
  return rows;
}

inline std::string help_text(const CLI::App& app, const std::vector<Task>& tasks = {}) {
  std::string usage = "Usage: " + app.get_name() + " [OPTIONS]";
  std::string positionals;
  std::string options;
  for (const CLI::Option* option : app.get_options()) {
    const bool is_positional = option->get_positional();
    std::string name = is_positional ? option->get_name(true) : "--" + option->get_lnames().at(0);
    for (const std::string& letter : option->get_snames()) name.insert(0, '-' + letter + ',');
    (is_positional ? positionals : options) += help_row(name + help_details(*option), option->get_description());
    if (!is_positional) continue;
    if (!option->get_option_text().empty()) {
      name = option->get_option_text();
    } else if (option->get_expected_max() > 1) {
      name += "...";
    }
    usage += option->get_required() ? ' ' + name : " [" + name + ']';
  }
  const std::string commands = help_commands(app, tasks);
  if (!commands.empty()) usage += app.get_require_subcommand_min() > 0 ? " SUBCOMMAND" : " [SUBCOMMAND]";

  const auto section = [](const std::string& title, const std::string& rows) {
    return rows.empty() ? "" : '\n' + title + ":\n" + rows;
  };
  return app.get_description() + '\n' + usage + '\n' + section("Positionals", positionals) +
         section("Options", options) + section("Subcommands", commands) + '\n' + app.get_footer() +
         (app.get_footer().empty() ? "" : "\n");
}

}  // namespace zraft::cli
