// SPDX-License-Identifier: Apache-2.0
//
// Exactly-once writes of callers that do not manage a session: the requests that are sent, and the result of a write
// whose session has expired.
#include "zraft/client/writes/proposer.h"

#include <set>

#include "test/client/long_bench.h"
#include "zraft/base/versions.h"

namespace zraft::client::test {
namespace {

class ProposerTest : public LongBench {
 protected:
  void SetUp() override {
    make(one_host());
    writes_.emplace(loop_, *session_, Random(11));
  }
  void TearDown() override { writes_.reset(); }

  std::uint64_t put(const std::string& text, std::int64_t ms = 5000) {
    const std::uint64_t number = writes_->write(
        Bytes(text), in_ms(ms), [this, text](Outcome outcome) { told_.emplace_back(text, std::move(outcome)); });
    loop_.run_posted();
    return number;
  }
  // Opens the session that the first write requested.
  void opened(std::uint64_t id) {
    const Ask opening = only();
    ASSERT_TRUE(opening.is<net::OpenSession>());
    reply(opening, net::SessionOpened{{id}});
  }

  std::optional<Proposer> writes_;
};

class OrderedWrites : public ProposerTest {
 protected:
  using Asks = std::vector<Ask>;

  void SetUp() override {
    make(one_host());
    writes_.emplace(loop_, *session_, Random(11), ProposerOptions{.keeps_order = true});
  }
  void answer_look(const Ask& ask) override { reply_as_leader(ask, version_); }
  // Starts one write for each letter, opens their session, and returns the requests that are sent.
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

TEST_F(OrderedWrites, GoOnAfterOneThatTheMachineRefusesWithACodeOfSessions) {
  const Asks asks = begin("ab");
  reply(asks[0], Error{Code::session_expired, "log in again"}, {}, net::Data{});
  reply(asks[1], Error{Code::busy, "too early"});
  EXPECT_EQ(rounds(), "b");
  EXPECT_EQ(told(0), "a: session_expired");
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
  writes_.emplace(loop_, *session_, Random(11), ProposerOptions{.keeps_order = true, .rests = true});
  const auto closes_when_idle = [this] {
    bool closes = false;
    for (int tenths = 0; tenths < 250; ++tenths) {
      wait_ms(100);
      for (const Ask& ask : fresh()) {
        closes = closes || ask.is<net::CloseSession>();
        reply(ask, net::Nothing{});
      }
    }
    return closes;
  };
  put("a", 100);
  opened(9);
  EXPECT_EQ(letters_of(fresh()), "a");
  wait_ms(150);
  EXPECT_EQ(told(0), "a: timeout_unknown_outcome");
  EXPECT_FALSE(closes_when_idle());
  put("b");
  EXPECT_EQ(rounds(), "b");
  EXPECT_TRUE(closes_when_idle());
  put("c");
  opened(10);
  EXPECT_EQ(rounds(), "c");
}

// Writes from write() and write_all() go to a group that answers at random. Each command is its own sequence number.
class RandomWrites : public OrderedWrites, public testing::WithParamInterface<std::uint64_t> {
 protected:
  void offer() {
    const std::uint64_t first = writes_->last_sequence() + 1;
    const std::size_t count = random_.below(3) == 0 ? 1 : 2 + random_.below(300);
    const Instant deadline = in_ms(random_.below(10) == 0 ? 30 : 5000);
    if (count == 1) {
      writes_->write(std::to_string(first), deadline,
                     [this, first](const Outcome& outcome) { end(first, outcome.error, outcome.data); });
      return;
    }
    Bytes packed;
    for (std::size_t at = 0; at < count; ++at) Encoder(packed).bytes(std::to_string(first + at));
    const auto done = [this, first](std::size_t at, std::size_t ended, const Error& error,
                                    std::span<node::Settled> results) {
      whole_runs_ += results.size() > 1 ? 1U : 0U;
      for (std::size_t one = 0; one < ended; ++one)
        end(first + at + one, error, results.empty() ? "" : results[one].result);
    };
    static_cast<void>(writes_->write_all(raft::Commands(piece_of(std::move(packed)), count), deadline, done));
  }

