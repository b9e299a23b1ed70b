// SPDX-License-Identifier: Apache-2.0
//
// Exactly-once writes of callers that do not manage a session: the requests that are sent, and the result of a write
// whose session has expired.
#include "zraft/client/exactly_once.h"

#include "test/client/long_bench.h"
#include "zraft/base/versions.h"

namespace zraft::client::test {
namespace {

class ExactlyOnceTest : public LongBench {
 protected:
  void SetUp() override {
    make(one_host());
    writes_.emplace(loop_, *session_, Random(11));
  }
  void TearDown() override { writes_.reset(); }

  std::uint64_t put(const std::string& text, std::int64_t ms = 5000) {
    const std::uint64_t number = writes_->write(
        text, in_ms(ms), [this, text](Outcome outcome) { told_.emplace_back(text, std::move(outcome)); });
    loop_.run_posted();
    return number;
  }
  // Opens the session that the first write requested.
  void opened(std::uint64_t id) {
    const Ask opening = only();
    ASSERT_TRUE(opening.is<net::OpenSession>());
    reply(opening, net::SessionOpened{{id}});
  }

  std::optional<ExactlyOnce> writes_;
};

class OrderedWrites : public ExactlyOnceTest {
 protected:
  using Asks = std::vector<Ask>;

  void SetUp() override {
    make(one_host());
    writes_.emplace(loop_, *session_, Random(11), /*keeps_order=*/true);
  }
  void answer_look(const Ask& ask) override { reply_as_leader(ask, version_); }
  // Each letter is a write.
  Asks begin(std::string_view letters) {
    for (const char letter : letters) put({letter});
    opened(9);
    return fresh();
  }
  Asks soon() {
    wait_ms(60);
    return fresh();
  }
  static std::string letters_of(const Asks& asks) {
    std::string letters;
    for (const Ask& ask : asks) letters += ask.body<net::SessionWrite>().data.bytes;
    return letters;
  }
  // Lets all writes succeed. Returns the writes of each round.
  std::string rounds() {
    std::string all;
    for (Asks asks = soon(); !asks.empty(); asks = fresh()) {
      all += (all.empty() ? "" : " ") + letters_of(asks);
      for (const Ask& ask : asks) reply(ask, net::Data{"done"});
    }
    return all;
  }

