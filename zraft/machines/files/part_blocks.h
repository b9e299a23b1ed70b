// SPDX-License-Identifier: Apache-2.0
//
// Writes and reads the header, the blocks and the numbers of the files in part_files.h, one block at a time.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

#include "zraft/base/checksum.h"
#include "zraft/base/codec.h"
#include "zraft/machines/files/kv_file.h"
#include "zraft/machines/files/part_files.h"
#include "zraft/machines/files/part_plan.h"
#include "zraft/machines/store/parity.h"

namespace zraft::machines {

// Writes one file in the format of part_files.h. After an error of the SnapshotWriter, it writes nothing more, and
// end() returns the error.
class BlockWriter {
 public:
  BlockWriter(node::SnapshotWriter& writer, const std::string& file, std::uint16_t version)
      : writer_(writer), state_(writer.begin(file)) {
    if (version == part_file_version_with_parity && file != table_file_name) parity_.emplace();
    Bytes header(part_file_magic);
    Encoder(header).u16(version);
    append(header);
  }

  void number(std::uint64_t value) {
    for (; value > 0x7f; value >>= 7) block_ += static_cast<char>(value | 0x80);
    block_ += static_cast<char>(value);
  }
  void checksum(std::uint32_t value) { Encoder(block_).u32(value); }
  void raw(BytesView bytes) { block_ += bytes; }
  void text(BytesView bytes) {
    number(bytes.size());
    raw(bytes);
  }
  void end_record() {
    if (block_.size() >= kv_block_bytes) flush();
  }
  Result<> end() {
    if (!block_.empty()) flush();
    return state_;
  }

  // Writes bytes directly to the file, without adding them to the current block of records.
  void append(BytesView bytes) {
    if (state_) state_ = writer_.append(bytes);
    if (parity_) parity_->add(size_, bytes);
    size_ += bytes.size();
  }
  // Call before appending the large values, so that the file's parity (parity.h) covers them. Returns the file offset
  // from which the parity covers the file.
  std::uint64_t begin_values() {
    if (parity_) return 0;
    parity_.emplace();
    return size_;
  }
  void append_parity() {
    if (parity_) append(parity_->last_block(size_));
  }
  [[nodiscard]] std::uint64_t size() const { return size_; }

 private:
  void flush() {
    checksum_ = crc32c(block_, checksum_);
    Bytes head;
    Encoder(head).u32(static_cast<std::uint32_t>(block_.size()));
    Encoder(head).u32(checksum_);
    append(head);
    append(block_);
    block_.clear();
  }

  node::SnapshotWriter& writer_;
  Result<> state_;
  Bytes block_;
  std::uint32_t checksum_ = 0;
  std::uint64_t size_ = 0;
  std::optional<Parity> parity_;
};

// Reads one file in the format of part_files.h, and repairs damage if it can. If the SnapshotReader reports damage,
// this class reads the file directly and verifies the checksum of each block itself. If a checksum is wrong, the class
// finds the damaged 4 KiB range and corrects it with the parity (parity.h).
class BlockReader {
 public:
  BlockReader(node::SnapshotReader& reader, std::string file) : reader_(reader), file_(std::move(file)) {}

  Result<> open() {
    const Result<std::uint64_t> size = reader_.size(file_);
    if (!size) return size.error().code == Code::not_found ? corrupt("it is missing") : fail(size);
    size_ = file_size_ = *size;
    const Result<> read = read_header();
    if (has_damage() && (!read || !has_full_parity()) && correct_header()) return {};
    if (!read) return read;
    if (version_ >= part_file_version && version_ <= part_file_version_with_parity) return {};
    if (has_damage()) return corrupt("its version is wrong");
    return fail(Code::unsupported, "the file " + file_ + " of the snapshot has version " + std::to_string(version_) +
                                       ": run a newer build");
  }

  [[nodiscard]] std::uint16_t version() const { return version_; }
  [[nodiscard]] bool has_full_parity() const { return version_ == part_file_version_with_parity; }
  [[nodiscard]] bool has_damage() const { return unverified_ != nullptr; }

  // Moves the end of the record blocks back by `bytes`, because those last bytes hold values or parity. Returns the new
  // end offset.
  std::uint64_t end_before(std::uint64_t bytes) {
    if (bytes > size_ - offset_) in_.fail();
    return size_ -= failed() ? 0 : bytes;
  }

  // Begins a record, and reads the next block if the current one is used up. The views of earlier records become
  // invalid.
  Result<> begin_record() {
    if (failed()) return invalid_record();
    if (in_.left() != 0) return {};
    const std::uint64_t begin = offset_;
    Result<> read = read_block();
    if (read || !has_damage() || !has_full_parity() || corrected_block_) return read;
    return correct_block(begin) ? Result<>() : read;
  }
  std::uint64_t number() {
    std::uint64_t value = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
      const std::uint8_t byte = in_.u8();
      value |= std::uint64_t{byte & 0x7fU} << shift;
      if (byte <= 0x7f) return value;
    }
    in_.fail();
    return 0;
  }
  std::uint32_t checksum() { return in_.u32(); }
  BytesView raw(std::uint64_t size) { return in_.raw(size); }
  BytesView text() { return raw(number()); }
  // Reads the revision of a record, which is encoded as its difference from the previous revision `before`.
  std::uint64_t revision_after(std::uint64_t before, const PartName& name) {
    const std::uint64_t step = number();
    if (step > name.last - before) in_.fail();
    return failed() ? before : before + step;
  }
  [[nodiscard]] bool failed() const { return in_.failed(); }
  [[nodiscard]] Result<> end() const {
    if (failed()) return invalid_record();
    if (in_.left() != 0 || offset_ != size_) return corrupt("there is data after its end");
    return {};
  }

