// SPDX-License-Identifier: Apache-2.0
//
// See translation.h.
#include "server/etcd_flags/translation.h"

#include <algorithm>
#include <cstdint>
#include <map>

#include "server/etcd_flags/go_values.h"
#include "server/etcd_flags/machine.h"
#include "server/etcd_flags/translator.h"
#include "server/wording.h"
#include "zraft/base/checksum.h"
#include "zraft/net/address.h"

namespace zraft::server::etcd_flags {
namespace {

// Converts the name of an etcd member, which may be any text, to a valid node name.
std::string node_name_of(const std::string& member) {
  constexpr std::size_t name_max = 64;
  std::string name = member;
  for (char& c : name) {
    if (!net::is_name({&c, 1})) c = '_';
  }
  if (name.size() <= name_max) return name;
  const std::string hash = "-" + std::to_string(crc32c(member));
  return name.substr(0, name_max - hash.size()) + hash;
}

void translate_directories(Translator& to) {
  const GivenFlags& given = to.given();
  const std::string name = given.text("name");
  if (name.empty()) return to.refuse("--name is empty; give the member a name");
  const std::string root = given.text("data-dir").empty() ? name + ".etcd" : given.text("data-dir");
  const std::string data = root + "/member/zraft";
  // The node name that the data directory records, if any. The node keeps that name even if --name changes.
  const std::string owner = owner_of(data);
  to.set("name", owner.empty() ? node_name_of(name) : owner);
  to.set("member_name", name);
  to.set("data", data);
  to.set("etcd_data", root + "/member");
  to.copy("wal-dir", "etcd_wal");
  to.has_data = !owner.empty() || has_wal(given.text("wal-dir").empty() ? root + "/member/wal" : given.text("wal-dir"));
  if (!given.text("wal-dir").empty()) to.set("log_dir", given.text("wal-dir") + "/zraft");
}

// Translates --auto-compaction-retention. A plain number means hours, unless the mode is `revision`. In that mode a
// number means revisions, and a duration means one revision for each nanosecond, as in etcd.
void translate_retention(Translator& to) {
  constexpr std::int64_t amount_max = 1'000'000'000'000;
  constexpr std::int64_t hours_max = 1'000'000;
  const std::string mode = to.given().text("auto-compaction-mode");
  const std::string text = to.given().text("auto-compaction-retention");
  if (mode != "periodic" && mode != "revision" && !mode.empty()) {
    return to.refuse("unknown auto-compaction-mode \"" + mode + "\"; use periodic or revision");
  }
  if (text.empty()) return to.set("retention", "off");
  const bool is_number = text.find_first_not_of("0123456789") == std::string::npos;
  const auto amount = parse_duration(is_number ? text + "ns" : text);
  if (!amount || amount->ns < 0) {
    return to.refuse("--auto-compaction-retention: invalid value \"" + text +
                     "\": use a number, or a time such as 30m");
  }
  if (amount->ns == 0) return to.set("retention", "off");
  if (mode == "revision") return to.set("retention", std::to_string(std::min(amount->ns, amount_max)));
  if (is_number) return to.set("retention", std::to_string(std::min(amount->ns, hours_max)) + "h");
  to.set("retention", std::to_string((amount->ns - 1) / Duration::seconds(1).ns + 1) + "s");
}

void translate_cluster(Translator& to) {
  constexpr std::int64_t learners_max = 1'000;
  to.copy("initial-cluster-state", "initial_cluster_state");
  to.copy("initial-cluster-token", "initial_cluster_token");
  to.copy("force-new-cluster", "force_new_cluster");
  to.copy("strict-reconfig-check", "strict_reconfig_check");
  to.set("learners_max", std::to_string(std::min(to.given().number("max-learners"), learners_max)));
  const std::int64_t quota = to.given().number("quota-backend-bytes");
  to.set("quota", quota > 0 ? std::to_string(quota) : "off");
  translate_retention(to);
}

void translate_raft(Translator& to) {
  constexpr std::int64_t election_ms_max = 50'000;
  constexpr std::int64_t heartbeats_min = 5;  // heartbeat intervals per election timeout
  const std::int64_t heartbeat = to.given().number("heartbeat-interval");
  const std::int64_t election = to.given().number("election-timeout");
  if (heartbeat == 0) return to.refuse("--heartbeat-interval is 0; use at least 1 ms");
  if (election > election_ms_max) return to.refuse("--election-timeout is too long; use at most 50000 ms");
  if (election / heartbeats_min < heartbeat) {
    return to.refuse("--election-timeout is less than 5 times --heartbeat-interval; raise it, or lower the other");
  }
  to.copy("election-timeout", "election_timeout");
  to.copy("heartbeat-interval", "heartbeat_interval");
  if (to.given().is_on("unsafe-no-fsync")) to.set("log_sync_mode", "dirty");
}

struct Range {
  std::int64_t least;
  std::int64_t most;
};

// Sets `setting` to the flag's value, clamped to `range`. Clamping lets a node start with any value that etcd accepts.
// A value of 0 keeps the default of zraftd.
void set_within(Translator& to, std::string_view flag, std::string_view setting, Range range) {
  const bool is_time = find_flag(flag)->type == Type::duration;
  const std::int64_t wanted = is_time ? to.given().duration(flag).to_milliseconds() : to.given().number(flag);
  if (wanted == 0) return;
  const std::string value = std::to_string(std::clamp(wanted, range.least, range.most));
  to.set(setting, value);
  if (wanted >= range.least && wanted <= range.most) return;
  to.note("--" + std::string(flag) + " is outside of the range of zraft, which uses " + value + (is_time ? " ms" : ""));
}

void translate_limits(Translator& to) {
  constexpr std::int64_t hour_ms = 3'600'000;
  constexpr std::int64_t calls_max = 1'000'000'000;
  set_within(to, "snapshot-count", "max_log_count", {1, 1'000'000'000'000});
  set_within(to, "max-request-bytes", "etcd_request_bytes_max", {1 << 10, 32 << 20});
  // As in etcd, a key may be as large as a request. For larger requests, with_limits_for_etcd() raises this limit too.
  to.set("key_bytes_max", std::to_string(etcd::PortLimits().request_bytes));
  set_within(to, "max-txn-ops", "etcd_operations_max", {1, 100'000});
  set_within(to, "watch-progress-notify-interval", "etcd_progress_interval", {100, hour_ms});
  set_within(to, "warning-unary-request-duration", "slow_request", {1, hour_ms});
  to.copy("enable-grpc-gateway", "etcd_json");
  const std::int64_t streams = to.given().number("max-concurrent-streams");
  if (streams == 0 || streams > calls_max) return;  // 0 and huge values, such as etcd's default, mean no limit
  const auto usual = static_cast<std::int64_t>(etcd::PortLimits().calls_per_connection);
  to.set("etcd_streams_max", std::to_string(streams));
  to.set("etcd_calls_max", std::to_string(std::max(streams, usual)));
}

// Converts an element of --log-outputs to a value for log_output. An element that is not an absolute path is a URL,
// with the scheme `file` or without a scheme.
std::string path_of_output(Translator& to, const std::string& output) {
  if (output == "default" || output == "systemd/journal") return "stderr";  // systemd copies stderr to its journal
  if (output.starts_with('/')) return output;
  std::string_view rest = output;
  for (const std::string_view beginning : {"file://localhost/", "file:///", "file:/"}) {
    if (!lowered(output).starts_with(beginning)) continue;
    rest.remove_prefix(beginning.size() - 1);
    break;
  }
  if (rest.starts_with("//") || rest.contains("://")) {
    to.refuse("--log-outputs: invalid output \"" + output + "\": use stdout, stderr, a path, or file:///PATH");
  }
  std::string path;
  for (; !rest.empty(); rest.remove_prefix(1)) {
    const bool may_be_escape = rest.front() == '%' && rest.size() > 2;
    const auto byte = may_be_escape ? parse_integer("0x" + std::string(rest.substr(1, 2))) : std::nullopt;
    path += byte ? static_cast<char>(*byte) : rest.front();
    if (byte) rest.remove_prefix(2);
  }
  return path;
}

void translate_log(Translator& to) {
  const GivenFlags& given = to.given();
  const std::string level = lowered(given.text("log-level"));
  if (given.is_on("debug")) {
    to.set("log_level", "debug");
  } else if (level == "panic" || level == "dpanic" || level == "fatal") {
    to.set("log_level", "error");
  } else if (!level.empty()) {
    to.set("log_level", level);
  }
  const std::string format = given.text("log-format");
  const std::string logger = given.text("logger");
  if (format != "json" && format != "console" && !format.empty()) to.refuse("--log-format: use json or console");
  if (logger != "zap" && logger != "capnslog") to.refuse("--logger: use zap");
  to.set("log_format", format == "console" || logger == "capnslog" ? "text" : "etcd");
  auto outputs = net::split_list(given.text(given.has("log-outputs") ? "log-outputs" : "log-output"));
  for (std::string& output : outputs) output = path_of_output(to, output);
  std::ranges::sort(outputs);
  outputs.erase(std::unique(outputs.begin(), outputs.end()), outputs.end());
  if (!outputs.empty()) to.set("log_output", net::join_list(outputs));
}

// Validates all feature gates. Only LeaseCheckpoint has an effect in zraft. If that gate is not given, AllAlpha=true
// turns it on.
void translate_feature_gates(Translator& to) {
  std::map<std::string, bool> gates;
  for (const std::string& gate : net::split_list(to.given().text("feature-gates"))) {
    std::string pair = gate;
    std::ranges::replace(pair, '=', ',');
    const std::vector<std::string> parts = net::split_list(pair);
    if (parts.size() == 2 && is_feature_gate(parts[0]) && parse_boolean(parts[1])) {
      gates[parts[0]] = parse_boolean(parts[1]) == true;
      continue;
    }
    to.refuse("--feature-gates: invalid gate \"" + gate + "\": use GATE=true or GATE=false, with a gate of etcd 3.7");
  }
  gates.try_emplace("LeaseCheckpoint", gates["AllAlpha"] || to.given().is_on("experimental-enable-lease-checkpoint"));
  if (gates["LeaseCheckpoint"]) to.set("etcd_lease_checkpoints", "true");
}

bool has_default(const GivenFlags& given, const Flag& flag) {
  if (flag.type == Type::boolean) return !given.is_on(flag.name);
  return given.text(flag.name).empty() || given.text(flag.name) == flag.by_default;
}

// Reports the given flags that zraft ignores or refuses. The messages omit the values, because some are secrets.
void name_other_flags(Translator& to) {
  for (const FlagGroup& group : flag_groups()) {
    std::string names;
    for (const Flag& flag : group.flags) {
      if (group.fate == Fate::honoured || !to.given().has(flag.name)) continue;
      if (group.fate == Fate::refused && has_default(to.given(), flag)) continue;
      names.append(names.empty() ? "--" : ", --").append(flag.name);
    }
    if (names.empty()) continue;
    if (group.is_for_first_start && to.has_data) {
      to.ignore_for_member(names);
    } else if (group.fate == Fate::refused) {
      to.refuse(names.append(": ").append(group.text));
    } else {
      to.note(names.append(": without effect, because ").append(group.text));
    }
  }
}

}  // namespace

CommandLine translate(const std::vector<std::string>& arguments, const std::vector<std::string>& environment) {
  CommandLine asked;
  const GivenFlags given = gather_flags(arguments, environment, asked);
  if (asked.action == CommandLine::Action::show_help) asked.help = help_text();
  Translator to(given, asked);
  if (asked.problems.empty()) check_url_flags(to);
  if (!asked.problems.empty()) return asked;
  translate_directories(to);
  translate_cluster(to);
  name_other_flags(to);
  translate_feature_gates(to);
  translate_addresses(to);
  translate_tls(to);
  translate_logins(to);
  translate_raft(to);
  translate_limits(to);
  translate_log(to);
  for (const std::string& variable : environment) {
    if (variable.starts_with("GODEBUG=") && variable.contains("http2debug=2")) to.set("etcd_log_headers", "true");
  }
  asked.settings.is_from_etcd_flags = true;
  // Like etcd's Go library, do not add certificates from the CA file to the chain that is sent.
  asked.settings.host.tls_rules.completes_chain = asked.settings.etcd_tls_rules.completes_chain = false;
  if (asked.problems.empty()) asked.problems = problems_of(asked.settings);
  for (std::string& problem : asked.problems) problem = in_terms_of(asked.settings, problem);
  return asked;
}

}  // namespace zraft::server::etcd_flags
