// SPDX-License-Identifier: Apache-2.0
//
// See data_directory.h. The folder `member` has:
//
//   snap/db                  the database (database.h)
//   snap/INDEX.snap.db       a database sent by the leader. It replaces `db` after the WAL has recorded its snapshot
//   snap/TERM-INDEX.snap     the v2 store at a snapshot (member_list.h)
//   wal/NUMBER-INDEX.wal     the segments of the WAL (wal_reader.h)
#include "zraft/etcd/files/data_directory.h"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cinttypes>
#include <cstdio>
#include <memory>
#include <ranges>
#include <utility>

#include "zraft/backup/import.h"
#include "zraft/base/checksum.h"
#include "zraft/etcd/files/etcd_hash.h"
#include "zraft/etcd/files/live_files.h"
#include "zraft/etcd/files/read_only.h"
#include "zraft/etcd/files/replay.h"
#include "zraft/host/embed.h"
#include "zraft/net/event_loop.h"
#include "zraft/net/tcp_network.h"

namespace zraft::etcd {
namespace {

constexpr const char* imported_backend = "memory-counted";
constexpr std::chrono::seconds import_report_interval{5};
constexpr std::uint64_t fingerprint_part_bytes = std::uint64_t{1} << 20;

std::string sixteen_digits(std::uint64_t number) {
  char text[17];
  std::snprintf(text, sizeof text, "%016" PRIx64, number);
  return text;
}

// Returns the names of the WAL segments. Like etcd, skips files with other names, such as `backup.wal`.
Result<std::vector<std::string>> segment_names_in(const DataDirectory& directory) {
  auto names = names_in(directory.wal_folder(), ".wal");
  if (!names) return names;
  std::erase_if(*names, [](std::string_view name) {
    const auto skip_number = [&name](std::string_view then) {
      const std::size_t digits = name.find_first_not_of("0123456789abcdefABCDEF");
      if (digits == 0 || digits > 16 || !name.substr(digits).starts_with(then)) return false;
      name.remove_prefix(digits + then.size());
      return true;
    };
    return !skip_number("-") || !skip_number(".wal");
  });
  return names;
}

// Removes fully applied WAL segments from `names`, except the newest of them. That segment stays because the next
// segment may be empty. A segment's file name contains the index of its first entry.
void drop_applied_segments(std::vector<std::string>& names, raft::Index applied) {
  const auto needed = std::ranges::find_if(names | std::views::reverse, [applied](std::string_view name) {
    std::uint64_t first = 0;
    std::from_chars(name.begin() + name.find('-') + 1, name.end(), first, 16);
    return first <= applied.value;
  });
  names.erase(names.begin(), names.begin() + std::max<std::ptrdiff_t>(needed.base() - names.begin() - 2, 0));
}

// Adds recovery instructions to an error about a damaged or missing file.
std::unexpected<Error> refusal_of(const DataDirectory& directory, const Error& error) {
  if (error.code != Code::corrupt && error.code != Code::not_found) return std::unexpected(error);
  if (directory.may_be_in_use && is_in_use(directory)) {
    return fail(
        Code::busy,
        "the files of the running etcd could not be read in one state, probably because it compacts or defragments: " +
            error.text +
            ". Try again when it does not. If this repeats, the files are damaged: replace this member, with etcdctl "
            "member remove and member add");
  }
  return fail(Code::corrupt, error.text + ". Nothing was changed. If a majority of the members has intact data, move " +
                                 "away " + directory.places() +
                                 ", and start zraft here: it then gets the data from them. Otherwise start etcd "
                                 "again and run `etcdctl snapshot save FILE`, or take a backup. Then make new "
                                 "directories for all members with `etcdutl snapshot restore FILE`");
}

// Opens and checks the database and the WAL in etcd's data directory, so that the WAL can be replayed.
class MemberFiles {
 public:
  // `on_read` is called for each read of a file. An error from `on_read` ends the work.
  using OnRead = std::function<Result<>(const Input& file, std::size_t bytes)>;
  MemberFiles(const DataDirectory& directory, OnRead on_read) : directory_(directory), on_read_(std::move(on_read)) {}

