// SPDX-License-Identifier: Apache-2.0
//
// The session of a client: the requests that it sends, how often it repeats them, and how it reports unknown outcomes.
#include <algorithm>

#include "test/client/long_bench.h"

namespace zraft::client::test {
namespace {

using Words = std::vector<std::string>;

const Error no_longer_leads{Code::not_leader, "ask the leader"};

class SessionTest : public LongBench {};

// --- opening ---

TEST_F(SessionTest, OpensWithItsTimeoutAndThenSendsTheWaitingWrites) {
  start();
  EXPECT_EQ(write("x"), 1U);
  const Ask opening = only();
  EXPECT_EQ(opening.body<net::OpenSession>().session_timeout_ms, 3000U);
  EXPECT_EQ(opening.body<net::OpenSession>().group, "kv");
  reply(opening, net::SessionOpened{{9}});
  EXPECT_EQ(states_, Words{"connected"});
  EXPECT_EQ(long_->id().value, 9U);
  const Ask sent = only();
  EXPECT_EQ(sent.body<net::SessionWrite>().session.value, 9U);
  EXPECT_EQ(sent.body<net::SessionWrite>().sequence, 1U);
  EXPECT_EQ(sent.body<net::SessionWrite>().data.bytes, "x");
  reply(sent, net::Data{"done"});
  EXPECT_EQ(told(0), "x: done");
}

// Weak point W-18: an error while the session opens is reported, and affects nothing else.
TEST_F(SessionTest, W18_ReportsThatItCouldNotBeOpened) {
  is_dead_["a:1"] = true;
  start({.timeout = Duration::seconds(3), .open_timeout = Duration::seconds(1)});
  write("x", 5000);
  wait_ms(1100);
  EXPECT_EQ(states_, Words{"closed"});
  EXPECT_EQ(told(0), "x: all_failed");
  EXPECT_EQ(write("y"), 0U);
  loop_.run_posted();
  EXPECT_EQ(told(1), "y: stopped");
}

TEST_F(SessionTest, AnOpeningWithoutAnAnswerLeavesNoWriteInDoubt) {
  start({.timeout = Duration::seconds(3), .open_timeout = Duration::seconds(1)});
  write("x", 5000);
  wait_ms(1100);
  EXPECT_EQ(told(0), "x: timeout");
}

TEST_F(SessionTest, AWriteThatTimesOutBeforeTheOpeningWasNotApplied) {
  start();
  write("x", 100);
  const Ask opening = only();
  wait_ms(150);
  EXPECT_EQ(told(0), "x: timeout");
  reply(opening, net::SessionOpened{{9}});
  EXPECT_TRUE(fresh().empty()) << "a write was sent after its caller got the error";
  write("y");
  const Ask next = only();
  EXPECT_EQ(next.body<net::SessionWrite>().sequence, 2U);
  EXPECT_EQ(next.body<net::SessionWrite>().acknowledged, 1U);
}

TEST_F(SessionTest, IsResumedWithItsSecret) {
  start({.resume = SessionOptions::Known{.id = {9}, .last_sequence = 4}, .secret = {{5, 6}}});
  const Ask proof = only();
  EXPECT_EQ(proof.body<net::OpenSession>().nonce[0], 5U);
  EXPECT_EQ(proof.body<net::OpenSession>().nonce[1], 6U);
  reply(proof, net::SessionOpened{{9}});
  const Ask resumed = only();
  EXPECT_EQ(resumed.body<net::KeepAlive>().acknowledged, 4U);
  reply(resumed, net::Nothing{});
  EXPECT_EQ(states_, Words{"connected"});
}

TEST_F(SessionTest, IsLeftAloneWithAnotherSecret) {
  start({.resume = SessionOptions::Known{.id = {9}}, .secret = {{5, 7}}});
  write("x");
  reply(only(), net::SessionOpened{{20}});
  EXPECT_TRUE(fresh().empty());
  EXPECT_EQ(states_, Words{"expired"});
  EXPECT_EQ(told(0), "x: session_expired");
}

// --- writes ---

// The second write acknowledges the first one, so the group does not apply that afterwards.
TEST_F(SessionTest, InAFixedOrderAWriteIsSentWhenTheOneBeforeHasEnded) {
  start({.keeps_order = true});
  write("x", 100);
  write("y", 5000);
  write("z", 5000);
  reply(only(), net::SessionOpened{{9}});
  EXPECT_EQ(only().body<net::SessionWrite>().data.bytes, "x");
  wait_ms(120);
  EXPECT_EQ(told(0), "x: timeout_unknown_outcome");
  const Ask second = only();
  EXPECT_EQ(second.body<net::SessionWrite>().data.bytes, "y");
  EXPECT_EQ(second.body<net::SessionWrite>().acknowledged, 1U);
  reply(second, net::Data{"done"});
  EXPECT_EQ(only().body<net::SessionWrite>().data.bytes, "z");
}

TEST_F(SessionTest, ManyWritesCanBeInFlight) {
  open();
  for (int i = 0; i < 50; ++i) write("x");
  const auto asks = fresh();
  ASSERT_EQ(asks.size(), 50U);
  for (std::size_t i = 0; i < asks.size(); ++i) EXPECT_EQ(asks[i].body<net::SessionWrite>().sequence, i + 1);
}

TEST_F(SessionTest, AWriteSaysWhetherItIsEphemeral) {
  open();
  write("x", 5000, true);
  EXPECT_TRUE(only().body<net::SessionWrite>().is_ephemeral);
}

TEST_F(SessionTest, KeepsSequenceNumbersAfterAChangeOfTheLeader) {
  make(two_hosts());
  start();
  Ask opening = only();
  const std::string first = opening.host();
  const std::string second = first == "a:1" ? "b:1" : "a:1";
  reply(opening, net::SessionOpened{{9}});
  write("x");
  const Ask before = only();
  EXPECT_EQ(before.host(), first);
  before.link->close("gone");
  const Ask after = only();
  EXPECT_EQ(after.host(), second);
  EXPECT_EQ(after.body<net::SessionWrite>().sequence, before.body<net::SessionWrite>().sequence);
  reply(after, no_longer_leads, "n@c:1");
  const Ask third = only();
  EXPECT_EQ(third.host(), "c:1");
  EXPECT_EQ(third.body<net::SessionWrite>().sequence, 1U);
  reply(third, net::Data{"once"});
  ASSERT_EQ(told_.size(), 1U);
  EXPECT_EQ(told(0), "x: once");
}

TEST_F(SessionTest, RetriesABusyWriteWithTheCurrentAcknowledgement) {
  open();
  write("x");
  write("y");
  auto asks = fresh();
  ASSERT_EQ(asks.size(), 2U);
  reply(asks[1], {Code::busy, "acknowledge"});
  EXPECT_EQ(told_.size(), 0U);
  reply(asks[0], net::Data{"1"});
  wait_ms(60);
  const Ask again = only();
  EXPECT_EQ(again.body<net::SessionWrite>().sequence, 2U);
  EXPECT_EQ(again.body<net::SessionWrite>().acknowledged, 1U);
}

TEST_F(SessionTest, AcknowledgesOnlyUpToTheOldestUnfinishedWrite) {
  open();
  for (const char* text : {"1", "2", "3"}) write(text);
  const auto asks = fresh();
  reply(asks[0], net::Data{"a"});
  reply(asks[2], net::Data{"c"});
  write("4");
  const Ask fourth = only();
  EXPECT_EQ(fourth.body<net::SessionWrite>().acknowledged, 1U);
  reply(asks[1], net::Data{"b"});
  write("5");
  EXPECT_EQ(only().body<net::SessionWrite>().acknowledged, 3U);
}

TEST_F(SessionTest, ASentWriteWithoutAnAnswerIsUnknownAndThenAbandoned) {
  open();
  write("x", 200);
  (void)only();
  wait_ms(250);
  EXPECT_EQ(told(0), "x: timeout_unknown_outcome");
  write("y");
  const Ask next = only();
  EXPECT_EQ(next.body<net::SessionWrite>().sequence, 2U);
  EXPECT_EQ(next.body<net::SessionWrite>().acknowledged, 1U) << "the group may still apply the write that timed out";
}

TEST_F(SessionTest, AWriteThatEveryHostRefusedWasNotApplied) {
  open();
  write("x", 200);
  reply(only(), no_longer_leads);
  for (int i = 0; i < 30; ++i) {
    for (const Ask& ask : fresh()) reply(ask, no_longer_leads);
    wait_ms(10);
  }
  EXPECT_EQ(told(0), "x: timeout");
}

TEST_F(SessionTest, ARefusalDoesNotDecideAnEarlierAttempt) {
  make(two_hosts());
  start();
  reply(only(), net::SessionOpened{{9}});
  write("x");
  only().link->close("gone");
  reply(only(), {Code::too_large, "the limit of this host is another"});
  EXPECT_EQ(told(0), "x: timeout_unknown_outcome");
  write("y");
  reply(only(), {Code::too_large, "no"});
  EXPECT_EQ(told(1), "y: too_large");
}

TEST_F(SessionTest, AcceptsALateAnswerAndReportsItOnce) {
  make(two_hosts());
  start({.timeout = Duration::seconds(60)});
  reply(only(), net::SessionOpened{{9}});
  write("x");
  const Ask slow = only();
  const Ask elsewhere = next_within(1500);
  EXPECT_NE(elsewhere.host(), slow.host());
  reply(slow, net::Data{"late"});
  EXPECT_EQ(told(0), "x: late");
  reply(elsewhere, net::Data{"late"});
  wait_ms(6000);
  EXPECT_EQ(told_.size(), 1U);
}

TEST_F(SessionTest, AWriteThatIsCancelledBeforeTheOpeningIsNeverSent) {
  start();
  const std::uint64_t sequence = write("x");
  const Ask opening = only();
  long_->cancel_write(sequence);
  EXPECT_EQ(told(0), "nothing") << "called back before the call returned";
  reply(opening, net::SessionOpened{{9}});
  EXPECT_EQ(told(0), "x: cancelled");
  EXPECT_TRUE(fresh().empty());
  wait_ms(100);
  EXPECT_EQ(told_.size(), 1U);
}

TEST_F(SessionTest, ASentWriteThatIsCancelledIsUnknownAndThenAbandoned) {
  open();
  const std::uint64_t sequence = write("x");
  const Ask sent = only();
  long_->cancel_write(sequence);
  reply(sent, {Code::busy, "later"});
  EXPECT_EQ(told(0), "x: timeout_unknown_outcome");
  wait_ms(500);
  EXPECT_TRUE(fresh().empty()) << "a write was sent again after its caller got the result";
  write("y");
  EXPECT_EQ(only().body<net::SessionWrite>().acknowledged, 1U);
}

TEST_F(SessionTest, ARefusedWriteIsCancelledForGood) {
  open();
  const std::uint64_t sequence = write("x");
  reply(only(), {Code::busy, "later"});
  long_->cancel_write(sequence);
  wait_ms(500);
  EXPECT_EQ(told(0), "x: cancelled");
  EXPECT_TRUE(fresh().empty());
  long_->cancel_write(sequence);
  long_->cancel_write(99);
  wait_ms(100);
  EXPECT_EQ(told_.size(), 1U);
}

TEST_F(SessionTest, WritesBeyondTheWindowWaitForTheOldestAnswer) {
  open();
  for (std::uint64_t i = 0; i < session_window; ++i) write("x");
  write("beyond");
  write("late", 100);
  const auto asks = fresh();
  ASSERT_EQ(asks.size(), session_window);
  reply(asks.back(), net::Data{"1"});
  EXPECT_TRUE(fresh().empty()) << "the oldest result was not delivered, so the group keeps all answers";
  wait_ms(150);
  EXPECT_EQ(told(1), "late: timeout");
  reply(asks.front(), net::Data{"1"});
  const Ask next = only();
  EXPECT_EQ(next.body<net::SessionWrite>().data.bytes, "beyond");
  EXPECT_EQ(next.body<net::SessionWrite>().sequence, session_window + 1);
  reply(next, net::Data{"2"});
  EXPECT_EQ(told(3), "beyond: 2");
}

TEST_F(SessionTest, ReturnsBusyIfTooManyWritesWait) {
  start({.writes_max = 3});
  for (int i = 0; i < 3; ++i) EXPECT_NE(write("x"), 0U);
  EXPECT_EQ(write("beyond"), 0U);
  EXPECT_TRUE(told_.empty()) << "called back before the call returned";
  loop_.run_posted();
  EXPECT_EQ(told(0), "beyond: busy");
}

TEST_F(SessionTest, UsesTheReadsOfTheAsyncClient) {
  open();
  long_->query("get x", net::Consistency::linearizable, in_ms(1000),
               [this](Outcome outcome) { told_.emplace_back("read", std::move(outcome)); });
  const Ask ask = only();
  EXPECT_EQ(ask.body<net::Query>().data, "get x");
  reply(ask, net::Data{"41"});
  EXPECT_EQ(told(0), "read: 41");
}

// --- pitfalls and weak points by number ---

class Session_Pitfall : public LongBench {};
class Session_WeakPoint : public LongBench {};

TEST_F(Session_Pitfall, P78_AnExpiredSessionIsNotReopened) {
  open();
  write("x");
  reply(only(), expired);
  EXPECT_EQ(told(0), "x: session_expired");
  wait_ms(20'000);
  EXPECT_TRUE(fresh().empty());
}

TEST_F(Session_Pitfall, P80_EveryAttemptToOpenHasTheSameNonce) {
  make(two_hosts());
  start();
  const Ask first = only();
  first.link->close("gone");
  const Ask second = next_within(1500);
  reply(second, no_longer_leads);
  wait_ms(100);
  const Ask third = only();
  EXPECT_TRUE(std::ranges::equal(first.body<net::OpenSession>().nonce, second.body<net::OpenSession>().nonce));
  EXPECT_TRUE(std::ranges::equal(first.body<net::OpenSession>().nonce, third.body<net::OpenSession>().nonce));
  EXPECT_NE(first.body<net::OpenSession>().nonce[0], first.body<net::OpenSession>().nonce[1]);
  reply(third, net::SessionOpened{{9}});
  EXPECT_EQ(states_, Words{"connected"});
}

TEST_F(Session_Pitfall, P85_AnUnansweredWriteIsRetriedWithItsOwnSequenceNumber) {
  open({.timeout = Duration::seconds(60)});
  write("x");
  for (int lost = 0; lost < 5; wait_ms(10)) {
    for (const Ask& ask : fresh()) {
      EXPECT_EQ(ask.body<net::SessionWrite>().sequence, 1U);
      ask.link->close("gone");
      ++lost;
    }
  }
  write("y");
  wait_ms(500);
  for (const Ask& ask : fresh()) reply(ask, net::Data{std::to_string(ask.body<net::SessionWrite>().sequence)});
  ASSERT_EQ(told_.size(), 2U);
  EXPECT_EQ(std::min(told(0), told(1)), "x: 1");
  EXPECT_EQ(std::max(told(0), told(1)), "y: 2");
}

TEST_F(Session_WeakPoint, W16_ALostOpeningIsRetriedAndAnswered) {
  open();  // as the real group does: the same nonce returns the same session
  long_.reset();
  states_.clear();
  start();
  const Ask lost = only();
  lost.link->close("gone");
  wait_ms(100);
  reply(only(), net::SessionOpened{{9}});
  EXPECT_EQ(states_, Words{"connected"});
}

TEST_F(Session_WeakPoint, W17_AnOpeningFollowsARedirectToTheLeader) {
  start();
  reply(only(), no_longer_leads, "n@z:9");
  const Ask second = only();
  EXPECT_EQ(second.host(), "z:9");
  reply(second, net::SessionOpened{{9}});
  write("x");
  EXPECT_EQ(only().host(), "z:9");
}

}  // namespace
}  // namespace zraft::client::test
