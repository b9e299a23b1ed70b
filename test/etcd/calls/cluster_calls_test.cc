// SPDX-License-Identifier: Apache-2.0
//
// What clients of etcd learn about the cluster.
#include "zraft/etcd/calls/cluster_calls.h"
#include "test/etcd/calls/one_node.h"
#include "zraft/etcd/calls/member_calls.h"
#include "zraft/etcd/calls/node_health.h"
#include "zraft/etcd/messages/rpc.pb.h"

namespace zraft::etcd {
namespace {

namespace pb = ::etcdserverpb;

class ClusterCallsTest : public test::OneNode {
 protected:
  void SetUp() override {
    serve_group({.save_urls = [this](const std::string& text) {
      saved_ = text;
      return true;
    }});
    add_cluster_calls(methods_, *group_);
    add_member_calls(methods_, *group_);
  }

  std::shared_ptr<test::Told> call(const std::string& method) {
    auto told = std::make_shared<test::Told>(nullptr);
    const Method& found = methods_.at("/etcdserverpb." + method);
    calls_.push_back(found.begin(told));
    calls_.back()->on_message(*found.request);
    for (int steps = 0; steps < 100 && !told->end; ++steps) {
      serve();
      wait_ms(10);
    }
    return told;
  }

  std::string saved_;
  std::vector<std::unique_ptr<Call>> calls_;
};

TEST_F(ClusterCallsTest, NoVersionIsATargetOfADowngrade) {
  EXPECT_EQ(call("Maintenance/Downgrade")->end->text, "etcdserver: invalid downgrade target version");
}

// The leader x runs on this node, a:1, and the follower y on the node b:1.
class TwoMembersTest : public ClusterCallsTest {
 protected:
  TwoMembersTest() {
    here_.membership = raft::membership_of({{{1}, "x@a:1"}, {{2}, "y@b:1"}});
    there_ = here_;
    there_.self = {2};
    there_.role = "follower";
    there_.etcd_address = "0.0.0.0:2379";
    apply(kv::KeepHistory{});
  }
  void answer_look(const Ask& ask) override {
    if (is_empty_) return reply(ask, Error{Code::not_found, "no such group"});
    reply(ask, net::Status{.host = ask.host(), .version = "1", .peers = {ask.host() == "a:1" ? here_ : there_}});
  }
  // While the node has no member, holds each wait until start_member() answers it.
  void answer_wait(const Ask& ask) override { is_empty_ ? waits_.push_back(ask) : ClusterCallsTest::answer_wait(ask); }
  void start_member() {
    is_empty_ = false;
    for (const Ask& ask : std::exchange(waits_, {})) reply(ask, net::Data{.index = {1}});
  }
  std::string url_of_other() {
    const pb::Member other = call("Cluster/MemberList")->last<pb::MemberListResponse>().members(1);
    return other.clienturls().empty() ? "none" : other.clienturls(0);
  }

