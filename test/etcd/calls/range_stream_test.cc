// SPDX-License-Identifier: Apache-2.0
//
// The method RangeStream. test/suites/comparisons/compare compares its answers with etcd's.
#include "zraft/etcd/calls/range_stream.h"

#include "test/etcd/calls/one_node.h"
#include "zraft/etcd/messages/rpc.pb.h"

namespace zraft::etcd {
namespace {

namespace pb = ::etcdserverpb;

class RangeStream : public test::OneNode {
 protected:
  void SetUp() override {
    serve_group();
    add_range_stream(methods_, *group_);
    apply(kv::KeepHistory{});
    for (int number = 0; number < 100; ++number) put("key" + std::to_string(100 + number), Bytes(100'000, 'x'));
    request_.set_key("key");
    request_.set_range_end("kez");
  }
  void put(const Bytes& key, const Bytes& value) {
    kv::Txn one;
    one.then.emplace_back().what.emplace<kv::PutOperation>(kv::PutOperation{.key = key, .value = value});
    apply(one);
  }
  void settle() {
    for (int steps = 0; steps < 100; ++steps) {
      serve();
      wait_ms(1);
    }
  }
  void begin() {
    call_ = methods_.at("/etcdserverpb.KV/RangeStream").begin(heard_);
    call_->on_message(request_);
  }
  // Returns the parts of the stream, merged into one response.
  pb::RangeResponse answer() {
    EXPECT_TRUE(heard_->end && heard_->end->code == Status::Code::ok);
    pb::RangeResponse all;
    for (const std::string& each : heard_->answers) {
      pb::RangeStreamResponse part;
      EXPECT_TRUE(part.ParseFromString(each));
      EXPECT_EQ(part.range_response().has_header(), &each == &heard_->answers.back());
      all.MergeFrom(part.range_response());
    }
    return all;
  }

  pb::RangeRequest request_;
  std::shared_ptr<test::Told> heard_ = std::make_shared<test::Told>(nullptr);
  std::unique_ptr<Call> call_;
};

TEST_F(RangeStream, PartsAreOfOneRevisionAndWaitForTheClient) {
  heard_->unread = std::size_t{100} << 20;
  begin();
  settle();
  EXPECT_EQ(heard_->answers.size(), 1U);
  put("key150", "new");
  put("key1500", "new");
  apply(kv::Compact{kv::revision_of_number(index_)});
  heard_->unread = 0;
  call_->on_drained();
  settle();
  const pb::RangeResponse all = answer();
  EXPECT_GT(heard_->answers.size(), 5U);
  EXPECT_EQ(all.kvs_size(), 100);
  EXPECT_EQ(all.kvs(50).value().size(), 100'000U);
  EXPECT_EQ(all.count(), 100);
  EXPECT_FALSE(all.more());
}

TEST_F(RangeStream, ALimitCountsForAllParts) {
  request_.set_limit(42);
  begin();
  settle();
  const pb::RangeResponse all = answer();
  EXPECT_GT(heard_->answers.size(), 1U);
  EXPECT_EQ(all.kvs_size(), 42);
  EXPECT_EQ(all.count(), 100);
  EXPECT_TRUE(all.more());
}

TEST_F(RangeStream, ATargetWithoutAnOrderSortsAsInRange) {
  put("key100", "new");
  request_.set_sort_target(pb::RangeRequest::MOD);
  begin();
  settle();
  EXPECT_EQ(answer().kvs(99).key(), "key100");
}

}  // namespace
}  // namespace zraft::etcd
