// SPDX-License-Identifier: Apache-2.0
//
// Writes and reads a file of a snapshot in blocks. Each block is a u32 length and that many bytes, and a u32 CRC32C of
// every byte of the file before the CRC. The last block has length 0, and a u64 between its length and its CRC.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "zraft/base/checksum.h"
#include "zraft/base/codec.h"
#include "zraft/node/state_machine.h"

namespace zraft::machines {

class CheckedWriter {
 public:
  explicit CheckedWriter(node::SnapshotWriter& writer) : writer_(writer) {}

  Result<> append(BytesView bytes) {
    checksum_ = crc32c(bytes, checksum_);
    return writer_.append(bytes);
  }
  // Appends the bytes, followed by the checksum of the whole file so far.
  Result<> append_sealed(BytesView bytes) {
    if (auto ok = append(bytes); !ok) return ok;
    Bytes seal;
    Encoder(seal).u32(checksum_);
    return append(seal);
  }
  Result<> append_block(BytesView items) {
    Bytes length;
    Encoder(length).u32(static_cast<std::uint32_t>(items.size()));
    if (auto ok = append(length); !ok) return ok;
    return append_sealed(items);
  }

 private:
  node::SnapshotWriter& writer_;
  std::uint32_t checksum_ = 0;
};

class CheckedReader {
 public:
  CheckedReader(node::SnapshotReader& reader, std::string file, std::uint64_t size)
      : reader_(reader), file_(std::move(file)), size_(size) {}

  [[nodiscard]] std::uint64_t left() const { return size_ - offset_; }

  [[nodiscard]] std::unexpected<Error> corrupt(std::string_view what) const {
    return fail(Code::corrupt, "the file " + file_ + " of the snapshot: " + std::string(what) + ", before offset " +
                                   std::to_string(offset_) + ": fetch or take another snapshot");
  }

  Result<Bytes> take(std::size_t n) {
    if (n > left()) return corrupt("it ends too early");
    Result<Bytes> bytes = reader_.read(file_, offset_, n);
    if (!bytes) return bytes;
    offset_ += bytes->size();
    if (bytes->size() != n) return corrupt("it is shorter than expected");
    checksum_ = crc32c(*bytes, checksum_);
    return bytes;
  }

  // Reads n bytes and verifies the checksum that follows them.
  Result<Bytes> take_sealed(std::size_t n) {
    Result<Bytes> bytes = take(n);
    if (!bytes) return bytes;
    const std::uint32_t expected = checksum_;
    const Result<Bytes> seal = take(4);
    if (!seal) return fail(seal);
    if (Decoder(*seal).u32() != expected) return corrupt("invalid checksum");
    return bytes;
  }

 private:
  node::SnapshotReader& reader_;
  const std::string file_;
  std::uint64_t size_;
  std::uint64_t offset_ = 0;
  std::uint32_t checksum_ = 0;
};

}  // namespace zraft::machines