  net::PeerStatus here_{
      .group = "kv", .self = {1}, .role = "leader", .leader = "x@a:1", .term = {1}, .has_revisions = true};
  net::PeerStatus there_;
  bool is_empty_ = false;
  std::vector<Ask> waits_;
};

TEST_F(TwoMembersTest, ADeadMemberKeepsItsUrlAlsoIfNobodyHasAskedBefore) {
  serve_for(500);
  is_dead_["b:1"] = true;
  EXPECT_EQ(url_of_other(), "http://b:2379");
  const ClientUrls restarted(group_->client, "damaged\n" + saved_ + "1 a:23", [](const std::string&) { return true; });
  EXPECT_EQ(restarted.url_of(here_.membership.members[1]), "http://b:2379");
  EXPECT_EQ(restarted.url_of(here_.membership.members[0]), "") << "its line is cut off";
}

TEST_F(TwoMembersTest, AMemberThatDiesInItsFirstSecondKeepsItsUrl) {
  is_empty_ = true;
  serve_for(300);
  start_member();
  serve_for(200);
  is_dead_["b:1"] = true;
  EXPECT_EQ(url_of_other(), "http://b:2379");
}

TEST_F(TwoMembersTest, TheStatusHasTheSizeThatTheQuotaCounts) {
  here_.data_bytes = 600;
  here_.quota_bytes = 1'000;
  here_.log_bytes = 5'000;
  const auto status = call("Maintenance/Status")->last<pb::StatusResponse>();
  EXPECT_EQ(std::tuple(status.dbsize(), status.dbsizeinuse(), status.dbsizequota()), std::tuple(600, 600, 1'000));
}

TEST_F(TwoMembersTest, OnlyTheMemberItselfTakesItsUrlBack) {
  EXPECT_EQ(url_of_other(), "http://b:2379");
  there_.etcd_address = "";
  there_.role = "loading";
  EXPECT_EQ(url_of_other(), "http://b:2379");
  there_.role = "follower";
  there_.self = {3};
  EXPECT_EQ(url_of_other(), "http://b:2379");
  there_.self = {2};
  EXPECT_EQ(url_of_other(), "none");
  EXPECT_EQ(saved_, "");
}

TEST_F(TwoMembersTest, AFullDiskIsAnAlarmUntilThereIsRoom) {
  NodeHealth& health = group_->health;
  here_.problem = "the disk of its log is full";
  here_.condition.obstacle = node::Obstacle::disk_full;
  const auto listed = call("Maintenance/Alarm")->last<pb::AlarmResponse>();
  ASSERT_EQ(listed.alarms_size(), 1);
  EXPECT_EQ(listed.alarms(0).alarm(), pb::NOSPACE);
  EXPECT_EQ(listed.alarms(0).memberid(), 1U);
  EXPECT_EQ(health.now().problem(), here_.problem);
  EXPECT_EQ(call("Maintenance/Status")->last<pb::StatusResponse>().errors(0), "memberID:1 alarm:NOSPACE");
  here_.problem = "";
  here_.condition = {};
  EXPECT_EQ(call("Maintenance/Alarm")->last<pb::AlarmResponse>().alarms_size(), 0);
  EXPECT_EQ(health.now().problem(), "");
}

TEST_F(TwoMembersTest, AnswersWithNothingToTellHaveTheFieldsOfEtcd) {
  EXPECT_TRUE(call("Maintenance/Status")->last<pb::StatusResponse>().has_downgradeinfo());
  pb::AlarmRequest disarm;
  disarm.set_action(pb::AlarmRequest::DEACTIVATE);
  disarm.set_alarm(pb::NOSPACE);
  const Running running = begin_call("/etcdserverpb.Maintenance/Alarm", disarm);
  serve_for(300);
  EXPECT_GT(running.heard->last<pb::AlarmResponse>().header().revision(), 0);
}

TEST_F(TwoMembersTest, AGroupThatRefusesClientsOfEtcdIsNotHealthy) {
  NodeHealth& health = group_->health;
  here_.version = 4;
  serve_for(2000);
  EXPECT_TRUE(health.now().problem().ends_with("run zraft upgrade kv"));
  here_.version = 5;
  here_.has_revisions = false;
  serve_for(2000);
  EXPECT_TRUE(health.now().problem().ends_with("need memory"));
}

TEST_F(TwoMembersTest, LocalReadsAreReadyFromTheFirstLeaderOn) {
  NodeHealth& health = group_->health;
  is_empty_ = true;
  serve_for(2000);
  EXPECT_TRUE(health.now().problem().starts_with("this node runs no member of the group kv: "));
  start_member();
  here_.role = "follower";
  here_.leader = "";
  serve_for(2000);
  EXPECT_NE(health.now().local_reads, "");
  here_.role = "leader";
  here_.leader = "x@a:1";
  serve_for(2000);
  here_.role = "follower";
  here_.leader = "";
  serve_for(2000);
  EXPECT_NE(health.now().leader, "");
  EXPECT_EQ(health.now().local_reads, "");
}

}  // namespace
}  // namespace zraft::etcd