  void end(std::uint64_t sequence, const Error& error, BytesView result) {
    EXPECT_TRUE(ended_.insert(sequence).second) << sequence;
    if (error.code == Code::ok) {
      EXPECT_EQ(result, std::to_string(sequence));
    } else if (error.code != Code::timeout_unknown_outcome) {
      unchanged_.insert(sequence);
    }
  }

  // Applies the first `count` writes of the request.
  std::vector<node::Settled> apply(const auto& request, const raft::Commands& commands, std::size_t count) {
    for (std::uint64_t back = 1; back <= request.skipped; ++back) EXPECT_TRUE(ended_.contains(request.sequence - back));
    EXPECT_TRUE(request.acknowledged == 0 || ended_.contains(request.acknowledged));
    std::vector<node::Settled> results;
    for (std::uint64_t sequence = request.sequence; const BytesView command : commands) {
      EXPECT_EQ(command, std::to_string(sequence));
      if (results.size() < count) results.push_back({Bytes(command), {*applied_.insert(sequence).first}});
      ++sequence;
    }
    return results;
  }

  void serve(const Ask& ask, bool has_trouble) {
    const std::uint64_t trouble = has_trouble ? random_.below(4) : 4;
    if (ask.is<net::OpenSession>()) return reply(ask, net::SessionOpened{{9}});
    if (trouble == 0) return reply(ask, Error{Code::busy, "later"});
    if (const auto* one = std::get_if<net::SessionWrite>(&ask.request.body)) {
      const node::Settled result = apply(*one, {one->data.bytes}, 1).front();
      if (trouble != 1) reply(ask, net::Data{result.result, result.index});
    } else if (const auto* all = std::get_if<net::SessionWrites>(&ask.request.body)) {
      const std::size_t some = random_.below(all->commands.size()) + 1;
      const std::vector<node::Settled> results = apply(*all, all->commands, trouble == 2 ? some : SIZE_MAX);
      if (trouble == 3) reply(ask, net::EarlyResults{0, {apply(*all, all->commands, some)}});
      if (trouble != 1) reply(ask, net::Results{results});
    }
  }

