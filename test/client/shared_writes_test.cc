// SPDX-License-Identifier: Apache-2.0
//
// The writes of a session that share a request (session_writes.cc). Each keeps its own outcome and deadline.
#include "test/client/long_bench.h"

namespace zraft::client::test {
namespace {

class SharedWrites : public LongBench {
 protected:
  using Asks = std::vector<Ask>;

  void begin(bool keeps_order = false) {
    takes_shared_writes_ = true;
    open({.timeout = Duration::seconds(60), .keeps_order = keeps_order});
    EXPECT_TRUE(fresh().empty());
  }
  void answer_look(const Ask& ask) override { reply_as_leader(ask, version_); }
  // Starts one write for each letter.
  void write_all(std::string_view letters) {
    for (const char letter : letters) write({letter});
  }
  // The first letter of each write; requests are separated by a blank.
  static std::string shown(const Asks& asks) {
    std::string text;
    for (const Ask& ask : asks) {
      if (!text.empty()) text += ' ';
      if (ask.is<net::SessionWrite>()) {
        text += ask.body<net::SessionWrite>().data.bytes.front();
        continue;
      }
      for (const BytesView command : ask.body<net::SessionWrites>().commands) text += command.front();
    }
    return text;
  }
  [[nodiscard]] std::string all_told() const {
    std::string text;
    for (std::size_t at = 0; at < told_.size(); ++at) text += (at == 0 ? "" : ", ") + told(at);
    return text;
  }

