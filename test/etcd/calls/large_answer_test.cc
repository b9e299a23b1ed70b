// SPDX-License-Identifier: Apache-2.0
//
// Answers that are built while the client reads them, and requests that run again without their bulk, which is the keys
// that their results return (bulk.h).
#include "zraft/etcd/calls/large_answer.h"

#include "test/etcd/calls/one_node.h"
#include "zraft/base/versions.h"
#include "zraft/etcd/calls/bulk.h"
#include "zraft/etcd/calls/key_value_calls.h"
#include "zraft/etcd/group/operations.h"
#include "zraft/etcd/messages/messages.h"
#include "zraft/etcd/port_limits.h"

namespace zraft::etcd {
namespace {

constexpr std::size_t mebibyte = std::size_t{1} << 20;

class LargeAnswerTest : public test::OneNode {
 protected:
  void SetUp() override {
    serve_group();
    apply(kv::KeepHistory{});
    list_.set_key("key");
    list_.set_range_end("kez");
  }
  void fill_store(int keys, std::size_t value_bytes, ServedGroupOptions limits = {}) {
    add_key_value_calls(methods_, serve_group(std::move(limits)));
    for (int number = 0; number < keys; ++number) {
      apply(
          etcd::only(kv::PutOperation{.key = "key" + std::to_string(100 + number), .value = Bytes(value_bytes, 'x')}));
    }
  }
  void settle(const test::Told& told) {
    for (int steps = 0; steps < 500 && !told.end; ++steps) {
      serve();
      wait_ms(1);
    }
  }
  template <class Answer>
  Answer answer_of(const test::Told& told) {
    settle(told);
    EXPECT_EQ(told.end.value_or(Status{.text = "no end"}).text, "");
    EXPECT_EQ(told.answers.empty() ? 0 : told.answers.back().size(), told.announced);
    return told.last<Answer>();
  }

