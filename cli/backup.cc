// SPDX-License-Identifier: Apache-2.0
//
// See backup.h.
#include "cli/backup.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iostream>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "cli/archive.h"
#include "cli/backup_report.h"
#include "cli/places.h"
#include "cli/printing.h"
#include "cli/role.h"
#include "cli/server_stores.h"
#include "cli/temporary_files.h"
#include "cli/transfers.h"
#include "zraft/admin/json.h"
#include "zraft/backup/backup.h"
#include "zraft/client/client.h"
#include "zraft/machines/memory_kv.h"

namespace zraft::cli {
namespace {

// Shows the progress on a terminal, and nowhere else.
client::Progress progress_of(const Command& command) {
  if (command.format != Format::table || ::isatty(STDERR_FILENO) != 1) return nullptr;
  return [lines = std::make_shared<ProgressLines>(stderr)](const client::Waiting& waiting) { lines->tell(waiting); };
}

Result<std::unique_ptr<node::StateMachine>> make_store(const std::string& backend, const std::string& directory) {
  if (backend == "rocksdb") return open_rocksdb(directory);
  if (backend == "memory") return std::make_unique<machines::MemoryKv>();
  if (backend == "memory-counted")
    return std::make_unique<machines::MemoryKv>(machines::KvLimits{}, machines::Revisions::counted);
  return fail(Code::unsupported, "zraft does not contain the state machine " + backend +
                                     "; its program can call zraft::backup::take_backup_of_disk()");
}

}  // namespace

Outcome failed_to_read(const Command& command, const Error& error) {
  Outcome outcome = failed(command, error);
  if (error.code == Code::corrupt) outcome.status = Exit::damaged;
  return outcome;
}

Result<bool> restore_for_trial(const std::string& file, const std::string& backend) {
  if (backend != "memory" && backend != "memory-counted" && (backend != "rocksdb" || !has_rocksdb())) return false;
  const TemporaryDirectory directory;
  if (directory.path().empty()) {
    return fail(Code::io, file + " was not restored for trial: cannot create a temporary directory; set TMPDIR");
  }
  auto machine = make_store(backend, directory.path());
  const Result<> restored = machine ? backup::try_restore(file, std::move(*machine)) : fail(machine);
  if (restored) return true;
  return fail(restored.error().code,
              file + " could not be restored for trial: " + restored.error().text + "; keep the older backups");
}

namespace {

// Writes what the user knows, instead of the name of a temporary file.
void name_file(std::string& text, const std::string& file, const Command& command, const std::string& name) {
  if (const std::size_t at = text.find(file); at != std::string::npos) {
    text.replace(at, file.size(), command.format == Format::json ? "-" : name);
  }
}

// Stores a backup from stdin in a temporary file, and calls `read` with its name.
Outcome with_stdin(const Command& command, const std::function<Outcome(const std::string&)>& read) {
  const TemporaryDirectory directory;
  if (directory.path().empty()) {
    return failed(command, {Code::io, "cannot create a temporary directory for the backup; set TMPDIR"});
  }
  const std::string file = directory.path() + "/stdin";
  std::ofstream copy(file, std::ios::binary);
  if (std::cin.peek() == std::char_traits<char>::eof()) {
    return failed(command, {Code::bad_request, "there is no backup on stdin"});
  }
  if (!(copy << std::cin.rdbuf()) || !copy.flush()) {
    return failed(command, {Code::io, "cannot write the backup to a temporary file; set TMPDIR"});
  }
  Outcome outcome = read(file);
  name_file(outcome.out, file, command, "the input");
  return outcome;
}

void name_url(Outcome& outcome, const std::string& file, const std::string& url, const Command& command) {
  const std::string in_json = client::Json(url).dump(-1, ' ', false, client::Json::error_handler_t::replace);
  const auto replace = [&file](std::string& text, const std::string& name) {
    for (std::size_t at = text.find(file); at != std::string::npos; at = text.find(file, at + name.size())) {
      text.replace(at, file.size(), name);
    }
  };
  replace(outcome.out, command.format == Format::json ? in_json.substr(1, in_json.size() - 2) : url);
  replace(outcome.problem, url);
}

// Copies a backup from a bucket into a temporary file, and calls `read` with its name.
Outcome with_download(const Command& command, const std::string& url,
                      const std::function<Outcome(const std::string&)>& read) {
  const TemporaryDirectory directory;
  if (directory.path().empty()) {
    return failed(command, {Code::io, "cannot create a temporary directory for the backup; set TMPDIR"});
  }
  const std::string file = directory.path() + "/download";
  if (const Result<> copied = download(command, url, file); !copied) return failed(command, copied.error());
  Outcome outcome = read(file);
  name_url(outcome, file, url, command);
  return outcome;
}

// The backup goes to the bucket when it is complete and verified.
Outcome back_up_to_bucket(const Command& command, Backup backup) {
  const TemporaryDirectory directory;
  if (directory.path().empty()) {
    return failed(command, {Code::io, "cannot create a temporary directory for the backup; set TMPDIR"});
  }
  const std::string url = std::exchange(backup.file, directory.path() + "/backup");
  const Result<Object> object = open_object(command, url);
  Result<> done = object ? object->check_absent() : fail(object);
  if (!done) return failed(command, done.error());
  Outcome outcome = run_backup(command, backup);
  if (outcome.status == Exit::done) done = upload(backup.file, *object);
  if (!done) return failed(command, done.error());
  name_url(outcome, backup.file, url, command);
  return outcome;
}

// The bytes of the backup go to stdout when it is complete and verified, and the text to stderr.
Outcome back_up_to_stdout(const Command& command, Backup backup) {
  if (::isatty(STDOUT_FILENO) == 1) {
    return failed(command, {Code::bad_request, "a backup is no text for a terminal: redirect stdout, or name a file"});
  }
  const TemporaryDirectory directory;
  if (directory.path().empty()) {
    return {Exit::refused, {}, "zraft: cannot create a temporary directory for the backup; set TMPDIR\n"};
  }
  backup.file = directory.path() + "/backup";
  Outcome outcome = run_backup(command, backup);
  std::string text = std::exchange(outcome.out, {});
  name_file(text, backup.file, command, "the output");
  outcome.problem += text;
  if (outcome.status != Exit::done) return outcome;
  std::ifstream file(backup.file, std::ios::binary);
  std::string part(std::size_t{1} << 20, '\0');
  while (file.read(part.data(), static_cast<std::streamsize>(part.size())) || file.gcount() > 0) {
    if (!print(std::string_view(part.data(), static_cast<std::size_t>(file.gcount())))) return unprinted();
  }
  if (!file.eof()) return {Exit::refused, {}, "zraft: cannot read the backup again: the output is incomplete\n"};
  return outcome;
}

Result<backup::Backup> verify_in_bucket(const Command& command, const std::string& url) {
  const Result<Object> object = open_object(command, url);
  if (!object) return fail(object);
  const auto read = backup::BackupReader::open(archive::reader_of(object->store(), object->name));
  if (!read) return fail(read.error().code, url + ": " + read.error().text);
  return backup::summary_of(read->header(), url, read->bytes());
}

// The nodes without a member join those that have one.
Outcome complete_restore(const Command& command, const Restore& restore, const backup::Restoration& trial,
                         const Error& exists) {
  const auto client =
      client::Client::connect({.hosts = command.hosts, .group = command.group, .name = "zraft", .tls = command.tls});
  if (!client) return failed(command, client.error());
  const std::vector<client::MemberStatus> rows = (*client)->status(command.timeout);
  const auto is_member = [](const client::MemberStatus& row) {
    return !row.status.backend.empty() && !row.status.is(net::MemberRole::removed);
  };
  const auto member = std::ranges::max_element(
      rows, {}, [&](const client::MemberStatus& row) { return std::pair(is_member(row), row.status.last); });
  if (member == rows.end() || !is_member(*member)) return failed(command, exists);
  if (!trial.has_made(member->status.group_id)) {
    return failed(command, {exists.code, exists.text + "; that group was not restored from this backup"});
  }
  const client::NewGroup group{command.group, restore.peers, member->status.backend};
  const Result<> whole = restore.is_dry_run ? Result<>() : (*client)->ensure_group(group, command.timeout);
  if (!whole) return failed(command, whole.error());
  const std::string text = "the group " + command.group + " exists already, and was not restored again\n";
  return {Exit::done,
          command.format == Format::json ? client::line_of({{"group", command.group}, {"existed", true}}) : text,
          {}};
}

}  // namespace

Outcome run_backup(const Command& command, const Backup& backup) {
  if (backup.file == "-") return back_up_to_stdout(command, backup);
  if (is_url(backup.file)) return back_up_to_bucket(command, backup);
  const auto taken = backup.data.empty() ? backup::take_backup({.hosts = command.hosts,
                                                                .group = command.group,
                                                                .file = backup.file,
                                                                .bytes_per_second = backup.bytes_per_second,
                                                                .timeout = command.timeout,
                                                                .progress = progress_of(command),
                                                                .tls = command.tls})
                                         : backup::take_backup_of_disk({.data_dir = backup.data,
                                                                        .log_dir = backup.log_dir,
                                                                        .snapshot_dir = backup.snapshot_dir,
                                                                        .group = command.group,
                                                                        .file = backup.file,
                                                                        .make_machine = make_store});
  if (!taken) return failed(command, taken.error());
  if (!taken->rival.empty()) {
    print_problem("zraft: " + taken->rival + " has another group with the name " + command.group +
                  ", whose data is not in this backup; see zraft health\n");
  }
  std::optional<bool> is_restored;
  if (backup.is_tried) {
    const Result<bool> tried = restore_for_trial(backup.file, taken->backend);
    if (!tried) return failed_to_read(command, tried.error());
    is_restored = *tried;
  }
  return {Exit::done,
          command.format == Format::json ? backup_json(*taken, is_restored) : backup_text(*taken, is_restored),
          {}};
}

Outcome run_backup_inspect(const Command& command, const BackupInspect& inspect) {
  if (inspect.files == std::vector<std::string>{"-"}) {
    return with_stdin(command, [&](const std::string& file) { return run_backup_inspect(command, {{file}}); });
  }
  Outcome outcome;
  std::vector<backup::Backup> intact;
  for (const std::string& file : inspect.files) {
    const Result<bool> has_moments = is_archive(command, file);
    if (has_moments.value_or(false) && inspect.files.size() == 1) {
      return inspect_archive(command, file, inspect.is_quick);
    }
    auto backup = !has_moments   ? fail(has_moments)
                  : *has_moments ? fail(Code::io, file + " is a directory or an archive; inspect it alone")
                  : is_url(file) ? verify_in_bucket(command, file)
                                 : backup::verify_backup(file);
    if (backup) {
      if (command.format == Format::json) outcome.out += backup_json(*backup);
      intact.push_back(std::move(*backup));
      continue;
    }
    const Outcome failure = failed_to_read(command, backup.error());
    outcome.out += failure.out;
    outcome.problem += failure.problem;
    if (outcome.status == Exit::done) outcome.status = failure.status;
  }
  if (command.format == Format::table && !intact.empty()) outcome.out += backup_table(intact);
  return outcome;
}

namespace {

// `describe` adds to the output, unless the group existed already.
Outcome restore_with(const Command& command, const Restore& restore,
                     const std::function<Result<backup::Restoration>(const backup::RestoreOptions&)>& create,
                     const std::function<void(Outcome&)>& describe = nullptr) {
  backup::RestoreOptions options{.file = restore.file,
                                 .group = command.group,
                                 .peers = restore.peers,
                                 .bytes_per_second = restore.bytes_per_second,
                                 .timeout = command.timeout,
                                 .is_dry_run = restore.is_dry_run,
                                 .progress = progress_of(command),
                                 .tls = command.tls};
  const auto run = [&] { return create(options); };
  auto restored = create_with_roles(command, restore.peers, run);
  if (!restored && restored.error().code == Code::already_present && command.is_only_if_needed) {
    options.is_dry_run = true;
    const auto trial = run();
    return trial ? complete_restore(command, restore, *trial, restored.error())
                 : failed_to_read(command, trial.error());
  }
  if (!restored) return failed_to_read(command, restored.error());
  if (restored->backup.is_unconfirmed) print_problem("zraft: " + restore.file + unconfirmed_text + "\n");
  Outcome outcome{
      Exit::done, command.format == Format::json ? restoration_json(*restored) : restoration_text(*restored), {}};
  for (const backup::Restoration::Peer& peer : restored->peers) {
    if (peer.problem.code == Code::ok) continue;
    if (peer.problem.code == Code::already_present && command.is_only_if_needed) {
      return complete_restore(command, restore, *restored, peer.problem);
    }
    if (outcome.status == Exit::done) outcome.status = status_of(peer.problem.code);
    outcome.problem += "zraft: " + peer.name + ": " + peer.problem.text + "\n";
  }
  if (describe != nullptr) describe(outcome);
  return outcome;
}

Outcome restore_from_archive(const Command& command, const Restore& restore) {
  const auto moment = ArchivedMoment::extract(command, restore);
  if (!moment) return failed_to_read(command, moment.error());
  Outcome outcome = restore_with(command, restore, std::bind_front(&ArchivedMoment::restore, moment->get()),
                                 [&](Outcome& told) { (*moment)->describe_in(told, command.format); });
  if (outcome.problem.contains("(peers_only)")) {
    outcome.problem += "zraft: in etcd's place, write a file with --etcd-snapshot, and restore it with etcdutl\n";
  }
  return outcome;
}

}  // namespace

Outcome run_restore(const Command& command, const Restore& restore) {
  const Result<bool> has_moments = is_archive(command, restore.file);
  if (!has_moments) return failed(command, has_moments.error());
  const bool names_moment = !restore.at.empty() || restore.index || restore.revision || restore.id;
  if (!*has_moments && (names_moment || !restore.from.empty())) {
    return failed(command, {Code::bad_request, restore.file + " is no archive of a continuous backup, so it has only " +
                                                   "one state; leave out --at, --index, --revision, --from and --id"});
  }
  const auto from_copy = [&](const std::string& file) {
    Restore stored = restore;
    stored.file = file;
    return run_restore(command, stored);
  };
  if (restore.file == "-") return with_stdin(command, from_copy);
  if (is_url(restore.file) && !*has_moments) return with_download(command, restore.file, from_copy);
  if (!restore.etcd_snapshot.empty()) return write_etcd_snapshot(command, restore, *has_moments);
  if (*has_moments) return restore_from_archive(command, restore);
  const auto tell = [](LogLevel, std::string_view text) { std::cerr << "zraft: " << text << "\n"; };
  return restore_with(command, restore, [&tell](const auto& options) { return restore_file(options, tell); });
}

}  // namespace zraft::cli