  raft::Version version_ = versions::v11;
};

TEST_F(SharedWrites, GetTheirOwnResults) {
  begin();
  write_all("ab");
  reply(only(), net::Results{{{"A", {7}}, {"B", {9}}}});
  EXPECT_EQ(all_told(), "a: A, b: B");
  EXPECT_EQ(told_.at(1).second.index, 9U);
  write_all("cd");
  const Ask next = only();
  EXPECT_EQ(next.body<net::SessionWrites>().sequence, 3U);
  EXPECT_EQ(next.body<net::SessionWrites>().acknowledged, 2U);
}

TEST_F(SharedWrites, GetEarlyResultsOnce) {
  begin();
  write_all("abc");
  const Ask ask = only();
  reply(ask, net::EarlyResults{0, {{{"A", {7}}}}});
  reply(ask, net::EarlyResults{2, {{{"C", {9}}, {"of no write", {10}}}}});
  EXPECT_EQ(all_told(), "a: A");
  EXPECT_TRUE(fresh().empty());
  reply(ask, net::Results{{{"A", {7}}, {"B", {8}}, {"C", {9}}}});
  EXPECT_EQ(all_told(), "a: A, b: B, c: C");
}

TEST_F(SharedWrites, AreRepeatedAfterEarlyResults) {
  begin(/*keeps_order=*/true);
  write_all("abc");
  const Ask ask = only();
  reply(ask, net::EarlyResults{0, {{{"A", {7}}}}});
  reply(ask, Error{Code::timeout_unknown_outcome, "the leader has stepped down"});
  const Ask again = next_within(100);
  EXPECT_EQ(shown({again}), "bc");
  EXPECT_EQ(again.body<net::SessionWrites>().acknowledged, 1U);
  EXPECT_EQ(again.body<net::SessionWrites>().skipped, 0U);
  reply(again, net::Results{{{"B", {8}}}});
  EXPECT_EQ(shown(fresh()), "c");
  EXPECT_EQ(all_told(), "a: A, b: B");
}

TEST_F(SharedWrites, AreRefusedAtOnceIfTheirBacklogGrowsAtABusyMachine) {
  begin();
  write_all(std::string(20, 'a'));
  const Ask ask = only();
  for (std::uint32_t from = 0; from < 3; ++from) {
    write_all("bb");
    wait_ms(200);
    const net::Reply early{
        .id = ask.request.id, .body = net::EarlyResults{from, {{{"A", {7}}}}}, .is_machine_busy = true};
    ask.link->bring(node::FrameKind::reply, net::encode(early));
  }
  loop_.run_posted();
  write_all("c");
  loop_.run_posted();
  EXPECT_EQ(all_told(), "a: A, a: A, a: A, b: busy, b: busy, b: busy, b: busy, c: busy") << "two b were sent";
}

TEST_F(SharedWrites, AreSmallConsecutiveAndOfOneKind) {
  begin();
  write_all("ab");
  write(Bytes(5'000, 'c'));
  write_all("de");
  write("f", 5'000, /*is_ephemeral=*/true);
  write("g", 5'000, /*is_ephemeral=*/true);
  write_all("hi");
  long_->cancel_write(write("x"));
  write_all("j");
  EXPECT_EQ(shown(fresh()), "ab c de fg hi j");
}

TEST_F(SharedWrites, StayWithinTheWindow) {
  begin();
  write_all(std::string(session_window, 'a') + "bc");
  const Ask first = only();
  ASSERT_EQ(first.body<net::SessionWrites>().commands.size(), session_window);
  reply(first, net::Results{std::vector<node::Settled>(session_window, {"", {5}})});
  EXPECT_EQ(shown(fresh()), "bc");
}

TEST_F(SharedWrites, UseALargerWindowWhileTheLeaderOffersIt) {
  begin();
  write_all("ab");
  reply(only(), net::Results{.each = {{"A", {7}}, {"B", {8}}}, .window = 2 * session_window});
  write_all(std::string(2 * session_window, 'c') + "de");
  const Asks asks = fresh();
  ASSERT_EQ(asks.size(), 2U);
  EXPECT_EQ(shown(asks).size(), 2 * session_window + 1);
  reply(asks[0], net::Results{std::vector<node::Settled>(session_window, {"", {9}})});
  EXPECT_TRUE(fresh().empty());
}

TEST_F(SharedWrites, AreNotForAnOlderGroup) {
  version_ = versions::v10;
  begin();
  write_all("ab");
  EXPECT_EQ(shown(fresh()), "a b");
}

TEST_F(SharedWrites, EndIfAHostWantsSingleOnes) {
  begin();
  write_all("ab");
  reply(only(), Error{Code::unsupported, "one by one"});
  write_all("cd");
  EXPECT_EQ(shown(fresh()), "a b c d");
  EXPECT_EQ(all_told(), "");
}

TEST_F(SharedWrites, WithoutAResultLearnTheirErrorsAlone) {
  begin();
  write_all("abcd");
  reply(only(), net::Results{{{"A", {7}}, {}, {"C", {9}}}});
  const Asks alone = fresh();
  ASSERT_EQ(shown(alone), "b d");
  reply(alone[0], Error{Code::too_large, "no"});
  reply(alone[1], net::Data{"D"});
  EXPECT_EQ(all_told(), "a: A, c: C, b: too_large, d: D");
}

TEST_F(SharedWrites, AreInDoubtIfTheirResultsDoNotFitIntoAFrame) {
  begin();
  write_all("ab");
  reply(only(), Error{Code::too_large, "it was applied"}, {}, net::Data{});
  const Asks alone = fresh();
  reply(alone.at(0), Error{Code::too_large, "any text"}, {}, net::Data{}, node::Cause::answer_is_too_large);
  reply(alone.at(1), expired);
  EXPECT_EQ(all_told(), "a: too_large, b: timeout_unknown_outcome");
}

TEST_F(SharedWrites, OutliveTheCancellationOfOne) {
  begin();
  write_all("abc");
  const Ask shared = only();
  long_->cancel_write(2);
  EXPECT_EQ(shown(fresh()), "");
  reply(shared, net::Results{{{"A", {7}}, {"B", {8}}, {}}});
  reply(only(), Error{Code::bad_request, "no"});
  EXPECT_EQ(all_told(), "b: timeout_unknown_outcome, a: A, c: bad_request");
}

TEST_F(SharedWrites, GetNoDoubtFromTheDeadlineOfANeighbour) {
  begin();
  write("a", 150);
  write("b", 250);
  const Ask shared = only();
  EXPECT_EQ(shared.request.timeout_ms, 250U);
  wait_ms(200);
  reply(shared, net::Results{{{"A", {7}}, {}}});
  reply(only(), Error{Code::bad_request, "no"});
  EXPECT_EQ(all_told(), "a: timeout_unknown_outcome, b: bad_request");
}

TEST_F(SharedWrites, HaveSimilarDeadlines) {
  begin();
  write("a", 100);
  write("b", 5'000);
  write("c", 7'000);
  EXPECT_EQ(shown(fresh()), "a bc");
}

TEST_F(SharedWrites, GoBeforeACloseOfTheSameTurn) {
  begin();
  write_all("ab");
  long_->close(in_ms(1'000), [](const Result<>&) {});
  const Asks asks = fresh();
  ASSERT_EQ(asks.size(), 2U);
  EXPECT_TRUE(asks[0].is<net::SessionWrites>());
}

TEST_F(SharedWrites, ThatFindTheirSessionFullGoOnInOrder) {
  begin();
  write_all("abcde");
  reply(only(), net::Results{{{"A", {7}}, {}, {}, {}, {}}});
  const Asks alone = fresh();
  reply(alone.at(0), net::Data{"B"});
  const Error full{Code::busy, "any text"};
  for (const std::size_t at : {3U, 1U, 2U}) reply(alone.at(at), full, {}, {}, node::Cause::session_is_full);
  write_all("f");
  wait_ms(60);
  const Ask oldest = only();
  ASSERT_EQ(shown({oldest}), "c");
  reply(oldest, Error{Code::busy, "only this command must wait"});
  EXPECT_EQ(shown(fresh()), "d e");
}

TEST_F(SharedWrites, InOrderNeedNoPauseAfterOneThatHasFailed) {
  begin(/*keeps_order=*/true);
  write_all("abc");
  reply(only(), net::Results{});
  const Asks alone = fresh();
  reply(alone.at(0), Error{Code::bad_request, "no"}, {}, net::Data{});
  for (const std::size_t at : {1U, 2U}) reply(alone.at(at), Error{Code::busy, "too early"});
  const Asks again = fresh();
  ASSERT_EQ(shown(again), "b c");
  for (const Ask& ask : again) reply(ask, Error{Code::busy, "its own reason"});
  EXPECT_TRUE(fresh().empty()) << "nothing has ended, so it pauses";
}

TEST_F(SharedWrites, ThatGoOnAloneKeepTheirPlaceInTheOrder) {
  begin(/*keeps_order=*/true);
  write_all("abc");
  const Ask first = only();
  write_all("de");
  reply(only(), Error{Code::busy, "later"});
  reply(first, net::Results{{{"A", {7}}}});
  wait_ms(60);
  const Asks oldest = fresh();
  ASSERT_EQ(shown(oldest), "b");
  reply(oldest[0], net::Data{"B"});
  EXPECT_EQ(shown(fresh()), "c de");
}

}  // namespace
}  // namespace zraft::client::test
