// SPDX-License-Identifier: Apache-2.0
//
// Changes the members of a group through the client library. The group is a small model that completes each change at
// once. Each host answers its requests in order, and tests add faults.
#include "zraft/admin/async_admin.h"

#include <algorithm>
#include <functional>
#include <set>

#include "test/client/bench.h"

namespace zraft::client::test {
namespace {

class MembersTest : public SessionBench {
 protected:
  MembersTest() {
    membership_ = raft::membership_of({{{1}, "x@a:1"}, {{2}, "y@b:1"}, {{3}, "z@c:1"}});
    leader_ = "x@a:1";
  }

  void change(MemberChange wanted, Duration timeout = Duration::seconds(5)) {
    wanted.group = "kv";
    change_members(loop_, *session_, std::move(wanted), loop_.now() + timeout, Random(3),
                   [this](const Waiting& waiting) { progress_.push_back(waiting.what); },
                   [this](Result<> result) { results_.push_back(std::move(result)); });
    serve();
  }
  void transfer(const std::string& peer, Duration timeout = Duration::seconds(5)) {
    transfer_leadership(loop_, *session_, "kv", peer, loop_.now() + timeout,
                        [this](Result<std::string> result) { leaders_.push_back(std::move(result)); });
    serve();
  }
  void destroy(const std::string& at = {}) {
    client::destroy(loop_, *session_, {.group = "kv", .peer = at.empty() ? std::nullopt : std::optional(at)},
                    loop_.now() + Duration::seconds(3),
                    [this](const auto& gone) { results_.push_back(gone ? Result<>() : fail(gone)); });
    serve();
  }

  // Answers all requests until none has arrived for this time.
  void serve(Duration length = Duration::seconds(6)) {
    for (const Instant end = loop_.now() + length; loop_.now() < end;) {
      loop_.run_posted();
      for (const auto& link : network_.attempts) {
        if (link->handler != nullptr && dead_.contains(link->address)) link->close("refused");
      }
      loop_.run_posted();
      const std::string host = asked();
      if (!host.empty()) {
        const net::Request request = requests_at(host).back();
        last_id_ = request.id;
        if (silent_ && silent_(request.body)) continue;
        net::Reply reply = answer_of(host, request.body);
        reply.id = request.id;
        network_.link(host).bring(node::FrameKind::reply, net::encode(reply));
      } else {
        loop_.advance(Duration::milliseconds(10));
      }
    }
  }

