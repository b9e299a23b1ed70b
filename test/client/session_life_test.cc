// SPDX-License-Identifier: Apache-2.0
//
// The life of a client's session, and the states that the client sees: keep-alives, suspension, expiry, closing, and
// resuming a known session. The fixture advances the time in steps of 10 ms.
#include "test/client/long_bench.h"

namespace zraft::client::test {
namespace {

using Words = std::vector<std::string>;

class SessionLifeTest : public LongBench {};

// --- keep-alives ---

TEST_F(SessionLifeTest, SendsAKeepAliveEveryThirdOfTheTimeout) {
  open();
  write("x");
  wait_ms(200);
  reply(only(), net::Data{"1"});
  wait_ms(780);
  EXPECT_TRUE(fresh().empty());
  wait_ms(40);
  const Ask alive = only();
  EXPECT_EQ(alive.body<net::KeepAlive>().session.value, 9U);
  EXPECT_EQ(alive.body<net::KeepAlive>().acknowledged, 1U);
  reply(alive, net::Nothing{});
  wait_ms(960);
  EXPECT_TRUE(fresh().empty());
  wait_ms(60);
  EXPECT_TRUE(only().is<net::KeepAlive>());
}

// W-20: an answered write keeps the session alive, so no separate keep-alive is needed.
TEST_F(SessionLifeTest, SendsNoKeepAliveWhileWritesAreAnswered) {
  open();
  for (int i = 0; i < 20; ++i) {
    write("x");
    const auto asks = fresh();
    ASSERT_EQ(asks.size(), 1U);
    EXPECT_TRUE(asks[0].is<net::SessionWrite>());
    reply(asks[0], net::Data{"1"});
    wait_ms(500);
  }
}

// W-19: the client detects by its own clock that the session was not confirmed.
TEST_F(SessionLifeTest, W19_IsSuspendedWithoutConfirmationsAndConnectedAgainAfterOne) {
  open();
  wait_ms(1010);
  Ask alive = only();
  EXPECT_EQ(states_, Words{"connected"});
  wait_ms(340);
  EXPECT_EQ(states_, (Words{"connected", "suspended"}));
  EXPECT_EQ(long_->state(), SessionState::suspended);
  for (int i = 0; i < 100 && states_.size() == 2; ++i) {
    for (const Ask& ask : fresh()) reply(ask, net::Nothing{});
    wait_ms(10);
  }
  EXPECT_EQ(states_, (Words{"connected", "suspended", "connected"}));
}

// W-19: lock holders depend on this.
TEST_F(SessionLifeTest, W19_IsSafeForItsTimeoutAfterTheLastAnsweredRequestWasSent) {
  open();
  EXPECT_EQ(long_->safe_until(), in_ms(3000));
  wait_ms(1010);
  const Instant sent = loop_.now();
  const Ask alive = only();
  wait_ms(200);
  reply(alive, net::Nothing{});
  EXPECT_GT(long_->safe_until(), sent + Duration::milliseconds(2980));
  EXPECT_LE(long_->safe_until(), sent + Duration::milliseconds(3000));
  const Instant before = long_->safe_until();
  write("x");
  const Instant written = loop_.now();
  const Ask ask = only();
  reply(ask, {Code::busy, "later"});
  EXPECT_EQ(long_->safe_until(), before) << "a refused request does not renew the session";
  wait_ms(100);
  reply(only(), net::Data{"1"});
  EXPECT_GT(long_->safe_until(), written + Duration::milliseconds(3000));
}

// One of two attempts was answered, and it is unknown which. The earlier one counts.
TEST_F(SessionLifeTest, CountsTheSafeTimeFromTheAttemptThatIsAnswered) {
  make(two_hosts());
  start();
  reply(only(), net::SessionOpened{{9}});
  EXPECT_TRUE(fresh().empty()) << "answers the question for the members";
  write("x");
  const Instant first = loop_.now();
  const Ask slow = only();
  wait_ms(320);
  const Ask second = only();
  reply(slow, net::Data{"1"});
  EXPECT_EQ(long_->safe_until(), first + Duration::milliseconds(3000));
  reply(second, net::Data{"1"});
  EXPECT_LE(long_->safe_until(), loop_.now() + Duration::milliseconds(3000 - 10));
}

TEST_F(SessionLifeTest, SurvivesAHangingHost) {
  make({.hosts = {"a:1", "b:1"}, .attempt_timeout = Duration::seconds(5)});
  start();
  const Ask opening = only();
  reply(opening, net::SessionOpened{{9}});
  wait_ms(1010);
  const Ask silent = only();
  EXPECT_EQ(silent.host(), opening.host());
  wait_ms(520);
  const Ask elsewhere = only();
  EXPECT_NE(elsewhere.host(), silent.host());
  reply(elsewhere, net::Nothing{});
  EXPECT_LT(loop_.now(), long_->safe_until());
}

// --- end of the session ---

TEST_F(SessionLifeTest, ExpiresWhenTheGroupSaysSo) {
  open();
  wait_ms(1010);
  reply(only(), expired);
  EXPECT_EQ(states_, (Words{"connected", "expired"}));
  EXPECT_EQ(long_->safe_until(), Instant{});
  EXPECT_EQ(write("x"), 0U);
  loop_.run_posted();
  EXPECT_EQ(told(0), "x: session_expired");
  wait_ms(10'000);
  EXPECT_TRUE(fresh().empty()) << "no request is necessary";
}

TEST_F(SessionLifeTest, ReportsTheOutcomeOfEachWriteWhenItExpires) {
  make(two_hosts());
  start();
  reply(only(), net::SessionOpened{{9}});
  write("in doubt");
  only().link->close("gone");
  write("refused");
  auto asks = fresh();
  ASSERT_EQ(asks.size(), 2U);
  write("answered");
  const Ask third = only();
  reply(asks[1], expired);
  EXPECT_EQ(told(0), "refused: session_expired");
  reply(asks[0], expired);
  EXPECT_EQ(told(1), "in doubt: timeout_unknown_outcome");
  reply(third, net::Data{"before the end"});
  EXPECT_EQ(told(2), "answered: before the end");
  EXPECT_EQ(states_, (Words{"connected", "expired"}));
}

TEST_F(SessionLifeTest, ReportsWhenItIsClosed) {
  open();
  Words closed;
  const auto done = [&](Result<> result) {
    closed.push_back(result ? "ok" : std::string(name_of(result.error().code)));
  };
  long_->close(in_ms(1000), done);
  EXPECT_EQ(long_->safe_until(), Instant{}) << "the session may end at any moment";
  const Ask ask = only();
  EXPECT_EQ(ask.body<net::CloseSession>().session.value, 9U);
  EXPECT_TRUE(closed.empty());
  EXPECT_EQ(write("x"), 0U);
  reply(ask, net::Nothing{});
  EXPECT_EQ(closed, Words{"ok"});
  EXPECT_EQ(states_, (Words{"connected", "closed"}));
  EXPECT_EQ(told(0), "x: stopped");
  long_->close(in_ms(1000), done);
  loop_.run_posted();
  EXPECT_EQ(closed, (Words{"ok", "ok"}));
}

// The leader ends the watches of the session as well. Their last events may arrive before the answer to the close.
TEST_F(SessionLifeTest, IsClosedIfAWatchReportsTheCloseFirst) {
  open();
  long_->watch({.is_persistent = true, .query = "get x"}, in_ms(1000), on_event());
  const Ask watch = only();
  reply(watch, net::Watching{.data = "1", .index = {7}, .watchable = {{"x", false}}});
  Words closed;
  long_->close(in_ms(500),
               [&](Result<> result) { closed.push_back(result ? "ok" : std::string(name_of(result.error().code))); });
  const Ask ask = only();
  tell(watch, {.what = net::WatchEvent::What::closed, .is_last = true, .index = {}, .changes = {}, .error = expired});
  EXPECT_TRUE(closed.empty());
  reply(ask, net::Nothing{});
  EXPECT_EQ(closed, Words{"ok"});
  EXPECT_EQ(states_, (Words{"connected", "closed"}));
}

TEST_F(SessionLifeTest, ClosesAtItsDeadlineWithoutAnAnswer) {
  open();
  Words closed;
  long_->close(in_ms(500),
               [&](Result<> result) { closed.push_back(result ? "ok" : std::string(name_of(result.error().code))); });
  (void)only();
  wait_ms(520);
  EXPECT_EQ(closed, Words{"timeout_unknown_outcome"});
  EXPECT_EQ(long_->state(), SessionState::closed);
}

TEST_F(SessionLifeTest, ClosesASessionThatWasOpenedTooLate) {
  start();
  const Ask opening = only();
  Words closed;
  long_->close(in_ms(100),
               [&](Result<> result) { closed.push_back(result ? "ok" : std::string(name_of(result.error().code))); });
  wait_ms(120);
  EXPECT_EQ(closed, Words{"timeout_unknown_outcome"});
  reply(opening, net::SessionOpened{{9}});
  EXPECT_EQ(only().body<net::CloseSession>().session.value, 9U);
}

TEST_F(SessionLifeTest, CallsNoCallbackAfterItsEnd) {
  open();
  write("x");
  const Ask ask = only();
  long_->watch({.query = "get x"}, in_ms(1000), on_event());
  const Ask watch = only();
  long_.reset();
  reply(ask, net::Data{"1"});
  reply(watch, net::Watching{.data = "1", .index = {7}, .watchable = {{"x", false}}});
  (void)fresh();
  EXPECT_EQ(cancels_, std::vector<std::uint64_t>{watch.request.id});
  changed(watch, 8);
  wait_ms(10'000);
  EXPECT_TRUE(told_.empty());
  EXPECT_TRUE(events_.empty());
}

// --- resuming a session ---

// W-19: a session outlives the process that opened it.
TEST_F(SessionLifeTest, W19_ResumesAKnownSession) {
  start({.timeout = Duration::seconds(3), .resume = SessionOptions::Known{.id = {9}, .last_sequence = 40}});
  write("x");
  const Ask alive = only();
  EXPECT_EQ(alive.body<net::KeepAlive>().session.value, 9U);
  EXPECT_EQ(alive.body<net::KeepAlive>().acknowledged, 40U);
  reply(alive, net::Nothing{});
  EXPECT_EQ(states_, Words{"connected"});
  const Ask sent = only();
  EXPECT_EQ(sent.body<net::SessionWrite>().sequence, 41U);
  EXPECT_EQ(sent.body<net::SessionWrite>().acknowledged, 40U);
}

TEST_F(SessionLifeTest, RepeatsUnansweredWritesWithTheirSequenceNumbers) {
  start({.timeout = Duration::seconds(3),
         .resume = SessionOptions::Known{.id = {9}, .last_sequence = 40, .unanswered = {38, 40}}});
  const Ask alive = only();
  EXPECT_EQ(alive.body<net::KeepAlive>().acknowledged, 37U) << "the group keeps the answers from 38 on";
  reply(alive, net::Nothing{});
  EXPECT_TRUE(fresh().empty()) << "the commands are unknown after the resume";
  std::vector<std::string> answers;
  const auto write_as = [&](std::uint64_t sequence) {
    long_->write_as(sequence, "again", false, in_ms(1000), [&answers](const Outcome& outcome) {
      answers.push_back(std::string(name_of(outcome.error.code)) + outcome.data);
    });
    loop_.run_posted();
  };
  write_as(40);
  const Ask second = only();
  EXPECT_EQ(second.body<net::SessionWrite>().sequence, 40U);
  EXPECT_EQ(second.body<net::SessionWrite>().acknowledged, 37U);
  reply(second, net::Data{"!"});
  write_as(39);
  write_as(38);
  const Ask first = only();
  EXPECT_EQ(first.body<net::SessionWrite>().sequence, 38U);
  reply(first, net::Data{"?"});
  write_as(41);
  EXPECT_EQ(answers, (Words{"ok!", "timeout_unknown_outcome", "ok?", "bad_request"}));
  EXPECT_EQ(long_->reserve(), 41U);
}

TEST_F(SessionLifeTest, NeverSaysThatAWriteOfAnEarlierProcessHasChangedNothing) {
  start({.timeout = Duration::seconds(3),
         .resume = SessionOptions::Known{.id = {9}, .last_sequence = 5, .unanswered = {1, 2, 3, 4, 5}}});
  reply(only(), net::Nothing{});
  Words answers;
  const auto write_as = [&](std::uint64_t sequence) {
    long_->write_as(sequence, "again", false, in_ms(20),
                    [&answers](const Outcome& outcome) { answers.emplace_back(name_of(outcome.error.code)); });
  };
  write_as(1);
  reply(only(), Error{Code::bad_request, "admit() refuses it now"}, {}, net::Data{});
  write_as(2);
  reply(only(), Error{Code::timeout, "not applied"});
  wait_ms(40);
  for (const Ask& again : fresh()) reply(again, Error{Code::busy, "later"});
  write_as(3);
  long_->cancel_write(3);
  write_as(4);
  reply(only(), expired);
  write_as(5);
  loop_.run_posted();
  EXPECT_EQ(answers, Words(5, "timeout_unknown_outcome"));
}

TEST_F(SessionLifeTest, DoesNotEndWithACodeOfTheStateMachine) {
  open();
  write("a");
  reply(only(), Error{Code::session_expired, "log in again"}, {}, net::Data{});
  EXPECT_EQ(told(0), "a: session_expired");
  long_->watch({.query = "q"}, in_ms(1'000), on_event());
  reply(only(), Error{Code::session_expired, "log in again"}, {}, net::Data{});
  EXPECT_EQ(states_, Words{"connected"});
}

TEST_F(SessionLifeTest, ReportsThatTheSessionToResumeHasExpired) {
  start({.timeout = Duration::seconds(3), .resume = SessionOptions::Known{.id = {9}, .last_sequence = 40}});
  write("x");
  reply(only(), expired);
  EXPECT_EQ(states_, Words{"expired"});
  EXPECT_EQ(told(0), "x: session_expired");
  EXPECT_TRUE(fresh().empty());
}

// --- watches of a session ---

TEST_F(SessionLifeTest, ItsWatchesWaitUntilItIsOpenAndKeepItAlive) {
  start();
  long_->watch({.query = "get x"}, in_ms(1000), on_event());
  reply(only(), net::SessionOpened{{9}});
  EXPECT_EQ(only().body<net::Watch>().session.value, 9U);
}

TEST_F(SessionLifeTest, ItsWatchesEndWithIt) {
  open();
  long_->watch({.is_persistent = true, .query = "get x"}, in_ms(1000), on_event());
  const Ask watch = only();
  reply(watch, net::Watching{.data = "1", .index = {7}, .watchable = {{"x", false}}});
  tell(watch, {.what = net::WatchEvent::What::closed, .is_last = true, .index = {}, .changes = {}, .error = expired});
  EXPECT_EQ(events_, (Words{"set 7 1", "closed session_expired (last)"}));
  EXPECT_EQ(states_, (Words{"connected", "expired"}));
}

}  // namespace
}  // namespace zraft::client::test
