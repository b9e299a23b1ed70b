// SPDX-License-Identifier: Apache-2.0
//
// One host with a MemoryAccount: the logs of many groups, the capacity of the stores, and whether the account matches
// what the allocator reports.
#include "zraft/host/host_memory.h"

#include <gtest/gtest.h>
#include <malloc.h>

#include "test/host/caller.h"
#include "test/host/host_world.h"
#include "zraft/base/versions.h"
#include "zraft/kv/messages.h"
#include "zraft/kv/revisions.h"
#include "zraft/machines/memory_kv.h"

// NOLINTNEXTLINE(*-reserved-identifier, cert-dcl*, *-identifier-naming): a sanitizer replaces the allocator
extern "C" [[gnu::weak]] std::size_t __sanitizer_get_current_allocated_bytes();

namespace zraft::host::test {
namespace {

class CountingStore final : public machines::MemoryKv {
 public:
  explicit CountingStore(int& snapshots)
      : MemoryKv({}, machines::Revisions::counted, machines::make_value_cache(0)), snapshots_(snapshots) {}

  Result<node::SnapshotTask> snapshot() override {
    ++snapshots_;
    return MemoryKv::snapshot();
  }

 private:
  int& snapshots_;
};

class MemoryOfAHost : public ::testing::Test {
 protected:
  using Kind = node::MemoryKind;
  static constexpr std::int64_t mebibyte = 1 << 20;

  void start(std::uint64_t limit) {
    account_ = std::make_shared<node::MemoryAccount>(limit);
    world_.options.memory = host_memory_of(account_);
    world_.options.quota_bytes = limit / 3;
    world_.backends["counted"] = [this] { return std::make_unique<CountingStore>(snapshots_); };
    world_.must_start();
    create("kv");
  }
  void create(const std::string& group) {
    net::StartPeer peer = lone_peer(group, ++groups_);
    peer.backend = "counted";
    peer.version = versions::newest;
    ASSERT_EQ(world_.told(peer).error.code, Code::ok);
    world_.run(Duration::milliseconds(100));  // wait until the group has its version
  }
  static Bytes key_of(int number, std::size_t size) {
    Bytes key = std::to_string(number);
    key.resize(size, 'k');
    return key;
  }
  // Puts `count` keys in one transaction. Returns false if the store refuses it.
  bool put(int first, int count, std::size_t key_bytes, std::size_t value_bytes, const std::string& group = "kv") {
    kv::Txn all;
    for (int number = first; number < first + count; ++number) {
      all.then.push_back({kv::PutOperation{.key = key_of(number, key_bytes), .value = Bytes(value_bytes, 'v')}});
    }
    return run(std::move(all), group);
  }
  void delete_all() {
    kv::Txn all;
    all.then.push_back({kv::DeleteOperation{.keys = {.key = Bytes(kv::no_end), .end = Bytes(kv::no_end)}}});
    EXPECT_TRUE(run(std::move(all), "kv"));
  }
  void compact() {
    const net::Reply reply =
        world_.told(net::Query{.group = "kv", .data = encode(kv::RevisionQuery(kv::ReadStoreStatus{}))});
    const auto status = kv::decode_revision_answer(std::get<net::Data>(reply.body).data).value();
    world_.propose("kv", encode(kv::RevisionCommand(kv::Compact{std::get<kv::StoreStatus>(status).revision})));
  }
  net::Reply open_session() {
    return world_.told(net::OpenSession{.group = "kv", .nonce = {1, ++sessions_}, .session_timeout_ms = 3'600'000});
  }
  bool run(kv::Txn all, const std::string& group) {
    const net::Reply reply = world_.propose(group, encode(kv::RevisionCommand(std::move(all))));
    EXPECT_EQ(reply.error.code, Code::ok) << reply.error.text;
    const auto* data = std::get_if<net::Data>(&reply.body);
    return data != nullptr && std::holds_alternative<kv::TxnResult>(kv::decode_revision_outcome(data->data).value());
  }
  // Compares the account with the memory that the allocator gets back when the host ends. That frees all memory of the
  // host, and none of the simulated world.
  void expect_true_account() {
    const auto allocated = [] {
      const auto sanitized = &__sanitizer_get_current_allocated_bytes;
      return static_cast<double>(sanitized != nullptr ? sanitized() : ::mallinfo2().uordblks + ::mallinfo2().hblkhd);
    };
    const auto drawn = static_cast<double>(account_->drawn());
    const double before = allocated();
    world_.end();
    world_.run(Duration::seconds(1));
    const double held = before - allocated();
    EXPECT_LE(held, drawn * 1.1 + mebibyte);
    EXPECT_GE(held, drawn * 0.65);
    EXPECT_EQ(account_->drawn(), 0);
  }

