// SPDX-License-Identifier: Apache-2.0
//
// See role.h. The first `zraft role set` creates the group `_roles` with a member on each node. That votes if the node
// votes in another group.
#include "cli/role.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "cli/connecting.h"
#include "zraft/admin/advice.h"
#include "zraft/admin/json.h"
#include "zraft/base/versions.h"
#include "zraft/client/kv_client.h"
#include "zraft/net/peer_name.h"
#include "zraft/roles/access.h"
#include "zraft/roles/roles.h"

namespace zraft::cli {
namespace {

using What = ChangeRole::What;

constexpr int attempts_max = 10;  // if others change the roles at the same time

struct Stored {
  roles::Roles roles;
  std::uint64_t version = 0;  // 0: there are none
};

Result<Stored> read(client::KvClient& store, Duration timeout) {
  const auto found = store.get(roles::roles_key, timeout);
  if (!found) return fail(found);
  if (!*found) return Stored{};
  auto roles = roles::parse_roles((*found)->value);
  if (!roles) return fail(roles);
  return Stored{.roles = std::move(*roles), .version = (*found)->version};
}

// Creates the group if it does not exist. Checks that each node has a member, because other nodes do not know the
// roles. Returns the names of the nodes that have a member.
Result<std::set<std::string>> prepare(const Command& command) {
  auto client = client::Client::connect(settings_of(command, ""));
  if (!client) return fail(client);
  std::map<std::string, std::string> peers;  // by the name of the node
  std::set<std::string> covered;
  std::set<std::string> voting;
  const std::vector<client::MemberStatus> rows = (*client)->status(command.timeout);
  for (const client::MemberStatus& row : rows) {
    const auto peer = net::parse_peer(row.peer);
    if (!peer || row.status.is(net::MemberRole::removed)) continue;
    peers.emplace(peer->name, row.peer);
    if (!row.status.is(net::MemberRole::learner)) voting.insert(peer->name);
    if (row.status.group != roles::roles_group) continue;
    for (const raft::Member& member : row.status.membership.members) {
      if (const auto other = net::parse_peer(member.peer)) covered.insert(other->name);
    }
  }
  const std::string group = roles::roles_group;
  if (peers.empty() && !rows.empty() && rows.front().error.code != Code::ok) return std::unexpected(rows.front().error);
  if (peers.empty()) {
    return fail(Code::not_found, "the nodes have no groups yet; first run: zraft create " + group +
                                     " PEER... with the NAME@HOST:PORT of every node");
  }
  if (covered.empty()) {
    client::NewGroup created{.name = group, .peers = {}};
    client::MemberChange others{.group = group};
    for (const auto& [name, peer] : peers) {
      (voting.empty() || voting.contains(name) ? created.peers : others.learners).push_back(peer);
      covered.insert(name);
    }
    Result<> made = (*client)->create_group(created, command.timeout);
    if (made && !others.learners.empty()) made = (*client)->change_members(others, nullptr, command.timeout);
    if (!made) return fail(made);
  }
  for (const auto& [name, peer] : peers) {
    if (covered.contains(name)) continue;
    return fail(Code::conflict,
                "the node " + name + " would not know the roles; first run: zraft add " + group + " " + peer);
  }
  return covered;
}

Result<roles::Roles> change(client::KvClient& store, const ChangeRole& wanted, const Command& command,
                            std::string& warning) {
  const Duration timeout = command.timeout;
  for (int attempt = 0; attempt < attempts_max; ++attempt) {
    auto stored = read(store, timeout);
    if (!stored) return fail(stored);
    roles::Roles& roles = stored->roles;
    if (wanted.what == What::remove && roles.contains(wanted.client) && roles[wanted.client] == roles::retired_node()) {
      warning = "zraft: if " + wanted.client + " is a node that has left, its certificate is an admin again; to " +
                "prevent that, run: zraft role set " + wanted.client + " none\n";
    }
    if (wanted.what == What::remove && roles.erase(wanted.client) == 0) {
      if (command.is_only_if_needed) return std::move(roles);
      return fail(Code::not_found, wanted.client + " has no roles of its own");
    }
    if (wanted.what == What::set) {
      std::vector<roles::Rule>& rules = roles[wanted.client];
      rules.clear();
      for (const std::string& word : wanted.rules) rules.push_back(*roles::parse_rule(word));
    }
    if (command.is_dry_run) return std::move(roles);
    kv::Transaction transaction;
    if (stored->version == 0) {
      transaction.if_absent(roles::roles_key);
    } else {
      transaction.if_version(roles::roles_key, stored->version);
    }
    const auto written = store.commit(transaction.put(roles::roles_key, roles::text_of(roles)), timeout);
    if (!written) return fail(written);
    if (*written) return std::move(roles);
  }
  return fail(Code::conflict, "others change the roles at the same time; run the command again");
}

Outcome show(const Command& command, const roles::Roles& roles) {
  if (command.format == Format::json) {
    client::Json clients = client::Json::object();
    for (const auto& [name, rules] : roles) clients[name] = roles::text_of(rules);
    return {Exit::done, client::line_of({{"roles", std::move(clients)}}), {}};
  }
  std::size_t width = std::string("CLIENT").size();
  for (const auto& [name, rules] : roles) width = std::max(width, name.size());
  const auto row = [width](std::string name, const std::string& text) {
    name.resize(width + 2, ' ');
    return name + text + "\n";
  };
  std::string text = row("CLIENT", "ROLES");
  for (const auto& [name, rules] : roles) text += row(name, roles::text_of(rules));
  return {Exit::done, std::move(text), {}};
}

// Names of groups and keys can contain commas, so `read:kv,write:kv/users` is a role for the group `kv,write:kv`.
bool is_list(const std::string& word) {
  const std::size_t comma = word.find(',');
  if (comma == std::string::npos) return false;
  const std::string rest = word.substr(comma + 1);
  return roles::parse_rule(rest).has_value() || is_list(rest);
}

}  // namespace

void add_role(CLI::App& app, ChangeRole& change) {
  auto* role = app.add_subcommand("role", "Print or change what clients may do. Needs TLS.");
  role->require_subcommand(1);
  const auto add = [role, &change](const std::string& name, const std::string& about, What what) {
    auto* command = role->add_subcommand(name, about);
    command->callback([&change, what] { change.what = what; });
    return command;
  };
  add("list", "Print the roles of all clients.", What::list);
  auto* set = add("set", "Set the roles of a client. Clients without roles can then only read the status.", What::set);
  set->add_option("CLIENT", change.client, "DNS name in its certificate; '*': all clients without roles of their own.")
      ->required();
  set->add_option("ROLE", change.rules, "admin, none, or read or write, with :GROUP or :GROUP/PREFIX.")->required();
  auto* remove = add("remove", "Remove the roles of a client.", What::remove);
  remove->add_option("CLIENT", change.client, "DNS name in its certificate, or '*'.")->required();
}

std::string problem_of(const ChangeRole& change) {
  if (change.what == What::list) return {};
  if (const Result<> good = roles::check_client_name(change.client); !good) return good.error().text;
  for (const std::string& word : change.rules) {
    if (const auto rule = roles::parse_rule(word); !rule) return rule.error().text;
    if (is_list(word)) return "\"" + word + "\" would be one role; write a blank between two roles, and no comma";
  }
  return {};
}

Result<> check_loss_of_roles(const std::vector<client::MemberStatus>& rows, const std::string& peer) {
  const auto node = net::parse_peer(peer);
  if (!node) return {};
  bool has_others = false;
  for (const client::MemberStatus& row : rows) {
    const auto here = net::parse_peer(row.peer);
    if (row.error.code != Code::ok || !here || here->name != node->name) continue;
    if (row.status.version_newest >= versions::v13) return {};  // it stays guarded
    if (row.status.group != roles::roles_group) {
      has_others = true;
    } else if (row.peer != peer && !row.status.is(net::MemberRole::removed)) {
      return {};  // the node has another member
    }
  }
  if (!has_others) return {};
  const std::string group = roles::roles_group;
  return fail(Code::conflict, "the node " + node->name + " has other groups, and without a member of " + group +
                                  " it would let every client do everything; first delete its other copies, or make "
                                  "this one anew: " +
                                  client::shell_line(client::command_of({}, "replace", {group, peer, peer})));
}

Result<> check_loss_of_roles(const Command& command, const std::string& peer) {
  if (command.group != roles::roles_group || peer.empty()) return {};
  auto client = client::Client::connect(settings_of(command, ""));
  if (!client) return fail(client);
  return check_loss_of_roles((*client)->status(command.timeout), peer);
}

bool enrol_refused(const Command& command, const std::vector<std::string>& peers, const Error& refusal) {
  const auto refused = std::ranges::find_if(
      peers, [&refusal](const auto& peer) { return refusal.text.contains(roles::has_no_roles({{}, peer}).text); });
  if (refused == peers.end() || command.is_dry_run) return false;
  std::vector<std::string> hosts = command.hosts;
  for (const std::string& peer : peers) hosts.push_back(net::address_in(peer));
  auto client = client::Client::connect(
      {.hosts = hosts, .group = roles::roles_group, .name = "zraft", .loaded_tls = command.loaded_tls});
  // The node may still have a member that was removed.
  return client && (*client)->change_members({.group = roles::roles_group,
                                              .learners = {*refused},
                                              .gone = {*refused},
                                              .keeps_kinds = true,
                                              .is_only_if_needed = true},
                                             nullptr, command.timeout);
}

Outcome run_role(const Command& command, const ChangeRole& wanted) {
  std::string warning;
  if (wanted.what == What::set) {
    const auto nodes = prepare(command);
    if (!nodes) return failed(command, nodes.error());
    if (nodes->contains(wanted.client)) {
      warning = "zraft: the node " + wanted.client + " may do everything while it has a member of " +
                roles::roles_group + "; if it has left, run: zraft remove " + roles::roles_group + " PEER\n";
    }
  }
  auto store = client::KvClient::connect(settings_of(command, roles::roles_group));
  if (!store) return failed(command, store.error());
  if (wanted.what != What::list) {
    const auto roles = change(**store, wanted, command, warning);
    if (!roles) return failed(command, roles.error());
    Outcome shown = show(command, *roles);
    shown.problem = std::move(warning);
    return shown;
  }
  const auto stored = read(**store, command.timeout);
  if (!stored && stored.error().code == Code::not_found) return show(command, {});
  return stored ? show(command, stored->roles) : failed(command, stored.error());
}

}  // namespace zraft::cli
