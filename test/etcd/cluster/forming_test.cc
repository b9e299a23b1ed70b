// SPDX-License-Identifier: Apache-2.0
//
// What a node without a member decides.
#include "zraft/etcd/cluster/candidacy.h"

#include <gtest/gtest.h>

#include "zraft/etcd/cluster/initial_cluster.h"
#include "zraft/etcd/group/notes.h"

namespace zraft::etcd {
namespace {

const ClusterSettings of_three{.initial_cluster = "a=http://a:1,b=http://b:1,c=http://c:1"};

// Returns the node `number` of three, without data. The nodes are numbered in the order of their ids.
Candidacy empty_node(std::size_t number) {
  const std::string name = candidacy_of(of_three, "a")->members.at(number).name;
  return candidacy_of(of_three, name).value();
}

Candidacy node_with_data(std::size_t number, std::uint64_t term, std::uint64_t index) {
  Candidacy own = empty_node(number);
  own.has_data = true;
  own.last = {{term}, {index}};
  own.committed = {index - 1};
  own.store_bytes = 1'000;
  return own;
}

using host::Found;
using host::Join;
using host::Replace;
using host::Step;
using host::Wait;

net::PeerStatus waiting(const Candidacy& node, bool is_founding = false) {
  return host::candidate_of(desired_group(node, "kv").value(), is_founding);
}

Step next_step(const Candidacy& own, host::Statuses others, std::optional<net::PeerStatus> member = {}) {
  return host::next_step(desired_group(own, "kv").value(),
                         {.others = std::move(others), .member = std::move(member), .own_id = {99}});
}

bool gives_way(const net::PeerStatus& member, host::Statuses others) {
  return std::holds_alternative<host::GiveWay>(next_step(empty_node(0), std::move(others), member));
}

// Returns the status of the member at `node`, after `node` has founded the group with `other`.
net::PeerStatus founder(const Candidacy& node, const Candidacy& other) {
  net::PeerStatus row = waiting(node);
  row.membership = std::get<Found>(next_step(node, {waiting(other)})).start.membership;
  row.group_id = {77};
  row.set_state(net::MemberRole::follower);
  row.term = cluster_note_of(row).first_term;
  row.last = {2};
  return row;
}

net::PeerStatus elected(net::PeerStatus row) {
  row.term = next(row.term);
  row.set_state(net::MemberRole::leader);
  row.leader = row.peer;
  return row;
}

std::string why_it_waits(const Step& step) {
  return std::holds_alternative<Wait>(step) ? std::get<Wait>(step).why + std::get<Wait>(step).advice : "it does not";
}

// The expected ids are those that etcd prints when it starts without settings.
TEST(InitialCluster, HasTheIdsOfEtcd) {
  const auto members = parse_initial_cluster("default=http://localhost:2380", "etcd-cluster").value();
  EXPECT_EQ(text_of_id(members.at(0).id), "8e9e05c52164694d");
  EXPECT_EQ(text_of_id(cluster_id_of(members)), "cdf818194e3a8c32");
}

TEST(InitialCluster, ANameMayHaveSeveralUrlsButNoAddressOccursTwice) {
  EXPECT_EQ(parse_initial_cluster("a=http://b:2, a=http://a:1,", "")->at(0).peer_urls,
            (std::vector<std::string>{"http://a:1", "http://b:2"}));
  for (const char* text : {"a=http://a:1,b=https://a:1", "a", "a=a:1", "a=http://a", "a=http://a:0"}) {
    EXPECT_EQ(parse_initial_cluster(text, "").error().code, Code::bad_request) << text;
  }
}

TEST(InitialCluster, MustAgreeWithTheOwnNameAndUrls) {
  EXPECT_FALSE(candidacy_of(of_three, "d").has_value());
  ClusterSettings settings{.initial_cluster = "a=http://10.0.0.1:1", .peer_urls = {"http://some-name:1"}};
  EXPECT_TRUE(candidacy_of(settings, "a").has_value());
  for (const char* url : {"http://10.0.0.2:1", "http://10.0.0.1:2"}) {
    settings.peer_urls = {url};
    EXPECT_FALSE(candidacy_of(settings, "a").has_value()) << url;
  }
}

TEST(Forming, TheLowestIdOfAMajorityFounds) {
  EXPECT_TRUE(why_it_waits(next_step(empty_node(0), {})).contains("a majority"));
  EXPECT_TRUE(std::get<Found>(next_step(empty_node(1), {waiting(empty_node(2))})).needs_delay);
  EXPECT_TRUE(why_it_waits(next_step(empty_node(2), {waiting(empty_node(1))})).contains("is to found"));
  EXPECT_TRUE(why_it_waits(next_step(empty_node(0), {waiting(empty_node(1), true)})).contains("founds"));
}

TEST(Forming, NodesOfAnotherTokenOrOfAnExistingClusterDoNotCount) {
  ClusterSettings other = of_three;
  other.initial_token = "other";
  EXPECT_TRUE(why_it_waits(next_step(empty_node(0), {waiting(*candidacy_of(other, "c"))})).contains("another"));
  Candidacy joiner = empty_node(1);
  joiner.joins_only = true;
  EXPECT_TRUE(why_it_waits(next_step(empty_node(0), {waiting(joiner)})).contains("a majority"));
  EXPECT_TRUE(why_it_waits(next_step(joiner, {waiting(empty_node(2))})).contains("existing"));
}

TEST(Forming, AMemberThatStillLoadsKeepsAMajorityOfEmptyNodesFromFounding) {
  const net::PeerStatus loading{.group = "kv", .group_id = {77}, .peer = "c@c:1", .role = "loading"};
  EXPECT_TRUE(why_it_waits(next_step(empty_node(0), {waiting(empty_node(1)), loading})).contains("loading"));
}

TEST(Forming, AnEmptyNodeGetsANewMemberThatClientsKnowByTheOldId) {
  net::PeerStatus first = founder(empty_node(0), empty_node(1));
  const Replace early = std::get<Replace>(next_step(empty_node(1), {first}));
  EXPECT_EQ(early.change.wanted.voters.size(), 3U);
  EXPECT_EQ(public_id_of(early.change.wanted, early.id), empty_node(1).self.id);

  first = elected(first);
  first.membership = std::get<Replace>(next_step(empty_node(1), {waiting(empty_node(2)), first})).change.wanted;
  EXPECT_EQ(first.membership.voters.size(), 2U);
  EXPECT_EQ(find_by_public_id(first.membership, empty_node(1).self.id)->id, early.id);
  EXPECT_EQ(std::get<Join>(next_step(empty_node(1), {first})).start.self, early.id);
}

TEST(Forming, OnlyTheFirstDirectoryGetsTheIdOfAnAddedMember) {
  net::PeerStatus leader = elected(founder(empty_node(0), empty_node(1)));
  leader.version_newest = versions::v13;
  ASSERT_TRUE(put_member(leader.membership, {.id = 5, .peer_urls = {"http://d:1"}}, "", /*awaits_vote=*/true));
  const Candidacy own{.node = "d", .self = {.name = "d", .peer_urls = {"http://d:1"}}, .joins_only = true};
  const Replace claim = std::get<Replace>(next_step(own, {leader}));
  EXPECT_EQ(claim.id, raft::NodeId{5});
  leader.membership = claim.change.wanted;
  EXPECT_TRUE(why_it_waits(next_step(own, {leader})).contains("member remove"));
}

TEST(Forming, InItsOwnModeANodeFindsItsMemberByNameWhateverItsSettingsSay) {
  const net::PeerStatus leader = elected(founder(empty_node(0), empty_node(1)));
  const std::string name = empty_node(1).node;
  Candidacy edited = candidacy_of({.initial_cluster = name + "=http://elsewhere:1,x=http://x:1"}, name).value();
  EXPECT_FALSE(std::holds_alternative<Replace>(next_step(edited, {leader})));
  edited.takes_commands = true;
  EXPECT_EQ(std::get<Replace>(next_step(edited, {leader})).change.lost.value, empty_node(1).self.id);
}

TEST(Forming, InItsOwnModeTheOnlyVoterGoesOnRunningWithoutItsData) {
  net::PeerStatus learner = elected(founder(empty_node(0), empty_node(1)));
  learner.membership.voters = {{empty_node(1).self.id}};
  Candidacy own = empty_node(1);
  EXPECT_TRUE(std::holds_alternative<Error>(next_step(own, {learner})));
  own.takes_commands = true;
  EXPECT_TRUE(why_it_waits(next_step(own, {learner})).contains("only voter"));
}

TEST(Forming, ANodeThatStartedWithAMemberSaysHowToAddItAgain) {
  const Candidacy own{.node = "d", .joins_only = true};
  EXPECT_TRUE(why_it_waits(next_step(own, {elected(founder(empty_node(0), empty_node(1)))})).contains("member add"));
}

TEST(Forming, AnEmptyNodeJoinsAGroupThatWasRestoredWithItsAddress) {
  net::PeerStatus restored = elected(founder(empty_node(0), empty_node(1)));
  restored.membership.notes.clear();
  EXPECT_TRUE(std::holds_alternative<Replace>(next_step(empty_node(2), {restored})));
}

TEST(Forming, EmptyNodesFoundNothingBesideARestoredGroupThatNoLongerListsThem) {
  net::PeerStatus recovered = elected(founder(empty_node(0), empty_node(1)));
  recovered.membership = raft::membership_of({*recovered.membership.find(recovered.self)});
  const Step step = next_step(empty_node(1), {recovered, waiting(empty_node(2))});
  EXPECT_TRUE(why_it_waits(step).contains("has no member for this node")) << why_it_waits(step);
}

// The id of a cluster follows from its first list of members, which operators keep up to date.
TEST(Forming, EmptyNodesFoundNothingUntilAListedNodeWithAClusterOfAnotherIdIsEmptyToo) {
  ClusterSettings earlier = of_three;
  earlier.initial_token = "other";
  Candidacy survivor = empty_node(0);
  survivor.cluster_id = candidacy_of(earlier, "a")->cluster_id;
  Candidacy lost = empty_node(1);
  lost.cluster_id = survivor.cluster_id;
  const host::DesiredGroup desired = desired_group(empty_node(1), "kv").value();
  const std::string address = address_of_url(survivor.self.peer_urls.front()).value();
  std::set<std::string> used_at;
  const auto step_if_it_answers = [&](const host::Statuses& rows) {
    host::Survey survey{.others = rows, .at = {{address, rows}}};
    survey.others.push_back(waiting(empty_node(2)));
    host::note_groups_in_use(desired, survey, used_at);
    survey.used_at = used_at;
    return why_it_waits(host::next_step(desired, survey));
  };
  net::PeerStatus leaderless = elected(founder(survivor, lost));
  leaderless.set_state(net::MemberRole::follower);
  leaderless.leader.clear();
  EXPECT_TRUE(step_if_it_answers({leaderless}).contains("--initial-cluster-state existing, and add it"));
  EXPECT_TRUE(step_if_it_answers({}).contains("in use")) << "it is silent, or its group was destroyed";
  survivor.has_data = true;
  survivor.last = {{1}, {3}};
  EXPECT_TRUE(step_if_it_answers({waiting(survivor)}).contains("in use")) << "it was restored with another token";
  EXPECT_TRUE(step_if_it_answers({waiting(empty_node(0))}).contains("is to found"));
}

// etcdutl may have been given another token than the servers.
TEST(Forming, EmptyNodesFindAnImportedClusterThatHasAnotherIdThanTheirSettingsGive) {
  Candidacy first = node_with_data(0, 5, 800);
  Candidacy second = node_with_data(1, 5, 700);
  first.initial_id = first.cluster_id;
  first.cluster_id = second.cluster_id = 4711;
  const Step step = next_step(empty_node(1), {waiting(empty_node(2)), elected(founder(first, second))});
  EXPECT_TRUE(std::holds_alternative<Replace>(step));
}

TEST(Forming, ANodeFoundsNothingAloneWhileAnotherClusterCountsOnIt) {
  const net::PeerStatus other = elected(founder(empty_node(0), empty_node(1)));
  const Candidacy alone = candidacy_of({.initial_cluster = "a=http://a:1"}, "a").value();
  EXPECT_TRUE(why_it_waits(next_step(alone, {other})).contains("--initial-cluster-state existing"));
}

TEST(Forming, TheNewestLogOfEtcdFounds) {
  const Candidacy longest = node_with_data(0, 4, 900);
  const Candidacy newest = node_with_data(2, 5, 800);
  EXPECT_TRUE(why_it_waits(next_step(longest, {waiting(newest)})).contains("is to found"));
  EXPECT_EQ(cluster_note_of(founder(newest, longest)).first_term, raft::Term{5});
}

TEST(Forming, ANodeLearnsThatAnotherOneFoundsOnlyWhenAMajorityIsThere) {
  const Candidacy own = node_with_data(0, 5, 700);
  const Candidacy newest = node_with_data(2, 5, 800);
  EXPECT_EQ(std::get<Wait>(next_step(own, {})).what, Wait::For::nodes);
  EXPECT_EQ(std::get<Wait>(next_step(own, {waiting(newest)})).what, Wait::For::founder);
  EXPECT_EQ(std::get<Wait>(next_step(own, {waiting(newest, /*is_founding=*/true)})).what, Wait::For::founder);
}

TEST(Forming, EmptyNodesMakeNoMajorityBesideDataOfEtcd) {
  const Candidacy full = node_with_data(2, 5, 800);
  EXPECT_TRUE(why_it_waits(next_step(full, {waiting(empty_node(0)), waiting(empty_node(1))})).contains("majority"));
  EXPECT_TRUE(why_it_waits(next_step(empty_node(0), {waiting(empty_node(1)), waiting(full)})).contains("has data"));
}

TEST(Forming, ALaterLogOfEtcdJoinsOnlyIfNothingAcknowledgedIsLost) {
  const net::PeerStatus first = founder(node_with_data(0, 5, 800), node_with_data(1, 5, 700));
  Candidacy late = node_with_data(2, 5, 810);
  EXPECT_TRUE(std::get<Error>(next_step(late, {elected(first)})).text.contains("acknowledged"));
  late.committed = {800};
  EXPECT_TRUE(why_it_waits(next_step(late, {first})).contains("longer here"));
  EXPECT_TRUE(std::holds_alternative<Replace>(next_step(late, {elected(first)})));
}

TEST(Forming, AnUnusedMemberGivesWayOnlyToAGroupOfTheSameData) {
  const net::PeerStatus imported = founder(node_with_data(0, 5, 800), node_with_data(1, 5, 700));
  net::PeerStatus twin = elected(founder(node_with_data(1, 5, 700), node_with_data(2, 5, 600)));
  net::PeerStatus empty = elected(founder(empty_node(1), empty_node(2)));
  twin.group_id = empty.group_id = {78};
  EXPECT_TRUE(gives_way(imported, {twin}));
  EXPECT_FALSE(gives_way(imported, {empty}));
  EXPECT_FALSE(gives_way(imported, {twin, elected(imported)}));
}

TEST(Forming, AForcedNodeFoundsAloneUnlessTheOthersWereFirst) {
  Candidacy forced = node_with_data(2, 5, 700);
  forced.is_forced = true;
  const Step alone = next_step(forced, {waiting(node_with_data(0, 5, 800))});
  EXPECT_EQ(std::get<Found>(alone).start.membership.members.size(), 1U);
  EXPECT_TRUE(std::get<Found>(alone).needs_delay) << "it first listens for a member that still runs etcd";
  const net::PeerStatus first = elected(founder(node_with_data(0, 5, 800), node_with_data(1, 5, 700)));
  EXPECT_TRUE(std::holds_alternative<Replace>(next_step(forced, {first})));
}

TEST(Forming, ASnapshotThatIsRestoredAgainDoesNotJoinTheGroupOfItsFirstRestore) {
  net::PeerStatus forgotten = elected(founder(node_with_data(0, 1, 3), node_with_data(1, 1, 3)));
  for (Member member : members_of(forgotten.membership)) {
    member.client_urls = {"http://" + member.name + ":2"};
    ASSERT_TRUE(put_member(forgotten.membership, member, member.name));
  }
  const Candidacy again = node_with_data(1, 1, 3);
  EXPECT_TRUE(std::holds_alternative<Found>(next_step(again, {forgotten, waiting(node_with_data(2, 1, 3))})));
  forgotten.leader = forgotten.peer;
  EXPECT_TRUE(why_it_waits(next_step(again, {forgotten})).contains("To join its cluster, move away"));
}

// If it joined any other group, that group would overwrite the restored data with its own.
TEST(Forming, ARestoredDirectoryJoinsOnlyAGroupThatBeganWithTheSameSnapshot) {
  Candidacy restored = node_with_data(2, 1, 3);
  const net::PeerStatus same = elected(founder(node_with_data(0, 1, 3), node_with_data(1, 1, 3)));
  EXPECT_TRUE(std::holds_alternative<Replace>(next_step(restored, {same})));
  ++restored.store_bytes;
  for (const net::PeerStatus& other : {same, elected(founder(empty_node(0), empty_node(1))),
                                       elected(founder(node_with_data(0, 5, 800), node_with_data(1, 5, 700)))}) {
    EXPECT_TRUE(why_it_waits(next_step(restored, {other})).contains("has other data"));
  }
}

TEST(InitialCluster, ComparesAddressesAndNotTheirSpellings) {
  ClusterSettings settings{.initial_cluster = "a=http://[2001:db8::0e5f]:1,b=http://[fe80::1%25eth0]:1",
                           .peer_urls = {"http://[2001:DB8::e5f]:1"}};
  EXPECT_EQ(candidacy_of(settings, "a").value().self.peer_urls.front(), "http://[2001:db8::0e5f]:1");
  settings.initial_cluster += ",c=http://[2001:db8:0::e5f]:1";
  EXPECT_TRUE(candidacy_of(settings, "a").error().text.contains("twice"));
}

}  // namespace
}  // namespace zraft::etcd
