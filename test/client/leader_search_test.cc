// SPDX-License-Identifier: Apache-2.0
//
// How a client without a session finds a new leader when the old one is frozen, cut off or deposed, with any request
// timeout.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "test/client/long_bench.h"

namespace zraft::client::test {
namespace {

constexpr std::int64_t step_ms = 5;

class LeaderSearch : public LongBench {
 protected:
  void SetUp() override { make({.hosts = {"a:1", "b:1", "c:1"}}); }

  void answer_look(const Ask& ask) override {
    net::PeerStatus peer;
    peer.group = "kv";
    peer.role = leader_.ends_with("@" + ask.host()) ? "leader" : "follower";
    peer.applied = {10};
    peer.leader = leader_;
    peer.term = {term_};
    peer.membership = raft::membership_of({{{1}, "x@a:1"}, {{2}, "y@b:1"}, {{3}, "z@c:1"}});
    reply(ask, net::Status{.host = ask.host(), .version = "1", .peers = {peer}});
  }
  void lead(const std::string& peer, std::uint64_t term) {
    leader_ = peer;
    term_ = term;
  }
  // One round of answers: the leader serves, the other hosts name the leader, and dead hosts are silent.
  void serve() {
    for (const Ask& ask : fresh()) {
      if (is_dead_[ask.host()]) continue;
      if (leader_.ends_with("@" + ask.host())) {
        if (!is_stuck_) reply(ask, net::Data{"served by " + ask.host()});
      } else {
        reply(ask, {Code::not_leader, "ask the leader"}, leader_);
      }
    }
  }
  void serve_for(std::int64_t ms) {
    for (; ms > 0; ms -= step_ms) {
      serve();
      loop_.advance(Duration::milliseconds(step_ms));
    }
    serve();
  }
  // A client that always writes again after it got the result.
  void write_on(Duration timeout) {
    session_->propose("x", loop_.now() + timeout, [this, timeout](const Outcome& outcome) {
      outcomes_.push_back(outcome);
      write_on(timeout);
    });
  }
  // The time until a write succeeds.
  std::int64_t ms_until_served(std::int64_t most) {
    outcomes_.clear();
    for (std::int64_t ms = 0; ms < most; ms += step_ms) {
      serve_for(step_ms);
      for (const Outcome& outcome : outcomes_) {
        if (outcome.error.code == Code::ok) return ms + step_ms;
      }
    }
    return most;
  }

