// SPDX-License-Identifier: Apache-2.0
//
// See host_metrics.h. Names follow the Prometheus conventions: base units, `_total` for counters.
#include "zraft/monitoring/host_metrics.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <tuple>

namespace zraft::monitoring {
namespace {

struct MemberMetric {
  const char* name;
  const char* help;
  std::uint64_t (*value)(const net::PeerStatus& peer);
};

constexpr MemberMetric member_metrics[] = {
    {"zraft_is_leader", "1 if this member is the leader of its group.",
     [](const net::PeerStatus& peer) -> std::uint64_t { return peer.is(net::MemberRole::leader); }},
    {"zraft_has_leader", "1 if this member knows a leader.",
     [](const net::PeerStatus& peer) -> std::uint64_t { return !peer.leader.empty(); }},
    {"zraft_is_running", "0 if this member cannot do its part, for example because it is damaged or its disk is full.",
     [](const net::PeerStatus& peer) -> std::uint64_t { return peer.problem.empty(); }},
    {"zraft_can_read", "1 if this member can answer linearizable reads.",
     [](const net::PeerStatus& peer) -> std::uint64_t { return peer.condition.can_read; }},
    {"zraft_can_write", "1 if writes that add data are accepted, as far as this member knows.",
     [](const net::PeerStatus& peer) -> std::uint64_t { return peer.condition.can_write; }},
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

void add_leader_metrics(Metrics& metrics, const std::vector<net::PeerStatus>& peers) {
  const auto each_leader = [&](const std::function<void(const net::PeerStatus&)>& add) {
    for (const net::PeerStatus& peer : peers) {
      if (peer.is(net::MemberRole::leader)) add(peer);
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

void add_conditions(Metrics& metrics, const std::vector<net::PeerStatus>& peers) {
  metrics.begin("zraft_obstacle", "gauge", "What keeps this member from serving, or would if it were the leader.");
  for (const net::PeerStatus& peer : peers) {
    if (peer.condition.obstacle == node::Obstacle::none || peer.is(net::MemberRole::removed)) continue;
    metrics.sample({{"group", peer.group}, {"cause", name_of(peer.condition.obstacle)}}, std::uint64_t{1});
  }
  metrics.begin("zraft_used_ratio", "gauge", "Part of a resource that is in use. At 1, no more data is accepted.");
  for (const net::PeerStatus& peer : peers) {
    for (const node::Resource resource : node::resources) {
      const node::Level level = peer.condition.level_of(resource);
      if (level.limit == 0) continue;
      metrics.sample({{"group", peer.group}, {"resource", name_of(resource)}},
                     static_cast<double>(level.used) / static_cast<double>(level.limit));
    }
  }
}

using Span = Measurements::Span;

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

}  // namespace

std::vector<net::PeerStatus> best_first(std::vector<net::PeerStatus> peers) {
  std::ranges::sort(peers, {}, [](const net::PeerStatus& peer) {
    return std::tuple(peer.group, peer.is(net::MemberRole::removed), !peer.is(net::MemberRole::leader),
                      ~peer.term.value);
  });
  return peers;
}

void add_members(Metrics& metrics, const std::vector<net::PeerStatus>& members) {
  const std::vector<net::PeerStatus> peers = best_first(members);
  for (const MemberMetric& metric : member_metrics) {
    metrics.begin(metric.name, "gauge", metric.help);
    for (const net::PeerStatus& peer : peers) metrics.sample({{"group", peer.group}}, metric.value(peer));
  }
  add_conditions(metrics, peers);
  add_leader_metrics(metrics, peers);
}

void add_load(Metrics& metrics, const Load& load) {
  for (const DurationMetric& metric : duration_metrics) {
    metrics.begin(metric.name, "histogram", metric.help);
    metrics.sample({}, load.measured.of(metric.span));
  }
  metrics.begin("zraft_request_seconds", "histogram", "Requests of clients, from their arrival to the answer.");
  metrics.sample({{"type", "write"}}, load.measured.of(Span::write));
  metrics.sample({{"type", "read"}}, load.measured.of(Span::read));
  metrics.sample({{"type", "forwarded"}}, load.measured.of(Span::forwarded));
  metrics.begin("zraft_elections_total", "counter", "Elections that members on this node have started, by cause.");
  constexpr const char* causes[] = {"leader_silent", "no_leader", "handover"};
  static_assert(std::size(causes) == Measurements::causes);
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
  if (load.memory != nullptr) add_memory(metrics, *load.memory);
}

void add_memory(Metrics& metrics, const node::MemoryAccount& account) {
  metrics.begin("zraft_memory_limit_bytes", "gauge", "Memory that the node may use.");
  metrics.sample({}, static_cast<std::uint64_t>(account.limit()));
  metrics.begin("zraft_memory_bytes", "gauge", "Memory that the node holds, by kind.");
  for (std::size_t at = 0; at < node::memory_kind_names.size(); ++at) {
    const std::int64_t held = account.held(static_cast<node::MemoryKind>(at));
    metrics.sample({{"kind", std::string(node::memory_kind_names.at(at))}}, static_cast<std::uint64_t>(held));
  }
}

std::string page_of(const std::vector<net::PeerStatus>& members, const Load& load) {
  Metrics metrics;
  add_members(metrics, members);
  add_load(metrics, load);
  return metrics.take();
}

}  // namespace zraft::monitoring
