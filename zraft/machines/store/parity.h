// SPDX-License-Identifier: Apache-2.0
//
// Error correction for the parts of a snapshot. A part ends with one block of parity, which makes the XOR of all blocks
// zero. A block is 4 KiB of the file, as on the disk. (In format 2 of a part, the parity does not cover the keys.)
//
//   | k k k v | v v v v | v v v v | v v p p | p p |      k: keys, v: values, p: parity
//
// If one block is wrong or unreadable, the XOR of all blocks is its difference from the correct bytes. The parity does
// not show which block is bad; the checksum of a value or of a block of keys does. A member can thus repair a bad
// sector without help from other members.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "zraft/base/bytes.h"
#include "zraft/node/state_machine.h"

namespace zraft::machines {

constexpr std::size_t parity_bytes = 4096;

// The byte range of a file that its parity covers, including the parity itself. The range is empty if the file has no
// parity.
struct Covered {
  std::uint64_t begin = 0;
  std::uint64_t end = 0;
};

// Reads a range of the file. If one 4 KiB block is unreadable, returns zeros in its place. Gives up and returns nullopt
// at a second unreadable block, because each failed read may take the disk a long time.
[[nodiscard]] std::optional<Bytes> read_around_bad_block(const node::OpenPart& file, std::uint64_t offset,
                                                         std::size_t size);

class Parity {
 public:
  // Computes the XOR of all covered blocks, with blocking reads. Returns nullopt if too much of the file is unreadable.
  [[nodiscard]] static std::optional<Parity> of(const node::OpenPart& file, Covered covered);

  void add(std::uint64_t offset, BytesView bytes);
  // Returns the parity block to write at `offset`. Requires: add() was called for all other covered bytes.
  [[nodiscard]] Bytes last_block(std::uint64_t offset) const;
  // Corrects `bytes`, assuming that the file's 4 KiB block number `block` is the damaged one. `offset` is the position
  // of `bytes` in the file. Requires: this object comes from of().
  void correct(std::uint64_t block, std::uint64_t offset, Bytes& bytes) const;
  // Reads a damaged value and returns it corrected, or nullopt if that fails. Tries to correct each of the value's 4
  // KiB blocks in turn, until the result has the CRC32C `checksum`. Requires: this object comes from of().
  [[nodiscard]] std::optional<Bytes> corrected(const node::OpenPart& file, std::uint64_t offset, std::size_t size,
                                               std::uint32_t checksum) const;

 private:
  Bytes sum_ = Bytes(parity_bytes, '\0');  // the XOR of all added blocks
};

}  // namespace zraft::machines
