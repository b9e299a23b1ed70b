// SPDX-License-Identifier: Apache-2.0
//
// See member_files.h.
#include "zraft/directories/member_files.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <set>

#include "zraft/base/checksum.h"
#include "zraft/snapshots/machine_files.h"
#include "zraft/snapshots/machine_mark.h"
#include "zraft/snapshots/staged_snapshot.h"
#include "zraft/storage/directory.h"
#include "zraft/storage/snapshot_files.h"

namespace zraft::directories {
namespace {

constexpr std::uint64_t log_hash_mask = (std::uint64_t{1} << 24) - 1;

// Returns `bits` with its low 24 bits replaced by a hash of the other bits and `directory_id`. This is a stored format:
// see docs/log_format.md.
raft::GroupId with_log_hash(std::uint64_t bits, std::uint64_t directory_id) {
  const std::uint64_t high = bits & ~log_hash_mask;
  return {high | (crc32c(storage::hex(directory_id) + storage::hex(high)) & log_hash_mask)};
}

bool is_beside_snapshots(const std::string& name) {
  return storage::is_name_of_snapshots(name) || snapshots::is_name_of_mark(name);
}

// A top-level folder with one subfolder per member. There are three: for snapshots, state machines and sessions.
struct MemberFolders {
  storage::Files& files;
  const char* path;
  bool (*is_own)(const std::string& name);  // true for the files in a member's folder that zraft may remove

  [[nodiscard]] Result<> remove(raft::GroupId log) const {
    return storage::remove_own(files, storage::join(path, storage::hex(log.value)), is_own);
  }
};

std::array<MemberFolders, 3> member_folders(storage::Files& data, storage::Files& snapshot_files) {
  return {{{.files = snapshot_files, .path = snapshots::snapshots_directory, .is_own = is_beside_snapshots},
           {.files = data, .path = snapshots::machines_directory, .is_own = [](const std::string&) { return true; }},
           {.files = data, .path = snapshots::journals_directory, .is_own = snapshots::is_name_of_journal}}};
}

void note_failure(const Result<>& done, std::vector<std::string>& lines) {
  if (done) return;
  lines.push_back("cannot remove the files of former members: " + done.error().text + "; the next start tries again");
}

// Removes the partial and temporary snapshots of a member that was removed from its group. The member keeps its data
// but never starts again, so it cannot remove them itself.
Result<> remove_unfinished(storage::Files& files, raft::GroupId log) {
  const std::string directory = snapshots::snapshot_directory_of(log);
  const auto names = names_if_there(files, directory);
  if (!names) return fail(names);
  for (const std::string& name : *names) {
    if (!storage::is_partial_name(name) && !storage::is_temporary_name(name)) continue;
    // Sync the directory before the removal. This file may be a complete snapshot whose rename is not durable yet.
    if (Result<> synced = files.sync_directory(directory); !synced) return synced;
    if (Result<> removed = storage::remove_tree(files, storage::join(directory, name)); !removed) return removed;
  }
  return {};
}

void remove_unlisted(const MemberFolders& folders, const KnownLogs& known, std::vector<std::string>& lines) {
  const auto note = [&lines](const Result<>& done) { note_failure(done, lines); };
  const auto names = names_if_there(folders.files, folders.path);
  if (!names) return note(fail(names));
  std::set<raft::GroupId> listed;
  for (const CatalogueEntry& entry : known.listed) listed.insert(entry.log);
  std::vector<std::string> unknown;
  for (const std::string& name : *names) {
    const std::string path = storage::join(folders.path, name);
    if (snapshots::is_staged_directory(path)) note(snapshots::remove_staged(folders.files, path));
    const std::optional<raft::GroupId> log = log_named(name);
    if (!log || listed.contains(*log)) continue;
    if (*log == with_log_hash(log->value, known.directory_id) || std::ranges::count(known.ended, *log) > 0) {
      note(folders.remove(*log));
    } else {
      unknown.push_back(path);
    }
  }
  if (unknown.empty()) return;
  const std::string others = unknown.size() == 1 ? "" : " (and " + std::to_string(unknown.size() - 1) + " more)";
  lines.push_back(unknown.front() + others + " is named like the folder of a member, but no member of this node " +
                  "uses it. It was not changed; move it away, or remove it if nobody needs it");
}

}  // namespace

Result<std::vector<std::string>> names_if_there(storage::Files& files, const std::string& directory) {
  const auto type = files.type_of(directory);
  if (!type) return fail(type);
  if (type->kind != storage::FileType::Kind::directory) return std::vector<std::string>();
  return files.list(directory);
}

raft::GroupId draw_log(Random& random, std::uint64_t directory_id, const Catalogue& catalogue) {
  for (;;) {
    const raft::GroupId log = with_log_hash(random.next(), directory_id);
    if (log.value != 0 && std::ranges::count(catalogue, log, &CatalogueEntry::log) == 0) return log;
  }
}

std::optional<raft::GroupId> log_named(const std::string& folder) {
  raft::GroupId log;
  std::from_chars(folder.data(), folder.data() + folder.size(), log.value, 16);
  return storage::hex(log.value) == folder ? std::optional(log) : std::nullopt;
}

Result<> remove_member_files(storage::Files& data, storage::Files& snapshot_files, raft::GroupId log) {
  Result<> all;
  for (const MemberFolders& folders : member_folders(data, snapshot_files)) {
    if (const Result<> removed = folders.remove(log); !removed) all = removed;
  }
  return all;
}

std::vector<std::string> remove_left_over(storage::Files& data, storage::Files& snapshot_files,
                                          const KnownLogs& known) {
  std::vector<std::string> lines;
  for (const MemberFolders& folders : member_folders(data, snapshot_files)) remove_unlisted(folders, known, lines);
  for (const CatalogueEntry& entry : known.listed) {
    if (entry.is_removed) note_failure(remove_unfinished(snapshot_files, entry.log), lines);
  }
  return lines;
}

}  // namespace zraft::directories
