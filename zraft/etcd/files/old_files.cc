// SPDX-License-Identifier: Apache-2.0
//
// See old_files.h.
#include "zraft/etcd/files/old_files.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <system_error>

#include "zraft/etcd/files/read_only.h"

namespace zraft::etcd {
namespace {

namespace fs = std::filesystem;

constexpr const char* guard_name = "/.touch";
constexpr const char* guard_text =
    "zraft has taken over this data directory, and this folder keeps etcd from starting on it with old data, or none.\n"
    "To go back to etcd, save a snapshot from zraft, and restore it into a new data directory.\n"
    "If member/zraft is gone and you have put data of etcd here, delete member/.touch and member/snap/.touch.\n";

std::unexpected<Error> cannot_change(const std::string& path, const std::error_code& why) {
  return fail(Code::io, "cannot change " + path + ": " + why.message());
}

Result<> sync_folder(const std::string& path) {
  const int descriptor = ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  const int error = descriptor < 0 || ::fsync(descriptor) != 0 ? errno : 0;
  if (descriptor >= 0) ::close(descriptor);
  return error == 0 ? Result<>() : cannot_change(path, {error, std::generic_category()});
}

Result<> guard(const std::string& folder) {
  const std::string path = folder + guard_name;
  std::error_code error;
  if (fs::is_directory(path, error)) return {};
  // Removes a plain file at `path`. etcd writes one there to test the folder, and may leave it behind if it is killed.
  fs::remove(path, error);
  fs::create_directories(path, error);
  if (error) return cannot_change(path, error);
  std::ofstream(path + "/README") << guard_text;
  return sync_folder(folder);
}

// Moves etcd's files with these name endings into the subfolder `before-zraft`. Returns false if there are none. The
// files move in the order of their names, so the newest WAL segment is the last to go.
Result<bool> move_aside(const std::string& folder, std::initializer_list<const char*> endings) {
  std::vector<std::string> names;
  for (const char* ending : endings) {
    const auto found = names_in(folder, ending);
    if (!found) return fail(found);
    names.insert(names.end(), found->begin(), found->end());
  }
  // Skips files that etcd did not create, such as "backup.db".
  std::erase_if(names, [](const std::string& name) {
    return name.ends_with("db") && name != "db" && !name.ends_with(".snap.db");
  });
  if (names.empty()) return false;
  std::error_code error;
  fs::path aside = folder + "/before-zraft";
  const auto is_taken = [&](const std::string& name) { return fs::exists(aside / name, error); };
  for (int number = 2; std::ranges::any_of(names, is_taken); ++number) {
    aside = folder + "/before-zraft-" + std::to_string(number);
  }
  fs::create_directory(aside, error);
  for (const std::string& name : names) {
    if (!error) fs::rename(fs::path(folder) / name, aside / name, error);
  }
  if (error) return cannot_change(aside, error);
  if (const Result<> synced = sync_folder(aside); !synced) return fail(synced);
  if (const Result<> synced = sync_folder(folder); !synced) return fail(synced);
  return true;
}

}  // namespace

Result<bool> set_old_files_aside(const DataDirectory& directory) {
  const std::string snap = directory.member + "/snap";
  for (const std::string& folder : {snap, directory.member}) {
    if (const Result<> guarded = guard(folder); !guarded) return fail(guarded);
  }
  // Deletes an empty database. Older versions of `etcdutl defrag` create one, and some systemd units run that command
  // before each start.
  std::error_code ignored;
  if (const auto data = fingerprint_of(directory); data && !*data) fs::remove(snap + "/db", ignored);
  const Result<bool> had_database = move_aside(snap, {"db", ".snap"});
  if (!had_database) return fail(had_database);
  const Result<bool> had_wal = move_aside(directory.wal_folder(), {".tmp", ".wal"});
  if (!had_wal) return fail(had_wal);
  return *had_wal || *had_database;
}

bool has_trace_of_zraft(const DataDirectory& directory) {
  std::error_code error;
  return fs::is_directory(directory.member + "/snap" + guard_name, error);
}

Result<> admit_etcd(const DataDirectory& directory) {
  for (const std::string& folder : {directory.member, directory.member + "/snap"}) {
    std::error_code error;
    if (!fs::is_directory(folder + guard_name, error)) continue;
    fs::remove_all(folder + guard_name, error);
    if (error) return cannot_change(folder + guard_name, error);
  }
  return {};
}

}  // namespace zraft::etcd
