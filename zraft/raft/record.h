// SPDX-License-Identifier: Apache-2.0
//
// One log entry, or a batch of them, as an immutable, shared buffer. The leader encodes it once. The same bytes are
// kept in memory, sent to the followers and written to every log, and the payload is never copied. Both checksums are
// computed when the leader creates the record, and are verified at every later step. The header has its own checksum,
// so term and index remain known if the payload is corrupt. Fields that differ between members are in the batches of
// the log (docs/log_format.md), not here.
//
//   offset  0  u16  magic 0x525a ("ZR")      offset 24  u64  index of the first entry
//           2  u8   version: 1, or 2 (batch)        32  i64  cluster time, ns
//           3  u8   type (EntryType)                40  u32  CRC32C of the payload
//           4  u32  payload length                  44  u32  CRC32C of bytes 0..43
//           8  u64  group                           48       payload
//          16  u64  term
//
// The payload of a batch (commands.h) is: u16 number of entries, u16 offset of the counter, u32 length and the head,
// then for each entry a u32 length and the command. The entries have consecutive indexes, and share the other fields.
//
// A batch is only a shorter way to write its entries. Nothing has to fall on its ends: whoever needs a part of it, for
// example after a snapshot, makes a new record with part().
#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

#include "zraft/raft/commands.h"
#include "zraft/raft/types.h"

namespace zraft::raft {

enum class EntryType : std::uint8_t {
  noop = 1,        // appended by a leader at the start of its term (thesis 6.4)
  command = 2,     // for the state machine
  membership = 3,  // the new members of the group
  session = 4,     // for the session layer around the state machine (session/entry.h)
  version = 5,     // u16: the later entries may have the formats of this version
};

// The log of a restored group begins at least so far after the index of its backup.
constexpr std::uint64_t indexes_skipped_min = std::uint64_t{1} << 32;

using Version = std::uint16_t;  // see base/versions.h
// Since version 11, the u16 of such an entry may be followed by a u32 other than 0: the version of the program that
// embeds zraft (host::Options::program_version).
[[nodiscard]] Bytes encode_version(Version version, std::uint32_t program_version = 0);
// Both return 0 if the bytes are invalid.
[[nodiscard]] Version decode_version(BytesView payload);
[[nodiscard]] std::uint32_t decode_program_version(BytesView payload);

constexpr std::size_t record_header_size = 48;
// Maximum size of a payload in this format. A header with a greater length is corrupt.
constexpr std::size_t record_payload_max = std::size_t{64} << 20;

// From this size on, a record is worth a buffer of its own, which a state machine can keep instead of a copy.
constexpr std::size_t record_large = std::size_t{2} << 10;
constexpr std::size_t record_entries_max = 1'024;

class Record {
 public:
  Record() = default;  // empty: it can only be assigned to

  // The payload of the record is `payload`, followed by `rest`.
  static Record make(GroupId group, Position position, EntryType type, ClusterTime time, BytesView payload,
                     BytesView rest = {});

  // Requires: the batch has 1 to record_entries_max entries, and the type is `command` or `session`.
  static Record make(GroupId group, Position first, EntryType type, ClusterTime time, const Batch& batch);

  // Parses the record at the start of `bytes`, which stay valid as long as `owner` exists. Ignores the bytes after it.
  // Errors: corrupt (the text names the failed check), unsupported (a newer version, or an unknown type).
  static Result<Record> parse(std::shared_ptr<const void> owner, BytesView bytes);

  // The same in place, which saves two moves.
  [[nodiscard]] Result<> read(std::shared_ptr<const void> owner, BytesView bytes);

  // Parses the header alone. It remains readable if the payload is corrupt.
  static Result<Record> parse_header(BytesView bytes);
  // Returns the size of the record whose header is at the start of `bytes`. Errors: those of parse().
  static Result<std::size_t> size_in(BytesView bytes);

  [[nodiscard]] GroupId group() const { return group_; }
  [[nodiscard]] Position position() const { return position_; }  // of the first entry, like index()
  [[nodiscard]] Term term() const { return position_.term; }
  [[nodiscard]] Index index() const { return position_.index; }
  [[nodiscard]] std::size_t count() const { return count_; }  // of its entries
  [[nodiscard]] Position last() const { return {term(), index() + (count() - 1)}; }
  [[nodiscard]] EntryType type() const { return type_; }
  [[nodiscard]] bool has_command() const { return type_ == EntryType::command || type_ == EntryType::session; }
  [[nodiscard]] ClusterTime time() const { return time_; }
  [[nodiscard]] std::uint32_t payload_checksum() const { return payload_checksum_; }
  [[nodiscard]] BytesView payload() const { return bytes_.substr(record_header_size); }
  [[nodiscard]] BytesView bytes() const { return bytes_; }  // header and payload
  [[nodiscard]] std::size_t size() const { return bytes_.size(); }
  [[nodiscard]] const std::shared_ptr<const void>& owner() const { return owner_; }

  // The payload, decoded. It is valid as long as this record. Requires: count() > 1, and is_intact().
  [[nodiscard]] Batch batch() const;
  // Returns a record with some of the entries. It is corrupt if this one is. Requires: index() <= from <= to <= last().
  [[nodiscard]] Record part(Index from, Index to) const;
  // Returns a record for each entry.
  [[nodiscard]] std::vector<Record> split() const;

  // Whether owner() holds nothing but this record. True after make(), false after parse().
  [[nodiscard]] bool is_alone() const { return is_alone_; }
  // Returns the same record in a buffer of its own.
  [[nodiscard]] Record alone() const;

  // Verifies the checksum of the payload.
  [[nodiscard]] bool is_intact() const;

 private:
  [[nodiscard]] char* allocate(std::size_t size);
  [[nodiscard]] Result<std::size_t> read_header(BytesView bytes);
  [[nodiscard]] Result<> read_count();
  void seal(char* memory, std::uint32_t payload_checksum);
  [[nodiscard]] Record corrupt_part(Index from, Index to) const;

  GroupId group_;
  Position position_;
  ClusterTime time_;
  std::uint32_t payload_checksum_ = 0;
  EntryType type_ = EntryType::noop;
  bool is_alone_ = false;
  std::uint16_t count_ = 1;
  std::shared_ptr<const void> owner_;
  BytesView bytes_;
};

// These functions are for a vector or deque of records without gaps.

[[nodiscard]] std::uint64_t count_entries(const auto& records) {
  return records.empty() ? 0 : records.back().last().index - records.front().index() + 1;
}

// Returns the record that has this entry, or else the first one after it.
[[nodiscard]] auto find_entry(auto& records, Index index) {
  return std::ranges::lower_bound(records, index, {}, [](const Record& record) { return record.last().index; });
}

void erase_entries_from(auto& records, Index index) {
  while (!records.empty() && index <= records.back().index()) records.pop_back();
  if (records.empty() || records.back().last().index < index) return;
  records.back() = records.back().part(records.back().index(), index - 1);
}

void erase_entries_up_to(auto& records, Index index) {
  records.erase(records.begin(), find_entry(records, next(index)));
  if (records.empty() || index < records.front().index()) return;
  records.front() = records.front().part(next(index), records.front().last().index);
}

}  // namespace zraft::raft
