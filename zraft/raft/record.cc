// SPDX-License-Identifier: Apache-2.0
//
// Encodes records, and verifies them when they are decoded. The layout is in record.h and in docs/log_format.md.
#include "zraft/raft/record.h"

#include "zraft/base/check.h"
#include "zraft/base/checksum.h"
#include "zraft/base/codec.h"
#include "zraft/base/fields.h"
#include "zraft/base/versions.h"

namespace zraft::raft {
namespace {

constexpr std::uint16_t magic = 0x525a;
constexpr std::uint8_t encoding = 1;
constexpr std::size_t checksummed_header = 44;
static_assert(checksummed_header + sizeof(std::uint32_t) == record_header_size);

std::string at(Position position) {
  return "record " + std::to_string(position.term.value) + "^" + std::to_string(position.index.value);
}

}  // namespace

Record Record::make(GroupId group, Position position, EntryType type, ClusterTime time, BytesView payload,
                    BytesView rest) {
  const std::size_t size = payload.size() + rest.size();
  CHECK(size <= record_payload_max, "the payload is too large for a record");
  Record record;
  record.group_ = group;
  record.position_ = position;
  record.type_ = type;
  record.time_ = time;
  ByteCursor cursor{record.allocate(record_header_size + size)};
  ByteCursor after_header{cursor.next + record_header_size};
  after_header.raw(payload);
  after_header.raw(rest);
  record.payload_checksum_ = crc32c(record.payload());
  FieldWriter<OwnFields, ByteCursor> fields(cursor);
  fields(magic, encoding, static_cast<std::uint8_t>(type), static_cast<std::uint32_t>(size), group.value,
         position.term.value, position.index.value, static_cast<std::uint64_t>(time.ns), record.payload_checksum_);
  fields(crc32c(record.bytes_.substr(0, checksummed_header)));
  return record;
}

// One allocation for the bytes and their count of references.
char* Record::allocate(std::size_t size) {
  auto buffer = std::make_shared_for_overwrite<char[]>(size);
  char* const bytes = buffer.get();
  bytes_ = {bytes, size};
  owner_ = std::move(buffer);
  is_alone_ = true;
  return bytes;
}

Record Record::alone() const {
  Record record = *this;
  bytes_.copy(record.allocate(size()), size());
  return record;
}

Result<Record> Record::parse_header(BytesView bytes) {
  Decoder from(bytes);
  const BytesView header = from.raw(record_header_size);
  if (from.failed()) return fail(Code::corrupt, "record: shorter than its header");
  Decoder field(header);
  const std::uint16_t found_magic = field.u16();
  const std::uint8_t found_version = field.u8();
  const std::uint8_t type = field.u8();
  const std::uint32_t length = field.u32();
  Record record;
  record.group_ = {field.u64()};
  record.position_.term = {field.u64()};
  record.position_.index = {field.u64()};
  record.time_ = {field.i64()};
  record.payload_checksum_ = field.u32();
  if (found_magic != magic) return fail(Code::corrupt, "record: the magic number is wrong");
  if (field.u32() != crc32c(header.substr(0, checksummed_header))) {
    return fail(Code::corrupt, "record: the checksum of the header is wrong");
  }
  if (found_version != encoding) {
    return fail(Code::unsupported, "record: format version " + std::to_string(found_version) +
                                       "; this build reads version 1: run a newer build");
  }
  if (type < static_cast<std::uint8_t>(EntryType::noop) || type > static_cast<std::uint8_t>(EntryType::version)) {
    return fail(Code::unsupported,
                at(record.position_) + ": unknown type " + std::to_string(type) + ": run a newer build");
  }
  if (length > record_payload_max) return fail(Code::corrupt, at(record.position_) + ": too long for this format");
  record.type_ = static_cast<EntryType>(type);
  return record;
}

Result<Record> Record::parse(std::shared_ptr<const void> owner, BytesView bytes) {
  auto record = parse_header(bytes);
  if (!record) return record;
  Decoder length_field(bytes.substr(4));
  const std::size_t length = length_field.u32();
  if (bytes.size() - record_header_size < length) {
    return fail(Code::corrupt, at(record->position_) + ": the payload is truncated");
  }
  record->bytes_ = bytes.substr(0, record_header_size + length);
  record->owner_ = std::move(owner);
  if (!record->is_intact())
    return fail(Code::corrupt, at(record->position_) + ": the checksum of the payload is wrong");
  return record;
}

Bytes encode_version(Version version, std::uint32_t program_version) {
  Bytes bytes;
  Encoder to(bytes);
  to.u16(version);
  if (program_version != 0) to.u32(program_version);
  return bytes;
}

Version decode_version(BytesView payload) {
  Decoder from(payload);
  const Version version = from.u16();
  return from.ok() || decode_program_version(payload) != 0 ? version : 0;
}

std::uint32_t decode_program_version(BytesView payload) {
  Decoder from(payload);
  const Version version = from.u16();
  const std::uint32_t program_version = from.u32();
  return from.ok() && version >= versions::v11 ? program_version : 0;
}

bool Record::is_intact() const { return crc32c(payload()) == payload_checksum_; }

}  // namespace zraft::raft
