// SPDX-License-Identifier: Apache-2.0
//
// Members whose state machine has its own storage: a StateMachine that stores zraft's records, or a DiskStateMachine.
// The storage loses what was not synced, and the machines can make typical mistakes of users. A member must then have
// the right state, or stop and name the faulty function.
#include <gtest/gtest.h>

#include <array>
#include <map>
#include <utility>

#include "test/host/snapshot_world.h"
#include "zraft/base/checksum.h"
#include "zraft/base/codec.h"
#include "zraft/directories/recover.h"

namespace zraft::host::test {
namespace {

// The state of both kinds of state machine. Its query results and snapshots are compatible with the test machine Shelf.
struct Ledger {
  std::uint64_t count = 0;
  Bytes content;
  Bytes bookmark;
  raft::Index index;
  std::map<Bytes, Bytes> records;

  node::Applied add(BytesView command) {
    Encoder(content).bytes(command);
    return {std::to_string(++count)};
  }
  [[nodiscard]] node::Queried shown() const { return {std::to_string(count) + "/" + std::to_string(crc32c(content))}; }
  Result<> write(node::SnapshotWriter& writer) const {
    Bytes shelf;
    Encoder(shelf).u64(count);
    Bytes rest;
    Encoder to(rest);
    to.bytes(bookmark), to.u64(index.value);
    for (const auto& [key, value] : records) to.bytes(key), to.bytes(value);
    static_cast<void>(writer.begin("shelf") && writer.append(shelf + content) && writer.begin("of/zraft"));
    return writer.append(rest);
  }
  Result<> read(node::SnapshotReader& reader) {
    const Result<Bytes> shelf = reader.read("shelf", 0, SIZE_MAX);
    if (!shelf) return fail(shelf);
    *this = {.count = Decoder(*shelf).u64(), .content = shelf->substr(sizeof count)};
    const Result<Bytes> rest = reader.read("of/zraft", 0, SIZE_MAX);
    if (!rest) return {};
    Decoder from(*rest);
    bookmark = from.bytes(), index.value = from.u64();
    while (from.left() > 0) {
      const Bytes key(from.bytes());
      records[key] = from.bytes();
    }
    return {};
  }
};

enum class Slip : std::uint8_t {
  none,
  no_sync,
  bookmark_as_text,
  bookmark_in_memory,
  late_snapshot,
  no_loading,
  no_flag,
  no_durable,
  no_commit,
  snapshot_without_records,
};

// The storage of one host.
struct Drawer {
  Ledger seen;
  Ledger durable;
  Slip slip = Slip::none;
  Bytes padding;                             // appended to each result
  std::map<std::string, Error> failing;      // the error to return, by function name
  std::map<std::string, std::size_t> calls;  // the number of calls, by function name
  std::string story;                         // the first letter of each call
  std::function<void()> in_restore;
  MachinePlace place;

  Result<> call(const std::string& function) {
    ++calls[function];
    story += function.front();
    return failing.contains(function) ? std::unexpected(failing[function]) : Result<>();
  }
};

class WithBookmark final : public node::DiskStateMachine {
 public:
  explicit WithBookmark(Drawer& drawer) : drawer_(drawer) {}

  Result<> open(const MachinePlace& place) override {
    drawer_.place = place;
    state_ = drawer_.seen;
    if (drawer_.slip == Slip::bookmark_in_memory) state_.bookmark.clear();
    return drawer_.call("open");
  }
  Result<Bytes> bookmark() override { return state_.bookmark; }
  node::Applied apply(const node::Command& command) override {
    static_cast<void>(drawer_.call("apply"));
    return {state_.add(command.data).result + drawer_.padding};
  }
  [[nodiscard]] Result<> admit(BytesView command) const override {
    return command == "refused" ? fail(Code::bad_request, "not this one") : Result<>();
  }
  node::Applied expire(raft::Index /*index*/, node::SessionId /*session*/) override { return {}; }
  Result<> commit(BytesView bookmark) override {
    if (Result<> called = drawer_.call("commit"); !called) return called;
    state_.bookmark = drawer_.slip == Slip::bookmark_as_text ? bookmark.substr(0, bookmark.find('\0')) : bookmark;
    drawer_.seen = state_;
    return {};
  }
  Result<> sync() override {
    if (Result<> called = drawer_.call("sync"); !called) return called;
    if (drawer_.slip != Slip::no_sync) drawer_.durable = drawer_.seen;
    return {};
  }
  [[nodiscard]] Result<node::Queried> query(BytesView /*query*/) const override { return state_.shown(); }
  Result<node::SnapshotTask> snapshot() override {
    if (const Result<> called = drawer_.call("snapshot"); !called) return fail(called);
    Ledger state = state_;
    if (drawer_.slip == Slip::late_snapshot) state.bookmark = drawer_.durable.bookmark + "of another batch";
    return [state](node::SnapshotWriter& writer) { return state.write(writer); };
  }
  Result<> restore(node::SnapshotReader& reader) override {
    static_cast<void>(drawer_.call("restore"));
    if (Result<> read = state_.read(reader); !read) return read;
    drawer_.seen = state_;
    if (drawer_.in_restore) std::exchange(drawer_.in_restore, nullptr)();
    return {};
  }

