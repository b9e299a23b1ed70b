// SPDX-License-Identifier: Apache-2.0
//
// See flag_table.h.
#include "server/etcd_flags/flag_table.h"

#include <algorithm>
#include <array>
#include <utility>

namespace zraft::server::etcd_flags {
namespace {

Flag word(std::string_view name, std::string_view by_default = {}) { return {name, Type::text, by_default}; }
Flag toggle(std::string_view name, std::string_view by_default = {}) { return {name, Type::boolean, by_default}; }
Flag amount(std::string_view name, std::string_view by_default = {}) { return {name, Type::count, by_default}; }
Flag signed_amount(std::string_view name) { return {name, Type::integer}; }
Flag period(std::string_view name) { return {name, Type::duration}; }

Flag once_experimental(Flag flag) {
  flag.was_experimental = true;
  return flag;
}

FlagGroup becomes(std::string_view settings, std::vector<Flag> flags) {
  return {Fate::honoured, settings, std::move(flags)};
}
FlagGroup needless(std::string_view why, std::vector<Flag> flags) { return {Fate::needless, why, std::move(flags)}; }
FlagGroup refused(std::string_view why, std::vector<Flag> flags) { return {Fate::refused, why, std::move(flags)}; }

std::vector<FlagGroup> flags_of_member() {
  return {
      becomes("member_name name", {word("name", "default")}),
      becomes("data etcd_data", {word("data-dir")}),
      becomes("log_dir etcd_wal", {word("wal-dir")}),
      becomes("listen listen_also unix_sockets peers_only", {word("listen-peer-urls", "http://localhost:2380")}),
      becomes("etcd_listen", {word("listen-client-urls", "http://localhost:2379"), word("listen-client-http-urls")}),
      becomes("etcd_metrics_listen", {word("listen-metrics-urls")}),
      becomes("advertise_peer_urls", {word("initial-advertise-peer-urls", "http://localhost:2380")}),
      becomes("advertise_client_urls", {word("advertise-client-urls", "http://localhost:2379")}),
      becomes("initial_cluster", {word("initial-cluster")}),
      becomes("initial_cluster_state", {word("initial-cluster-state", "new")}),
      becomes("initial_cluster_token", {word("initial-cluster-token", "etcd-cluster")}),
      becomes("force_new_cluster", {toggle("force-new-cluster")}),
      becomes("strict_reconfig_check", {toggle("strict-reconfig-check", "true")}),
      becomes("learners_max", {once_experimental(amount("max-learners", "1"))}),
      becomes("quota", {signed_amount("quota-backend-bytes")}),
      becomes("retention", {word("auto-compaction-retention"), word("auto-compaction-mode", "periodic")}),
      becomes("election_timeout", {amount("election-timeout", "1000")}),
      becomes("heartbeat_interval", {amount("heartbeat-interval", "100")}),
      becomes("max_log_count", {amount("snapshot-count")}),
      becomes("log_sync_mode", {toggle("unsafe-no-fsync")}),
      becomes("etcd_request_bytes_max key_bytes_max", {amount("max-request-bytes")}),
      becomes("etcd_operations_max", {amount("max-txn-ops")}),
      becomes("etcd_streams_max etcd_calls_max", {amount("max-concurrent-streams")}),
      becomes("etcd_progress_interval", {once_experimental(period("watch-progress-notify-interval"))}),
      becomes("etcd_lease_checkpoints", {word("feature-gates"), toggle("experimental-enable-lease-checkpoint"),
                                         toggle("experimental-enable-lease-checkpoint-persist")}),
      becomes("etcd_json", {toggle("enable-grpc-gateway", "true")}),
      becomes("log_level", {word("log-level", "info"), toggle("debug")}),
      becomes("log_format", {word("log-format", "json"), word("logger", "zap")}),
      becomes("log_output", {word("log-outputs"), word("log-output")}),
      becomes("slow_request", {once_experimental(period("warning-unary-request-duration"))}),
  };
}

std::vector<FlagGroup> flags_of_tls() {
  return {
      becomes("etcd_tokens etcd_token_seconds etcd_jwt_private_key etcd_jwt_public_key",
              {word("auth-token", "simple"), amount("auth-token-ttl", "300")}),
      becomes("etcd_bcrypt_cost", {amount("bcrypt-cost", "10")}),
      becomes("etcd_tls_cert etcd_tls_key", {word("cert-file"), word("key-file"), toggle("auto-tls")}),
      becomes("etcd_tls_ca etcd_certificate_users", {word("trusted-ca-file"), toggle("client-cert-auth")}),
      becomes("etcd_tls_crl", {word("client-crl-file")}),
      becomes("etcd_tls_allowed_hosts", {word("client-cert-allowed-hostname")}),
      becomes("etcd_tls_allowed_names", {word("client-cert-allowed-cn")}),
      becomes("tls_cert tls_key", {word("peer-cert-file"), word("peer-key-file"), toggle("peer-auto-tls")}),
      becomes("tls_ca", {word("peer-trusted-ca-file"), toggle("peer-client-cert-auth")}),
      becomes("tls_connect_cert tls_connect_key", {word("peer-client-cert-file"), word("peer-client-key-file")}),
      becomes("tls_crl", {word("peer-crl-file")}),
      becomes("tls_allowed_hosts", {word("peer-cert-allowed-hostname")}),
      becomes("tls_allowed_names", {word("peer-cert-allowed-cn")}),
      becomes("tls_identity", {once_experimental(toggle("peer-skip-client-san-verification"))}),
      becomes("tls_versions", {word("tls-min-version", "TLS1.2"), word("tls-max-version")}),
      becomes("tls_ciphers", {word("cipher-suites")}),
      becomes("tls_auto_days", {amount("self-signed-cert-validity", "1")}),
  };
}

std::vector<FlagGroup> needless_flags() {
  return {
      needless("zraft has its own storage, and syncs each write",
               {amount("max-snapshots"), amount("max-wals"), period("backend-batch-interval"),
                signed_amount("backend-batch-limit"), once_experimental(word("backend-bbolt-freelist-type")),
                once_experimental(amount("bootstrap-defrag-threshold-megabytes")),
                once_experimental(signed_amount("compaction-batch-limit")),
                once_experimental(period("compaction-sleep-interval")), once_experimental(toggle("memory-mlock")),
                once_experimental(amount("snapshot-catchup-entries"))}),
      needless("members always compare their states",
               {once_experimental(period("corrupt-check-time")), once_experimental(period("compact-hash-check-time")),
                toggle("experimental-compact-hash-check-enabled"), toggle("experimental-initial-corrupt-check")}),
      needless("zraft has its own elections, always with a pre-vote",
               {toggle("pre-vote"), toggle("initial-election-tick-advance")}),
      needless("zraft keeps its connections alive by itself",
               {period("grpc-keepalive-min-time"), period("grpc-keepalive-interval"), period("grpc-keepalive-timeout"),
                period("raft-read-timeout"), period("raft-write-timeout"), toggle("socket-reuse-address"),
                toggle("socket-reuse-port")}),
      needless("the JSON gateway needs no certificate of its own", {word("client-cert-file"), word("client-key-file")}),
      needless("zraft has neither profiles nor traces, and one set of metrics and log lines",
               {toggle("enable-pprof"), word("metrics"), once_experimental(toggle("enable-distributed-tracing")),
                once_experimental(word("distributed-tracing-address")),
                once_experimental(word("distributed-tracing-service-name")),
                once_experimental(word("distributed-tracing-instance-id")),
                once_experimental(signed_amount("distributed-tracing-sampling-rate")), word("log-package-levels"),
                word("log-rotation-config-json"), once_experimental(period("warning-apply-duration"))}),
      needless("zraft does not have these variants of etcd", {toggle("experimental-stop-grpc-service-on-defrag"),
                                                              toggle("experimental-txn-mode-write-with-shared-buffer"),
                                                              once_experimental(period("downgrade-check-time"))}),
      needless("zraft does not serve the API v2",
               {toggle("enable-v2"), word("v2-deprecation"), word("experimental-enable-v2v3")}),
      needless(
          "discovery and proxies are off",
          {word("discovery-fallback"), word("discovery-proxy"), word("discovery-srv-name"), word("discovery-cert"),
           word("discovery-key"), word("discovery-cacert"), word("discovery-user"), word("discovery-password"),
           period("discovery-dial-timeout"), period("discovery-request-timeout"), period("discovery-keepalive-time"),
           period("discovery-keepalive-timeout"), toggle("discovery-insecure-transport"),
           toggle("discovery-insecure-skip-tls-verify"), amount("proxy-failure-wait"), amount("proxy-refresh-interval"),
           amount("proxy-dial-timeout"), amount("proxy-write-timeout"), amount("proxy-read-timeout")}),
      needless("etcd ignores them too",
               {toggle("cluster-active-size"), toggle("cluster-remove-delay"), toggle("cluster-sync-interval"),
                toggle("config"), toggle("force"), toggle("max-result-buffer"), toggle("max-retry-attempts"),
                toggle("peer-heartbeat-interval"), toggle("peer-election-timeout"), toggle("retry-interval"),
                toggle("snapshot"), toggle("v"), toggle("vv"), toggle("test.coverprofile"), toggle("test.outputdir")}),
  };
}

std::vector<FlagGroup> refused_flags() {
  return {
      {.fate = Fate::refused,
       .text = "zraft has no discovery for a new member; list the members in --initial-cluster",
       .flags = {word("discovery"), word("discovery-srv"), word("discovery-token"), word("discovery-endpoints")},
       .is_for_first_start = true},
      refused("zraft is no proxy; give the clients the URLs of the members", {word("proxy", "off")}),
      refused("zraft refuses all web pages of other sites, and has no list of them; remove the flag",
              {word("cors", "*"), word("host-whitelist", "*")}),
      refused("zraft does not rotate its log; use stderr, or logrotate with copytruncate",
              {toggle("enable-log-rotation")}),
  };
}

// Returns the names of the flags. A star marks each flag that is also accepted with the prefix experimental-.
std::string names_of(const FlagGroup& group, const std::string& before) {
  std::string names;
  for (const Flag& flag : group.flags) {
    if (!names.empty()) names += ' ';
    names.append(before).append(flag.name).append(flag.was_experimental ? "*" : "");
  }
  return names;
}

std::string wrapped(std::string_view text) {
  constexpr std::size_t width = 110;
  std::string lines;
  while (!text.empty()) {
    const std::size_t end = text.size() <= width ? text.size() : text.rfind(' ', width);
    lines.append("  ").append(text.substr(0, end)).append("\n");
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return lines;
}

struct Section {
  Fate fate;
  std::string_view title;
  std::string_view column;
};

constexpr std::array<Section, 3> sections{{{Fate::honoured, "Honoured", "settings of zraftd"},
                                           {Fate::needless, "Without meaning, and named in the log", "reason"},
                                           {Fate::refused, "Refused, unless they have their default", "reason"}}};

}  // namespace

std::span<const FlagGroup> flag_groups() {
  static const std::vector<FlagGroup> all = [] {
    std::vector<FlagGroup> gathered;
    for (const auto& part : {flags_of_member(), flags_of_tls(), needless_flags(), refused_flags()}) {
      gathered.insert(gathered.end(), part.begin(), part.end());
    }
    return gathered;
  }();
  return all;
}

const Flag* find_flag(std::string_view name) {
  constexpr std::string_view prefix = "experimental-";
  for (const FlagGroup& group : flag_groups()) {
    for (const Flag& flag : group.flags) {
      const bool is_former_name =
          flag.was_experimental && name.starts_with(prefix) && name.substr(prefix.size()) == flag.name;
      if (name == flag.name || is_former_name) return &flag;
    }
  }
  return nullptr;
}

std::string_view flag_of_setting(std::string_view setting) {
  for (const FlagGroup& group : flag_groups()) {
    std::string_view rest = group.fate == Fate::honoured ? group.text : "";
    for (std::size_t at = 0; !rest.empty(); ++at) {
      const std::string_view name = rest.substr(0, rest.find(' '));
      if (name == setting) return group.flags[at < group.flags.size() ? at : 0].name;
      rest.remove_prefix(std::min(name.size() + 1, rest.size()));
    }
  }
  return {};
}

bool is_feature_gate(std::string_view name) {
  constexpr std::array<std::string_view, 11> gates{"AllAlpha",
                                                   "AllBeta",
                                                   "CompactHashCheck",
                                                   "FastLeaseKeepAlive",
                                                   "InitialCorruptCheck",
                                                   "LeaseCheckpoint",
                                                   "LeaseCheckpointPersist",
                                                   "PriorityRequest",
                                                   "SetMemberLocalAddr",
                                                   "StopGRPCServiceOnDefrag",
                                                   "TxnModeWriteWithSharedBuffer"};
  return std::ranges::find(gates, name) != gates.end();
}

std::string help_text() {
  std::string help =
      "Run a zraft node with the settings of etcd: flags, ETCD_* variables, or the YAML file of --config-file.\n"
      "Usage: etcd [FLAGS], or zraftd etcd [FLAGS]\n"
      "  --print-config  Print the settings of zraftd that result, and exit.\n"
      "  --check-config  Check the settings and the certificates, and exit.\n"
      "  --rehearse      Check beside the running etcd whether this member will serve after the swap, and exit.\n"
      "  --rehearse-with-hashes  Also compare the data with each member's hash. This pauses the writes of etcd.\n"
      "  --version       Print the version and exit.\n"
      "A flag with a star may begin with experimental-.\n";
  for (const Section& section : sections) {
    std::string names;
    for (const FlagGroup& group : flag_groups()) {
      if (group.fate == section.fate) names += (names.empty() ? "" : " ") + names_of(group, "--");
    }
    help.append("\n").append(section.title).append(":\n").append(wrapped(names));
  }
  return help;
}

std::string markdown_tables() {
  std::string tables;
  for (const Section& section : sections) {
    tables.append("\n### ")
        .append(section.title)
        .append("\n\n| flags | ")
        .append(section.column)
        .append(" |\n|---|---|\n");
    const std::string_view quote = section.fate == Fate::honoured ? "`" : "";
    for (const FlagGroup& group : flag_groups()) {
      if (group.fate != section.fate) continue;
      tables.append("| `").append(names_of(group, "")).append("` | ");
      tables.append(quote).append(group.text).append(quote).append(" |\n");
    }
  }
  return tables;
}

}  // namespace zraft::server::etcd_flags
