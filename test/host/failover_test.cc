// SPDX-License-Identifier: Apache-2.0
//
// How long writes wait when the leader's process ends, and when all hosts start. The election timeout is so long that
// no timer can help.
#include "test/host/five_hosts.h"
#include "zraft/kv/messages.h"

namespace zraft::host::test {
namespace {

constexpr Duration long_timeout = Duration::seconds(5);
constexpr Duration failover_time = Duration::milliseconds(30);

class Failover : public FiveHosts {
 protected:
  void create(std::size_t voters, bool lease_reads = false, std::size_t shards = 1) {
    wanted_.peers.clear();
    for (std::size_t n = 0; n < voters; ++n) {
      hosts_[n].end();
      hosts_[n].options.election_timeout = long_timeout;
      hosts_[n].options.lease_reads = lease_reads;
      hosts_[n].options.seed = n + 1;  // gives each process a different random id
      hosts_[n].shards = shards;
      hosts_[n].must_start();
      wanted_.peers.push_back(peer(n));
    }
    ASSERT_TRUE(at(0, [&](auto& loop, auto& client, Instant deadline, auto done) {
      client::create_group(loop, client, wanted_, deadline, Random(1), done);
    }));
    run_seconds(1);
  }

  std::size_t leader() {
    for (std::size_t n = 0; n < wanted_.peers.size(); ++n) {
      if (hosts_[n].is_up() && status(n).is(net::MemberRole::leader)) return n;
    }
    return SIZE_MAX;
  }

  // Returns how long one attempt of a write at host `n` takes, or nullopt if it fails. The member forwards the write.
  std::optional<Duration> write_at(std::size_t n) {
    const Instant begun = hosts_[n].world.now();
    std::optional<Code> code;
    hosts_[n].host().serve({.timeout_ms = 1'000,
                            .body = net::Propose{"kv", kv::encode(kv::Command(kv::Put{"key", "value"}))},
                            .is_for_leader = true},
                           roles::Caller::this_node(), [&code](const net::Reply& reply) { code = reply.error.code; });
    while (!code) hosts_[n].run(Duration::milliseconds(1));
    return code == Code::ok ? std::optional(hosts_[n].world.now() - begun) : std::nullopt;
  }

  // Ends the leader's process, and returns a surviving host.
  std::size_t end_leader(sim::Ending ending) {
    const std::size_t dead = leader();
    hosts_.at(dead).end(ending);
    hosts_[0].run(Duration::milliseconds(1));
    return (dead + 1) % wanted_.peers.size();
  }
};

TEST_F(Failover, AWriteWaitsOnlyAMomentForTheSuccessorOfAKilledLeader) {
  create(5, false, 3);
  for (int deaths = 0; deaths < 2; ++deaths) {
    std::size_t other = end_leader(sim::Ending::killed);
    while (!hosts_[other].is_up()) other = (other + 1) % 5;
    EXPECT_LE(write_at(other).value_or(long_timeout), failover_time);
    run_seconds(1);
  }
}

TEST_F(Failover, AnIdleGroupElectsAtOnceWithoutARequest) {
  create(3);
  run_seconds(60);
  end_leader(sim::Ending::killed);
  hosts_[0].run(failover_time);
  EXPECT_NE(leader(), SIZE_MAX);
}

TEST_F(Failover, MembersThatHavePromisedALeaseWaitForTheirTimers) {
  create(3, true);
  end_leader(sim::Ending::killed);
  hosts_[0].run(long_timeout / 2);
  EXPECT_EQ(leader(), SIZE_MAX);
  hosts_[0].run(long_timeout * 4);
  EXPECT_NE(leader(), SIZE_MAX);
}

TEST_F(Failover, ResetsOfAllConnectionsDeposeNoLeader) {
  create(3);
  const raft::Term term = status(0).term;
  for (int round = 0; round < 20; ++round) {
    for (int reset = 0; reset < 100; ++reset) hosts_[0].fabric.reset_one();
    hosts_[0].run(Duration::milliseconds(200));
  }
  EXPECT_EQ(status(0).term, term);
  EXPECT_TRUE(write_at(0));
}

TEST_F(Failover, AMemberThatHasLongBeenWithoutALeaderRefusesAtOnce) {
  create(2);
  const std::size_t other = end_leader(sim::Ending::killed);
  hosts_[0].run(long_timeout * 2);
  const Instant begun = hosts_[0].world.now();
  EXPECT_FALSE(write_at(other));
  EXPECT_LE(hosts_[0].world.now() - begun, Duration::milliseconds(2));
}

TEST_F(Failover, HostsThatStartOneAfterTheOtherElectWhenTheLastOneRuns) {
  create(3);
  for (std::size_t n = 0; n < 3; ++n) hosts_[n].end();
  for (std::size_t n = 0; n < 3; ++n) {
    hosts_[0].run(Duration::milliseconds(700));
    hosts_[n].must_start();
  }
  EXPECT_LE(write_at(2).value_or(long_timeout), failover_time);
}

}  // namespace
}  // namespace zraft::host::test