  struct Opened {
    Database database;
    WalReader wal;
    raft::Index applied;  // the last entry that the database contains
    MembersAt members;
  };

  [[nodiscard]] Result<Opened> open() const {
    // Opens the database first, because a running etcd holds a lock on that file.
    Result<Database> database = read_with(directory_.may_be_in_use ? open_live_database : Database::open,
                                          file_at(directory_.member + "/snap/db"));
    if (!database) return fail(database);
    Result<WalReader> wal = read_with(WalReader::open, segments(*database));
    if (!wal) return fail(wal);
    raft::Index applied = database->applied();
    if (!wal->snapshots().empty() && wal->snapshots().back().index > applied) {
      const raft::Index index = wal->snapshots().back().index;
      Result<Database> sent =
          read_with(Database::open, file_at(directory_.member + "/snap/" + sixteen_digits(index.value) + ".snap.db"));
      if (!sent && sent.error().code != Code::not_found) return fail(sent);
      if (sent) {
        applied = std::max(index, sent->applied());
        database = std::move(sent);
      }
    }
    Result<MembersAt> members = MembersAt{.list = database->members(), .index = applied};
    if (!database->has_true_members()) members = v2_members(*wal, *members);
    if (!members) return fail(members);
    return Opened{
        .database = std::move(*database), .wal = std::move(*wal), .applied = applied, .members = std::move(*members)};
  }

 private:
  [[nodiscard]] Result<Input> file_at(const std::string& path) const {
    Result<Input> file = directory_.may_be_in_use ? open_beside_etcd(path) : open_read_only(path);
    if (!file) return file;
    file->read = [plain = *file, on_read = on_read_, may_read = directory_.may_read](std::uint64_t offset,
                                                                                     std::size_t length) {
      Result<> goes_on = may_read ? may_read(length) : Result<>();
      if (goes_on && on_read) goes_on = on_read(plain, length);
      return goes_on ? plain.read(offset, length) : fail(goes_on);
    };
    return file;
  }

  [[nodiscard]] Result<std::vector<Input>> segments(const Database& database) const {
    const std::string folder = directory_.wal_folder() + "/";
    auto names = segment_names_in(directory_);
    if (!names) return fail(names);
    if (names->empty()) {
      return fail(Code::not_found, "there is a database of etcd in " + directory_.member + ", but no WAL in " + folder +
                                       ". If that is elsewhere, name its folder with --wal-dir. To use the database "
                                       "alone, restore it with --skip-hash-check");
    }
    if (database.has_true_members()) drop_applied_segments(*names, database.applied());
    std::vector<Input> files;
    for (const std::string& name : *names) {
      Result<Input> file = file_at(folder + name);
      if (file && directory_.may_be_in_use && name == names->back()) file = copy_in_memory(*file);
      if (!file) return fail(file);
      files.push_back(std::move(*file));
    }
    return files;
  }

  // Reads the members from etcd's v2 store, which is in the *.snap files. Uses the newest file that lists members. Like
  // etcd, skips a damaged file, so more of the WAL is replayed. Newer etcd releases have no v2 store; the result is
  // then `in_database`. If etcd has taken no snapshot, returns an empty list, because the WAL has all membership
  // changes.
  [[nodiscard]] Result<MembersAt> v2_members(const WalReader& wal, const MembersAt& in_database) const {
    if (wal.snapshots().empty()) return MembersAt{};
    bool has_skipped = false;
    for (const raft::Position& at : wal.snapshots() | std::views::reverse) {
      const std::string name = sixteen_digits(at.term.value) + "-" + sixteen_digits(at.index.value) + ".snap";
      Result<MemberList> list = read_with(MemberList::of_snap_file, file_at(directory_.member + "/snap/" + name));
      if (!list && list.error().code != Code::not_found && list.error().code != Code::corrupt) return fail(list);
      has_skipped = has_skipped || !list;
      if (!list) continue;
      list->add_names_from(in_database.list);
      if (!list->all().empty()) return MembersAt{.list = std::move(*list), .index = at.index};
    }
    return has_skipped && wal.has_first_entry() ? MembersAt{} : in_database;
  }

