// SPDX-License-Identifier: Apache-2.0
//
// Receives a snapshot chunk by chunk. The list of received chunks is only in memory. After a crash, the checksums of
// the chunks on disk show which ones exist, so the list need not be stored (P63).
#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "zraft/base/check.h"
#include "zraft/base/checksum.h"
#include "zraft/storage/directory.h"
#include "zraft/storage/snapshot_files.h"
#include "zraft/storage/snapshot_store.h"

namespace zraft::storage {

struct IncomingSnapshot::State {
  State(Files& the_files, std::string the_directory, SnapshotManifest the_manifest)
      : files(the_files),
        directory(std::move(the_directory)),
        path(join(directory, snapshot_name(partial_prefix, the_manifest.meta.last))),
        manifest(std::move(the_manifest)) {}

  Result<> remove_others();
  [[nodiscard]] bool is_same() const;
  Result<std::map<std::string, std::string>> find_parts();
  [[nodiscard]] bool take_part(const std::string& from, const std::string& to);
  Result<> start();
  Result<> go_on();
  Result<> look_at(std::size_t which);
  Result<File*> open(std::size_t which);
  Result<> find_wrong();
  Result<> sync_all();

  [[nodiscard]] std::string path_of(std::size_t which) const { return join(path, manifest.files[which].name); }

