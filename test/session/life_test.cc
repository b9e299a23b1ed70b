// SPDX-License-Identifier: Apache-2.0
//
// A session belongs to one incarnation of its group: another group has other session ids, and a recovery ends the
// earlier sessions.
#include "test/session/shelf.h"
#include "zraft/base/versions.h"
#include "zraft/node/new_life.h"

namespace zraft::session::test {
namespace {

class Lives : public Bench {
 protected:
  void create(raft::Version version = versions::v12, Disk* disk = nullptr) {
    make(disk);
    index_ = 0;
    give(raft::EntryType::version, raft::encode_version(version));
  }
  node::Outcome recover() { return give(raft::EntryType::session, node::encode_new_life(12'345)); }
};

TEST_F(Lives, OfOneNameShareNoIds) {
  create();
  const SessionId former = open(1);
  create();
  const SessionId other = open(2);
  EXPECT_EQ(write(other, 1, "x").result, "r1");
  EXPECT_EQ(write(former, 1, "y").refusal.code, Code::session_expired);
  EXPECT_FALSE(keep_alive(former));
  give(Close{former});
  EXPECT_TRUE(is_open(other));
}

TEST_F(Lives, GiveRisingIdsAlsoAcrossAnUpgrade) {
  create(versions::v11);
  const SessionId first = open(1);
  EXPECT_EQ(first.value, index_);
  give(raft::EntryType::version, raft::encode_version(versions::v12));
  const SessionId second = open(2);
  EXPECT_LT(first, second);
  EXPECT_EQ(open(3).value, second.value + 1);
  EXPECT_TRUE(keep_alive(first));
}

TEST_F(Lives, DoNotReuseTheIdsOfEntriesThatARecoveryHasLost) {
  create();
  open(1);
  const auto copy = snapshot();
  keep_alive({});
  const SessionId lost = open(2);
  make(nullptr);
  ASSERT_TRUE(restore(copy).has_value());
  index_ -= 2;
  recover();
  EXPECT_NE(open(3), lost);
}

TEST_F(Lives, LetTheSessionsBeforeARecoveryOnlyEnd) {
  create();
  const SessionId former = open(1);
  write(former, 1, "x");
  EXPECT_EQ(recover().refusal.code, Code::ok);
  EXPECT_EQ(write(former, 2, "y").refusal.code, Code::session_expired);
  EXPECT_FALSE(keep_alive(former));
  EXPECT_EQ(give(Open{.nonce = {1, 1}, .timeout_ms = 1'000}).refusal.code, Code::session_expired);
  EXPECT_TRUE(keep_alive(open(2)));
  EXPECT_EQ(give(Expire{former, seen(former)}).ended, SessionId{}) << "its client may still use its lock";
  pass(1'000);
  EXPECT_EQ(give(Expire{former, seen(former)}).ended, former);
}

TEST_F(Lives, AreKeptInSnapshotsAndOnDisk) {
  Disk disk;
  create(versions::v12, &disk);
  const SessionId former = open(1);
  recover();
  const Bytes table = machine_->table().encode();
  const auto files = snapshot();
  make(&disk);
  EXPECT_EQ(machine_->table().encode(), table);
  make(nullptr);
  ASSERT_TRUE(restore(files).has_value());
  EXPECT_EQ(machine_->table().encode(), table);
  EXPECT_FALSE(keep_alive(former));
}

TEST_F(Lives, BeginOnlyByARecoveryAndNotBeforeVersion12) {
  create(versions::v11);
  const SessionId session = open(1);
  EXPECT_EQ(recover().refusal.code, Code::bad_request) << "as in older builds";
  EXPECT_TRUE(keep_alive(session));
  create();
  EXPECT_FALSE(machine_->admit(raft::EntryType::session, node::encode_new_life(1), {}).has_value());
}

}  // namespace
}  // namespace zraft::session::test
