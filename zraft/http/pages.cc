// SPDX-License-Identifier: Apache-2.0
//
// See pages.h. Names follow the Prometheus conventions: base units, `_total` for counters.
#include "zraft/http/pages.h"

#include <algorithm>
#include <functional>
#include <map>
#include <utility>

#include "zraft/admin/advice.h"
#include "zraft/admin/json.h"
#include "zraft/admin/leader_lines.h"
#include "zraft/http/metrics_text.h"
#include "zraft/monitoring/host_metrics.h"

namespace zraft::http {
namespace {

constexpr std::size_t changes_max = 1'000;  // of leaders, on the page /cluster

// A member under load has far fewer entries to apply than one that has just started.
bool is_catching_up(const net::PeerStatus& peer) {
  constexpr std::uint64_t unapplied_max = 10'000;
  const bool has_no_state = peer.membership.members.empty();  // it has just joined
  return has_no_state || peer.fetching.bytes_total > 0 || peer.commit.value > peer.applied.value + unapplied_max;
}

std::uint64_t count_members(const net::Status& status) {
  const auto is_member = [](const net::PeerStatus& peer) { return !peer.is(net::MemberRole::removed); };
  return static_cast<std::uint64_t>(std::ranges::count_if(status.peers, is_member));
}

}  // namespace

std::string problems_of(const net::Status& status) {
  // A node cannot tell whether it is new or has lost its disk.
  if (count_members(status) == 0) {
    return "this node has no member of any group: if it had one, mount its disk and restart it, or see zraft health; "
           "if it is new, run zraft create or zraft add\n";
  }
  std::string text = status.node.problem.empty() ? "" : status.node.problem + "\n";
  for (const net::PeerStatus& peer : status.peers) {
    if (peer.is(net::MemberRole::removed)) continue;
    std::string problem = client::problem_of(peer);
    const node::Condition& condition = peer.condition;
    if (problem.empty() && !condition.can_write && !node::is_of_store(condition.obstacle)) problem = condition.why;
    if (problem.empty() && is_catching_up(peer)) problem = "it is catching up with its leader: wait until it has";
    if (!problem.empty()) text += "group " + peer.group + ", " + peer.peer + ": " + problem + "\n";
  }
  return text;
}

std::string summary_of(const net::Status& status) {
  if (const std::string problems = problems_of(status); !problems.empty())
    return "not ready: " + problems.substr(0, problems.find('\n'));
  for (const net::PeerStatus& peer : status.peers) {
    if (peer.condition.can_write || peer.is(net::MemberRole::removed)) continue;
    return "clients cannot write to the group " + peer.group + ": " + peer.condition.why;
  }
  return "clients can read and write";
}

client::Json changes_json(const std::vector<client::MemberStatus>& members, std::int64_t now_ms,
                          std::size_t count_max) {
  std::map<std::string, std::vector<client::MemberStatus>> by_group;  // only what leader_lines() reads
  for (const client::MemberStatus& member : members) {
    const std::vector<net::LeaderChange>& recent = member.status.leader_changes;
    if (!recent.empty()) by_group[member.status.group].emplace_back().status.leader_changes = recent;
  }
  std::vector<std::pair<std::string, client::LeaderLine>> changes;
  for (const auto& [group, rows] : by_group) {
    for (client::LeaderLine& line : client::leader_lines(rows, now_ms)) changes.emplace_back(group, std::move(line));
  }
  std::ranges::sort(changes, std::greater(),
                    [](const auto& change) { return std::pair(change.second.time_ms, change.first); });
  if (changes.size() > count_max) changes.resize(count_max);
  client::Json told = client::Json::array();
  for (const auto& [group, line] : changes) {
    client::Json one = client::json_of(line);
    one["group"] = group;
    told.push_back(std::move(one));
  }
  return told;
}

std::string cluster_text(const std::vector<client::MemberStatus>& members, std::int64_t now_ms) {
  client::Json list = client::Json::array();
  for (const client::MemberStatus& member : members) list.push_back(client::json_of(member));
  return client::line_of({{"members", std::move(list)}, {"changes", changes_json(members, now_ms, changes_max)}});
}

void add_node(Metrics& metrics, const net::Status& status, const monitoring::Load& load,
              const std::vector<DiskSpace>& disks, const std::array<std::uint64_t, 4>& log_lines) {
  metrics.begin("zraft_build_info", "gauge", "Version of this node.");
  metrics.sample({{"node", status.host}, {"version", status.version}}, std::uint64_t{1});
  metrics.begin("zraft_is_ready", "gauge", "1 if this node has all its members, and each serves.");
  metrics.sample({}, std::uint64_t{problems_of(status).empty()});
  metrics.begin("zraft_members", "gauge", "Members of groups on this node.");
  metrics.sample({}, count_members(status));
  metrics.begin("zraft_spare_is_paused", "gauge", "1 if this node is paused as a spare.");
  metrics.sample({}, std::uint64_t{status.node.is_paused});
  monitoring::add_members(metrics, status.peers);
  monitoring::add_load(metrics, load);
  metrics.begin("zraft_disk_free_bytes", "gauge", "Free space on the disk of a directory.");
  for (const DiskSpace& disk : disks) metrics.sample({{"directory", disk.directory}}, disk.free);
  metrics.begin("zraft_disk_size_bytes", "gauge", "Size of the disk of a directory.");
  for (const DiskSpace& disk : disks) metrics.sample({{"directory", disk.directory}}, disk.total);
  metrics.begin("zraft_log_messages_total", "counter", "Log messages of this node, by level.");
  for (std::size_t level = 0; level < log_lines.size(); ++level) {
    metrics.sample({{"level", std::string(name_of(static_cast<LogLevel>(level)))}}, log_lines[level]);
  }
}

std::string metrics_text(const net::Status& status, const monitoring::Load& load, const ProcessUsage& process,
                         const std::vector<DiskSpace>& disks, const std::array<std::uint64_t, 4>& log_lines) {
  Metrics metrics;
  add_node(metrics, status, load, disks, log_lines);
  add_process(metrics, process);
  return metrics.take();
}

std::string metrics_text(const std::vector<net::TlsContext::Expiry>& expiries) {
  Metrics metrics;
  metrics.begin("zraft_certificate_expiry_timestamp_seconds", "gauge",
                "When the first certificate of a file expires, in seconds since 1970.");
  for (const auto& [setting, at] : expiries) metrics.sample({{"setting", setting}}, static_cast<double>(at));
  return metrics.take();
}

std::string certificate_metrics(const net::TlsContext* of_host, const net::TlsContext* of_etcd) {
  std::vector<net::TlsContext::Expiry> all;
  if (of_host != nullptr) all = of_host->expiries();
  if (of_etcd != nullptr) {
    for (const auto& [setting, at] : of_etcd->expiries()) all.push_back({"etcd_" + setting, at});
  }
  return all.empty() ? "" : metrics_text(all);
}

}  // namespace zraft::http
