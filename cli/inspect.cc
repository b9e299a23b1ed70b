// SPDX-License-Identifier: Apache-2.0
//
// See inspect.h. Invalid checksums and formats are reported as damage. An error of the operating system, such as a
// missing permission, ends the command.
#include "cli/inspect.h"

#include <algorithm>
#include <utility>

#include "cli/inspection_report.h"
#include "cli/output.h"
#include "zraft/directories/log_check.h"
#include "zraft/directories/stopped_hosts.h"
#include "zraft/storage/directory.h"
#include "zraft/storage/wal.h"

namespace zraft::cli {
namespace {

constexpr const char* lock_path = "lock";
constexpr const char* snapshots_directory = "snapshots";

bool is_damage(const Error& error) { return error.code == Code::corrupt || error.code == Code::wrong_owner; }

Error naming(const std::string& directory, Error error) {
  error.text = directory + ": " + error.text;
  return error;
}

// Locks the directory until its files are closed. Does nothing if there is no lock file, because no node has used the
// directory.
Result<> lock(const directories::StoppedHost& host) {
  auto present = host.files.exists(lock_path);
  if (!present) return fail(present);
  if (!*present) return {};
  auto locked = host.files.lock(lock_path);
  if (locked || locked.error().code != Code::busy) return locked;
  return fail(Code::busy, "the directory is in use; stop the zraftd that uses it");
}

// --- the log ---

Result<> read_log(const directories::StoppedHost& host, LogReport& found) {
  auto identity = directories::identity_of_log(host.files, host.log_files);
  if (!identity) return fail(identity);
  auto log = storage::inspect_up_to_damage(host.log_files, storage::log_directory, *identity);
  if (!log) return fail(log);
  found.log = std::move(*log);
  return {};
}

Result<LogReport> look_at_log(const directories::StoppedHost& host) {
  LogReport found{.directory = host.name, .catalogue = {}, .log = {}, .damages = {}};
  auto catalogue = directories::read_catalogue(host.files);
  if (!catalogue && !is_damage(catalogue.error())) return fail(catalogue);
  if (catalogue) {
    found.catalogue = std::move(*catalogue);
  } else {
    found.damages.push_back(catalogue.error().text);
  }
  if (auto read = read_log(host, found); !read) {
    if (!is_damage(read.error())) return fail(read);
    found.damages.push_back(read.error().text);
    return found;
  }
  // The unreadable part may contain more groups, so missing groups are not reported.
  if (found.log.damage) {
    found.damages.push_back(found.log.damage->text);
    return found;
  }
  for (const directories::CatalogueEntry& entry : found.catalogue) {
    Result<> good = directories::check_presence(entry, found.log.groups);
    if (good && !entry.is_removed) {
      if (auto entries = directories::check_entries(entry, found.log.groups.at(entry.log)); !entries)
        good = fail(entries);
    }
    if (!good) found.damages.push_back(good.error().text);
  }
  return found;
}

Result<std::vector<LogReport>> look_at_logs(const Inspect& inspect) {
  std::vector<std::string> log_dirs;
  if (!inspect.apart.empty()) log_dirs.push_back(inspect.apart);
  auto directories = directories::open_directories({inspect.data}, log_dirs, {});
  if (!directories) return fail(directories);
  std::vector<LogReport> all;
  for (const directories::StoppedHost& host : directories->hosts) {
    if (auto locked = lock(host); !locked) return std::unexpected(naming(host.name, locked.error()));
    auto found = look_at_log(host);
    if (!found) return std::unexpected(naming(host.name, found.error()));
    all.push_back(std::move(*found));
  }
  return all;
}

bool has_group(const std::vector<LogReport>& found, const std::string& name) {
  return std::ranges::any_of(found, [&](const LogReport& one) {
    return std::ranges::find(one.catalogue, name, &directories::CatalogueEntry::group) != one.catalogue.end();
  });
}

// --- snapshots ---

class Looking {
 public:
  Looking(std::string root, storage::Files& files, bool reads_all)
      : root_(std::move(root)), files_(files), reads_all_(reads_all) {}

  Result<> look(const directories::Catalogue& catalogue) {
    auto present = files_.exists(snapshots_directory);
    if (!present) return fail(present);
    if (!*present) return {};
    auto names = files_.list(snapshots_directory);
    if (!names) return fail(names);
    for (const std::string& name : *names) {
      const std::string path = storage::join(snapshots_directory, name);
      const bool is_of_member = name.size() == 16 && name.find_first_not_of("0123456789abcdef") == std::string::npos;
      if (!is_of_member && !name.starts_with("staged-")) continue;
      const auto type = files_.type_of(path);
      if (!type) return fail(type);
      if (type->kind != storage::FileType::Kind::directory) continue;
      const auto entry = std::ranges::find_if(
          catalogue, [&](const directories::CatalogueEntry& any) { return storage::hex(any.log.value) == name; });
      if (auto done = look_at_peer(name, entry == catalogue.end() ? nullptr : &*entry); !done) return done;
    }
    return {};
  }
  [[nodiscard]] std::vector<SnapshotReport> take() { return std::move(all_); }

