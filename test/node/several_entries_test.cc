// SPDX-License-Identifier: Apache-2.0
//
// Entries that are proposed together. The answer has the results of a prefix of them, and the rest are never applied.
#include <gtest/gtest.h>

#include "test/node/bench.h"

namespace zraft::node::test {
namespace {

class SeveralEntries : public NodeBench {
 protected:
  void propose_all(const std::string& who, std::initializer_list<BytesView> commands) {
    node->propose_all(raft::EntryType::command, {.commands = commands}, loop.now() + Duration::seconds(60),
                      [this, who](Reply reply) { note(who, std::move(reply)); });
    loop.run();
  }
  // "result@index" of each entry, or the code of an error.
  std::string results_of(const std::string& who) {
    const Reply reply = answer_to(who);
    std::string text(reply.error.code == Code::ok ? "" : name_of(reply.error.code));
    for (const Settled& one : reply.each.value_or(std::vector<Settled>()))
      text += one.result + "@" + std::to_string(one.index.value) + " ";
    return text;
  }
};

TEST_F(SeveralEntries, HaveAnIndexAndAResultEach) {
  make();
  lead();
  propose_all("first", {"a", "", "expired", "bc"});
  propose("d");
  propose_all("second", {"e", "f"});
  bring(2, 2, raft::Appended{{5}});
  EXPECT_TRUE(told.empty());
  acknowledge(2);
  EXPECT_EQ(results_of("first"), "1@3 2@4 3@0 4@6 ");
  EXPECT_EQ(answer_to("d").data, "5");
  EXPECT_EQ(results_of("second"), "6@8 7@9 ");
  EXPECT_EQ(observer.ended.front().count, 4U) << "metrics count each write";
}

TEST_F(SeveralEntries, DoNotWaitLongForLaterOnes) {
  make();
  lead();
  propose_all("all", {"a", "b", "c", "d"});
  for (const std::uint64_t index : {4U, 5U}) {
    bring(2, 2, raft::Appended{{index}});
    loop.advance(Duration::milliseconds(10));
  }
  ASSERT_EQ(told.size(), 2U);
  EXPECT_EQ(told[0].reply.early_from, 0U);
  EXPECT_EQ(told[1].reply.early_from, 2U);
  told.erase(told.begin());
  EXPECT_EQ(results_of("all"), "3@5 ");
  told.clear();
  acknowledge(2);
  EXPECT_EQ(results_of("all"), "1@3 2@4 3@5 4@6 ");
}

TEST_F(SeveralEntries, EndBeforeOneThatIsNotAdmitted) {
  options.core.command_bytes_max = 10;
  make();
  lead();
  propose_all("by the machine", {"a", "bad", "x"});
  propose_all("by the core", {"b", "this is too long", "x"});
  propose_all("none", {"bad", "x"});
  acknowledge(2);
  EXPECT_EQ(results_of("by the machine"), "1@3 ");
  EXPECT_EQ(results_of("by the core"), "2@4 ");
  EXPECT_EQ(results_of("none"), "");
  EXPECT_EQ(machine.all, "ab");
}

TEST_F(SeveralEntries, P35_StayWithinTheLimitOfUncommittedEntries) {
  options.core.uncommitted_bytes_max = 3 * (raft::record_header_size + 1);
  make();
  lead();
  propose_all("some", {"a", "b", "c", "d"});
  propose_all("none", {Bytes(raft::record_header_size, 'e'), "f"});
  acknowledge(2);
  EXPECT_EQ(results_of("some"), "1@3 2@4 3@5 ");
  EXPECT_EQ(results_of("none"), "busy");
}

TEST_F(SeveralEntries, P43_MayBeCommittedInPartByTheNextLeader) {
  make();
  lead();
  propose_all("cut", {"a", "b", "c"});
  propose_all("lost", {"d", "e"});
  bring(2, 3, raft::Append{at(2, 4), {4}, {entry(3, 5, "x"), entry(3, 6, "y")}});
  EXPECT_TRUE(told.empty()) << "another member may still commit the third";
  bring(2, 3, raft::Heartbeat{.commit = {6}, .round = {}, .match = at(3, 6)});
  EXPECT_EQ(results_of("cut"), "1@3 2@4 ");
  EXPECT_EQ(results_of("lost"), "not_leader");
  EXPECT_EQ(machine.all, "abxy");
}

TEST_F(SeveralEntries, HaveAnUnknownOutcomeIfTheNodeStopsAmongThem) {
  make();
  lead();
  propose_all("all", {"a", "fail", "c"});
  acknowledge(2);
  EXPECT_EQ(results_of("all"), "timeout_unknown_outcome");
}

}  // namespace
}  // namespace zraft::node::test
