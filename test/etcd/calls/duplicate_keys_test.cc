// SPDX-License-Identifier: Apache-2.0
//
// A transaction must not put a key that it deletes, however its deletions overlap.
#include <gtest/gtest.h>

#include <string>

#include "zraft/base/random.h"
#include "zraft/etcd/messages/messages.h"

namespace zraft::etcd {
namespace {

TEST(DuplicateKeys, AreThoseInAnyDeletedRange) {
  Random random(1);
  const auto any_key = [&random] { return std::string(1 + random.below(2), static_cast<char>('a' + random.below(8))); };
  for (int round = 0; round < 5'000; ++round) {
    pb::TxnRequest request;
    const std::string key = any_key();
    request.add_success()->mutable_request_put()->set_key(key);
    bool is_deleted = false;
    for (int count = 0; count < 5; ++count) {
      pb::TxnRequest& part = random.below(2) == 0 ? request : *request.add_success()->mutable_request_txn();
      pb::DeleteRangeRequest& range = *part.add_success()->mutable_request_delete_range();
      range.set_key(any_key());
      if (random.below(3) != 0) range.set_range_end(any_key());
      is_deleted |= range.range_end().empty() ? key == range.key() : range.key() <= key && key < range.range_end();
    }
    ASSERT_EQ(check(request, 128).code != Status::Code::ok, is_deleted) << request.ShortDebugString();
  }
}

}  // namespace
}  // namespace zraft::etcd
