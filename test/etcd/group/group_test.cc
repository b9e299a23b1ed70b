// SPDX-License-Identifier: Apache-2.0
//
// Which members a front end sends its etcd clients' requests to. The test plays all nodes. The front end runs on a:1.
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "test/client/long_bench.h"
#include "zraft/etcd/group/group_client.h"

namespace zraft::etcd {
namespace {

class GroupTest : public client::test::LongBench {
 protected:
  void SetUp() override { group_.emplace(loop_, network_, GroupOptions{.own_address = "a:1"}, Random(3)); }

  // Answers a status request: a node with a member describes the group, and any other node returns not_found.
  void answer_look(const Ask& ask) override {
    net::PeerStatus here{.group = "kv", .role = "follower", .leader = leader_, .term = term_};
    bool is_member = false;
    std::uint64_t id = 0;
    for (const std::string& node : members_) {
      here.membership.members.push_back({.id = {++id}, .peer = "x@" + node});
      here.membership.voters.push_back({id});
      is_member |= node == ask.host();
    }
    ++looks_;
    if (!is_member) return reply(ask, {Code::not_found, "no member here"});
    reply(ask, net::Status{.host = ask.host(), .version = "1", .peers = {here}});
  }
  void answer_wait(const Ask& ask) override { waits_ ? waits_->push_back(ask) : LongBench::answer_wait(ask); }
  void lead(std::vector<std::string> members, const std::string& leader) {
    members_ = std::move(members);
    leader_ = "x@" + leader;
    ++term_.value;
  }
  // Answers the read with which the node checks that its member is current.
  bool is_probe(const Ask& ask) {
    if (!ask.is<net::Query>() || ask.body<net::Query>().consistency != net::Consistency::bounded) return false;
    reply(ask, net::Data{encode(kv::RevisionAnswer(kv::Overview{.revision = 7}))});
    return true;
  }
  void answer_looks_for(std::int64_t ms) {
    for (; ms > 0; ms -= 10) {
      for (const Ask& ask : fresh()) EXPECT_TRUE(is_probe(ask));
      wait_ms(10);
    }
  }
  // Returns the node that a read of changes reaches, or an empty text if it reaches none within a few seconds.
  std::string serves() {
    for (int tries = 0; tries < 20; ++tries) {
      bool is_over = false;
      group_->await_changes({.from = 8}, [&is_over](const auto&) { is_over = true; });
      while (!is_over) {
        for (const Ask& ask : fresh()) {
          if (is_probe(ask)) continue;
          const bool is_member = std::ranges::find(members_, ask.host()) != members_.end();
          reply(ask, is_member ? Error{} : Error{Code::not_found, "no member here"});
          if (is_member) return ask.host();
        }
        wait_ms(10);
      }
      answer_looks_for(500);
    }
    return {};
  }

  // Plays all members until `is_over`. The leader has committed revision 8, and the member of a:1 has applied 7.
  void serve_until(const bool& is_over) {
    const auto overview = [](kv::Revision revision) {
      return net::Data{encode(kv::RevisionAnswer(kv::Overview{.revision = revision}))};
    };
    while (!is_over) {
      for (const Ask& ask : fresh()) {
        if (ask.is<net::OpenSession>()) {
          reply(ask, net::SessionOpened{{9}});
        } else if (ask.is<net::SessionWrite>()) {
          reply(ask, net::Data{encode(kv::RevisionOutcome(kv::Applied{.revision = 8}))});
        } else if (!is_probe(ask) && ask.is<net::Query>()) {
          has_leader_ ? reply(ask, overview(8)) : reply(ask, {Code::not_leader, "there is no leader"});
        }
      }
      wait_ms(10);
    }
  }
  kv::Revision read_here() {
    kv::Revision revision = 0;
    bool is_over = false;
    group_->read_here(nullptr, kv::ReadOverview{}, [&](const auto& answer) {
      is_over = true;
      if (answer) revision = std::get<kv::Overview>(*answer).revision;
    });
    serve_until(is_over);
    return revision;
  }

