// SPDX-License-Identifier: Apache-2.0
//
// The checks and errors of changes of members.
#include "zraft/etcd/cluster/member_changes.h"

#include <gtest/gtest.h>

#include "zraft/etcd/group/statuses.h"
#include "zraft/raft/types.h"

namespace zraft::etcd {
namespace {

// Three voters. The member 1 leads, and has been in contact with the others for a minute.
class MemberChanges : public testing::Test {
 protected:
  MemberChanges() {
    leader_.membership = raft::membership_of({{{1}, "a@a:1"}, {{2}, "b@b:1"}, {{3}, "c@c:1"}});
    leader_.commit = {100};
    rules_.here = {.self = {1}, .contacts = {{{2}, 60'000}, {{3}, 60'000}}};
  }
  static std::string error_of(const Changed& changed) { return changed ? "none" : changed.error().text; }
  Member listed(std::uint64_t id) const { return member_of(leader_.membership, *leader_.membership.find({id})); }

  net::PeerStatus leader_;
  ChangeRules rules_;
  const Member voter_{.id = 4, .peer_urls = {"https://d:1", "https://d:2"}};
  const Member learner_{.id = 5, .peer_urls = {"http://e:1"}, .is_learner = true};
};

TEST_F(MemberChanges, ANewVoterGetsItsVoteOnlyAfterItHasStarted) {
  leader_.membership = with_added(leader_, voter_, rules_).value();
  EXPECT_EQ(listed(4), voter_);
  EXPECT_TRUE(leader_.membership.promoting.empty());
  EXPECT_EQ(leader_.membership.voters.size(), 3U);
  EXPECT_EQ(with_added(leader_, voter_, rules_).value(), leader_.membership);
  leader_.membership = with_started(leader_, {.id = 4, .name = "d 4", .client_urls = {"http://d:3"}}, "d_4").value();
  EXPECT_EQ(leader_.membership.promoting, std::vector<raft::NodeId>{{4}});
  EXPECT_EQ(leader_.membership.find({4})->peer, "d_4@d:1");
  EXPECT_EQ(listed(4), (Member{4, "d 4", voter_.peer_urls, {"http://d:3"}, false}));
}

TEST_F(MemberChanges, UrlsAreValidShortAndNotTaken) {
  EXPECT_EQ(error_of(with_added(leader_, {.id = 4}, rules_)), statuses::bad_urls.text);
  EXPECT_EQ(error_of(with_added(leader_, {.id = 4, .peer_urls = {"https://b:1"}}, rules_)),
            statuses::peer_url_exists.text);
  EXPECT_EQ(error_of(with_peer_urls(leader_, 2, {"http://x:1", "http://c:1"})), statuses::peer_url_exists.text);
  EXPECT_EQ(error_of(with_peer_urls(leader_, 2, {"http://x:1", "y"})), statuses::bad_urls.text);
  EXPECT_EQ(error_of(with_peer_urls(leader_, 9, {"http://x:1"})), statuses::member_not_found.text);
  EXPECT_TRUE(error_of(with_peer_urls(leader_, 2, {1'000, "http://x:1"})).contains("fewer or shorter"));
  leader_.membership = with_peer_urls(leader_, 2, {"https://x:1"}).value();
  EXPECT_EQ(leader_.membership.find({2})->peer, "b@x:1");
  EXPECT_EQ(listed(2), (Member{.id = 2, .name = "b", .peer_urls = {"https://x:1"}}));
}

TEST_F(MemberChanges, AStrictChangeNeedsSteadyContactWithAMajority) {
  rules_.here.contacts = {{{2}, 60'000}, {{3}, 1'000}};
  EXPECT_EQ(error_of(with_added(leader_, learner_, rules_)), statuses::unhealthy.text);
  EXPECT_EQ(error_of(with_removed(leader_, 3, rules_)), statuses::unhealthy.text);
  rules_.here.contacts.pop_back();
  EXPECT_EQ(error_of(with_removed(leader_, 2, rules_)), statuses::unhealthy.text);
  EXPECT_EQ(with_removed(leader_, 3, rules_)->voters.size(), 2U);
  rules_.is_strict = false;
  EXPECT_EQ(error_of(with_added(leader_, voter_, rules_)), "none");
}

TEST_F(MemberChanges, AMemberThatHasJustStartedDoesNotCountAsDead) {
  rules_.here = {.self = {2}, .contacts = {{{1}, 500}}};
  leader_.contacts = {{{2}, 500}, {{3}, 500}};
  EXPECT_EQ(error_of(with_removed(leader_, 3, rules_)), statuses::unhealthy.text);
  leader_.contacts = {{{2}, 60'000}, {{3}, 60'000}};
  EXPECT_EQ(error_of(with_removed(leader_, 3, rules_)), "none") << "as in etcd, if only the leader reaches it";
}

TEST_F(MemberChanges, AMajorityOfTheVotersMustHaveStarted) {
  leader_.membership = raft::membership_of({{{1}, "a@a:1"}});
  EXPECT_EQ(error_of(with_removed(leader_, 1, rules_)), statuses::not_enough_started.text);
  leader_.membership = with_added(leader_, voter_, rules_).value();
  EXPECT_EQ(error_of(with_added(leader_, {.id = 6, .peer_urls = {"http://f:1"}}, rules_)),
            statuses::not_enough_started.text);
  EXPECT_EQ(with_removed(leader_, 4, rules_)->members.size(), 1U);
  EXPECT_EQ(error_of(with_removed(leader_, 1, {.is_strict = false})), statuses::not_enough_started.text);
}

TEST_F(MemberChanges, OnlyALearnerThatRunsAndHasCaughtUpIsPromoted) {
  leader_.membership = with_added(leader_, learner_, rules_).value();
  EXPECT_EQ(error_of(with_added(leader_, {.id = 6, .peer_urls = {"http://f:1"}, .is_learner = true}, rules_)),
            statuses::too_many_learners.text);
  EXPECT_EQ(error_of(with_promoted(leader_, 2, rules_)), statuses::not_learner.text);
  EXPECT_EQ(error_of(with_promoted(leader_, 9, rules_)), statuses::member_not_found.text);
  leader_.followers = {{.id = {5}, .match = {90}, .is_replicating = true}};
  EXPECT_EQ(error_of(with_promoted(leader_, 5, rules_)), statuses::learner_not_ready.text);
  leader_.contacts = {{{5}, 1}};
  EXPECT_TRUE(with_promoted(leader_, 5, rules_)->is_voter({5}));
  leader_.followers.front().match = {89};
  EXPECT_EQ(error_of(with_promoted(leader_, 5, rules_)), statuses::learner_not_ready.text);
}

TEST_F(MemberChanges, AnAddressThatZraftReplaceHasChangedIsListed) {
  leader_.membership = with_added(leader_, learner_, rules_).value();
  leader_.membership.members.back().peer = "e@moved:1";
  EXPECT_EQ(listed(5).peer_urls, std::vector<std::string>{"http://moved:1"});
}

}  // namespace
}  // namespace zraft::etcd