  net::Reply answer_of(const std::string& host, const net::RequestBody& body) {
    net::Reply reply;
    if (std::holds_alternative<net::GetStatus>(body)) {
      reply.body = status_of(host);
      if (std::get<net::Status>(reply.body).peers.empty()) reply.error = {Code::not_found, "there is no such group"};
    } else if (const auto* start = std::get_if<net::StartPeer>(&body)) {
      starts_.push_back(*start);
      const auto known = running_.find(start->peer);
      if (known != running_.end() && known->second != start->self) reply.error = {Code::already_present, "another"};
      if (reply.error.code == Code::ok) running_[start->peer] = start->self;
      destroyed_.erase(host);
    } else if (std::holds_alternative<net::CheckPeer>(body) && host == misnamed_) {
      reply.error = {Code::bad_request, "the node at " + host + " has another name"};
    } else if (const auto* wanted = std::get_if<net::ChangeMembers>(&body)) {
      reply.error = take(*wanted);
    } else if (const auto* handover = std::get_if<net::TransferLeadership>(&body)) {
      const raft::Member* target = membership_.find(handover->target);
      leader_ = target != nullptr ? target->peer : "y@b:1";
    } else if (std::holds_alternative<net::DestroyPeer>(body) && host == starting_ && loop_.now() < started_at_) {
      reply.error = {Code::loading, "the node is starting"};
    } else if (const auto* destruction = std::get_if<net::DestroyPeer>(&body)) {
      destroyed_.insert(host);
      lost_.insert(destruction->self);
    }
    return reply;
  }
  // Changes the membership like a leader: through a joint membership or directly. A learner that is to be promoted has
  // caught up at the next request.
  Error take(const net::ChangeMembers& wanted) {
    if (is_denied_) return {Code::denied, "this client is no admin"};
    if (wanted.expected != index_) return {Code::peers_changed, "the members are others by now"};
    if (wanted.wanted == membership_) return {};
    changes_.push_back(wanted.wanted);
    const auto leader = std::ranges::find(membership_.members, leader_, &raft::Member::peer);
    const raft::NodeId id = leader == membership_.members.end() ? raft::NodeId{} : leader->id;
    membership_ = wanted.wanted;
    if (const raft::Member* member = membership_.find(id)) leader_ = member->peer;
    index_ = next(index_);
    return {};
  }
  net::Status status_of(const std::string& host) {
    net::Status status{.host = host, .version = "1", .peers = {}};
    for (const raft::Member& member : membership_.members) {
      const auto moved = moved_.find(member.id);
      const std::string address = moved == moved_.end() ? net::parse_peer(member.peer)->address : moved->second;
      if (address != host || destroyed_.contains(host) || lost_.contains(member.id)) continue;
      net::PeerStatus peer;
      peer.group = "kv";
      peer.group_id = {77};
      peer.backend = "memory";
      peer.peer = member.peer;
      peer.self = member.id;
      peer.role = member.peer == leader_ ? "leader" : "follower";
      peer.leader = leader_;
      peer.term = {2};
      peer.membership = membership_;
      peer.membership_index = index_;
      if (is_denied_) peer.commit = index_;
      status.peers.push_back(peer);
      if (member.peer != leader_ || !do_learners_catch_up_) continue;
      for (const raft::NodeId id : std::vector(membership_.promoting)) {
        if (lost_.contains(id)) continue;
        std::erase(membership_.promoting, id);
        membership_.voters.insert(std::ranges::lower_bound(membership_.voters, id), id);
        index_ = next(index_);
      }
    }
    for (const auto& [peer, id] : running_) {  // started, but not in the group
      if (membership_.find(id) != nullptr || net::parse_peer(peer)->address != host) continue;
      net::PeerStatus alone;
      alone.group = "kv";
      alone.group_id = {77};
      alone.peer = peer;
      alone.self = id;
      status.peers.push_back(alone);
    }
    return status;
  }
  [[nodiscard]] std::vector<std::string> voters() const {
    std::vector<std::string> out;
    for (const raft::NodeId id : membership_.voters) out.push_back(membership_.find(id)->peer);
    std::ranges::sort(out);
    return out;
  }
  void expect_done() {
    ASSERT_EQ(results_.size(), 1U);
    EXPECT_TRUE(results_[0].has_value()) << results_[0].error().text;
  }
  void expect_refused(Code code, const std::string& part) {
    ASSERT_EQ(results_.size(), 1U);
    ASSERT_FALSE(results_[0].has_value());
    EXPECT_EQ(results_[0].error().code, code);
    EXPECT_NE(results_[0].error().text.find(part), std::string::npos) << results_[0].error().text;
    results_.clear();
  }
  static MemberChange to(std::vector<std::string> voters, std::vector<std::string> learners,
                         std::vector<std::string> gone) {
    return {.group = {}, .voters = std::move(voters), .learners = std::move(learners), .gone = std::move(gone),
            .only_if = std::nullopt};
  }

