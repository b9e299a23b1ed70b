// SPDX-License-Identifier: Apache-2.0
//
// See backup_all.h.
#include "cli/backup_all.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdio>
#include <ctime>
#include <filesystem>
#include <map>
#include <set>
#include <thread>

#include "cli/backup.h"
#include "cli/number_range.h"
#include "cli/places.h"
#include "cli/printing.h"
#include "zraft/backup/backup.h"
#include "zraft/client/client.h"

namespace zraft::cli {
namespace {

constexpr Duration retry_pause = Duration::seconds(10);  // if no node answers, for example after a boot

std::string file_name(const std::string& group) {
  const std::time_t now = std::time(nullptr);
  std::tm parts{};
  ::gmtime_r(&now, &parts);
  char stamp[32];
  std::strftime(stamp, sizeof stamp, "-%Y%m%dT%H%M%SZ.bak", &parts);
  return group + stamp;
}

std::string path_in(const BackupAll& all, const std::string& name) {
  return all.directory + (all.directory.ends_with('/') ? "" : "/") + name;
}

// Whether both names are the same except for their digits, and for the end of `name`.
bool is_of_same_group(const std::string& name, const std::string& newest, std::size_t group_length) {
  if (name.size() < newest.size() || name.compare(0, group_length, newest, 0, group_length) != 0) return false;
  const auto is_digit = [](char c) { return c >= '0' && c <= '9'; };
  return std::equal(newest.begin() + static_cast<std::ptrdiff_t>(group_length), newest.end(),
                    name.begin() + static_cast<std::ptrdiff_t>(group_length),
                    [&](char a, char b) { return a == b || (is_digit(a) && is_digit(b)); });
}

// Removes the oldest backups of the group, and the incomplete files of earlier commands that were interrupted. Never
// removes a backup that is newer than `newest`, has a later state, or is of another group with this name. Links and
// folders are the user's, and do not count as backups.
void remove_old(const Command& command, const BackupAll& all, const backup::Backup& made, const std::string& newest) {
  const std::string& group = made.group;
  std::size_t of_others = 0;
  std::set<std::string> older;
  std::set<std::string> excess;
  const auto names = files_in(command, all.directory);
  if (!names) return print_problem("zraft: old backups are not removed: " + names.error().text + "\n");
  for (const std::string& name : *names) {
    if (name >= newest || !is_of_same_group(name, newest, group.size())) continue;
    const std::string path = path_in(all, name);
    const std::size_t stem = name.find_last_not_of("0123456789") + 1;
    if (name.size() == newest.size()) {
      if (all.keep == 0) continue;
      const auto it = describe_backup_at(command, path);
      const bool is_displaced =
          it ? it->group_id == made.group_id && it->index <= made.index : it.error().code == Code::corrupt;
      if (is_displaced) older.insert(path);
      if (it && !is_displaced) ++of_others;
    } else if (stem == newest.size() + 5 && stem < name.size() && name.compare(newest.size(), 5, ".tmp-") == 0) {
      excess.insert(path);
    }
  }
  if (of_others > 0 && older.empty() && all.keep > 0) {
    print_problem("zraft: earlier backups of " + group +
                  " are of another group with this name, or have a later state; they are kept\n");
  }
  while (all.keep > 0 && older.size() >= all.keep) excess.insert(older.extract(older.begin()));
  for (const std::string& path : excess) {
    if (command.is_dry_run) {
      static_cast<void>(cli::print("would delete " + path + "\n"));
    } else if (const Result<> removed = remove_file(command, path); !removed) {
      print_problem("zraft: cannot remove " + path + ": " + removed.error().text + "\n");
    }
  }
}

bool print(const Outcome& outcome) {
  print_problem(outcome.problem);
  return cli::print(outcome.out);
}

// Returns the status of the first group that failed. The others are backed up all the same. `has_begun`: a node has
// named its groups.
Outcome back_up(const Command& command, const BackupAll& all, bool& has_begun) {
  const auto client =
      client::Client::connect({.hosts = command.hosts, .group = "", .name = "zraft", .tls = command.tls});
  if (!client) return failed(command, client.error());
  std::map<std::string, backup::Backup> groups;  // what a backup would be
  std::set<std::string> silent;  // why nodes did not name their groups
  Error last_error{Code::not_found, "the nodes have no groups"};
  for (const client::MemberStatus& row : (*client)->status(command.timeout)) {
    if (row.error.code != Code::ok) {
      last_error = row.error;
      silent.insert(row.error.text);
    } else if (!row.status.is(net::MemberRole::removed)) {
      backup::Backup& next = groups[row.status.group];
      if (row.status.is(net::MemberRole::leader)) next = {.group_id = row.status.group_id, .index = row.status.last};
      next.group = row.status.group;
    }
  }
  has_begun = !groups.empty();
  if (!has_begun) return failed(command, last_error);
  for (const std::string& why : silent) {
    print_problem("zraft: " + why + "; groups that only this node has are not backed up\n");
  }

  Outcome all_done;
  for (const auto& [group, expected] : groups) {
    Command one = command;
    one.group = group;
    const std::string name = file_name(group);
    if (command.is_dry_run) {
      remove_old(command, all, expected, name);
      continue;
    }
    const Outcome outcome = run_backup(one, {path_in(all, name), all.bytes_per_second, true});
    if (!print(outcome)) return unprinted();
    if (outcome.status == Exit::done) {
      if (const auto made = describe_backup_at(command, path_in(all, name))) remove_old(command, all, *made, name);
    } else {
      std::fprintf(stderr, "zraft: the group %s has no new backup that can be used\n", group.c_str());
      if (all_done.status == Exit::done) all_done.status = outcome.status;
    }
  }
  return all_done;
}

}  // namespace

void add_backup(CLI::App& app, std::string& group, std::vector<std::string>& files, Backup& one, BackupAll& all,
                Archive& archive, BackupInspect& inspect) {
  const std::map<std::string, double> units{{"s", 1}, {"m", 60}, {"h", 3600}, {"d", 86'400}};
  auto* backup = app.add_subcommand(
      "backup", "Back up all groups to a directory or bucket, or one to a file; or verify a backup.");
  backup->add_option("DIR_OR_GROUP", group, "Directory or s3://BUCKET/PATH. With FILE: a group, or `inspect`.")
      ->required();
  auto* file = backup->add_option("FILE", files,
                                  "Backup file. It must not exist, except for `inspect`, which takes any number.");
  backup->add_option("--rate", one.bytes_per_second, "Maximum transfer rate; 0: no limit.")
      ->check(not_negative())
      ->type_name("BYTES/s");
  auto* data = backup->add_option("--data", one.data, "Without a majority: save all that this stopped node has.")
                   ->type_name("DIR")
                   ->needs(file);
  backup->add_option("--log-dir", one.log_dir, "log_dir of that node, if set.")->type_name("DIR")->needs(data);
  backup->add_option("--snapshot-dir", one.snapshot_dir, "snapshot_dir of that node, if set.")
      ->type_name("DIR")
      ->needs(data);
  const auto set_every = [&all](double seconds) {
    all.every = Duration::milliseconds(static_cast<std::int64_t>(seconds * 1000));
  };
  backup->add_option_function<double>("--every", set_every, "Repeat after this time, with the unit s, m, h or d.")
      ->transform(CLI::AsNumberWithUnit(units).description(""))
      ->check(number_in(1, 366 * units.at("d")).description(""))
      ->type_name("TIME")
      ->excludes(file);
  backup->add_option("--keep", all.keep, "Number of backups to keep of each group; 0: all.")
      ->type_name("N")
      ->excludes(file);
  auto* continuous = backup->add_flag("--continuous")
                         ->description("Archive every write until stopped, to restore any moment.")
                         ->excludes(file)
                         ->excludes("--keep");
  const auto add_time = [&](const char* name, Duration& time, const char* help, double min, double max) {
    const auto set = [&time](double seconds) { time = Duration::milliseconds(std::llround(seconds * 1000)); };
    // Without a unit, a number could mean days or seconds, and M could mean months.
    const auto strict = CLI::AsNumberWithUnit::Options(CLI::AsNumberWithUnit::UNIT_REQUIRED);
    const std::map<std::string, double> all_units{{"ms", 0.001}, {"s", 1},      {"m", 60},
                                                  {"h", 3600},   {"d", 86'400}, {"w", 604'800}};
    backup->add_option_function<double>(name, set, help)
        ->transform(CLI::AsNumberWithUnit(all_units, strict).description(""))
        ->check(number_in(min, max).description(""))
        ->type_name("TIME")
        ->needs(continuous);
  };
  add_time("--keep-for", archive.keep_for, "Keep the moments of this time, such as 7d; default: all.", 1,
           36'600 * units.at("d"));
  add_time("--interval", archive.interval, "Write to the archive this often; default: 1s.", 0.05, 60);
  backup->add_option("--metrics-listen", archive.metrics_listen, "Serve /metrics for Prometheus, without TLS.")
      ->type_name("HOST:PORT")
      ->needs(continuous);
  backup->add_flag("--quick", inspect.is_quick, "With `inspect`: read only the indexes of an archive.")->needs(file);
}

Outcome run_backup_all(const Command& command, const BackupAll& all) {
  if (is_url(all.directory)) {
    if (const auto bucket = open_folder(command, all.directory); !bucket) return failed(command, bucket.error());
  } else if (std::error_code error; !std::filesystem::is_directory(all.directory, error)) {
    return failed(command, {Code::not_found, all.directory + ": there is no such directory; create it first"});
  }
  if (all.every != Duration{}) end_at_signals(0);
  auto next = std::chrono::steady_clock::now();
  for (;;) {
    bool has_begun = false;
    Outcome outcome = back_up(command, all, has_begun);
    if (all.every == Duration{} || command.is_dry_run) return outcome;
    if (!print(outcome)) return unprinted();
    const Duration pause = has_begun ? all.every : std::min(all.every, retry_pause);
    next = std::max(next + std::chrono::nanoseconds(pause.ns), std::chrono::steady_clock::now());
    std::this_thread::sleep_until(next);
  }
}

}  // namespace zraft::cli