  std::string leader_ = "x@a:1";  // the leader that every host names
  std::uint64_t term_ = 5;
  bool is_stuck_ = false;  // the leader does not answer writes
};

TEST_F(LeaderSearch, WritesSucceedSoonAfterAnElectionIfTheOldLeaderIsFrozen) {
  for (const std::int64_t timeout_ms : {100, 500, 1000, 10'000}) {
    is_dead_.clear();
    lead("x@a:1", 5);
    make({.hosts = {"a:1", "b:1", "c:1"}});
    write_on(Duration::milliseconds(timeout_ms));
    ASSERT_LT(ms_until_served(1000), 1000) << timeout_ms;
    is_dead_["a:1"] = true;
    serve_for(500);  // during the election, the other hosts still name the old leader
    lead("y@b:1", 6);
    EXPECT_LE(ms_until_served(5000), 200) << "with a timeout of " << timeout_ms << " ms";
    session_.reset();
  }
}

TEST_F(LeaderSearch, OneHostIsEnoughAlsoIfItFailsSoon) {
  make({.hosts = {"a:1"}});
  get("first");
  serve_for(step_ms);
  is_dead_["a:1"] = true;
  network_.link("a:1").close("killed");
  lead("y@b:1", 6);
  get("second");
  EXPECT_LT(ms_until_served(1000), 1000);
}

TEST_F(LeaderSearch, AWriteToADeposedLeaderIsUnknownAtOnceAndNeverSentAgain) {
  put("first");
  serve();
  is_dead_["a:1"] = true;
  outcomes_.clear();
  put("second", Duration::seconds(60));
  serve_for(300);
  EXPECT_TRUE(outcomes_.empty()) << "the outcome is not known yet";
  lead("y@b:1", 6);
  serve_for(300);
  ASSERT_EQ(outcomes_.size(), 1U);
  EXPECT_EQ(outcomes_[0].error.code, Code::timeout_unknown_outcome);
  EXPECT_EQ(session_->leader(), "b:1");
}

TEST_F(LeaderSearch, AReadFromADeposedLeaderIsAnsweredByTheNextOne) {
  put("first");
  serve();
  is_dead_["a:1"] = true;
  outcomes_.clear();
  get("second", Duration::seconds(60));
  lead("y@b:1", 6);
  serve_for(300);
  ASSERT_EQ(outcomes_.size(), 1U);
  EXPECT_EQ(outcomes_[0].data, "served by b:1");
}

TEST_F(LeaderSearch, ASlowLeaderKeepsItsWrites) {
  put("first");
  serve();
  is_stuck_ = true;
  outcomes_.clear();
  session_->propose("second", loop_.now() + Duration::seconds(60),
                    [this](const Outcome& outcome) { outcomes_.push_back(outcome); });
  loop_.run_posted();
  const Ask slow = only();
  ASSERT_EQ(slow.host(), "a:1");
  serve_for(5000);
  EXPECT_TRUE(outcomes_.empty());
  reply(slow, net::Data{"done"});
  ASSERT_EQ(outcomes_.size(), 1U);
  EXPECT_EQ(outcomes_[0].data, "done");
}

TEST_F(LeaderSearch, ASlowQueryIsSentOnce) {
  using net::Consistency;
  put("first");
  serve();
  for (const Consistency consistency : {Consistency::linearizable, Consistency::lease, Consistency::follower,
                                        Consistency::stale, Consistency::bounded, Consistency::after}) {
    outcomes_.clear();
    get("slow", Duration::seconds(30), consistency);
    const Ask slow = only();
    for (int ms = 0; ms < 10'000; ms += 10) {
      wait_ms(10);
      ASSERT_TRUE(fresh().empty()) << "consistency " << static_cast<int>(consistency) << " after " << ms << " ms";
    }
    reply(slow, net::Data{"done"});
    ASSERT_EQ(outcomes_.size(), 1U);
    EXPECT_EQ(outcomes_[0].data, "done");
  }
}

TEST_F(LeaderSearch, ASlowQueryStaysAtALeaderWithASecondAddress) {
  make({.hosts = {"x"}});  // the hello has the address as the name of the node
  get("slow", Duration::seconds(30));
  ASSERT_TRUE(only().is<net::Query>());
  for (int ms = 0; ms < 2'000; ms += 10) {
    wait_ms(10);
    ASSERT_TRUE(fresh().empty());
  }
}

TEST_F(LeaderSearch, ALocalReadLeavesAHostThatDiesOrLags) {
  get("slow", Duration::seconds(30), net::Consistency::stale);
  const Ask slow = only();
  is_dead_[slow.host()] = true;
  const Ask again = next_within(1'050);
  EXPECT_NE(again.host(), slow.host());
  reply(again, net::Data{"done"});
  is_dead_.clear();
  net::ReadChoice unapplied(net::Consistency::after);
  unapplied.index = 11;
  session_->query("early", unapplied, in_ms(30'000), [](const Outcome&) {});
  ASSERT_TRUE(only().is<net::Query>());
  EXPECT_TRUE(next_within(1'050).is<net::Query>());
}

TEST_F(LeaderSearch, AnOutdatedRedirectIsIgnored) {
  put("first");
  serve();
  is_stuck_ = true;
  put("second", Duration::seconds(60));
  serve_for(300);  // the hosts know term 5 now
  outcomes_.clear();
  lead("y@b:1", 4);
  is_dead_["a:1"] = true;
  serve_for(900);
  EXPECT_TRUE(outcomes_.empty()) << "it was sent to a leader of an earlier term";
}

// No other host knows a leader. Requests that were sent may still be answered, and the others are held back.
TEST_F(LeaderSearch, ManyShortRequestsDetectASilentHostLikeOneLongRequest) {
  put("first");
  serve();
  is_dead_["a:1"] = true;
  leader_.clear();
  for (int round = 0; round < 20; ++round) {
    put("short", Duration::milliseconds(60));
    serve_for(60);
  }
  outcomes_.clear();
  put("short", Duration::milliseconds(60));
  serve_for(80);
  ASSERT_EQ(outcomes_.size(), 1U);
  EXPECT_EQ(outcomes_[0].error.code, Code::timeout) << "it was sent to a host that has been silent for a second";
}

TEST_F(LeaderSearch, LearnsTheMembersWhileTheLeaderServes) {
  make({.hosts = {"a:1"}});
  put("first");
  serve();
  serve_for(1100);
  put("second");
  serve_for(50);
  EXPECT_EQ(session_->hosts(), (std::vector<std::string>{"a:1", "b:1", "c:1"}));
  is_dead_["a:1"] = true;
  lead("y@b:1", 6);
  outcomes_.clear();
  get("third");
  serve_for(300);
  ASSERT_EQ(outcomes_.size(), 1U);
  EXPECT_EQ(outcomes_[0].data, "served by b:1");
}

TEST_F(LeaderSearch, DialsAgainIfAnAddressHasLedToTheWrongNode) {
  for (const auto& [refusal, leader] : {std::pair(Code::not_leader, "x@a:1"), {Code::not_found, ""}}) {
    make({.hosts = {"a:1"}});
    const std::size_t before = network_.attempts_at("a:1");
    for (int turn = 0; turn < 150; ++turn) {
      put("it", Duration::milliseconds(100));
      if (FakeLink& link = network_.link("a:1"); !std::exchange(greeted_[&link], true)) {
        const net::Hello wrong{.role = net::Hello::Role::host, .name = "y", .address = "0.0.0.0:1"};
        link.bring(node::FrameKind::hello, net::encode(wrong));
      }
      for (const Ask& ask : fresh()) reply(ask, {refusal, "not here"}, leader);
      loop_.advance(Duration::milliseconds(10));
    }
    EXPECT_EQ(network_.attempts_at("a:1") - before, 2U) << "once in an attempt timeout";
  }
}

TEST_F(LeaderSearch, AnIdleClientDoesNotSearch) {
  put("first", Duration::milliseconds(50));
  (void)fresh();
  is_dead_ = {{"a:1", true}, {"b:1", true}, {"c:1", true}};
  loop_.advance(Duration::seconds(5));
  const std::size_t timers = loop_.timers();
  EXPECT_EQ(timers, 0U) << "an idle client still searches";
}

}  // namespace
}  // namespace zraft::client::test
