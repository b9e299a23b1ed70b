// SPDX-License-Identifier: Apache-2.0
//
// Real hosts and MemberReconcilers on a simulated network and disk. RECONCILER_SEEDS sets the number of random runs.
#include "zraft/etcd/cluster/member_reconciler.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <deque>
#include <set>

#include "test/host/host_world.h"
#include "zraft/etcd/cluster/membership_edit.h"
#include "zraft/etcd/group/statuses.h"
#include "zraft/kv/messages.h"
#include "zraft/machines/memory_kv.h"
#include "zraft/raft/lineage.h"

namespace zraft::etcd {
namespace {

using host::test::HostWorld;

class Cluster {
 public:
  struct Node {
    std::unique_ptr<HostWorld> host;
    ClusterSettings settings;
    std::optional<MemberReconciler> reconciler;
    bool is_ready = false;
    std::string ending;
    bool has_formed = false;
    raft::Position end_of_etcd;  // the last position in etcd's log; 0 if the node has no etcd data
    int stagings = 0;

    // The last line of the log that is about forming.
    [[nodiscard]] std::string waits() const {
      const auto last = std::find_if(host->said.rbegin(), host->said.rend(), [](const std::string& line) {
        return line.contains("this node") || line.contains("cluster");
      });
      return last == host->said.rend() ? "" : *last;
    }
  };

  Cluster(std::size_t size, std::uint64_t seed) : random(seed), seed_(seed) {
    for (std::size_t n = 0; n < size; ++n) settings_.initial_cluster += name_of(n) + "=http://" + name_of(n) + ":1,";
    for (std::size_t n = 0; n < size; ++n) add_node();
  }
  ~Cluster() {
    for (std::size_t n = 0; n < nodes.size(); ++n) kill(n);
    disks_.clear();
    while (!nodes.empty()) nodes.pop_back();
  }
  Cluster(const Cluster&) = delete;
  Cluster& operator=(const Cluster&) = delete;

  static std::string name_of(std::size_t n) { return "n" + std::to_string(n + 1); }
  Node& add_node() {
    auto host = nodes.empty() ? std::make_unique<HostWorld>(seed_)
                              : std::make_unique<HostWorld>(*nodes[0].host, name_of(nodes.size()));
    host->options.check_laws = false;
    host->options.on_leadership = [this, n = nodes.size()](const std::string&, bool leads) {
      if (leads) led.insert(nodes[n].host->host().peers().begin()->first.first);
    };
    host->backends["memory-counted"] = [] {
      return std::make_unique<machines::MemoryKv>(machines::KvLimits(), machines::Revisions::counted);
    };
    Node& node = nodes.emplace_back();
    node.host = std::move(host);
    node.settings = settings_;
    return node;
  }

  void start(std::size_t n) {
    Node& node = nodes[n];
    HostWorld& host = *node.host;
    if (host.is_up()) return;
    host.options.seed = random.next();
    host.must_start();
    MemberReconciler::Options options{.own_address = host.options.listen,
                                      .own = *candidacy_of(node.settings, name_of(n))};
    options.store = store;
    options.own.last = node.end_of_etcd;
    options.own.has_data = node.end_of_etcd != raft::Position{};
    options.import = [](const net::RestorePeer&) { return fail(Code::cancelled, "it imports"); };
    options.stage = [&node] { ++node.stagings; };
    options.desired = desired_group(options.own, "kv").value();
    options.at_host = [&host](MoveOnlyFunction<void(host::Host&)> task) {
      host.loop().post([&host, task = std::move(task)]() mutable { task(host.host()); });
    };
    options.post_to_reconciler = [&host](node::Task task) { host.loop().post(std::move(task)); };
    options.on_ready = [&node](const net::PeerStatus&) { node.is_ready = true; };
    options.on_formed = [&node] { node.has_formed = true; };
    options.on_end = options.on_removed = [&node](const Error& why) { node.ending = why.text; };
    options.log = [&host](LogLevel, std::string_view text) { host.said.emplace_back(text); };
    node.reconciler.emplace(host.loop(), host.network(), std::move(options), random.fork());
  }
  void kill(std::size_t n) {
    if (!nodes[n].host->is_up()) return;
    nodes[n].host->kill();
    nodes[n].reconciler.reset();
    nodes[n].host->end();
    nodes[n].is_ready = false;
  }
  void wipe(std::size_t n) {
    kill(n);
    HostWorld& host = *nodes[n].host;
    sim::Disk* disk = &disks_.emplace_back(host.world, host.id, sim::DiskSettings());
    host.mounted = {disk, disk, disk};
  }
  void run_ms(std::int64_t ms) { nodes[0].host->run(Duration::milliseconds(ms)); }
  // Starts all nodes, and succeeds if all of them become ready.
  testing::AssertionResult becomes_ready() {
    for (std::size_t n = 0; n < nodes.size(); ++n) start(n);
    for (int round = 0; round < 300 && !std::ranges::all_of(nodes, &Node::is_ready); ++round) run_ms(100);
    const auto late = std::ranges::find(nodes, false, &Node::is_ready);
    if (late == nodes.end()) return testing::AssertionSuccess();
    return testing::AssertionFailure() << late->host->options.name << ": " << late->waits() << late->ending;
  }

