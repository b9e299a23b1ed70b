// SPDX-License-Identifier: Apache-2.0
//
// See explanation.h.
#include "cli/explanation.h"

#include <algorithm>
#include <map>

#include "zraft/admin/change_plan.h"

namespace zraft::cli {
namespace {

void add(std::string& list, const std::string& one) { list += (list.empty() ? "" : ", ") + one; }

}  // namespace

Error no_member(const std::string& group, const std::vector<client::MemberStatus>& rows) {
  const auto absent = std::ranges::find(rows, Code::not_found, [](const auto& row) { return row.error.code; });
  if (absent != rows.end()) {
    std::string silent;
    for (const client::MemberStatus& row : rows) {
      if (row.error.code != Code::not_found) add(silent, row.peer);
    }
    return {Code::not_found, "there is no group " + group + ": " + absent->error.text +
                                 (silent.empty() ? "" : "; these nodes do not answer: " + silent)};
  }
  if (rows.empty()) {
    return {Code::not_found, group.empty() ? "the nodes have no groups" : "no node has a member of the group " + group};
  }
  // Without a group name, do not claim that no node answered. A node without groups may have answered, and such a node
  // adds nothing to `rows`.
  const std::string found = group.empty() ? "no node named a group: " : "no node answered: ";
  return {Code::all_failed, found + rows.front().error.text + "; check --hosts"};
}

std::string silent_nodes(const std::vector<client::MemberStatus>& rows) {
  std::map<std::string, std::string> reasons;  // the error text for each address
  for (const client::MemberStatus& row : rows) {
    if (row.error.code != Code::ok && row.error.code != Code::not_found) reasons.emplace(row.address, row.error.text);
  }
  std::string text;
  for (const auto& [address, why] : reasons) text += "zraft: " + address + " does not answer: " + why + "\n";
  return text;
}

std::string no_leader(const std::vector<client::MemberStatus>& rows) {
  std::string there;
  std::string silent;
  for (const client::MemberStatus& row : rows) {
    const bool answers = row.error.code == Code::ok;
    if (answers && !row.status.leader.empty()) return {};
    if (answers && row.status.is(net::MemberRole::removed)) continue;
    add(answers ? there : silent, row.peer + (answers && row.status.is(net::MemberRole::loading) ? " (loading)" : ""));
  }
  if (there.empty()) return {};
  if (silent.empty()) return "no leader yet: the members elect one. Try again, or see zraft health";
  return "no leader: a majority does not run. These members answer: " + there + "; these do not: " + silent;
}

std::string non_member_warnings(const std::vector<std::string>& peers, const std::vector<client::MemberStatus>& rows) {
  const client::MemberStatus* const leader = client::leader_of(rows);
  std::string text;
  for (const std::string& peer : peers) {
    if (leader == nullptr || client::member_at(leader->status.membership, peer) != nullptr) continue;
    text += "zraft: " + peer + " was not a member\n";
  }
  return text;
}

}  // namespace zraft::cli
