// SPDX-License-Identifier: Apache-2.0
//
// A snapshot moves large values from memory to disk. That must change no result, and damaged bytes must never be
// returned.
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <string>
#include <thread>

#include "test/machines/member.h"
#include "zraft/base/random.h"
#include "zraft/machines/files/part_files.h"
#include "zraft/machines/store/memory_store.h"
#include "zraft/machines/store/value_disk.h"
#include "zraft/node/large_state.h"

namespace zraft::machines::test {
namespace {

using zraft::test::MemorySnapshotReader;
using zraft::test::MemorySnapshotWriter;
using zraft::test::PartReads;
using zraft::test::SnapshotFiles;

constexpr KvLimits small_parts{.snapshot_part_bytes = 8'000};

Bytes value_of(std::uint64_t number, std::size_t size = 1'000) {
  Bytes value = std::to_string(number);
  value.resize(size, static_cast<char>('a' + number % 26));
  return value;
}

struct WithReads {
  PartReads disk;
};

// A member whose snapshots become durable, so that its large values leave the memory.
class DiskMember : public WithReads, public Member {
 public:
  explicit DiskMember(Revisions revisions = Revisions::counted, KvLimits limits = small_parts)
      : Member(revisions, limits, make_value_cache(10'000)) {}

  node::LargeState& state() { return *machine.large_state(); }

  // Saves a snapshot, and returns the bytes written. Like size(), it does not count the parity, which is a large share
  // of such small parts.
  std::size_t save(std::uint64_t free_bytes = UINT64_MAX) { return save_with(machine.snapshot().value(), free_bytes); }
  std::size_t save_with(node::SnapshotTask task, std::uint64_t free_bytes = UINT64_MAX) {
    MemorySnapshotWriter writer;
    writer.earlier = files;
    writer.free_bytes = free_bytes;
    EXPECT_TRUE(task(writer).has_value());
    const std::size_t written_parts = writer.open_parts(disk);
    files = writer.files;
    return size() + (parts() - written_parts) * parity_bytes - writer.shared_bytes;
  }
  // Returns the bytes that the restore has read.
  std::size_t restart() {
    save();
    MemorySnapshotReader reader(files, &disk);
    EXPECT_TRUE(machine.restore(reader).has_value());
    return reader.read_bytes;
  }
  [[nodiscard]] std::size_t size() const {
    std::size_t bytes = 0;
    for (const auto& [name, content] : files) bytes += content.size();
    return bytes - parts() * parity_bytes;
  }
  [[nodiscard]] std::size_t parts() const {  // counts only the parts with values
    return static_cast<std::size_t>(std::ranges::count_if(files, [](const auto& file) {
      return file.first.starts_with(node::snapshot_part_prefix) &&
             file.second[part_file_magic.size()] != part_file_version;
    }));
  }
  int open_files() {
    if (auto chore = state().take_chore()) chore();
    return disk.open;
  }
  void put_keys(int count) {
    for (int key = 0; key < count; ++key) run(put(std::to_string(key), value_of(index)));
  }
  void wait(Duration pause) {
    time = time + pause;
    apply(RevisionCommand(KeepHistory{}));
  }

  // Runs a query as the node does: in trials that must not read the disk, with a fetch of the missing values between
  // them.
  Result<node::Queried> ask_in_trials(const Bytes& query) {
    for (std::shared_ptr<node::Fetch> fetch;;) {
      const int reads = disk.reads;
      state().begin_trial(fetch);
      Result<node::Queried> answer = machine.query(query);
      fetch = state().end_trial();
      EXPECT_EQ(disk.reads, reads);
      if (fetch == nullptr || !answer) return answer;
      if (const Result<> fetched = fetch->run(); !fetched) return fail(fetched);
    }
  }

  SnapshotFiles files;
};

// Commands and queries that need values in every possible way.
class Requests {
 public:
  explicit Requests(std::uint64_t seed) : random_(seed) {}

  Bytes command(const StoreStatus& now) {
    switch (random_.below(12)) {
      case 0: return encode(RevisionCommand(Compact{now.revision - random_.between(0, 3)}));
      case 1: return encode(kv::Command(CompareAndPut{key(), value(), value()}));
      case 2: return encode(kv::Command(Transaction().put("k1", value()).remove("k1").put(key(), value())));
      case 3:
      case 4: return encode(RevisionCommand(put(key(), value())));
      default: return encode(RevisionCommand(txn(now, 1)));
    }
  }
  Bytes query(const StoreStatus& now) {
    switch (random_.below(5)) {
      case 0: return encode(kv::Query(Get{key()}));
      case 1: return encode(kv::Query(Scan{}));
      case 2: return encode(RevisionQuery(ReadChanges{.from = now.compacted + 1, .keys = all, .wants_previous = true}));
      default: return encode(RevisionQuery(Txn{.comparisons = comparisons(), .then = {{range(now)}}}));
    }
  }
  bool one_in(std::uint64_t count) { return random_.below(count) == 0; }

 private:
  Bytes key() { return "k" + std::to_string(random_.below(12)); }
  Bytes value() { return value_of(random_.below(3), 254 + random_.below(5) + (one_in(3) ? 2'000 : 0)); }
  KeyRange keys() { return one_in(2) ? KeyRange{.key = key()} : KeyRange{.key = key(), .end = key()}; }
  RangeOperation range(const StoreStatus& now) {
    return {.keys = keys(),
            .revision = one_in(2) ? 0 : now.revision - random_.between(0, 6),
            .limit = random_.between(0, 3),
            .sorted_by = one_in(3) ? RangeOperation::SortedBy::value : RangeOperation::SortedBy::key,
            .without_values = one_in(4)};
  }
  std::vector<Comparison> comparisons() {
    if (one_in(2)) return {};
    return {{.keys = keys(), .of = Comparison::Of::value, .is = Comparison::Is::less, .value = value()}};
  }
  Txn txn(const StoreStatus& now, int depth) {  // NOLINT(misc-no-recursion): `depth` limits it
    Txn made{.comparisons = comparisons()};
    for (std::uint64_t left = random_.below(6); left > 0; --left) {
      auto& what = (one_in(2) ? made.then : made.otherwise).emplace_back().what;
      const std::uint64_t kind = random_.below(depth > 0 ? 7 : 6);
      if (kind < 2) what = range(now);
      if (kind == 2) what = DeleteOperation{.keys = keys(), .wants_previous = one_in(2)};
      if (kind > 2) what = PutOperation{key(), value(), 0, one_in(6), false, one_in(2)};
      if (kind == 6) what = txn(now, depth - 1);
    }
    return made;
  }

  Random random_;
};

TEST(ValuesOnDisk, ChangeNoResultAndAreNeverReadOnTheLoop) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE(seed);
    const Revisions revisions = seed % 2 == 0 ? Revisions::counted : Revisions::index;
    Member model(revisions, small_parts);
    DiskMember member(revisions);
    Requests requests(seed);
    for (int step = 0; step < 300; ++step) {
      const Bytes command = requests.command(model.status());
      const bool is_long = member.state().is_long_command(command);
      if (requests.one_in(6)) member.save();  // between the estimate and the command
      const int reads = member.disk.reads;
      ASSERT_EQ(member.apply(command), model.apply(command));
      ASSERT_TRUE(is_long || member.disk.reads == reads);
      if (requests.one_in(20)) member.state().tidy();
      if (requests.one_in(40)) member.restart();
      const Bytes query = requests.query(model.status());
      ASSERT_EQ(member.ask_in_trials(query).value().result, model.machine.query(query).value().result);
      ASSERT_EQ(member.machine.state_digest(), model.machine.state_digest());
      ASSERT_EQ(member.state().store()->usage().memory_bytes,
                model.machine.large_state()->store()->usage().memory_bytes);
      ASSERT_EQ(member.status(), model.status());
    }
    EXPECT_GT(member.disk.reads, 50);
    EXPECT_TRUE(files_of(member.machine) == files_of(model.machine));
  }
}

TEST(ValuesOnDisk, LeaveTheMemoryOnlyWhenTheirSnapshotIsDurableAndTheGroupHasVersionEleven) {
  for (const std::uint16_t version : {versions::v10, versions::v11}) {
    DiskMember member;
    member.version = version;
    member.begin_entry();
    auto command = std::make_shared<const Bytes>(encode(kv::Command(Put{"k", value_of(1, 5'000)})));
    member.machine.apply({.index = {member.index}, .time = {}, .data = *command, .buffer = command});
    static_cast<void>(files_of(member.machine));
    EXPECT_EQ(command.use_count(), 2);
    member.save();
    EXPECT_EQ(command.use_count(), version == versions::v10 ? 2 : 1);
    member.version = versions::v11;
    member.begin_entry();
    EXPECT_EQ(member.state().needs().has_waste, version == versions::v10) << "an upgrade asks for a snapshot";
    member.save();
    EXPECT_EQ(command.use_count(), 1) << "the part of version 10 is written again";
    EXPECT_EQ(member.read({.keys = all}).items.at(0).value, value_of(1, 5'000));
  }
}

TEST(ValuesOnDisk, OfATransactionStayInItsCommandUntilThen) {
  DiskMember member;
  const Txn puts{.then = {{PutOperation{"a", value_of(1)}}, {PutOperation{"b", value_of(2)}}}};
  const auto command = std::make_shared<const Bytes>(encode(RevisionCommand(puts)));
  member.begin_entry();
  member.machine.apply({.index = {member.index}, .time = {}, .data = *command, .buffer = command});
  EXPECT_EQ(command.use_count(), 3);
  EXPECT_EQ(member.read({.keys = all}).items.at(1).value, value_of(2));
  member.save();
  EXPECT_EQ(command.use_count(), 1);
}

TEST(ValuesOnDisk, ASmallStoreNeedsNoOpenFile) {
  DiskMember member(Revisions::counted, {});
  member.put_keys(30);
  member.restart();
  EXPECT_EQ(member.open_files(), 0);
  member.put_keys(1);
  EXPECT_LT(member.save(), 2'000U + parity_bytes);
  member.put_keys(70);
  member.save();
  EXPECT_EQ(member.open_files(), 1);
}

TEST(ValuesOnDisk, AreNotReadByARestoreAnOverwriteOrADeletion) {
  DiskMember member;
  member.put_keys(100);
  EXPECT_LT(member.restart(), 5'000U);
  member.put_keys(50);
  member.run(erase(all));
  EXPECT_LT(member.save(), 55'000U);
  EXPECT_EQ(member.disk.reads, 0);
}

TEST(ValuesOnDisk, NeighboursShareAReadAndOnlyHotKeysFillTheCache) {
  DiskMember member;
  member.put_keys(70);
  member.save();
  const Bytes list = encode(RevisionQuery(Txn{.then = {{RangeOperation{.keys = all}}}}));
  for (int round = 1; round <= 3; ++round) {
    ASSERT_TRUE(member.ask_in_trials(list).has_value());
    EXPECT_EQ(member.disk.reads, round * member.open_files());
  }
  member.disk.reads = 0;
  for (int round = 0; round < 5; ++round) ASSERT_TRUE(member.ask_in_trials(encode(kv::Query(Get{"7"}))).has_value());
  EXPECT_EQ(member.disk.reads, 1);
  member.put_keys(3);
  member.save();
  member.disk.reads = 0;
  EXPECT_EQ(member.read({.keys = {.key = "2"}}).items.at(0).value, value_of(member.index - 1));
  EXPECT_EQ(member.disk.reads, 0);
}

TEST(ValuesOnDisk, ADamagedOneEndsTheMemberAndIsNeverAResult) {
  const std::vector<std::function<Result<Bytes>(Bytes)>> damages{
      [](const Bytes& bytes) { return Bytes(bytes.size(), '\0'); }, [](const Bytes& bytes) { return bytes.substr(1); },
      [](const Bytes&) { return Result<Bytes>(fail(Code::io, "input/output error")); }};
  const Bytes get = encode(kv::Query(Get{"0"}));
  const std::vector<std::function<bool(DiskMember&)>> fails{
      [&](DiskMember& member) { return !member.ask_in_trials(get); },
      [&](DiskMember& member) { return !member.machine.query(get); },
      [](DiskMember& member) {
        const Bytes swap = encode(kv::Command(CompareAndPut{"0", "", "wrong"}));
        return member.machine.apply({.index = {1'000}, .time = {}, .data = swap}).failure.has_value();
      },
      [](DiskMember& member) {
        MemorySnapshotWriter writer;
        return !member.machine.snapshot().value()(writer);
      }};
  for (const auto& damage : damages) {
    for (const auto& has_failed : fails) {
      DiskMember member;
      member.put_keys(1);
      member.save();
      member.disk.spoil = damage;
      EXPECT_TRUE(has_failed(member));
      EXPECT_EQ(member.state().damage().value_or(Error{}).code, Code::io);
    }
  }
}

TEST(ValuesOnDisk, ACompactionAtADeletionFreesThemSoonWithoutAnotherCall) {
  DiskMember member;
  member.put_keys(100);
  member.save();
  const Revision deletion = member.run(erase(all)).revision;
  member.apply(RevisionCommand(Compact{deletion}));
  const ReadChanges watch{.from = deletion, .keys = all, .wants_previous = true};
  EXPECT_TRUE(std::get<Changes>(member.ask(watch)).changes.at(99).previous.has_value());
  EXPECT_LT(member.state().needs().stored_bytes.value_or(UINT64_MAX), 100U);
  member.save();
  EXPECT_LT(member.size(), 2'000U);

  const ClusterTime due = member.state().store()->usage().upkeep_at.value_or(ClusterTime{INT64_MAX});
  ASSERT_LE(due.ns, (member.time + Duration::seconds(10)).ns);
  member.wait(Duration::seconds(10));
  EXPECT_EQ(member.open_files(), 0);
  EXPECT_EQ(member.state().store()->usage().upkeep_at, std::nullopt);
  const RevisionAnswer events = member.ask(watch);
  EXPECT_EQ(std::get<Changes>(events).changes.size(), 100U);
  EXPECT_EQ(std::get<Changes>(events).changes.at(99).previous, std::nullopt) << "as in etcd";
  member.restart();
  EXPECT_EQ(member.ask(watch), events);
}

TEST(ValuesOnDisk, AHeldStateKeepsThePartsThatSnapshotsHaveDropped) {
  DiskMember member;
  member.put_keys(20);
  member.save();
  const Txn list{.then = {{RangeOperation{.keys = all}}}};
  const RevisionAnswer before = member.ask(list);
  static_cast<void>(member.ask(Hold{.id = 1, .step = Hold::Step::freeze}));
  member.apply(RevisionCommand(Compact{member.run(erase(all)).revision}));
  member.wait(Duration::seconds(10));
  member.save();
  EXPECT_EQ(member.ask(Hold{.id = 1, .step = Hold::Step::read, .operations = list}), before);
  static_cast<void>(member.ask(Hold{.id = 1, .step = Hold::Step::release}));
  member.wait(Duration::seconds(1));
  EXPECT_EQ(member.open_files(), 0);
}

TEST(ValuesOnDisk, CostAHeldStateNoMemory) {
  for (const bool saves : {true, false}) {
    DiskMember member;
    member.apply(RevisionCommand(Configure{.default_quota = 40'000}));
    member.put_keys(100);
    if (saves) member.save();
    static_cast<void>(member.ask(Hold{.id = 1, .step = Hold::Step::freeze}));
    member.apply(RevisionCommand(Compact{member.run(erase(all)).revision}));
    member.run(put("later", ""));
    member.apply(RevisionCommand(Compact{member.status().revision}));
    member.wait(Duration::seconds(10));
    member.wait(Duration::seconds(10));
    member.wait(Duration::seconds(1));
    const RevisionAnswer answer = member.ask(Hold{.id = 1, .step = Hold::Step::read});
    EXPECT_EQ(std::holds_alternative<TxnResult>(answer), saves);
  }
}

class SparseParts : public testing::Test {
 protected:
  // Saves 300 keys and then deletes two of every three, so that all parts are mostly garbage.
  SparseParts() {
    member_.put_keys(300);
    member_.save();
    for (int key = 0; key < 300; ++key) {
      if (key % 3 != 0) member_.run(erase({.key = std::to_string(key)}));
    }
    member_.apply(RevisionCommand(Compact{member_.status().revision}));
  }
  DiskMember member_;
};

TEST_F(SparseParts, AreRewrittenAFewAtATime) {
  int snapshots = 0;
  for (bool goes_on = true; goes_on && snapshots < 100; ++snapshots) {
    EXPECT_LT(member_.save(), 15'000U);
    goes_on = member_.state().needs().has_waste;
    EXPECT_TRUE(!goes_on || member_.state().store()->usage().upkeep_at) << "the next snapshot needs an entry";
    member_.wait(Duration::seconds(1));
  }
  EXPECT_GT(snapshots, 5);
  EXPECT_LT(member_.size(), 160'000U);
}

TEST_F(SparseParts, AreAllRewrittenAfterTidyingAsFarAsTheDiskAllows) {
  member_.state().tidy();
  EXPECT_LT(member_.save(20'000), 13'000U);
  member_.state().tidy();
  member_.save();
  EXPECT_LT(member_.size(), 110'000U);
}

TEST_F(SparseParts, AreStillRewrittenAfterARestart) {
  member_.save();
  DiskMember restarted;
  MemorySnapshotReader reader(member_.files, &restarted.disk);
  ASSERT_TRUE(restarted.machine.restore(reader).has_value());
  EXPECT_TRUE(restarted.state().needs().has_waste);
}

TEST_F(SparseParts, AreTidiedInSeveralSnapshotsIfTheFirstHasLittleRoom) {
  member_.state().tidy();
  member_.save(20'000);
  member_.wait(Duration::seconds(1));
  member_.save();
  EXPECT_LT(member_.size(), 110'000U);
}

TEST(ValuesOnDisk, LeaveLittleWasteOnADiskWithLittleRoom) {
  DiskMember member;
  member.put_keys(300);
  const std::size_t full = member.save();
  for (int key = 0; key < 300; key += 4) member.run(erase({.key = std::to_string(key)}));
  member.apply(RevisionCommand(Compact{member.status().revision}));
  member.save();
  EXPECT_GT(member.size(), full / 100 * 95) << "with room, a quarter is not worth the work";
  for (int snapshots = 0; snapshots < 100; ++snapshots) {
    member.wait(Duration::seconds(1));
    member.save(50'000);
  }
  EXPECT_LT(member.size(), full / 100 * 82);
}

TEST(ValuesOnDisk, ThatAPutKeepsAreNotCopiedButCountForTheNextSnapshot) {
  DiskMember member;
  member.run(put("a", value_of(1, 5'000)));
  member.save();
  member.run({.then = {{PutOperation{.key = "a", .keeps_value = true}}}});
  EXPECT_EQ(member.state().needs().unlogged_bytes, 5'000U);
  member.disk.reads = 0;
  EXPECT_EQ(member.read({.keys = {.key = "a"}}).items.at(0).value, value_of(1, 5'000));
  EXPECT_EQ(member.disk.reads, 1) << "the value has stayed on the disk";
  member.restart();
  EXPECT_EQ(member.state().needs().unlogged_bytes, 0U);
  EXPECT_EQ(member.read({.keys = {.key = "a"}}).items.at(0).value, value_of(1, 5'000));
}

// A reader with a damaged file. Like the reader of real snapshots, it verifies more bytes than the caller requests.
class ReaderOfDamage final : public node::SnapshotReader {
 public:
  ReaderOfDamage(const SnapshotFiles& files, PartReads& reads, std::string damaged)
      : inner_(files, &reads), damaged_(std::move(damaged)) {}

  [[nodiscard]] std::vector<std::string> files() const override { return inner_.files(); }
  Result<std::uint64_t> size(const std::string& file) override { return inner_.size(file); }
  Result<Bytes> read(const std::string& file, std::uint64_t offset, std::size_t length) override {
    return file == damaged_ ? fail(Code::corrupt, "wrong checksum") : inner_.read(file, offset, length);
  }
  Result<std::string> directory() override { return inner_.directory(); }
  Result<std::shared_ptr<const node::OpenPart>> open_part(const std::string& part) override {
    return inner_.open_part(part);
  }

 private:
  MemorySnapshotReader inner_;
  const std::string damaged_;
};

// Restores the snapshot of `member` with one bit flipped in its last part. What it restores must be right.
Code restore_with_flip(DiskMember& member, std::size_t at) {
  SnapshotFiles files = member.files;
  auto& [name, part] = *files.rbegin();
  part[at] = static_cast<char>(part[at] ^ (1 << at % 8));
  DiskMember restarted;
  ReaderOfDamage reader(files, restarted.disk, name);
  if (const Result<> restored = restarted.machine.restore(reader); !restored) return restored.error().code;
  EXPECT_EQ(restarted.state().take_corrected_parts(), std::vector{name}) << at;
  EXPECT_EQ(restarted.machine.digest(), member.machine.digest()) << at;
  return Code::ok;
}

TEST(ValuesOnDisk, AFlippedBitAnywhereInAPartDoesNotStopARestore) {
  for (const std::size_t value_bytes : {10U, 300U}) {
    DiskMember member(Revisions::counted, {.snapshot_part_bytes = 1 << 20});
    for (std::uint64_t key = 0; key < 5; ++key) member.run(put(value_of(key), value_of(key, value_bytes)));
    member.save();
    for (std::size_t at = 0; at < member.files.rbegin()->second.size(); ++at) {
      ASSERT_EQ(restore_with_flip(member, at), Code::ok) << at;
    }
  }
}

TEST(ValuesOnDisk, AFlippedBitAnywhereInAnOpenPartChangesNoAnswer) {
  DiskMember member(Revisions::counted, {.snapshot_part_bytes = 1 << 20});
  for (std::uint64_t key = 0; key < 30; ++key) member.run(put(std::to_string(key), value_of(key, 300)));
  member.save();
  const RangeResult right = member.read({.keys = all});
  for (std::size_t at = 0; at < member.files.rbegin()->second.size(); ++at) {
    DiskMember running;
    MemorySnapshotReader reader(member.files, &running.disk);
    ASSERT_TRUE(running.machine.restore(reader).has_value());
    running.disk.flipped = at;
    ASSERT_TRUE(running.read({.keys = all}) == right) << at;
    ASSERT_GT(running.disk.reads, 0);
  }
}

TEST(ValuesOnDisk, AListLoadsWholeFilesOnlyIfTheyFitThePageCache) {
  for (const std::uint64_t page_cache_bytes : {1U << 20, 8U << 20}) {
    PartReads disk;
    const auto files = std::make_shared<ValueDisk>(std::make_shared<ValueCache>(0, page_cache_bytes));
    const ValueFile file(files, "f", std::make_shared<zraft::test::MemoryPart>(Bytes(3 << 20, 'v'), disk),
                         {0, 3 << 20});
    for (const std::uint64_t offset : {0U, 1'100'000U, 1'200'000U, 1'300'000U, 2'200'000U}) file.load_around(offset);
    EXPECT_EQ(disk.announced_bytes, page_cache_bytes == 1 << 20 ? 0U : 1U << 20);
  }
}

TEST(ValuesOnDisk, AFlippedBitInALaterBlockOfKeysDoesNotStopARestore) {
  DiskMember member(Revisions::counted, {.snapshot_part_bytes = 1 << 20});
  for (std::uint64_t key = 0; key < 5; ++key) member.run(put(value_of(key, 100'000), value_of(key)));
  member.save();
  for (std::size_t at = 0; at < member.files.rbegin()->second.size(); at += 49'999) {
    ASSERT_EQ(restore_with_flip(member, at), Code::ok) << at;
  }
}

TEST(ValuesOnDisk, InAGroupOfVersion11AFlippedBitInTheKeysIsNeverAResult) {
  DiskMember member;
  member.version = versions::v11;
  member.put_keys(3);
  member.save();
  const Bytes& part = member.files.rbegin()->second;
  ASSERT_EQ(part[part_file_magic.size()], part_file_version_with_values);
  for (std::size_t at = 0; at < part.size(); ++at) {
    // A flip in the format version turns 2 into 3, which is valid too.
    const bool is_harmless = at == part_file_magic.size() || at >= part.size() - parity_bytes - 3'000;
    ASSERT_EQ(restore_with_flip(member, at), is_harmless ? Code::ok : Code::corrupt) << at;
  }
}

// Meant for ThreadSanitizer: snapshots move the values while the store changes, and while copies of it are read.
TEST(ValuesOnDisk, MoveWhileOtherThreadsReadThem) {
  DiskMember member;
  const Bytes list = encode(RevisionQuery(Txn{.then = {{RangeOperation{.keys = all}}}}));
  for (int round = 0; round < 30; ++round) {
    member.put_keys(round % 2 == 0 ? 40 : 30);
    member.apply(RevisionCommand(Compact{member.status().revision}));
    member.state().tidy();
    const Bytes expected = member.machine.query(list).value().result;
    std::vector<std::jthread> threads;
    threads.emplace_back(
        [&member, task = member.machine.snapshot().value()]() mutable { member.save_with(std::move(task)); });
    threads.emplace_back(
        [&expected, frozen = member.state().freeze(list)]() mutable { EXPECT_EQ(frozen().value().result, expected); });
    EXPECT_EQ(member.machine.query(list).value().result, expected);
    member.put_keys(5);
  }
}

TEST(ValuesOnDisk, CountForAChosenQuotaButNotForTheMemory) {
  const auto fitting = [](const Configure& settings, std::size_t size, int keys = 1'000) {
    Member member(Revisions::counted);
    member.apply(RevisionCommand(settings));
    int puts = 0;
    const auto fits = [&] {
      const RevisionOutcome outcome = member.apply(RevisionCommand(put(std::to_string(puts % keys), Bytes(size, 'v'))));
      return std::holds_alternative<TxnResult>(outcome);
    };
    while (puts < 1'000 && fits()) ++puts;
    const kv::StoreUsage usage = member.machine.large_state()->store()->usage();
    EXPECT_EQ(usage.counted_bytes * 100 / usage.quota_bytes >= 95, puts < 1'000)
        << "the reported quota is the real one";
    return puts;
  };
  EXPECT_EQ(fitting({.default_quota = 100'000}, 256), 269);
  EXPECT_EQ(fitting({.default_quota = 100'000}, 10'000), 645);
  EXPECT_EQ(fitting({.chosen_quota = 1'000'000, .default_quota = 100'000}, 10'000), 98);
  const Configure as_charts_do{.chosen_quota = std::uint64_t{8} << 30,
                               .default_quota = 200'000,
                               .retention = Retention{.by = Retention::By::off},
                               .is_of_etcd = true};
  EXPECT_EQ(fitting(as_charts_do, 8'000, 100), 1'000);
  EXPECT_LT(fitting(as_charts_do, 256, 100), 700) << "revisions need memory too";
}

TEST(ValuesOnDisk, AFullDiskStillTakesWhatFreesIt) {
  Member member;
  const auto adds = [&](const auto& command) { return member.machine.large_state()->adds_data(encode(command)); };
  EXPECT_TRUE(adds(kv::Command(Put{"k", "v"})));
  EXPECT_TRUE(adds(kv::Command(Transaction().remove("a").put("k", "v"))));
  EXPECT_TRUE(adds(RevisionCommand(Txn{.otherwise = {{put("k", "v")}}})));
  EXPECT_TRUE(adds(RevisionCommand(GrantLease{})));
  EXPECT_FALSE(adds(kv::Command(Delete{"k"})));
  for (const RevisionCommand& command :
       std::vector<RevisionCommand>{erase(all), Compact{1}, RevokeLease{1}, RenewLeases{}, KeepHistory{}}) {
    EXPECT_FALSE(adds(command));
  }
}

}  // namespace
}  // namespace zraft::machines::test
