// SPDX-License-Identifier: Apache-2.0
//
// See backup_format.h. This file alone sees zstd (Debian's libzstd-dev).
#include "zraft/backup/backup_format.h"

#include <zstd.h>

#include <utility>

#include "zraft/base/check.h"
#include "zraft/base/checksum.h"
#include "zraft/base/codec.h"

namespace zraft::backup {
namespace {

constexpr BytesView magic = "zraftbak";
constexpr std::uint32_t backup_version = 1;
constexpr std::uint32_t unconfirmed_version = 2;  // the same layout
constexpr std::size_t checksum_size = sizeof(std::uint32_t);
constexpr std::size_t chunk_head_size = 8;
constexpr int level = 3;  // the default of zstd: about as fast as a disk writes

std::string at(std::uint64_t offset) { return "the backup at byte " + std::to_string(offset) + ": "; }

std::uint32_t checksum_of(BytesView length, BytesView frame) { return crc32c(frame, crc32c(length)); }

// Reads the chunk of `file` that begins at `offset`, and moves `offset` to its end.
Result<Bytes> read_chunk(const BackupReader::Read& read, const storage::SnapshotFile& file, std::uint64_t number,
                         std::uint64_t& offset) {
  const auto head = read(offset, chunk_head_size);
  if (!head) return fail(head);
  Decoder from(*head);
  const std::uint32_t length = from.u32();
  const std::uint32_t checksum = from.u32();
  if (from.failed()) return fail(Code::corrupt, at(offset) + "the file is truncated");
  if (length > backup_frame_max) return fail(Code::corrupt, at(offset) + "invalid length");
  const auto frame = read(offset + chunk_head_size, length);
  if (!frame) return fail(frame);
  if (frame->size() != length) return fail(Code::corrupt, at(offset) + "the file is truncated");
  if (checksum_of(BytesView(*head).substr(0, sizeof length), *frame) != checksum) {
    return fail(Code::corrupt, at(offset) + "wrong checksum of a chunk");
  }
  Bytes chunk(storage::chunk_length(file.size, number), '\0');
  const std::size_t size = ZSTD_decompress(chunk.data(), chunk.size(), frame->data(), frame->size());
  if (ZSTD_isError(size) != 0 || size != chunk.size() || crc32c(chunk) != file.chunks[number]) {
    return fail(Code::corrupt,
                at(offset) + "this is not chunk " + std::to_string(number) + " of the file " + file.name);
  }
  offset += chunk_head_size + length;
  return chunk;
}

// Sets `end` to the offset of the first chunk.
Result<BackupHeader> read_header(const BackupReader::Read& read, std::uint64_t& end) {
  const auto head = read(0, backup_head_size);
  if (!head) return fail(head);
  const auto length = backup_header_length(*head);
  if (!length) return fail(length);
  const auto bytes = read(0, *length);
  if (!bytes) return fail(bytes);
  end = *length;
  return decode_backup_header(*bytes);
}

}  // namespace

Bytes encode(const BackupHeader& header) {
  CHECK(!header.group.empty() && header.group.size() <= backup_name_max, "the name of a group has 1 to 256 bytes");
  const Bytes manifest = storage::encode(header.manifest);
  Bytes out;
  Encoder to(out);
  to.raw(magic);
  to.u32(header.is_unconfirmed ? unconfirmed_version : backup_version);
  to.u32(static_cast<std::uint32_t>(header.group.size()));
  to.u32(static_cast<std::uint32_t>(manifest.size()));
  to.u32(crc32c(out));
  to.raw(header.group);
  to.raw(manifest);
  to.u32(crc32c(out));
  return out;
}

Result<std::size_t> backup_header_length(BytesView head) {
  if (head.size() < backup_head_size) return fail(Code::corrupt, "the backup is truncated in its header");
  Decoder from(head);
  const bool is_backup = from.raw(magic.size()) == magic;
  const std::uint32_t found_version = from.u32();
  const std::size_t name = from.u32();
  const std::size_t manifest = from.u32();
  if (!is_backup) return fail(Code::corrupt, "not a backup: wrong magic number");
  if (from.u32() != crc32c(head.substr(0, backup_head_size - checksum_size))) {
    return fail(Code::corrupt, "the first 24 bytes of the backup have a wrong checksum");
  }
  if (found_version != backup_version && found_version != unconfirmed_version) {
    return fail(Code::unsupported, "the backup has format version " + std::to_string(found_version) +
                                       "; this build reads versions 1 and 2: run a newer build");
  }
  if (name == 0 || name > backup_name_max || manifest > storage::manifest_bytes_max) {
    return fail(Code::corrupt, "the backup has an invalid length in its header");
  }
  return backup_head_size + name + manifest + checksum_size;
}

Result<BackupHeader> decode_backup_header(BytesView bytes) {
  const auto length = backup_header_length(bytes);
  if (!length) return fail(length);
  if (bytes.size() != *length) return fail(Code::corrupt, "the header of the backup has a wrong length");
  const BytesView checked = bytes.substr(0, bytes.size() - checksum_size);
  if (Decoder(bytes.substr(checked.size())).u32() != crc32c(checked)) {
    return fail(Code::corrupt, "the header of the backup has a wrong checksum");
  }
  Decoder from(checked);
  from.raw(magic.size());
  const bool is_unconfirmed = from.u32() == unconfirmed_version;
  const std::size_t name = from.u32();
  const std::size_t manifest_size = from.u32();
  from.u32();
  BackupHeader header{.group = std::string(from.raw(name)), .manifest = {}, .is_unconfirmed = is_unconfirmed};
  auto manifest = storage::decode_manifest(from.raw(manifest_size));
  if (!manifest) return fail(manifest.error().code, "the backup has " + manifest.error().text);
  header.manifest = std::move(*manifest);
  return header;
}

Bytes encode_backup_chunk(BytesView chunk) {
  Bytes frame(ZSTD_compressBound(chunk.size()), '\0');
  const std::size_t size = ZSTD_compress(frame.data(), frame.size(), chunk.data(), chunk.size(), level);
  CHECK(ZSTD_isError(size) == 0 && size <= backup_frame_max, "zstd had enough space");
  frame.resize(size);
  Bytes out;
  Encoder to(out);
  to.u32(static_cast<std::uint32_t>(size));
  to.u32(checksum_of(out, frame));
  to.raw(frame);
  return out;
}

Result<BackupHeader> read_backup_header(const BackupReader::Read& read) {
  std::uint64_t end = 0;
  return read_header(read, end);
}

Result<Bytes> read_first_chunk(const BackupReader::Read& read, const std::string& file) {
  std::uint64_t offset = 0;
  const auto header = read_header(read, offset);
  if (!header) return fail(header);
  for (const storage::SnapshotFile& one : header->manifest.files) {
    for (std::uint64_t number = 0; number < one.chunks.size() && one.name <= file; ++number) {
      Result<Bytes> chunk = read_chunk(read, one, number, offset);
      if (!chunk || one.name == file) return chunk;
    }
  }
  return Bytes();
}

Result<BackupReader> BackupReader::open(Read read) {
  std::uint64_t length = 0;
  auto header = read_header(read, length);
  if (!header) return fail(header);
  BackupReader backup(std::move(read), std::move(*header), length);
  for (const storage::SnapshotFile& file : backup.header_.manifest.files) {
    auto& offsets = backup.offsets_.emplace_back();
    while (offsets.size() < file.chunks.size()) {
      offsets.push_back(backup.bytes_);
      const auto chunk = read_chunk(backup.read_, file, offsets.size() - 1, backup.bytes_);
      if (!chunk) return fail(chunk);
    }
  }
  const auto more = backup.read_(backup.bytes_, 1);
  if (!more) return fail(more);
  if (!more->empty()) return fail(Code::corrupt, at(backup.bytes_) + "additional bytes after the end");
  return backup;
}

Result<Bytes> BackupReader::chunk(std::size_t file, std::uint64_t number) const {
  std::uint64_t offset = offsets_[file][static_cast<std::size_t>(number)];
  return read_chunk(read_, header_.manifest.files[file], number, offset);
}

}  // namespace zraft::backup
