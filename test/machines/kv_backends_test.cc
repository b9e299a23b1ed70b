// SPDX-License-Identifier: Apache-2.0
//
// Tests for every backend: the effect of each command and query; limits are checked only when a command is admitted;
// equal commands give equal stores, whatever their limits; and a snapshot reproduces the store.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>

#include "test/machines/backends.h"
#include "test/machines/memory_snapshot.h"
#include "zraft/base/random.h"

namespace zraft::machines {
namespace {

template <class Backend>
class KvBackend : public testing::Test {
 public:
  using Store = test::Store<Backend>;
};
TYPED_TEST_SUITE(KvBackend, test::Backends, test::BackendNames);

TYPED_TEST(KvBackend, ReturnsAWrittenValue) {
  typename TestFixture::Store store;
  EXPECT_EQ(store.ask(Get{"k"}), kv::Answer(Absent{}));
  EXPECT_EQ(store.apply(Put{"k", "v"}), kv::Outcome(Done{1, false}));
  EXPECT_EQ(store.ask(Get{"k"}), kv::Answer(Found{1, "v"}));
  EXPECT_EQ(store.apply(Put{"k", ""}), kv::Outcome(Done{2, true}));
  EXPECT_EQ(store.ask(Get{"k"}), kv::Answer(Found{2, ""}));
}

TYPED_TEST(KvBackend, ADeleteReportsWhetherTheKeyExisted) {
  typename TestFixture::Store store;
  store.apply(Put{"k", "v"});
  EXPECT_EQ(store.apply(Delete{"k"}), kv::Outcome(Done{2, true}));
  EXPECT_EQ(store.apply(Delete{"k"}), kv::Outcome(Done{3, false}));
  EXPECT_EQ(store.ask(Get{"k"}), kv::Answer(Absent{}));
}

TYPED_TEST(KvBackend, ComparesBeforeItWrites) {
  typename TestFixture::Store store;
  EXPECT_EQ(store.apply(CompareAndPut{"k", "a", "b"}), kv::Outcome(Conflict{std::nullopt}));
  EXPECT_EQ(store.apply(CompareAndPut{"k", std::nullopt, "a"}), kv::Outcome(Done{2, false}));
  EXPECT_EQ(store.apply(CompareAndPut{"k", std::nullopt, "b"}), kv::Outcome(Conflict{"a"}));
  EXPECT_EQ(store.apply(CompareAndPut{"k", "x", "b"}), kv::Outcome(Conflict{"a"}));
  EXPECT_EQ(store.ask(Get{"k"}), kv::Answer(Found{2, "a"}));
  EXPECT_EQ(store.apply(CompareAndPut{"k", "a", "b"}), kv::Outcome(Done{5, true}));
  EXPECT_EQ(store.ask(Get{"k"}), kv::Answer(Found{5, "b"}));
}

TYPED_TEST(KvBackend, DistinguishesAnEmptyValueFromAMissingKey) {
  typename TestFixture::Store store;
  EXPECT_EQ(store.apply(CompareAndPut{"k", "", "v"}), kv::Outcome(Conflict{std::nullopt}));
  store.apply(Put{"k", ""});
  EXPECT_EQ(store.apply(CompareAndPut{"k", std::nullopt, "v"}), kv::Outcome(Conflict{""}));
  EXPECT_EQ(store.apply(CompareAndPut{"k", "", "v"}), kv::Outcome(Done{4, true}));
}

TYPED_TEST(KvBackend, ScansAPrefixInTheOrderOfTheBytes) {
  typename TestFixture::Store store;
  for (const Bytes key : {"b", "a2", "a", "a1", "\xff", "B"}) store.apply(Put{key, "v"});
  EXPECT_EQ(store.keys(Scan{}), (std::vector<Bytes>{"B", "a", "a1", "a2", "b", "\xff"}));
  EXPECT_EQ(store.keys(Scan{.prefix = "a"}), (std::vector<Bytes>{"a", "a1", "a2"}));
  EXPECT_EQ(store.keys(Scan{.prefix = "a", .start_after = "a1"}), (std::vector<Bytes>{"a2"}));
  EXPECT_EQ(store.keys(Scan{.prefix = "a", .start_after = "B"}), (std::vector<Bytes>{"a", "a1", "a2"}));
  EXPECT_EQ(store.keys(Scan{.prefix = "a", .start_after = "c"}), std::vector<Bytes>{});
  EXPECT_EQ(store.keys(Scan{.prefix = "none"}), std::vector<Bytes>{});
}

TYPED_TEST(KvBackend, CountsAPrefix) {
  typename TestFixture::Store store;
  for (const Bytes key : {"a", "a1", "b"}) store.apply(Put{key, "v"});
  EXPECT_EQ(store.ask(Count{}), kv::Answer(Counted{3}));
  EXPECT_EQ(store.ask(Count{"a"}), kv::Answer(Counted{2}));
  EXPECT_EQ(store.ask(Count{"c"}), kv::Answer(Counted{0}));
}

TYPED_TEST(KvBackend, APageReportsThatMoreKeysFollow) {
  typename TestFixture::Store store;
  for (const Bytes key : {"a1", "a2", "a3", "b"}) store.apply(Put{key, "v"});
  EXPECT_EQ(store.ask(Scan{.prefix = "a", .limit = 2}),
            kv::Answer(Page{.more = true, .items = {{1, "a1", "v"}, {2, "a2", "v"}}}));
  EXPECT_EQ(store.ask(Scan{.prefix = "a", .start_after = "a2", .limit = 2}),
            kv::Answer(Page{.more = false, .items = {{3, "a3", "v"}}}));
  EXPECT_EQ(std::get<Page>(store.ask(Scan{.prefix = "a", .limit = 3})).more, false);
}

TYPED_TEST(KvBackend, LimitsTheSizeOfAPage) {
  typename TestFixture::Store store({.page_bytes_max = 110});
  for (const Bytes key : {"1", "2", "3", "4"}) store.apply(Put{key, Bytes(30, 'v')});
  EXPECT_EQ(store.keys(Scan{}), (std::vector<Bytes>{"1", "2"}));
  EXPECT_TRUE(std::get<Page>(store.ask(Scan{})).more);
  store.apply(Put{"3", Bytes(1000, 'v')});
  EXPECT_EQ(store.keys(Scan{.start_after = "2"}), (std::vector<Bytes>{"3"}));
  EXPECT_EQ(store.keys(Scan{.start_after = "3"}), (std::vector<Bytes>{"4"}));
}

TYPED_TEST(KvBackend, RefusesOversizedCommandsBeforeTheLog) {
  const typename TestFixture::Store store({.key_bytes_max = 4, .value_bytes_max = 8});
  const node::StateMachine& machine = *store.machine;
  EXPECT_TRUE(machine.admit(encode(kv::Command(Put{"1234", "12345678"}))).has_value());
  EXPECT_TRUE(machine.admit(encode(kv::Command(Delete{"1234"}))).has_value());
  const Result<> key = machine.admit(encode(kv::Command(Put{"12345", ""})));
  EXPECT_EQ(key.error().code, Code::too_large);
  EXPECT_EQ(key.error().text, "the key has 5 bytes, the limit is 4: make it smaller or raise key_bytes_max");
  EXPECT_EQ(machine.admit(encode(kv::Command(Delete{"12345"}))).error().code, Code::too_large);
  EXPECT_EQ(machine.admit(encode(kv::Command(Put{"k", "123456789"}))).error().text,
            "the value has 9 bytes, the limit is 8: make it smaller or raise value_bytes_max");
  EXPECT_EQ(machine.admit(encode(kv::Command(CompareAndPut{"k", "123456789", ""}))).error().code, Code::too_large);
  EXPECT_EQ(machine.admit(encode(kv::Command(CompareAndPut{"k", "", "123456789"}))).error().code, Code::too_large);
  EXPECT_EQ(machine.admit(encode(kv::Command(CompareAndDelete{"12345", 1}))).error().code, Code::too_large);
  EXPECT_EQ(machine.admit(encode(kv::Command(Put{"", "v"}))).error().code, Code::bad_request);
  EXPECT_EQ(machine.admit(encode(kv::Command(Transaction().if_value("k", "123456789")))).error().code, Code::too_large);
  EXPECT_EQ(machine.admit(encode(kv::Command(Transaction().if_absent("12345")))).error().code, Code::too_large);
  EXPECT_EQ(machine.admit(encode(kv::Command(Transaction().put("k", "123456789")))).error().code, Code::too_large);
  EXPECT_EQ(machine.admit(encode(kv::Command(Transaction().put("12345", "")))).error().code, Code::too_large);
  EXPECT_EQ(machine.admit(encode(kv::Command(Transaction().remove("k").put("k", "")))).error().code, Code::bad_request);
  EXPECT_EQ(machine.admit("nonsense").error().code, Code::bad_request);
}

TYPED_TEST(KvBackend, AllowsKeysOf64KiBAndValuesOf1MiBByDefault) {
  const typename TestFixture::Store store;
  const node::StateMachine& machine = *store.machine;
  EXPECT_TRUE(machine.admit(encode(kv::Command(Put{Bytes(65536, 'k'), Bytes(1048576, 'v')}))).has_value());
  EXPECT_FALSE(machine.admit(encode(kv::Command(Put{Bytes(65537, 'k'), "v"}))).has_value());
  EXPECT_FALSE(machine.admit(encode(kv::Command(Put{"k", Bytes(1048577, 'v')}))).has_value());
}

TEST(KvLimits, NamesAnInvalidLimit) {
  EXPECT_TRUE(KvLimits{}.valid().has_value());
  EXPECT_EQ(KvLimits{.key_bytes_max = 0}.valid().error().text, "key_bytes_max is 0: give 1 to 33554432 bytes");
  EXPECT_EQ(KvLimits{.value_bytes_max = 33554433}.valid().error().code, Code::bad_request);
  EXPECT_EQ(KvLimits{.page_bytes_max = 0}.valid().error().code, Code::bad_request);
}

TYPED_TEST(KvBackend, ATransactionAppliesAllItsWritesOrNone) {
  typename TestFixture::Store store;
  store.apply(Put{"from", "10"});
  const auto move = [] {
    return Transaction().if_value("from", "10").if_absent("done").put("from", "3").put("to", "7");
  };
  EXPECT_EQ(store.apply(move().put("done", "")), kv::Outcome(Done{2, true}));
  EXPECT_EQ(store.keys(Scan{}), (std::vector<Bytes>{"done", "from", "to"}));
  EXPECT_EQ(store.changes.size(), 3U);
  EXPECT_EQ(store.ask(Get{"from"}), kv::Answer(Found{2, "3"}));
  const std::uint64_t before = store.digest();
  EXPECT_EQ(store.apply(move()), kv::Outcome(Conflict{"3", 0}));
  EXPECT_EQ(store.apply(Transaction().if_value("from", "3").if_absent("done").remove("from")),
            kv::Outcome(Conflict{"", 1}));
  EXPECT_EQ(store.apply(Transaction().if_exists("none").remove("from")), kv::Outcome(Conflict{std::nullopt, 0}));
  EXPECT_EQ(store.apply(Transaction().if_version("from", 1).remove("from")), kv::Outcome(Conflict{"3", 0}));
  EXPECT_TRUE(store.changes.empty());
  EXPECT_EQ(store.digest(), before);
  EXPECT_EQ(store.apply(Transaction().if_version("from", 2).if_exists("to").remove("from").remove("none")),
            kv::Outcome(Done{7, true}));
  EXPECT_EQ(store.keys(Scan{}), (std::vector<Bytes>{"done", "to"}));
  EXPECT_EQ(std::get<Refused>(store.apply(Transaction().put("k", "v").remove("k"))).error.code, Code::bad_request);
  EXPECT_EQ(store.apply(Transaction()), kv::Outcome(Done{9, false}));
}

TYPED_TEST(KvBackend, KeysOfATransactionInASessionAreDeletedWithIt) {
  typename TestFixture::Store store;
  store.apply(Transaction().put("a", "").put("b", ""), 7);
  EXPECT_EQ(store.expire(7).size(), 2U);
  EXPECT_EQ(store.ask(Count{}), kv::Answer(Counted{0}));
}

TYPED_TEST(KvBackend, RefusesInvalidCommandsAndChangesNothing) {
  typename TestFixture::Store store;
  store.apply(Put{"k", "v"});
  const std::uint64_t before = store.digest();
  EXPECT_EQ(std::get<Refused>(store.apply_bytes("nonsense")).error.code, Code::bad_request);
  EXPECT_EQ(std::get<Refused>(store.apply_bytes("")).error.code, Code::bad_request);
  EXPECT_EQ(std::get<Refused>(store.apply(Put{"", "v"})).error.code, Code::bad_request);
  EXPECT_EQ(store.digest(), before);
}

TYPED_TEST(KvBackend, RefusesInvalidQueries) {
  const typename TestFixture::Store store;
  EXPECT_EQ(store.machine->query("nonsense").error().code, Code::bad_request);
}

TYPED_TEST(KvBackend, TheDigestDependsOnKeysValuesVersionsAndOwners) {
  typename TestFixture::Store a;
  typename TestFixture::Store b;
  EXPECT_EQ(a.digest(), b.digest());
  a.apply(Put{"k", "v"});
  EXPECT_NE(a.digest(), b.digest());
  b.apply(Put{"k", "w"});
  EXPECT_NE(a.digest(), b.digest());
  b.apply(Put{"k", "v"});  // the same value with another version
  EXPECT_NE(a.digest(), b.digest());
  a.index = b.index;
  for (const std::uint64_t owner : {0, 1, 2}) {
    a.apply(Put{"k", "v"}, 1);
    b.apply(Put{"k", "v"}, owner);
    EXPECT_EQ(a.digest() == b.digest(), owner == 1) << owner;
  }
}

kv::Command draw_command(Random& random) {
  const Bytes key(1, static_cast<char>('a' + random.below(8)));
  const Bytes value = std::to_string(random.below(4));
  switch (random.below(4)) {
    case 0: return Delete{key};
    case 1: return CompareAndPut{key, std::nullopt, value};
    case 2: return CompareAndPut{key, std::to_string(random.below(4)), value};
    default: return Put{key, value};
  }
}

// P67: two members with different settings have the same keys, because apply does not use the limits.
TYPED_TEST(KvBackend, P67_DifferentLimitsDoNotMakeMembersDiffer) {
  Random random(7);
  typename TestFixture::Store wide;
  typename TestFixture::Store narrow({.key_bytes_max = 1, .value_bytes_max = 1, .page_bytes_max = 1});
  for (int i = 0; i < 2'000; ++i) {
    kv::Command command = draw_command(random);
    if (Put* put = std::get_if<Put>(&command); put != nullptr && random.chance(100'000)) put->value = Bytes(500, 'x');
    EXPECT_EQ(wide.apply(command), narrow.apply(command));
  }
  EXPECT_EQ(wide.digest(), narrow.digest());
}

TYPED_TEST(KvBackend, BehavesLikeASimpleModel) {
  Random random(42);
  typename TestFixture::Store store;
  std::map<Bytes, Bytes> model;
  for (int i = 0; i < 5'000; ++i) {
    const kv::Command command = draw_command(random);
    const kv::Outcome outcome = store.apply(command);
    if (const auto* put = std::get_if<Put>(&command)) model[put->key] = put->value;
    if (const auto* del = std::get_if<Delete>(&command)) model.erase(del->key);
    if (const auto* cas = std::get_if<CompareAndPut>(&command)) {
      const auto at = model.find(cas->key);
      const bool fits = at == model.end() ? !cas->expected : cas->expected == at->second;
      EXPECT_EQ(std::holds_alternative<Done>(outcome), fits);
      if (fits) model[cas->key] = cas->value;
    }
    ASSERT_EQ(store.ask(Count{}), kv::Answer(Counted{model.size()}));
  }
  const Page all = std::get<Page>(store.ask(Scan{}));
  EXPECT_TRUE(std::equal(
      all.items.begin(), all.items.end(), model.begin(), model.end(),
      [](const KeyValue& item, const auto& pair) { return item.key == pair.first && item.value == pair.second; }));
}

// --- snapshots ---

using test::files_of;
using test::restore;
using zraft::test::MemorySnapshotWriter;
using zraft::test::SnapshotFiles;

TYPED_TEST(KvBackend, ASnapshotRestoresTheSameState) {
  typename TestFixture::Store store;
  Random random(3);
  for (int i = 0; i < 1'000; ++i) store.apply(draw_command(random));
  for (int i = 0; i < 3'000; ++i) store.apply(Put{std::to_string(i), Bytes(300, 'v')});
  typename TestFixture::Store other;
  other.apply(Put{"k", "of before"});
  ASSERT_TRUE(restore(*other.machine, files_of(*store.machine)).has_value());
  EXPECT_EQ(other.digest(), store.digest());
  EXPECT_EQ(other.ask(Get{"k"}), kv::Answer(Absent{}));
  other.index = store.index;
  for (int i = 0; i < 100; ++i) {
    const kv::Command command = draw_command(random);
    EXPECT_EQ(other.apply(command), store.apply(command));
  }
  EXPECT_EQ(other.digest(), store.digest());
}

TYPED_TEST(KvBackend, ASnapshotOfAnEmptyStoreRestoresAnEmptyStore) {
  typename TestFixture::Store store;
  typename TestFixture::Store other;
  other.apply(Put{"k", "v"});
  ASSERT_TRUE(restore(*other.machine, files_of(*store.machine)).has_value());
  EXPECT_EQ(other.digest(), store.digest());
}

TYPED_TEST(KvBackend, ASnapshotContainsTheStateAtTheTimeOfItsCapture) {
  typename TestFixture::Store store;
  for (int i = 0; i < 500; ++i) store.apply(Put{std::to_string(i), "before"});
  const std::uint64_t before = store.digest();
  node::SnapshotTask task = store.machine->snapshot().value();
  for (int i = 0; i < 500; i += 2) store.apply(Put{std::to_string(i), "after"});
  for (int i = 1; i < 500; i += 2) store.apply(Delete{std::to_string(i)});
  node::SnapshotTask later = store.machine->snapshot().value();
  const std::uint64_t after = store.digest();

  for (auto& [one, digest] : {std::pair{&task, before}, std::pair{&later, after}}) {
    MemorySnapshotWriter writer;
    ASSERT_TRUE((*one)(writer).has_value());
    typename TestFixture::Store other;
    ASSERT_TRUE(restore(*other.machine, writer.files).has_value());
    EXPECT_EQ(other.digest(), digest);
  }
  EXPECT_EQ(store.digest(), after);
}

TYPED_TEST(KvBackend, ASnapshotCanBeCancelled) {
  typename TestFixture::Store store;
  store.apply(Put{"k", "v"});
  { const node::SnapshotTask given_up = store.machine->snapshot().value(); }
  EXPECT_FALSE(files_of(*store.machine).empty());
}

TYPED_TEST(KvBackend, RefusesDamagedFilesAndKeepsItsState) {
  typename TestFixture::Store store;
  for (int i = 0; i < 2'000; ++i) store.apply(Put{std::to_string(i), Bytes(100, 'v')});
  const SnapshotFiles files = files_of(*store.machine);
  typename TestFixture::Store other;
  other.apply(Put{"k", "v"});
  const std::uint64_t before = other.digest();
  const auto expect_refused = [&](const SnapshotFiles& damaged) {
    const Result<> restored = restore(*other.machine, damaged);
    ASSERT_FALSE(restored.has_value());
    EXPECT_TRUE(restored.error().code == Code::corrupt || restored.error().code == Code::unsupported);
    EXPECT_FALSE(restored.error().text.empty());
    EXPECT_EQ(other.digest(), before);
  };
  for (const auto& [name, bytes] : files) {
    if (name.starts_with("OPTIONS")) continue;  // not part of the data
    SCOPED_TRACE(name);
    SnapshotFiles damaged = files;
    damaged[name] = bytes.substr(0, bytes.size() / 2);
    expect_refused(damaged);
    damaged = files;
    Bytes& changed = damaged[name];
    changed[changed.size() / 2] = static_cast<char>(changed[changed.size() / 2] ^ 1);
    expect_refused(damaged);
    damaged = files;
    damaged.erase(name);
    expect_refused(damaged);
  }
  expect_refused({});
  expect_refused({{"other", "bytes"}});
  EXPECT_EQ(other.apply(Delete{"k"}), kv::Outcome(Done{2, true}));
  ASSERT_TRUE(restore(*other.machine, files).has_value());
  EXPECT_EQ(other.digest(), store.digest());
}

#ifndef ZRAFT_WITHOUT_ROCKSDB
TEST(KvBackends, HaveTheSameDigestForTheSameContents) {
  test::Store<test::InMemory> memory;
  test::Store<test::InRocksDb> rocks;
  Random random(11);
  for (int i = 0; i < 1'000; ++i) {
    const kv::Command command = draw_command(random);
    ASSERT_EQ(memory.apply(command), rocks.apply(command));
  }
  EXPECT_EQ(memory.digest(), rocks.digest());
  EXPECT_FALSE(restore(*memory.machine, files_of(*rocks.machine)).has_value());
  EXPECT_FALSE(restore(*rocks.machine, files_of(*memory.machine)).has_value());
}
#endif

}  // namespace
}  // namespace zraft::machines
