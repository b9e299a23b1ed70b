// SPDX-License-Identifier: Apache-2.0
//
// The service Watch: who hears of a change, progress, and limits.
#include "zraft/etcd/calls/watch_calls.h"

#include "test/etcd/calls/one_node.h"
#include "zraft/etcd/group/operations.h"
#include "zraft/etcd/messages/rpc.pb.h"

namespace zraft::etcd {
namespace {

using etcdserverpb::WatchRequest;
using etcdserverpb::WatchResponse;

class WatchCalls : public test::OneNode {
 protected:
  void SetUp() override {
    group_.emplace(loop_, network_, Group::Options{.own_address = "a:1"}, Random(3));
    watches_.emplace(*group_);
    add_watch_calls(methods_, *group_, *watches_, {.watches_bytes = 100'000, .requests_bytes = 100'000});
    apply(kv::KeepHistory{});
  }
  static WatchRequest creation(const kv::KeyRange& keys, kv::Revision first = 0) {
    WatchRequest request;
    request.mutable_create_request()->set_key(keys.key);
    request.mutable_create_request()->set_range_end(keys.end);
    request.mutable_create_request()->set_start_revision(first.value);
    request.mutable_create_request()->set_progress_notify(true);
    return request;
  }
  Running begin(const WatchRequest& request) { return begin_call("/etcdserverpb.Watch/Watch", request); }
  Running watch(const kv::KeyRange& keys, kv::Revision first = 0) {
    Running running = begin(creation(keys, first));
    serve_for(200);
    return running;
  }
  kv::Revision put(const Bytes& key) {
    const auto outcome = apply(etcd::only(kv::PutOperation{.key = key, .value = "1"}));
    return std::get<kv::OperationsResult>(outcome).revision;
  }
  static void ask_progress(const Running& stream) {
    WatchRequest request;
    request.mutable_progress_request();
    stream.call->on_message(request);
  }
  static std::vector<Bytes> changed_keys(const Running& stream) {
    std::vector<Bytes> keys;
    for (const std::string& each : stream.heard->answers) {
      WatchResponse response;
      EXPECT_TRUE(response.ParseFromString(each));
      for (const auto& event : response.events()) keys.push_back(event.kv().key());
    }
    return keys;
  }
};

TEST_F(WatchCalls, EachWatchHearsOfItsKeysOnly) {
  const std::vector<Bytes> keys = {"a", "a/", "a/1", "a/1/x", "a/2", "a0", "a\xff", "a\xff\xff", "ab", "b", "b/1"};
  std::vector<std::pair<kv::KeyRange, Running>> all;
  for (const Bytes& key : keys) {
    for (const Bytes& end : {Bytes(), Bytes(kv::no_end), Bytes("a/2"), Bytes("a0"), Bytes("b")}) {
      if (end.empty() || end == kv::no_end || key < end) all.emplace_back(kv::KeyRange{key, end}, watch({key, end}));
    }
  }
  for (std::size_t at = 0; at < all.size(); at += 3) all[at].second.call.reset();
  for (const Bytes& key : keys) put(key);
  serve_for(200);
  for (const auto& [range, stream] : all) {
    std::vector<Bytes> wanted;
    for (const Bytes& key : keys) {
      if (stream.call != nullptr && range.contains(key)) wanted.push_back(key);
    }
    EXPECT_EQ(changed_keys(stream), wanted) << range.key << " to " << range.end;
  }
}

TEST_F(WatchCalls, AWatchWhoseHistoryArrivesLateMissesNothing) {
  Running first = watch({"a"});
  put("b");
  serve_for(50);
  const Running second = begin(creation({"a"}));
  const auto answer_of = [this](const Ask& ask) {
    return net::Data{store_.query(ask.body<net::Query>().data)->result};
  };
  const Ask overview = only();
  reply(overview, answer_of(overview));
  const Ask history = only();
  const net::Data nothing_yet = answer_of(history);
  put("a");
  serve_for(50);
  first.call.reset();
  reply(history, nothing_yet);
  put("a");
  serve_for(50);
  EXPECT_EQ(changed_keys(second).size(), 2U);
}

TEST_F(WatchCalls, AWatchThatHasPausedGoesOnAndThenRequestsForProgressShareAnAnswer) {
  const Running stream = watch({"a"});
  stream.heard->unread = std::size_t{1} << 30;
  put("a");
  serve_for(200);
  const kv::Revision last = put("a");
  const std::size_t timers = loop_.timers();
  for (int count = 0; count < 100; ++count) ask_progress(stream);
  serve_for(200);
  EXPECT_LT(loop_.timers(), timers + 10);
  EXPECT_EQ(stream.heard->answers.size(), 2U) << "its creation, and the first change";
  stream.heard->unread = 0;
  stream.call->on_drained();
  serve_for(200);
  EXPECT_EQ(changed_keys(stream).size(), 2U);
  EXPECT_EQ(stream.heard->answers.size(), 4U);
  EXPECT_EQ(stream.heard->last<WatchResponse>().watch_id(), -1);
  EXPECT_EQ(stream.heard->last<WatchResponse>().header().revision(), last);
}

// A client would continue after this progress, and so before the revision that it has asked for.
TEST_F(WatchCalls, NoProgressIsToldBeforeTheFirstRevisionOfAWatch) {
  const kv::Revision first = put("b") + 20;
  const Running stream = watch({"a"}, first);
  ask_progress(stream);
  serve_for(601'000);
  EXPECT_EQ(stream.heard->answers.size(), 1U);
  while (put("b") < first) serve_for(10);
  ask_progress(stream);
  serve_for(200);
  EXPECT_GE(stream.heard->last<WatchResponse>().header().revision(), first);
}

TEST_F(WatchCalls, AStreamThatHasEndedLeavesNoTimer) {
  const std::size_t timers = loop_.timers();
  for (int count = 0; count < 100; ++count) watch({"a"});
  EXPECT_LT(loop_.timers(), timers + 10);
}

TEST_F(WatchCalls, TheMemoryOfAllWatchesIsLimited) {
  const Bytes key(20'000, 'k');
  Running first = watch({key});
  const Running second = watch({"small"});
  second.call->on_message(creation({key}));
  serve_for(200);
  EXPECT_TRUE(second.heard->last<WatchResponse>().canceled());
  EXPECT_TRUE(second.heard->last<WatchResponse>().cancel_reason().contains("too many watches"));
  put("small");
  serve_for(200);
  EXPECT_EQ(changed_keys(second).size(), 1U) << "the other watches of the stream go on";
  first.call.reset();
  EXPECT_FALSE(watch({key}).heard->last<WatchResponse>().canceled());
}

TEST_F(WatchCalls, TheMemoryOfRequestsThatWaitIsLimited) {
  const Running stream = begin(creation({"a"}));
  for (int count = 0; count < 1'000 && !stream.heard->end; ++count) ask_progress(stream);
  ASSERT_TRUE(stream.heard->end);
  EXPECT_EQ(stream.heard->end->code, Status::Code::unavailable) << "so the client asks again";
  serve_for(200);
  EXPECT_TRUE(watch({"a"}).heard->last<WatchResponse>().created());
}

}  // namespace
}  // namespace zraft::etcd
