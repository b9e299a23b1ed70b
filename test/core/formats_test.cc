// SPDX-License-Identifier: Apache-2.0
//
// The bytes of format 1 are read by every later release. The files in test/core/format_1 were written by this format's
// first release, and are never written again.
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
  std::string message = "ZM\2";
  Encoder(message).bytes("any head");
  Encoder(message).u32(crc32c(message));
  EXPECT_TRUE(says(raft(sent_.back().to).receive(message, now_), Code::unsupported, "later release"));
  std::string header = at(1).disk[0].substr(0, 40);
  header[2] = 2;
  Encoder(header).u32(crc32c(header));
  at(1).disk.push_back(header);
  EXPECT_TRUE(says(restart(1), Code::unsupported, "later release"));
}

}  // namespace
}  // namespace zraft::core::test
