// SPDX-License-Identifier: Apache-2.0
//
// A member's identity is tied to one directory. Tests lost disks, volumes that return, two machines with the same
// settings, and old disk images.
#include <gtest/gtest.h>

#include "test/host/five_hosts.h"
#include "zraft/admin/advice.h"
#include "zraft/admin/change_plan.h"
#include "zraft/kv/messages.h"

namespace zraft::host::test {
namespace {

class Identity : public FiveHosts {
 protected:
  void exchange(std::size_t n, sim::Disk::Volume& other) {
    hosts_[n].end();
    hosts_[n].disk.exchange(other);
    hosts_[n].must_start();
  }
  // Ends the host, and returns a copy of its disk.
  sim::Disk::Volume image_of(std::size_t n) {
    hosts_[n].end();
    sim::Disk::Volume original;
    hosts_[n].disk.exchange(original);
    sim::Disk::Volume image = original;
    for (auto& [path, inode] : image.names) inode = std::make_shared<sim::Disk::Inode>(*inode);
    for (auto& [path, inode] : image.durable_names) inode = image.names.at(path);
    hosts_[n].disk.exchange(original);
    return image;
  }
  std::size_t leader() {
    for (std::size_t n = 0; n < hosts_.size(); ++n) {
      if (hosts_[n].is_up() && status(n).is(net::MemberRole::leader)) return n;
    }
    return hosts_.size();
  }
  Code put(std::size_t n) {
    return hosts_[n].told(net::Propose{"kv", encode(kv::Command(kv::Put{"k", "v"}))}).error.code;
  }
};

TEST_F(Identity, ANodeThatHasLostItsDiskGetsANewMemberWithThePriorityAndTheNoteOfTheOldOne) {
  wanted_.priorities = {{peer(0), 3}, {peer(2), 2}};
  wanted_.notes = {{peer(2), "third"}};
  ASSERT_EQ(ensure(0).text, "");
  const raft::NodeId before = status(2).self;
  wipe(2);
  ASSERT_EQ(ensure(2).text, "");
  run_seconds(2);
  ASSERT_TRUE(votes(2));
  const raft::NodeId id = status(2).self;
  const raft::Membership now = status(0).membership;
  EXPECT_NE(id, before);
  EXPECT_EQ(now.members.size(), 3U);
  EXPECT_EQ(now.find(id)->priority, 2U);
  EXPECT_EQ(raft::note_of(now, id), "third");
}

// If the node were ready earlier, an operator who replaces one disk after the other would destroy the majority.
TEST_F(Identity, ANodeThatHasLostItsDiskIsNotReadyUntilItVotes) {
  ASSERT_EQ(ensure(0).text, "");
  wipe(2);
  ASSERT_EQ(ensure(2).text, "");
  net::PeerStatus member = status(2);
  EXPECT_TRUE(votes(2));
  EXPECT_EQ(client::problem_of(member), "");
  std::erase(member.membership.voters, member.self);
  member.membership.promoting = {member.self};
  EXPECT_NE(client::problem_of(member), "");
}

TEST_F(Identity, ANodeThatDiesWhileItRejoinsCostsNoVoter) {
  wanted_.priorities = {{peer(0), 3}};
  ASSERT_EQ(ensure(0).text, "");
  run_seconds(3);
  const raft::Membership before = status(0).membership;
  const raft::NodeId lost = status(2).self;
  hosts_[2].end();
  run_seconds(1);
  hosts_[0].told(net::Propose{"kv", encode(kv::Command(kv::Put{"k", "v"}))});  // wakes the group
  const raft::Membership wanted = client::with_successor(before, lost, {{99}, peer(2)});
  ASSERT_EQ(hosts_[0].told(net::ChangeMembers{"kv", status(0).membership_index, wanted, lost}).error.text, "");
  run_seconds(1);
  EXPECT_EQ(status(0).membership.voters.size(), 3U);
}

TEST_F(Identity, AVolumeThatHasMissedAStartElectsNobodyAndKeepsItsData) {
  wanted_.priorities = {{peer(0), 3}};
  ASSERT_EQ(ensure(0).text, "");
  run_seconds(3);
  const net::PeerStatus before = status(2);
  sim::Disk::Volume volume;
  exchange(2, volume);
  ASSERT_EQ(ensure(2).text, "");
  run_seconds(3);
  hosts_[1].end();
  ASSERT_EQ(put(0), Code::ok);

  hosts_[0].end();
  exchange(2, volume);
  hosts_[1].must_start();
  run_seconds(10);
  EXPECT_EQ(leader(), hosts_.size()) << "neither has the write";
  hosts_[0].must_start();
  run_seconds(10);
  EXPECT_EQ(status(2).role, "removed");
  EXPECT_EQ(status(2).self, before.self);
  EXPECT_TRUE(has(ensure(2).text, "was removed"));
}

TEST_F(Identity, OneOfTwoVotersRejoinsOnlyIfTheOtherHasRunSinceTheirLastContact) {
  wanted_.peers.pop_back();
  ASSERT_EQ(ensure(0).text, "");
  wipe(1);
  ASSERT_EQ(ensure(1).text, "");
  run_seconds(3);
  ASSERT_TRUE(votes(0) && votes(1));

  hosts_[0].end();
  wipe(1);
  hosts_[0].must_start();
  EXPECT_TRUE(has(ensure(1).text, "only when the other members have elected a leader"));
  EXPECT_EQ(leader(), hosts_.size()) << "this directory may be the one that was replaced";
}

TEST_F(Identity, ASecondMachineWithTheSameSettingsStaysOut) {
  ASSERT_EQ(ensure(0).text, "");
  const raft::NodeId before = status(2).self;
  hosts_[3].end();
  hosts_[3].disk.wipe();
  hosts_[3].options.name = "n3";
  ++hosts_[3].options.seed;
  hosts_[3].must_start();
  EXPECT_TRUE(has(ensure(3).text, "another node with its name answers"));
  hosts_[2].end();
  EXPECT_TRUE(has(ensure(3).text, "does not lead to this node"));
  EXPECT_NE(status(0).membership.find(before), nullptr);
}

TEST_F(Identity, ACopyOfADirectoryYieldsToTheOriginalAtItsAddress) {
  ASSERT_EQ(ensure(0).text, "");
  sim::Disk::Volume copy = image_of(2);
  hosts_[2].must_start();
  run_seconds(3);
  hosts_[3].options.name = "n3";
  ++hosts_[3].options.seed;
  exchange(3, copy);
  ensure(3);
  run_seconds(3);
  EXPECT_EQ(status(3).role, "removed");
  EXPECT_TRUE(votes(2));
}

TEST_F(Identity, ANodeThatHasMovedWithoutItsDataIsFoundByItsName) {
  ASSERT_EQ(ensure(0).text, "");
  hosts_[2].end();
  hosts_[3].end();
  hosts_[3].disk.wipe();
  hosts_[3].options.name = "n3";
  hosts_[3].must_start();
  wanted_.peers.back() = "n3@n4:1";
  ASSERT_EQ(ensure(3).text, "");
  run_seconds(3);
  EXPECT_TRUE(votes(3));
  EXPECT_EQ(status(3).peer, "n3@n4:1");
  EXPECT_EQ(status(0).membership.members.size(), 3U);
}

TEST_F(Identity, ANodeIsNotAddedAgainUnderAnotherAddress) {
  ASSERT_EQ(ensure(0).text, "");
  wipe(2);
  EXPECT_TRUE(has(change({.voters = {"n3@also-n3:1"}}).error().text, "replace kv n3@n3:1 n3@also-n3:1"));
  ASSERT_TRUE(change({.voters = {"n3@also-n3:1"}, .gone = {peer(2)}}));
  EXPECT_EQ(status(0).membership.members.size(), 3U);
  EXPECT_TRUE(votes(2));
}

TEST_F(Identity, AnImageFromWhenAMemberWasAloneStopsWhenItMeetsItsIdleGroup) {
  wanted_.peers = {peer(0)};
  ASSERT_EQ(ensure(0).text, "");
  sim::Disk::Volume image = image_of(0);
  hosts_[0].must_start();
  run_seconds(2);
  ASSERT_TRUE(change({.voters = {peer(1), peer(2)}}));
  hosts_[0].end();
  run_seconds(10);
  const std::size_t real = leader();

  exchange(0, image);
  run_seconds(3);
  EXPECT_EQ(status(0).role, "removed");
  EXPECT_NE(put(0), Code::ok);
  EXPECT_EQ(put(real), Code::ok);
}

}  // namespace
}  // namespace zraft::host::test