  Random random_{GetParam()};
  std::set<std::uint64_t> ended_;
  std::set<std::uint64_t> unchanged_;  // the writes whose error says that they changed nothing
  std::set<std::uint64_t> applied_;
  std::size_t whole_runs_ = 0;
};

TEST_P(RandomWrites, EachEndOnceWithTheirOwnResult) {
  takes_shared_writes_ = true;
  for (int step = 0; step < 60; ++step) {
    for (std::uint64_t left = random_.below(4); left > 0; --left) offer();
    for (const Ask& ask : fresh()) serve(ask, step > 10 && random_.below(8) == 0);
    ASSERT_EQ(writes_->under_way(), writes_->last_sequence() - ended_.size());
    wait_ms(10);
  }
  offer();
  writes_->abandon("the end");
  EXPECT_EQ(ended_.size(), writes_->last_sequence());
  EXPECT_GT(whole_runs_, 0U);
  for (const std::uint64_t sequence : unchanged_) EXPECT_FALSE(applied_.contains(sequence)) << sequence;
}
INSTANTIATE_TEST_SUITE_P(Seeds, RandomWrites, testing::Range<std::uint64_t>(1, 13));

TEST_F(ProposerTest, OpensOneSessionAtTheFirstWrite) {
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

TEST_F(ProposerTest, EndsADeepBacklogWithoutHoldingUpItsLoop) {
  std::vector<std::size_t> counts;
  const auto note = [&counts](std::size_t /*at*/, std::size_t count, const Error& /*error*/, auto /*results*/) {
    counts.push_back(count);
  };
  ASSERT_TRUE(writes_->write_all({"a", "b", "c"}, in_ms(50), note));
  constexpr std::size_t singles = 10'000;
  std::set<std::size_t> left;  // the writes whose callback has not run yet
  for (std::size_t count = 0; count < singles; ++count) {
    writes_->write("x", in_ms(50), [&](const Outcome&) { left.insert(writes_->under_way()); });
  }
  wait_ms(100);
  EXPECT_EQ(counts, std::vector<std::size_t>{3});
  EXPECT_EQ(writes_->under_way(), 0U);
  EXPECT_GT(left.size(), 3U) << "they end in several turns";
}

TEST_F(ProposerTest, RetriesAWriteWithoutAnAnswer) {
  put("x");
  opened(9);
  only().link->close("gone");
  const Ask again = next_within(1500);
  EXPECT_EQ(again.body<net::SessionWrite>().sequence, 1U);
  reply(again, net::Data{"done"});
  EXPECT_EQ(told(0), "x: done");
}

TEST_F(ProposerTest, EndsAnUnwantedWriteOnlyIfItIsCertainlyNotApplied) {
  const std::uint64_t unsent = put("unsent");
  const std::uint64_t refused = put("refused");
  writes_->cancel_unless_applied(unsent);
  opened(9);
  EXPECT_EQ(told(0), "unsent: cancelled");
  const Ask first = only();
  writes_->cancel_unless_applied(refused);
  reply(first, Error{Code::busy, "later"});
  wait_ms(100);
  EXPECT_EQ(told(1), "refused: cancelled");
  const std::uint64_t lost = put("lost");
  const Ask second = only();
  writes_->cancel_unless_applied(lost);
  second.link->close("gone");
  reply(next_within(1500), net::Data{"done"});
  EXPECT_EQ(told(2), "lost: done");
}

// The process was paused for longer than its session timeout.
TEST_F(ProposerTest, WritesInANewSessionIfTheOldOneHadExpired) {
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

TEST_F(ProposerTest, ReportsATimeoutIfItsSessionHadExpiredAndNoTimeIsLeft) {
  put("x", 1);
  opened(9);
  const Ask write = only();
  wait_ms(1);
  reply(write, expired);
  EXPECT_EQ(told(0), "x: timeout");
  EXPECT_TRUE(fresh().empty());
}

TEST_F(ProposerTest, SpeaksOfNoFailureIfThereWasOnlySilence) {
  put("x", 300);
  opened(9);
  EXPECT_TRUE(only().is<net::SessionWrite>());
  wait_ms(400);
  EXPECT_EQ(told(0), "x: timeout_unknown_outcome");
  EXPECT_EQ(told_.at(0).second.error.text, "a:1 did not answer in time: the request may have been applied");
}

TEST_F(ProposerTest, DoesNotRepeatAWriteInANewSessionIfItMayHaveBeenApplied) {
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

TEST_F(ProposerTest, ReportsWhyNoSessionWasOpenedInTime) {
  put("x", 200);
  only().link->close("connection reset");
  is_dead_["a:1"] = true;
  wait_ms(250);
  EXPECT_EQ(told(0), "x: timeout");
  EXPECT_NE(told_.at(0).second.error.text.find("connection reset"), std::string::npos) << told_.at(0).second.error.text;
}

TEST_F(ProposerTest, CancelsAWrite) {
  const std::uint64_t number = put("x");
  writes_->cancel(number);
  loop_.run_posted();
  EXPECT_EQ(told(0), "x: cancelled");
  writes_->cancel(number);
  writes_->cancel(99);
  loop_.run_posted();
  EXPECT_EQ(told_.size(), 1U);
}

TEST_F(ProposerTest, ClosesItsSessionUnlessAWriteIsInFlight) {
  int closed = 0;
  const auto close = [&] { writes_->close(in_ms(100), [&closed](const Result<>&) { ++closed; }); };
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