  Files& files;
  const std::string directory;
  const std::string path;
  const SnapshotManifest manifest;
  std::string trusted_path;       // of a snapshot whose parts need no check; empty: none
  std::set<std::size_t> trusted;  // the files that are links to these, or that start() has verified
  std::set<Chunk> missing;
  std::optional<SnapshotManifest> stayed;
  // Only one file is open at a time, because a snapshot can have more files than a process may open.
  std::unique_ptr<File> file;
  std::size_t opened = 0;  // index of the open file
};

Result<> IncomingSnapshot::State::remove_others() {
  auto names = files.list(directory);
  if (!names) return fail(names);
  const std::string own = snapshot_name(partial_prefix, manifest.meta.last);
  for (const std::string& name : *names) {
    if (name == own || !is_partial_name(name)) continue;
    if (auto removed = remove_tree(files, join(directory, name)); !removed) return removed;
  }
  return {};
}

bool IncomingSnapshot::State::is_same() const {
  const auto there = read_manifest(files, path, manifest.meta.last);
  return there && *there == manifest;  // comparing works because a manifest has only one encoding
}

// Returns the path of each part that another snapshot has too, by its name. Clears the place of this snapshot.
Result<std::map<std::string, std::string>> IncomingSnapshot::State::find_parts() {
  auto names = files.list(directory);
  if (!names) return fail(names);
  std::map<std::string, std::string> parts;
  for (const std::string& name : *names) {  // complete snapshots come last, and so they are preferred
    std::string other = join(directory, name);
    const char* prefix = name.starts_with(partial_prefix) ? partial_prefix : complete_prefix;
    const auto position = parse_snapshot_name(prefix, name);
    if (!position) continue;
    const auto there = read_manifest(files, other, *position);
    if (!there || there->group != manifest.group || std::ranges::none_of(there->files, is_shareable)) continue;
    if (other == path) {
      other += replaced_suffix;  // remove_others() removes it
      if (!remove_tree(files, other) || !files.rename(path, other)) continue;
    }
    for (const SnapshotFile& part : there->files) {
      const auto wanted = std::ranges::lower_bound(manifest.files, part.name, {}, &SnapshotFile::name);
      if (is_shareable(part) && wanted != manifest.files.end() && *wanted == part) {
        parts[part.name] = join(other, part.name);
      }
    }
  }
  if (auto removed = remove_tree(files, path); !removed) return fail(removed);
  return parts;
}

// Without hard links, a part can still be moved out of a partial snapshot, which is about to be removed.
bool IncomingSnapshot::State::take_part(const std::string& from, const std::string& to) {
  if (files.link(from, to)) return true;
  if (!from.starts_with(join(directory, partial_prefix))) return false;
  return files.type_of(from.substr(0, from.rfind('/'))).value_or(FileType{}).is_real_directory() &&
         files.rename(from, to);
}

Result<> IncomingSnapshot::State::start() {
  const auto parts = find_parts();
  if (!parts) return fail(parts);
  if (auto made = files.make_directory(path); !made) return made;
  missing.clear();
  trusted.clear();
  for (std::size_t which = 0; which < manifest.files.size(); ++which) {
    const auto part = parts->find(manifest.files[which].name);
    if (part != parts->end() && take_part(part->second, path_of(which))) {
      if (part->second == join(trusted_path, part->first)) trusted.insert(which);
      // A part that is whole after its sync is durable and verified, so finish() need not read it again.
      const std::size_t missing_before = missing.size();
      const Result<File*> linked = open(which);
      if (trusted.contains(which) || (linked && (*linked)->sync() && look_at(which))) {
        if (missing.size() == missing_before) trusted.insert(which);
        continue;
      }
      file.reset();  // the part cannot be read, so it is fetched into a new file
      if (auto removed = files.remove(path_of(which)); !removed) return removed;
    }
    if (auto made = files.open(path_of(which), OpenMode::create); !made) return fail(made);
    for (std::uint64_t chunk = 0; chunk < manifest.files[which].chunks.size(); ++chunk) missing.insert({which, chunk});
  }
  if (auto removed = remove_others(); !removed) return removed;
  // Written last, so a directory with a manifest has all its files.
  if (auto written = write_manifest(files, path, manifest); !written) return written;
  return files.sync_directory(path);
}

Result<> IncomingSnapshot::State::go_on() {
  for (std::size_t which = 0; which < manifest.files.size(); ++which) {
    if (auto looked = look_at(which); !looked) return looked;
  }
  return {};
}

// Finds the missing chunks of a file, and truncates it to its size.
Result<> IncomingSnapshot::State::look_at(std::size_t which) {
  if (trusted.contains(which)) return {};
  const SnapshotFile& about = manifest.files[which];
  auto opened_file = open(which);
  if (!opened_file) return fail(opened_file);
  auto size = (*opened_file)->size();
  if (!size) return fail(size);
  if (*size > about.size) {
    if (auto cut = (*opened_file)->truncate(about.size); !cut) return cut;
    if (auto synced = (*opened_file)->sync(); !synced) return synced;
  }
  for (std::uint64_t chunk = 0; chunk < about.chunks.size(); ++chunk) {
    const auto bytes = read_chunk(**opened_file, path_of(which), about, chunk, Reading::once);
    if (bytes) continue;
    if (bytes.error().code != Code::corrupt) return fail(bytes);
    missing.insert({which, chunk});
  }
  return {};
}

Result<File*> IncomingSnapshot::State::open(std::size_t which) {
  if (file && opened == which) return file.get();
  auto made = files.open(path_of(which), OpenMode::read_write);
  if (!made) return fail(made);
  file = std::move(*made);
  opened = which;
  return file.get();
}

Result<> IncomingSnapshot::State::sync_all() {
  for (std::size_t which = 0; which < manifest.files.size(); ++which) {
    if (trusted.contains(which)) continue;  // a sync would also drop its values from the system's cache
    auto opened_file = open(which);
    if (!opened_file) return fail(opened_file);
    if (auto synced = (*opened_file)->sync(); !synced) return synced;
  }
  // Its first sync may have failed before this transfer was resumed. Then it is only in the cache, and find_wrong() has
  // to notice that.
  auto written = files.open(join(path, manifest_name), OpenMode::read_write);
  if (!written) return fail(written);
  if (auto synced = (*written)->sync(); !synced) return synced;
  return files.sync_directory(path);
}

// Verifies the snapshot. Call after the sync, so that the data comes from the disk.
Result<> IncomingSnapshot::State::find_wrong() {
  const auto there = read_manifest(files, path, manifest.meta.last);
  if (!there && there.error().code != Code::corrupt) return fail(there);
  if (!there || *there != manifest) {
    return fail(Code::io, join(path, manifest_name) +
                              ": the manifest on disk differs from the one written; fetch the snapshot again");
  }
  if (auto looked = go_on(); !looked) return looked;
  if (missing.empty()) return {};
  const Chunk first = *missing.begin();
  return fail(Code::corrupt, path_of(first.file) + " at byte " + std::to_string(first.number * snapshot_chunk_size) +
                                 ": the data on disk differs from the data received; " +
                                 std::to_string(missing.size()) + " chunks must be fetched again");
}

IncomingSnapshot::IncomingSnapshot(std::unique_ptr<State> state) : state_(std::move(state)) {}
IncomingSnapshot::IncomingSnapshot(IncomingSnapshot&&) noexcept = default;
IncomingSnapshot& IncomingSnapshot::operator=(IncomingSnapshot&&) noexcept = default;
IncomingSnapshot::~IncomingSnapshot() = default;

Result<IncomingSnapshot> IncomingSnapshot::begin(Files& files, const std::string& directory,
                                                 SnapshotManifest manifest, std::optional<raft::Position> trusted) {
  // Names in the manifest become paths, so every manifest must be validated (W-62).
  if (auto lawful = decode_manifest(encode(manifest)); !lawful) return fail(lawful);
  if (auto made = files.make_directory(directory); !made) return fail(made);
  auto state = std::make_unique<State>(files, directory, std::move(manifest));
  if (trusted) state->trusted_path = join(directory, snapshot_name(complete_prefix, *trusted));
  // If the transfer cannot be resumed, for any reason, it starts again. Errors of the disk are reported there.
  if (!state->is_same() || !state->go_on()) {
    state->file.reset();
    if (auto started = state->start(); !started) {
      (void)state->remove_others();  // they may fill the disk
      return fail(started);
    }
  } else if (auto removed = state->remove_others(); !removed) {
    return fail(removed);
  }
  return IncomingSnapshot(std::move(state));
}

const SnapshotManifest& IncomingSnapshot::manifest() const { return state_->manifest; }

std::vector<IncomingSnapshot::Chunk> IncomingSnapshot::missing() const {
  return {state_->missing.begin(), state_->missing.end()};
}

Result<> IncomingSnapshot::put(Chunk chunk, BytesView bytes) {
  const auto& files = state_->manifest.files;
  if (chunk.file >= files.size() || chunk.number >= files[chunk.file].chunks.size()) {
    return fail(Code::bad_request, state_->path + ": the snapshot has no chunk " + std::to_string(chunk.number) +
                                       " in a file " + std::to_string(chunk.file));
  }
  const SnapshotFile& about = files[chunk.file];
  const std::uint64_t offset = chunk.number * snapshot_chunk_size;
  if (bytes.size() != chunk_length(about.size, chunk.number) ||
      crc32c(bytes) != about.chunks[static_cast<std::size_t>(chunk.number)]) {
    return fail(Code::corrupt, state_->path_of(chunk.file) + " at byte " + std::to_string(offset) + ": " +
                                   std::to_string(bytes.size()) +
                                   " bytes were received that do not match the checksum of the chunk");
  }
  if (!state_->missing.contains(chunk)) return {};  // received twice
  auto file = state_->open(chunk.file);
  if (!file) return fail(file);
  if (auto written = write_chunk_now(**file, offset, bytes); !written) return written;
  state_->missing.erase(chunk);
  return {};
}

Result<> IncomingSnapshot::finish() {
  CHECK(state_->missing.empty(), "finish() was called while chunks are missing");
  if (auto synced = state_->sync_all(); !synced) return synced;
  if (auto right = state_->find_wrong(); !right) return right;
  state_->file.reset();
  return give_name(state_->files, state_->directory, state_->path, state_->manifest.meta.last, &state_->stayed);
}

const std::optional<SnapshotManifest>& IncomingSnapshot::stayed() const { return state_->stayed; }

}  // namespace zraft::storage
