// SPDX-License-Identifier: Apache-2.0
//
// See parity.h.
#include "zraft/machines/store/parity.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "zraft/base/checksum.h"

namespace zraft::machines {
namespace {

constexpr std::uint64_t summed_at_once = 256 << 10;

std::size_t bytes_in_block(std::uint64_t offset, std::size_t left) {
  return std::min<std::size_t>(left, parity_bytes - offset % parity_bytes);
}

void xor_into(char* to, BytesView bytes) {
  using Words = std::uint64_t __attribute__((vector_size(16)));
  std::size_t at = 0;
  for (; at + sizeof(Words) <= bytes.size(); at += sizeof(Words)) {
    Words sum;
    Words more;
    std::memcpy(&sum, to + at, sizeof sum);
    std::memcpy(&more, bytes.data() + at, sizeof more);
    sum ^= more;
    std::memcpy(to + at, &sum, sizeof sum);
  }
  for (; at < bytes.size(); ++at) to[at] = static_cast<char>(to[at] ^ bytes[at]);
}

}  // namespace

std::optional<Bytes> read_around_bad_block(const node::OpenPart& file, std::uint64_t offset, std::size_t size) {
  if (Result<Bytes> all = file.read(offset, size); all && all->size() == size) return std::move(*all);
  Bytes bytes;
  bool has_gap = false;
  while (bytes.size() < size) {
    const std::size_t length = bytes_in_block(offset + bytes.size(), size - bytes.size());
    const Result<Bytes> block = file.read(offset + bytes.size(), length);
    const bool is_bad = !block || block->size() != length;
    if (is_bad && std::exchange(has_gap, true)) return std::nullopt;
    bytes += is_bad ? Bytes(length, '\0') : *block;
  }
  return bytes;
}

std::optional<Parity> Parity::of(const node::OpenPart& file, Covered covered) {
  Parity parity;
  for (std::uint64_t offset = covered.begin; offset < covered.end; offset += summed_at_once) {
    const auto bytes = read_around_bad_block(file, offset, std::min(summed_at_once, covered.end - offset));
    if (!bytes) return std::nullopt;
    parity.add(offset, *bytes);
  }
  return parity;
}

void Parity::add(std::uint64_t offset, BytesView bytes) {
  while (!bytes.empty()) {
    const std::size_t length = bytes_in_block(offset, bytes.size());
    xor_into(&sum_[offset % parity_bytes], bytes.substr(0, length));
    bytes.remove_prefix(length);
    offset += length;
  }
}

Bytes Parity::last_block(std::uint64_t offset) const {
  return sum_.substr(offset % parity_bytes) + sum_.substr(0, offset % parity_bytes);
}

void Parity::correct(std::uint64_t block, std::uint64_t offset, Bytes& bytes) const {
  const std::uint64_t begin = std::max(offset, block * parity_bytes);
  const std::uint64_t end = std::min(offset + bytes.size(), (block + 1) * parity_bytes);
  if (begin < end) xor_into(&bytes[begin - offset], BytesView(sum_).substr(begin % parity_bytes, end - begin));
}

std::optional<Bytes> Parity::corrected(const node::OpenPart& file, std::uint64_t offset, std::size_t size,
                                       std::uint32_t checksum) const {
  std::optional<Bytes> value = read_around_bad_block(file, offset, size);
  if (!value) return std::nullopt;
  for (std::uint64_t block = offset / parity_bytes; block * parity_bytes < offset + size; ++block) {
    correct(block, offset, *value);
    if (crc32c(*value) == checksum) return value;
    correct(block, offset, *value);  // a second XOR undoes the correction
  }
  return std::nullopt;
}

}  // namespace zraft::machines
