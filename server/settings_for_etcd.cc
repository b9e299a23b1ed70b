// SPDX-License-Identifier: Apache-2.0
//
// The settings with which a node replaces an etcd: how the node finds its cluster, its initial data, and how users log
// in. settings_table.cc describes the form of a setting.
#include <algorithm>
#include <optional>
#include <utility>

#include "server/setting_kinds.h"
#include "zraft/etcd/auth/jwt_algorithms.h"
#include "zraft/etcd/auth/passwords.h"

namespace zraft::server {
namespace {

using ClusterState = etcd::ClusterSettings::State;
using By = kv::Retention::By;

constexpr Choice<ClusterState> cluster_states[] = {{"new", ClusterState::fresh}, {"existing", ClusterState::existing}};

Result<std::optional<kv::Retention>> parse_retention(std::string_view value) {
  constexpr std::int64_t second_ms = 1'000;
  constexpr std::int64_t amount_max = 1'000'000'000'000;
  if (value.empty()) return std::nullopt;
  if (value == "off") return kv::Retention{.by = By::off};
  const auto amount = parse_time(value, second_ms, 1, amount_max);
  if (!amount) {
    return fail(Code::bad_request, "invalid value \"" + std::string(value) +
                                       "\": use a number of revisions, an age such as 90s, 30m or 8h, or off");
  }
  const bool has_unit = value.find_first_not_of("0123456789") != std::string_view::npos;
  return kv::Retention{.by = has_unit ? By::age : By::revisions, .amount = static_cast<std::uint64_t>(*amount)};
}

constexpr std::pair<std::string_view, bool etcd::AuthSettings::*> open_call_names[] = {
    {"status", &etcd::AuthSettings::has_open_status},
    {"leases", &etcd::AuthSettings::has_open_leases},
    {"compaction", &etcd::AuthSettings::has_open_compaction}};

Setting open_calls(const Words& words) {
  Setting made = setting(words, Setting::Kind::text);
  made.set = [](Settings& settings, std::string_view value) -> Result<> {
    std::vector<std::string> names = net::split_list(value);
    for (const auto& [name, is_open] : open_call_names) settings.auth.*is_open = std::erase(names, name) != 0;
    if (names.empty()) return {};
    return fail(Code::bad_request, "invalid value \"" + names.front() + "\": use status, leases or compaction");
  };
  made.show = [](const Settings& settings) {
    std::vector<std::string> names;
    for (const auto& [name, is_open] : open_call_names) {
      if (settings.auth.*is_open) names.emplace_back(name);
    }
    return toml_string(net::join_list(names));
  };
  return made;
}

Setting retention(const Words& words) {
  Setting made = setting(words, Setting::Kind::text);
  made.set = [](Settings& settings, std::string_view value) -> Result<> {
    const auto parsed = parse_retention(value);
    if (!parsed) return fail(parsed);
    settings.cluster.retention = *parsed;
    return {};
  };
  made.show = [](const Settings& settings) {
    const std::optional<kv::Retention>& chosen = settings.cluster.retention;
    if (chosen && chosen->by == By::off) return toml_string("off");
    return toml_string(chosen ? std::to_string(chosen->amount) + (chosen->by == By::age ? "s" : "") : "");
  };
  return made;
}

Setting quota(const Words& words) {
  Setting made = bytes(words, [](Settings& s) -> auto& { return s.cluster.quota_bytes; });
  made.set = [set = made.set](Settings& settings, std::string_view value) {
    settings.cluster.is_quota_off = value == "off";
    return set(settings, value == "off" ? "0" : value);
  };
  made.show = [show = made.show](const Settings& settings) {
    return settings.cluster.is_quota_off ? toml_string("off") : show(settings);
  };
  return made;
}

Setting tokens(const Words& words) {
  Setting made = text(words, [](Settings& s) -> auto& { return s.auth.tokens; });
  made.set = [](Settings& settings, std::string_view value) -> Result<> {
    if (value != "simple" && value != "none" && etcd::find_jwt_algorithm(value) == nullptr) {
      return fail(Code::bad_request, "invalid value \"" + std::string(value) +
                                         "\": use simple, none, EdDSA, or HS, RS, PS or ES with 256, 384 or 512");
    }
    settings.auth.tokens = value;
    return {};
  };
  return made;
}

Setting bcrypt_cost(const Words& words) {
  Setting made = count(words, etcd::bcrypt_cost_max, [](Settings& s) -> auto& { return s.auth.bcrypt_cost; });
  made.set = [](Settings& settings, std::string_view value) -> Result<> {
    const auto cost = parse_number(value, etcd::bcrypt_cost_min, etcd::bcrypt_cost_max);
    if (!cost) return fail(cost);
    settings.auth.bcrypt_cost = static_cast<std::size_t>(*cost);
    return {};
  };
  return made;
}

}  // namespace

std::vector<Setting> settings_for_etcd() {
  return {
      text({"initial_cluster", "NAME=URL,...", "First members of the group kv, which then forms by itself.",
            "Each URL leads to the listen of its node. Empty: an operator creates the groups.\n"
            "A node that has data ignores it."},
           [](Settings& s) -> auto& { return s.cluster.initial_cluster; }),
      choice({"initial_cluster_state", "STATE", "State of the cluster at the first start: new or existing.",
              "existing: the node joins a group to which it was added, and never founds one."},
             cluster_states, [](Settings& s) -> auto& { return s.cluster.initial_state; }),
      text(
          {"initial_cluster_token", "TEXT", "Text from which the ids of the cluster and its first members follow.", ""},
          [](Settings& s) -> auto& { return s.cluster.initial_token; }),
      text({"member_name", "NAME", "Name of this node in initial_cluster and for clients of etcd. Empty: name.", ""},
           [](Settings& s) -> auto& { return s.cluster.member_name; }),
      list({"advertise_peer_urls", "URL,...", "URLs at which other nodes reach this one.",
            "Empty: those that initial_cluster has for its name."},
           [](Settings& s) -> auto& { return s.cluster.peer_urls; }),
      list({"advertise_client_urls", "URL,...", "URLs of this node in the list of members that clients of etcd read.",
            "Empty: the address of etcd_listen."},
           [](Settings& s) -> auto& { return s.cluster.client_urls; }),
      text({"etcd_data", "DIR", "Folder `member` of a stopped etcd, with whose data the group kv begins.",
            "When the group has formed, its files are moved aside, and etcd refuses the folder. Empty: none."},
           [](Settings& s) -> auto& { return s.cluster.etcd_data; }),
      text({"etcd_wal", "DIR", "Folder with the WAL of this etcd. Empty: `wal` in etcd_data.", ""},
           [](Settings& s) -> auto& { return s.cluster.etcd_wal; }),
      boolean({"etcd_lease_checkpoints", "", "Record every five minutes how much time the leases have left.",
               "The setting of the leader counts. Without it, a new leader gives each lease its full time again."},
              [](Settings& s) -> auto& { return s.kv.has_lease_checkpoints; }),
      boolean({"force_new_cluster", "", "Remove all other members of the group kv at the start.",
               "UNSAFE: writes that this node lacks are lost. Use it only if the majority is lost for good."},
              [](Settings& s) -> auto& { return s.cluster.is_forced_alone; }),
      boolean({"strict_reconfig_check", "",
               "Refuse clients of etcd a change of members that leaves no running majority.", ""},
              [](Settings& s) -> auto& { return s.cluster.has_strict_changes; }),
      whole({"learners_max", "N", "Maximum number of learners that clients of etcd can add.", ""}, 1'000,
            [](Settings& s) -> auto& { return s.cluster.learners_max; }),
      quota({"quota", "BYTES", "Quota of the group kv. Above it, the alarm NOSPACE of etcd is raised.",
             "It needs initial_cluster. 0: the quota stays as it is. \"off\": only the memory limits the store."}),
      retention({"retention", "AMOUNT", "History that the group kv keeps: a number of revisions, or an age such as 8h.",
                 "It needs initial_cluster. Empty: unchanged (off with a quota). \"off\": all that fits the memory."}),
      boolean({"etcd_log_headers", "", "Write the header fields of HTTP/2 on the etcd port to stderr, without secrets.",
               ""},
              [](Settings& s) -> auto& { return s.logs_etcd_headers; }),
      boolean({"peers_only", "", "Serve only other nodes on listen.",
               "Clients of zraft can then read the status and upgrade a group, and nothing else."},
              [](Settings& s) -> auto& { return s.host.host.serves_only_peers; }),
      tokens({"etcd_tokens", "KIND",
              "Tokens for the users of etcd: simple, none, or an algorithm of JWT such as RS256.", ""}),
      count({"etcd_token_seconds", "N", "Lifetime of a token. That of a simple token begins again with each use.", ""},
            1'000'000'000, [](Settings& s) -> auto& { return s.auth.token_seconds; }),
      text({"etcd_jwt_private_key", "FILE", "Key that signs a JWT, in PEM. For HS256 and the like, the secret.", ""},
           [](Settings& s) -> auto& { return s.auth.private_key; }),
      text({"etcd_jwt_public_key", "FILE", "Key that verifies a JWT, in PEM. Empty: it follows from the private key.",
            ""},
           [](Settings& s) -> auto& { return s.auth.public_key; }),
      bcrypt_cost(
          {"etcd_bcrypt_cost", "N", "Cost of the hash of a new password, 4 to 31. Each step doubles the time.", ""}),
      boolean(
          {"etcd_certificate_users", "", "Take a client of etcd without a token for the user in its common name.", ""},
          [](Settings& s) -> auto& { return s.auth.has_certificate_users; }),
      open_calls({"etcd_open_calls", "KIND,...", "Calls of etcd that need no login: status, leases, compaction.",
                  "Clients of etcd 3.4 to 3.6 may rely on these. Empty: all need one, as in etcd 3.7."}),
  };
}

}  // namespace zraft::server
