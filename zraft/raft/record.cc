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
constexpr std::uint8_t single_encoding = 1;
constexpr std::uint8_t batch_encoding = 2;
constexpr std::size_t encoding_offset = 2;
constexpr std::size_t batch_fields_size = 8;  // before its head
constexpr std::size_t checksummed_header = 44;
static_assert(checksummed_header + sizeof(std::uint32_t) == record_header_size);

std::string at(Position position) {
  return "record " + std::to_string(position.term.value) + "^" + std::to_string(position.index.value);
}

bool is_valid_batch(EntryType type, std::size_t count, std::size_t counter_at, BytesView head) {
  return (type == EntryType::command || type == EntryType::session) && count > 1 && count <= record_entries_max &&
         head.size() <= Batch::head_bytes_max && (counter_at == 0 || counter_at + sizeof(std::uint64_t) <= head.size());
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
  char* const memory = record.allocate(record_header_size + size);
  ByteCursor after_header{memory + record_header_size};
  after_header.raw(payload);
  after_header.raw(rest);
  record.seal(memory, crc32c(record.payload()));
  return record;
}

Record Record::make(GroupId group, Position first, EntryType type, ClusterTime time, const Batch& batch) {
  if (batch.size() == 1) return make(group, first, type, time, batch.head, *batch.commands.begin());
  const BytesView commands = batch.commands.packed().bytes;
  const std::size_t size = batch_fields_size + batch.head.size() + commands.size();
  CHECK(is_valid_batch(type, batch.size(), batch.counter_at, batch.head) && size <= record_payload_max,
        "the batch does not fit into a record");
  Record record;
  record.group_ = group;
  record.position_ = first;
  record.type_ = type;
  record.time_ = time;
  record.count_ = static_cast<std::uint16_t>(batch.size());
  char* const memory = record.allocate(record_header_size + size);
  ByteCursor after_header{memory + record_header_size};
  FieldWriter<OwnFields, ByteCursor>{after_header}(record.count_, batch.counter_at, batch.head);
  after_header.raw(commands);
  record.seal(memory, crc32c(record.payload()));
  return record;
}

// Writes the header into the memory of this record.
void Record::seal(char* memory, std::uint32_t payload_checksum) {
  payload_checksum_ = payload_checksum;
  ByteCursor cursor{memory};
  FieldWriter<OwnFields, ByteCursor> fields(cursor);
  fields(magic, count_ == 1 ? single_encoding : batch_encoding, static_cast<std::uint8_t>(type_),
         static_cast<std::uint32_t>(payload().size()), group_.value, position_.term.value, position_.index.value,
         static_cast<std::uint64_t>(time_.ns), payload_checksum_);
  fields(crc32c(bytes_.substr(0, checksummed_header)));
}

Batch Record::batch() const {
  Decoder from(payload());
  from.u16();
  const std::uint16_t counter_at = from.u16();
  const BytesView head = from.bytes();
  return {.head = Bytes(head), .counter_at = counter_at, .commands = Commands(Piece{nullptr, from.rest()}, count_)};
}

Record Record::part(Index from, Index to) const {
  CHECK(index() <= from && from <= to && to <= last().index, "the part is outside the record");
  if (to - from + 1 == count_) return *this;
  if (!is_intact()) return corrupt_part(from, to);
  Batch rest = batch();
  rest.take(from - index());
  return make(group_, {term(), from}, type_, time_, rest.take(to - from + 1));
}

// I41: new checksums must not hide that the memory has changed. The lengths of the commands cannot be trusted either.
Record Record::corrupt_part(Index from, Index to) const {
  Record record = *this;
  record.position_.index = from;
  record.count_ = static_cast<std::uint16_t>(to - from + 1);
  char* const memory = record.allocate(size());
  bytes_.copy(memory, size());
  record.seal(memory, payload_checksum_);
  return record;
}

std::vector<Record> Record::split() const {
  if (count_ == 1) return {*this};
  std::vector<Record> records;
  records.reserve(count_);
  Batch rest = is_intact() ? batch() : Batch();
  for (Index at = index(); at <= last().index; at = next(at)) {
    records.push_back(rest.size() == 0 ? corrupt_part(at, at) : make(group_, {term(), at}, type_, time_, rest.take(1)));
  }
  return records;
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

Result<std::size_t> Record::size_in(BytesView bytes) {
  const auto length = Record().read_header(bytes);
  return length ? record_header_size + *length : length;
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
  if (found_version != single_encoding && found_version != batch_encoding) {
    return fail(Code::unsupported, "record: format version " + std::to_string(found_version) +
                                       "; this build reads versions 1 and 2: run a newer build");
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
  count_ = 1;
  return bytes[encoding_offset] == batch_encoding ? read_count() : Result<>();
}

Result<> Record::read_count() {
  Decoder from(payload());
  const std::uint16_t count = from.u16();
  const std::uint16_t counter_at = from.u16();
  const BytesView head = from.bytes();
  static_cast<void>(Commands::read(from, count));
  if (!from.ok() || !is_valid_batch(type_, count, counter_at, head) || index().value > UINT64_MAX - count) {
    return fail(Code::corrupt, at(position_) + ": the batch is invalid");
  }
  count_ = count;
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
