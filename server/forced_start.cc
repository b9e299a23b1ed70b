// SPDX-License-Identifier: Apache-2.0
//
// See forced_start.h.
#include "server/forced_start.h"

#include <algorithm>
#include <set>
#include <utility>

#include "server/certificates.h"
#include "zraft/directories/stopped_hosts.h"
#include "zraft/etcd/cluster/member.h"
#include "zraft/host/forming/formations.h"
#include "zraft/net/system_seed.h"
#include "zraft/net/tcp_network.h"
#include "zraft/net/tls.h"
#include "zraft/raft/lineage.h"

namespace zraft::server {
namespace {

// Asks the other members' nodes whether a recovery has replaced the group of `copy` with a new group. Returns true if
// any node says so. Nodes that do not answer are assumed to be lost, and are ignored.
bool was_left_behind(Settings settings, const directories::GroupCopy& copy, net::EventLoop& loop) {
  // A certificate error is ignored here, because the node reports it later in its start.
  if (!prepare_certificates(settings, [](LogLevel, std::string_view) {})) return false;
  const host::EmbedOptions& host = settings.host;
  const auto tls = net::TlsContext::load(host.tls, host.host.name, nullptr, host.tls_rules);
  std::set<std::string> addresses;
  for (const raft::Member& other : copy.membership.members) {
    if (other.id != copy.entry.self) addresses.insert(etcd::address_of(other));
  }
  if (!tls || addresses.empty()) return false;
  net::TcpNetwork network(loop, {.tls = *tls, .is_unix = host.uses_unix_sockets});
  client::AsyncClient client(loop, network,
                             {.hosts = {*addresses.begin()}, .group = copy.entry.group, .origin = net::Origin::node},
                             Random(net::seed_of_the_system()));
  bool is_continued = false;
  host::survey_nodes(loop, client, {copy.entry.group}, addresses, [&](const host::Survey& survey, const auto&) {
    is_continued = std::ranges::any_of(survey.others, [&copy](const net::PeerStatus& row) {
      return raft::continues(row.membership, copy.entry.group_id);
    });
    loop.stop();
  });
  loop.run();
  return is_continued;
}

}  // namespace

Result<> force_alone(const Settings& settings, const std::string& group, const LogSink& log) {
  const host::EmbedOptions& host = settings.host;
  auto own = directories::open_directories({host.data_dir}, {host.log_dir}, {host.snapshot_dir});
  auto survey = own ? directories::survey(own->hosts, group) : fail(own);
  if (!survey && survey.error().code == Code::not_found)
    return fail(Code::corrupt, "there is no log in " + host.log_dir);
  if (!survey) return fail(survey);
  const auto decline = [&log] {
    log(LogLevel::warning, "force_new_cluster has no effect, because the cluster has gone on without this member");
    return Result<>();
  };
  if (std::ranges::all_of(survey->copies, [](const auto& copy) { return copy.entry.is_removed; })) return decline();
  const auto chosen = directories::choose(*survey, {});
  if (!chosen) return fail(chosen);
  const directories::GroupCopy& copy = survey->copies[*chosen];
  const bool is_alone = copy.membership.members.size() == 1 && copy.membership.is_voter(copy.entry.self);
  if (is_alone && !copy.log.hard_state.is_incomplete) return {};
  const auto loop = net::EventLoop::open();
  if (!loop) return fail(loop);
  if (was_left_behind(settings, copy, **loop)) return decline();
  log(LogLevel::warning,
      "force_new_cluster: this member becomes the only one. Writes that had not reached it are lost. The others stop "
      "for good when they reach it. Remove force_new_cluster before you add members");
  const auto made = directories::recover_now(*own, std::move(*survey), *chosen);
  return made ? Result<>() : fail(made);
}

}  // namespace zraft::server
