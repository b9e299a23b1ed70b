// SPDX-License-Identifier: Apache-2.0
//
// An operator's commands against real hosts on a simulated network and disk: interrupted at every moment, repeated, and
// two at once.
#include "test/host/five_hosts.h"
#include "zraft/kv/messages.h"

namespace zraft::host::test {
namespace {

// The simulated process of one command of the operator. It ends when this object is destroyed.
class CommandProcess {
 public:
  explicit CommandProcess(HostWorld& host, std::uint64_t seed)
      : host_(host),
        process_(host.world.start(host.other, 0)),
        loop_(host.world, process_),
        network_(host.fabric, process_, "c1"),
        client_(loop_, network_, {.hosts = {"n1:1", "n2:1", "n3:1"}}, Random(seed)),
        seed_(seed) {}
  ~CommandProcess() {
    host_.world.kill(process_);
    host_.fabric.on_end(process_, sim::Ending::killed);
  }
  CommandProcess(const CommandProcess&) = delete;
  CommandProcess& operator=(const CommandProcess&) = delete;

  void change(client::MemberChange wanted) {
    wanted.group = "kv";
    client::change_members(loop_, client_, std::move(wanted), loop_.now() + Duration::seconds(20), Random(seed_),
                           nullptr, [this](Result<> how) { result = std::move(how); });
  }

  std::optional<Result<>> result;

 private:
  HostWorld& host_;
  sim::Process process_;
  sim::SimLoop loop_;
  sim::SimNetwork network_;
  client::AsyncClient client_;
  std::uint64_t seed_;
};

// The group has three voters and a learner. The third voter has priority 0.
class Operated : public FiveHosts {
 public:
  Operated() {
    wanted_.priorities = {{peer(0), 2}, {peer(2), 0}};
    EXPECT_TRUE(at(0, [&](auto& loop, auto& client, Instant deadline, auto done) {
      client::create_group(loop, client, wanted_, deadline, Random(1), done);
    }));
    EXPECT_TRUE(change({.learners = {peer(3)}}));
    run_seconds(2);
    EXPECT_EQ(hosts_[0].propose("kv", kv::encode(kv::Command(kv::Put{"key", "value"}))).error.text, "");
    run_seconds(1);
  }

  // Kills the command after `events` events, and runs it again. Returns false if it had already ended by then.
  bool interrupt(const client::MemberChange& wanted, std::size_t events, const std::string& expected) {
    bool has_ended = false;
    for (const std::size_t limit : {events, SIZE_MAX}) {
      CommandProcess command(hosts_[0], limit);
      command.change(wanted);
      for (std::size_t event = 0; event < limit && !command.result; ++event) hosts_[0].world.run_one();
      if (!command.result) continue;
      EXPECT_TRUE(*command.result) << command.result->error().text;
      has_ended = has_ended || limit == events;
    }
    run_seconds(3);
    EXPECT_EQ(kinds(), expected);
    return !has_ended;
  }

  // For each member that has the write: its number, whether it votes, and its priority.
  std::string kinds() {
    std::string text;
    for (std::size_t n = 0; n < hosts_.size(); ++n) {
      const net::PeerStatus own = status(n);
      const raft::Member* const member = own.membership.find(own.self);
      if (member == nullptr || own.leader.empty() || own.data_bytes == 0) continue;
      text +=
          std::to_string(n) + (own.membership.is_voter(own.self) ? "v" : "l") + std::to_string(member->priority) + " ";
    }
    return text;
  }

  // Starts the second command after `events` events of the first. Returns false if the first had already ended by then.
  bool overlap(const client::MemberChange& first, const client::MemberChange& second, std::size_t events) {
    CommandProcess one(hosts_[0], 1);
    one.change(first);
    for (std::size_t event = 0; event < events && !one.result; ++event) hosts_[0].world.run_one();
    const bool overlaps = !one.result;
    static_cast<void>(change(second));
    run_seconds(25);
    EXPECT_EQ(hosts_[0].propose("kv", kv::encode(kv::Command(kv::Put{"key", "later"}))).error.text, "");
    return overlaps;
  }

