// SPDX-License-Identifier: Apache-2.0
//
// See snapshot_files.h.
#include "zraft/storage/snapshot_files.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "zraft/base/checksum.h"
#include "zraft/node/state_machine.h"
#include "zraft/storage/directory.h"

namespace zraft::storage {
namespace {

std::optional<std::uint64_t> number(std::string_view digits) {
  std::uint64_t value = 0;
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), value);
  if (error != std::errc{} || end != digits.data() + digits.size()) return std::nullopt;
  return value;
}

std::string text_of(raft::Position position) {
  return std::to_string(position.term.value) + "^" + std::to_string(position.index.value);
}

class PartInFile final : public node::OpenPart {
 public:
  explicit PartInFile(std::unique_ptr<File> file) : file_(std::move(file)) {}

  [[nodiscard]] Result<Bytes> read(std::uint64_t offset, std::size_t length) const override {
    return file_->read(offset, length);
  }
  void announce(std::uint64_t offset, std::size_t length) const override { file_->announce(offset, length); }

 private:
  const std::unique_ptr<File> file_;
};

}  // namespace

std::string snapshot_name(const std::string& prefix, raft::Position position) {
  return prefix + std::to_string(position.index.value) + "-" + std::to_string(position.term.value);
}

std::optional<raft::Position> parse_snapshot_name(const std::string& prefix, const std::string& name) {
  if (!name.starts_with(prefix)) return std::nullopt;
  const std::string_view numbers = std::string_view(name).substr(prefix.size());
  const std::size_t dash = numbers.find('-');
  if (dash == std::string_view::npos) return std::nullopt;
  const auto index = number(numbers.substr(0, dash));
  const auto term = number(numbers.substr(dash + 1));
  if (!index || !term) return std::nullopt;
  const raft::Position position{{*term}, {*index}};
  if (snapshot_name(prefix, position) != name) return std::nullopt;
  return position;
}

bool is_temporary_name(const std::string& name) {
  // remove_snapshot() moves a part out of its folder, and names it "<folder>-<part>".
  const std::string folder = name.substr(0, name.find("-" + std::string(node::snapshot_part_prefix)));
  return parse_snapshot_name(temporary_prefix, folder) || parse_snapshot_name(tree_prefix, name) ||
         parse_snapshot_name(damaged_prefix, name);
}

bool is_partial_name(const std::string& name) {
  const std::size_t suffix = name.ends_with(replaced_suffix) ? name.rfind('-') : name.size();
  return parse_snapshot_name(partial_prefix, name.substr(0, suffix)).has_value();
}

bool is_hidden_name(const std::string& name) { return name.starts_with(".nfs") || name.starts_with(".fuse_hidden"); }

bool is_name_of_snapshots(const std::string& name) {
  return parse_snapshot_name(complete_prefix, name) || is_partial_name(name) || is_temporary_name(name) ||
         is_hidden_name(name);
}

bool is_shareable(const SnapshotFile& file) { return file.name.starts_with(node::snapshot_part_prefix); }

Result<SnapshotManifest> read_manifest(Files& files, const std::string& path, raft::Position position) {
  const std::string name = join(path, manifest_name);
  auto bytes = read_file(files, name, manifest_bytes_max);
  if (!bytes) {
    const Code code = bytes.error().code;
    const bool is_damage = code == Code::not_found || code == Code::too_large;
    return fail(is_damage ? Code::corrupt : code, bytes.error().text);
  }
  auto manifest = decode_manifest(*bytes);
  if (!manifest) return fail(manifest.error().code, name + ": " + manifest.error().text);
  if (manifest->meta.last != position) {
    return fail(Code::corrupt, name + ": it belongs to another snapshot, at " + text_of(manifest->meta.last));
  }
  return manifest;
}

Result<SnapshotManifest> read_complete(Files& files, const std::string& path, raft::Position position) {
  auto manifest = read_manifest(files, path, position);
  if (!manifest) return manifest;
  for (const SnapshotFile& file : manifest->files) {
    if (auto opened = open_file_of_snapshot(files, join(path, file.name), file.size); !opened) return fail(opened);
  }
  return manifest;
}

Result<> write_manifest(Files& files, const std::string& path, const SnapshotManifest& manifest) {
  const Bytes bytes = encode(manifest);
  if (bytes.size() > manifest_bytes_max) {
    return fail(Code::too_large, path + ": its manifest would have " + std::to_string(bytes.size()) +
                                     " bytes, at most " + std::to_string(manifest_bytes_max) +
                                     " are allowed; use fewer or smaller files");
  }
  auto file = files.open(join(path, manifest_name), OpenMode::create);
  if (!file) return fail(file);
  if (auto written = (*file)->write_now(0, bytes); !written) return written;
  return (*file)->sync();
}

Result<std::unique_ptr<File>> open_file_of_snapshot(Files& files, const std::string& path, std::uint64_t size) {
  auto present = files.exists(path);
  if (!present) return fail(present);
  if (!*present) return fail(Code::corrupt, path + ": there is no such file");
  auto file = files.open(path, OpenMode::read);
  if (!file) return file;
  auto found = (*file)->size();
  if (!found) return fail(found);
  if (*found != size) {
    return fail(Code::corrupt,
                path + ": it has " + std::to_string(*found) + " bytes instead of " + std::to_string(size));
  }
  return file;
}

