// SPDX-License-Identifier: Apache-2.0
//
// See connecting.h.
#include "cli/connecting.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "zraft/client/client.h"

namespace zraft::cli {
namespace {

using Loaded = Result<std::shared_ptr<net::TlsContext>>;

constexpr Duration probe_timeout = Duration::seconds(2);

bool is_served_by_peers(const Action& action) {
  return is_any<Status, Groups, Members, Health, Top, Why, Upgrade, Archive>(action);
}

Loaded load_by_address(const Command& command) {
  net::TlsFiles files = command.tls;
  if (files.ca.empty()) files.ca = "system";
  return net::TlsContext::load(files, {}, nullptr,
                               {.identity = net::TlsRules::Identity::server_address,
                                .versions = net::TlsRules::Versions::from_1_2,
                                .trusts_any_server = command.tls_identity == TlsIdentity::none});
}

std::vector<client::MemberStatus> probe(Command command, const Loaded& tls) {
  if (!tls) return {};
  command.loaded_tls = *tls;
  const auto client = client::Client::connect(settings_of(command, command.group));
  return client ? (*client)->status(std::min(command.timeout, probe_timeout)) : std::vector<client::MemberStatus>();
}

}  // namespace

client::Settings settings_of(const Command& command, std::string group) {
  return {.hosts = command.hosts, .group = std::move(group), .name = "zraft", .loaded_tls = command.loaded_tls};
}

Result<std::shared_ptr<net::TlsContext>> load_certificates(const Command& command) {
  if (command.tls_identity != TlsIdentity::node) return load_by_address(command);
  Loaded usual = net::TlsContext::load(command.tls);
  if (!command.tls.is_on() || !is_served_by_peers(command.action)) return usual;
  const auto answers = [](const client::MemberStatus& row) { return row.error.code == Code::ok; };
  const auto is_of_etcd = [](const client::MemberStatus& row) { return row.status.serves_only_peers; };
  std::vector<client::MemberStatus> rows = probe(command, usual);
  const bool has_own_settings = std::ranges::any_of(rows, answers) && std::ranges::none_of(rows, is_of_etcd);
  if (has_own_settings || (!rows.empty() && std::ranges::all_of(rows, answers))) return usual;
  Loaded by_address = load_by_address(command);
  rows = probe(command, by_address);
  std::erase_if(rows, std::not_fn(answers));
  return !rows.empty() && std::ranges::all_of(rows, is_of_etcd) ? by_address : usual;
}

}  // namespace zraft::cli
