// SPDX-License-Identifier: Apache-2.0
//
// See node_options.h. An option name that a release has published is never removed from its table.
#include "zraft/c/node_options.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <concepts>
#include <locale>
#include <sstream>
#include <utility>

#include "zraft/base/sizes.h"
#include "zraft/net/url.h"
#include "zraft/node/absolute_path.h"

namespace zraft::c {
namespace {

std::unexpected<Error> advice(const std::string& text) { return fail(Code::bad_request, text); }

Result<> read(std::string_view text, std::string& to) {
  to = text;
  return {};
}

Result<> read(std::string_view text, std::vector<std::string>& to) {
  std::ranges::move(net::split_list(text), std::back_inserter(to));
  return {};
}

Result<> read(std::string_view text, std::optional<std::vector<std::string>>& to) {
  return read(text, to ? *to : to.emplace());
}

Result<> read(std::string_view text, bool& to) {
  to = text == "true";
  return to || text == "false" ? Result<>() : advice("use true or false");
}

template <std::unsigned_integral Number>
Result<> read(std::string_view text, Number& to) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), to);
  if (error == std::errc() && end == text.data() + text.size()) return {};
  const Result<std::size_t> size = parse_bytes(text);
  if (!size || !std::in_range<Number>(*size)) return advice("use a whole number, or a size such as 16M");
  to = static_cast<Number>(*size);
  return {};
}

// Requires a unit, because a plain number would mean milliseconds to a user of zraftd, and seconds to a user of Python.
Result<> read(std::string_view text, Duration& to) {
  constexpr double seconds_max = 1e9;
  const bool is_in_ms = text.ends_with("ms");
  std::istringstream digits(std::string(text.substr(0, text.size() - (is_in_ms ? 2 : 1))));
  digits.imbue(std::locale::classic());
  double number = 0;
  const bool is_time = text.ends_with('s') && digits >> number && digits.eof();
  if (!is_time || !(-seconds_max < number && number < seconds_max)) return advice("use a time such as 300ms or 0.3s");
  to = Duration::microseconds(std::llround(number * (is_in_ms ? 1e3 : 1e6)));
  return {};
}

template <class Value>
Result<> read(std::string_view text, std::map<std::string, Value>& to) {
  const std::size_t equals = text.find('=');
  if (equals == std::string_view::npos) return advice("use name@host:port=value");
  return read(text.substr(equals + 1), to[std::string(text.substr(0, equals))]);
}

template <class Choice>
Result<> choose(std::string_view text, Choice& to, const std::vector<std::string>& names) {
  const auto found = std::ranges::find(names, text);
  if (found == names.end()) return advice("use one of " + net::join_list(names));
  to = static_cast<Choice>(found - names.begin());
  return {};
}

Result<> read(std::string_view text, node::SyncMode& to) {
  return choose(text, to, {"durable", "leader_dirty", "dirty"});
}

Result<> read(std::string_view text, host::Audit& to) { return choose(text, to, {"none", "admin", "writes"}); }

Result<> read(std::string_view text, client::NewGroup::IfUnlisted& to) {
  return choose(text, to, {"succeed", "fail", "join"});
}

struct Option {
  template <class Field>
  Option(const char* its_name, Field& field)
      : name(its_name), set([&field](std::string_view text) { return read(text, field); }) {}

  std::string name;
  std::function<Result<>(std::string_view)> set;
};

Result<> set_all(const char* const* options, const std::vector<Option>& known) {
  for (; options != nullptr && options[0] != nullptr; options += 2) {
    const std::string name = options[0];
    const auto found = std::ranges::find(known, name, &Option::name);
    if (found == known.end()) {
      std::string names;
      for (const Option& option : known) names += " " + option.name;
      return advice("there is no option '" + name + "'; use these:" + names);
    }
    if (options[1] == nullptr) return advice("the option " + name + " has no value");
    if (const Result<> set = found->set(options[1]); !set) {
      return advice("the option " + name + " cannot be '" + options[1] + "': " + set.error().text);
    }
  }
  return {};
}

}  // namespace

