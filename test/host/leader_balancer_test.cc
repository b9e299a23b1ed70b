// SPDX-License-Identifier: Apache-2.0
//
// Where the leaders of many groups end up, after restarts have gathered them on one of three hosts.
#include <array>

#include "test/host/five_hosts.h"
#include "zraft/base/versions.h"
#include "zraft/kv/messages.h"

namespace zraft::host::test {
namespace {

class BalancedLeaders : public FiveHosts {
 protected:
  using Counts = std::array<std::size_t, 3>;
  static constexpr std::size_t groups = 12;

  static std::string name_of(std::size_t group) { return "g" + std::to_string(group); }

  // Ensures: host 0 leads all groups, and not because a client has requested it.
  void create(std::array<std::uint32_t, 3> priorities = {1, 1, 1}, raft::Version version = versions::newest) {
    std::vector<raft::Member> members;
    for (std::size_t n = 0; n < 3; ++n) {
      members.push_back({.id = {n + 1}, .peer = peer(n), .priority = priorities.at(n)});
      hosts_[n].options.seed = n + 1;  // gives each process a different random id
      hosts_[n].restart();
    }
    for (std::size_t group = 0; group < groups; ++group) {
      for (std::size_t n = 0; n < 3; ++n) {
        const net::StartPeer start{.group = name_of(group),
                                   .group_id = {group + 1},
                                   .backend = "memory",
                                   .self = members[n].id,
                                   .peer = peer(n),
                                   .membership = raft::membership_of(members),
                                   .version = version};
        ASSERT_EQ(hosts_[n].told(start).error, Error{});
      }
    }
    // Only host 0 has all entries, and so wins each election.
    run_seconds(1);
    for (std::size_t group = 0; group < groups; ++group) transfer(group, 0);
    hosts_[1].end();
    hosts_[2].end();
    for (std::size_t group = 0; group < groups; ++group) {
      hosts_[0].host().serve({.body = net::Propose{name_of(group), kv::encode(kv::Command(kv::Put{"key", "value"}))}},
                             roles::Caller::this_node(), [](const net::Reply& /*reply*/) {});
    }
    run_seconds(2);
    hosts_[1].must_start();
    run_seconds(2);
    hosts_[2].must_start();
    ASSERT_EQ(counts(), (Counts{groups, 0, 0}));
  }

  void transfer(std::size_t group, std::size_t to) {
    ASSERT_TRUE(at(0, [&](auto& loop, auto& client, Instant deadline, auto done) {
      client::transfer_leadership(loop, client, name_of(group), peer(to), deadline,
                                  [done](const auto& moved) { done(moved ? Result<>() : fail(moved)); });
    }));
  }

  net::PeerStatus status_at(std::size_t n, std::size_t group) {
    return std::get<net::Status>(hosts_[n].told(net::GetStatus{name_of(group)}).body).peers.at(0);
  }
  std::size_t leader_of(std::size_t group) {
    for (std::size_t n = 0; n < 3; ++n) {
      if (hosts_[n].is_up() && status_at(n, group).is(net::MemberRole::leader)) return n;
    }
    return SIZE_MAX;
  }
  Counts counts() {
    Counts counts{};
    for (std::size_t group = 0; group < groups; ++group) {
      if (const std::size_t n = leader_of(group); n != SIZE_MAX) ++counts.at(n);
    }
    return counts;
  }
  std::uint64_t sum_of_terms() {
    std::uint64_t sum = 0;
    for (std::size_t group = 0; group < groups; ++group) sum += status_at(0, group).term.value;
    return sum;
  }
};

TEST_F(BalancedLeaders, SpreadSlowlyAndThenStay) {
  create();
  const std::uint64_t terms = sum_of_terms();
  run_seconds(11);
  EXPECT_GT(counts()[0], groups / 2);
  run_seconds(20);
  EXPECT_EQ(counts(), (Counts{4, 4, 4}));
  run_seconds(600);
  EXPECT_EQ(sum_of_terms(), terms + 8) << "each move was needed";
}

TEST_F(BalancedLeaders, GoOnlyToMembersWithTheSamePriority) {
  create({2, 2, 1});
  run_seconds(60);
  EXPECT_EQ(counts(), (Counts{6, 6, 0}));
}

TEST_F(BalancedLeaders, DoNotGoToAHostThatHasTurnedThatOff) {
  hosts_[1].options.balance_leaders = false;
  create();
  run_seconds(60);
  EXPECT_EQ(counts(), (Counts{6, 0, 6}));
}

TEST_F(BalancedLeaders, StayAtAHostThatHasTurnedThatOff) {
  hosts_[0].options.balance_leaders = false;
  create();
  run_seconds(60);
  EXPECT_EQ(counts(), (Counts{groups, 0, 0}));
}

TEST_F(BalancedLeaders, StayInGroupsOfAnEarlierVersion) {
  create({1, 1, 1}, versions::v13);
  run_seconds(60);
  EXPECT_EQ(counts(), (Counts{groups, 0, 0}));
}

TEST_F(BalancedLeaders, DoNotReturnToAHostThatAnOperatorHasEmptied) {
  create();
  run_seconds(60);
  for (std::size_t group = 0; group < groups; ++group) {
    if (leader_of(group) == 0) transfer(group, 1);
  }
  run_seconds(600);
  EXPECT_EQ(counts(), (Counts{0, 8, 4}));
  for (std::size_t group = 0; group < groups; ++group) {
    if (leader_of(group) == 1) transfer(group, 2);
  }
  transfer(0, 1);
  run_seconds(600);
  EXPECT_EQ(counts(), (Counts{0, 1, 11}));
}

TEST_F(BalancedLeaders, DoNotMoveBecauseAnOperatorHasConfirmedSome) {
  create();
  run_seconds(60);
  for (std::size_t group = 0; group < groups; ++group) {
    if (leader_of(group) == 0) transfer(group, 0);
  }
  run_seconds(600);
  EXPECT_EQ(counts(), (Counts{4, 4, 4}));
}

TEST_F(BalancedLeaders, MoveOnlyOnceAlsoWithManyShardsAndDistantHosts) {
  for (std::size_t n = 0; n < 3; ++n) {
    hosts_[n].end();
    hosts_[n].disk.wipe();
    hosts_[n].shards = 8;
    hosts_[n].must_start();
  }
  create();
  hosts_[0].fabric.set_settings({.distance = Duration::milliseconds(10), .peer_frames_in_order = true});
  const std::uint64_t terms = sum_of_terms();
  run_seconds(100);
  EXPECT_EQ(counts(), (Counts{4, 4, 4}));
  EXPECT_EQ(sum_of_terms(), terms + 8);
}

TEST_F(BalancedLeaders, StayWhereAnOperatorHasChosenThoseThatLedAlready) {
  create();
  for (std::size_t group = 0; group < groups; ++group) transfer(group, 0);
  run_seconds(600);
  EXPECT_EQ(counts(), (Counts{groups, 0, 0}));
}

TEST_F(BalancedLeaders, DoNotReturnToAHostThatHasGivenWay) {
  create();
  hosts_[0].host().hand_over([] {});
  run_seconds(100);
  EXPECT_EQ(counts(), (Counts{0, 6, 6}));
}

}  // namespace
}  // namespace zraft::host::test
