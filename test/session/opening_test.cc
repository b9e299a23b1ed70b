// SPDX-License-Identifier: Apache-2.0
//
// Sessions that their first write opens (zraft/node/opening.h).
#include "zraft/node/opening.h"

#include "test/session/shelf.h"
#include "zraft/base/versions.h"
#include "zraft/node/new_life.h"

namespace zraft::session::test {
namespace {

class Openings : public Bench {
 protected:
  void SetUp() override {
    make(&disk_);
    give(raft::EntryType::version, raft::encode_version(versions::v12));
  }
  // Returns the first write of a client that chooses its alias, a provisional session id, at the current time.
  [[nodiscard]] Write first_write(std::uint64_t number) const {
    return {.session = {node::alias_bit | number},
            .sequence = 1,
            .command = "x",
            .opening = node::Opening{.after = {index_}, .timeout_ms = 1'000}};
  }

  Disk disk_;
};

TEST_F(Openings, ARepeatedFirstWriteIsAppliedOnce) {
  const Write first = first_write(1);
  EXPECT_EQ(give(first).result, "r1");
  EXPECT_EQ(give(first).result, "r1");
  EXPECT_EQ(write(first.session, 2, "y").result, "r2");
  EXPECT_TRUE(keep_alive(first.session));
  EXPECT_EQ(write(first_write(2).session, 1, "z").refusal.code, Code::session_expired) << "it has no opening";
}

TEST_F(Openings, ALateCopyDoesNotOpenAnEndedSessionAgain) {
  const Write first = first_write(1);
  give(first);
  give(Close{first.session});
  EXPECT_EQ(give(first).refusal.code, Code::session_expired);
  const auto files = snapshot();
  make(&disk_);
  EXPECT_EQ(give(first).refusal.code, Code::session_expired) << "after a restart";
  make(nullptr);
  ASSERT_TRUE(restore(files).has_value());
  EXPECT_EQ(give(first).refusal.code, Code::session_expired) << "at a member that has installed a snapshot";
  EXPECT_EQ(give(first_write(2)).refusal.code, Code::ok);
}

TEST_F(Openings, ASessionOfANodeIsClosedToClientsWithAName) {
  const Write first = first_write(1);
  const SessionId session = give(first).opened.session;
  EXPECT_FALSE(machine_->table().may_use(session, "alice"));
  EXPECT_TRUE(machine_->table().may_use(session, ""));
}

TEST_F(Openings, TheEndOfAnOlderSessionRefusesNobody) {
  const Write older = first_write(1);
  give(older);
  const Write newer = first_write(2);
  give(Close{older.session});
  EXPECT_EQ(give(newer).refusal.code, Code::ok);
}

// The write may have been among the entries that the recovery has lost.
TEST_F(Openings, AWriteFromBeforeARecoveryOpensNothing) {
  const Write first = first_write(1);
  give(raft::EntryType::session, node::encode_new_life(12'345));
  EXPECT_EQ(give(first).refusal.code, Code::session_expired);
  EXPECT_EQ(give(first_write(2)).refusal.code, Code::ok);
}

TEST_F(Openings, NeedVersion12AndAValidTimeout) {
  Write first = first_write(1);
  first.opening->timeout_ms = 0;
  EXPECT_FALSE(machine_->admit(raft::EntryType::session, encode(first), {}).has_value());
  make(nullptr);
  give(raft::EntryType::version, raft::encode_version(versions::v11));
  EXPECT_FALSE(machine_->admit(raft::EntryType::session, encode(first_write(1)), {}).has_value());
}

}  // namespace
}  // namespace zraft::session::test
