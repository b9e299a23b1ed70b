// SPDX-License-Identifier: Apache-2.0
//
// Which keys are candidates for a lock.
#include "zraft/client/lock_queue.h"

#include <gtest/gtest.h>

#include "zraft/kv/revisions.h"

namespace zraft::client::test {
namespace {

Bytes scanned(std::vector<kv::KeyValue> items) { return encode(kv::Answer(kv::Page{.items = std::move(items)})); }

TEST(Candidates, AreOnlyTheKeysThatLocksHaveMade) {
  Candidates candidates("jobs");
  EXPECT_EQ(candidates.add(scanned({{4, "jobs/0000000000000012", "not a session's", 0},
                                    {5, "jobs/0000000000000012", "of another session", 19},
                                    {6, "jobs/19", "registered by a worker", 19},
                                    {7, "jobs/n1", "waits", 19},
                                    {3, "jobs/other/7", "of another lock of etcd", kv::owner_of_lease(7)},
                                    {9, "jobs/0000000000000012", "now", 18},
                                    {8, "jobs/19", "waits", 19}})),
            false);
  ASSERT_EQ(candidates.all().size(), 2U);
  EXPECT_EQ(candidates.all()[0].token, 8U) << "of the program examples/lock in the first release";
}

// The leader of an etcd election rewrites its key for each new value, so the create revision must set the order.
TEST(Candidates, IncludeClientsOfEtcdByTheCreationOfTheirKeys) {
  for (const std::int64_t lease : {0xab, -5}) {
    const Bytes key = lease > 0 ? "jobs/ab" : "jobs/-5";
    const std::uint64_t owner = kv::owner_of_lease(lease);
    Candidates candidates("jobs");
    ASSERT_EQ(candidates.add(scanned({{8, "jobs/0000000000000012", "", 18}, {9, key, "", owner}})), true);
    ASSERT_TRUE(kv::is_revision_query(candidates.next()));
    kv::TxnResult read;
    read.results.emplace_back().what.emplace<kv::RangeResult>().items = {
        {.key = "jobs/0000000000000012", .create_revision = 8, .mod_revision = 8, .owner = 18},
        {.key = key, .create_revision = 6, .mod_revision = 9, .owner = owner}};
    EXPECT_EQ(candidates.add(encode(kv::RevisionAnswer(std::move(read)))), false);
    ASSERT_EQ(candidates.all().size(), 2U);
    EXPECT_EQ(candidates.all()[0].item.key, key);
    EXPECT_EQ(candidates.all()[0].token, 6U);
  }
}

}  // namespace
}  // namespace zraft::client::test
