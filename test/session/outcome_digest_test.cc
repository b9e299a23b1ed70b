// SPDX-License-Identifier: Apache-2.0
//
// The digests that reveal differences between members: equal outcomes give equal digests, and a member that did not see
// all outcomes gives none.
#include "zraft/session/outcome_digest.h"

#include "test/seeds.h"
#include "test/session/shelf.h"

namespace zraft::session::test {
namespace {

constexpr std::uint64_t interval = 8;

// One member that applies commands, starting after an index.
struct Member {
  explicit Member(std::uint64_t applied = 0) : index(applied) {
    auto made = std::make_unique<Shelf>();
    shelf = made.get();
    machine = *SessionMachine::open(std::move(made), interval);
  }
  node::Outcome apply(BytesView command, raft::EntryType type = raft::EntryType::command) {
    return machine->apply(raft::Record::make({7}, {{1}, {++index}}, type, {}, command)).value();
  }
  // The digest at this index, if there is one.
  std::optional<std::uint64_t> digest_at(std::uint64_t end) {
    std::optional<std::uint64_t> digest;
    while (index < end) digest = apply("command " + std::to_string(index)).digest;
    return digest;
  }

  std::uint64_t index;
  Shelf* shelf = nullptr;
  std::unique_ptr<SessionMachine> machine;
};

TEST(OutcomeDigestTest, P67_IsTheSameOnlyForTheSameOutcomes) {
  Member a;
  Member b;
  EXPECT_FALSE(a.digest_at(interval - 1));
  EXPECT_FALSE(b.digest_at(interval - 1));
  const auto digest = a.digest_at(interval);
  ASSERT_TRUE(digest);
  EXPECT_EQ(b.digest_at(interval), digest);
  b.shelf->seen.emplace_back("what the other has not seen");
  EXPECT_NE(a.digest_at(2 * interval), b.digest_at(2 * interval));
  EXPECT_NE(a.digest_at(3 * interval), digest) << "the entries differ";
}

TEST(OutcomeDigestTest, IsTheSameForChangesThatAreListedLater) {
  const auto digest_of = [](const node::Outcome& outcome) {
    OutcomeDigest digest(1);
    EXPECT_TRUE(digest.add({1}, outcome).value());
    return digest.end(0);
  };
  const node::LongChanges listed = [](const node::ShowChange& show) {
    return show("key", [] { return Bytes("event"); });
  };
  EXPECT_EQ(digest_of({.result = {}, .long_changes = listed}),
            digest_of({.result = {}, .changes = {{"key", "event"}}}));
}

TEST(OutcomeDigestTest, P67_CoversTheChangesTheStateAndTheNumberOfSessions) {
  const raft::Index end{interval};
  const auto digest_of = [&](const node::Outcome& outcome, std::uint64_t state) {
    OutcomeDigest digest(interval);
    for (std::uint64_t index = 1; index < end.value; ++index) EXPECT_FALSE(digest.add({index}, {}).value());
    EXPECT_TRUE(digest.add(end, outcome).value());
    return digest.end(state);
  };
  const std::uint64_t plain = digest_of({}, 1);
  EXPECT_EQ(digest_of({}, 1), plain);
  EXPECT_NE(digest_of({}, 2), plain);
  EXPECT_NE(digest_of({.result = "r"}, 1), plain);
  EXPECT_NE(digest_of({.result = {}, .refusal = {Code::busy, "no"}}, 1), plain);
  EXPECT_EQ(digest_of({.result = {}, .refusal = {Code::busy, "no"}}, 1),
            digest_of({.result = {}, .refusal = {Code::busy, "in other words"}}, 1));
  EXPECT_NE(digest_of({.result = {}, .changes = {{"k", "put"}}}, 1),
            digest_of({.result = {}, .changes = {{"k", "gone"}}}, 1));
}

TEST(OutcomeDigestTest, AMemberThatBeginsInTheMiddleHasNoneBeforeTheNextCompleteInterval) {
  Member whole;
  Member late(interval + 3);
  Member in_time(interval);
  for (Member* member : {&late, &in_time}) member->shelf->seen.assign(interval, "restored");
  late.shelf->seen.resize(interval + 3, "restored");
  EXPECT_FALSE(late.digest_at(2 * interval));
  EXPECT_EQ(in_time.digest_at(2 * interval), whole.digest_at(2 * interval));
  const auto next = whole.digest_at(3 * interval);
  ASSERT_TRUE(next);
  EXPECT_EQ(late.digest_at(3 * interval), next);
}

TEST(OutcomeDigestTest, AnInstalledSnapshotRestartsIt) {
  Member member;
  static_cast<void>(member.digest_at(3));
  zraft::test::MemorySnapshotWriter writer;
  auto task = member.machine->snapshot();
  ASSERT_TRUE(task && (*task)(writer));
  zraft::test::MemorySnapshotReader reader(writer.files);
  ASSERT_TRUE(member.machine->restore(reader));
  member.index = 5;
  EXPECT_FALSE(member.digest_at(interval));
  EXPECT_TRUE(member.digest_at(2 * interval));
}

TEST(OutcomeDigestTest, AComparisonEntryDoesNotChangeIt) {
  Member member;
  const node::Outcome outcome = member.apply(encode(Entry(Compare{{4'096}, 7})), raft::EntryType::session);
  EXPECT_EQ(outcome.refusal.code, Code::ok);
  EXPECT_TRUE(outcome.result.empty() && outcome.changes.empty() && member.shelf->seen.empty());
  EXPECT_EQ(compare_of(encode(Entry(Compare{{4'096}, 7}))), (Compare{{4'096}, 7}));
  EXPECT_FALSE(compare_of(encode(Entry(Close{{7}}))));
  EXPECT_FALSE(compare_of("\x06 cut"));
}

TEST(SessionEntries, AreTheSeedsOfTheirFuzzer) {
  zraft::test::expect_seeds("session_entry", {{"open", encode(Entry(Open{.nonce = {1, 2}, .timeout_ms = 1'000}))},
                                              {"keep_alive", encode(Entry(KeepAlive{{{{3}, 0}, {{4}, 9}}}))},
                                              {"close", encode(Entry(Close{{3}}))},
                                              {"expire", encode(Entry(Expire{{3}, {1'000'000'000}}))},
                                              {"write", encode(Entry(Write{{3}, 2, 1, true, "command"}))},
                                              {"compare", encode(Entry(Compare{{4'096}, 0x0123456789abcdef}))}});
}

}  // namespace
}  // namespace zraft::session::test