  const DataDirectory& directory_;
  const OnRead on_read_;
};

// Returns " wal NAME CHECKSUM" for the newest WAL segment, or "" if there is no WAL. This is the second half of the
// text that fingerprint_of() returns; the first half is "db TRANSACTION APPLIED".
Result<std::string> fingerprint_of_wal(const DataDirectory& directory) {
  const auto segments = segment_names_in(directory);
  if (!segments) return fail(segments);
  if (segments->empty()) return "";
  const Result<Input> last = open_read_only(directory.wal_folder() + "/" + segments->back());
  if (!last) return fail(last);
  std::uint32_t checksum = 0;
  for (std::uint64_t offset = 0; offset < last->size; offset += fingerprint_part_bytes) {
    const Result<Bytes> part = last->read(offset, std::min(fingerprint_part_bytes, last->size - offset));
    if (!part) return fail(part);
    checksum = crc32c(*part, checksum);
  }
  return " wal " + segments->back() + " " + std::to_string(checksum);
}

Result<Database> locked_database_of(const DataDirectory& directory) {
  return read_with(Database::open, open_read_only(directory.member + "/snap/db"));
}

Result<std::optional<std::string>> read_fingerprint(const DataDirectory& directory) {
  const Result<Database> database = locked_database_of(directory);
  const Result<std::string> wal = fingerprint_of_wal(directory);
  if (!wal) return fail(wal);
  if (!database) {
    if (database.error().code == Code::not_found && wal->empty()) return std::nullopt;
    return fail(database);
  }
  // An etcd that never finished its first start leaves an empty database, which counts as no data.
  if (wal->empty() && database->applied() == raft::Index{}) {
    const Result<StoreSize> size = database->store_size();
    if (!size) return fail(size);
    if (size->bytes == 0) return std::nullopt;
  }
  return "db " + std::to_string(database->transaction()) + " " + std::to_string(database->applied().value) + *wal;
}

// The group's terms continue from etcd's last term, because clients take a lower term as a sign of a stale member.
raft::Term last_term_of(const WalReader& wal) { return std::max(wal.last().term, raft::Term{1}); }

Result<DirectorySurvey> read_survey(const DataDirectory& directory, const LogSink& log) {
  Result<MemberFiles::Opened> files = MemberFiles(directory, nullptr).open();
  if (!files) return fail(files);
  const Result<StoreSize> size = files->database.store_size();
  if (!size) return fail(size);
  const Result<Replayed> end =
      replay(files->wal, files->database, files->applied, std::move(files->members), directory.learners_max, nullptr);
  if (!end) return fail(end);
  if (end->guards.alarms.contains({etcdserverpb::CORRUPT, files->wal.owner().member()})) {
    return fail(Code::conflict,
                "etcd has raised the alarm CORRUPT for this member, so its data must not spread to the others. Nothing "
                "was changed. Replace the member with etcdctl member remove and member add, without " +
                    directory.places() + ". If its data is the right one, run etcdctl alarm disarm on etcd");
  }
  end->guards.warn(log);
  if (end->members.all().empty()) return damaged(directory.member, "it names no members");
  if (log && end->members.has_v2_keys()) log(LogLevel::warning, "the keys of etcd's v2 API are left behind");
  // The applied index may be beyond the WAL, because etcd may apply an entry before writing the entry to its own WAL.
  return DirectorySurvey{.cluster_id = files->wal.owner().cluster(),
                         .member_id = files->wal.owner().member(),
                         .members = end->members.all(),
                         .last = {last_term_of(files->wal), std::max(files->wal.last().index, files->applied)},
                         .committed = std::max(files->wal.committed(), files->applied),
                         .store_bytes = size->bytes + end->growth,
                         .store_memory = size->memory + end->growth,
                         .has_corruption = end->guards.has(etcdserverpb::CORRUPT),
                         .lacks_space = end->guards.has(etcdserverpb::NOSPACE),
                         .may_have_logins = end->may_have_logins,
                         .minor_version = files->database.minor_version()};
}

using OnLoaded = std::function<Result<>(const MemberFiles::Opened&, const machines::MemoryStore&)>;
// Loads the database, calls `on_loaded`, and replays the WAL.
Result<machines::StoreImport> read_store(const DataDirectory& directory, const MemberFiles::OnRead& on_read,
                                         const OnLoaded& on_loaded) {
  Result<MemberFiles::Opened> files = MemberFiles(directory, on_read).open();
  if (!files) return fail(files);
  Result<machines::StoreImport> store = files->database.load();
  if (!store) return store;
  if (const Result<> seen = on_loaded(*files, store->store()); !seen) {
    return store->store().disk()->damage() ? store->why_unread() : fail(seen);
  }
  const Result<Replayed> end =
      replay(files->wal, files->database, files->applied, std::move(files->members), directory.learners_max, &*store);
  if (!end) return fail(end);
  return store;
}

// Logs the progress of an import periodically, and checks whether the import was stopped.
class ImportProgress {
 public:
  ImportProgress(const std::function<bool()>& is_stopped, const LogSink& log)
      : is_stopped_(is_stopped), log_(log), due_(now() + import_report_interval) {}

