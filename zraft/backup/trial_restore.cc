// SPDX-License-Identifier: Apache-2.0
//
// See trial_restore.h.
#include "zraft/backup/trial_restore.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "zraft/session/session_machine.h"

namespace zraft::backup {
namespace {

class Reader final : public node::SnapshotReader {
 public:
  explicit Reader(const BackupReader& backup) : backup_(backup), files_(backup.header().manifest.files) {}

  [[nodiscard]] std::vector<std::string> files() const override {
    std::vector<std::string> names;
    for (const storage::SnapshotFile& file : files_) names.push_back(file.name);
    return names;
  }

  Result<std::uint64_t> size(const std::string& name) override {
    const auto file = std::ranges::find(files_, name, &storage::SnapshotFile::name);
    if (file == files_.end()) return fail(Code::not_found, "the backup has no file " + name);
    return file->size;
  }

  Result<Bytes> read(const std::string& name, std::uint64_t offset, std::size_t length) override {
    const auto size = this->size(name);
    if (!size) return fail(size);
    const auto file =
        static_cast<std::size_t>(std::ranges::find(files_, name, &storage::SnapshotFile::name) - files_.begin());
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
    return std::make_shared<const Part>(backup_, name);
  }

 private:
  class Part final : public node::OpenPart {
   public:
    Part(const BackupReader& backup, std::string name) : backup_(backup), name_(std::move(name)) {}
    [[nodiscard]] Result<Bytes> read(std::uint64_t offset, std::size_t length) const override {
      return Reader(backup_).read(name_, offset, length);
    }

   private:
    const BackupReader& backup_;
    const std::string name_;
  };
  using Place = std::pair<std::size_t, std::uint64_t>;  // file and number of a chunk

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
  const std::vector<storage::SnapshotFile>& files_;
  Bytes chunk_;
  std::optional<Place> loaded_;
};

}  // namespace

Result<> try_restore(const BackupReader& backup, std::unique_ptr<node::StateMachine> machine) {
  const auto member = session::SessionMachine::open(std::move(machine));
  if (!member) return fail(member);
  Reader reader(backup);
  return (*member)->restore(reader);
}

}  // namespace zraft::backup