  [[nodiscard]] std::unexpected<Error> invalid_record() const { return corrupt("a block contains an invalid record"); }
  [[nodiscard]] std::unexpected<Error> corrupt(std::string_view what) const {
    return fail(Code::corrupt, "the file " + file_ + " of the snapshot: " + std::string(what) + ", before offset " +
                                   std::to_string(offset_) + ": fetch or take another snapshot");
  }

 private:
  static constexpr std::size_t part_header_size = 8 + 2;
  static constexpr std::size_t block_head_size = 4 + 4;

  // An I/O error counts as damage too, because a bad sector cannot be read at all.
  static bool is_damage(Code code) { return code == Code::corrupt || code == Code::io; }

  Result<> read_header() {
    offset_ = 0;
    const Result<Bytes> header = take(part_header_size);
    if (!header) return fail(header);
    Decoder decoder(*header);
    if (decoder.raw(part_file_magic.size()) != part_file_magic) return corrupt("its magic number is wrong");
    version_ = decoder.u16();
    return {};
  }

  Result<> read_block() {
    const Result<Bytes> head = take(block_head_size);
    if (!head) return fail(head);
    Decoder decoder(*head);
    const std::size_t length = decoder.u32();
    if (length == 0 || length > kv_block_bytes_max) return corrupt("a block has an invalid length");
    Result<Bytes> block = take(length);
    if (!block) return fail(block);
    const std::uint32_t checksum = crc32c(*block, checksum_);
    if (decoder.u32() != checksum) return corrupt("invalid checksum");
    checksum_ = checksum;
    block_ = std::move(*block);
    in_ = Decoder(block_);
    return {};
  }

  // Tries to correct the header with the parity. This can succeed only in format 3, because the parity of older formats
  // does not cover the header.
  bool correct_header() {
    const auto as_read = std::pair(version_, offset_);
    parity_ = Parity::of(*unverified_, {0, file_size_});
    corrected_block_ = 0;
    if (parity_ && read_header() && has_full_parity()) return true;
    parity_.reset();
    corrected_block_.reset();
    std::tie(version_, offset_) = as_read;
    return false;
  }

  // Tries to correct the damaged block of records that starts at the offset `begin`. The parity can correct any one 4
  // KiB range of the file, but does not show which range is damaged. So this function tries each range that the failed
  // read of the block has touched.
  bool correct_block(std::uint64_t begin) {
    const std::uint64_t end = std::max(offset_, begin + block_head_size);
    parity_ = Parity::of(*unverified_, {0, file_size_});
    for (std::uint64_t block = begin / parity_bytes; parity_ && block * parity_bytes < end; ++block) {
      corrected_block_ = block;
      offset_ = begin;
      if (read_block()) return true;
    }
    return false;
  }

  Result<Bytes> read_unverified(std::size_t length) const {
    std::optional<Bytes> bytes = parity_ ? read_around_bad_block(*unverified_, offset_, length) : std::nullopt;
    if (!bytes || !parity_ || !corrected_block_) return unverified_->read(offset_, length);
    parity_->correct(*corrected_block_, offset_, *bytes);
    return std::move(*bytes);
  }

  Result<Bytes> take(std::size_t length) {
    if (length > size_ - offset_) return corrupt("it ends too early");
    Result<Bytes> bytes = has_damage() ? read_unverified(length) : reader_.read(file_, offset_, length);
    if (!bytes && !has_damage() && is_damage(bytes.error().code) && file_.starts_with(node::snapshot_part_prefix)) {
      unverified_ = reader_.open_part(file_).value_or(nullptr);
      if (has_damage()) bytes = read_unverified(length);
    }
    if (bytes && bytes->size() != length) return corrupt("it is shorter than expected");
    offset_ += length;
    return bytes;
  }

  node::SnapshotReader& reader_;
  const std::string file_;
  std::shared_ptr<const node::OpenPart> unverified_;
  std::optional<Parity> parity_;
  std::optional<std::uint64_t> corrected_block_;  // number of the 4 KiB block that is corrected with the parity
  std::uint64_t file_size_ = 0;
  std::uint16_t version_ = 0;
  std::uint64_t size_ = 0;
  std::uint64_t offset_ = 0;
  Bytes block_;
  Decoder in_{{}};  // decodes the unread rest of `block_`
  std::uint32_t checksum_ = 0;
};

}  // namespace zraft::machines