  raft::Version version_ = versions::v11;
};

TEST_F(OrderedWrites, AreAllInFlight) {
  const Asks asks = begin("abcd");
  EXPECT_EQ(letters_of(asks), "abcd");
  for (const Ask& ask : asks) EXPECT_TRUE(ask.body<net::SessionWrite>().is_ordered);
}

TEST_F(OrderedWrites, GoOneAtATimeInAnOlderGroup) {
  version_ = 10;
  const Asks asks = begin("abc");
  ASSERT_EQ(letters_of(asks), "a");
  EXPECT_FALSE(asks[0].body<net::SessionWrite>().is_ordered);
  reply(asks[0], net::Data{"done"});
  EXPECT_EQ(rounds(), "b c");
}

TEST_F(OrderedWrites, GoBackToTheFirstOneThatWasRefused) {
  const Asks asks = begin("abcdefg");
  reply(asks[0], net::Data{"done"});
  for (std::size_t at = 2; at < asks.size(); ++at) reply(asks[at], Error{Code::busy, "too early"});
  put("h");
  EXPECT_TRUE(soon().empty()) << "the group would refuse them again";
  reply(asks[1], Error{Code::not_leader, "no leader"});
  EXPECT_EQ(rounds(), "b cd efgh");
}

TEST_F(OrderedWrites, AreSentAgainInOrderAfterALostConnection) {
  begin("abcdefg").front().link->handler->on_closed({Code::io, "it broke"});
  EXPECT_EQ(rounds(), "a bc defg");
  EXPECT_EQ(told(6), "g: done");
}

TEST_F(OrderedWrites, AcknowledgeAWriteThatHasFailed) {
  const Asks asks = begin("ab");
  reply(asks[0], Error{Code::too_large, "no"});
  reply(asks[1], Error{Code::busy, "too early"});
  EXPECT_EQ(told(0), "a: too_large");
  const Asks again = soon();
  ASSERT_EQ(letters_of(again), "b");
  EXPECT_EQ(again[0].body<net::SessionWrite>().acknowledged, 1U);
}

TEST_F(OrderedWrites, SkipThoseThatHaveTimedOut) {
  for (const char letter : std::string_view("aXXbXc")) put({letter}, letter == 'X' ? 100 : 5'000);
  wait_ms(110);
  opened(9);
  const Asks asks = fresh();
  ASSERT_EQ(letters_of(asks), "abc");
  std::vector<int> skipped;
  for (const Ask& ask : asks) skipped.push_back(ask.body<net::SessionWrite>().skipped);
  EXPECT_EQ(skipped, (std::vector{0, 2, 1}));
}

TEST_F(OrderedWrites, SkipOneThatWasRefusedInTheirNextAttempt) {
  const Asks asks = begin("abcd");
  for (const std::size_t at : {0U, 1U, 3U}) reply(asks[at], Error{Code::busy, "later"});
  reply(asks[2], Error{Code::too_large, "no"});
  const Asks again = soon();
  ASSERT_EQ(letters_of(again), "abd") << "one round must find all refused commands";
  EXPECT_EQ(again[2].body<net::SessionWrite>().skipped, 1U);
}

TEST_F(OrderedWrites, DoNotBlameAFailureThatIsOver) {
  for (const Ask& ask : begin("abc")) reply(ask, Error{Code::not_leader, "no leader"});
  put("d", 200);
  reply(soon().at(0), net::Data{"done"});
  wait_ms(200);
  ASSERT_EQ(told(1), "d: timeout");
  EXPECT_EQ(told_.at(1).second.error.text, "earlier writes were not answered in time; nothing was changed");
}

TEST_F(OrderedWrites, KeepTheirOrderAcrossAnExpiredSession) {
  const Asks asks = begin("abc");
  reply(asks[1], expired);
  put("d");
  reply(asks[2], expired);
  EXPECT_TRUE(fresh().empty()) << "the first write may have to be repeated";
  reply(asks[0], expired);
  opened(10);
  EXPECT_EQ(rounds(), "abcd");
}

TEST_F(OrderedWrites, RestOnlyIfNoWriteCanStillTakeEffect) {
  put("a", 100);
  opened(9);
  EXPECT_EQ(letters_of(fresh()), "a");
  wait_ms(150);
  EXPECT_EQ(told(0), "a: timeout_unknown_outcome");
  writes_->rest();
  put("b");
  EXPECT_EQ(rounds(), "b");
  writes_->rest();
  EXPECT_TRUE(only().is<net::CloseSession>());
  put("c");
  opened(10);
  EXPECT_EQ(rounds(), "c");
}

TEST_F(ExactlyOnceTest, OpensOneSessionAtTheFirstWrite) {
  wait_ms(100);
  EXPECT_TRUE(fresh().empty());
  put("x");
  put("y");
  opened(9);
  const auto asks = fresh();
  ASSERT_EQ(asks.size(), 2U);
  for (const Ask& ask : asks) {
    EXPECT_EQ(ask.body<net::SessionWrite>().session.value, 9U);
    EXPECT_FALSE(ask.body<net::SessionWrite>().is_ephemeral);
    reply(ask, net::Data{"done"});
  }
  EXPECT_EQ(told(0), "x: done");
  EXPECT_EQ(told(1), "y: done");
}

TEST_F(ExactlyOnceTest, RetriesAWriteWithoutAnAnswer) {
  put("x");
  opened(9);
  only().link->close("gone");
  const Ask again = next_within(1500);
  EXPECT_EQ(again.body<net::SessionWrite>().sequence, 1U);
  reply(again, net::Data{"done"});
  EXPECT_EQ(told(0), "x: done");
}

// The process was paused for longer than its session timeout.
TEST_F(ExactlyOnceTest, WritesInANewSessionIfTheOldOneHadExpired) {
  put("x");
  opened(9);
  reply(only(), net::Data{"1"});
  put("y");
  put("z");
  for (const Ask& ask : fresh()) reply(ask, expired);
  EXPECT_EQ(told_.size(), 1U);
  opened(10);
  for (const Ask& ask : fresh()) {
    EXPECT_EQ(ask.body<net::SessionWrite>().session.value, 10U);
    reply(ask, net::Data{"2"});
  }
  ASSERT_EQ(told_.size(), 3U);
  EXPECT_EQ(told(1), "y: 2");
  EXPECT_EQ(told(2), "z: 2");
}

TEST_F(ExactlyOnceTest, ReportsATimeoutIfItsSessionHadExpiredAndNoTimeIsLeft) {
  put("x", 1);
  opened(9);
  const Ask write = only();
  wait_ms(1);
  reply(write, expired);
  EXPECT_EQ(told(0), "x: timeout");
  EXPECT_TRUE(fresh().empty());
}

TEST_F(ExactlyOnceTest, SpeaksOfNoFailureIfThereWasOnlySilence) {
  put("x", 300);
  opened(9);
  EXPECT_TRUE(only().is<net::SessionWrite>());
  wait_ms(400);
  EXPECT_EQ(told(0), "x: timeout_unknown_outcome");
  EXPECT_EQ(told_.at(0).second.error.text, "a:1 did not answer in time: the request may have been applied");
}

TEST_F(ExactlyOnceTest, DoesNotRepeatAWriteInANewSessionIfItMayHaveBeenApplied) {
  make(two_hosts());
  writes_.emplace(loop_, *session_, Random(11));
  put("x");
  opened(9);
  only().link->close("gone");
  reply(next_within(1500), expired);
  EXPECT_EQ(told(0), "x: timeout_unknown_outcome");
  wait_ms(500);
  EXPECT_TRUE(fresh().empty());
}

TEST_F(ExactlyOnceTest, ReportsWhyNoSessionWasOpenedInTime) {
  put("x", 200);
  only().link->close("connection reset");
  is_dead_["a:1"] = true;
  wait_ms(250);
  EXPECT_EQ(told(0), "x: timeout");
  EXPECT_NE(told_.at(0).second.error.text.find("connection reset"), std::string::npos)
      << told_.at(0).second.error.text;
}

TEST_F(ExactlyOnceTest, CancelsAWrite) {
  const std::uint64_t number = put("x");
  writes_->cancel(number);
  loop_.run_posted();
  EXPECT_EQ(told(0), "x: cancelled");
  writes_->cancel(number);
  writes_->cancel(99);
  loop_.run_posted();
  EXPECT_EQ(told_.size(), 1U);
}

TEST_F(ExactlyOnceTest, ClosesItsSessionUnlessAWriteIsInFlight) {
  int closed = 0;
  const auto close = [&] { writes_->close(in_ms(100), [&closed] { ++closed; }); };
  close();
  EXPECT_EQ(closed, 1) << "no session is open";
  put("x");
  opened(9);
  const Ask write = only();
  close();
  EXPECT_EQ(closed, 2);
  EXPECT_TRUE(fresh().empty()) << "the write is not refused";
  reply(write, net::Data{"1"});
  close();
  const Ask ask = only();
  ASSERT_TRUE(ask.is<net::CloseSession>());
  reply(ask, net::Nothing{});
  EXPECT_EQ(closed, 3);
}

}  // namespace
}  // namespace zraft::client::test