 private:
  Result<> look_at_peer(const std::string& name, const directories::CatalogueEntry* entry) {
    const std::string directory = storage::join(snapshots_directory, name);
    auto found = storage::look_for_snapshots(files_, directory);
    if (!found) return fail(found);
    const SnapshotReport about{.group = entry != nullptr ? entry->group : "",
                               .peer = entry != nullptr ? entry->peer : "",
                               .path = root_ + "/" + directory,
                               .state = {},
                               .manifest = std::nullopt,
                               .damage = {}};
    for (storage::SnapshotManifest& manifest : found->complete) {
      SnapshotReport& one = add(about, SnapshotReport::State::complete, std::move(manifest));
      if (entry != nullptr && one.manifest->group != entry->group_id) {
        damage(one, one.path + ": this snapshot belongs to another group");
      }
      if (!reads_all_) continue;
      const auto verified = storage::verify_snapshot(files_, directory, *one.manifest);
      if (!verified && !is_damage(verified.error())) return verified;
      if (!verified) damage(one, root_ + "/" + verified.error().text);
    }
    if (found->partial) add(about, SnapshotReport::State::partial, std::move(*found->partial));
    for (const std::string& sentence : found->damaged) {
      all_.push_back(about);
      damage(all_.back(), root_ + ": " + sentence);
    }
    return {};
  }

  SnapshotReport& add(const SnapshotReport& about, SnapshotReport::State state, storage::SnapshotManifest manifest) {
    SnapshotReport one = about;
    one.state = state;
    one.path += state == SnapshotReport::State::partial ? "/part-" : "/snap-";
    one.path += std::to_string(manifest.meta.last.index.value) + "-" + std::to_string(manifest.meta.last.term.value);
    one.manifest = std::move(manifest);
    all_.push_back(std::move(one));
    return all_.back();
  }

  static void damage(SnapshotReport& one, const std::string& sentence) {
    one.state = SnapshotReport::State::damaged;
    one.damage = sentence;
  }

  const std::string root_;
  storage::Files& files_;
  const bool reads_all_;
  std::vector<SnapshotReport> all_;
};

Result<std::vector<SnapshotReport>> look_at_snapshots(const Inspect& inspect) {
  auto directories = directories::open_directories({inspect.data}, {}, {});
  if (!directories) return fail(directories);
  std::vector<SnapshotReport> all;
  for (std::size_t at = 0; at < directories->hosts.size(); ++at) {
    const directories::StoppedHost& host = directories->hosts[at];
    if (auto locked = lock(host); !locked) return std::unexpected(naming(host.name, locked.error()));
    auto catalogue = directories::read_catalogue(host.files);
    if (!catalogue) return std::unexpected(naming(host.name, catalogue.error()));
    const std::string root =
        inspect.apart.empty() ? host.name : directories::path_of_shard(inspect.apart, directories->shards[at]);
    auto files = directories->open(root);
    if (!files) return fail(files);
    Looking looking(root, **files, inspect.what == Inspect::What::snapshot_verify);
    if (auto looked = looking.look(*catalogue); !looked) return std::unexpected(naming(root, looked.error()));
    std::ranges::move(looking.take(), std::back_inserter(all));
  }
  return all;
}

// --- output ---

Outcome told(const Command& command, const std::string& text, const std::string& json,
             const std::vector<std::string>& damages) {
  std::string problem;
  for (const std::string& damage : damages) problem += "zraft: " + damage + "\n";
  return {damages.empty() ? Exit::done : Exit::damaged, command.format == Format::json ? json : text, problem};
}

Outcome run_on_log(const Command& command, const Inspect& inspect) {
  const auto found = look_at_logs(inspect);
  if (!found) return failed(command, found.error());
  std::vector<std::string> damages;
  for (const LogReport& one : *found) {
    for (const std::string& damage : one.damages) damages.push_back(one.directory + ": " + damage);
  }
  if (inspect.what == Inspect::What::log_verify) return told(command, logs_text(*found), logs_json(*found), damages);
  if (damages.empty() && !command.group.empty() && !has_group(*found, command.group)) {
    return failed(command, {Code::not_found, inspect.data + ": no group " + command.group});
  }
  const bool is_json = command.format == Format::json;
  const DumpOptions options{.group = command.group, .with_payloads = inspect.with_payloads};
  return told(command, is_json ? "" : dump_text(*found, options), is_json ? dump_json(*found, options) : "", damages);
}

}  // namespace

Outcome run_inspect(const Command& command, const Inspect& inspect) {
  if (inspect.what == Inspect::What::log_dump || inspect.what == Inspect::What::log_verify) {
    return run_on_log(command, inspect);
  }
  const auto found = look_at_snapshots(inspect);
  if (!found) return failed(command, found.error());
  std::vector<std::string> damages;
  for (const SnapshotReport& one : *found) {
    if (!one.damage.empty()) damages.push_back(one.damage);
  }
  return told(command, snapshots_text(*found), snapshots_json(*found), damages);
}

}  // namespace zraft::cli