Result<host::EmbedOptions> node_options_of(const char* const* options) {
  host::EmbedOptions all;
  host::Options& host = all.host;
  // clang-format off
  const Result<> set = set_all(options, {
      {"name", host.name}, {"listen", host.listen}, {"data_dir", all.data_dir}, {"log_dir", all.log_dir},
      {"snapshot_dir", all.snapshot_dir}, {"cluster", host.cluster}, {"advertised", host.advertised},
      {"listen_also", all.listen_also}, {"snapshot_listen", host.snapshot_listen},
      {"uses_unix_sockets", all.uses_unix_sockets}, {"serves_only_peers", host.serves_only_peers},
      {"tls_cert", all.tls.cert}, {"tls_key", all.tls.key}, {"tls_ca", all.tls.ca}, {"audit", host.audit},
      {"shards", all.shards}, {"worker_threads", all.worker_threads}, {"catch_signals", all.catch_signals},
      {"program_version", host.program_version}, {"sync_mode", host.sync_mode}, {"lease_reads", host.lease_reads},
      {"election_timeout", host.election_timeout}, {"heartbeat_interval", host.heartbeat_interval},
      {"request_timeout", host.request_timeout}, {"hello_timeout", host.hello_timeout},
      {"quiesce_after", host.quiesce_after}, {"slow_request", host.slow_request}, {"busy_patience", all.busy_patience},
      {"spares", host.spares}, {"spare_after", host.spare_after}, {"machine_patience", host.machine_patience},
      {"balance_leaders", host.balance_leaders},
      {"snapshot_entries", host.snapshots.entries}, {"snapshot_bytes", host.snapshots.bytes},
      {"snapshot_backups", host.snapshot_backups}, {"snapshot_backup_age", host.snapshot_backup_age},
      {"snapshot_rate", host.snapshot_rate}, {"scrub_rate", host.scrub_rate},
      {"max_segment_size", host.max_segment_size}, {"max_log_size", host.max_log_size},
      {"command_bytes_max", host.command_bytes_max}, {"uncommitted_bytes_max", host.uncommitted_bytes_max},
      {"log_bytes_max", host.log_bytes_max}, {"log_bytes_retained", host.log_bytes_retained},
      {"client_links_max", host.client_links_max}, {"greeting_links_max", host.greeting_links_max},
      {"requests_per_link_max", host.requests_per_link_max}, {"link_queue_bytes_max", host.link_queue_bytes_max},
      {"watch_queue_bytes_max", host.watch_queue_bytes_max}, {"query_queue_bytes_max", host.query_queue_bytes_max},
      {"inbound_bytes_max", all.inbound_bytes_max}});
  // clang-format on
  if (!set) return fail(set);
  // Resolves the paths now, because the node may start later, on another thread.
  node::make_absolute({&all.data_dir, &all.log_dir, &all.snapshot_dir, &all.tls.cert, &all.tls.key, &all.tls.ca});
  return all;
}

Result<client::NewGroup> new_group_of(const char* const* options) {
  client::NewGroup group{.backend = {}};
  const Result<> set = set_all(options, {{"peers", group.peers},
                                         {"backend", group.backend},
                                         {"priorities", group.priorities},
                                         {"notes", group.notes},
                                         {"founds_with_majority", group.founds_with_majority},
                                         {"if_unlisted", group.if_unlisted}});
  if (!set) return fail(set);
  if (group.backend.empty()) return advice("the option backend is missing: name one of this node's backends");
  return group;
}

Result<client::MemberChange> member_change_of(const char* const* options) {
  client::MemberChange change;
  const Result<> set = set_all(options, {{"voters", change.voters},
                                         {"learners", change.learners},
                                         {"gone", change.gone},
                                         {"only_if", change.only_if},
                                         {"present", change.present},
                                         {"priorities", change.priorities},
                                         {"notes", change.notes},
                                         {"keeps_kinds", change.keeps_kinds},
                                         {"is_only_if_needed", change.is_only_if_needed},
                                         {"is_forced", change.is_forced},
                                         {"is_dry_run", change.is_dry_run}});
  if (!set) return fail(set);
  return change;
}

Result<client::Settings> client_settings_of(const char* const* options) {
  client::Settings settings{.group = {}};
  const Result<> set = set_all(options, {{"hosts", settings.hosts},
                                         {"group", settings.group},
                                         {"tls_cert", settings.tls.cert},
                                         {"tls_key", settings.tls.key},
                                         {"tls_ca", settings.tls.ca},
                                         {"attempt_timeout", settings.attempt_timeout},
                                         {"requests_max", settings.requests_max},
                                         {"waits_for_room", settings.waits_for_room}});
  if (!set) return fail(set);
  if (settings.group.empty()) return advice("the option group is missing: name the group");
  if (settings.attempt_timeout <= Duration{}) return advice("the option attempt_timeout must be positive");
  return settings;
}

}  // namespace zraft::c