  int snapshots_ = 0;  // the number of snapshots that the stores have begun
  HostWorld world_;
  std::shared_ptr<node::MemoryAccount> account_;
  std::uint64_t groups_ = 0;
  std::uint64_t sessions_ = 0;
};

TEST_F(MemoryOfAHost, QuietGroupsGiveUpTheirLogs) {
  start(16 * mebibyte);
  for (int group = 0; group < 16; ++group) {
    const std::string name = "g" + std::to_string(group);
    create(name);
    for (int number = 0; number < 20; ++number) {
      ASSERT_TRUE(put(number, 1, 10, 100'000, name));
      ASSERT_LE(account_->held(Kind::logs), 8 * mebibyte);
    }
  }
  const node::Allowance::Charge answers({account_, {.kind = Kind::answers}}, 14 * mebibyte);
  world_.run(Duration::seconds(2));
  EXPECT_LE(account_->held(Kind::logs), mebibyte / 4) << "without a further write";
}

TEST_F(MemoryOfAHost, GroupsEndBeforeTheMemoryDoes) {
  start(8 * mebibyte);
  const auto start_another = [this] {
    ++groups_;
    return world_.told(lone_peer("g" + std::to_string(groups_), groups_)).error;
  };
  Error refusal;
  while (refusal.code == Code::ok && groups_ < 600) refusal = start_another();
  EXPECT_EQ(refusal.code, Code::too_large) << refusal.text;
  EXPECT_GT(groups_, 200U);
  EXPECT_TRUE(put(0, 1, 10, 100));
  account_->set_limit(7 * mebibyte);
  const net::StartPeer replaced = lone_peer("g2", 2);
  ASSERT_EQ(world_.told(net::DestroyPeer{"g2", replaced.group_id, replaced.self}).error.code, Code::ok);
  EXPECT_EQ(world_.told(replaced).error.code, Code::ok) << "a member can be replaced";
  EXPECT_EQ(start_another().code, Code::too_large);
  account_->set_limit(16 * mebibyte);
  EXPECT_EQ(start_another().code, Code::ok);
  expect_true_account();
}

TEST_F(MemoryOfAHost, SessionsEndBeforeTheMemoryDoes) {
  start(8 * mebibyte);
  const node::SessionId first = std::get<net::SessionOpened>(open_session().body).session;
  Caller caller(world_);
  caller.greet();
  for (std::uint64_t id = 1; id <= 4'000; ++id) {
    caller.request(id, net::OpenSession{.group = "kv", .nonce = {2, id}, .session_timeout_ms = 3'600'000});
    if (id % 100 == 0) caller.run(Duration::milliseconds(100));
  }
  EXPECT_EQ(caller.reply_to(2'000).error.code, Code::ok);
  EXPECT_EQ(caller.reply_to(4'000).error.code, Code::busy);
  const net::SessionWrite write{
      .group = "kv", .session = first, .sequence = 1, .data = piece_of(kv::encode(kv::Command(kv::Put{"a", "1"})))};
  EXPECT_EQ(world_.told(write).error.code, Code::ok);
  EXPECT_NEAR(static_cast<double>(account_->held(Kind::stores)), mebibyte, mebibyte / 10.0);
}

TEST_F(MemoryOfAHost, IdleSessionsKeepNoCopiesOfALargeValue) {
  start(128 * mebibyte);
  const auto write = [this](node::SessionId session, const kv::Command& command) {
    const Piece data = piece_of(kv::encode(command));
    return world_.told(net::SessionWrite{.group = "kv", .session = session, .sequence = 1, .data = data});
  };
  const auto value_of = [](const net::Reply& reply) {
    return std::get<kv::Conflict>(kv::decode_outcome(std::get<net::Data>(reply.body).data).value()).actual.value();
  };
  const kv::Command conflict = kv::CompareAndPut{"a", std::nullopt, "1"};
  const Bytes value(40'000, 'v');
  ASSERT_EQ(world_.propose("kv", kv::encode(kv::Command(kv::Put{"a", value}))).error.code, Code::ok);
  std::vector<node::SessionId> all(200);
  for (node::SessionId& one : all) {
    one = std::get<net::SessionOpened>(open_session().body).session;
    EXPECT_EQ(value_of(write(one, conflict)), value);
  }
  EXPECT_LT(account_->held(Kind::stores), 300'000);
  delete_all();  // the comparison of `conflict` would now succeed
  EXPECT_EQ(value_of(write(all.front(), conflict)), value) << "there was room for the first";
  EXPECT_EQ(write(all.back(), conflict).error.code, Code::too_large);
  const kv::Command first = kv::CompareAndPut{"a", std::nullopt, "2"};
  const net::Reply reply = world_.propose("kv", kv::encode(first));
  EXPECT_TRUE(std::holds_alternative<kv::Done>(kv::decode_outcome(std::get<net::Data>(reply.body).data).value()));
}

TEST_F(MemoryOfAHost, ABatchOfSmallWritesThatFailGetsFewCopiesOfALargeValue) {
  start(128 * mebibyte);
  ASSERT_EQ(world_.propose("kv", kv::encode(kv::Command(kv::Put{"a", Bytes(mebibyte, 'v')}))).error.code, Code::ok);
  const node::SessionId session = std::get<net::SessionOpened>(open_session().body).session;
  const auto applied_of_batch = [&](std::uint64_t first, std::uint64_t acknowledged) {
    constexpr std::size_t count = 30;
    Bytes packed;
    for (std::size_t at = 0; at < count; ++at) {
      Encoder(packed).bytes(kv::encode(kv::Command(kv::CompareAndPut{"a", std::nullopt, "1"})));
    }
    const net::Reply reply = world_.told(net::SessionWrites{.group = "kv",
                                                            .session = session,
                                                            .sequence = first,
                                                            .acknowledged = acknowledged,
                                                            .commands = {piece_of(std::move(packed)), count}});
    return std::ranges::count_if(std::get<net::Results>(reply.body).each,
                                 [](const node::Settled& one) { return one.index != raft::Index{}; });
  };
  EXPECT_EQ(applied_of_batch(1, 0), 4);
  EXPECT_EQ(world_.told(net::SaveSnapshot{.group = "kv"}).error.code, Code::ok);
  world_.restart();
  world_.run(Duration::seconds(2));
  EXPECT_EQ(applied_of_batch(5, 0), 0) << "the snapshot has the sizes";
  EXPECT_EQ(applied_of_batch(5, 4), 4);
}

TEST_F(MemoryOfAHost, AGroupThatOutrunsItsSnapshotsWaitsAndOthersDoNot) {
  world_.options.max_segment_size = 16 * mebibyte;  // a further one would need the worker
  start(16 * mebibyte);
  create("other");
  EXPECT_TRUE(put(0, 1, 10, 1'000, "other"));
  EXPECT_TRUE(put(0, 1, 10, 1'000));
  world_.worker_gate().close();
  const auto write = [this](const std::string& group, const kv::Command& command) {
    return world_.told(net::Propose{group, kv::encode(command)}).error.code;
  };
  int written = 0;
  while (written < 200 && write("kv", kv::Put{key_of(written, 10), Bytes(60'000, 'v')}) == Code::ok) ++written;
  EXPECT_LE(account_->held(Kind::logs), 8 * mebibyte);
  EXPECT_GE(account_->held(Kind::logs), 7 * mebibyte);
  EXPECT_EQ(write("kv", kv::Delete{key_of(0, 10)}), Code::ok);
  EXPECT_EQ(write("other", kv::Put{"a", Bytes(60'000, 'v')}), Code::ok);
  world_.worker_gate().open();
  world_.run(Duration::seconds(1));
  EXPECT_EQ(write("kv", kv::Put{"a", Bytes(60'000, 'v')}), Code::ok);
}

TEST_F(MemoryOfAHost, TheQuotaLeavesRoomForTheSessionsAndForADeletion) {
  start(16 * mebibyte);
  const node::Allowance::Charge sessions(world_.options.memory->sessions, 4 * mebibyte);
  int keys = 0;
  for (; keys < 100'000 && put(keys, 200, 8, 0); keys += 200) world_.run(Duration::milliseconds(20));
  EXPECT_GT(keys, 10'000);
  EXPECT_GE(account_->free_for_long_lived(), 0);
  const std::int64_t reserved = account_->held(Kind::stores) + account_->held(Kind::reserve);
  delete_all();
  EXPECT_LE(account_->held(Kind::stores), reserved + 8'192);
  EXPECT_EQ(account_->held(Kind::reserve), 0);
}

TEST_F(MemoryOfAHost, ADeletionThatFreesNoMemoryMakesNoRoom) {
  start(64 * mebibyte);
  const node::Allowance::Charge sessions(world_.options.memory->sessions, 22 * mebibyte);
  const auto fill = [this](int first) {
    int keys = 0;
    for (; put(first + keys, 20, 5'000, 0); keys += 20) world_.run(Duration::milliseconds(10));
    return keys;
  };
  const int keys = fill(0);
  delete_all();
  EXPECT_TRUE(put(0, 1, 10, 0));
  compact();
  const node::Allowance::Charge more(world_.options.memory->sessions, 8 * mebibyte);
  EXPECT_LT(fill(keys), keys / 3);
}

TEST_F(MemoryOfAHost, TheQuotaFollowsTheLimit) {
  start(1'536 * mebibyte);
  const auto quota = [this] {
    return static_cast<double>(std::get<net::Status>(world_.told(net::GetStatus{"kv"}).body).peers.at(0).quota_bytes);
  };
  EXPECT_TRUE(put(0, 1, 10, 10));
  EXPECT_NEAR(quota(), 512 * mebibyte, 100);
  account_->set_limit(3'072 * mebibyte);
  EXPECT_TRUE(put(0, 1, 10, 10));  // after an entry, the leader checks the quota in force
  world_.run(Duration::seconds(1));
  EXPECT_NEAR(quota(), 1'024 * mebibyte, 100);
}

TEST_F(MemoryOfAHost, ASmallStoreCannotMakeAResultThatIsTooLargeForTheMemory) {
  start(128 * mebibyte);
  EXPECT_TRUE(put(0, 1, 10, 500'000));
  world_.run(Duration::seconds(1));
  kv::Txn gets;
  gets.then.assign(20, {kv::RangeOperation{.keys = {.key = key_of(0, 10)}}});
  EXPECT_FALSE(run(gets, "kv"));
}

TEST_F(MemoryOfAHost, AConnectionWithManyRequestsLeavesMemoryForAnother) {
  start(16 * mebibyte);
  world_.disk.set_settings({.latency_mean = Duration::seconds(1)});
  const net::Propose write{"kv", kv::encode(kv::Command(kv::Put{"a", Bytes(100'000, 'v')}))};
  Caller greedy(world_);
  Caller modest(world_, world_.world.add_host("c2"));
  greedy.greet();
  modest.greet();
  greedy.run();
  for (std::uint64_t id = 1; id <= 60; ++id) greedy.request(id, write);
  world_.run(Duration::milliseconds(50));
  modest.request(1, write);
  EXPECT_GE(account_->held(Kind::requests), 2 * mebibyte);
  EXPECT_LE(account_->held(Kind::requests), 4 * mebibyte);
  world_.disk.set_settings({});
  world_.run(Duration::seconds(10));
  EXPECT_TRUE(has(greedy.replies.at(0).error.text, "no memory for more requests"));
  EXPECT_EQ(modest.replies.at(0).error.code, Code::ok);
  EXPECT_EQ(account_->held(Kind::requests), 0);
}

TEST_F(MemoryOfAHost, AFullDiskBesideTheLogRefusesPutsAndADeletionStartsASnapshot) {
  world_.mounted.log = &world_.log_disk;
  start(1'024 * mebibyte);
  ASSERT_TRUE(put(0, 15, 10, 100'000) && put(15, 15, 10, 100'000));
  ASSERT_EQ(world_.told(net::SaveSnapshot{"kv"}).error.code, Code::ok);
  const auto write_for = [this](int tenths) {
    Code code = Code::ok;
    for (; tenths > 0; --tenths, world_.run(Duration::milliseconds(100))) {
      code = world_.told(net::Propose{"kv", kv::encode(kv::Command(kv::Put{"a", "b"}))}).error.code;
    }
    return code;
  };
  world_.disk.set_full(true);
  EXPECT_EQ(write_for(120), Code::no_space);
  const int before = snapshots_;
  delete_all();
  compact();
  EXPECT_NE(write_for(3), Code::ok);
  EXPECT_GT(snapshots_, before) << "only a snapshot frees the values";
  world_.disk.set_full(false);
  EXPECT_EQ(write_for(3), Code::ok);
}

// These values stay in memory after the snapshot, because together they are too small for a file of their own.
TEST_F(MemoryOfAHost, AValueThatStaysInMemoryKeepsNoEntryOfTheLog) {
  world_.options.log_bytes_retained = 0;
  start(1'024 * mebibyte);
  for (int done = 0; done < 150; done += 10) EXPECT_TRUE(put(done, 10, 50'000, 300));
  EXPECT_EQ(world_.told(net::SaveSnapshot{"kv"}).error.code, Code::ok);
  world_.run(Duration::seconds(1));
  expect_true_account();
}

TEST_F(MemoryOfAHost, TheAccountHasTheCopiesOfKeysWithAnOwner) {
  start(1'024 * mebibyte);
  world_.propose("kv", encode(kv::RevisionCommand(kv::GrantLease{1, 3'600})));
  for (int number = 0; number < 200; ++number) {
    EXPECT_TRUE(run({.then = {{kv::PutOperation{.key = key_of(number, 50'000), .lease = 1}}}}, "kv"));
  }
  EXPECT_NEAR(static_cast<double>(account_->held(Kind::stores)), 2 * 200 * 50'000, 200'000);
  expect_true_account();
}

struct Shape {
  int puts = 0;
  int keys = 0;  // a multiple of 100
  std::size_t key_bytes = 0;
  std::size_t value_bytes = 0;
  int deletes_every = 0;  // the number of puts between two deletions; 0 means never
};
class AccountOfAHost : public MemoryOfAHost, public ::testing::WithParamInterface<Shape> {};

TEST_P(AccountOfAHost, HasWhatTheAllocatorHas) {
  const Shape shape = GetParam();
  start(1'024 * mebibyte);
  for (int done = 0; done < shape.puts;) {
    ASSERT_TRUE(put(done % shape.keys, 100, shape.key_bytes, shape.value_bytes));
    done += 100;
    if (shape.deletes_every != 0 && done % shape.deletes_every == 0) delete_all();
  }
  expect_true_account();
}
INSTANTIATE_TEST_SUITE_P(Shapes, AccountOfAHost,
                         ::testing::Values(Shape{40'000, 40'000, 8, 0}, Shape{40'000, 40'000, 8, 0, 40'000},
                                           Shape{20'000, 20'000, 60, 256, 20'000}, Shape{40'000, 100, 20, 10},
                                           Shape{20'000, 100, 40, 10, 100}, Shape{2'000, 2'000, 2'000, 8, 2'000},
                                           Shape{6'000, 6'000, 20, 600}, Shape{1'500, 1'500, 20, 4'000}));

class RandomAccount : public MemoryOfAHost, public ::testing::WithParamInterface<std::uint64_t> {};

TEST_P(RandomAccount, HasWhatTheAllocatorHas) {
  Random dice(GetParam());
  const auto one_of = [&dice](std::initializer_list<std::size_t> all) { return all.begin()[dice.below(all.size())]; };
  const std::size_t key_bytes = one_of({8, 40, 64, 65, 500, 5'000});
  const std::size_t keys = one_of({100, 2'000, 100'000});
  const std::size_t value_bytes = one_of({0, 20, 256, 300, 3'000});
  const std::int64_t lease = dice.between(0, 1);
  start(one_of({128, 1'024}) * mebibyte);
  world_.propose("kv", encode(kv::RevisionCommand(kv::GrantLease{1, 3'600})));
  for (std::size_t bytes = 0; bytes < 6 * mebibyte; bytes += 100 * (200 + key_bytes + value_bytes)) {
    kv::Txn all;
    const auto first = static_cast<int>(dice.below(keys / 100) * 100);
    const std::uint64_t kind = dice.below(8);
    for (int number = first; number < first + 100; ++number) {
      const Bytes key = key_of(number, key_bytes);
      const kv::PutOperation put{
          .key = key, .value = Bytes(kind == 1 ? 0 : value_bytes, 'v'), .lease = lease, .keeps_value = kind == 1};
      all.then.push_back(kind == 0 ? kv::Operation{kv::DeleteOperation{.keys = {.key = key}}} : kv::Operation{put});
    }
    run(std::move(all), "kv");
    if (dice.below(100) == 0) delete_all();
    if (dice.below(200) == 0) compact();
  }
  world_.run(Duration::seconds(1));
  expect_true_account();
}
INSTANTIATE_TEST_SUITE_P(Seeds, RandomAccount, ::testing::Range<std::uint64_t>(1, 13));

TEST_F(MemoryOfAHost, ClientsGiveWayToTheStoreAndDoNotLowerItsQuota) {
  start(64 * mebibyte);
  Caller client(world_);
  client.greet();
  client.run();
  const node::Allowance::Charge others(world_.options.memory->connections, 22 * mebibyte);
  world_.run(Duration::seconds(2));
  EXPECT_EQ(world_.host().load().client_links, 1U);
  for (int keys = 0; keys < 2'400; keys += 20) {
    ASSERT_TRUE(put(keys, 20, 5'000, 0)) << keys;
    world_.run(Duration::milliseconds(10));
  }
  world_.run(Duration::seconds(2));
  EXPECT_EQ(world_.host().load().client_links, 0U);
}

TEST_F(MemoryOfAHost, WatchesGiveWayToTheStoreAndOtherClientsStay) {
  start(64 * mebibyte);
  Caller watcher(world_);
  Caller reader(world_, world_.world.add_host("reader"));
  watcher.greet();
  reader.greet();
  watcher.request(1, net::Watch{.group = "kv", .is_persistent = true, .query = encode(kv::Query(kv::Get{"a"}))});
  ASSERT_EQ(watcher.reply_to(1).error.code, Code::ok);
  const node::Allowance::Charge others(world_.options.memory->watches, 22 * mebibyte);
  world_.run(Duration::seconds(2));
  EXPECT_FALSE(watcher.is_closed());
  for (int keys = 0; keys < 2'400; keys += 20) {
    ASSERT_TRUE(put(keys, 20, 5'000, 0)) << keys;
    world_.run(Duration::milliseconds(10));
  }
  world_.run(Duration::seconds(2));
  EXPECT_TRUE(watcher.is_closed());
  EXPECT_FALSE(reader.is_closed());
}

}  // namespace
}  // namespace zraft::host::test
