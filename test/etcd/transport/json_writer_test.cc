// SPDX-License-Identifier: Apache-2.0
//
// JSON that is written while the encoded message arrives.
#include "zraft/etcd/messages/json_writer.h"

#include <gtest/gtest.h>

#include "zraft/etcd/messages/json_format.h"
#include "zraft/etcd/messages/json_size.h"
#include "zraft/etcd/messages/rpc.pb.h"

namespace zraft::etcd {
namespace {

TEST(JsonWriterTest, WritesWhatProtobufWritesHoweverTheBytesAreSplit) {
  etcdserverpb::TxnResponse answer;
  answer.mutable_header()->set_revision(7);
  answer.set_succeeded(true);
  answer.add_responses()->mutable_response_put();
  auto& range = *answer.add_responses()->mutable_response_txn()->add_responses()->mutable_response_range();
  for (const std::size_t size : {0U, 1U, 100'000U, 2U, 40'000U, 40'000U, 3U}) {
    auto& item = *range.add_kvs();
    item.set_value(std::string(size, 'v'));
    item.set_lease(-1);
  }
  range.set_count(7);
  answer.add_responses();
  const Bytes encoded = answer.SerializeAsString();
  for (const std::size_t step : {std::size_t{1}, std::size_t{4'099}, encoded.size()}) {
    JsonWriter writer(answer, encoded.size());
    Bytes json;
    for (std::size_t at = 0; at < encoded.size(); at += step) {
      ASSERT_FALSE(writer.is_complete());
      ASSERT_TRUE(writer.take(BytesView(encoded).substr(at, step), json));
      ASSERT_GE(json.size() + 110'000, at) << "it keeps at most one value";
    }
    EXPECT_TRUE(writer.is_complete());
    EXPECT_TRUE(json == to_json(answer)) << step;
    Pieces pieces;
    for (std::size_t at = 0; at < encoded.size(); at += step) pieces.push_back(piece_of(encoded.substr(at, step)));
    EXPECT_EQ(json_size_of(answer, pieces), json.size());
  }
}

TEST(JsonWriterTest, WritesAnEmptyMessage) {
  Bytes json;
  EXPECT_TRUE(JsonWriter(etcdserverpb::PutResponse(), 0).take("", json));
  EXPECT_EQ(json, "{}");
}

TEST(JsonWriterTest, RefusesInvalidBytes) {
  for (const BytesView bytes : {"\x0a\x05x", "\x78\x01", "\x0b\x01", "\x0a\x01\x08", "\x80"}) {
    Bytes json;
    EXPECT_FALSE(JsonWriter(etcdserverpb::PutResponse(), bytes.size()).take(bytes, json));
    EXPECT_LT(json_size_of(etcdserverpb::PutResponse(), {piece_of(Bytes(bytes))}), 100U);
  }
}

}  // namespace
}  // namespace zraft::etcd
