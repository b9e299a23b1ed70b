// SPDX-License-Identifier: Apache-2.0
//
// A log entry as an immutable, shared buffer. The leader encodes it once. The same bytes are kept in memory, sent to
// the followers and written to every log, and the payload is never copied. Both checksums are computed when the leader
// creates the entry, and are verified at every later step. The header has its own checksum, so term and index remain
// known if the payload is corrupt. Fields that differ between members are in the batches of the log
// (docs/log_format.md), not here.
//
//   offset  0  u16  magic 0x525a ("ZR")      offset 24  u64  index
//           2  u8   version, 1                      32  i64  cluster time, ns
//           3  u8   type (EntryType)                40  u32  CRC32C of the payload
//           4  u32  payload length                  44  u32  CRC32C of bytes 0..43
//           8  u64  group                           48       payload
//          16  u64  term
#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <utility>
#include <vector>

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

class Record {
 public:
  Record() = default;  // empty: it can only be assigned to

  // The payload of the record is `payload`, followed by `rest`.
  static Record make(GroupId group, Position position, EntryType type, ClusterTime time, BytesView payload,
                     BytesView rest = {});

  // Adds records with consecutive indexes to `to`, all in one buffer. Their payloads follow each other in `payloads`.
  static void make_all(GroupId group, Position first, EntryType type, ClusterTime time, BytesView payloads,
                       std::span<const std::uint32_t> sizes, std::vector<Record>& to);

  // Parses the record at the start of `bytes`, which stay valid as long as `owner` exists. Ignores the bytes after it.
  // Errors: corrupt (the text names the failed check), unsupported (a newer version, or an unknown type).
  static Result<Record> parse(std::shared_ptr<const void> owner, BytesView bytes);

  // The same in place, which saves two moves.
  [[nodiscard]] Result<> read(std::shared_ptr<const void> owner, BytesView bytes);

  // Parses the header alone. It remains readable if the payload is corrupt.
  static Result<Record> parse_header(BytesView bytes);

  [[nodiscard]] GroupId group() const { return group_; }
  [[nodiscard]] Position position() const { return position_; }
  [[nodiscard]] Term term() const { return position_.term; }
  [[nodiscard]] Index index() const { return position_.index; }
  [[nodiscard]] EntryType type() const { return type_; }
  [[nodiscard]] ClusterTime time() const { return time_; }
  [[nodiscard]] std::uint32_t payload_checksum() const { return payload_checksum_; }
  [[nodiscard]] BytesView payload() const { return bytes_.substr(record_header_size); }
  [[nodiscard]] BytesView bytes() const { return bytes_; }  // header and payload
  [[nodiscard]] std::size_t size() const { return bytes_.size(); }
  [[nodiscard]] const std::shared_ptr<const void>& owner() const { return owner_; }

  // Whether owner() holds nothing but this record. True after make(), false after make_all() and parse().
  [[nodiscard]] bool is_alone() const { return is_alone_; }
  // Returns the same record in a buffer of its own.
  [[nodiscard]] Record alone() const;

  // Verifies the checksum of the payload.
  [[nodiscard]] bool is_intact() const;

 private:
  [[nodiscard]] char* allocate(std::size_t size);
  [[nodiscard]] Result<std::size_t> read_header(BytesView bytes);
  void encode(char* memory, BytesView payload, BytesView rest);

  GroupId group_;
  Position position_;
  ClusterTime time_;
  std::uint32_t payload_checksum_ = 0;
  EntryType type_ = EntryType::noop;
  bool is_alone_ = false;
  std::shared_ptr<const void> owner_;
  BytesView bytes_;
};

}  // namespace zraft::raft
