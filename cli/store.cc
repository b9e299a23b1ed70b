// SPDX-License-Identifier: Apache-2.0
//
// See store.h. The command reads the status first, so it never writes to a group that does not support these settings.
#include "cli/store.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <charconv>
#include <map>
#include <utility>
#include <variant>
#include <vector>

#include "cli/output.h"
#include "zraft/admin/advice.h"
#include "zraft/admin/json.h"
#include "zraft/base/sizes.h"
#include "zraft/net/peer_name.h"

namespace zraft::cli {
namespace {

using By = kv::Retention::By;

// The smallest value that a size option accepts. With a smaller value, the user has probably forgotten the unit, and
// such a tiny quota would stop all writes.
constexpr std::uint64_t size_min = std::uint64_t{1} << 20;

std::string size_text(std::uint64_t bytes) {
  constexpr std::array units{"KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
  if (bytes < 1024) return std::to_string(bytes) + " B";
  std::size_t unit = 0;
  for (; bytes >= std::uint64_t{1024} * 1024; bytes /= 1024) ++unit;
  return std::to_string(bytes / 1024) + "." + std::to_string(bytes % 1024 * 10 / 1024) + " " + units.at(unit);
}

std::string age_text(std::uint64_t seconds) {
  if (seconds % 3600 == 0) return std::to_string(seconds / 3600) + "h";
  return seconds % 60 == 0 ? std::to_string(seconds / 60) + "m" : std::to_string(seconds) + "s";
}

std::string retention_text(const kv::StoreStatus& status) {
  if (!status.has_settings) return "10m, at most 256 MiB, until `zraft upgrade`";
  const kv::Retention& retention = status.settings.retention;
  switch (retention.by) {
    case By::quota: break;
    case By::age: return age_text(retention.amount);
    case By::revisions: return std::to_string(retention.amount) + " revisions";
    case By::size: return size_text(retention.amount);
    case By::off: return "off: only clients compact";
  }
  return "default: a quarter of the quota";
}

std::string store_json(const kv::StoreStatus& status, std::uint64_t quota) {
  constexpr std::array names{"default", "age", "revisions", "size", "off"};
  const kv::Retention& retention = status.settings.retention;
  return client::line_of({{"revisions", status.is_counted ? "counted" : "index"},
                          {"revision", status.has_history ? client::Json(status.revision.value) : client::Json()},
                          {"compacted", status.compacted.value},
                          {"keys", status.keys},
                          {"data_bytes", status.data_bytes},
                          {"history_bytes", status.history_bytes},
                          {"quota_bytes", quota},
                          {"is_default_quota", status.settings.chosen_quota == 0},
                          {"retention", names.at(static_cast<std::size_t>(retention.by))},
                          {"retention_amount", retention.amount}});
}

Result<kv::StoreStatus> read_store(const Command& command, client::Client& client) {
  const Result<Bytes> bytes = client.query(kv::encode(kv::RevisionQuery(kv::ReadStoreStatus{})), command.timeout);
  if (!bytes && bytes.error().code != Code::bad_request && bytes.error().code != Code::unsupported) return fail(bytes);
  const auto answer = bytes ? kv::decode_revision_answer(*bytes) : fail(bytes);
  if (const auto* status = answer ? std::get_if<kv::StoreStatus>(&*answer) : nullptr) return *status;
  return fail(Code::unsupported, "the group " + command.group +
                                     " has no quota and no retention: it needs the backend memory, and a leader with "
                                     "this version of zraft");
}

CLI::Validator size_or(const std::string& word) {
  const auto convert = [word](std::string& text) -> std::string {
    if (!word.empty() && text == word) return (text = "0", "");
    const Result<std::size_t> bytes = parse_bytes(text);
    if (bytes && *bytes >= size_min) return (text = std::to_string(*bytes), "");
    return "\"" + text + "\" is no size of at least 1M: give a number with M or G, such as 512M";
  };
  return {convert, ""};
}

// Returns a validator for an amount of history to keep: a whole number followed by one of `units`. It refuses 0, which
// keeps all history in etcd but would drop all history here. It also refuses an empty value, which may come from an
// unset shell variable.
CLI::Validator amount_in(std::map<std::string, std::uint64_t, std::less<>> units, const std::string& example) {
  const auto convert = [units = std::move(units), example](std::string& text) -> std::string {
    std::uint64_t number = 0;
    const auto [rest, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    const auto unit = units.find(std::string_view(rest));
    if (error == std::errc() && number == 0) return "0 would drop all history; to keep all, use --retention off";
    if (error != std::errc() || unit == units.end() || __builtin_mul_overflow(number, unit->second, &number)) {
      return "\"" + text + "\" is no " + example;
    }
    text = std::to_string(number);
    return "";
  };
  return {convert, ""};
}

}  // namespace

void add_store_options(CLI::App& command, ConfigureStore& store) {
  kv::Configure& wanted = store.wanted;
  command
      .add_option_function<std::uint64_t>(
          "--quota", [&wanted](std::uint64_t bytes) { wanted.chosen_quota = bytes; },
          "Refuse writes above this size, such as 8G; default: from the memory of the nodes.")
      ->type_name("SIZE|default")
      ->transform(size_or("default"));
  std::vector<CLI::Option*> retentions;
  const auto alone = [&retentions](CLI::Option* option) {
    for (CLI::Option* other : retentions) option->excludes(other);
    return retentions.emplace_back(option);
  };
  const auto add = [&](const std::string& name, By by, const std::string& help) {
    const auto set = [&wanted, by](std::uint64_t amount) { wanted.retention = {.by = by, .amount = amount}; };
    return alone(command.add_option_function<std::uint64_t>(name, set, help));
  };
  add("--retention-age", By::age, "Keep the history for this time, such as 30m or 8h.")
      ->type_name("TIME")
      ->transform(amount_in({{"s", 1}, {"m", 60}, {"h", 3600}, {"d", 86'400}},
                            "time: give a whole number with s, m, h or d, such as 8h"));
  add("--retention-revisions", By::revisions, "Keep this many revisions.")
      ->type_name("N")
      ->transform(amount_in({{"", 1}}, "whole number above 0"));
  add("--retention-size", By::size, "Keep this much history, such as 512M.")->type_name("SIZE")->transform(size_or(""));
  alone(command.add_option_function<std::string>(
            "--retention",
            [&wanted](const std::string& word) { wanted.retention = {.by = word == "off" ? By::off : By::quota}; },
            "Keep a quarter of the quota (default), or leave all compactions to clients (off)."))
      ->check(CLI::IsMember({"default", "off"}));
}

std::string store_text(const kv::StoreStatus& status, std::uint64_t quota) {
  const bool is_chosen = status.settings.chosen_quota != 0;
  const std::string no_quota = status.has_settings ? "none" : "none, until `zraft upgrade`";
  const std::string since = status.compacted < 0 ? "" : ", from revision " + std::to_string(status.compacted.value);
  const std::string revision = std::to_string(status.revision.value) + (status.is_counted ? " (counted)" : " (index)");
  return table({{"revision", status.has_history ? revision : "the index in the log"},
                {"keys", std::to_string(status.keys)},
                {"data", size_text(status.data_bytes)},
                {"quota", quota == 0 ? no_quota : size_text(quota) + (is_chosen ? "" : " (default)")},
                {"history", status.has_history ? size_text(status.history_bytes) + since : "none yet"},
                {"retention", retention_text(status)}});
}

Outcome run_store(const Command& command, const ConfigureStore& store, client::Client& client) {
  Result<kv::StoreStatus> status = read_store(command, client);
  if (status && store.wanted != kv::Configure{}) {
    if (!status->has_settings) {
      return failed(command, {Code::unsupported, "the group " + command.group + " has no quota and no retention yet: " +
                                                     "upgrade all its nodes, then run zraft upgrade " + command.group});
    }
    const Result<Bytes> done = client.propose(kv::encode(kv::RevisionCommand(store.wanted)), command.timeout);
    const auto outcome = kv::decode_revision_outcome(done.value_or(""));
    if (const auto* denied = outcome ? std::get_if<kv::Denied>(&*outcome) : nullptr) {
      return failed(command, kv::error_of(denied->why));
    }
    if (done && !(outcome && std::holds_alternative<kv::Applied>(*outcome))) {
      return failed(command,
                    {Code::unsupported, "the store has refused the settings: run zraft upgrade " + command.group});
    }
    status = done ? read_store(command, client) : fail(done);
  }
  if (!status) return failed(command, status.error());
  std::uint64_t quota = status->settings.quota();
  std::string note;
  const std::vector<client::MemberStatus> rows = client.status(command.timeout);
  if (const client::MemberStatus* leader = client::leader_of(rows)) {
    const net::PeerStatus& led = leader->status;
    if (status->settings.chosen_quota == 0) quota = led.quota_bytes;
    // Add a note if the leader refuses writes, or if some node will run out of a resource before the quota is reached.
    // Leaders before version 14 do not report that resource (`condition.next`).
    if (!led.condition.can_write) {
      note = "zraft: " + led.peer + ": " + led.condition.why + "\n";
    } else if (led.condition.next != node::Resource::none && led.quota_bytes != 0 && led.quota_bytes < quota) {
      note = std::string("zraft: the ") + name_of(led.condition.next) + " of a node is full at about " +
             size_text(led.quota_bytes) + " of data, before the quota is reached\n";
    }
  }
  const auto lacking = std::ranges::find_if(rows, [](const auto& row) { return row.status.lacks_reserve; });
  if (lacking != rows.end()) note += "zraft: " + client::problem_of_reserve(net::name_in(lacking->peer)) + "\n";
  return {Exit::done, command.format == Format::json ? store_json(*status, quota) : store_text(*status, quota), note};
}

}  // namespace zraft::cli
