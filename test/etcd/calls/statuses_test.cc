// SPDX-License-Identifier: Apache-2.0
//
// What a client of etcd is told when the group refuses its request.
#include "zraft/etcd/group/statuses.h"

#include <gtest/gtest.h>

#include "zraft/machines/memory_kv.h"

namespace zraft::etcd {
namespace {

TEST(Statuses, NameTheLimitThatARequestExceeds) {
  kv::Txn put;
  put.then.push_back({kv::PutOperation{.key = Bytes(70'000, 'k'), .value = "1"}});
  const Result<> admitted = machines::MemoryKv().admit(kv::encode(kv::RevisionCommand(put)));
  ASSERT_FALSE(admitted);
  const Status status = status_of(admitted.error());
  EXPECT_EQ(status.code, Status::Code::invalid_argument);
  EXPECT_TRUE(status.text.contains("raise key_bytes_max")) << status.text;
}

}  // namespace
}  // namespace zraft::etcd
