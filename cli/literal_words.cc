// SPDX-License-Identifier: Apache-2.0
//
// See literal_words.h. An appended zero byte keeps CLI11 from interpreting "++" or "[...]", and each option removes
// that byte again. No argument of a program can contain a zero byte.
#include "cli/literal_words.h"

#include <algorithm>
#include <string_view>
#include <utility>

namespace zraft::cli {
namespace {

constexpr char mark = '\0';

std::string unmarked(std::string word) {
  if (word.ends_with(mark)) word.pop_back();
  return word;
}

void unmark_in(CLI::App& app) {
  for (CLI::Option* option : app.get_options()) option->transform(unmarked);
  for (CLI::App* command : app.get_subcommands({})) unmark_in(*command);
}

}  // namespace

void parse_literally(CLI::App& app, const std::vector<std::string>& arguments) {
  std::vector<std::string> words;
  std::string_view before;
  for (const std::string& word : arguments) {
    // The value of --hosts may be a list in brackets, because templates for YAML print lists that way.
    const bool is_hosts = std::exchange(before, word) == "--hosts";
    const bool is_special = word == "++" || (word.starts_with('[') && word.ends_with(']') && !is_hosts);
    words.push_back(is_special ? word + mark : word);
  }
  std::ranges::reverse(words);  // CLI11 expects the arguments in reverse order
  unmark_in(app);
  app.parse(std::move(words));
}

}  // namespace zraft::cli