  std::optional<GroupClient> group_;
  std::vector<std::string> members_;
  std::string leader_;
  raft::Term term_;
  bool has_leader_ = true;
  int looks_ = 0;
  // The held requests that wait for a status change; nullopt if the host refuses them.
  std::optional<std::vector<Ask>> waits_;
};

// The front end must find the leader itself: watches alone send no request that makes the client look for it.
TEST_F(GroupTest, ANodeThatLosesItsMemberFindsEachLaterLeader) {
  lead({"a:1", "b:1", "c:1"}, "b:1");
  answer_looks_for(1'500);
  EXPECT_EQ(serves(), "a:1");
  lead({"b:1", "c:1"}, "b:1");
  EXPECT_EQ(serves(), "b:1");
  is_dead_["b:1"] = true;
  network_.link("b:1").close("killed");
  lead({"b:1", "c:1"}, "c:1");
  EXPECT_EQ(serves(), "c:1");
}

TEST_F(GroupTest, ANodeFollowsItsGroupToOtherNodes) {
  lead({"a:1", "b:1", "c:1"}, "b:1");
  answer_looks_for(1'500);
  lead({"a:1", "d:1", "e:1"}, "d:1");
  answer_looks_for(1'500);
  lead({"d:1", "e:1", "f:1"}, "e:1");
  EXPECT_NE(serves(), "");
  answer_looks_for(1'500);
  lead({"f:1", "g:1"}, "f:1");
  EXPECT_NE(serves(), "");
}

// This is what `etcdctl endpoint status` needs right after a change of the leader.
TEST_F(GroupTest, ShowsANewLeaderAtOnceIfItIsAsked) {
  lead({"a:1", "b:1", "c:1"}, "b:1");
  answer_looks_for(1'500);
  lead({"a:1", "b:1", "c:1"}, "c:1");
  std::string seen;
  group_->status().learn([this, &seen] { seen = group_->status().member().leader; });
  answer_looks_for(20);
  EXPECT_EQ(seen, "x@c:1");
}

TEST_F(GroupTest, AHealthyMemberIsAskedOnlyAfterItReportsAChange) {
  waits_.emplace();
  lead({"a:1", "b:1", "c:1"}, "b:1");
  answer_looks_for(50'000);
  EXPECT_EQ(looks_, 1);
  std::string heard;
  group_->status().listen(group_->life(), [&] { heard = group_->status().member().leader; });
  lead({"a:1", "b:1", "c:1"}, "c:1");
  reply(waits_->at(0), net::Data{.index = {5}});
  answer_looks_for(30);
  EXPECT_EQ(heard, "x@c:1");
  EXPECT_EQ(waits_->at(1).body<net::AwaitStatus>().seen, raft::Index{5});
}

TEST_F(GroupTest, TheSessionOfTheWritesClosesWhenTheyEnd) {
  lead({"a:1"}, "a:1");
  bool is_written = false;
  group_->write(nullptr, kv::KeepHistory{}, [&](const auto& outcome) { is_written = outcome.has_value(); });
  serve_until(is_written);
  std::vector<Ask> asked;
  for (int steps = 0; steps < 6'000; ++steps, wait_ms(10)) {
    for (const Ask& ask : fresh()) {
      if (is_probe(ask)) continue;
      asked.push_back(ask);
      reply(ask, net::Nothing{});
    }
  }
  ASSERT_FALSE(asked.empty());
  EXPECT_TRUE(asked.back().is<net::CloseSession>());
  EXPECT_LE(asked.size(), 7U) << "keep-alives for at most 20 s";
}

TEST_F(GroupTest, AReadOfThisNodeSeesTheWritesOfItsClients) {
  lead({"a:1", "b:1", "c:1"}, "b:1");
  answer_looks_for(1'500);
  EXPECT_EQ(read_here(), 7);
  bool is_written = false;
  group_->write(nullptr, kv::KeepHistory{}, [&](const auto& outcome) { is_written = outcome.has_value(); });
  serve_until(is_written);
  EXPECT_EQ(read_here(), 8);
  // The leader died before it told the other members that the write is committed.
  has_leader_ = false;
  EXPECT_EQ(read_here(), 0) << "no answer is better than an older one";
}

}  // namespace
}  // namespace zraft::etcd
