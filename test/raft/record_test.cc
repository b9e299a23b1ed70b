// SPDX-License-Identifier: Apache-2.0
//
// Records: a decoded record equals the encoded one, the layout is that of record.h, and every flipped bit and every
// truncation is detected.
#include "zraft/raft/record.h"

#include <gtest/gtest.h>

#include "test/raft/one_core.h"
#include "zraft/base/checksum.h"
#include "zraft/base/codec.h"

namespace zraft::raft {
namespace {

const Bytes payload = "put colour blue";

Record sample() { return Record::make({9}, at(3, 7), EntryType::command, {-5}, payload); }

Result<Record> parse(BytesView bytes) {
  auto owner = std::make_shared<const Bytes>(bytes);
  return Record::parse(owner, *owner);
}

// A sample with one field replaced and a correct header checksum.
Bytes with(std::size_t offset, BytesView field) {
  Bytes bytes(sample().bytes());
  bytes.replace(offset, field.size(), field);
  Bytes checksum;
  Encoder(checksum).u32(crc32c(BytesView(bytes).substr(0, 44)));
  return bytes.replace(44, 4, checksum);
}

// The head is "h" and a counter that begins at 255.
Record sample_batch() {
  Bytes head = "h";
  Encoder(head).u64(255);
  return Record::make({9}, at(3, 8), EntryType::session, {5}, Batch{head, 1, {"ab", "", "c", "d"}});
}

Record single(std::uint64_t index, BytesView command) {
  Bytes head = "h";
  Encoder(head).u64(255 + index - 8);
  return Record::make({9}, at(3, index), EntryType::session, {5}, head, command);
}

TEST(ABatchRecord, StandsForTheRecordsOfItsEntries) {
  const auto batch = parse(sample_batch().bytes());
  ASSERT_TRUE(batch);
  EXPECT_EQ(batch->last(), at(3, 11));
  const std::vector<Record> each = batch->split();
  ASSERT_EQ(each.size(), 4U);
  for (const auto& [index, text] : {std::pair(8U, "ab"), {9U, ""}, {10U, "c"}, {11U, "d"}}) {
    EXPECT_EQ(each[index - 8].bytes(), single(index, text).bytes());
  }
}

TEST(ABatchRecord, HasTheSameEntriesInEachPart) {
  const Record whole = sample_batch();
  const std::vector<Record> each = whole.split();
  for (std::uint64_t from = 8; from <= 11; ++from) {
    for (std::uint64_t to = from; to <= 11; ++to) {
      const auto part = parse(whole.part({from}, {to}).bytes());
      ASSERT_TRUE(part && part->index() == Index{from} && part->last() == at(3, to));
      for (const Record& one : part->split()) EXPECT_EQ(one.bytes(), each[one.index().value - 8].bytes());
    }
  }
}

TEST(ABatchRecord, IsNotAcceptedWithAFlippedBitOrAnyEndCutOff) {
  const Bytes bytes(sample_batch().bytes());
  for (std::size_t bit = 0; bit < bytes.size() * 8; ++bit) {
    Bytes flipped = bytes;
    flipped[bit / 8] = static_cast<char>(flipped[bit / 8] ^ (1 << (bit % 8)));
    EXPECT_FALSE(parse(flipped)) << bit;
    EXPECT_FALSE(parse(bytes.substr(0, bit / 8))) << bit;
  }
}

// A new checksum must not cover up damage in the memory.
TEST(ABatchRecord, GivesCorruptPartsIfItIsCorrupt) {
  auto bytes = std::make_shared<Bytes>(sample_batch().bytes());
  const auto batch = Record::parse(bytes, *bytes);
  ASSERT_TRUE(batch);
  bytes->back() = 'x';
  EXPECT_FALSE(batch->part({8}, {9}).is_intact());
  EXPECT_FALSE(batch->part({11}, {11}).is_intact());
}

TEST(Record, IsDecodedAsItWasEncoded) {
  const auto record = parse(sample().bytes());
  ASSERT_TRUE(record);
  EXPECT_EQ(record->group(), GroupId{9});
  EXPECT_EQ(record->position(), at(3, 7));
  EXPECT_EQ(record->type(), EntryType::command);
  EXPECT_EQ(record->time(), ClusterTime{-5});
  EXPECT_EQ(record->payload(), payload);
  EXPECT_EQ(record->payload_checksum(), crc32c(payload));
  EXPECT_EQ(record->size(), record_header_size + payload.size());
  EXPECT_TRUE(record->is_intact());
}

TEST(Record, HasTheDocumentedLayout) {
  Bytes expected;
  Encoder to(expected);
  to.raw("ZR");
  to.u8(1);
  to.u8(2);
  to.u32(static_cast<std::uint32_t>(payload.size()));
  to.u64(9);
  to.u64(3);
  to.u64(7);
  to.i64(-5);
  to.u32(crc32c(payload));
  to.u32(crc32c(expected));
  to.raw(payload);
  EXPECT_EQ(sample().bytes(), expected);
}

TEST(Record, APayloadInTwoPartsGivesTheSameBytes) {
  EXPECT_EQ(Record::make({9}, at(3, 7), EntryType::command, {-5}, "put col", "our blue").bytes(), sample().bytes());
  EXPECT_EQ(Record::make({9}, at(3, 7), EntryType::command, {-5}, "put col", "our grey").payload(), "put colour grey");
}

TEST(Record, AnEmptyPayloadIsARecord) {
  const auto record = parse(Record::make({9}, at(1, 1), EntryType::noop, {}, "").bytes());
  ASSERT_TRUE(record);
  EXPECT_EQ(record->payload(), "");
}

TEST(Record, EveryFlippedBitIsDetected) {
  const Bytes good(sample().bytes());
  for (std::size_t at_byte = 0; at_byte < good.size(); ++at_byte) {
    for (int bit = 0; bit < 8; ++bit) {
      Bytes bad = good;
      bad[at_byte] = static_cast<char>(bad[at_byte] ^ (1 << bit));
      const auto record = parse(bad);
      ASSERT_FALSE(record) << "byte " << at_byte << " bit " << bit;
      EXPECT_EQ(record.error().code, Code::corrupt);
      EXPECT_FALSE(record.error().text.empty());
    }
  }
}

TEST(Record, EveryTruncationIsDetected) {
  const Bytes good(sample().bytes());
  for (std::size_t size = 0; size < good.size(); ++size) {
    EXPECT_FALSE(parse(BytesView(good).substr(0, size))) << "cut to " << size << " bytes";
  }
}

TEST(Record, AShortHeaderIsNotCompletedByTheMemoryAfterIt) {
  const Record whole = sample();
  EXPECT_TRUE(Record::parse_header(whole.bytes().substr(0, record_header_size)));
  EXPECT_FALSE(Record::parse_header(whole.bytes().substr(0, record_header_size - 1)));
}

TEST(Record, LaterBytesAreIgnored) {
  const auto record = parse(Bytes(sample().bytes()) + "garbage");
  ASSERT_TRUE(record);
  EXPECT_EQ(record->bytes(), sample().bytes());
}

TEST(Record, TheHeaderIsReadableIfThePayloadIsLost) {
  Bytes bytes(sample().bytes());
  bytes.back() = '!';
  EXPECT_FALSE(parse(bytes));
  const auto header = Record::parse_header(bytes);
  ASSERT_TRUE(header);
  EXPECT_EQ(header->position(), at(3, 7));
  EXPECT_EQ(header->group(), GroupId{9});
}

TEST(Record, AnUnknownVersionOrTypeIsUnsupportedNotCorrupt) {
  EXPECT_EQ(parse(with(2, "\x03")).error().code, Code::unsupported);
  EXPECT_EQ(parse(with(3, "\x09")).error().code, Code::unsupported);
  EXPECT_EQ(parse(with(3, BytesView("\0", 1))).error().code, Code::unsupported);
}

TEST(Record, AnOversizedLengthIsRejectedBeforeItIsUsed) {
  EXPECT_EQ(parse(with(4, "\xff\xff\xff\xff")).error().code, Code::corrupt);
}

TEST(Record, DamageInMemoryIsDetected) {
  auto owner = std::make_shared<Bytes>(sample().bytes());
  const auto record = Record::parse(owner, *owner);
  ASSERT_TRUE(record && record->is_intact());
  (*owner)[record_header_size] = '!';
  EXPECT_FALSE(record->is_intact());
}

TEST(Record, KnowsWhetherItHasABufferOfItsOwn) {
  const auto buffer = std::make_shared<const Bytes>(Record::make({9}, at(1, 1), EntryType::noop, {}, "odd").bytes());
  Record record = sample();
  EXPECT_TRUE(record.is_alone());
  ASSERT_TRUE(record.read(buffer, *buffer));
  EXPECT_FALSE(record.is_alone());
  const Record copy = record.alone();
  EXPECT_TRUE(copy.is_alone());
  EXPECT_EQ(copy.bytes(), *buffer);
  EXPECT_EQ(copy.bytes().data(), copy.owner().get());
}

TEST(Record, AHeaderWithARightChecksumStillNeedsValidFields) {
  const auto with_length = [](std::size_t length) {
    Bytes field;
    Encoder(field).u32(static_cast<std::uint32_t>(length));
    return Record::parse_header(with(4, field));
  };
  EXPECT_TRUE(with_length(record_payload_max));
  EXPECT_FALSE(with_length(record_payload_max + 1));
  EXPECT_FALSE(parse(with(0, "RZ")));
  EXPECT_EQ(parse(with(3, "\5")).value().type(), EntryType::version);
}

TEST(Record, OfAVersionHasThatOfTheProgramSinceVersion11) {
  EXPECT_EQ(encode_version(11), Bytes("\x0b\0", 2));
  EXPECT_EQ(decode_version(encode_version(11, 7)), 11);
  EXPECT_EQ(decode_program_version(encode_version(11, 7)), 7U);
  EXPECT_EQ(decode_version(encode_version(10, 7)), 0);
  EXPECT_EQ(decode_program_version(encode_version(10, 7)), 0U);
}

}  // namespace
}  // namespace zraft::raft
