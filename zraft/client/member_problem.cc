// SPDX-License-Identifier: Apache-2.0
//
// See member_problem.h.
#include "zraft/client/member_problem.h"

#include <algorithm>
#include <cctype>
#include <string_view>

namespace zraft::client {

std::string problem_of(const net::PeerStatus& member) {
  if (!member.problem.empty()) return member.problem;
  if (member.is(net::MemberRole::loading))
    return "it is still loading its data, and cannot vote yet: wait until it has finished";
  if (member.is(net::MemberRole::incomplete)) {
    return "its disk has lost entries, and it does not vote until it has fetched them from the leader";
  }
  if (member.leader.empty()) {
    return "it knows no leader: a majority of the members must run and reach each other";
  }
  return {};
}

std::string problem_of_lost(const std::string& group, const std::string& peer, bool has_leader) {
  const std::string mount = "its node has no data for it: mount its disk and restart it";
  if (!has_leader) return mount + "; if the disk is lost, see zraft health";
  return mount + "; if the disk is lost, run: " + shell_line({"zraft", "replace", group, peer, peer, "--if-needed"});
}

bool is_silent(const Error& error) { return error.code == Code::timeout || error.text.ends_with(" does not answer"); }

bool is_absent(const Error& error) { return is_silent(error) || error.text.starts_with("cannot connect to "); }

std::vector<net::PeerStatus> statuses_in(const std::vector<MemberStatus>& rows) {
  std::vector<net::PeerStatus> statuses;
  for (const MemberStatus& row : rows) {
    if (row.error.code == Code::ok) statuses.push_back(row.status);
  }
  return statuses;
}

Result<> check_one_group(const std::vector<MemberStatus>& rows) {
  const MemberStatus* first = nullptr;
  for (const MemberStatus& row : rows) {
    if (row.error.code != Code::ok || row.status.leader.empty()) continue;
    if (first == nullptr) first = &row;
    if (first->status.group_id == row.status.group_id) continue;
    return fail(Code::conflict, "two groups with the name " + row.status.group + " have leaders, " +
                                    first->status.leader + " and " + row.status.leader +
                                    "; name only the nodes of one as hosts, or see zraft health");
  }
  return {};
}

std::string shell_line(const std::vector<std::string>& words) {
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
