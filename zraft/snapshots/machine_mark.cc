// SPDX-License-Identifier: Apache-2.0
//
// See machine_mark.h.
#include "zraft/snapshots/machine_mark.h"

#include "zraft/snapshots/peer_snapshots.h"
#include "zraft/storage/directory.h"
#include "zraft/storage/snapshot_files.h"

namespace zraft::snapshots {
namespace {

constexpr BytesView whole_line = "whole\n";
constexpr std::size_t mark_bytes_max = 64;

std::string mark_path_of(raft::GroupId log) { return storage::join(snapshot_directory_of(log), "machine"); }

}  // namespace

std::string machine_directory_of(raft::GroupId log) {
  return storage::join(machines_directory, storage::hex(log.value));
}

bool is_name_of_mark(const std::string& name) {
  return name == "machine" || name == "machine.tmp" || name == "journal" || name == "journal.tmp";
}

Result<MachineMark> read_machine_mark(storage::Files& files, raft::GroupId log) {
  const auto is_there = files.exists(mark_path_of(log));
  if (!is_there) return fail(is_there);
  if (!*is_there) return MachineMark::none;
  const auto line = storage::read_file(files, mark_path_of(log), mark_bytes_max);
  if (!line && line.error().code != Code::too_large) return fail(line);
  return line && *line == whole_line ? MachineMark::whole : MachineMark::restoring;
}

Result<> write_machine_mark(storage::Files& files, raft::GroupId log, MachineMark mark) {
  const std::string directory = snapshot_directory_of(log);
  if (Result<> made = files.make_directory(directory); !made) return made;
  if (mark != MachineMark::none) {
    return storage::replace_file(files, mark_path_of(log), mark == MachineMark::whole ? whole_line : "restoring\n");
  }
  if (Result<> removed = storage::remove_tree(files, mark_path_of(log)); !removed) return removed;
  return files.sync_directory(directory);
}

}  // namespace zraft::snapshots