 private:
  Drawer& drawer_;
  Ledger state_;
};

class WithSessionRecords final : public node::StateMachine {
 public:
  explicit WithSessionRecords(Drawer& drawer) : drawer_(drawer), state_(drawer.seen) {}

  void begin_entry(const node::LogEntry& /*entry*/) override { note("begin_entry"); }
  node::Applied apply(const node::Command& command) override {
    note("apply");
    return state_.add(command.data);
  }
  [[nodiscard]] Result<node::Queried> query(BytesView /*query*/) const override { return state_.shown(); }
  Result<node::SnapshotTask> snapshot() override {
    Ledger state = state_;
    if (drawer_.slip == Slip::snapshot_without_records) state.records.clear();
    return [state](node::SnapshotWriter& writer) { return state.write(writer); };
  }
  Result<> restore(node::SnapshotReader& reader) override {
    note("restore");
    return state_.read(reader);
  }
  [[nodiscard]] bool is_on_disk() const override { return drawer_.slip != Slip::no_flag; }
  [[nodiscard]] raft::Index durable() const override {
    note("durable");
    return drawer_.slip == Slip::no_durable ? StateMachine::durable() : state_.index;
  }
  Result<> commit(raft::Index index, const std::vector<node::SessionRecord>& aside) override {
    if (drawer_.slip == Slip::no_commit) return StateMachine::commit(index, aside);
    note("commit");
    state_.index = index;
    for (const auto& [key, value] : aside) {
      state_.records.erase(key);
      if (value) state_.records[key] = *value;
    }
    return {};
  }
  Result<> load_session_records(const std::function<void(BytesView, BytesView)>& show) const override {
    note("load_session_records");
    if (drawer_.slip == Slip::no_loading) return StateMachine::load_session_records(show);
    for (const auto& [key, value] : state_.records) show(key, value);
    return {};
  }

 private:
  void note(const char* function) const { static_cast<void>(drawer_.call(function)); }