  using FiveHosts::peer;
  using FiveHosts::wipe;
  void TestBody() override {}
};

struct Repetition {
  const char* name;
  client::MemberChange change;
  std::optional<std::size_t> wiped;
  const char* kinds;
};

void PrintTo(const Repetition& repetition, std::ostream* to) { *to << repetition.name; }  // NOLINT: GoogleTest's name

client::MemberChange replacement(std::size_t old, std::size_t fresh, bool is_only_if_needed = false) {
  return {.voters = {Operated::peer(fresh)},
          .gone = {Operated::peer(old)},
          .keeps_kinds = true,
          .is_only_if_needed = is_only_if_needed};
}

class InterruptedChange : public ::testing::TestWithParam<Repetition> {};

TEST_P(InterruptedChange, CompletesWhenItIsRepeated) {
  bool goes_on = true;
  for (std::size_t events = 0; goes_on && !HasFailure(); events += 23) {
    SCOPED_TRACE(events);
    Operated group;
    if (GetParam().wiped) group.wipe(*GetParam().wiped);
    goes_on = group.interrupt(GetParam().change, events, GetParam().kinds);
  }
}

INSTANTIATE_TEST_SUITE_P(
    Operator, InterruptedChange,
    ::testing::Values(
        Repetition{"Remove", {.gone = {Operated::peer(1)}}, {}, "0v2 2v0 3l1 "},
        Repetition{
            "AddAVoterAsLearner", {.learners = {Operated::peer(1)}, .keeps_kinds = true}, {}, "0v2 1v1 2v0 3l1 "},
        Repetition{"ReplaceAVoter", replacement(2, 4), {}, "0v2 1v1 3l1 4v0 "},
        Repetition{"ReplaceALearner", replacement(3, 4), {}, "0v2 1v1 2v0 4l1 "},
        Repetition{"ReplaceAVoterByTheLearner", replacement(2, 3), {}, "0v2 1v1 3v0 "},
        Repetition{"RepairAVoter", replacement(2, 2, true), 2, "0v2 1v1 2v0 3l1 "},
        Repetition{"RepairALearner", replacement(3, 3, true), 3, "0v2 1v1 2v0 3l1 "},
        Repetition{"RebuildTheLeader", replacement(0, 0), {}, "0v2 1v1 2v0 3l1 "},
        Repetition{"SetMembers",
                   {.voters = {Operated::peer(0), Operated::peer(4)},
                    .only_if = {{Operated::peer(0), Operated::peer(1), Operated::peer(2), Operated::peer(3)}}},
                   {},
                   "0v2 4v1 "}),
    [](const auto& one) { return one.param.name; });

TEST(TwoChanges, LeaveAWorkingGroupHoweverTheyOverlap) {
  for (const client::MemberChange& second : {replacement(2, 2), client::MemberChange{.gone = {Operated::peer(2)}}}) {
    bool goes_on = true;
    for (std::size_t events = 0; goes_on && !HasFailure(); events += 7 + events / 4) {
      SCOPED_TRACE(events);
      goes_on = Operated().overlap(replacement(1, 1), second, events);
    }
  }
}

// The request is that of a client that read the status before the voter was destroyed.
TEST_F(Operated, TheLeaderDoesNotCountOnAVoterThatWasJustDestroyed) {
  ASSERT_TRUE(destroy({.peer = peer(1)}));
  raft::Membership wanted = status(0).membership;
  std::erase(wanted.voters, status(2).self);
  EXPECT_EQ(hosts_[0].told(net::ChangeMembers{"kv", status(0).membership_index, wanted}).error.code, Code::not_stable);
}

TEST_F(Operated, ALearnerThatIsBeingDestroyedIsNotPromoted) {
  hosts_[0].told(net::GetStatus{"kv", status(3).self});
  raft::Membership wanted = status(0).membership;
  wanted.promoting = {status(3).self};
  EXPECT_EQ(hosts_[0].told(net::ChangeMembers{"kv", status(0).membership_index, wanted}).error.code, Code::not_stable);
}

TEST_F(Operated, NoVoterIsRemovedRightAfterAnotherHasDied) {
  hosts_[1].end();
  EXPECT_TRUE(has(change({.gone = {peer(2)}}).error().text, "too few of the remaining voters"));
  EXPECT_TRUE(change({.gone = {peer(1)}}));
}

TEST_F(Operated, ANodeWithoutItsMemberDoesNotSayThatTheGroupIsGone) {
  ASSERT_TRUE(destroy({.peer = peer(0)}));
  EXPECT_EQ(destroy().error().code, Code::not_found);
}

TEST_F(Operated, ARepairLeavesAWorkingMemberAlone) {
  const raft::NodeId id = status(1).self;
  ASSERT_TRUE(change(replacement(1, 1, true)));
  EXPECT_EQ(status(1).self, id);
}

TEST_F(Operated, AVoterThatTheMajorityNeedsGoesOnlyByForce) {
  hosts_[2].end();
  for (const bool is_dry_run : {true, false}) {
    EXPECT_EQ(destroy({.peer = peer(1), .is_dry_run = is_dry_run}).error().code, Code::conflict);
    client::MemberChange rebuild = replacement(1, 1);
    rebuild.is_dry_run = is_dry_run;
    EXPECT_EQ(change(rebuild).error().code, Code::conflict);
  }
  EXPECT_TRUE(destroy({.peer = peer(1), .is_forced = true, .is_dry_run = true}));
  EXPECT_TRUE(votes(1));
  EXPECT_TRUE(destroy({.peer = peer(3)})) << "a learner";
  EXPECT_TRUE(destroy({.peer = peer(1), .is_forced = true}));
  EXPECT_EQ(status(1).role, "");
}

// Both requests have passed their client's check, because each client saw two other working voters.
TEST_F(Operated, OfTwoVotersThatAreDestroyedAtOnceOneRemains) {
  std::size_t answers = 0;
  for (const std::size_t n : {1, 2}) {
    const net::DestroyPeer body{
        .group = "kv", .group_id = status(n).group_id, .self = status(n).self, .is_checked = true};
    hosts_[n].loop().wake_at(hosts_[n].loop().now() + Duration::seconds(1), [&, n, body] {
      hosts_[n].host().serve({.body = body}, roles::Caller::this_node(),
                             [&answers](const net::Reply& /*reply*/) { ++answers; });
    });
  }
  run_seconds(5);
  EXPECT_EQ(answers, 2U);
  EXPECT_TRUE(votes(1) || votes(2));
}

TEST_F(Operated, ADestructionCanBeRepeatedButATypingErrorIsTold) {
  for (int time = 0; time < 2; ++time) EXPECT_TRUE(destroy({.peer = peer(1)}));
  EXPECT_EQ(destroy({.peer = peer(4)}).error().code, Code::not_found);
  EXPECT_TRUE(destroy({.id = raft::GroupId{1}}));
  EXPECT_TRUE(votes(0));
  for (int time = 0; time < 2; ++time) EXPECT_TRUE(destroy());
  EXPECT_EQ(kinds(), "");
}

TEST_F(Operated, AnEmptyNameOrPeerMeansNothing) {
  EXPECT_EQ(destroy({.peer = ""}).error().code, Code::bad_request);
  const Result<> all = at(0, [&](auto& loop, auto& client, Instant deadline, auto done) {
    client::destroy(loop, client, {}, deadline, [done](const auto& gone) { done(gone ? Result<>() : fail(gone)); });
  });
  EXPECT_EQ(all.error().code, Code::bad_request);
  // Send the request in the form that clients before version 13 use.
  EXPECT_EQ(hosts_[1].told(net::DestroyPeer{"", status(1).group_id, status(1).self}).error.code, Code::bad_request);
  EXPECT_EQ(kinds(), "0v2 1v1 2v0 3l1 ");
}

TEST_F(Operated, ADamagedMemberOfAnIdleGroupIsRepaired) {
  hosts_[2].end();
  hosts_[2].backends["memory"] = []() -> Result<std::unique_ptr<node::StateMachine>> {
    return fail(Code::corrupt, "no");
  };
  hosts_[2].must_start();
  run_seconds(120);
  ASSERT_EQ(status(2).role, "damaged");
  EXPECT_TRUE(destroy({.peer = peer(2)}));
  hosts_[2].backends = hosts_[0].backends;
  hosts_[2].restart();
  EXPECT_TRUE(change(replacement(2, 2, true)));
  EXPECT_EQ(kinds(), "0v2 1v1 2v0 3l1 ");
}

// The isolated leader's status shows the member as removed, but no other member gets that entry.
TEST_F(FiveHosts, AChangeIsNotDoneByTheWordOfALeaderThatIsCutOff) {
  ASSERT_EQ(ensure(0, false), Error{});
  ASSERT_TRUE(change({.learners = {peer(3)}}));
  for (const std::size_t n : {1U, 2U}) hosts_[n].told(net::TransferLeadership{"kv", status(0).self});
  run_seconds(1);
  const net::PeerStatus leader = status(0);
  ASSERT_TRUE(leader.is(net::MemberRole::leader));
  raft::Membership wanted = leader.membership;
  std::erase_if(wanted.members, [](const raft::Member& member) { return member.peer == peer(3); });
  for (const std::size_t n : {1U, 2U, 3U}) hosts_[n].end();
  hosts_[0].host().serve({.body = net::ChangeMembers{"kv", leader.membership_index, wanted}},
                         roles::Caller::this_node(), [](const net::Reply&) {});
  EXPECT_FALSE(change({.gone = {peer(3)}}));
}

TEST_F(Operated, ARemovedMemberThatDoesNotKnowTheLeaderIsToldByAFollower) {
  hosts_[3].end();
  ASSERT_TRUE(change({.gone = {peer(3)}}));
  ASSERT_TRUE(change({.voters = {peer(4)}}));
  ASSERT_TRUE(change({.priorities = {{peer(4), 3}}}));
  run_seconds(5);
  ASSERT_TRUE(status(4).is(net::MemberRole::leader));
  hosts_[3].must_start();
  run_seconds(10);
  EXPECT_TRUE(status(3).is(net::MemberRole::removed)) << status(3).role;
}

}  // namespace
}  // namespace zraft::host::test
