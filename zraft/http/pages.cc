// SPDX-License-Identifier: Apache-2.0
//
// See pages.h. Names follow the Prometheus conventions: base units, `_total` for counters.
#include "zraft/http/pages.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <map>
#include <tuple>
#include <utility>

#include "zraft/client/json.h"
#include "zraft/client/leader_lines.h"
#include "zraft/client/member_problem.h"
#include "zraft/http/metrics_text.h"

namespace zraft::http {
namespace {

constexpr std::size_t changes_max = 1'000;  // of leaders, on the page /cluster

struct MemberMetric {
  const char* name;
  const char* help;
  std::uint64_t (*value)(const net::PeerStatus& peer);
};

constexpr MemberMetric member_metrics[] = {
    {"zraft_is_leader", "1 if this member is the leader of its group.",
     [](const net::PeerStatus& peer) -> std::uint64_t { return peer.role == "leader"; }},
    {"zraft_has_leader", "1 if this member knows a leader.",
     [](const net::PeerStatus& peer) -> std::uint64_t { return !peer.leader.empty(); }},
    {"zraft_is_running", "0 if this member cannot do its part, for example because it is damaged or its disk is full.",
     [](const net::PeerStatus& peer) -> std::uint64_t { return peer.problem.empty(); }},
    {"zraft_term", "Current Raft term.", [](const net::PeerStatus& peer) { return peer.term.value; }},
    {"zraft_last_index", "Index of the last log entry.", [](const net::PeerStatus& peer) { return peer.last.value; }},
    {"zraft_durable_index", "Index up to which the log is durable here.",
     [](const net::PeerStatus& peer) { return peer.durable.value; }},
    {"zraft_commit_index", "Index up to which entries are committed.",
     [](const net::PeerStatus& peer) { return peer.commit.value; }},
    {"zraft_applied_index", "Index up to which entries are applied.",
     [](const net::PeerStatus& peer) { return peer.applied.value; }},
    {"zraft_log_bytes", "Size of the log in memory.", [](const net::PeerStatus& peer) { return peer.log_bytes; }},
    {"zraft_store_data_bytes", "Size of the keys, values and leases, as the quota counts it.",
     [](const net::PeerStatus& peer) { return peer.data_bytes; }},
    {"zraft_store_history_bytes", "Size of their earlier revisions.",
     [](const net::PeerStatus& peer) { return peer.history_bytes; }},
    {"zraft_store_quota_bytes", "Size of the data at which writes that add to it are refused; 0: no limit.",
     [](const net::PeerStatus& peer) { return peer.quota_bytes; }},
    {"zraft_snapshot_index", "Index of the newest snapshot.",
     [](const net::PeerStatus& peer) { return peer.snapshot.value; }},
    {"zraft_snapshot_bytes", "Size of the newest snapshot.",
     [](const net::PeerStatus& peer) { return peer.snapshot_bytes; }},
};

// One group can have several members here: one that was removed, and a new one. The one that knows most comes first, so
// its samples count.
std::vector<net::PeerStatus> best_first(std::vector<net::PeerStatus> peers) {
  std::ranges::sort(peers, {}, [](const net::PeerStatus& peer) {
    return std::tuple(peer.group, peer.role == "removed", peer.role != "leader", ~peer.term.value);
  });
  return peers;
}

void add_leader_metrics(Metrics& metrics, const std::vector<net::PeerStatus>& peers) {
  const auto each_leader = [&](const std::function<void(const net::PeerStatus&)>& add) {
    for (const net::PeerStatus& peer : peers) {
      if (peer.role == "leader") add(peer);
    }
  };
  metrics.begin("zraft_sessions", "gauge", "Open client sessions. Reported by leaders.");
  each_leader([&](const auto& peer) { metrics.sample({{"group", peer.group}}, peer.sessions); });
  metrics.begin("zraft_watches", "gauge", "Watches. Reported by leaders.");
  each_leader([&](const auto& peer) { metrics.sample({{"group", peer.group}}, peer.watches); });
  const auto each_follower = [&](const auto& value) {
    each_leader([&](const net::PeerStatus& peer) {
      for (const net::FollowerStatus& follower : peer.followers) {
        const raft::Member* member = peer.membership.find(follower.id);
        if (member != nullptr) metrics.sample({{"group", peer.group}, {"member", member->peer}}, value(peer, follower));
      }
    });
  };
  metrics.begin("zraft_follower_lag_entries", "gauge",
                "Log entries that a follower has not acknowledged. Reported by leaders.");
  each_follower([](const net::PeerStatus& peer, const net::FollowerStatus& follower) {
    return peer.last.value - std::min(follower.match.value, peer.last.value);
  });
  metrics.begin("zraft_follower_silence_seconds", "gauge",
                "Time since the last message of a follower. Reported by leaders.");
  each_follower([](const net::PeerStatus&, const net::FollowerStatus& follower) { return follower.heard_ms / 1000.0; });
}

using Span = monitoring::Measurements::Span;

struct DurationMetric {
  const char* name;
  const char* help;
  Span span;
};

constexpr DurationMetric duration_metrics[] = {
    {"zraft_log_append_seconds", "Writes of members to the log, from the request until it is on disk.",
     Span::log_append},
    {"zraft_log_sync_seconds", "Durable writes to the disk. One contains the entries of many requests.",
     Span::log_sync},
    {"zraft_commit_seconds", "Writes of clients, from the leader's log until a majority has them on disk.",
     Span::commit},
    {"zraft_apply_seconds", "Batches of log entries in the state machine.", Span::apply},
};

void add_load(Metrics& metrics, const monitoring::Load& load) {
  for (const DurationMetric& metric : duration_metrics) {
    metrics.begin(metric.name, "histogram", metric.help);
    metrics.sample({}, load.measured.of(metric.span));
  }
  metrics.begin("zraft_request_seconds", "histogram", "Requests of clients, from their arrival to the answer.");
  metrics.sample({{"type", "write"}}, load.measured.of(Span::write));
  metrics.sample({{"type", "read"}}, load.measured.of(Span::read));
  metrics.begin("zraft_elections_total", "counter", "Elections that members on this node have started, by cause.");
  constexpr const char* causes[] = {"leader_silent", "no_leader", "handover"};
  static_assert(std::size(causes) == monitoring::Measurements::causes);
  for (std::size_t at = 0; at < std::size(causes); ++at) {
    metrics.sample({{"cause", causes[at]}}, load.measured.elections[at]);
  }
  metrics.begin("zraft_connections", "gauge", "Incoming connections, by the kind of the other side.");
  metrics.sample({{"from", "client"}}, std::uint64_t{load.client_links});
  metrics.sample({{"from", "node"}}, std::uint64_t{load.host_links});
  metrics.begin("zraft_requests_in_progress", "gauge", "Requests of clients without an answer yet.");
  metrics.sample({}, std::uint64_t{load.requests});
  metrics.begin("zraft_send_queue_bytes", "gauge", "Answers and events that the other side has not read yet.");
  metrics.sample({}, std::uint64_t{load.queued_bytes});
}

// A member under load has far fewer entries to apply than one that has just started.
bool is_catching_up(const net::PeerStatus& peer) {
  constexpr std::uint64_t unapplied_max = 10'000;
  const bool has_no_state = peer.membership.members.empty();  // it has just joined
  return has_no_state || peer.fetching.bytes_total > 0 || peer.commit.value > peer.applied.value + unapplied_max;
}

std::uint64_t count_members(const net::Status& status) {
  const auto is_member = [](const net::PeerStatus& peer) { return peer.role != "removed"; };
  return static_cast<std::uint64_t>(std::ranges::count_if(status.peers, is_member));
}

}  // namespace

std::string problems_of(const net::Status& status) {
  // A node cannot tell whether it is new or has lost its disk.
  if (count_members(status) == 0) {
    return "this node has no member of any group: if it had one, mount its disk and restart it, or run zraft replace; "
           "if it is new, run zraft create or zraft add\n";
  }
  std::string text;
  for (const net::PeerStatus& peer : status.peers) {
    if (peer.role == "removed") continue;
    std::string problem = client::problem_of(peer);
    if (problem.empty() && is_catching_up(peer)) problem = "it is catching up with its leader: wait until it has";
    if (!problem.empty()) text += "group " + peer.group + ", " + peer.peer + ": " + problem + "\n";
  }
  return text;
}

std::string cluster_text(const std::vector<client::MemberStatus>& members, std::int64_t now_ms) {
  client::Json list = client::Json::array();
  std::map<std::string, std::vector<client::MemberStatus>> by_group;  // only what leader_lines() reads
  for (const client::MemberStatus& member : members) {
    list.push_back(client::json_of(member));
    const std::vector<net::LeaderChange>& recent = member.status.leader_changes;
    if (!recent.empty()) by_group[member.status.group].emplace_back().status.leader_changes = recent;
  }
  std::vector<std::pair<std::string, client::LeaderLine>> changes;
  for (const auto& [group, rows] : by_group) {
    for (client::LeaderLine& line : client::leader_lines(rows, now_ms)) changes.emplace_back(group, std::move(line));
  }
  std::ranges::sort(changes, std::greater(),
                    [](const auto& change) { return std::pair(change.second.time_ms, change.first); });
  if (changes.size() > changes_max) changes.resize(changes_max);
  client::Json told = client::Json::array();
  for (const auto& [group, line] : changes) {
    client::Json one = client::json_of(line);
    one["group"] = group;
    told.push_back(std::move(one));
  }
  return client::line_of({{"members", std::move(list)}, {"changes", std::move(told)}});
}

std::string metrics_text(const net::Status& status, const monitoring::Load& load, const ProcessUsage& process,
                         const std::vector<DiskSpace>& disks, const std::array<std::uint64_t, 4>& log_lines) {
  Metrics metrics;
  metrics.begin("zraft_build_info", "gauge", "Version of this node.");
  metrics.sample({{"node", status.host}, {"version", status.version}}, std::uint64_t{1});
  metrics.begin("zraft_is_ready", "gauge", "1 if /readyz answers with status 200.");
  metrics.sample({}, std::uint64_t{problems_of(status).empty()});
  metrics.begin("zraft_members", "gauge", "Members of groups on this node.");
  metrics.sample({}, count_members(status));
  const std::vector<net::PeerStatus> peers = best_first(status.peers);
  for (const MemberMetric& metric : member_metrics) {
    metrics.begin(metric.name, "gauge", metric.help);
    for (const net::PeerStatus& peer : peers) metrics.sample({{"group", peer.group}}, metric.value(peer));
  }
  add_leader_metrics(metrics, peers);
  add_load(metrics, load);
  metrics.begin("zraft_disk_free_bytes", "gauge", "Free space on the disk of a directory.");
  for (const DiskSpace& disk : disks) metrics.sample({{"directory", disk.directory}}, disk.free);
  metrics.begin("zraft_disk_size_bytes", "gauge", "Size of the disk of a directory.");
  for (const DiskSpace& disk : disks) metrics.sample({{"directory", disk.directory}}, disk.total);
  metrics.begin("zraft_log_messages_total", "counter", "Log messages of this node, by level.");
  for (std::size_t level = 0; level < log_lines.size(); ++level) {
    metrics.sample({{"level", std::string(name_of(static_cast<LogLevel>(level)))}}, log_lines[level]);
  }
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

}  // namespace zraft::http