  Drawer& drawer_;
  Ledger& state_;
};

class OwnStorage : public ::testing::Test {
 protected:
  template <class Machine>
  void use() {
    for (std::size_t n = 1; n <= drawers_.size(); ++n) {
      world_.host(n).backends["shelf"] = [this, n] { return std::make_unique<Machine>(drawer(n)); };
    }
  }
  void begin(const std::vector<std::uint64_t>& members = {1, 2, 3}) {
    world_.start();
    world_.create(members);
    ASSERT_TRUE(world_.wait([&] { return world_.leader() != 0; }));
  }
  Drawer& drawer(std::size_t n) { return drawers_.at(n - 1); }
  std::uint64_t follower() { return world_.leader() % 3 + 1; }
  void lose_power(std::size_t n) {
    world_.host(n).end(sim::Ending::power_lost);
    drawer(n).seen = drawer(n).durable;
  }
  std::string problem(std::size_t n) {
    return std::get<net::Status>(world_.host(n).told(net::GetStatus{"kv"}).body).peers.at(0).problem;
  }
  net::Reply at_leader(const net::RequestBody& request) {
    net::Reply reply;
    EXPECT_TRUE(world_.wait([&] {
      return world_.leader() != 0 && (reply = world_.host(world_.leader()).told(request)).error.code == Code::ok;
    })) << reply.error.text;
    return reply;
  }
  // Writes the sequence numbers `first` to `last`, each acknowledging all earlier ones. Returns the result of the last.
  Bytes write_in_session(std::uint64_t first, std::uint64_t last) {
    if (session_ == node::SessionId{}) {
      session_ = std::get<net::SessionOpened>(at_leader(net::OpenSession{"kv", {1, 2}, 600'000}).body).session;
    }
    net::Reply reply;
    for (std::uint64_t n = first; n <= last; ++n) {
      reply = at_leader(net::SessionWrite{"kv", session_, n, n - 1, false, piece_of(std::to_string(n))});
    }
    return std::get<net::Data>(reply.body).data;
  }
  bool has_commands(std::size_t n, std::uint64_t count) {
    return world_.wait([&] { return world_.content(n).starts_with(std::to_string(count) + "/"); });
  }

  std::array<Drawer, 4> drawers_;
  SnapshotWorld world_{drawers_.size()};
  node::SessionId session_;
};

class MachineOnDisk : public OwnStorage {
 protected:
  MachineOnDisk() { use<WithBookmark>(); }

  // Returns why the first member of a group cannot start.
  std::string refusal_of_creation() {
    world_.start();
    net::StartPeer start = lone_peer("kv");
    start.backend = "shelf";
    return world_.host(1).told(start).error.text;
  }
};

TEST_F(MachineOnDisk, DropsItsLogAfterASyncAndWritesNoSnapshot) {
  begin();
  world_.write(110);
  ASSERT_TRUE(world_.agree({1, 2, 3}));
  for (const std::size_t n : {1, 2, 3}) {
    EXPECT_EQ(drawer(n).place.group, "kv");
    EXPECT_GT(world_.peer(n)->node().core().log().base().last.index.value, 80U);
    EXPECT_LE(world_.peer(n)->node().core().log().base().last.index.value, drawer(n).durable.count + 5);
    lose_power(n);
    drawer(n).calls.clear();
  }
  for (const std::size_t n : {1, 2, 3}) world_.host(n).must_start();
  ASSERT_TRUE(world_.agree({1, 2, 3}));
  for (const std::size_t n : {1, 2, 3}) {
    EXPECT_LE(drawer(n).calls["apply"], 20U);
    EXPECT_EQ(drawer(n).calls["restore"] + world_.complete(n).size(), 0U);
  }
}

TEST_F(MachineOnDisk, CommitsOnceForEachBatch) {
  world_.each([](HostWorld& host) { host.options.snapshots.entries = 1'000; });
  begin({1});
  world_.write(1);
  drawer(1).story.clear();
  int answers = 0;
  for (int count = 0; count < 30; ++count) {
    world_.host(1).host().serve({.timeout_ms = 5'000, .body = net::Propose{"kv", "x"}}, roles::Caller::this_node(),
                                [&](const net::Reply& reply) {
                                  EXPECT_GE(drawer(1).seen.count, std::stoull(std::get<net::Data>(reply.body).data))
                                      << "answered before commit()";
                                  ++answers;
                                });
  }
  ASSERT_TRUE(world_.wait([&] { return answers == 30; }));
  EXPECT_EQ(drawer(1).story, std::string(30, 'a') + "c");
}

TEST_F(MachineOnDisk, WritesASnapshotWhenALaggingOrNewMemberNeedsOne) {
  begin();
  const std::uint64_t late = follower();
  lose_power(late);
  world_.write(70);
  EXPECT_EQ(drawer(world_.leader()).calls["snapshot"], 0U);
  world_.host(late).must_start();
  ASSERT_TRUE(world_.agree({1, 2, 3}));
  EXPECT_EQ(drawer(late).calls["restore"], 1U);
  EXPECT_EQ(drawer(1).calls["snapshot"] + drawer(2).calls["snapshot"] + drawer(3).calls["snapshot"], 1U);

  world_.write(70);  // the log no longer continues from that snapshot
  ASSERT_EQ(world_.host(4).told(world_.newcomer(4)).error.code, Code::ok);
  world_.change_to({1, 2, 3, 4});
  ASSERT_TRUE(world_.agree({1, 2, 3, 4}));
  EXPECT_EQ(drawer(4).calls["restore"], 1U);
  lose_power(4);
  world_.host(4).must_start();
  EXPECT_TRUE(world_.agree({1, 2, 3, 4}));
}

TEST_F(MachineOnDisk, KeepsTheSessionsInItsBookmark) {
  begin({1});
  ASSERT_EQ(write_in_session(1, 30), "30");
  world_.host(1).restart();
  EXPECT_EQ(write_in_session(30, 30), "30") << "the retry is recognized";
  EXPECT_EQ(write_in_session(31, 31), "31");
}

// The client acknowledges nothing, so the group must keep all results.
TEST_F(MachineOnDisk, StoresOnlyWhatHasChangedOfItsSessions) {
  world_.host(1).options.snapshots.entries = 300;
  drawer(1).padding = Bytes(2'000, ' ');
  begin({1});
  at_leader(net::UpgradeGroup{"kv"});
  write_in_session(1, 1);
  const auto write = [this](std::uint64_t number) {
    const net::Reply reply = at_leader(net::SessionWrite{"kv", session_, number, 0, false, piece_of("x")});
    return std::stoull(std::get<net::Data>(reply.body).data);
  };
  for (std::uint64_t number = 2; number <= 400; ++number) {
    ASSERT_EQ(write(number), number);
    const bool follows_replay = number > 70 && number % 70 < 5;  // the replay is one large batch
    ASSERT_TRUE(follows_replay || drawer(1).seen.bookmark.size() < 64'000U) << number;
    if (number % 70 != 0) continue;
    number % 140 == 0 ? lose_power(1) : world_.host(1).end();
    world_.host(1).must_start();
  }
  world_.host(1).restart();
  for (std::uint64_t number = 2; number <= 401; number += 7) EXPECT_EQ(write(number), number);
}

TEST_F(MachineOnDisk, WhoseSessionsAreDamagedIsRepairedByTheOthers) {
  drawer(1).padding = drawer(2).padding = drawer(3).padding = Bytes(2'000, ' ');
  begin();
  at_leader(net::UpgradeGroup{"kv"});
  write_in_session(1, 1);
  for (std::uint64_t n = 2; n <= 60; ++n) at_leader(net::SessionWrite{"kv", session_, n, 0, false, piece_of("x")});
  ASSERT_TRUE(has_commands(3, 60));
  world_.host(3).end();
  const std::vector<std::string> journal = world_.host(3).paths("sessions/");
  ASSERT_FALSE(journal.empty());
  world_.host(3).overwrite(journal.back(), "damaged");
  world_.host(3).must_start();
  EXPECT_TRUE(has_commands(3, 60));
  EXPECT_EQ(drawer(3).calls["restore"], 1U);
}

TEST_F(MachineOnDisk, IsRecoveredOnlyWithAllPiecesOfItsJournal) {
  drawer(1).padding = Bytes(2'000, ' ');
  HostWorld& host = world_.host(1);
  const auto problem_of_copy = [&host] {
    const sim::Process process = host.world.start(host.id, 0);
    sim::SimFiles files(host.disk, process);
    const auto found = directories::survey({{"data", files, files, files}}, "kv");
    host.world.kill(process);
    host.disk.on_end(sim::Ending::killed);
    return found ? found->copies.at(0).problem : found.error().text;
  };
  begin({1});
  at_leader(net::UpgradeGroup{"kv"});
  write_in_session(1, 1);
  for (std::uint64_t n = 2; n <= 200; ++n) {
    at_leader(net::SessionWrite{"kv", session_, n, 0, false, piece_of("x")});
    if (n % 60 != 0) continue;
    lose_power(1);
    ASSERT_EQ(problem_of_copy(), "");
    host.must_start();
  }
  host.end();
  ASSERT_EQ(problem_of_copy(), "");
  const std::string journal = host.paths("sessions/").back();
  const Bytes intact = host.content(journal);
  for (const Bytes& damaged : {intact.substr(0, intact.size() - 1) + "x", intact.substr(0, intact.size() / 2)}) {
    host.overwrite(journal, damaged);
    EXPECT_TRUE(has(problem_of_copy(), "journal of its sessions"));
  }
}

TEST_F(MachineOnDisk, ThatHasAppliedWhatItsLogHasLostIsRepairedByTheOthers) {
  world_.each([](HostWorld& one) { one.options.snapshots.entries = 0; });
  begin();
  const std::uint64_t n = follower();
  for (int write = 0; write < 40; ++write) world_.write(1);
  world_.run(Duration::seconds(5));
  world_.host(n).end();
  const std::vector<std::string> segments = world_.host(n).paths("log/wal-");
  for (const std::string& path : segments) {
    if (path != segments.front()) world_.host(n).disk.forget_from(path, 4096);
  }
  world_.host(n).must_start();
  EXPECT_TRUE(world_.has_said(n, "the state machine has applied index"));
  EXPECT_TRUE(world_.agree({1, 2, 3}));
}

TEST_F(MachineOnDisk, RefusesACommandInAdmit) {
  begin({1});
  EXPECT_EQ(world_.host(1).propose("kv", "refused").error.code, Code::bad_request);
  EXPECT_EQ(drawer(1).calls["apply"], 0U);
}

TEST_F(MachineOnDisk, ThatDoesNotSyncIsNamedAndRepairedByTheOthers) {
  begin();
  const std::uint64_t n = follower();
  drawer(n).slip = Slip::no_sync;
  world_.write(70);
  ASSERT_TRUE(world_.agree({1, 2, 3}));
  lose_power(n);
  world_.host(n).must_start();
  EXPECT_TRUE(world_.has_said(n, "sync() has not made them durable"));
  EXPECT_TRUE(world_.agree({1, 2, 3}));
}

TEST_F(MachineOnDisk, WithADamagedBookmarkIsRepairedByTheOthers) {
  begin();
  world_.write(70);
  const std::uint64_t n = follower();
  world_.host(n).end();
  drawer(n).seen.bookmark.at(20) ^= 1;
  world_.host(n).must_start();
  EXPECT_TRUE(world_.has_said(n, "bookmark() returns other bytes than commit() has got"));
  EXPECT_TRUE(world_.agree({1, 2, 3}));
}

TEST_F(MachineOnDisk, ThatStoresItsBookmarkAsTextIsRefusedAtOnce) {
  drawer(1).slip = Slip::bookmark_as_text;
  EXPECT_TRUE(has(refusal_of_creation(), "bookmark() does not return the bytes of the last commit()"));
}

TEST_F(MachineOnDisk, ThatDoesNotStoreItsBookmarkIsRefusedAtOnce) {
  drawer(1).slip = Slip::bookmark_in_memory;
  EXPECT_TRUE(has(refusal_of_creation(), "after open(), bookmark() does not find the bookmark"));
}

TEST_F(MachineOnDisk, ThatOpensTheStateOfAnotherMemberDoesNotRunOrChangeIt) {
  begin();
  world_.write(5);
  ASSERT_TRUE(world_.agree({1, 2, 3}));
  world_.host(1).end();
  drawer(1).seen = drawer(2).seen;
  drawer(1).story.clear();
  world_.host(1).must_start();
  world_.run(Duration::seconds(5));
  EXPECT_TRUE(has(problem(1), "has opened the state of another member")) << problem(1);
  EXPECT_EQ(drawer(1).story, "o");
}

TEST_F(MachineOnDisk, DoesNotRunFromASnapshotWithAnotherBookmark) {
  for (Drawer& one : drawers_) one.slip = Slip::late_snapshot;
  begin();
  const std::uint64_t late = follower();
  lose_power(late);
  world_.write(70);
  world_.host(late).must_start();
  ASSERT_TRUE(world_.wait([&] { return !problem(late).empty(); }));
  EXPECT_TRUE(has(problem(late), "after restore(), the bookmark is not that of the snapshot")) << problem(late);
}

TEST_F(MachineOnDisk, IsRestoredAgainAfterACrashInRestore) {
  begin();
  const std::uint64_t late = follower();
  lose_power(late);
  world_.write(70);
  drawer(late).in_restore = [&] {
    drawer(late).seen.content = "only the bookmark is new";
    world_.host(late).kill();
  };
  world_.host(late).must_start();
  ASSERT_TRUE(world_.wait([&] { return drawer(late).in_restore == nullptr; }));
  world_.host(late).restart();
  EXPECT_TRUE(world_.agree({1, 2, 3}));
  EXPECT_EQ(drawer(late).calls["restore"], 2U);
}

TEST_F(MachineOnDisk, StartsAgainAfterItsDiskHasFailedInAnyFunction) {
  begin();
  for (const std::string function : {"commit", "sync", "open"}) {
    const std::uint64_t n = follower();
    drawer(n).failing[function] = {Code::no_space, "the drawer is full"};
    if (function == "open") world_.host(n).restart();
    world_.write(25);
    EXPECT_TRUE(world_.has_said(n, function + "() of the state machine has failed: the drawer is full"));
    drawer(n).failing.clear();
    ASSERT_TRUE(world_.agree({1, 2, 3})) << function;
  }
}

TEST_F(MachineOnDisk, DoesNotAcknowledgeABatchWhoseCommitFails) {
  begin({1});
  world_.write(1);
  drawer(1).failing["commit"] = {Code::io, "the drawer is stuck"};
  EXPECT_NE(world_.host(1).told(net::Propose{"kv", "x"}).error.code, Code::ok);
}

TEST_F(MachineOnDisk, DropsItsLogWhileItsSnapshotsFail) {
  drawer(1).failing["snapshot"] = {Code::no_space, "no room for a copy"};
  begin({1});
  world_.write(5);
  EXPECT_EQ(world_.host(1).told(net::SaveSnapshot{"kv"}).error.code, Code::no_space);
  world_.write(70);
  world_.run(Duration::seconds(5));
  EXPECT_GT(world_.peer(1)->node().core().log().base().last.index.value, 50U);
}

TEST_F(MachineOnDisk, TellsWhyItHasNoSnapshotForALaggingMember) {
  begin();
  const std::uint64_t leader = world_.leader();
  const std::uint64_t late = follower();
  drawer(leader).failing["snapshot"] = {Code::no_space, "no room for a copy"};
  lose_power(late);
  world_.write(70);
  world_.run(Duration::seconds(5));
  world_.host(late).must_start();
  ASSERT_TRUE(world_.wait([&] { return !problem(leader).empty(); }));
  EXPECT_TRUE(has(problem(leader), "the snapshot that another member needs: no room for a copy")) << problem(leader);
  drawer(leader).failing.clear();
  EXPECT_TRUE(world_.agree({1, 2, 3}));
  EXPECT_EQ(problem(leader), "");
}

TEST_F(OwnStorage, AMachineOnDiskTakesOverTheSnapshotAndLogOfOneInMemory) {
  begin({1});
  ASSERT_EQ(write_in_session(1, 30), "30");  // a Shelf returns the command as its result
  const std::string before = world_.content(1);
  world_.host(1).end();
  use<WithBookmark>();
  world_.host(1).must_start();
  ASSERT_TRUE(has_commands(1, 30));
  EXPECT_EQ(world_.content(1), before);
  EXPECT_EQ(write_in_session(30, 30), "30");
}

TEST_F(OwnStorage, TheFunctionsForSessionRecordsAreCalledAsTheirHeaderSays) {
  use<WithSessionRecords>();
  begin({1});
  write_in_session(1, 30);
  world_.host(1).end();
  drawer(1).story.clear();
  world_.host(1).must_start();
  write_in_session(31, 31);
  EXPECT_EQ(drawer(1).story,
            "dl"
            "bc"
            "bac")
      << "the start, the first entry of the term, the write";
  EXPECT_FALSE(world_.has_said(1, "contract"));

  world_.host(1).end();
  drawer(1) = {};
  world_.host(1).must_start();
  EXPECT_TRUE(
      drawer(1).story.starts_with("dlc"
                                  "drd"))
      << drawer(1).story;
  EXPECT_TRUE(has_commands(1, 31));
}

struct SlipCase {
  Slip slip;
  const char* name;
  const char* named;  // the function that the log message must name
};

class RecordsWithASlip : public OwnStorage, public ::testing::WithParamInterface<SlipCase> {
 protected:
  RecordsWithASlip() {
    use<WithSessionRecords>();
    for (Drawer& one : drawers_) one.slip = GetParam().slip;
  }
};

// The member restarts before its first snapshot, after it has fetched one, and after it has written one.
TEST_P(RecordsWithASlip, LoseNoWriteAndAreNamed) {
  begin();
  at_leader(net::OpenSession{"kv", {3, 4}, 600'000});  // this session's record is written only once
  const std::uint64_t n = follower();
  std::uint64_t written = 0;
  const auto write_and_compare = [&](std::uint64_t count) {
    write_in_session(written + 1, written + count);
    written += count;
    if (!world_.host(n).is_up()) return;
    EXPECT_TRUE(has_commands(n, written)) << world_.content(n) << " instead of " << written << ": " << problem(n);
  };
  write_and_compare(5);
  world_.host(n).restart();
  write_and_compare(5);
  world_.host(n).end();
  write_and_compare(50);
  world_.host(n).must_start();
  for (const std::uint64_t count : {1, 30, 5}) {
    write_and_compare(count);
    world_.host(n).restart();
  }
  write_and_compare(1);
  EXPECT_TRUE(world_.has_said(n, GetParam().named)) << ::testing::PrintToString(world_.host(n).said);
}

INSTANTIATE_TEST_SUITE_P(Each, RecordsWithASlip,
                         ::testing::Values(SlipCase{Slip::no_loading, "NoLoading", "load_session_records()"},
                                           SlipCase{Slip::no_flag, "NoFlag", "is_on_disk()"},
                                           SlipCase{Slip::no_durable, "NoDurable", "durable()"},
                                           SlipCase{Slip::no_commit, "NoCommit", "commit()"},
                                           SlipCase{Slip::snapshot_without_records, "NotInSnapshot", "restore()"}),
                         [](const auto& one) { return one.param.name; });

}  // namespace
}  // namespace zraft::host::test