  raft::Membership membership_;
  raft::Index index_{1};
  std::string leader_;
  bool do_learners_catch_up_ = true;
  bool is_denied_ = false;  // each change
  int looks_ = 0;
  std::function<bool(const net::RequestBody&)> silent_;
  std::uint64_t last_id_ = 0;  // of a request
  std::set<std::string> dead_;
  std::string misnamed_;  // this host does not have the name that its peers have
  std::string starting_;  // this host deletes nothing before `started_at_`
  Instant started_at_;
  std::map<std::string, raft::NodeId> running_;
  std::set<std::string> destroyed_;
  std::set<raft::NodeId> lost_;
  std::map<raft::NodeId, std::string> moved_;  // addresses that the membership does not contain yet
  std::vector<net::StartPeer> starts_;
  std::vector<raft::Membership> changes_;
  std::vector<std::string> progress_;
  std::vector<Result<>> results_;
  std::vector<Result<std::string>> leaders_;
};

TEST_F(MembersTest, ANewMemberIsStartedThenBecomesALearnerThenAVoter) {
  change(to({"w@d:1"}, {}, {}));
  expect_done();
  ASSERT_EQ(starts_.size(), 1U);
  EXPECT_EQ(starts_[0].group_id, raft::GroupId{77});
  EXPECT_EQ(starts_[0].membership.find(starts_[0].self), nullptr) << "a joining peer starts without a membership";
  ASSERT_EQ(changes_.size(), 1U);
  EXPECT_EQ(changes_[0].promoting, std::vector<raft::NodeId>{starts_[0].self});
  EXPECT_EQ(voters(), (std::vector<std::string>{"w@d:1", "x@a:1", "y@b:1", "z@c:1"}));
  const std::vector<std::string> said = {"starting w@d:1", "changing the members", "the new members catch up"};
  EXPECT_EQ(progress_, said);
}

TEST_F(MembersTest, ANodeOfAnotherClusterIsNotStarted) {
  clusters_ = {{"a:1", "prod"}, {"d:1", "test"}};
  change(to({"w@d:1"}, {}, {}));
  expect_refused(Code::wrong_owner, "d:1 belongs to the cluster test, and a:1 to the cluster prod");
  EXPECT_TRUE(starts_.empty());
  EXPECT_TRUE(changes_.empty());
}

TEST_F(MembersTest, ANodeWithAnotherNameIsNotStarted) {
  misnamed_ = "d:1";
  change(to({"w@d:1"}, {}, {}));
  expect_refused(Code::bad_request, "the node at d:1 has another name");
  EXPECT_TRUE(starts_.empty());
}

TEST_F(MembersTest, TheOnlyKnownNodeCanBeRemoved) {
  make({.hosts = {"a:1"}});
  leader_ = "y@b:1";
  change(to({}, {}, {"x@a:1"}));
  expect_done();
  EXPECT_EQ(voters(), (std::vector<std::string>{"y@b:1", "z@c:1"}));
}

TEST_F(MembersTest, ALearnerCanStayALearner) {
  change(to({}, {"w@d:1"}, {}));
  expect_done();
  EXPECT_EQ(membership_.members.size(), 4U);
  EXPECT_EQ(membership_.voters.size(), 3U);
  EXPECT_TRUE(membership_.promoting.empty());
}

TEST_F(MembersTest, ALearnerIsPromotedAndAVoterDemoted) {
  membership_.voters = {{1}, {2}};
  change(to({"z@c:1"}, {}, {}));
  expect_done();
  EXPECT_TRUE(starts_.empty());
  EXPECT_EQ(membership_.voters.size(), 3U);
  results_.clear();
  change(to({}, {"z@c:1"}, {}));
  expect_done();
  EXPECT_EQ(voters(), (std::vector<std::string>{"x@a:1", "y@b:1"}));
  EXPECT_EQ(membership_.members.size(), 3U);
}

TEST_F(MembersTest, OnlyMembersHaveAPriority) {
  MemberChange wanted = to({}, {}, {});
  wanted.priorities = {{"y@b:1", 5}};
  change(wanted);
  expect_done();
  EXPECT_EQ(membership_.members[1].priority, 5U);
  EXPECT_EQ(membership_.members[0].priority, 1U);
  results_.clear();
  wanted.priorities = {{"v@e:1", 5}};
  change(wanted);
  expect_refused(Code::bad_request, "v@e:1 is not a member");
}

TEST_F(MembersTest, TheNotesOfAClusterOfEtcdAreNotReplaced) {
  membership_.notes[{}] = "about the cluster";
  change({.notes = {{"x@a:1", "mine"}}});
  ASSERT_EQ(results_.size(), 1U);
  ASSERT_FALSE(results_[0]);
  EXPECT_EQ(results_[0].error().code, Code::bad_request);
  EXPECT_TRUE(changes_.empty());
}

TEST_F(MembersTest, APeerThatMustBePresentIsNotAdded) {
  MemberChange wanted = to({"w@d:1"}, {}, {});
  wanted.present = {"w@d:1"};
  change(wanted);
  expect_refused(Code::bad_request, "w@d:1 is not a member");
  EXPECT_TRUE(changes_.empty());
  wanted = to({}, {"z@c:1"}, {});
  wanted.present = {"z@c:1"};
  change(wanted);
  expect_done();
  EXPECT_EQ(voters(), (std::vector<std::string>{"x@a:1", "y@b:1"}));
}

TEST_F(MembersTest, AReplacementBecomesAVoterBeforeTheOldMemberIsRemoved) {
  change(to({"w@d:1"}, {}, {"z@c:1"}));
  expect_done();
  ASSERT_EQ(changes_.size(), 2U);
  EXPECT_EQ(changes_[0].voters.size(), 3U);
  EXPECT_EQ(changes_[0].members.size(), 4U);
  EXPECT_EQ(changes_[1].members.size(), 3U);
  EXPECT_EQ(voters(), (std::vector<std::string>{"w@d:1", "x@a:1", "y@b:1"}));
}

// The host runs, but has lost its data. The old member is removed, and a new one is added.
TEST_F(MembersTest, AMemberThatLostItsDataIsReplacedByItself) {
  destroyed_ = {"c:1"};
  change(to({"z@c:1"}, {}, {"z@c:1"}));
  expect_done();
  ASSERT_EQ(changes_.size(), 2U);
  EXPECT_EQ(changes_[0].voters.size(), 2U);
  EXPECT_EQ(voters(), (std::vector<std::string>{"x@a:1", "y@b:1", "z@c:1"}));
  EXPECT_EQ(membership_.find({3}), nullptr) << "the peer needs a new id, because it has forgotten its promises";
}

// The leader has moved too, so its old address does not answer.
TEST_F(MembersTest, AMovedMemberKeepsItsDataAndItsId) {
  dead_ = {"a:1"};
  moved_ = {{{1}, "d:1"}};
  change(to({"x@d:1"}, {}, {"x@a:1"}));
  expect_done();
  EXPECT_TRUE(starts_.empty());
  EXPECT_EQ(changes_, (std::vector{raft::membership_of({{{1}, "x@d:1"}, {{2}, "y@b:1"}, {{3}, "z@c:1"}})}));
}

TEST_F(MembersTest, AMovedMemberWithoutItsDataGetsANewId) {
  destroyed_ = {"c:1"};
  change(to({"z@d:1"}, {}, {"z@c:1"}));
  expect_done();
  EXPECT_EQ(starts_.size(), 1U);
  EXPECT_EQ(voters(), (std::vector<std::string>{"x@a:1", "y@b:1", "z@d:1"}));
  EXPECT_EQ(membership_.find({3}), nullptr);
}

// It could have its data, so it must not be started empty.
TEST_F(MembersTest, WaitsForAMemberThatHasMoved) {
  dead_ = {"c:1", "d:1"};
  change(to({"z@d:1"}, {}, {"z@c:1"}), Duration::seconds(2));
  expect_refused(Code::timeout, "z@d:1: ");
  EXPECT_TRUE(starts_.empty());
  EXPECT_TRUE(changes_.empty());
}

TEST_F(MembersTest, TheOnlyMemberIsNotReplacedByItself) {
  membership_ = raft::membership_of({{{1}, "x@a:1"}});
  change(to({"x@a:1"}, {}, {"x@a:1"}));
  expect_refused(Code::bad_request, "no voter would remain");
}

TEST_F(MembersTest, AddingAMemberThatLostItsDataIsRefusedWithAnInstruction) {
  destroyed_ = {"c:1"};
  change(to({"z@c:1"}, {}, {}));
  expect_refused(Code::not_found, "zraft replace kv z@c:1 z@c:1");
  EXPECT_TRUE(changes_.empty());
}

TEST_F(MembersTest, AddingAMemberThatDoesNotAnswerFails) {
  dead_ = {"c:1"};
  change(to({"z@c:1"}, {}, {}), Duration::seconds(2));
  expect_refused(Code::timeout, "z@c:1 is already a member");
}

// A member that another change removed is not added again: its id must not be reused, and an operator wanted it
// removed.
TEST_F(MembersTest, AMemberThatAnotherChangeRemovesIsNotAddedAgain) {
  do_learners_catch_up_ = false;
  silent_ = [this](const net::RequestBody& body) {
    if (changes_.size() == 1 && membership_.members.size() == 4 && std::holds_alternative<net::GetStatus>(body)) {
      if (++looks_ == 3) {
        membership_ = raft::membership_of({{{1}, "x@a:1"}, {{2}, "y@b:1"}, {{3}, "z@c:1"}});
        index_ = next(index_);
      }
    }
    return false;
  };
  change(to({"w@d:1"}, {}, {}));
  expect_refused(Code::peers_changed, "w@d:1 was removed by another change");
  EXPECT_EQ(changes_.size(), 1U);
}

TEST_F(MembersTest, TheOldMemberStaysUntilTheNewOneHasCaughtUp) {
  do_learners_catch_up_ = false;
  change(to({"w@d:1"}, {}, {"z@c:1"}), Duration::seconds(2));
  expect_refused(Code::timeout, "the new members catch up");
  EXPECT_EQ(voters(), (std::vector<std::string>{"x@a:1", "y@b:1", "z@c:1"}));
}

TEST_F(MembersTest, AChangeThatIsCompleteAlreadySucceeds) {
  change(to({"x@a:1"}, {}, {}));
  expect_done();
  EXPECT_TRUE(changes_.empty());
}

TEST_F(MembersTest, AClientWithoutTheRightToAChangeBelievesOnlyALeaderWithAQuorum) {
  is_denied_ = true;
  change(to({"x@a:1"}, {}, {}));
  expect_done();
  results_.clear();
  dead_ = {"b:1", "c:1"};
  change(to({"x@a:1"}, {}, {}));
  expect_refused(Code::timeout, "no admin");
}

TEST_F(MembersTest, SetMembersNeedsTheExpectedMembers) {
  MemberChange set = to({"x@a:1", "w@d:1"}, {}, {});
  set.only_if = {"z@c:1", "y@b:1", "x@a:1"};
  change(set);
  expect_done();
  EXPECT_EQ(voters(), (std::vector<std::string>{"w@d:1", "x@a:1"}));
  EXPECT_EQ(membership_.members.size(), 2U);
}

TEST_F(MembersTest, AMismatchNamesTheCurrentMembers) {
  MemberChange set = to({"x@a:1"}, {}, {});
  set.only_if = {"x@a:1", "y@b:1"};
  change(set);
  expect_refused(Code::peers_changed, "x@a:1, y@b:1, z@c:1");
  EXPECT_TRUE(changes_.empty());
}

TEST_F(MembersTest, W08_InvalidChangesAreRefusedBeforeTheyBegin) {
  change(to({"nonsense"}, {}, {}));
  expect_refused(Code::bad_request, "nonsense");
  change(to({}, {}, {"w@d:1"}));
  expect_refused(Code::bad_request, "w@d:1 is not a member");
  change(to({}, {}, {"x@a:1", "y@b:1", "z@c:1"}));
  expect_refused(Code::bad_request, "no voter would remain");
  change(to({}, {"x@a:1", "y@b:1", "z@c:1"}, {}));
  expect_refused(Code::bad_request, "no voter would remain");
  EXPECT_TRUE(starts_.empty());
  EXPECT_TRUE(changes_.empty());
}

// The id of a removed member is never used again.
TEST_F(MembersTest, NamesAHostThatHasAnotherPeerOfTheGroup) {
  running_["w@d:1"] = {99};
  membership_.removed = {{99}};
  change(to({"w@d:1"}, {}, {}));
  expect_refused(Code::already_present, "w@d:1");
  EXPECT_TRUE(changes_.empty());
}

// An earlier attempt ended after it had started the member.
TEST_F(MembersTest, AnInterruptedChangeContinuesWithTheStartedMember) {
  running_["w@d:1"] = {99};
  change(to({"w@d:1"}, {}, {"z@c:1"}));
  expect_done();
  EXPECT_EQ(voters(), (std::vector<std::string>{"w@d:1", "x@a:1", "y@b:1"}));
  EXPECT_NE(membership_.find({99}), nullptr);
}

// The answer to the first StartPeer is lost. The retry must accept the peer that was already started.
TEST_F(MembersTest, AnUnansweredStartIsRepeatedWithTheSameId) {
  bool was_lost = false;
  silent_ = [&](const net::RequestBody& body) {
    const auto* start = std::get_if<net::StartPeer>(&body);
    if (start == nullptr || was_lost) return false;
    running_[start->peer] = start->self;
    was_lost = true;
    network_.link("d:1").close("gone");
    return true;
  };
  change(to({"w@d:1"}, {}, {}));
  EXPECT_TRUE(was_lost);
  expect_done();
  EXPECT_EQ(membership_.members.size(), 4U);
}

TEST_F(MembersTest, ContinuesAfterAConcurrentChange) {
  silent_ = [&](const net::RequestBody& body) {
    if (std::holds_alternative<net::StartPeer>(body)) index_ = next(index_);
    return false;
  };
  change(to({"w@d:1"}, {}, {}));
  expect_done();
  EXPECT_EQ(membership_.voters.size(), 4U);
}

TEST_F(MembersTest, ATimeoutNamesTheNewHostThatDoesNotAnswer) {
  dead_ = {"d:1"};
  change(to({"w@d:1"}, {}, {}), Duration::seconds(1));
  expect_refused(Code::timeout, "w@d:1");
  EXPECT_TRUE(changes_.empty());
}

TEST_F(MembersTest, WaitsForALeaderAndReportsIt) {
  leader_ = "";
  change(to({"w@d:1"}, {}, {}), Duration::seconds(1));
  expect_refused(Code::timeout, "no member leads");
}

TEST_F(MembersTest, FailsAtOnceIfTheGroupDoesNotExist) {
  destroyed_ = {"a:1", "b:1", "c:1"};
  change(to({"w@d:1"}, {}, {}));
  expect_refused(Code::not_found, "kv");
}

TEST_F(MembersTest, TransfersLeadershipToTheTargetOrTheMostSuitableMember) {
  transfer("z@c:1");
  transfer("");
  transfer("y@b:1");  // already the leader
  ASSERT_EQ(leaders_.size(), 3U);
  EXPECT_EQ(leaders_[0].value(), "z@c:1");
  EXPECT_EQ(leaders_[1].value(), "y@b:1");
  EXPECT_EQ(leaders_[2].value(), "y@b:1");
  transfer("w@d:1");
  EXPECT_EQ(leaders_[3].error().code, Code::bad_request);
}

TEST_F(MembersTest, LeavesTheLeaderTimeForWritesBetweenTwoFailedTransfers) {
  int attempts = 0;
  silent_ = [&](const net::RequestBody& body) {
    if (!std::holds_alternative<net::TransferLeadership>(body)) return false;
    ++attempts;
    loop_.advance(Duration::milliseconds(300));
    const net::Reply reply{.id = last_id_, .error = {Code::timeout, "no member took over"}};
    network_.link("a:1").bring(node::FrameKind::reply, net::encode(reply));
    return true;
  };
  transfer("z@c:1", Duration::milliseconds(4'500));
  EXPECT_EQ(attempts, 4);
  EXPECT_NE(leaders_.at(0).error().text.find("no member took over"), std::string::npos);
}

TEST_F(MembersTest, RefusesToTransferTheLeadershipOfTheOnlyVoter) {
  membership_.voters.resize(1);
  transfer("");
  ASSERT_EQ(leaders_.size(), 1U);
  EXPECT_EQ(leaders_[0].error().code, Code::bad_request);
}

TEST_F(MembersTest, AMemberIsDestroyedWhereItsNodeAnswers) {
  make({.hosts = {"d:1"}});
  moved_ = {{{2}, "d:1"}};
  dead_ = {"b:1"};
  destroy("y@b:1");
  expect_done();
  EXPECT_EQ(destroyed_, std::set<std::string>{"d:1"});
}

TEST_F(MembersTest, W67_DestroysAGroupOnAllMembersOrOnOne) {
  destroy("y@b:1");
  expect_done();
  EXPECT_EQ(destroyed_, std::set<std::string>{"b:1"});
  results_.clear();
  destroy();
  expect_done();
  EXPECT_EQ(destroyed_, (std::set<std::string>{"a:1", "b:1", "c:1"}));
  results_.clear();
  destroy();
  expect_refused(Code::not_found, "kv");
}

TEST_F(MembersTest, ADeletionWaitsForANodeThatIsStarting) {
  starting_ = "b:1";
  started_at_ = loop_.now() + Duration::seconds(1);
  destroy("y@b:1");
  expect_done();
  EXPECT_EQ(destroyed_, std::set<std::string>{"b:1"});
}

// Only the members that are deleted first name the node that is starting.
TEST_F(MembersTest, AGroupIsDestroyedAtANodeThatIsStartingToo) {
  make({.hosts = {"a:1"}});
  starting_ = "c:1";
  started_at_ = loop_.now() + Duration::seconds(1);
  destroy();
  expect_done();
  EXPECT_EQ(destroyed_, (std::set<std::string>{"a:1", "b:1", "c:1"}));
}

TEST_F(MembersTest, ADeletionNamesANodeThatDoesNotStartInTime) {
  starting_ = "b:1";
  started_at_ = Instant::never();
  destroy("y@b:1");
  expect_refused(Code::loading, "y@b:1: the node is starting");
}

TEST_F(MembersTest, NamesAHostWhereDataRemains) {
  dead_ = {"c:1"};
  destroy();
  expect_refused(Code::io, "z@c:1");
  EXPECT_EQ(destroyed_, (std::set<std::string>{"a:1", "b:1"}));
}

TEST_F(MembersTest, OfTwoLeadersTheOneWithTheLaterTermCounts) {
  std::vector<MemberStatus> rows(3);
  for (std::uint64_t i = 0; i < 3; ++i) {
    rows[i].status.role = "leader";
    rows[i].status.term = {i == 1 ? 7 : i};
  }
  EXPECT_EQ(leader_of(rows), &rows[1]);
  rows[1].error.code = Code::all_failed;
  EXPECT_EQ(leader_of(rows), &rows[2]);
  EXPECT_EQ(leader_of({}), nullptr);
}

}  // namespace
}  // namespace zraft::client::test
