// SPDX-License-Identifier: Apache-2.0
//
// The order in which requests get their memory.
#include "zraft/http/admission.h"

#include <gtest/gtest.h>

#include "test/storage/manual_loop.h"

namespace zraft::http {
namespace {

TEST(Admission, ConnectionsTakeTurnsAndSmallRequestsPass) {
  zraft::test::ManualLoop loop;
  Admission admission(loop, 110'000);
  node::Allowance::Share running;
  ASSERT_TRUE(admission.admit(100'000, running));
  std::string order;
  const auto wait = [&](std::uint64_t& turn, char name) {
    admission.await(turn, [&, name] {
      if (!admission.admit(100'000, running)) return false;
      order += name;
      return true;
    });
  };
  std::uint64_t greedy = 0;
  std::uint64_t modest = 0;
  for (int count = 0; count < 4; ++count) wait(greedy, 'g');
  wait(modest, 'm');
  node::Allowance::Share small;
  EXPECT_TRUE(admission.admit(1'000, small));
  while (admission.has_waiting()) {
    running = nullptr;
    EXPECT_FALSE(admission.admit(50'000, small));
    loop.advance(Duration::milliseconds(1));
  }
  EXPECT_EQ(order, "ggmgg");
}

}  // namespace
}  // namespace zraft::http
