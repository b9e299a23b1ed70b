// SPDX-License-Identifier: Apache-2.0
//
// See metrics_page.h. Scripts search the page for whole lines, so labels are in the order of their names, as in etcd.
#include "zraft/etcd/calls/metrics_page.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <string_view>

#include "zraft/etcd/cluster/member.h"
#include "zraft/etcd/group/notes.h"
#include "zraft/http/metrics_text.h"
#include "zraft/monitoring/host_metrics.h"

namespace zraft::etcd {
namespace {

using http::Labels;
using http::Metrics;

constexpr std::array<const char*, CallCounts::codes> grpc_code_names = {
    "OK",       "Canceled",       "Unknown",          "InvalidArgument",   "DeadlineExceeded",
    "NotFound", "AlreadyExists",  "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
    "Aborted",  "OutOfRange",     "Unimplemented",    "Internal",          "Unavailable",
    "DataLoss", "Unauthenticated"};

std::string label_of(const raft::Membership& membership, raft::NodeId id) {
  return text_of_id(public_id_of(membership, id));
}

void add_gauge(Metrics& metrics, const char* name, std::string_view help, std::uint64_t value,
               const Labels& labels = {}) {
  metrics.begin(name, "gauge", help);
  metrics.sample(labels, value);
}

void add_counter(Metrics& metrics, const char* name, std::string_view help, std::uint64_t value) {
  metrics.begin(name, "counter", help);
  metrics.sample({}, value);
}

void add_node_metrics(Metrics& metrics, const MetricValues& values) {
  const std::string& version = values.version;
  add_gauge(metrics, "etcd_server_version", "The version of etcd whose API this node of zraft serves.", 1,
            {{"server_version", version}});
  add_gauge(metrics, "etcd_cluster_version", "The major and minor version of etcd whose API this node serves.", 1,
            {{"cluster_version", version.substr(0, version.rfind('.'))}});
  add_gauge(metrics, "etcd_server_has_leader", "1 if the member on this node knows a leader.",
            values.member && !values.member->leader.empty() ? 1 : 0);
  add_gauge(metrics, "etcd_server_is_leader", "1 if it is the leader.",
            values.member && values.member->is(net::MemberRole::leader) ? 1 : 0);
  add_gauge(metrics, "etcd_server_proposals_pending", "Writes through this port that have no outcome yet.",
            values.pending_writes);
  add_counter(metrics, "etcd_server_proposals_failed_total", "Writes through this port that the group did not confirm.",
              values.failed_writes);
  add_counter(metrics, "etcd_server_health_success", "Good answers to /health.", values.health.good);
  add_counter(metrics, "etcd_server_health_failures", "Bad answers to /health.", values.health.bad);
}

void add_member_metrics(Metrics& metrics, const net::PeerStatus& member) {
  const raft::Member* self = member.membership.find(member.self);
  const bool is_learner = self == nullptr || member_of(member.membership, *self).is_learner;
  add_gauge(metrics, "etcd_server_id", "The id of the member, in its label.", 1,
            {{"server_id", label_of(member.membership, member.self)}});
  add_gauge(metrics, "etcd_server_is_learner", "1 if the member is a learner.", is_learner ? 1 : 0);
  add_gauge(metrics, "etcd_server_proposals_committed_total", "Index of the last committed log entry.",
            member.commit.value);
  add_gauge(metrics, "etcd_server_proposals_applied_total", "Index of the last applied log entry.",
            member.applied.value);
  add_gauge(metrics, "etcd_mvcc_db_total_size_in_bytes", "Size of the store, as its quota counts it.",
            member.data_bytes);
  add_gauge(metrics, "etcd_mvcc_db_total_size_in_use_in_bytes", "Size of the store. Always equal to the total size.",
            member.data_bytes);
  if (member.quota_bytes == 0) return;
  add_gauge(metrics, "etcd_server_quota_backend_bytes", "Quota of the store.", member.quota_bytes);
}

void add_load_metrics(Metrics& metrics, const raft::Membership& members, const monitoring::MemberLoad& load) {
  add_counter(metrics, "etcd_server_leader_changes_seen_total", "Terms in which the member has known a leader.",
              load.leaders_seen);
  add_gauge(metrics, "etcd_debugging_mvcc_keys_total", "Keys in the store.", load.store.keys);
  add_counter(metrics, "etcd_mvcc_put_total", "Keys that the member has written.", load.store.puts);
  add_counter(metrics, "etcd_mvcc_delete_total", "Keys that the member has deleted.", load.store.deletions);
  if (load.store.revision) {
    add_gauge(metrics, "etcd_debugging_mvcc_current_revision", "Revision of the store.", *load.store.revision);
  }
  metrics.begin("etcd_disk_wal_fsync_duration_seconds", "histogram", "Durable writes to the log.");
  metrics.sample({}, load.log_syncs);
  metrics.begin("etcd_network_peer_sent_bytes_total", "counter", "Size of the Raft messages to a member.");
  for (const auto& [id, traffic] : load.others) {
    metrics.sample({{"To", label_of(members, id)}}, traffic.sent_bytes);
  }
  metrics.begin("etcd_network_peer_sent_failures_total", "counter", "Raft messages to a member that were dropped.");
  for (const auto& [id, traffic] : load.others) {
    metrics.sample({{"To", label_of(members, id)}}, traffic.dropped);
  }
  metrics.begin("etcd_network_peer_received_bytes_total", "counter", "Size of the Raft messages from a member.");
  for (const auto& [id, traffic] : load.others) {
    metrics.sample({{"From", label_of(members, id)}}, traffic.received_bytes);
  }
}

Labels labels_of(const CountedMethod& method, Labels first = {}) {
  const std::size_t slash = method.name.rfind('/');
  first.emplace_back("grpc_method", method.name.substr(slash + 1));
  first.emplace_back("grpc_service", method.name.substr(1, slash - 1));
  first.emplace_back("grpc_type", method.type);
  return first;
}

// True for methods whose duration depends on clients, and not on the server. The duration histogram leaves them out,
// because they would fire etcd's alert for slow requests.
bool is_for_waiting(std::string_view method) {
  constexpr std::array<std::string_view, 5> names{"/Lock", "/Campaign", "/Observe", "/Watch", "/LeaseKeepAlive"};
  return std::ranges::any_of(names, [method](std::string_view name) { return method.ends_with(name); });
}

// Adds the metrics of the calls. Includes counters that are 0, so that Prometheus sees a first failure as an increase.
void add_call_metrics(Metrics& metrics, const std::vector<CountedMethod>& methods) {
  std::uint64_t received = 0;
  std::uint64_t sent = 0;
  metrics.begin("grpc_server_started_total", "counter", "Calls that have begun, in gRPC or JSON.");
  for (const CountedMethod& method : methods) {
    metrics.sample(labels_of(method), method.counts->started);
    received += method.counts->received_bytes;
    sent += method.counts->sent_bytes;
  }
  metrics.begin("grpc_server_handled_total", "counter", "Calls that have ended, by their status.");
  for (const CountedMethod& method : methods) {
    for (std::size_t code = 0; code < CallCounts::codes; ++code) {
      metrics.sample(labels_of(method, {{"grpc_code", grpc_code_names.at(code)}}), method.counts->ended.at(code));
    }
  }
  metrics.begin("grpc_server_handling_seconds", "histogram", "Durations of the calls that do not wait for others.");
  for (const CountedMethod& method : methods) {
    if (method.counts->started != 0 && !is_for_waiting(method.name))
      metrics.sample(labels_of(method), method.counts->durations.read());
  }
  add_counter(metrics, "etcd_network_client_grpc_received_bytes_total", "Size of the requests in gRPC.", received);
  add_counter(metrics, "etcd_network_client_grpc_sent_bytes_total", "Size of the answers in gRPC.", sent);
}

}  // namespace

std::vector<CountedMethod> counted_methods(const Methods& methods) {
  std::vector<CountedMethod> all;
  for (const auto& [name, method] : methods) {
    const char* const stream = method.has_one_request ? "server_stream" : "bidi_stream";
    all.push_back({.name = name, .type = method.is_stream ? stream : "unary", .counts = method.counts});
  }
  return all;
}

std::string metrics_page(const MetricValues& values) {
  Metrics metrics;
  add_node_metrics(metrics, values);
  if (values.member) add_member_metrics(metrics, *values.member);
  const raft::Membership members = values.member ? values.member->membership : raft::Membership();
  if (values.load) add_load_metrics(metrics, members, *values.load);
  metrics.begin("etcd_network_peer_round_trip_time_seconds", "histogram", "Empty requests to the node of a member.");
  for (const auto& [id, reading] : values.round_trips) {
    metrics.sample({{"To", label_of(members, id)}}, reading);
  }
  add_call_metrics(metrics, values.methods);
  if (values.memory != nullptr) monitoring::add_memory(metrics, *values.memory);
  http::add_process(metrics, values.process);
  return metrics.take();
}

}  // namespace zraft::etcd