  void say(const std::string& text) const {
    if (log_) log_(LogLevel::info, "import of etcd's data: " + text);
  }
  template <class Text>
  Result<> step(Text text) {
    if (is_stopped_ && is_stopped_()) return fail(Code::cancelled, "the import was stopped; the next start repeats it");
    if (now() < due_) return {};
    due_ = now() + import_report_interval;
    say(text());
    return {};
  }

 private:
  static std::chrono::steady_clock::time_point now() { return std::chrono::steady_clock::now(); }

  const std::function<bool()>& is_stopped_;
  const LogSink& log_;
  std::chrono::steady_clock::time_point due_;
};

// Writes etcd's data as a snapshot into Import::snapshot_dir. `quota` is the group's default quota, or 0 for none. It
// goes to StoreImport::finish(), and does not affect the snapshot's parts.
Result<backup::RestoreSource> stage_store(const Import& import, const std::string& group, std::uint64_t quota,
                                          ImportProgress& progress) {
  progress.say("reading " + import.from.member);
  std::uint64_t bytes_read = 0;
  raft::Term term;
  const auto count = [&](const Input& file, std::size_t bytes) {
    bytes_read += bytes;
    return progress.step([&] { return std::to_string(bytes_read >> 20) + " MiB read, now in " + file.name; });
  };
  Result<machines::StoreImport> store = read_store(import.from, count, [&term](const auto& opened, const auto&) {
    term = last_term_of(opened.wal);
    return Result<>();
  });
  if (!store) return refusal_of(import.from, store.error());
  machines::StoreImport::Finished done = std::move(*store).finish(quota);
  progress.say(done.summary);
  Result<backup::RestoreSource> source = backup::stage({.backend = imported_backend,
                                                        .index = done.index,
                                                        .term = term,
                                                        .write = std::move(done.write),
                                                        .write_again = std::move(done.write_again)},
                                                       import.snapshot_dir, group);
  if (source) {
    progress.say("wrote " + std::to_string(source->manifest.bytes() >> 20) + " MiB");
    return source;
  }
  if (source.error().code != Code::no_space) return refusal_of(import.from, source.error());
  return fail(Code::no_space, "the data of etcd does not fit into " + import.snapshot_dir + ": " + source.error().text +
                                  ". Nothing was changed. Free space there, and start this node again");
}

Result<> hand_to_host(const backup::RestoreSource& source, host::EmbeddedHost& host, const net::RestorePeer& peer,
                      ImportProgress& progress) {
  const auto loop = net::EventLoop::open();
  if (!loop) return fail(loop);
  net::TcpNetwork network(**loop, host.network_settings());
  Result<> result;
  const auto end = [&](Result<> how) {
    if (result) result = std::move(how);
    (*loop)->stop();
  };
  const auto tell = [&](const client::Waiting& waiting) {
    if (Result<> goes_on = progress.step([&waiting] { return waiting.what; }); !goes_on) end(std::move(goes_on));
  };
  const backup::SnapshotUpload upload(**loop, network,
                                      {.peer = peer,
                                       .snapshot = backup::snapshot_for(peer, source),
                                       .progress = tell,
                                       .address = host.address(),
                                       .origin = net::Origin::node},
                                      end);
  (*loop)->run();
  return result;
}

}  // namespace

Result<std::optional<std::string>> fingerprint_of(const DataDirectory& directory) {
  auto text = read_fingerprint(directory);
  if (!text) return refusal_of(directory, text.error());
  return text;
}

bool is_in_use(const DataDirectory& directory) {
  const Result<Input> database = open_read_only(directory.member + "/snap/db");
  return !database && database.error().code == Code::busy;
}

Result<bool> has_run_since(const DataDirectory& directory, std::string_view fingerprint) {
  const Result<Database> database = locked_database_of(directory);
  if (!database && database.error().code == Code::not_found) return false;
  if (!database && (database.error().code == Code::busy || database.error().code == Code::io)) return fail(database);
  const Result<std::string> wal = fingerprint_of_wal(directory);
  if (!wal) return fail(wal);
  const std::string_view of_database = fingerprint.substr(0, fingerprint.find(" wal "));
  const bool is_same_database = !database || of_database.ends_with(" " + std::to_string(database->applied().value));
  if (is_same_database && fingerprint.ends_with(*wal)) return false;
  if (wal->empty()) {
    const Result<StoreSize> size = database->store_size();
    return !size || size->bytes != 0;
  }
  const Result<DirectorySurvey> found = read_survey(directory, nullptr);
  return !found || found->store_bytes != 0;
}

Result<TrialImport> try_import(const DataDirectory& directory, const AskForHashes& ask,
                               const std::function<bool()>& is_stopped) {
  using Clock = std::chrono::steady_clock;
  TrialImport trial;
  Clock::time_point began = Clock::now();
  const auto goes_on = [&is_stopped](const Input&, std::size_t) {
    return is_stopped && is_stopped() ? fail(Code::cancelled, "the trial was stopped") : Result<>();
  };
  const auto compare = [&](const MemberFiles::Opened& files, const machines::MemoryStore& store) -> Result<> {
    const Clock::time_point loaded = Clock::now();
    trial.revision = store.revision().value;
    for (const auto& [member, answer] : ask(trial.revision)) {
      const auto is_same = has_hash_of(store, files.database, answer);
      if (!is_same) return fail(is_same);
      if (*is_same) trial.is_same_as[member] = **is_same;
    }
    const Result<std::uint64_t> bytes = files.database.database_bytes();
    if (!bytes) return fail(bytes);
    trial.database_bytes = *bytes;
    began += Clock::now() - loaded;
    return {};
  };
  const Result<machines::StoreImport> store = read_store(directory, goes_on, compare);
  if (!store) return refusal_of(directory, store.error());
  trial.import_time = Duration::nanoseconds(std::chrono::nanoseconds(Clock::now() - began).count());
  return trial;
}

Result<DirectorySurvey> survey(const DataDirectory& directory, const LogSink& log) {
  Result<DirectorySurvey> found = read_survey(directory, log);
  if (!found) return refusal_of(directory, found.error());
  return found;
}

Result<> import_member(const Import& import, host::EmbeddedHost& host, const net::RestorePeer& peer) {
  ImportProgress progress(import.is_stopped, import.log);
  const net::CheckPeer check{.group = peer.group, .peer = peer.peer, .backend = peer.backend};
  const std::uint64_t quota = backup::quota_in(host.call(check, Duration::seconds(5)));
  const Result<backup::RestoreSource> source = stage_store(import, peer.group, quota, progress);
  Result<> started = source ? hand_to_host(*source, host, peer, progress) : fail(source);
  remove_staged_import(import, peer.group);
  return started;
}

Result<> stage_import(const Import& import, const std::string& group) {
  ImportProgress progress(import.is_stopped, import.log);
  const Result<backup::RestoreSource> source = stage_store(import, group, /*quota=*/0, progress);
  return source ? Result<>() : fail(source);
}

void remove_staged_import(const Import& import, const std::string& group) {
  backup::remove_staged(import.snapshot_dir, group);
}

}  // namespace zraft::etcd