  pb::RangeRequest list_;
};

TEST_F(LargeAnswerTest, AListIsOfOneRevisionAndWaitsForItsClient) {
  fill_store(30, 100'000, {.kept_bytes = node::Allowance(2 * mebibyte)});
  const Running list = begin_call("/etcdserverpb.KV/Range", list_);
  list.heard->unread = 100 * mebibyte;
  settle(*list.heard);
  EXPECT_GT(list.heard->announced, 3'000'000U);
  EXPECT_LT(list.heard->answers.at(0).size(), 100U);
  apply(etcd::only(kv::PutOperation{.key = "key120", .value = "new"}));
  list.heard->unread = 0;
  list.heard->give_room();
  const auto answer = answer_of<pb::RangeResponse>(*list.heard);
  ASSERT_EQ(answer.kvs_size(), 30);
  EXPECT_EQ(answer.count(), 30);
  EXPECT_EQ(answer.kvs(20).value().size(), 100'000U);
}

TEST_F(LargeAnswerTest, AListOutlastsACompactionBeforeEachOfItsReads) {
  version_ = versions::newest;
  // Keeps no compacted change.
  apply(kv::Configure{.retention = kv::Retention{.by = kv::Retention::By::size, .amount = 0}});
  fill_store(33, mebibyte, {.kept_bytes = node::Allowance(0)});
  before_each_read_ = [this] {
    for (const char* key : {"a", "b"}) apply(etcd::only(kv::PutOperation{.key = key}));
    apply(kv::Compact{kv::revision_of_number(index_)});
  };
  const Running list = begin_call("/etcdserverpb.KV/Range", list_);
  EXPECT_EQ(answer_of<pb::RangeResponse>(*list.heard).kvs_size(), 33);
  pb::DeleteRangeRequest erase;
  erase.set_key("key");
  erase.set_range_end("kez");
  erase.set_prev_kv(true);
  const Running erased = begin_call("/etcdserverpb.KV/DeleteRange", erase);
  EXPECT_EQ(answer_of<pb::DeleteRangeResponse>(*erased.heard).prev_kvs_size(), 33);
}

TEST_F(LargeAnswerTest, AListOutlastsACompactionWhileTheMemberIsBusy) {
  fill_store(30, 100'000, {.kept_bytes = node::Allowance(0)});
  int reads = 0;
  refuse_read_ = [&](const kv::RevisionQuery& query) {
    const auto* hold = std::get_if<kv::Hold>(&query);
    if (hold == nullptr || hold->step != kv::Hold::Step::read || ++reads % 3 == 0) return Error();
    apply(kv::Compact{std::get<kv::TxnResult>(apply(etcd::only(kv::PutOperation{.key = "a"}))).revision});
    return Error{Code::busy, "too many large answers"};
  };
  EXPECT_EQ(answer_of<pb::RangeResponse>(*begin_call("/etcdserverpb.KV/Range", list_).heard).kvs_size(), 30);
}

TEST_F(LargeAnswerTest, AClientThatStallsHoldsItsStateForTwoMinutes) {
  fill_store(30, 100'000, {.kept_bytes = node::Allowance(0)});
  for (const std::int64_t seconds : {110, 130}) {
    const Running list = begin_call("/etcdserverpb.KV/Range", list_);
    list.heard->unread = 100 * mebibyte;
    settle(*list.heard);
    apply(kv::Compact{std::get<kv::TxnResult>(apply(etcd::only(kv::PutOperation{.key = "a"}))).revision});
    serve_for(seconds * 1'000);
    list.heard->unread = 0;
    list.heard->give_room();
    settle(*list.heard);
    EXPECT_EQ(list.heard->end.value().code, seconds < 120 ? Status::Code::ok : Status::Code::out_of_range);
  }
}

TEST_F(LargeAnswerTest, AListThatFitsIntoMemoryIsReadOnce) {
  fill_store(30, 100'000);
  int ranges = 0;
  before_each_read_ = [&] {
    const kv::RevisionQuery query = *kv::decode_revision_query(query_);
    const auto* hold = std::get_if<kv::Hold>(&query);
    ranges += hold == nullptr ? std::holds_alternative<kv::Txn>(query) : hold->step == kv::Hold::Step::read;
  };
  list_.set_limit(25);
  const Running list = begin_call("/etcdserverpb.KV/Range", list_);
  const auto answer = answer_of<pb::RangeResponse>(*list.heard);
  EXPECT_EQ(answer.kvs_size(), 25);
  EXPECT_TRUE(answer.more());
  EXPECT_EQ(ranges, 3);
}

TEST_F(LargeAnswerTest, OnlySmallAnswersAreSentWhileThePortHasNoRoom) {
  fill_store(1, 100'000);
  const Running large = begin_call("/etcdserverpb.KV/Range", list_);
  list_.set_keys_only(true);
  const Running small = begin_call("/etcdserverpb.KV/Range", list_);
  large.heard->is_room_left = small.heard->is_room_left = false;
  settle(*large.heard);
  EXPECT_TRUE(small.heard->end.has_value());
  EXPECT_LT(large.heard->answers.at(0).size(), 100U);
  large.heard->give_room();
  EXPECT_EQ(answer_of<pb::RangeResponse>(*large.heard).kvs_size(), 1);
}

TEST_F(LargeAnswerTest, NoPageIsReadForAClientThatHasLeft) {
  fill_store(30, 100'000, {.kept_bytes = node::Allowance(0)});
  Running list = begin_call("/etcdserverpb.KV/Range", list_);
  list.heard->unread = 100 * mebibyte;
  settle(*list.heard);
  list.call.reset();
  bytes_read_ = 0;
  serve_for(100);
  EXPECT_LT(bytes_read_, 100U);
  EXPECT_EQ(std::get<kv::Hold>(*kv::decode_revision_query(query_)).step, kv::Hold::Step::release);
  EXPECT_EQ(list.heard.use_count(), 1);
}

TEST_F(LargeAnswerTest, RequestsAboveTheLimitOfTheStoreRunWithoutTheirBulk) {
  fill_store(33, mebibyte);
  list_.set_sort_order(pb::RangeRequest::DESCEND);
  const Running sorted = begin_call("/etcdserverpb.KV/Range", list_);
  EXPECT_EQ(answer_of<pb::RangeResponse>(*sorted.heard).kvs(32).key(), "key100");

  pb::TxnRequest transaction;
  *transaction.add_success()->mutable_request_range() = list_;
  const Running read = begin_call("/etcdserverpb.KV/Txn", transaction);
  EXPECT_EQ(answer_of<pb::TxnResponse>(*read.heard).responses(0).response_range().kvs_size(), 33);

  list_.set_sort_target(pb::RangeRequest::VALUE);
  const Running by_value = begin_call("/etcdserverpb.KV/Range", list_);
  EXPECT_EQ(answer_of<pb::RangeResponse>(*by_value.heard).kvs_size(), 33);

  pb::DeleteRangeRequest erase;
  erase.set_key("key");
  erase.set_range_end("kez");
  erase.set_prev_kv(true);
  const Running erased = begin_call("/etcdserverpb.KV/DeleteRange", erase);
  const auto answer = answer_of<pb::DeleteRangeResponse>(*erased.heard);
  EXPECT_EQ(answer.deleted(), 33);
  EXPECT_EQ(answer.prev_kvs_size(), 33);
}

TEST_F(LargeAnswerTest, WithLittleMemoryTheStoreBuildsNoLargeResult) {
  fill_store(30, 10'000, {.sorted_bytes = node::Allowance(200'000), .page_bytes = 25'000, .has_room_for_bulk = false});
  std::size_t largest = 0;
  before_each_read_ = [&] { largest = std::max(largest, std::exchange(bytes_read_, 0)); };
  list_.set_sort_order(pb::RangeRequest::DESCEND);
  EXPECT_EQ(answer_of<pb::RangeResponse>(*begin_call("/etcdserverpb.KV/Range", list_).heard).kvs_size(), 30);
  list_.set_sort_target(pb::RangeRequest::VALUE);
  const Running too_many = begin_call("/etcdserverpb.KV/Range", list_);
  settle(*too_many.heard);
  EXPECT_EQ(too_many.heard->end.value().code, Status::Code::resource_exhausted);
  list_.set_limit(6);
  EXPECT_EQ(answer_of<pb::RangeResponse>(*begin_call("/etcdserverpb.KV/Range", list_).heard).kvs_size(), 6);

  pb::DeleteRangeRequest erase;
  erase.set_key("key");
  erase.set_range_end("kez");
  erase.set_prev_kv(true);
  refuse_read_ = [](const kv::RevisionQuery& query) {
    return std::holds_alternative<kv::Txn>(query) ? Error{Code::denied, "may only write"} : Error();
  };
  const Running denied = begin_call("/etcdserverpb.KV/DeleteRange", erase);
  settle(*denied.heard);
  EXPECT_EQ(denied.heard->end.value().code, Status::Code::permission_denied);
  refuse_read_ = nullptr;
  const Running erased = begin_call("/etcdserverpb.KV/DeleteRange", erase);
  EXPECT_EQ(answer_of<pb::DeleteRangeResponse>(*erased.heard).prev_kvs_size(), 30);
  EXPECT_LT(largest, 40'000U);
}

TEST_F(LargeAnswerTest, AClientLearnsThatItsWriteWasAppliedIfTheHistoryIsGone) {
  fill_store(1, 1);
  const kv::Txn request = etcd::only(kv::DeleteOperation{.keys = {.key = "key100"}, .wants_previous = true});
  const auto result = std::get<kv::TxnResult>(apply(without_bulk(request)));
  apply(kv::Compact{result.revision});
  const auto told = std::make_shared<test::Told>(nullptr);
  LargeAnswers{group_->client, group_->pages, node::Allowance(0), node::Allowance(0)}.send(
      told, std::make_shared<HeldState>(group_->client), request, result, LargeAnswers::Shape::only_operation);
  settle(*told);
  EXPECT_TRUE(told->end.value_or(Status{}).text.starts_with("the request was applied at revision"));
}

TEST_F(LargeAnswerTest, TheLimitOfOperationsCanBeRaised) {
  add_key_value_calls(methods_, serve_group(), 200);
  pb::TxnRequest transaction;
  for (int count = 0; count < 200; ++count) *transaction.add_success()->mutable_request_range() = list_;
  const Running allowed = begin_call("/etcdserverpb.KV/Txn", transaction);
  settle(*allowed.heard);
  EXPECT_EQ(allowed.heard->last<pb::TxnResponse>().responses_size(), 200);
  *transaction.add_success()->mutable_request_range() = list_;
  EXPECT_EQ(begin_call("/etcdserverpb.KV/Txn", transaction).heard->end.value_or(Status{}).text,
            "etcdserver: too many operations in txn request");
}

TEST_F(LargeAnswerTest, TheAnswersOfTransactionsAndWritesWaitForRoom) {
  fill_store(1, 100'000);
  pb::TxnRequest read;
  read.add_success()->mutable_request_range()->set_key("key100");
  pb::TxnRequest write = read;
  write.add_success()->mutable_request_put()->set_key("other");
  pb::PutRequest put;
  put.set_key("key100");
  put.set_prev_kv(true);
  const auto check = [this](const std::string& method, const auto& request) {
    const Running running = begin_call("/etcdserverpb.KV/" + method, request);
    running.heard->is_room_left = false;
    settle(*running.heard);
    EXPECT_LT(running.heard->answers.at(0).size(), 100U);
    running.heard->give_room();
    settle(*running.heard);
    EXPECT_NEAR(static_cast<double>(running.heard->answers.at(0).size()), 100'050, 50);
    return running.heard;
  };
  EXPECT_EQ(answer_of<pb::TxnResponse>(*check("Txn", read)).responses(0).response_range().kvs_size(), 1);
  EXPECT_EQ(answer_of<pb::TxnResponse>(*check("Txn", write)).responses(0).response_range().kvs_size(), 1);
  EXPECT_EQ(answer_of<pb::PutResponse>(*check("Put", put)).prev_kv().value().size(), 100'000U);
}

TEST_F(LargeAnswerTest, WhatTheHistoryCannotRebuildNeedsMemoryUntilThereIsRoom) {
  fill_store(3, 100'000, {.sorted_bytes = node::Allowance(500'000), .page_bytes = 25'000, .has_room_for_bulk = false});
  pb::TxnRequest between;
  between.add_success()->mutable_request_put()->set_key("keya");
  *between.add_success()->mutable_request_range() = list_;
  between.add_success()->mutable_request_put()->set_key("keyb");
  const Running first = begin_call("/etcdserverpb.KV/Txn", between);
  first.heard->is_room_left = false;
  settle(*first.heard);
  EXPECT_TRUE(first.heard->answers.empty());
  const Running second = begin_call("/etcdserverpb.KV/Txn", between);
  settle(*second.heard);
  EXPECT_TRUE(second.heard->end.value().text.starts_with("the request was applied at revision"));
  first.heard->give_room();
  EXPECT_EQ(answer_of<pb::TxnResponse>(*first.heard).responses(1).response_range().kvs_size(), 4);
}

TEST_F(LargeAnswerTest, TransactionsWaitForTheMemoryOfTheirOperations) {
  fill_store(1, 1, {.transaction_bytes = 100 * operation_bytes, .operations_in_memory = 120});
  const auto begin_with = [this](int ranges) {
    pb::TxnRequest transaction;
    pb::TxnRequest& inner = *transaction.add_success()->mutable_request_txn();
    for (int count = 0; count < ranges; ++count) *inner.add_success()->mutable_request_range() = list_;
    return begin_call("/etcdserverpb.KV/Txn", transaction);
  };
  EXPECT_EQ(begin_with(120).heard->end.value().code, Status::Code::resource_exhausted);
  const Running first = begin_with(60);
  first.heard->is_room_left = false;
  for (int key = 0; key < 3; ++key)
    apply(etcd::only(kv::PutOperation{.key = "key" + std::to_string(key), .value = Bytes(500, 'x')}));
  const Running second = begin_with(110);
  const Running small = begin_with(20);
  settle(*second.heard);
  EXPECT_FALSE(second.heard->end.has_value());
  EXPECT_TRUE(small.heard->end.has_value());
  first.heard->give_room();
  settle(*second.heard);
  EXPECT_EQ(second.heard->last<pb::TxnResponse>().responses(0).response_txn().responses_size(), 110);
}

// A quadratic algorithm, which searches all earlier operations for each operation, would exceed this test's timeout.
TEST(Bulk, OfVeryManyOperationsIsFoundInTime) {
  kv::Txn all;
  for (int number = 0; number < 200'000; ++number) {
    const Bytes key = std::to_string(number);
    all.then.emplace_back().what.emplace<kv::PutOperation>().key = key;
    all.then.emplace_back().what.emplace<kv::RangeOperation>().keys.key = key;
  }
  EXPECT_FALSE(may_have_much_bulk(without_bulk(all)));
}

kv::Txn random_transaction(Random& random, int depth, kv::Revision earlier) {
  const auto coin = [&random] { return random.between(0, 1) == 1; };
  const auto key = [&random] { return Bytes(1, static_cast<char>('a' + random.between(0, 11))); };
  const auto keys = [&] { return kv::KeyRange{.key = key(), .end = coin() ? key() : coin() ? Bytes(kv::no_end) : ""}; };
  kv::Txn all;
  if (coin()) all.comparisons.push_back({.keys = {.key = key()}});
  for (auto* branch : {&all.then, &all.otherwise}) {
    for (auto left = random.between(0, 4); left > 0; --left) {
      auto& what = branch->emplace_back().what;
      const auto kind = random.between(depth == 0 ? 1 : 0, 8);
      if (kind == 0) {
        what = random_transaction(random, depth - 1, earlier);
      } else if (kind == 1) {
        what = kv::DeleteOperation{.keys = keys(), .wants_previous = coin()};
      } else if (kind <= 4) {
        what = kv::PutOperation{.key = key(), .value = key(), .wants_previous = coin()};
      } else {
        what = kv::RangeOperation{.keys = keys(),
                                  .revision = coin() && coin() ? earlier : 0,
                                  .limit = random.between(0, 3),
                                  .sorted_by = static_cast<kv::RangeOperation::SortedBy>(random.between(0, 4)),
                                  .is_descending = coin(),
                                  .has_limit_first = coin(),
                                  .without_values = coin(),
                                  .min_mod_revision = coin() && coin() ? earlier : 0};
      }
    }
  }
  return all;
}

// The reference is a second store, which runs each transaction unchanged and returns all its keys.
TEST_F(LargeAnswerTest, RebuiltAnswersAreThoseOfTheStore) {
  machines::MemoryKv model;
  static_cast<void>(model.apply({.index = {index_}, .data = encode(kv::RevisionCommand(kv::KeepHistory{}))}));
  Random random(7);
  kv::Revision earlier = 0;
  for (int round = 0; round < 400; ++round) {
    const kv::Txn request = random_transaction(random, 2, earlier);
    const auto trimmed = std::get<kv::TxnResult>(apply(without_bulk(request)));
    const Bytes whole = model.apply({.index = {index_}, .data = encode(kv::RevisionCommand(request))}).result;
    const auto told = std::make_shared<test::Told>(nullptr);
    LargeAnswers{group_->client, group_->pages, node::Allowance(round % 2 * mebibyte), node::Allowance(mebibyte)}.send(
        told, std::make_shared<HeldState>(group_->client), request, trimmed, LargeAnswers::Shape::transaction);
    const auto rebuilt = answer_of<pb::TxnResponse>(*told);
    pb::TxnResponse expected;
    fill(expected, std::get<kv::TxnResult>(*kv::decode_revision_outcome(whole)));
    group_->client.complete(*expected.mutable_header());
    ASSERT_EQ(rebuilt.SerializeAsString(), expected.SerializeAsString()) << "round " << round;
    if (round % 5 == 0) earlier = trimmed.revision;
  }
}

}  // namespace
}  // namespace zraft::etcd
