// SPDX-License-Identifier: Apache-2.0
//
// See roles.h.
#include "zraft/roles/roles.h"

#include <algorithm>
#include <array>
#include <optional>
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

// Nothing: none of its names has roles of its own.
std::optional<std::vector<Rule>> own_rules_of(const Roles& roles, const node::Principal& client) {
  std::optional<std::vector<Rule>> rules;
  std::vector<std::string> names = client.names;
  if (!client.has(client.common_name)) names.push_back(client.common_name);
  for (const std::string& name : names) {
    const auto found = roles.find(name);
    if (found == roles.end() || name == any_client) continue;
    if (!rules) rules.emplace();
    rules->insert(rules->end(), found->second.begin(), found->second.end());
  }
  return rules;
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

bool includes(const Rights& now, const Rights& before) {
  if (is_admin(now) || is_admin(before)) return is_admin(now);
  return std::ranges::all_of(before.rules, [&now](const Rule& old) {
    return old.role == Role::none || std::ranges::any_of(now.rules, [&old](const Rule& rule) {
      return rule.role >= old.role && (rule.group.empty() || rule.group == old.group) &&
             old.prefix.starts_with(rule.prefix);
    });
  });
}

Rights rights_of(const KnownRoles& known, const node::Principal* principal, bool speaks_as_host) {
  if (principal == nullptr || known.state == KnownRoles::State::off) return {};
  const auto is_its = [principal](const std::string& host) { return principal->has(host); };
  if (principal->may_be_host && (is_its(known.self) || std::ranges::any_of(known.hosts, is_its))) return {};
  const bool is_known = known.state == KnownRoles::State::known;
  if (is_known && known.roles.empty()) return {};
  std::optional<std::vector<Rule>> rules = own_rules_of(known.roles, *principal);
  if (!rules && principal->may_be_host && speaks_as_host) {
    return {.kind = is_known ? Rights::Kind::other_node : Rights::Kind::unknown};
  }
  if (!rules && known.roles.contains(any_client)) rules = known.roles.at(any_client);
  Rights rights{.kind = Rights::Kind::by_rules, .rules = rules.value_or(std::vector<Rule>())};
  if (is_known) return !rules && principal->may_be_host ? Rights() : rights;
  // If not even the hosts are known, the certificate of any node must be able to repair this one.
  const bool may_repair = is_admin(rights) || (principal->may_be_host && known.hosts.empty());
  return {.kind = known.has_no_leader && may_repair ? Rights::Kind::repairs : Rights::Kind::unknown};
}

}  // namespace zraft::roles