Result<std::shared_ptr<const node::OpenPart>> open_part_of_snapshot(Files& files, const std::string& path,
                                                                    std::uint64_t size) {
  auto file = open_file_of_snapshot(files, path, size);
  if (!file) return fail(file);
  return std::make_shared<const PartInFile>(std::move(*file));
}

Result<Bytes> read_chunk(File& from, const std::string& path, const SnapshotFile& file, std::uint64_t chunk,
                         Reading reading) {
  const std::uint64_t offset = chunk * snapshot_chunk_size;
  const std::size_t length = chunk_length(file.size, chunk);
  auto bytes = reading == Reading::once ? from.read_once(offset, length) : from.read(offset, length);
  if (!bytes) return bytes;
  if (bytes->size() == length && crc32c(*bytes) == file.chunks[static_cast<std::size_t>(chunk)]) return bytes;
  return fail(Code::corrupt, path + " at byte " + std::to_string(offset) + ": the checksum of these " +
                                 std::to_string(length) + " bytes is wrong");
}

Result<> write_chunk_now(File& to, std::uint64_t offset, BytesView chunk) {
  if (auto written = to.write_now(offset, chunk); !written) return written;
  return to.sync();
}

Result<> verify_file(Files& files, const std::string& path, const SnapshotFile& file,
                     const std::function<bool(std::size_t)>& go_on, Reading reading) {
  const std::string name = join(path, file.name);
  auto opened = open_file_of_snapshot(files, name, file.size);
  if (!opened) return fail(opened);
  for (std::uint64_t chunk = 0; chunk < file.chunks.size(); ++chunk) {
    auto bytes = read_chunk(**opened, name, file, chunk, reading);
    if (!bytes) return fail(bytes);
    if (go_on && !go_on(bytes->size())) return fail(Code::timeout, path + ": the check was cancelled");
  }
  return {};
}

Result<> verify_files(Files& files, const std::string& path, const SnapshotManifest& manifest,
                      const std::function<bool(std::size_t)>& go_on, Reading reading) {
  for (const SnapshotFile& file : manifest.files) {
    if (auto right = verify_file(files, path, file, go_on, reading); !right) return right;
  }
  return {};
}

Result<> copy_file_of_snapshot(Files& files, const std::string& from, const std::string& to,
                               const SnapshotFile& about) {
  auto source = open_file_of_snapshot(files, from, about.size);
  if (!source) return fail(source);
  auto copy = files.open(to, OpenMode::create);
  if (!copy) return fail(copy);
  for (std::uint64_t chunk = 0; chunk < about.chunks.size(); ++chunk) {
    auto bytes = read_chunk(**source, from, about, chunk);
    if (!bytes) return fail(bytes);
    if (auto done = write_chunk_now(**copy, chunk * snapshot_chunk_size, *bytes); !done) return done;
  }
  return (*copy)->sync();
}

Result<> remove_tree(Files& files, const std::string& path) {
  const auto type = files.type_of(path);
  if (!type) return fail(type);
  if (!type->is_taken()) return {};
  if (type->is_real_directory()) {
    const auto names = files.list(path);
    if (!names) return fail(names);
    for (const std::string& name : *names) {
      if (auto removed = remove_tree(files, join(path, name)); !removed) return removed;
    }
  }
  return files.remove(path);
}

Result<> remove_own(Files& files, const std::string& directory, bool (*is_own)(const std::string& name)) {
  const auto type = files.type_of(directory);
  if (!type) return fail(type);
  if (type->is_link) return files.remove(directory);
  if (!type->is_real_directory()) return {};
  const auto names = files.list(directory);
  if (!names) return fail(names);
  for (const std::string& name : *names) {
    if (!is_own(name)) continue;
    if (auto removed = remove_tree(files, join(directory, name)); !removed) return removed;
  }
  return std::ranges::all_of(*names, is_own) ? files.remove(directory) : Result<>();
}

Result<> give_name(Files& files, const std::string& directory, const std::string& from, raft::Position position,
                   std::optional<SnapshotManifest>* stayed) {
  const std::string to = join(directory, snapshot_name(complete_prefix, position));
  const std::string aside = join(directory, snapshot_name(damaged_prefix, position));
  auto present = files.exists(to);
  if (!present) return fail(present);
  if (*present) {
    auto manifest = read_complete(files, to, position);
    if (manifest && verify_files(files, to, *manifest, nullptr)) {
      if (auto synced = files.sync_directory(directory); !synced) return synced;  // its name may not be durable yet
      if (stayed != nullptr) *stayed = std::move(*manifest);
      return remove_tree(files, from);
    }
    if (auto removed = remove_tree(files, aside); !removed) return removed;
    if (auto moved = files.rename(to, aside); !moved) return moved;
  }
  if (auto renamed = files.rename(from, to); !renamed) return renamed;
  if (auto synced = files.sync_directory(directory); !synced) {
    // It is unknown which name would remain after a power failure. So rename it back, if possible.
    if (files.rename(to, from)) (void)files.sync_directory(directory);
    return synced;
  }
  // The new snapshot is durable. If removing the old one fails, its name shows that it is useless.
  if (*present) (void)remove_tree(files, aside);
  return {};
}

}  // namespace zraft::storage
