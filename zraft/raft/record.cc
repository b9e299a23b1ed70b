// SPDX-License-Identifier: Apache-2.0
//
// Encodes records, and verifies them when they are decoded. The layout is in record.h and in docs/log_format.md.
#include "zraft/raft/record.h"

#include <numeric>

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
  record.encode(record.allocate(record_header_size + size), payload, rest);
  return record;
}

void Record::make_all(GroupId group, Position first, EntryType type, ClusterTime time, BytesView payloads,
                      std::span<const std::uint32_t> sizes, std::vector<Record>& to) {
  const std::size_t size = std::accumulate(sizes.begin(), sizes.end(), std::size_t{0});
  CHECK(size <= payloads.size(), "the sizes exceed the payloads");
  Record next;
  next.group_ = group;
  next.position_ = first;
  next.type_ = type;
  next.time_ = time;
  char* memory = next.allocate(sizes.size() * record_header_size + size);
  next.is_alone_ = false;
  if (to.empty()) to.reserve(sizes.size());
  for (const std::uint32_t one : sizes) {
    CHECK(one <= record_payload_max, "the payload is too large for a record");
    next.encode(memory, payloads.substr(0, one), {});
    to.push_back(next);
    memory += next.size();
    payloads.remove_prefix(one);
    ++next.position_.index.value;
  }
}

void Record::encode(char* memory, BytesView payload, BytesView rest) {
  const std::size_t size = payload.size() + rest.size();
  bytes_ = {memory, record_header_size + size};
  ByteCursor after_header{memory + record_header_size};
  after_header.raw(payload);
  after_header.raw(rest);
  payload_checksum_ = crc32c(this->payload());
  ByteCursor cursor{memory};
  FieldWriter<OwnFields, ByteCursor> fields(cursor);
  fields(magic, encoding, static_cast<std::uint8_t>(type_), static_cast<std::uint32_t>(size), group_.value,
         position_.term.value, position_.index.value, static_cast<std::uint64_t>(time_.ns), payload_checksum_);
  fields(crc32c(bytes_.substr(0, checksummed_header)));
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
  Record record;
  if (const auto length = record.read_header(bytes); !length) return fail(length);
  return record;
}

// Returns the length of the payload.
Result<std::size_t> Record::read_header(BytesView bytes) {
  if (bytes.size() < record_header_size) return fail(Code::corrupt, "record: shorter than its header");
  const BytesView header(bytes.data(), record_header_size);
  Decoder field(header);
  const std::uint16_t found_magic = field.u16();
  const std::uint8_t found_version = field.u8();
  const std::uint8_t type = field.u8();
  const std::uint32_t length = field.u32();
  group_ = {field.u64()};
  position_.term = {field.u64()};
  position_.index = {field.u64()};
  time_ = {field.i64()};
  payload_checksum_ = field.u32();
  if (found_magic != magic) return fail(Code::corrupt, "record: the magic number is wrong");
  if (field.u32() != crc32c(header.substr(0, checksummed_header))) {
    return fail(Code::corrupt, "record: the checksum of the header is wrong");
  }
  if (found_version != encoding) {
    return fail(Code::unsupported, "record: format version " + std::to_string(found_version) +
                                       "; this build reads version 1: run a newer build");
  }
  if (type < static_cast<std::uint8_t>(EntryType::noop) || type > static_cast<std::uint8_t>(EntryType::version)) {
    return fail(Code::unsupported, at(position_) + ": unknown type " + std::to_string(type) + ": run a newer build");
  }
  if (length > record_payload_max) return fail(Code::corrupt, at(position_) + ": too long for this format");
  type_ = static_cast<EntryType>(type);
  return length;
}

Result<Record> Record::parse(std::shared_ptr<const void> owner, BytesView bytes) {
  Record record;
  if (const Result<> read = record.read(std::move(owner), bytes); !read) return fail(read);
  return record;
}

Result<> Record::read(std::shared_ptr<const void> owner, BytesView bytes) {
  const auto length = read_header(bytes);
  if (!length) return fail(length);
  if (bytes.size() - record_header_size < *length) {
    return fail(Code::corrupt, at(position_) + ": the payload is truncated");
  }
  bytes_ = {bytes.data(), record_header_size + *length};
  owner_.swap(owner);
  is_alone_ = false;
  if (!is_intact()) return fail(Code::corrupt, at(position_) + ": the checksum of the payload is wrong");
  return {};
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