  net::PeerStatus status(std::size_t n) {
    const net::Reply reply = nodes[n].host->told(net::GetStatus{"kv"});
    return reply.error.code == Code::ok ? std::get<net::Status>(reply.body).peers.at(0) : net::PeerStatus();
  }
  // Writes `key`. Returns true if a leader has acknowledged the write.
  bool put(const std::string& key) {
    return std::ranges::any_of(nodes, [&key](const Node& node) {
      const net::Propose put{"kv", encode(kv::Command(kv::Put{key, "v"}))};
      return node.host->is_up() && node.host->told(put, Duration::milliseconds(300)).error.code == Code::ok;
    });
  }
  bool has(std::size_t n, const std::string& key) {
    const net::Reply reply =
        nodes[n].host->told(net::Query{"kv", net::Consistency::follower, encode(kv::Query(kv::Get{key}))});
    EXPECT_EQ(reply.error.text, "") << status(n).role << " of " << status(n).leader;
    return reply.error.code == Code::ok &&
           std::holds_alternative<kv::Found>(*kv::decode_answer(std::get<net::Data>(reply.body).data));
  }
  // Changes the members as a front end on the first node would.
  Changed edit(const std::function<Changed(const net::PeerStatus&)>& change, std::optional<Status> transient = {}) {
    HostWorld& host = *nodes[0].host;
    client::AsyncClient client(host.loop(), host.network(), {.hosts = {"n1:1"}, .group = "kv"}, random.fork());
    std::optional<Changed> result;
    edit_membership(host.loop(), client,
                    {.address = "n1:1",
                     .deadline = host.loop().now() + Duration::seconds(5),
                     .change = [&change](const net::PeerStatus& leader, bool) { return change(leader); },
                     .transient_error = std::move(transient)},
                    [&result](Changed changed) { result = std::move(changed); });
    while (!result) run_ms(10);
    return *result;
  }
  void grow(bool is_learner = false) {
    const std::size_t n = nodes.size();
    Member member{.id = 100 + n, .peer_urls = {"http://" + name_of(n) + ":1"}};
    member.is_learner = is_learner;
    ASSERT_TRUE(edit([&](const auto& leader) { return with_added(leader, member, {.is_strict = false}); }));
    settings_.initial_cluster += name_of(n) + "=" + member.peer_urls.front() + ",";
    settings_.initial_state = ClusterSettings::State::existing;
    add_node();
    ASSERT_TRUE(becomes_ready());
  }

  Random random;
  MemberReconciler::StoreSettings store;
  std::deque<Node> nodes;
  std::set<raft::GroupId> led;  // the groups that have had a leader

