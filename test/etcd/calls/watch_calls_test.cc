// SPDX-License-Identifier: Apache-2.0
//
// The service Watch: which watches get a change, progress notifications, and limits.
#include "zraft/etcd/calls/watch_calls.h"

#include "test/etcd/calls/one_node.h"
#include "zraft/base/versions.h"
#include "zraft/etcd/group/operations.h"
#include "zraft/etcd/messages/rpc.pb.h"
#include "zraft/machines/store/quota.h"

namespace zraft::etcd {
namespace {

using etcdserverpb::WatchRequest;
using etcdserverpb::WatchResponse;

class WatchCalls : public test::OneNode {
 protected:
  void SetUp() override {
    const auto log = [this](LogLevel, std::string_view text) { logged_.emplace_back(text); };
    serve_group({.watches = {.kept_bytes = 40'000, .page_bytes = 4'000, .log = log, .revision_bytes = 3'000'000}});
    add_watch_calls(methods_, *group_, {.watches = node::Allowance(100'000), .requests_bytes = 100'000});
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
  static WatchRequest with_previous(WatchRequest request) {
    request.mutable_create_request()->set_prev_kv(true);
    return request;
  }
  Running watch_with(const WatchRequest& request) {
    Running running = begin(request);
    serve_for(200);
    return running;
  }
  Running watch(const kv::KeyRange& keys, kv::Revision first = 0) { return watch_with(creation(keys, first)); }
  kv::Revision put(const Bytes& key, std::size_t size = 1) {
    const auto outcome = apply(etcd::only(kv::PutOperation{.key = key, .value = Bytes(size, '1')}));
    return std::get<kv::TxnResult>(outcome).revision;
  }
  // Writes the keys of `many_`.
  void put_many(int count = 100, std::size_t size = 1'000) {
    for (int number = 0; number < count; ++number) put("many/" + std::to_string(100 + number), size);
  }
  kv::Revision delete_many() {
    return std::get<kv::TxnResult>(apply(etcd::only(kv::DeleteOperation{.keys = many_}))).revision;
  }
  static void read_all(const Running& stream) {
    stream.heard->keeps_pieces = false;
    stream.heard->pieces.clear();
    stream.heard->unread = 0;
    stream.call->on_drained();
  }
  // Returns the number of events in each response, leaving out responses without events.
  static std::vector<int> events(const Running& stream) {
    std::vector<int> counts;
    for (const std::string& each : stream.heard->answers) {
      WatchResponse response;
      EXPECT_TRUE(response.ParseFromString(each));
      if (response.events_size() != 0) counts.push_back(response.events_size());
    }
    return counts;
  }
  // Makes this node's member stuck, so that watches need the leader, and sets a group version that old builds support.
  void rely_on_old_leader() {
    status_.version = versions::v5;
    status_.problem = "it is stuck";
  }
  // Makes the store refuse, with `code`, each read of changes for which `belongs` is true.
  void refuse_changes(Code code, const std::function<bool(const kv::ReadChanges&)>& belongs) {
    refuse_read_ = [code, belongs](const kv::RevisionQuery& query) {
      const auto* changes = std::get_if<kv::ReadChanges>(&query);
      return changes != nullptr && belongs(*changes) ? Error{code, "as the test wants"} : Error();
    };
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

  const kv::KeyRange many_{"many/", "many0"};
  std::vector<std::string> logged_;
};

TEST_F(WatchCalls, OneThatBeginsAtTheCompactedRevisionGetsNoPreviousValueForIt) {
  put("a");
  const Running earlier = watch_with(with_previous(creation({.key = "a"})));
  const kv::Revision compacted = put("a");
  apply(kv::Compact{compacted});
  put("a");
  const Running later = watch_with(with_previous(creation({.key = "a"}, compacted)));
  const auto response = later.heard->last<WatchResponse>();
  ASSERT_EQ(response.events_size(), 2);
  EXPECT_FALSE(response.events(0).has_prev_kv());
  EXPECT_TRUE(response.events(1).has_prev_kv());
  EXPECT_TRUE(earlier.heard->last<WatchResponse>().events(0).has_prev_kv());
}

TEST_F(WatchCalls, IdsBeginAtZeroAndPassThoseThatTheClientChose) {
  const Running stream = watch({"a"});
  EXPECT_EQ(stream.heard->last<WatchResponse>().watch_id(), 0);
  for (const auto& [chosen, id] : {std::pair(1, 1), std::pair(0, 2)}) {
    WatchRequest request = creation({"a"});
    request.mutable_create_request()->set_watch_id(chosen);
    stream.call->on_message(request);
    serve_for(100);
    EXPECT_EQ(stream.heard->last<WatchResponse>().watch_id(), id);
  }
}

TEST_F(WatchCalls, TheEventsOfAStreamComeInTheOrderOfTheirRevisions) {
  const Running stream = watch({"a"});
  for (const kv::KeyRange& keys : {kv::KeyRange{"b"}, kv::KeyRange{"b", "d"}}) stream.call->on_message(creation(keys));
  serve_for(200);
  for (const char* key : {"a", "a", "b", "c", "a", "b"}) put(key);
  serve_for(200);
  EXPECT_EQ(changed_keys(stream), (std::vector<Bytes>{"a", "a", "b", "b", "c", "a", "b", "b"}));
  EXPECT_EQ(events(stream).front(), 2) << "neighbours of one watch share a response";
}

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
  const Running second = begin(creation({"a"}, 2));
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
  EXPECT_EQ(stream.heard->answers.size(), 1U) << "its creation";
  stream.heard->unread = 0;
  stream.call->on_drained();
  serve_for(200);
  EXPECT_EQ(changed_keys(stream).size(), 2U);
  EXPECT_EQ(stream.heard->answers.size(), 4U);
  EXPECT_EQ(stream.heard->last<WatchResponse>().watch_id(), -1);
  EXPECT_EQ(stream.heard->last<WatchResponse>().header().revision(), last);
}

// A client resumes after the last progress it got. An early one would make it resume before the revision it requested.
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

TEST_F(WatchCalls, ARevisionOfManyPagesArrivesInOneResponse) {
  put_many();
  const Running fed = watch_with(with_previous(creation(many_)));
  const Running first_key = watch({"many/100"});
  const Running other = watch({"other"});
  refuse_changes(Code::too_large, [](const kv::ReadChanges& read) { return !read.passed; });
  put("other");
  const kv::Revision deleted = delete_many();
  put("other");
  serve_for(1'000);
  const Running late = watch_with(with_previous(creation(many_, deleted)));
  serve_for(1'000);
  for (const Running* stream : {&fed, &late}) {
    ASSERT_EQ(events(*stream), std::vector{100});
    const auto response = stream->heard->last<WatchResponse>();
    for (const auto& event : response.events()) EXPECT_EQ(event.prev_kv().value().size(), 1'000U);
  }
  ASSERT_EQ(events(first_key), std::vector{1});
  EXPECT_FALSE(first_key.heard->last<WatchResponse>().events(0).has_prev_kv());
  EXPECT_EQ(changed_keys(other).size(), 2U);
}

TEST_F(WatchCalls, AnUnfinishedRevisionIsNeitherToldNorPassed) {
  put_many();
  const Running stream = watch_with(with_previous(creation(many_)));
  refuse_changes(Code::stopped, [](const kv::ReadChanges& read) { return read.passed > 50U; });
  const kv::Revision deleted = delete_many();
  serve_for(1'000);
  ask_progress(stream);
  const Running joining = watch(many_, deleted);
  EXPECT_EQ(stream.heard->answers.size(), 1U);
  refuse_read_ = nullptr;
  serve_for(1'000);
  EXPECT_EQ(events(stream), std::vector{100});
  EXPECT_EQ(events(joining), std::vector{100});
  EXPECT_EQ(stream.heard->last<WatchResponse>().watch_id(), -1);
}

TEST_F(WatchCalls, OutliveACompactionThatIsAppliedTogetherWithItsWrites) {
  version_ = versions::v10;
  const Running quiet = watch({"quiet"});
  const Running busy = watch({"busy"});
  put("busy");
  put("busy");
  apply(kv::Compact{put("other")});
  put("quiet");
  serve_for(200);
  EXPECT_EQ(changed_keys(busy), (std::vector<Bytes>{"busy", "busy"}));
  EXPECT_EQ(changed_keys(quiet), std::vector<Bytes>{"quiet"});
}

TEST_F(WatchCalls, ANewOneCannotBeginBeforeTheCompactedRevision) {
  version_ = versions::v10;
  const kv::Revision first = put("a");
  const kv::Revision last = put("a");
  apply(kv::Compact{last});
  const Running stream = watch({"a"}, first);
  EXPECT_TRUE(events(stream).empty());
  EXPECT_EQ(stream.heard->last<WatchResponse>().compact_revision(), last);
}

TEST_F(WatchCalls, AWatchThatIsCompactedInsideARevisionGetsNoneOfIt) {
  put_many();
  const Running stream = watch_with(with_previous(creation(many_)));
  refuse_changes(Code::stopped, [](const kv::ReadChanges& read) { return read.passed > 50U; });
  delete_many();
  serve_for(1'000);
  const kv::Revision last = put("other");
  apply(kv::Compact{last});
  refuse_read_ = nullptr;
  serve_for(1'000);
  EXPECT_TRUE(events(stream).empty());
  EXPECT_EQ(stream.heard->last<WatchResponse>().compact_revision(), last);
}

TEST_F(WatchCalls, AWatchThatWantsFragmentsGetsThem) {
  put_many(5, 400'000);
  WatchRequest request = with_previous(creation(many_));
  request.mutable_create_request()->set_fragment(true);
  request.mutable_create_request()->add_filters(etcdserverpb::WatchCreateRequest::NOPUT);
  const Running stream = watch_with(request);
  put("many/x");
  delete_many();
  serve_for(500);
  ASSERT_EQ(events(stream), (std::vector{2, 2, 2}));
  EXPECT_FALSE(stream.heard->last<WatchResponse>().fragment());
  stream.heard->answers.pop_back();
  EXPECT_TRUE(stream.heard->last<WatchResponse>().fragment());
}

TEST_F(WatchCalls, PreviousValuesThatNobodyWantsAreNotRead) {
  put_many();
  const Running quiet = watch_with(with_previous(creation({"other"})));
  const Running plain = watch(many_);
  bytes_read_ = 0;
  delete_many();
  serve_for(1'000);
  EXPECT_EQ(events(plain), std::vector{100});
  EXPECT_LT(bytes_read_, 20'000U) << "the values have 100,000";
}

TEST_F(WatchCalls, ChangesOfOtherKeysAreNotRead) {
  const Running quiet = watch({"other"});
  watch(many_).call.reset();
  serve_for(3'000);
  bytes_read_ = 0;
  put_many();
  serve_for(1'000);
  EXPECT_LT(bytes_read_, 1'000U) << "the values have 100,000";
  put("other");
  serve_for(200);
  EXPECT_EQ(changed_keys(quiet), std::vector<Bytes>{"other"});
}

TEST_F(WatchCalls, AWatchThatJoinsWhileTheFeedWaitsForOtherKeysMissesNothing) {
  const Running earlier = watch({"a"});
  const Running later = watch({"b"});
  put("b");
  serve_for(200);
  EXPECT_EQ(changed_keys(later), std::vector<Bytes>{"b"});
}

TEST_F(WatchCalls, ANodeThatCannotChooseAmongRangesSendsAllChanges) {
  rely_on_old_leader();
  refuse_changes(Code::bad_request, [](const kv::ReadChanges& read) { return !read.among.empty(); });
  const Running stream = watch({"a"});
  put("b");
  put("a");
  serve_for(200);
  EXPECT_EQ(changed_keys(stream), std::vector<Bytes>{"a"});
}

TEST_F(WatchCalls, ANodeThatCannotCutRevisionsServesThemWhole) {
  rely_on_old_leader();
  put_many();
  refuse_changes(Code::bad_request, [](const kv::ReadChanges& read) { return read.passed.has_value(); });
  const Running stream = watch(many_);
  delete_many();
  serve_for(200);
  EXPECT_EQ(events(stream), std::vector{100});
}

TEST_F(WatchCalls, AFailureThatRepeatsIsLoggedAndThenTold) {
  const Running fed = watch({"a"});
  refuse_changes(Code::stopped, [](const kv::ReadChanges&) { return true; });
  put("a");
  const Running late = watch({"a"}, 1);
  serve_for(10'000);
  EXPECT_EQ(logged_.size(), 1U);
  EXPECT_FALSE(fed.heard->end || late.heard->end);
  serve_for(21'000);
  for (const Running* stream : {&fed, &late}) {
    ASSERT_TRUE(stream->heard->end);
    EXPECT_EQ(stream->heard->end->code, Status::Code::unavailable) << "so the client asks another node";
  }
  refuse_changes(Code::too_large, [](const kv::ReadChanges&) { return true; });
  const Running refused = watch({"a"});
  serve_for(31'000);
  EXPECT_TRUE(refused.heard->end.value().text.contains("as the test wants"));
}

TEST_F(WatchCalls, WatchesShareTheBytesOfAnEvent) {
  const Running one = watch({"a"});
  const Running range = watch({"a", "b"});
  one.heard->keeps_pieces = range.heard->keeps_pieces = true;
  const kv::Revision written = put("a", 1'000);
  serve_for(200);
  EXPECT_EQ(one.heard->pieces.at(1).bytes.data(), range.heard->pieces.at(1).bytes.data());

  const Running late = watch({"other"});
  late.heard->keeps_pieces = true;
  for (int count = 0; count < 20; ++count) late.call->on_message(creation({"a"}, written));
  bytes_read_ = 0;
  serve_for(200);
  EXPECT_EQ(events(late).size(), 20U);
  EXPECT_LT(bytes_read_, 3'000U) << "they share reads of the history too";
}

TEST_F(WatchCalls, WatchesThatResumeShareTheirPassOverTheHistory) {
  std::vector<kv::Revision> revisions;
  for (int number = 0; number < 200; ++number) revisions.push_back(put("k" + std::to_string(number % 50)));
  int reads = 0;
  refuse_changes(Code::stopped, [&reads](const kv::ReadChanges&) { return ++reads < 0; });
  std::vector<Running> streams;
  for (std::size_t number = 0; number < 50; ++number) {
    streams.push_back(begin(creation({"k" + std::to_string(number)}, revisions.at(3 * number))));
  }
  serve_for(1'000);
  for (std::size_t number = 0; number < 50; ++number) {
    const std::size_t missed = (2 * number + 49) / 50;
    EXPECT_EQ(changed_keys(streams[number]), std::vector(4 - missed, "k" + std::to_string(number)));
  }
  EXPECT_LT(reads, 15);
}

TEST_F(WatchCalls, ACompactionEndsOnlyThoseWatchesOfAPassThatNeedIt) {
  const kv::Revision first = put("a");
  put("a");
  const kv::Revision compacted = put("a");
  const Running early = begin(creation({"a"}, first));
  const Running late = begin(creation({"a"}, compacted));
  refuse_changes(Code::io, [](const kv::ReadChanges&) { return true; });
  serve_for(500);
  version_ = versions::newest;
  // Keeps no compacted change.
  apply(kv::Configure{.retention = kv::Retention{.by = kv::Retention::By::size, .amount = 0}});
  apply(kv::Compact{compacted});
  put("other");
  refuse_read_ = nullptr;
  serve_for(1'000);
  EXPECT_TRUE(early.heard->last<WatchResponse>().canceled());
  EXPECT_EQ(events(late), std::vector{1});
}

TEST_F(WatchCalls, SmallEventsThatNobodyReadsHaveALimitToo) {
  std::vector<Running> stuck;
  for (int count = 0; count < 10; ++count) {
    stuck.push_back(watch({"a"}));
    stuck.back().heard->unread = 20'000;
    stuck.back().heard->is_room_left = false;
  }
  for (int count = 0; count < 100; ++count) {
    put("a");
    serve_for(30);
  }
  EXPECT_TRUE(group_->watches.is_short_of_memory());
  for (const Running& stream : stuck) read_all(stream);
  EXPECT_LT(changed_keys(stuck.front()).size(), 40U) << "the others are not in memory";
  serve_for(2'000);
  for (const Running& stream : stuck) EXPECT_EQ(changed_keys(stream).size(), 100U);
}

TEST_F(WatchCalls, LargeEventsWaitWhileClientsKeepTooMuch) {
  Running stuck = watch(many_);
  const Running large = watch({"large"});
  const Running small = watch({"small"});
  stuck.heard->unread = 30'000;
  stuck.heard->is_room_left = false;
  put_many();
  serve_for(1'000);
  put("large", 1'000);
  put("small");
  serve_for(1'000);
  EXPECT_TRUE(events(large).empty());
  EXPECT_EQ(events(small), std::vector{1});
  EXPECT_EQ(logged_.size(), 1U);
  read_all(stuck);
  serve_for(1'000);
  EXPECT_EQ(events(large), std::vector{1});
  EXPECT_EQ(changed_keys(stuck).size(), 100U);
}

TEST_F(WatchCalls, OnlyAClientThatReadsNothingIsCutOffAndOnlyForMemory) {
  const Running stuck = watch({"a"});
  const Running slow = watch(many_);
  stuck.heard->unread = slow.heard->unread = 30'000;
  stuck.heard->is_room_left = slow.heard->is_room_left = false;
  put("a");
  serve_for(21'000);
  EXPECT_FALSE(stuck.heard->end);
  put_many();
  for (int seconds = 0; seconds < 21; ++seconds, --slow.heard->unread) serve_for(1'000);
  ASSERT_TRUE(stuck.heard->end);
  EXPECT_EQ(stuck.heard->end->code, Status::Code::unavailable);
  EXPECT_FALSE(slow.heard->end);
}

// The transport still holds the unsent pieces of a call after the call has ended.
TEST_F(WatchCalls, ClientsThatNeverReadKeepLessThanHalfOfTheMemory) {
  std::vector<Running> stuck;
  for (int number = 100; number < 200; ++number) {
    stuck.push_back(watch({"many/" + std::to_string(number)}));
    stuck.back().heard->keeps_pieces = true;
  }
  put_many();
  serve_for(1'000);
  EXPECT_TRUE(group_->watches.has_much_memory());
  for (const Running& stream : stuck) EXPECT_EQ(events(stream), std::vector{1});
}

TEST_F(WatchCalls, RequestsWaitWhileTheirClientLeavesMuchUnread) {
  const Running stream = watch({"a"});
  stream.heard->unread = 300'000;
  put("a", 5'000'000);
  serve_for(200);
  stream.call->on_message(creation({"b"}));
  serve_for(200);
  const kv::Revision last = put("other");
  read_all(stream);
  serve_for(200);
  EXPECT_EQ(stream.heard->last<WatchResponse>().header().revision(), last);
}

TEST_F(WatchCalls, RequestsAreAnsweredAfterAnEventThatLeavesInParts) {
  const Running stream = watch({"a"});
  stream.heard->keeps_pieces = true;
  put("a", 1'000'000);
  serve_for(200);
  EXPECT_LT(stream.heard->unread, 400'000U);
  stream.call->on_message(creation({"b"}));
  serve_for(200);
  read_all(stream);
  serve_for(200);
  EXPECT_EQ(events(stream), std::vector{1});
  EXPECT_TRUE(stream.heard->last<WatchResponse>().created());
}

TEST_F(WatchCalls, TheSlowReaderOfALargeRevisionStopsNobody) {
  put_many();
  const Running slow = watch_with(with_previous(creation(many_)));
  const Running other = watch({"other"});
  slow.heard->keeps_pieces = true;
  delete_many();
  serve_for(1'000);
  put("other", 1'000);
  serve_for(200);
  EXPECT_EQ(events(other), std::vector{1});
}

TEST_F(WatchCalls, ARevisionThatExceedsTheMemoryEndsItsWatchesAsCompacted) {
  put_many(400, 10'000);
  const Running large = watch_with(with_previous(creation(many_)));
  const Running other = watch({"other"});
  const kv::Revision deletion = delete_many();
  serve_for(10'000);
  put("other");
  serve_for(200);
  const Running resumed = watch_with(with_previous(creation(many_, deletion)));
  serve_for(10'000);
  for (const Running* one : {&large, &resumed}) {
    EXPECT_EQ(one->heard->last<WatchResponse>().compact_revision(), deletion.value + 1);
    EXPECT_TRUE(events(*one).empty());
  }
  EXPECT_EQ(events(other), std::vector{1});
}

// Large revisions, failed reads, clients that stop reading or leave, and too little memory, in random order.
TEST_F(WatchCalls, EachWatchGetsEachRevisionOnceAndWhole) {
  struct Watching {
    kv::ReadChanges wanted;
    Running stream;
  };
  Random random(5);
  const auto any_key = [&random] { return "k" + std::to_string(10 + random.below(30)); };
  const auto any_range = [&] { return kv::KeyRange{any_key(), random.below(3) == 0 ? "" : "l"}; };
  refuse_changes(Code::stopped, [&random](const kv::ReadChanges&) { return random.below(20) == 0; });
  std::vector<Watching> all;
  for (int step = 0; step < 600; ++step) {
    for (int count = 0; count < 2; ++count) put(any_key(), random.below(1'500));
    if (random.below(15) == 0) apply(etcd::only(kv::DeleteOperation{.keys = any_range()}));
    if (random.below(20) == 0) {
      const kv::ReadChanges wanted{.from = kv::revision_of_number(index_ - random.below(std::min(index_, 30UL))),
                                   .keys = any_range(),
                                   .wants_previous = random.below(2) == 0,
                                   .page_bytes = UINT32_MAX};
      const WatchRequest request = creation(wanted.keys, wanted.from);
      all.push_back({wanted, begin(wanted.wants_previous ? with_previous(request) : request)});
    }
    if (!all.empty()) {
      const auto one = all.begin() + static_cast<std::ptrdiff_t>(random.below(all.size()));
      random.below(4) == 0 ? void(one->stream.heard->unread = 300'000) : read_all(one->stream);
      if (random.below(40) == 0) all.erase(one);
    }
    serve_for(10 * random.between(0, 8));
  }
  refuse_read_ = nullptr;
  for (const Watching& one : all) read_all(one.stream);
  serve_for(30'000);
  for (const auto& [wanted, stream] : all) {
    const auto answer = kv::decode_revision_answer(store_.query(encode(kv::RevisionQuery(wanted)))->result);
    const std::vector<kv::ChangeOfKey>& changes = std::get<kv::Changes>(*answer).changes;
    std::size_t at = 0;
    for (const std::string& each : stream.heard->answers) {
      WatchResponse response;
      ASSERT_TRUE(response.ParseFromString(each));
      ASSERT_TRUE(at == 0 || (at < changes.size() && changes[at - 1].now.mod_revision != changes[at].now.mod_revision));
      for (const auto& event : response.events()) {
        const kv::ChangeOfKey& change = changes.at(at++);
        ASSERT_EQ(event.kv().key(), change.now.key);
        ASSERT_EQ(event.kv().mod_revision(), change.now.mod_revision);
        ASSERT_EQ(event.has_prev_kv(), change.previous.has_value());
      }
    }
    EXPECT_EQ(at, changes.size());
  }
}

TEST_F(WatchCalls, TheFeedWaitsForAnEntryOfTheLogNotForARevision) {
  further_entries_ = 1'000;
  const Running stream = watch({"a"});
  put("a");
  serve_for(200);
  EXPECT_EQ(events(stream), std::vector{1});
  ASSERT_EQ(following_.size(), 1U);
  EXPECT_EQ(following_[0].body<net::QueryChanges>().after.value, index_ + further_entries_);
}

TEST_F(WatchCalls, TheFeedDoesNotWaitForRevisionsThatARestartedMemberHas) {
  const Running stream = watch(many_);
  put_many(20);
  serve();
  has_restarted_ = true;
  serve_for(200);
  EXPECT_EQ(changed_keys(stream).size(), 20U);
}

TEST_F(WatchCalls, ANodeThatStopsTellsProgressToTheWatchesThatWouldBeCompacted) {
  const Running quiet = watch({"quiet"});
  const Running busy = watch({"busy"});
  put_many(10, 1);
  const kv::Revision last = put("busy");
  serve_for(200);
  group_->watches.say_farewell();
  serve_for(50);
  EXPECT_EQ(quiet.heard->answers.size(), 1U) << "nothing is compacted";
  apply(kv::Compact{last - 5});
  group_->watches.say_farewell();
  serve_for(50);
  ASSERT_EQ(quiet.heard->answers.size(), 2U);
  EXPECT_EQ(quiet.heard->last<WatchResponse>().header().revision(), last);
  EXPECT_EQ(busy.heard->answers.size(), 2U) << "its creation, and its event";
}

TEST_F(WatchCalls, TheLargestStreamEndsWhenTheStoresNeedItsMemory) {
  const auto account = std::make_shared<node::MemoryAccount>(1 << 20);
  methods_.clear();
  add_watch_calls(methods_, *group_, {.watches = {account, {.kind = node::MemoryKind::watches}}});
  const Running small = watch({.key = "a"});
  const Running large = watch({.key = Bytes(20'000, 'b')});
  account->add(node::MemoryKind::stores, account->free_for_long_lived());
  serve_for(1'000);
  EXPECT_FALSE(large.heard->end);
  account->add(node::MemoryKind::stores, 1);
  serve_for(2'000);
  EXPECT_EQ(large.heard->end.value_or(Status()).code, Status::Code::unavailable);
  EXPECT_FALSE(small.heard->end);
  EXPECT_GT(account->free_for_long_lived(), 0);
  EXPECT_TRUE(methods_.begin()->second.own_memory);
}

}  // namespace
}  // namespace zraft::etcd
