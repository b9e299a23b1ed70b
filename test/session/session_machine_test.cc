// SPDX-License-Identifier: Apache-2.0
//
// The session layer: each write takes effect once and gets the same answer, sessions expire correctly, their keys are
// deleted with them, and all of this is part of snapshots and of a machine's own state.
#include "zraft/session/session_machine.h"

#include <stdexcept>

#include "test/session/shelf.h"
#include "zraft/base/versions.h"

namespace zraft::session::test {
namespace {

using Strings = std::vector<std::string>;

// --- the state machine of a user ---

struct Throwing final : node::StateMachine {
  node::Applied apply(const node::Command& /*command*/) override { return {}; }
  [[nodiscard]] Result<node::Queried> query(BytesView /*query*/) const override { return node::Queried{}; }
  [[nodiscard]] bool may_block() const override { throw std::runtime_error("not known yet"); }
};

TEST(SessionMachine, W29_AfterAnExceptionTheStateMachineRunsOffTheLoop) {
  EXPECT_TRUE(SessionMachine::open(std::make_unique<Throwing>()).value()->may_block());
}

std::vector<Bytes> entries_of(const raft::Batch& batch) {
  std::vector<Bytes> entries;
  for (const raft::Record& one : raft::Record::make({1}, {{1}, {1}}, raft::EntryType::session, {}, batch).split()) {
    entries.emplace_back(one.payload());
  }
  return entries;
}

TEST(SessionEntries, OfSeveralWritesAreLikeThoseOfSingleOnes) {
  for (const BytesView client : {"", "alice"}) {
    for (const bool is_ordered : {false, true}) {
      EXPECT_EQ(entries_of(batch_of({{9}, 255, 3, true, {}, is_ordered}, {"first", ""}, client)),
                (std::vector{encode(Write{{9}, 255, 3, true, "first", is_ordered}, client),
                             encode(Write{{9}, 256, 3, true, "", is_ordered}, client)}));
    }
  }
}

// The code of the refusal; ok: the write is to be applied.
Code decide(SessionTable& table, const Write& write) {
  node::Outcome outcome;
  return table.is_to_apply(*table.enter(write, {}).value(), write, outcome) ? Code::ok : outcome.refusal.code;
}

void keep_reply(SessionTable& table, SessionId session, std::uint64_t sequence, const Bytes& result) {
  table.keep_reply(*table.enter({session, sequence, 0, false, ""}, {}).value(), sequence,
                   {}, result);
}

// --- exactly once (thesis 6.3) ---

class Sessions : public Bench {};

TEST_F(Sessions, P74_ARetryIsAppliedOnceAndReturnsTheSameAnswer) {
  const SessionId session = open(1);
  EXPECT_EQ(write(session, 1, "a").result, "r1");
  EXPECT_EQ(write(session, 2, "b").result, "r2");
  const node::Outcome again = write(session, 1, "a");
  EXPECT_EQ(again.result, "r1");
  EXPECT_TRUE(again.changes.empty()) << "the change is not reported twice";
  EXPECT_EQ(shelf_->seen, (Strings{"2 a of 1", "3 b of 1"}));
}

TEST_F(Sessions, ConcurrentWritesCanArriveInAnyOrder) {
  const SessionId session = open(1);
  EXPECT_EQ(write(session, 3, "c").result, "r1");
  EXPECT_EQ(write(session, 1, "a").result, "r2");
  EXPECT_EQ(write(session, 3, "c").result, "r1");
}

// W-14: the Erlang library forgot the answer to the first write at once.
TEST_F(Sessions, W14_TheFirstAnswerIsStoredToo) {
  const SessionId session = open(1);
  write(session, 1, "a", 0);
  EXPECT_EQ(write(session, 1, "a", 0).result, "r1");
  EXPECT_EQ(shelf_->seen.size(), 1u);
}

TEST_F(Sessions, W15_AcknowledgedWritesAreNeverAppliedAgain) {
  const SessionId session = open(1);
  write(session, 1, "a");
  write(session, 2, "b", 1);
  EXPECT_EQ(machine_->table().find(session)->replies.size(), 1u);
  EXPECT_EQ(write(session, 1, "a").refusal.code, Code::bad_request) << "a delayed copy";
  EXPECT_EQ(shelf_->seen.size(), 2u);
}

TEST_F(Sessions, AnAcknowledgementNeverDecreases) {
  const SessionId session = open(1);
  write(session, 2, "b", 1);
  write(session, 3, "c", 0);
  EXPECT_EQ(machine_->table().find(session)->acknowledged, 1u);
}

TEST_F(Sessions, P78_AWriteWithoutASessionIsRefusedAndOpensNone) {
  EXPECT_EQ(write({77}, 1, "a").refusal.code, Code::session_expired);
  EXPECT_TRUE(shelf_->seen.empty());
  EXPECT_EQ(machine_->table().size(), 0u);
}

// P79: no answer is dropped to make room. W-28: their number is limited.
TEST_F(Sessions, P79_AClientThatAcknowledgesNothingIsRefusedAndLosesNothing) {
  const SessionId session = open(1);
  for (std::uint64_t n = 1; n <= replies_max; ++n) write(session, n, "a");
  EXPECT_EQ(write(session, replies_max + 1, "a").refusal.code, Code::busy);
  EXPECT_EQ(shelf_->seen.size(), replies_max);
  EXPECT_EQ(write(session, 1, "a").result, "r1") << "the oldest answer is still stored";
  EXPECT_EQ(write(session, replies_max + 1, "a", 5).refusal.code, Code::ok) << "new writes are accepted again";
}

TEST_F(Sessions, P79_W28_TheSizeOfTheAnswersIsLimited) {
  const SessionId session = open(1);
  write(session, 1, "a");
  SessionTable table(false);
  const auto id = table.open({.nonce = {1, 1}, .timeout_ms = 1'000}, {}, {9}, {});
  ASSERT_TRUE(id.has_value());
  keep_reply(table, *id, 1, Bytes(reply_bytes_max, 'x'));
  EXPECT_EQ(decide(table, {*id, 2, 0, false, "b"}), Code::busy);
  EXPECT_EQ(decide(table, {*id, 2, 1, false, "b"}), Code::ok);
}

// The client cannot acknowledge a large answer before it has the answer to an earlier write.
TEST_F(Sessions, TheOldestWriteIsAcceptedEvenIfLaterOnesWereAnswered) {
  SessionTable table(false);
  const auto id = table.open({.nonce = {1, 1}, .timeout_ms = 1'000}, {}, {9}, {});
  ASSERT_TRUE(id.has_value());
  keep_reply(table, *id, 3, Bytes(reply_bytes_max, 'x'));
  EXPECT_EQ(decide(table, {*id, 2, 0, false, "b"}), Code::busy);
  EXPECT_EQ(decide(table, {*id, 1, 0, false, "a"}), Code::ok);
  keep_reply(table, *id, 1, "done");
  EXPECT_EQ(decide(table, {*id, 2, 1, false, "b"}), Code::ok) << "write 2 is now the oldest";
}

TEST_F(Sessions, P80_ARepeatedOpeningOpensOneSession) {
  const SessionId session = open(1);
  EXPECT_EQ(open(1), session);
  EXPECT_NE(open(2), session);
  EXPECT_EQ(machine_->table().size(), 2u);
}

TEST_F(Sessions, CommandsOutsideSessionsReachTheStateMachineUnchanged) {
  EXPECT_EQ(give(raft::EntryType::command, "plain").result, "r1");
  EXPECT_EQ(shelf_->seen, (Strings{"1 plain"}));
}

TEST_F(Sessions, InvalidEntriesAreRefusedBeforeAndInTheLog) {
  for (const Bytes& bytes : {Bytes(), Bytes("\x09"), Bytes("\x01short"), encode(Entry(Close{{1}})) + "x"}) {
    EXPECT_EQ(machine_->admit(raft::EntryType::session, bytes, {}).error().code, Code::bad_request);
    EXPECT_EQ(give(raft::EntryType::session, bytes).refusal.code, Code::bad_request);
  }
  const auto door = [&](const Entry& entry) { return machine_->admit(raft::EntryType::session, encode(entry), {}); };
  EXPECT_FALSE(door(Open{.nonce = {}, .timeout_ms = 1}));
  EXPECT_FALSE(door(Open{.nonce = {}, .timeout_ms = UINT32_MAX}));
  EXPECT_TRUE(door(Open{.nonce = {}, .timeout_ms = 200}));
  EXPECT_FALSE(door(Write{{1}, 1, 1, false, "a"}));
  EXPECT_FALSE(door(Write{{1}, 1, 0, false, "bad"})) << "refused by the state machine";
  EXPECT_TRUE(door(Write{{1}, 1, 0, false, "a"}));
  const Bytes without_command = encode(Entry(Write{{1}, 1, 0, false, ""}));
  EXPECT_FALSE(machine_->admit(raft::EntryType::session, without_command, "bad"));
  EXPECT_TRUE(machine_->admit(raft::EntryType::session, without_command, "a"));
}

TEST_F(Sessions, NoCodeOfAdmitMeansAnEffectOrARetry) {
  const auto told_for = [this](Code given) {
    return machine_->admit(raft::EntryType::command, "code " + Bytes(1, static_cast<char>(given)), {}).error().code;
  };
  EXPECT_EQ(told_for(Code::ok), Code::bad_request);
  EXPECT_EQ(told_for(Code::timeout_unknown_outcome), Code::bad_request);
  EXPECT_EQ(told_for(Code::loading), Code::busy);
  EXPECT_EQ(told_for(Code::denied), Code::denied);
}

// --- the life of a session ---

TEST_F(Sessions, W24_OnlyALogEntryEndsASession) {
  const SessionId session = open(1, 1'000);
  pass(10'000);
  give(raft::EntryType::command, "x");
  EXPECT_TRUE(is_open(session));
  give(Expire{session, seen(session)});
  EXPECT_FALSE(is_open(session));
}

TEST_F(Sessions, P75_AnExpiryBeforeTheTimeoutHasNoEffect) {
  const SessionId session = open(1, 1'000);
  pass(999);
  give(Expire{session, seen(session)});
  EXPECT_TRUE(is_open(session));
  pass(1);
  give(Expire{session, seen(session)});
  EXPECT_FALSE(is_open(session));
}

TEST_F(Sessions, P76_AnExpiryFromBeforeTheLastKeepAliveHasNoEffect) {
  const SessionId session = open(1, 1'000);
  const ClusterTime old = seen(session);
  pass(1'500);
  EXPECT_TRUE(keep_alive(session)) << "late, but the session has not been ended";
  pass(1'500);
  give(Expire{session, old});
  EXPECT_TRUE(is_open(session));
}

TEST_F(Sessions, EveryRequestKeepsASessionAlive) {
  for (const int what : {0, 1, 2}) {
    const SessionId session = open(10 + static_cast<std::uint64_t>(what), 1'000);
    const std::int64_t before = seen(session).ns;
    pass(700);
    if (what == 0) keep_alive(session);
    if (what == 1) write(session, 1, "a");
    if (what == 2) open(12, 1'000);
    EXPECT_GT(seen(session).ns, before) << what;
    pass(700);
    give(Expire{session, seen(session)});
    EXPECT_TRUE(is_open(session)) << what;
  }
}

TEST_F(Sessions, P77_ANewLeaderExtendsASessionOnce) {
  const SessionId session = open(1, 1'000);
  pass(900);
  give(raft::EntryType::noop, {});
  pass(900);
  give(Expire{session, seen(session)});
  EXPECT_TRUE(is_open(session)) << "its client could not reach a leader";
  give(raft::EntryType::noop, {});
  pass(100);
  give(Expire{session, seen(session)});
  EXPECT_FALSE(is_open(session)) << "otherwise frequent elections would keep it for ever";
}

TEST_F(Sessions, P77_ANewLeaderExtendsASessionAgainAfterARequest) {
  const SessionId session = open(1, 1'000);
  give(raft::EntryType::noop, {});
  pass(500);
  keep_alive(session);
  pass(900);
  give(raft::EntryType::noop, {});
  pass(900);
  give(Expire{session, seen(session)});
  EXPECT_TRUE(is_open(session));
}

TEST_F(Sessions, TheLeaderKnowsTheOverdueSessionsAndTheNextOne) {
  const SessionId first = open(1, 1'000);
  const SessionId second = open(2, 3'000);
  pass(1'000);
  const node::Sessions now = machine_->sessions(now_);
  ASSERT_EQ(now.overdue.size(), 1u);
  EXPECT_EQ(now.overdue[0].session, first);
  EXPECT_EQ(now.overdue[0].seen, seen(first));
  EXPECT_EQ(now.next, machine_->table().find(second)->deadline);
  EXPECT_EQ(now.open, 2u);
  EXPECT_FALSE(SessionTable(false).look(now_).next.has_value());
}

TEST_F(Sessions, KeepAlivesShareAnEntryWithOneResultForEach) {
  const SessionId a = open(1);
  const SessionId b = open(2);
  give(Close{b});
  write(a, 1, "x");
  const auto outcome = give(KeepAlive{{{a, 1}, {b, 0}, {{99}, 0}}});
  EXPECT_EQ(alive(outcome.result, 3), (std::vector<bool>{true, false, false}));
  EXPECT_TRUE(machine_->table().find(a)->replies.empty()) << "a keep-alive acknowledges answers";
}

// --- the keys of a session ---

TEST_F(Sessions, P81_TheEntryThatEndsASessionDeletesItsData) {
  const SessionId session = open(1);
  write(session, 1, "mine", 0, true);
  write(session, 2, "for all", 0, false);
  const node::Outcome outcome = give(Close{session});
  EXPECT_EQ(outcome.changes, (std::vector<node::Change>{{"mine", "gone"}}));
  EXPECT_EQ(outcome.ended, session);
  EXPECT_TRUE(shelf_->owned.empty());
  EXPECT_EQ(give(Close{session}).ended, SessionId{}) << "once";
  EXPECT_EQ(write(session, 3, "late", 0, true).refusal.code, Code::session_expired);
  EXPECT_TRUE(shelf_->owned.empty());
  EXPECT_EQ(shelf_->seen.back(), "4 end of 1");
}

// W-25: the entry that ends a session must not depend on how entries are batched.
TEST_F(Sessions, W25_AnEntryEndsOneSession) {
  const SessionId a = open(1);
  const SessionId b = open(2);
  pass(5'000);
  EXPECT_EQ(give(Expire{a, seen(a)}).ended, a);
  EXPECT_TRUE(is_open(b));
}

// --- persistence ---

class SessionsKept : public Bench {};
using Files = zraft::test::SnapshotFiles;

TEST_F(SessionsKept, P74_ASnapshotContainsSessionsAndAnswers) {
  const SessionId session = open(1);
  write(session, 1, "a");
  write(session, 2, "b");
  const Files held = snapshot();
  make(nullptr);
  ASSERT_TRUE(restore(held).has_value());
  EXPECT_EQ(shelf_->files, Strings{"shelf"}) << "the state machine sees only its own files";
  EXPECT_EQ(write(session, 2, "b").result, "r2");
  EXPECT_EQ(shelf_->seen.size(), 2u);
  EXPECT_EQ(open(1), session);
  EXPECT_EQ(snapshot().size(), 2u);
}

TEST_F(SessionsKept, ATaskWritesTheStateAtItsCreation) {
  const SessionId session = open(1);
  auto task = machine_->snapshot();
  give(Close{session});
  const Files held = files_of(std::move(task));
  make(nullptr);
  ASSERT_TRUE(restore(held).has_value());
  EXPECT_TRUE(is_open(session));
}

TEST_F(SessionsKept, W26_ASnapshotWithoutTheSessionTableIsRefused) {
  open(1);
  const Files whole = snapshot();
  Files none = whole;
  none.erase(sessions_file);
  EXPECT_EQ(restore(none).error().code, Code::corrupt);
  const Bytes& table = whole.at(sessions_file);
  for (std::size_t length = 0; length < table.size(); ++length) {
    Files cut = whole;
    cut[sessions_file] = table.substr(0, length);
    EXPECT_FALSE(restore(cut).has_value()) << length;
  }
  Files newer = whole;
  newer[sessions_file][0] = 5;
  EXPECT_EQ(restore(newer).error().code, Code::unsupported);
  EXPECT_EQ(machine_->table().size(), 1u) << "the previous state is unchanged";
}

TEST_F(SessionsKept, TheTableHasOneEncoding) {
  for (std::uint64_t n = 1; n < 20; ++n) {
    const SessionId session = open(n, 300 + static_cast<std::uint32_t>(n));
    for (std::uint64_t sequence = 1; sequence < n; ++sequence) write(session, sequence, "x", sequence / 2);
  }
  const Bytes bytes = machine_->table().encode();
  const auto again = SessionTable::decode(bytes, false);
  ASSERT_TRUE(again.has_value());
  EXPECT_EQ(again->encode(), bytes);
}

TEST_F(SessionsKept, AStateMachineOnDiskRestoresTheTable) {
  Disk disk;
  make(&disk);
  const SessionId a = open(1);
  const SessionId b = open(2);
  for (std::uint64_t n = 1; n <= 10; ++n) write(a, n, "x", n / 2);
  give(KeepAlive{{{a, 7}}});
  give(Close{b});
  give(raft::EntryType::noop, {});
  EXPECT_EQ(disk.durable.value, index_) << "entries that the state machine does not see count too";
  const Bytes before = machine_->table().encode();
  make(&disk);
  EXPECT_EQ(machine_->table().encode(), before);
  EXPECT_EQ(write(a, 9, "x", 7).result, "r9");
  EXPECT_EQ(disk.session_records_of_each.back(), 1u) << "only the changed header is written";
}

TEST_F(SessionsKept, OrderedWritesWaitForEarlierOnesAndKeepTheirIndex) {
  Disk disk;
  make(&disk);
  give(raft::EntryType::version, raft::encode_version(versions::v11));
  const SessionId session = open(1);
  const auto ordered = [&](std::uint64_t sequence, std::uint64_t acknowledged = 0) {
    return give(Write{session, sequence, acknowledged, false, "x", true});
  };
  EXPECT_EQ(ordered(2).refusal.code, Code::busy);
  EXPECT_EQ(ordered(1).result, "r1");
  EXPECT_EQ(ordered(2).result, "r2");
  const raft::Index second{index_};
  EXPECT_EQ(ordered(4).refusal.code, Code::busy);
  const Files held = snapshot();
  make(&disk);
  EXPECT_EQ(ordered(2).repeats, second);
  make(nullptr);
  ASSERT_TRUE(restore(held));
  EXPECT_EQ(ordered(2).repeats, second);
  EXPECT_EQ(ordered(4, 3).result, "r3") << "the client has given up the third";
  EXPECT_EQ(ordered(3).refusal.code, Code::bad_request);
}

TEST_F(SessionsKept, DamagedSessionRecordsAreNotUsed) {
  Disk disk;
  make(&disk);
  const SessionId session = open(1);
  write(session, 1, "x");
  for (auto& [key, value] : std::map(disk.records)) {
    Disk damaged = disk;
    damaged.records[key] = value.substr(1);
    EXPECT_TRUE(SessionMachine::open(std::make_unique<Shelf>(&damaged)).value()->doubt());
  }
  Disk orphan = disk;
  orphan.records.erase(orphan.records.begin());  // the header
  EXPECT_TRUE(SessionMachine::open(std::make_unique<Shelf>(&orphan)).value()->doubt());
}

TEST_F(SessionsKept, AStateMachineOnDiskKeepsTheRestoredSessionRecords) {
  Disk disk;
  make(&disk);
  const SessionId session = open(1);
  const Files held = snapshot();
  Disk other;
  make(&other);
  ASSERT_TRUE(restore(held).has_value());
  EXPECT_TRUE(is_open(session));
  give(raft::EntryType::membership, {});
  EXPECT_EQ(other.session_records_of_each, std::vector<std::size_t>{0});
}

}  // namespace
}  // namespace zraft::session::test
