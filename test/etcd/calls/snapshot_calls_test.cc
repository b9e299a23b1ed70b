// SPDX-License-Identifier: Apache-2.0
//
// The method Snapshot. A small reader of bbolt's files follows every page from the head.
#include "zraft/etcd/calls/snapshot_calls.h"

#include <map>
#include <set>

#include "test/etcd/calls/one_node.h"
#include "zraft/base/codec.h"
#include "zraft/base/versions.h"
#include "zraft/etcd/files/bolt_file.h"
#include "zraft/etcd/files/sha256.h"
#include "zraft/etcd/group/operations.h"
#include "zraft/etcd/messages/rpc.pb.h"
#include "zraft/kv/messages.h"

namespace zraft::etcd {
namespace {

using Items = std::vector<bolt::Item>;

class BoltReader {
 public:
  explicit BoltReader(BytesView file) : file_(file) {}

  [[nodiscard]] std::uint64_t number(std::size_t at, std::size_t size) const {
    std::uint64_t value = 0;
    for (std::size_t byte = size; byte-- > 0;) value = value << 8 | static_cast<unsigned char>(file_.at(at + byte));
    return value;
  }
  // The items of the tree below this page, in their order.
  Items read(std::uint64_t page) {
    const std::size_t start = page * bolt::page_size;
    EXPECT_EQ(number(start, 8), page);
    for (std::uint64_t more = 0; more <= number(start + 12, 4); ++more) {
      EXPECT_TRUE(seen.insert(page + more).second) << "two ways lead to page " << page + more;
    }
    const bool is_leaf = number(start + 8, 2) == 2;
    EXPECT_TRUE(is_leaf || number(start + 10, 2) >= 2) << "the branch " << page << " has one child";
    Items items;
    for (std::uint64_t item = 0; item < number(start + 10, 2); ++item) {
      const std::size_t head = start + 16 + item * 16;
      if (is_leaf) {
        const std::size_t key = head + number(head + 4, 4);
        const std::size_t key_size = number(head + 8, 4);
        items.push_back({.key = Bytes(file_.substr(key, key_size)),
                         .value = Bytes(file_.substr(key + key_size, number(head + 12, 4)))});
        continue;
      }
      const Items below = read(number(head + 8, 8));
      EXPECT_EQ(below.front().key, file_.substr(head + number(head, 4), number(head + 4, 4)));
      items.insert(items.end(), below.begin(), below.end());
    }
    return items;
  }
  std::map<Bytes, Items> buckets() {
    std::map<Bytes, Items> all;
    for (const bolt::Item& bucket : read(number(16 + 16, 8))) {
      Decoder place(bucket.value);
      const std::uint64_t root = place.u64();
      all[bucket.key] = root == 0 ? Items() : read(root);
    }
    return all;
  }

  std::set<std::uint64_t> seen = {0, 1, 2};  // the pages visited so far

