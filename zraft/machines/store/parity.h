// SPDX-License-Identifier: Apache-2.0
//
// A part ends with one block of parity. It makes the XOR of all blocks zero, where a block is 4 KiB of the file, as on
// the disk. (In format 2 of a part, it leaves out the keys.)
//
//   | k k k v | v v v v | v v v v | v v p p | p p |      k: keys, v: values, p: parity
//
// So if one block is wrong or unreadable, that XOR is the difference to the right bytes. It does not tell which block
// it is; the checksum of a value or of some keys does. A member thereby survives a bad sector without any other one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "zraft/base/bytes.h"
#include "zraft/node/state_machine.h"

namespace zraft::machines {

constexpr std::size_t parity_bytes = 4096;

// The bytes of a file that its parity covers, including the parity. Empty: it has none.
struct Covered {
  std::uint64_t begin = 0;
  std::uint64_t end = 0;
};

// An unreadable block appears as zeros. Gives up at the second one, because each may take the disk a long time.
[[nodiscard]] std::optional<Bytes> read_around_bad_block(const node::OpenPart& file, std::uint64_t offset,
                                                         std::size_t size);

class Parity {
 public:
  // Reads all covered bytes, and blocks. Empty: too much of the file is unreadable.
  [[nodiscard]] static std::optional<Parity> of(const node::OpenPart& file, Covered covered);

  void add(std::uint64_t offset, BytesView bytes);
  // The bytes to write at `offset`, after all others were added.
  [[nodiscard]] Bytes last_block(std::uint64_t offset) const;
  // Corrects what `bytes`, read at `offset`, have of the block with this number. Requires: of() made this.
  void correct(std::uint64_t block, std::uint64_t offset, Bytes& bytes) const;
  // Reads a value, and corrects one block of it. Empty: no correction gives this CRC32C. Requires: of() made this.
  [[nodiscard]] std::optional<Bytes> corrected(const node::OpenPart& file, std::uint64_t offset, std::size_t size,
                                               std::uint32_t checksum) const;

 private:
  Bytes sum_ = Bytes(parity_bytes, '\0');  // by the offset within a block
};

}  // namespace zraft::machines
