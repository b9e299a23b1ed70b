// SPDX-License-Identifier: Apache-2.0
//
// The format of a backup: the name of the group, the manifest of a snapshot, and the files of the snapshot in
// compressed chunks (docs/backup_format.md). A checksum covers every byte, and each chunk must match the manifest as
// well. The decoders accept any bytes.
//
//   head, 24 bytes | the group's name | manifest | checksum || chunk | chunk | ...
//
//   head   0  8 bytes  "zraftbak"                   chunk  0  u32  length of the frame
//          8  u32  version, 1; 2: unconfirmed              4  u32  checksum of bytes 0 to 3 and the frame
//         12  u32  length of the group's name              8       a frame of zstd
//         16  u32  length of the manifest
//         20  u32  checksum of bytes 0 to 19
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "zraft/base/bytes.h"
#include "zraft/base/result.h"
#include "zraft/storage/snapshot_format.h"

namespace zraft::backup {

constexpr std::size_t backup_head_size = 24;
constexpr std::size_t backup_name_max = 256;
constexpr std::size_t backup_frame_max = storage::snapshot_chunk_size + (std::size_t{16} << 10);

struct BackupHeader {
  std::string group;
  storage::SnapshotManifest manifest;
  bool is_unconfirmed = false;  // see Backup
  friend bool operator==(const BackupHeader&, const BackupHeader&) = default;
};

// Requires: a name of 1 to 256 bytes, and the laws of a manifest.
[[nodiscard]] Bytes encode(const BackupHeader& header);
// The length of the whole header, from its first 24 bytes. Errors: corrupt, unsupported.
[[nodiscard]] Result<std::size_t> backup_header_length(BytesView head);
[[nodiscard]] Result<BackupHeader> decode_backup_header(BytesView bytes);
// Requires: a chunk of a snapshot.
[[nodiscard]] Bytes encode_backup_chunk(BytesView chunk);

// A backup that was read and verified from start to end when it was opened. Each chunk is verified again when it is
// read again. Needs memory for the header, eight bytes for each chunk, and one chunk.
class BackupReader {
 public:
  // May return fewer bytes only at the end.
  using Read = std::function<Result<Bytes>(std::uint64_t offset, std::size_t length)>;

  // Errors: corrupt, naming the offset; unsupported; and those of `read`.
  [[nodiscard]] static Result<BackupReader> open(Read read);

  [[nodiscard]] const BackupHeader& header() const { return header_; }
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }  // size of the backup
  // Requires: the manifest has this file, and the file has this chunk. Errors: as open().
  [[nodiscard]] Result<Bytes> chunk(std::size_t file, std::uint64_t number) const;

 private:
  BackupReader(Read read, BackupHeader header, std::uint64_t bytes)
      : read_(std::move(read)), header_(std::move(header)), bytes_(bytes) {}

  Read read_;
  BackupHeader header_;
  std::uint64_t bytes_;
  std::vector<std::vector<std::uint64_t>> offsets_;  // of the chunks of each file
};

// These two read only the start of a backup. Errors: those of BackupReader::open().
[[nodiscard]] Result<BackupHeader> read_backup_header(const BackupReader::Read& read);
// Returns the first chunk of a file of the snapshot. Empty: there is no such file.
[[nodiscard]] Result<Bytes> read_first_chunk(const BackupReader::Read& read, const std::string& file);

}  // namespace zraft::backup
