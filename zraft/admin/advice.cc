// SPDX-License-Identifier: Apache-2.0
//
// See advice.h.
#include "zraft/admin/advice.h"

#include <algorithm>
#include <locale>
#include <string_view>

namespace zraft::client {

// If an argument begins with a dash, the options come first, then `--`, then all arguments.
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

CommandWords deletion_of(const std::string& host, const std::string& group, const std::string& peer,
                         const CommandWords& options) {
  return command_of(host, "delete-copy", {group, peer}, options);
}

std::string shell_line(const CommandWords& words) {
  const auto is_plain = [](char c) {
    return std::isalnum(c, std::locale::classic()) || std::string_view("@%+=:,./_-").contains(c);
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

std::string problem_of(const net::PeerStatus& member) {
  if (!member.problem.empty()) return member.problem;
  if (member.is(net::MemberRole::loading))
    return "it is still loading its data, and cannot vote yet: wait until it has finished";
  if (member.is(net::MemberRole::incomplete)) {
    return "its disk has lost entries, and it does not vote until it has fetched them from the leader";
  }
  if (member.leader.empty()) return "it knows no leader: a majority of the members must run and reach each other";
  return member.is_joining() ? "it is a new member, and is catching up with the leader" : "";
}

std::string problem_of_lost(const std::string& group, const std::string& peer, bool has_leader) {
  return "its node has no data for it: mount its disk and restart it; if the disk is lost, " +
         (has_leader ? "run: " + shell_line(renewal_of({}, group, peer)) : "see zraft health");
}

std::string problem_of_reserve(const std::string& node) {
  return "the quotas at node " + node +
         " exceed its memory, so other groups may take the room of this one: lower the quotas, or give the node more "
         "memory";
}

std::string problem_of_small(const std::string& peer, std::uint64_t needed) {
  return peer + " has too little memory for the store, and may be killed: give its node " +
         (needed == 0 ? "more" : "at least " + std::to_string(needed >> 20) + " MiB") + ", or remove the member";
}

}  // namespace zraft::client