 private:
  const std::uint64_t seed_;
  ClusterSettings settings_;
  std::deque<sim::Disk> disks_;
};

TEST(MemberReconciler, AnEmptyNodeDoesNotElectAMemberThatLacksWrites) {
  Cluster cluster(3, 1);
  ASSERT_TRUE(cluster.becomes_ready());
  cluster.kill(2);
  while (!cluster.put("acknowledged")) cluster.run_ms(100);
  cluster.kill(0);
  cluster.wipe(1);
  cluster.start(1);
  cluster.start(2);
  cluster.run_ms(5'000);
  EXPECT_EQ(cluster.status(1).role, "forming");
  EXPECT_EQ(cluster.status(2).leader, "");
  EXPECT_TRUE(cluster.nodes[1].waits().contains("--force-new-cluster"));
  ASSERT_TRUE(cluster.becomes_ready());
  EXPECT_TRUE(cluster.has(1, "acknowledged"));
}

TEST(MemberReconciler, TheFirstNodeOfAGrownClusterRejoinsAlthoughItsSettingsNameNobodyElse) {
  Cluster cluster(1, 2);
  ASSERT_TRUE(cluster.becomes_ready());
  cluster.grow();
  cluster.grow();
  EXPECT_EQ(cluster.status(2).membership.voters.size(), 3U);
  cluster.wipe(0);
  cluster.run_ms(10'000);
  ASSERT_TRUE(cluster.becomes_ready());
  EXPECT_EQ(cluster.led.size(), 1U);
}

TEST(MemberReconciler, BothSidesTellIfTheFirstNodeBeganAgainWhileItWasCutOff) {
  Cluster cluster(1, 2);
  ASSERT_TRUE(cluster.becomes_ready());
  cluster.grow();
  cluster.grow();
  cluster.wipe(0);
  cluster.kill(1);
  cluster.kill(2);
  cluster.start(0);
  cluster.run_ms(3'000);
  ASSERT_TRUE(cluster.becomes_ready());
  cluster.run_ms(61'000);
  for (const Cluster::Node& node : cluster.nodes) EXPECT_TRUE(node.waits().contains("other data")) << node.waits();
  for (const std::size_t n : {0U, 1U, 2U}) EXPECT_TRUE(cluster.status(n).problem.contains("other data")) << n;
  cluster.kill(0);
  cluster.run_ms(4'000);
  EXPECT_EQ(cluster.status(1).problem, "");
}

TEST(MemberReconciler, AForcedCopyIsARivalOnlyAtTheAddressOfAMember) {
  const net::PeerStatus member{.group_id = {7},
                               .membership = raft::membership_of({{{1}, "n1@n1:1"}, {{2}, "n2@n2:1"}})};
  net::PeerStatus copy{.group_id = {8}, .peer = "n2@test:1", .leader = "n2@n2:1"};
  EXPECT_FALSE(is_forced_copy(member, copy));
  copy.membership.removed = {raft::mark_of(member.group_id)};
  EXPECT_TRUE(is_forced_copy(member, copy));
  copy.peer = "n2@n2:1";
  EXPECT_FALSE(is_forced_copy(member, copy));
}

TEST(MemberReconciler, AMemberWithDataNeverMixesWithAClusterThatBeganAgain) {
  Cluster cluster(3, 3);
  ASSERT_TRUE(cluster.becomes_ready());
  const net::PeerStatus before = cluster.status(2);
  cluster.kill(2);
  cluster.wipe(0);
  cluster.wipe(1);
  cluster.start(0);
  cluster.start(1);
  cluster.run_ms(5'000);
  cluster.start(2);
  cluster.run_ms(2'000);
  EXPECT_TRUE(cluster.nodes[2].waits().contains("has begun the cluster again")) << cluster.nodes[2].waits();
  EXPECT_EQ(cluster.status(2).group_id, before.group_id);
  EXPECT_FALSE(cluster.nodes[2].is_ready);
  EXPECT_FALSE(cluster.nodes[2].waits().contains("ID mismatch")) << "Bitnami's image would delete the only data";
}

TEST(MemberReconciler, AMemberSaysThatTheOthersHaveBecomeAnotherCluster) {
  Cluster cluster(3, 3);
  ASSERT_TRUE(cluster.becomes_ready());
  cluster.kill(2);
  for (const std::size_t n : {0U, 1U}) {
    cluster.wipe(n);
    cluster.nodes[n].settings.initial_token = "second";
  }
  cluster.start(0);
  cluster.start(1);
  cluster.run_ms(5'000);
  cluster.start(2);
  cluster.run_ms(2'000);
  EXPECT_TRUE(cluster.nodes[2].waits().contains("cluster ID mismatch")) << cluster.nodes[2].waits();
}

TEST(MemberReconciler, EmptyNodesFoundNothingWhileTheLastMemberStillRunsEtcd) {
  Cluster cluster(3, 6);
  cluster.start(0);
  cluster.start(1);
  for (int round = 0; round < 10; ++round) {
    for (const std::size_t n : {0U, 1U}) cluster.nodes[n].host->host().links().on_call_of_etcd("n3:1");
    cluster.run_ms(500);
  }
  EXPECT_TRUE(cluster.led.empty());
  EXPECT_TRUE(cluster.becomes_ready());
}

TEST(MemberReconciler, NodesWithDataStageItOnceWhileAnotherOneImports) {
  Cluster cluster(3, 1);
  cluster.nodes[0].end_of_etcd = {{2}, {8}};
  cluster.nodes[1].end_of_etcd = {{2}, {9}};
  cluster.start(0);
  cluster.start(2);
  cluster.run_ms(5'000);
  EXPECT_EQ(cluster.nodes[0].stagings, 0) << "without a majority, the operator may still go back";
  cluster.start(1);
  cluster.run_ms(5'000);
  EXPECT_EQ(cluster.nodes[1].ending, "it imports");
  EXPECT_EQ(cluster.nodes[0].stagings, 1);
  EXPECT_EQ(cluster.nodes[1].stagings + cluster.nodes[2].stagings, 0);
}

TEST(MemberReconciler, ChangesOfMembersReachALeaderThatHasMoved) {
  Cluster cluster(3, 7);
  ASSERT_TRUE(cluster.becomes_ready());
  cluster.kill(1);
  cluster.nodes[1].host->options.listen = "n2:2";
  ASSERT_TRUE(cluster.becomes_ready());
  const raft::NodeId moved = cluster.status(1).self;
  for (const Cluster::Node& node : cluster.nodes) node.host->told(net::TransferLeadership{"kv", moved});
  cluster.run_ms(100);
  ASSERT_EQ(cluster.status(1).role, "leader");
  EXPECT_EQ(cluster.nodes[0].host->told(net::Propose{"kv", encode(kv::Command(kv::Put{"k", "v"}))}).leader, "n2@n2:2");
  EXPECT_TRUE(
      cluster.edit([moved](const auto& leader) { return with_peer_urls(leader, moved.value, {"http://n2:2"}); }));
}

TEST(MemberReconciler, APromotionWaitsBrieflyForTheLearner) {
  for (const std::int64_t late_ms : {300, 3'000}) {
    Cluster cluster(1, 3);
    ASSERT_TRUE(cluster.becomes_ready());
    cluster.grow(/*is_learner=*/true);
    HostWorld& learner = *cluster.nodes[1].host;
    learner.world.pause(learner.id, Duration::milliseconds(late_ms));
    for (int n = 0; n < 5; ++n) ASSERT_TRUE(cluster.put("key"));
    const Changed promoted =
        cluster.edit([](const auto& leader) { return with_promoted(leader, 101, {}); }, statuses::learner_not_ready);
    EXPECT_EQ(promoted.error_or(Status()).text, late_ms == 300 ? "" : statuses::learner_not_ready.text);
  }
}

TEST(MemberReconciler, ALeaderThatStopsDoesNotHandOverToANodeThatHasJustStopped) {
  for (const std::size_t distance : {1U, 2U}) {
    Cluster cluster(3, 8);
    ASSERT_TRUE(cluster.becomes_ready());
    std::size_t leader = 0;
    while (cluster.status(leader).role != "leader") ++leader;
    cluster.kill((leader + distance) % 3);
    cluster.run_ms(10);
    cluster.nodes[leader].host->host().hand_over([] {});
    cluster.run_ms(80);
    EXPECT_EQ(cluster.status((leader + 3 - distance) % 3).role, "leader") << distance;
  }
}

// Until it has applied its log, a member that has just started reports the version of its snapshot, or none.
TEST(MemberReconciler, ALeaderThatStillAppliesItsLogDoesNotSetTheRetentionOfAnEarlierVersion) {
  Cluster cluster(3, 1);
  const kv::Retention retention{.by = kv::Retention::By::revisions, .amount = 1};
  cluster.store = {.now = {.retention = retention, .is_of_etcd = true}, .before_etcd_rules = {.retention = retention}};
  // With these delays, the log is often applied between the reconciler's status check and its command.
  for (const Cluster::Node& node : cluster.nodes) node.host->disk.set_settings({.slowness = 300});
  cluster.nodes[0].host->fabric.set_settings({.delay_min = Duration::milliseconds(10), .peer_frames_in_order = true});
  for (int start = 0; start < 30; ++start) {
    ASSERT_TRUE(cluster.becomes_ready());
    while (!cluster.put("key")) cluster.run_ms(100);
    const net::Reply reply = cluster.nodes[0].host->told(
        net::Query{"kv", net::Consistency::follower, encode(kv::RevisionQuery(kv::ReadOverview{}))});
    const auto answer = kv::decode_revision_answer(std::get<net::Data>(reply.body).data);
    ASSERT_EQ(std::get<kv::Overview>(*answer).compacted, -1) << "after start " << start;
    for (std::size_t n = 0; n < 3; ++n) cluster.kill(n);
  }
}

TEST(MemberReconciler, ClientsAreToldToTryAgainWhileANodeWaits) {
  Cluster cluster(3, 5);
  cluster.start(0);
  cluster.run_ms(500);
  EXPECT_EQ(cluster.nodes[0].host->told(net::Propose{"kv", "any"}).error.code, Code::loading);
  EXPECT_TRUE(cluster.status(0).problem.contains("a majority"));
  EXPECT_FALSE(cluster.nodes[0].has_formed);
  ASSERT_TRUE(cluster.becomes_ready());
  EXPECT_TRUE(std::ranges::all_of(cluster.nodes, &Cluster::Node::has_formed));
}

TEST(MemberReconciler, ANodeEndsWhenItsMemberIsRemoved) {
  Cluster cluster(3, 4);
  ASSERT_TRUE(cluster.becomes_ready());
  const std::uint64_t id = cluster.status(1).self.value;
  ASSERT_TRUE(cluster.edit([id](const auto& leader) { return with_removed(leader, id, {.is_strict = false}); }));
  cluster.run_ms(3'000);
  EXPECT_TRUE(cluster.nodes[1].ending.contains("permanently removed"));
}

TEST(MemberReconciler, ANodeThatWasDownWhileItsMemberWasRemovedEndsAtOnce) {
  Cluster cluster(3, 4);
  ASSERT_TRUE(cluster.becomes_ready());
  const std::uint64_t id = cluster.status(1).self.value;
  cluster.kill(1);
  cluster.run_ms(2'000);
  ASSERT_TRUE(cluster.edit([id](const auto& leader) { return with_removed(leader, id, {.is_strict = false}); }));
  cluster.run_ms(1'000);
  cluster.start(1);
  cluster.run_ms(300);
  EXPECT_TRUE(cluster.nodes[1].ending.contains("permanently removed"));
}

void block_at_random(Cluster& cluster) {
  std::vector<sim::HostId> hosts;
  for (const Cluster::Node& node : cluster.nodes) hosts.push_back(node.host->id);
  const sim::Shape shape = sim::all_shapes.at(cluster.random.below(sim::all_shapes.size()));
  cluster.nodes[0].host->fabric.set_blocked(sim::blocked_by(shape, hosts, std::nullopt, cluster.random));
}

// Nodes start in any order, are killed, and are cut off. Later one of them loses its disk.
TEST(MemberReconciler, OneClusterFormsAndKeepsItsWritesWhateverHappens) {
  const char* const wanted = std::getenv("RECONCILER_SEEDS");
  for (std::uint64_t seed = 1; seed <= (wanted == nullptr ? 20 : std::strtoull(wanted, nullptr, 10)); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Cluster cluster(2 + seed % 4, seed);
    std::vector<std::string> keys;
    for (int step = 0; step < 40; ++step) {
      const std::size_t n = cluster.random.below(cluster.nodes.size());
      const std::uint64_t what = cluster.random.below(10);
      if (step == 20) {
        cluster.nodes[0].host->fabric.heal({});
        ASSERT_TRUE(cluster.becomes_ready());
        if (cluster.nodes.size() > 2) cluster.wipe(n);
      }
      what < 6 ? cluster.start(n) : what < 8 ? cluster.kill(n) : block_at_random(cluster);
      cluster.run_ms(cluster.random.between(0, step % 2 == 0 ? 20 : 1'500));
      if (cluster.put(std::to_string(step))) keys.push_back(std::to_string(step));
    }
    cluster.nodes[0].host->fabric.heal({});
    ASSERT_TRUE(cluster.becomes_ready());
    cluster.run_ms(15'000);  // nodes that were ready before a partition connect again
    EXPECT_EQ(cluster.led.size(), 1U);
    for (const std::string& key : keys) EXPECT_TRUE(cluster.has(seed % cluster.nodes.size(), key)) << key;
  }
}

}  // namespace
}  // namespace zraft::etcd
