// SPDX-License-Identifier: Apache-2.0
//
// The settings of zraftd. One table contains all of them with their descriptions. The flags, the settings file,
// --print-config and the example file (zraftd.toml) use this table, so they always agree.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "zraft/etcd/auth_settings.h"
#include "zraft/etcd/cluster_settings.h"
#include "zraft/etcd/port_limits.h"
#include "zraft/host/embed.h"
#include "zraft/machines/memory_kv.h"

namespace zraft::server {

enum class LogFormat : std::uint8_t { text, json, etcd };

struct Settings {
  Settings();
  host::EmbedOptions host;
  machines::KvLimits kv;
  etcd::ClusterSettings cluster;
  etcd::AuthSettings auth;
  etcd::PortLimits etcd;
  std::uint64_t memory_bytes_max = 0;  // 0: what the system allows
  // Together the address for snapshots. in_force() copies it to EmbedOptions::host.snapshot_listen.
  std::string snapshot_listener_addr;        // without a port; empty: the host of `listen`
  std::uint16_t snapshot_listener_port = 0;  // 0 without an address: snapshots use `listen`
  std::string admin_listen;  // empty: loopback, with the port of `listen` plus 1000; "none": no admin port
  std::string etcd_listen;   // empty: loopback, with the port of `listen` plus 2000; "none": no etcd port
  std::string etcd_metrics_listen;  // URLs
  net::TlsFiles etcd_tls;           // empty: the etcd port uses the certificates of the host
  // in_force() gives them the versions and ciphers of the host.
  net::TlsRules etcd_tls_rules = {.identity = net::TlsRules::Identity::server_address};
  int tls_auto_days = 365;
  bool has_etcd_json = true;
  bool logs_etcd_headers = false;
  bool are_ports_required = false;
  bool is_from_etcd_flags = false;  // no setting: messages then name etcd's flags (wording.h)
  bool insecure = false;     // listen on other addresses than loopback without TLS
  LogLevel log_level = LogLevel::info;
  LogFormat log_format = LogFormat::text;
  std::vector<std::string> log_outputs = {"stderr"};
};

struct Setting {
  enum class Kind : std::uint8_t { text, number, bytes, boolean, time };  // the type in the file

  std::string_view name;
  std::string_view takes;  // a placeholder for the value: MS, BYTES, HOST:PORT
  std::string_view brief;  // one line
  std::string_view more;   // further lines, or empty
  Kind kind = Kind::text;
  // Parses a value without quotes. Errors: bad_request, with the valid values.
  std::function<Result<>(Settings&, std::string_view)> set;
  std::function<std::string(const Settings&)> show;  // as a TOML value
};

[[nodiscard]] const std::vector<Setting>& all_settings();
[[nodiscard]] const Setting* find_setting(std::string_view name);

// Returns one sentence for each problem, with the name of the setting and what to do.
[[nodiscard]] std::vector<std::string> problems_of(const Settings& settings);
// Returns a warning for each setting that guards one port, and leaves another one open.
[[nodiscard]] std::vector<std::string> open_doors_of(const Settings& settings);

// Replaces empty and 0 by the values that they stand for.
[[nodiscard]] Settings in_force(Settings settings);

// Raises the limits of values and commands, so that the group takes each request that the etcd port allows. The result
// is for running: it may have problems_of().
[[nodiscard]] Settings with_limits_for_etcd(Settings settings);

// A settings file with these settings and their descriptions.
[[nodiscard]] std::string to_toml(const Settings& settings);

// Reads a settings file into `settings`. Returns its problems, each with `path` and a line number.
std::vector<std::string> read_toml(std::string_view text, const std::string& path, Settings& settings);

}  // namespace zraft::server
