// SPDX-License-Identifier: Apache-2.0
//
// See trial_restore.h.
#include "zraft/backup/trial_restore.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "zraft/session/session_machine.h"
#include "zraft/storage/snapshot_paths.h"

namespace zraft::backup {
namespace {

class Reader final : public node::SnapshotReader {
 public:
  Reader(const BackupReader& backup, storage::SnapshotPaths paths) : backup_(backup), paths_(std::move(paths)) {}

  [[nodiscard]] std::vector<std::string> files() const override {
    std::vector<std::string> names;
    for (const auto& [path, file] : paths_) {
      if (file) names.push_back(path);
    }
    return names;
  }

  Result<std::uint64_t> size(const std::string& name) override {
    const auto file = find(name);
    if (!file) return fail(file);
    return backup_.header().manifest.files[*file].size;
  }

  Result<Bytes> read(const std::string& name, std::uint64_t offset, std::size_t length) override {
    const auto size = this->size(name);
    if (!size) return fail(size);
    const std::size_t file = *find(name);
    const std::uint64_t end = offset + std::min<std::uint64_t>(length, *size - std::min(offset, *size));
    Bytes bytes;
    while (offset + bytes.size() < end) {
      const std::uint64_t at = offset + bytes.size();
      if (Result<> loaded = load({file, at / storage::snapshot_chunk_size}); !loaded) return fail(loaded);
      bytes += BytesView(chunk_).substr(at % storage::snapshot_chunk_size, end - at);
    }
    return bytes;
  }

  Result<std::string> directory() override { return fail(Code::unsupported, "a backup is a single file"); }

  // Otherwise a store would load all its values into the memory.
  Result<std::shared_ptr<const node::OpenPart>> open_part(const std::string& name) override {
    const auto file = find(name);
    if (!file) return fail(file);
    return std::make_shared<const Part>(backup_, *file);
  }

 private:
  class Part final : public node::OpenPart {
   public:
    Part(const BackupReader& backup, std::size_t file) : backup_(backup), file_(file) {}
    [[nodiscard]] Result<Bytes> read(std::uint64_t offset, std::size_t length) const override {
      return Reader(backup_, {{"part", file_}}).read("part", offset, length);
    }

   private:
    const BackupReader& backup_;
    const std::size_t file_;
  };
  using Place = std::pair<std::size_t, std::uint64_t>;  // file and number of a chunk

  [[nodiscard]] Result<std::size_t> find(const std::string& name) const {
    const auto found = paths_.find(name);
    const std::optional<std::size_t> file = found == paths_.end() ? std::nullopt : found->second;
    if (!file) return fail(Code::not_found, "the backup has no file " + name);
    return *file;
  }

  // State machines read files from start to end, so one chunk in memory is enough.
  Result<> load(Place place) {
    if (loaded_ == place) return {};
    auto chunk = backup_.chunk(place.first, place.second);
    if (!chunk) return fail(chunk);
    chunk_ = std::move(*chunk);
    loaded_ = place;
    return {};
  }

  const BackupReader& backup_;
  const storage::SnapshotPaths paths_;
  Bytes chunk_;
  std::optional<Place> loaded_;
};

}  // namespace

Result<> try_restore(const BackupReader& backup, std::unique_ptr<node::StateMachine> machine) {
  const auto member = session::SessionMachine::open(std::move(machine));
  if (!member) return fail(member);
  Result<storage::SnapshotPaths> paths = storage::stored_paths(backup.header().manifest);
  if (paths->contains(storage::paths_file)) {
    const Result<Bytes> listed = Reader(backup, *paths).read(storage::paths_file, 0, SIZE_MAX);
    paths = listed ? storage::original_paths(*paths, *listed) : fail(listed);
  }
  if (!paths) return fail(paths);
  Reader reader(backup, std::move(*paths));
  return (*member)->restore(reader);
}

}  // namespace zraft::backup
