// SPDX-License-Identifier: Apache-2.0
//
// Lists, verifies and removes snapshots. Before its files are deleted, a snapshot is renamed, durably. So after a
// crash at any step, no snapshot looks damaged.
#include "zraft/storage/snapshot_store.h"

#include <algorithm>
#include <utility>

#include "zraft/storage/directory.h"
#include "zraft/storage/snapshot_files.h"

namespace zraft::storage {
namespace {

constexpr const char* how_to_replace =
    ". The disk lost or changed a part of it. It is not used, and is kept until a newer snapshot is "
    "durable. Move it away if you want to examine it. The member continues from an older snapshot and its log, or "
    "fetches a snapshot from its leader";

std::string damage(const std::string& path, const Error& error) {
  if (error.code == Code::unsupported) return error.text + "; it was not changed";
  return "the snapshot " + path + " is damaged: " + error.text + how_to_replace;
}

bool is_older(const SnapshotManifest& a, const SnapshotManifest& b) { return a.meta.last.index < b.meta.last.index; }

Result<> find_complete(Files& files, const std::string& directory, const std::string& name, FoundSnapshots& found) {
  const std::string path = join(directory, name);
  const auto position = parse_snapshot_name(complete_prefix, name);
  if (!position) {
    found.damaged.push_back(path + " does not have the name of a snapshot; it was not changed. Move it away");
    return {};
  }
  auto manifest = read_complete(files, path, *position);
  if (manifest) {
    found.complete.push_back(std::move(*manifest));
    return {};
  }
  const Code code = manifest.error().code;
  if (code != Code::corrupt && code != Code::unsupported) return fail(manifest);
  found.damaged.push_back(damage(path, manifest.error()));
  if (code == Code::corrupt) found.worth_a_look.push_back(*position);
  return {};
}

// Keeps the partial snapshot if it is newer than the one found before.
Result<> find_partial(Files& files, const std::string& directory, const std::string& name, FoundSnapshots& found) {
  const auto position = parse_snapshot_name(partial_prefix, name);
  if (position) {
    auto manifest = read_manifest(files, join(directory, name), *position);
    if (manifest && (!found.partial || is_older(*found.partial, *manifest))) {
      const auto older = std::exchange(found.partial, std::move(*manifest));
      if (older) found.worthless.push_back(snapshot_name(partial_prefix, older->meta.last));
      return {};
    }
  }
  found.worthless.push_back(name);
  return {};
}

Result<> take_name(Files& files, const std::string& directory, raft::Position position) {
  const std::string from = join(directory, snapshot_name(complete_prefix, position));
  const std::string to = join(directory, snapshot_name(temporary_prefix, position));
  if (auto removed = remove_tree(files, to); !removed) return removed;
  return files.rename(from, to);
}

// NFS and FUSE only rename a removed file while it is open, and its folder then cannot be removed. A part may stay open
// for ever, so it leaves its folder first.
Result<> remove_parts(Files& files, const std::string& directory, const std::string& folder) {
  const auto type = files.type_of(join(directory, folder));
  if (!type) return fail(type);
  if (!type->is_real_directory()) return {};
  const auto names = files.list(join(directory, folder));
  if (!names) return fail(names);
  for (const std::string& name : *names) {
    if (!name.starts_with(node::snapshot_part_prefix)) continue;
    const std::string outside = join(directory, folder + "-" + name);
    if (auto moved = files.rename(join(join(directory, folder), name), outside); !moved) return moved;
    if (auto removed = files.remove(outside); !removed) return removed;
  }
  return {};
}

// After a crash, such a renamed file stays. While it is open, its removal fails.
void remove_hidden(Files& files, const std::string& directory) {
  for (const std::string& name : files.list(directory).value_or(std::vector<std::string>())) {
    if (is_hidden_name(name)) (void)files.remove(join(directory, name));
  }
}

}  // namespace

Result<FoundSnapshots> look_for_snapshots(Files& files, const std::string& directory) {
  FoundSnapshots found;
  auto present = files.exists(directory);
  if (!present) return fail(present);
  if (!*present) return found;
  auto names = files.list(directory);
  if (!names) return fail(names);
  for (const std::string& name : *names) {
    Result<> done;
    if (is_temporary_name(name)) found.worthless.push_back(name);
    if (is_partial_name(name)) done = find_partial(files, directory, name, found);
    if (name.starts_with(complete_prefix)) done = find_complete(files, directory, name, found);
    if (!done) return fail(done);
  }
  std::ranges::sort(found.complete, is_older);
  return found;
}

Result<FoundSnapshots> find_snapshots(Files& files, const std::string& directory) {
  if (auto made = files.make_directory(directory); !made) return fail(made);
  // Syncs the directory before anything else. Scenario:
  // 1. A snapshot gets its name, and the process is killed before the name is durable.
  // 2. The next process finds the snapshot and removes the log entries that it covers.
  // 3. The power fails, and the name is lost.
  //
  // It is also needed before a directory is removed: it may be a snapshot whose renaming is not durable yet.
  if (auto synced = files.sync_directory(directory); !synced) return fail(synced);
  auto found = look_for_snapshots(files, directory);
  if (!found) return found;
  for (const std::string& name : found->worthless) {
    if (auto removed = remove_tree(files, join(directory, name)); !removed) return fail(removed);
  }
  remove_hidden(files, directory);
  return found;
}

Result<> verify_snapshot(Files& files, const std::string& directory, const SnapshotManifest& manifest,
                         const std::function<bool(std::size_t)>& go_on) {
  const std::string path = join(directory, snapshot_name(complete_prefix, manifest.meta.last));
  auto found = read_manifest(files, path, manifest.meta.last);
  if (!found) return fail(found);
  if (*found != manifest) return fail(Code::corrupt, join(path, manifest_name) + ": it belongs to another snapshot");
  return verify_files(files, path, manifest, go_on);
}

Result<> verify_chunk(Files& files, const std::string& directory, const SnapshotManifest& manifest, std::size_t file,
                      std::uint64_t chunk) {
  const SnapshotFile& about = manifest.files[file];
  const std::string path = join(join(directory, snapshot_name(complete_prefix, manifest.meta.last)), about.name);
  auto opened = open_file_of_snapshot(files, path, about.size);
  if (!opened) return fail(opened);
  if (chunk >= about.chunks.size()) return {};
  const auto bytes = read_chunk(**opened, path, about, chunk, Reading::once);
  return bytes ? Result<>() : fail(bytes);
}

Result<std::shared_ptr<node::SendableFile>> ClosedFile::open() const {
  auto file = files_->open_to_send(path_);
  if (file && (*file)->size() != size_) return fail(Code::corrupt, path_ + ": its size has changed");
  return file;
}

Result<Bytes> ClosedFile::read(std::uint64_t offset, std::size_t length) {
  const auto file = open();
  return file ? (*file)->read(offset, length) : fail(file);
}

Result<std::vector<std::shared_ptr<node::SendableFile>>> open_folder_to_send(const std::shared_ptr<Files>& files,
                                                                             const std::string& path,
                                                                             const SnapshotManifest& manifest) {
  std::vector<std::shared_ptr<node::SendableFile>> all(manifest.files.size());
  std::size_t count = 0;
  for (const bool is_part : {false, true}) {
    for (std::size_t at = 0; at < all.size(); ++at) {
      const SnapshotFile& file = manifest.files[at];
      if (is_shareable(file) != is_part) continue;
      const std::string name = join(path, file.name);
      if (auto looked = open_file_of_snapshot(*files, name, file.size); !looked) return fail(looked);
      const auto closed = std::make_shared<ClosedFile>(files, name, file.size);
      all[at] = closed;
      if (++count > files_kept_open_max) continue;
      auto opened = closed->open();
      if (!opened) return fail(opened);
      all[at] = std::move(*opened);
    }
  }
  return all;
}

Result<std::vector<std::shared_ptr<node::SendableFile>>> open_snapshot_to_send(Files& files,
                                                                               const std::string& directory,
                                                                               const SnapshotManifest& manifest) {
  const std::shared_ptr<Files> borrowed(&files, [](Files*) {});
  return open_folder_to_send(borrowed, join(directory, snapshot_name(complete_prefix, manifest.meta.last)), manifest);
}

Result<> remove_snapshot(Files& files, const std::string& directory, raft::Position position) {
  auto present = files.exists(join(directory, snapshot_name(complete_prefix, position)));
  if (!present) return fail(present);
  if (!*present) return {};
  if (auto taken = take_name(files, directory, position); !taken) return taken;
  return remove_temporary_snapshots(files, directory, position.index);
}

Result<> remove_temporary_snapshots(Files& files, const std::string& directory, raft::Index up_to) {
  if (auto synced = files.sync_directory(directory); !synced) return synced;
  const auto names = files.list(directory);
  if (!names) return fail(names);
  for (const std::string& folder : *names) {
    const auto its = parse_snapshot_name(temporary_prefix, folder);
    if (!its || up_to < its->index) continue;
    if (auto removed = remove_parts(files, directory, folder); !removed) return removed;
    if (auto removed = remove_tree(files, join(directory, folder)); !removed) return removed;
  }
  return {};
}

Result<> remove_all_snapshots(Files& files, const std::string& directory) {
  auto present = files.exists(directory);
  if (!present) return fail(present);
  if (!*present) return {};
  auto names = files.list(directory);
  if (!names) return fail(names);
  for (const std::string& name : *names) {
    const auto position = parse_snapshot_name(complete_prefix, name);
    if (!position) continue;
    if (auto taken = take_name(files, directory, *position); !taken) return taken;
  }
  if (auto synced = files.sync_directory(directory); !synced) return synced;
  return remove_own(files, directory, is_name_of_snapshots);
}

}  // namespace zraft::storage
