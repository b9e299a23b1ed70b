// SPDX-License-Identifier: Apache-2.0
//
// See snapshot_state.h. The files are read directly from the simulated disk, bypassing its injected faults.
#include "sim/snapshot_state.h"

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "zraft/base/checksum.h"
#include "zraft/base/digest.h"
#include "zraft/machines/files/part_files.h"
#include "zraft/machines/files/store_snapshot.h"
#include "zraft/session/session_machine.h"
#include "zraft/storage/directory.h"
#include "zraft/storage/snapshot_files.h"

namespace zraft::sim {
namespace {

class InodeReader final : public node::SnapshotReader {
 public:
  [[nodiscard]] std::vector<std::string> files() const override {
    std::vector<std::string> names;
    for (const auto& [name, bytes] : contents) names.push_back(name);
    return names;
  }
  Result<std::uint64_t> size(const std::string& file) override {
    if (!contents.contains(file)) return fail(Code::not_found, "there is no file " + file);
    return contents[file].size();
  }
  Result<Bytes> read(const std::string& file, std::uint64_t offset, std::size_t length) override {
    return Bytes(contents.at(file).substr(offset, length));
  }
  Result<std::string> directory() override { return fail(Code::unsupported, "the disk is simulated"); }

  std::map<std::string, BytesView> contents;
};

class DigestWriter final : public node::SnapshotWriter {
 public:
  Result<> begin(const std::string& file) override { return append(file); }
  Result<> append(BytesView bytes) override {
    digest = mix(digest, bytes);
    return {};
  }
  Result<std::string> directory() override { return fail(Code::unsupported, "nothing is written"); }

  std::uint64_t digest = 0;
};

bool matches(BytesView bytes, const storage::SnapshotFile& file) {
  if (bytes.size() != file.size) return false;
  for (std::size_t chunk = 0; chunk < file.chunks.size(); ++chunk) {
    const BytesView data = bytes.substr(chunk * storage::snapshot_chunk_size, storage::snapshot_chunk_size);
    if (crc32c(data) != file.chunks[chunk]) return false;
  }
  return true;
}

}  // namespace

Result<std::optional<std::uint32_t>> checksum_of_state(const Disk& disk, raft::GroupId log,
                                                       const storage::SnapshotManifest& manifest) {
  if (std::ranges::count(manifest.files, machines::table_file_name, &storage::SnapshotFile::name) == 0) {
    // Skip the first byte. A manifest ends with its own CRC, so the CRC of all its bytes is the same for every
    // manifest.
    return crc32c(BytesView(storage::encode(manifest)).substr(1));
  }
  const std::string directory =
      storage::hex(log.value) + "/" + storage::snapshot_name(storage::complete_prefix, manifest.meta.last) + "/";
  InodeReader reader;
  for (const std::string& path : disk.paths()) {
    const std::size_t name_at = path.rfind('/') + 1;
    if (BytesView(path).substr(0, name_at).ends_with(directory)) {
      reader.contents[path.substr(name_at)] = disk.find(path)->seen;
    }
  }
  for (const storage::SnapshotFile& file : manifest.files) {
    if (!matches(reader.contents[file.name], file)) return std::nullopt;
  }
  DigestWriter writer;
  writer.digest = mix(mix(manifest.meta.last.term.value, static_cast<std::uint64_t>(manifest.meta.time.ns)),
                      reader.contents[session::sessions_file]);
  reader.contents.erase(session::sessions_file);
  reader.contents.erase(storage::manifest_name);
  Result<machines::MemoryStore> store = machines::restore_store(reader);
  if (!store) return fail(store);
  if (const Result<> written = machines::snapshot_of_store(*store)(writer); !written) return fail(written);
  return static_cast<std::uint32_t>(writer.digest);
}

}  // namespace zraft::sim
