// SPDX-License-Identifier: Apache-2.0
//
// Every later release must read format 1. The files in test/core/format_1 were written by the first release with this
// format, and must never be regenerated.
#include <fstream>
#include <sstream>

#include "test/core/bench.h"
#include "zraft/base/checksum.h"
#include "zraft/base/codec.h"
#include "zraft/core/formats.h"

namespace zraft::core::test {
namespace {

std::string kept(const std::string& name) {
  const std::ifstream file(ZRAFT_SOURCE_DIR "/test/core/format_1/" + name, std::ios::binary);
  return (std::ostringstream() << file.rdbuf()).str();
}

using Formats = Group;

TEST_F(Formats, WritesOfFormatOneOpen) {
  for (const MemberId id : {1, 2}) {
    at(id).disk = {kept("writes_" + std::to_string(id))};
    ASSERT_FALSE(restart(id));
  }
  lead(2);
  EXPECT_EQ(at(1).state, "abc");
  EXPECT_EQ(at(2).state, "abc");
}

TEST_F(Formats, MessagesOfFormatOneAreEncodedAsBefore) {
  const std::string all = kept("messages");
  std::vector<bool> has_type(std::variant_size_v<raft::Body>);
  for (Decoder from(all); from.left() > 0;) {
    const BytesView bytes = from.bytes();
    const Result<Envelope> envelope = decode_envelope(bytes);
    ASSERT_TRUE(envelope);
    EXPECT_EQ(encode(*envelope), bytes);
    has_type[envelope->message.body.index()] = true;
  }
  EXPECT_GE(std::ranges::count(has_type, true), 12);
}

TEST_F(Formats, CommandsShareARecordAndKeepTheirOwnRequests) {
  found(3);
  sent_.clear();
  std::vector<Request> requests;
  for (const char* command : {"a", "b", "c"}) requests.push_back(raft(1).propose(command));
  run(2);
  for (const Request request : requests) EXPECT_EQ(at(1).ends[request], "applied");
  std::vector<std::size_t> counts;
  for (const Message& message : sent_) {
    const Envelope envelope = decode_envelope(message.bytes).value();
    const auto* append = std::get_if<raft::Append>(&envelope.message.body);
    if (append != nullptr && !append->entries.empty()) counts.push_back(append->entries.front().count());
  }
  EXPECT_EQ(counts, (std::vector<std::size_t>{3, 3}));
  ASSERT_FALSE(restart(2));
  run(5);
  EXPECT_EQ(at(2).state, "abc");
}

TEST_F(Formats, AMemberThatReadsOnlyFormatOneGetsNoOtherAndNoLargerMessages) {
  at(1).options.message_bytes = 120;
  found(2);
  Envelope old = decode_envelope(sent_.back().bytes).value();
  ASSERT_EQ(old.message.from.value, 2U);
  old.newest_readable = first_format;
  ASSERT_FALSE(raft(1).receive(encode(old), now_));
  for (const char* command : {"a", "b", "c"}) raft(1).propose(command);
  const Output output = raft(1).take(now_);
  std::vector<std::size_t> counts;
  for (const Message& message : output.messages) {
    EXPECT_TRUE(message.bytes.starts_with("ZM\1"));
    counts.push_back(std::get<raft::Append>(decode_envelope(message.bytes).value().message.body).entries.size());
    EXPECT_FALSE(raft(2).receive(message.bytes, now_));
  }
  EXPECT_EQ(counts, (std::vector<std::size_t>{2, 1}));
  for (const Write& write : output.writes) store(at(1), write);
  run(2);
  EXPECT_EQ(at(2).state, "abc");
}

TEST_F(Formats, SharedRecordsStayWithinTheLimitOfTheLeaderThatSendsThem) {
  at(2).options.message_bytes = 100;
  found(3);
  at(3).is_cut_off = true;
  for (int count = 0; count < 50; ++count) raft(1).propose("x");
  run(2);
  lead(2);
  sent_.clear();
  at(3).is_cut_off = false;
  for (int count = 0; count < 50; ++count) raft(2).propose("y");
  run(30);
  EXPECT_EQ(at(3).state, std::string(50, 'x') + std::string(50, 'y'));
  for (const Message& message : sent_) {
    const Envelope envelope = decode_envelope(message.bytes).value();
    const auto* append = std::get_if<raft::Append>(&envelope.message.body);
    if (append == nullptr || envelope.message.from.value != 2) continue;
    for (const raft::Record& record : append->entries) EXPECT_TRUE(record.size() <= 100 || record.count() == 1);
  }
}

TEST_F(Formats, ARefusedVoteTellsOfLostEntries) {
  const auto again = [](raft::Body body) {
    Envelope envelope;
    envelope.message = {{1}, {2}, {3}, std::move(body)};
    return decode_envelope(encode(envelope)).value().message.body;
  };
  EXPECT_TRUE(std::get<raft::PreVote>(again(raft::PreVote{.is_incomplete = true})).is_incomplete);
  EXPECT_TRUE(std::get<raft::Vote>(again(raft::Vote{.is_incomplete = true})).is_incomplete);
}

TEST_F(Formats, ALaterFormatAsksForALaterRelease) {
  found(2);
  std::string message = "ZM\3";
  Encoder(message).bytes("any head");
  Encoder(message).u32(crc32c(message));
  EXPECT_TRUE(says(raft(sent_.back().to).receive(message, now_), Code::unsupported, "later release"));
  std::string header = at(1).disk[0].substr(0, 40);
  header[2] = 3;
  Encoder(header).u32(crc32c(header));
  at(1).disk.push_back(header);
  EXPECT_TRUE(says(restart(1), Code::unsupported, "later release"));
}

}  // namespace
}  // namespace zraft::core::test
