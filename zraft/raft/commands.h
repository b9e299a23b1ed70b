// SPDX-License-Identifier: Apache-2.0
//
// Many commands in one buffer, each after its length as a u32. Requests, proposals and records all hold them in this
// form, so passing a batch on costs one copy or one reference, however many commands it has.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <initializer_list>
#include <iterator>
#include <memory>
#include <utility>

#include "zraft/base/codec.h"
#include "zraft/base/piece.h"

namespace zraft::raft {

class Commands {
 public:
  static constexpr std::size_t length_size = sizeof(std::uint32_t);

  class Iterator {
   public:
    using value_type = BytesView;            // NOLINT(readability-identifier-naming): std::ranges needs these names
    using difference_type = std::ptrdiff_t;  // NOLINT(readability-identifier-naming)

    explicit Iterator(const char* at = nullptr) : at_(at) {}
    BytesView operator*() const { return {at_ + length_size, length()}; }
    Iterator& operator++() {
      at_ += length_size + length();
      return *this;
    }
    Iterator operator++(int) { return Iterator(std::exchange(at_, at_ + length_size + length())); }
    bool operator==(const Iterator&) const = default;
    [[nodiscard]] const char* place() const { return at_; }

   private:
    [[nodiscard]] std::size_t length() const {
      std::uint32_t length = 0;
      std::memcpy(&length, at_, sizeof length);
      return little_endian(length);
    }

    const char* at_;
  };

  Commands() = default;
  // Requires: `packed` holds exactly `count` commands, each after its length. If `packed.owner` is null, the caller
  // keeps the bytes alive.
  Commands(Piece packed, std::size_t count) : packed_(std::move(packed)), count_(count) {}
  Commands(std::initializer_list<BytesView> commands) : count_(commands.size()) {
    Bytes packed;
    for (const BytesView command : commands) Encoder(packed).bytes(command);
    packed_ = piece_of(std::move(packed));
  }
  // Reads `count` commands from untrusted input. The result points into that input, and is empty if the decoder fails.
  [[nodiscard]] static Commands read(Decoder& from, std::size_t count) {
    const BytesView all = from.rest();
    for (std::size_t left = count; left > 0 && !from.failed(); --left) from.bytes();
    return from.failed() ? Commands() : Commands(Piece{nullptr, all.substr(0, all.size() - from.left())}, count);
  }
  // Writes the length and the bytes of `command` at `to`. Returns the address after them.
  static char* pack(BytesView command, char* to) {
    const std::uint32_t length = little_endian(static_cast<std::uint32_t>(command.size()));
    std::memcpy(to, &length, sizeof length);
    return to + length_size + command.copy(to + length_size, command.size());
  }

  [[nodiscard]] bool empty() const { return count_ == 0; }
  [[nodiscard]] std::size_t size() const { return count_; }
  // Returns the total size of the commands, without their length prefixes.
  [[nodiscard]] std::size_t bytes() const { return packed_.bytes.size() - (count_ * length_size); }
  [[nodiscard]] const Piece& packed() const { return packed_; }
  [[nodiscard]] Iterator begin() const { return Iterator(packed_.bytes.data()); }
  [[nodiscard]] Iterator end() const { return Iterator(packed_.bytes.data() + packed_.bytes.size()); }

  // Removes the first `count` commands, and returns them. Requires: count <= size().
  Commands take(std::size_t count) {
    if (count == count_) return std::exchange(*this, {});
    const char* const cut = std::ranges::next(begin(), static_cast<std::ptrdiff_t>(count)).place();
    Commands taken(Piece{packed_.owner, {packed_.bytes.data(), cut}}, count);
    packed_.bytes.remove_prefix(taken.packed_.bytes.size());
    count_ -= count;
    return taken;
  }

 private:
  Piece packed_;
  std::size_t count_ = 0;
};

// The payloads of consecutive entries. Each payload is `head`, followed by one command. The head may contain a counter:
// a u64 that rises by one from each entry to the next, such as the sequence number of a session.
struct Batch {
  static constexpr std::size_t head_bytes_max = 512;

  Bytes head = {};               // the head of the first entry
  std::uint16_t counter_at = 0;  // the offset of the counter in `head`; 0 if there is no counter
  Commands commands = {};
  // True if several entries may be encoded in one Record. If false, each entry gets its own, as before version 13.
  bool shares_records = true;

  [[nodiscard]] std::size_t size() const { return commands.size(); }
  // Returns the total size of the payloads of all entries.
  [[nodiscard]] std::size_t bytes() const { return (head.size() * size()) + commands.bytes(); }
  // Removes the first `count` entries, and returns them. Requires: count <= size().
  Batch take(std::size_t count) {
    Batch taken{.head = head, .counter_at = counter_at, .commands = commands.take(count)};
    taken.shares_records = shares_records;
    if (counter_at == 0) return taken;
    const std::uint64_t counter = little_endian(Decoder(BytesView(head).substr(counter_at)).u64() + count);
    std::memcpy(&head[counter_at], &counter, sizeof counter);
    return taken;
  }
};

}  // namespace zraft::raft