 private:
  BytesView file_;
};

class SnapshotCalls : public test::OneNode {
 protected:
  void SetUp() override {
    serve_group();
    add_snapshot_calls(methods_, *group_);
    apply(kv::KeepHistory{});
  }
  Running begin() { return begin_call("/etcdserverpb.Maintenance/Snapshot", etcdserverpb::SnapshotRequest()); }
  void settle() {
    for (int steps = 0; steps < 200; ++steps) {
      serve();
      wait_ms(1);
    }
  }
  kv::Revision put(const std::vector<std::pair<Bytes, Bytes>>& pairs, std::int64_t lease = 0) {
    kv::Txn all;
    for (const auto& [key, value] : pairs) {
      auto& put = all.then.emplace_back().what.emplace<kv::PutOperation>();
      put.key = key;
      put.value = value;
      put.lease = lease;
    }
    return std::get<kv::TxnResult>(apply(all)).revision;
  }
  // The file, without the checksum at its end.
  static Bytes file_of(const test::Told& heard) {
    EXPECT_TRUE(heard.end && heard.end->code == Status::Code::ok) << (heard.end ? heard.end->text : "no end");
    Bytes file;
    Sha256 sum;
    for (const std::string& each : heard.answers) {
      etcdserverpb::SnapshotResponse answer;
      EXPECT_TRUE(answer.ParseFromString(each));
      if (&each == &heard.answers.back()) {
        EXPECT_EQ(answer.blob(), sum.end());
        EXPECT_EQ(answer.remaining_bytes(), 0U);
        continue;
      }
      file += answer.blob();
      sum.add(answer.blob());
    }
    return file;
  }
};

TEST_F(SnapshotCalls, TheFileHasAllKeysAtOneRevision) {
  constexpr std::int64_t lease = 0x1234;
  apply(kv::GrantLease{.lease = lease, .seconds = 60});
  const kv::Revision first = put({{"b", "1"}, {"a", "2"}});
  std::map<Bytes, Bytes> wanted{{"a", "2"}, {"b", "1"}, {"leased", "x"}, {"large", Bytes(100'000, 'v')}};
  put({{"leased", "x"}}, lease);
  put({{"large", wanted["large"]}});
  for (int number = 0; number < 9000; ++number) {
    const Bytes key = "key" + std::to_string(number);
    wanted[key] = Bytes(static_cast<std::size_t>(number % 400), 'x');
    put({{key, wanted[key]}});
  }
  apply(etcd::only(kv::DeleteOperation{.keys = {.key = "key8999"}}));
  wanted.erase("key8999");
  const auto [heard, call] = begin();
  for (int steps = 0; steps < 200 && heard->answers.empty(); ++steps) {
    serve();
    wait_ms(1);
  }
  put({{"later", "1"}, {"a", "3"}});  // while the file is sent
  settle();

  const Bytes file = file_of(*heard);
  BoltReader reader(file);
  const auto buckets = reader.buckets();
  EXPECT_EQ(reader.seen.size() * bolt::page_size, file.size());
  EXPECT_EQ(reader.number(16 + 40, 8) * bolt::page_size, file.size());
  EXPECT_EQ(buckets.size(), 10U);

  std::map<Bytes, Bytes> found;
  Bytes before;
  for (const bolt::Item& item : buckets.at("key")) {
    EXPECT_LT(before, item.key);
    before = item.key;
    if (item.key.ends_with('t') && item.value.empty()) continue;
    mvccpb::KeyValue record;
    ASSERT_TRUE(record.ParseFromString(item.value));
    found[record.key()] = record.value();
    if (record.key() == "leased") {
      EXPECT_EQ(record.lease(), lease);
    }
  }
  EXPECT_TRUE(found == wanted);
  // The first two records are two changes of one revision, so their keys differ only in the sub-revision.
  const Bytes revision(1, static_cast<char>(first.value));
  EXPECT_EQ(buckets.at("key")[0].key, Bytes(7, '\0') + revision + '_' + Bytes(8, '\0'));
  EXPECT_EQ(buckets.at("key")[1].key, Bytes(7, '\0') + revision + '_' + Bytes(7, '\0') + '\1');

  ASSERT_EQ(buckets.at("lease").size(), 1U);
  EXPECT_EQ(buckets.at("lease")[0].key, Bytes(6, '\0') + "\x12\x34");
  etcdserverpb::StoredLease stored;
  ASSERT_TRUE(stored.ParseFromString(buckets.at("lease")[0].value));
  EXPECT_EQ(stored.id(), lease);
  EXPECT_EQ(stored.ttl(), 60);
}

// Keys of 900 bytes make four children fill a branch, so few items give several levels.
TEST(BoltFile, EachBranchHasTwoChildren) {
  Items items;
  for (int number = 100; number < 190; ++number) {
    items.push_back({.key = Bytes(900, 'k') + std::to_string(number), .value = Bytes(2000, 'v')});
    const bolt::Bucket bucket = bolt::bucket_of(bolt::first_page, items);
    const Bytes file = Bytes(bolt::first_page * bolt::page_size, '\0') + bucket.pages;
    EXPECT_EQ(BoltReader(file).read(bucket.root).size(), items.size());
  }
}

TEST_F(SnapshotCalls, TheFileHasTheLeaseOfEachKey) {
  for (const std::int64_t lease : {7, 20, -5}) apply(kv::GrantLease{.lease = lease, .seconds = 600});
  put({{"leased", "x"}}, 7);  // a session has this id too
  put({{"negative", "x"}}, -5);
  put({{"revoked meanwhile", "x"}}, 20);
  for (const std::uint64_t session : {7, 8}) {
    const Bytes command = encode(kv::Command(kv::Put{.key = "session" + std::to_string(session), .value = "x"}));
    static_cast<void>(store_.apply({.index = {++index_}, .data = command, .session = {session}, .is_ephemeral = true}));
  }
  before_each_read_ = [this] {
    if (query_ == encode(kv::RevisionQuery(kv::ReadLeases{.after = -1}))) apply(kv::RevokeLease{20});
  };
  const auto [heard, call] = begin();
  settle();
  const Bytes file = file_of(*heard);
  const auto buckets = BoltReader(file).buckets();
  std::map<std::int64_t, std::int64_t> leases;
  for (const bolt::Item& item : buckets.at("lease")) {
    etcdserverpb::StoredLease stored;
    ASSERT_TRUE(stored.ParseFromString(item.value));
    leases[stored.id()] = stored.ttl();
  }
  std::map<Bytes, std::int64_t> seconds;
  for (const bolt::Item& item : buckets.at("key")) {
    mvccpb::KeyValue record;
    ASSERT_TRUE(record.ParseFromString(item.value));
    seconds[record.key()] = leases[record.lease()];
  }
  const decltype(seconds) wanted{
      {"leased", 600}, {"negative", 600}, {"revoked meanwhile", 5}, {"session7", 5}, {"session8", 5}};
  EXPECT_EQ(seconds, wanted);
}

TEST_F(SnapshotCalls, NeedsNoMajority) {
  put({{"a", "1"}});
  const auto [heard, call] = begin();
  for (int steps = 0; steps < 300 && !heard->end; ++steps) {
    for (const Ask& ask : fresh()) {
      if (!ask.is<net::Query>()) continue;
      const net::Consistency consistency = ask.body<net::Query>().consistency;
      if (consistency != net::Consistency::bounded && consistency != net::Consistency::stale) continue;
      reply(ask, net::Data{store_.query(ask.body<net::Query>().data)->result});
    }
    wait_ms(10);
  }
  const Bytes file = file_of(*heard);
  ASSERT_FALSE(file.empty());
  EXPECT_EQ(BoltReader(file).buckets().at("key").size(), 1U);
}

TEST_F(SnapshotCalls, AnEmptyStoreHasAFileToo) {
  const auto [heard, call] = begin();
  settle();
  const Bytes file = file_of(*heard);
  BoltReader reader(file);
  EXPECT_TRUE(reader.buckets().at("key").empty());
  EXPECT_EQ(reader.seen.size() * bolt::page_size, file.size());
}

TEST_F(SnapshotCalls, EndsWhileALeaseIsRenewedAllTheTime) {
  apply(kv::GrantLease{.lease = 1, .seconds = 60});
  before_each_read_ = [this] { apply(kv::RenewLeases{{1}}); };
  const auto [heard, call] = begin();
  settle();
  const Bytes file = file_of(*heard);
  ASSERT_FALSE(file.empty());
  EXPECT_EQ(BoltReader(file).buckets().at("lease").size(), 1U);
}

TEST_F(SnapshotCalls, ASecondRequestIsRefusedAndTakesNoPlace) {
  for (int count = 0; count < 10; ++count) {
    const auto [heard, call] = begin();
    call->on_message(etcdserverpb::SnapshotRequest());
    ASSERT_TRUE(heard->end);
    EXPECT_EQ(heard->end->text, "this method takes one request, not several");
  }
  const auto [heard, call] = begin();
  settle();
  EXPECT_FALSE(file_of(*heard).empty());
}

TEST_F(SnapshotCalls, AClientThatDoesNotReadGetsNoMore) {
  for (int number = 0; number < 100; ++number) put({{"key" + std::to_string(number), Bytes(100'000, 'x')}});
  const auto [heard, call] = begin();
  heard->unread = std::size_t{100} << 20;
  settle();
  const std::size_t sent = heard->answers.size();
  EXPECT_FALSE(heard->end);
  EXPECT_LT(sent, 5U);
  heard->unread = 0;
  call->on_drained();
  settle();
  EXPECT_GT(file_of(*heard).size(), 10'000'000U);
}

TEST_F(SnapshotCalls, AClientThatHasStoppedGivesUpItsPlace) {
  for (int number = 0; number < 100; ++number) put({{"key" + std::to_string(number), Bytes(100'000, 'x')}});
  const auto [heard, call] = begin();
  heard->unread = std::size_t{100} << 20;
  settle();
  wait_ms(119'000);
  EXPECT_FALSE(heard->end);
  wait_ms(2'000);
  ASSERT_TRUE(heard->end);
  EXPECT_EQ(heard->end->code, Status::Code::deadline_exceeded);
}

TEST_F(SnapshotCalls, OutlastsWritesAndCompactions) {
  version_ = versions::newest;
  for (int number = 0; number < 30; ++number) put({{"key" + std::to_string(number), Bytes(100'000, 'x')}});
  before_each_read_ = [this] { apply(kv::Compact{put({{"key9", "new"}})}); };
  const auto [heard, call] = begin();
  settle();
  EXPECT_EQ(BoltReader(file_of(*heard)).buckets().at("key").size(), 30U);
}

TEST_F(SnapshotCalls, TheLastRecordHasTheRevisionOfTheStoreAlsoAfterADeletion) {
  put({{"kept", "1"}, {"lock", "1"}});
  const auto erased = std::get<kv::TxnResult>(apply(etcd::only(kv::DeleteOperation{.keys = {.key = "lock"}})));
  const auto [heard, call] = begin();
  settle();
  const Items keys = BoltReader(file_of(*heard)).buckets().at("key");
  ASSERT_EQ(keys.size(), 2U);
  EXPECT_EQ(keys[1].key, Bytes(7, '\0') + static_cast<char>(erased.revision.value) + '_' + Bytes(8, '\0') + 't');
}

TEST_F(SnapshotCalls, ItEndsWithAReasonIfNoStateIsHeldAndTheHistoryIsTooShort) {
  refuse_read_ = [](const kv::RevisionQuery& query) {
    return std::holds_alternative<kv::Hold>(query) ? Error{Code::not_found, "no member"} : Error();
  };
  for (int number = 0; number < 100; ++number) put({{"key" + std::to_string(number), Bytes(100'000, 'x')}});
  const auto [heard, call] = begin();
  heard->unread = std::size_t{100} << 20;
  settle();
  const kv::Revision newest = put({{"key99", "new"}});
  apply(kv::Compact{newest});
  heard->unread = 0;
  call->on_drained();
  settle();
  ASSERT_TRUE(heard->end);
  EXPECT_EQ(heard->end->code, Status::Code::out_of_range);
  EXPECT_TRUE(heard->end->text.starts_with("this node could not hold the state")) << heard->end->text;
}

TEST_F(SnapshotCalls, TheNumberOfSnapshotsAtATimeIsLimited) {
  std::vector<Running> all;
  for (int number = 0; number < 5; ++number) all.push_back(begin());
  ASSERT_TRUE(all.back().heard->end);
  EXPECT_EQ(all.back().heard->end->code, Status::Code::resource_exhausted);
  EXPECT_FALSE(all.front().heard->end);
  all.clear();
  EXPECT_FALSE(begin().heard->end);
}

}  // namespace
}  // namespace zraft::etcd
