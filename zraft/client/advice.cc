// SPDX-License-Identifier: Apache-2.0
//
// See advice.h.
#include "zraft/client/advice.h"

#include <algorithm>
#include <cctype>
#include <string_view>

namespace zraft::client {

// An argument that begins with a dash must follow `--`, and so must all others then.
CommandWords command_of(const std::string& host, const std::string& verb, const CommandWords& arguments,
                        const CommandWords& options) {
  CommandWords words{"zraft"};
  const auto add = [&words](const CommandWords& more) { words.insert(words.end(), more.begin(), more.end()); };
  if (!host.empty()) add({"--hosts", host});
  words.push_back(verb);
  const bool has_dash = std::ranges::any_of(arguments, [](const std::string& word) { return word.starts_with('-'); });
  add(has_dash ? options : arguments);
  if (has_dash) words.emplace_back("--");
  add(has_dash ? arguments : options);
  return words;
}

CommandWords renewal_of(const std::string& host, const std::string& group, const std::string& peer) {
  return command_of(host, "replace", {group, peer, peer}, {"--if-needed"});
}

std::string shell_line(const CommandWords& words) {
  const auto is_plain = [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 || std::string_view("@%+=:,./_-").contains(c);
  };
  std::string line;
  for (const std::string& word : words) {
    if (!line.empty()) line += ' ';
    if (!word.empty() && std::ranges::all_of(word, is_plain)) {
      line += word;
      continue;
    }
    line += '\'';
    for (const char c : word) line += c == '\'' ? std::string("'\\''") : std::string(1, c);
    line += '\'';
  }
  return line;
}

}  // namespace zraft::client
