// SPDX-License-Identifier: Apache-2.0
//
// See roles.h.
#include "zraft/roles/roles.h"

#include <algorithm>
#include <array>
#include <sstream>
#include <utility>

namespace zraft::roles {
namespace {

constexpr std::array<std::string_view, 4> role_names{"none", "read", "write", "admin"};

std::string text_of(const Rule& rule) {
  std::string text(role_names.at(static_cast<std::size_t>(rule.role)));
  if (!rule.group.empty()) text += ":" + rule.group;
  if (!rule.prefix.empty()) text += "/" + rule.prefix;
  return text;
}

// The text separates words by spaces and lines.
bool is_word(const std::string& text) {
  return !text.empty() && std::ranges::none_of(text, [](unsigned char c) { return c <= ' ' || c == 0x7f; });
}

}  // namespace

Result<Rule> parse_rule(const std::string& word) {
  const auto wrong = [&word](const std::string& why) {
    return fail(Code::bad_request, "invalid role \"" + word + "\": " + why);
  };
  if (!is_word(word)) return wrong("it must not be empty or contain spaces");
  const std::size_t colon = word.find(':');
  const auto role = std::ranges::find(role_names, std::string_view(word).substr(0, colon));
  if (role == role_names.end()) return wrong("use read, write, admin or none, for example write:GROUP/PREFIX");
  Rule rule{.role = static_cast<Role>(role - role_names.begin())};
  if (colon == std::string::npos) return rule;
  if (rule.role == Role::admin || rule.role == Role::none) return wrong("this role applies to all groups");
  const std::size_t slash = word.find('/', colon);
  rule.group = word.substr(colon + 1, slash == std::string::npos ? slash : slash - colon - 1);
  if (rule.group.empty()) return wrong("the name of the group is missing");
  if (slash != std::string::npos) rule.prefix = word.substr(slash + 1);
  return rule;
}

Result<Roles> parse_roles(const std::string& text) {
  Roles roles;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    std::istringstream words(line);
    std::string name;
    if (!(words >> name)) continue;
    std::vector<Rule>& rules = roles[name];
    for (std::string word; words >> word;) {
      auto rule = parse_rule(word);
      if (!rule) return fail(rule);
      rules.push_back(std::move(*rule));
    }
  }
  return roles;
}

std::string text_of(const std::vector<Rule>& rules) {
  std::string text;
  for (const Rule& rule : rules) text += (text.empty() ? "" : " ") + text_of(rule);
  return text;
}

std::string text_of(const Roles& roles) {
  std::string text;
  for (const auto& [name, rules] : roles) text += name + " " + text_of(rules) + "\n";
  return text;
}

Result<> check_client_name(const std::string& name) {
  if (is_word(name)) return {};
  return fail(Code::bad_request, "invalid client \"" + name + "\": use a name in its certificate, or *");
}

bool is_admin(const Rights& rights) {
  return rights.kind == Rights::Kind::everything ||
         std::ranges::find(rights.rules, Role::admin, &Rule::role) != rights.rules.end();
}

Rights rights_of(const KnownRoles& known, const node::Principal* principal, bool speaks_as_host) {
  if (principal == nullptr || known.state == KnownRoles::State::off) return {};
  const auto is_its = [principal](const std::string& host) { return principal->has(host); };
  if (principal->may_be_host && std::ranges::any_of(known.hosts, is_its)) return {};
  const bool is_host = principal->may_be_host && speaks_as_host;
  if (known.state == KnownRoles::State::unknown) {
    // Without the hosts, this member of `_roles` does not run. The certificate of a node must be able to repair it.
    if (is_host || (principal->may_be_host && known.hosts.empty())) return {};
    return {.kind = Rights::Kind::unknown};
  }
  if (known.roles.empty()) return {};
  Rights rights{.kind = Rights::Kind::by_rules};
  bool is_named = false;
  std::vector<std::string> names = principal->names;
  if (!principal->has(principal->common_name)) names.push_back(principal->common_name);
  for (const std::string& name : names) {
    const auto found = known.roles.find(name);
    if (found == known.roles.end() || name == any_client) continue;
    is_named = true;
    rights.rules.insert(rights.rules.end(), found->second.begin(), found->second.end());
  }
  if (is_named) return rights;
  const auto others = known.roles.find(any_client);
  if (is_host || (principal->may_be_host && others == known.roles.end())) return {};
  if (others != known.roles.end()) rights.rules = others->second;
  return rights;
}

}  // namespace zraft::roles
