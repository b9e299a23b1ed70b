// SPDX-License-Identifier: Apache-2.0
//
// The parity corrects any one block of a file, and never returns other bytes than were written.
#include "zraft/machines/store/parity.h"

#include <gtest/gtest.h>

#include <set>

#include "zraft/base/checksum.h"
#include "zraft/base/random.h"

namespace zraft::machines {
namespace {

// A file that consists of some keys, one value, and their parity.
class FileWithParity final : public node::OpenPart {
 public:
  explicit FileWithParity(Random& random) : content_(random.below(9'000), 'k'), value_(1 + random.below(30'000), ' ') {
    for (char& each : value_) each = static_cast<char>(random.below(256));
    covered_.begin = content_.size();
    Parity parity;
    parity.add(covered_.begin, value_);
    content_ += value_;
    content_ += parity.last_block(content_.size());
    covered_.end = content_.size();
  }

  [[nodiscard]] Result<Bytes> read(std::uint64_t offset, std::size_t length) const override {
    const auto bad = unreadable_.lower_bound(offset / parity_bytes);
    if (bad != unreadable_.end() && *bad * parity_bytes < offset + length) return fail(Code::io, "input/output error");
    return content_.substr(offset, length);
  }

  // Damages the block that has this byte of the value.
  void damage(std::size_t at, Random& random) {
    const std::uint64_t block = (covered_.begin + at) / parity_bytes;
    if (random.below(3) == 0) unreadable_.insert(block);
    const std::size_t end = std::min(content_.size(), (block + 1) * parity_bytes);
    for (std::size_t byte = block * parity_bytes; byte < end; ++byte) {
      content_[byte] = static_cast<char>(random.below(256));
    }
  }
  [[nodiscard]] std::optional<Bytes> corrected() const {
    const std::optional<Parity> parity = Parity::of(*this, covered_);
    return parity ? parity->corrected(*this, covered_.begin, value_.size(), crc32c(value_)) : std::nullopt;
  }
  [[nodiscard]] const Bytes& value() const { return value_; }

 private:
  Bytes content_;
  Bytes value_;
  Covered covered_;
  std::set<std::uint64_t> unreadable_;
};

TEST(Parity, CorrectsAnyWrongOrUnreadableBlock) {
  Random random(1);
  for (int round = 0; round < 500; ++round) {
    FileWithParity file(random);
    file.damage(random.below(file.value().size()), random);
    EXPECT_TRUE(file.corrected() == file.value()) << round;
  }
}

TEST(Parity, GivesNoValueForTwoBlocks) {
  Random random(2);
  for (int round = 0; round < 500; ++round) {
    FileWithParity file(random);
    if (file.value().size() < 4 * parity_bytes) continue;
    file.damage(parity_bytes, random);
    file.damage(2 * parity_bytes, random);
    EXPECT_FALSE(file.corrected().has_value()) << round;
  }
}

}  // namespace
}  // namespace zraft::machines
