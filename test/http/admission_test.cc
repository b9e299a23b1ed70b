// SPDX-License-Identifier: Apache-2.0
//
// The order in which requests get their memory.
#include "zraft/http/admission.h"

#include <gtest/gtest.h>

#include "test/storage/manual_loop.h"

namespace zraft::http {
namespace {

using Ticket = std::shared_ptr<Admission::Ticket>;

TEST(Admission, ConnectionsTakeTurnsAndSmallRequestsPass) {
  zraft::test::ManualLoop loop;
  Admission admission(loop, 110'000);
  Ticket running;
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
  Ticket small;
  EXPECT_TRUE(admission.admit(1'000, small));
  while (admission.has_waiting()) {
    running = nullptr;
    EXPECT_FALSE(admission.admit(50'000, small));
    loop.advance(Duration::milliseconds(1));
  }
  EXPECT_EQ(order, "gmggg");

  std::uint64_t newcomer = 0;
  order.clear();
  for (int count = 0; count < 3; ++count) wait(newcomer, 'n');
  wait(greedy, 'g');
  for (; admission.has_waiting(); loop.advance(Duration::milliseconds(1))) running = nullptr;
  EXPECT_EQ(order, "ngnn") << "the past of a connection does not count";
}

TEST(Admission, FewRequestsRunAtOnceAndSlowOnesLetOthersRun) {
  zraft::test::ManualLoop loop;
  const auto account = std::make_shared<node::MemoryAccount>(512 << 20);
  const Admission admission(loop, {account, {.kind = node::MemoryKind::requests}});
  std::vector<Ticket> tickets;
  const auto admit_all = [&] {
    for (Ticket one; admission.admit(1 << 20, one);) tickets.push_back(one);
    return tickets.size();
  };
  EXPECT_EQ(admit_all(), 16U);
  for (const Ticket& one : tickets) EXPECT_TRUE(one->may_go_on(Duration::seconds(1)));
  EXPECT_EQ(admit_all(), 32U);
  EXPECT_EQ(account->held(node::MemoryKind::requests), 32 << 20);
  tickets.clear();
  account->set_limit(256 << 20);
  EXPECT_EQ(admit_all(), 8U);
}

TEST(Admission, ASilentRequestEndsOnlyIfOthersWait) {
  zraft::test::ManualLoop loop;
  Admission admission(loop, 110'000);
  Ticket ticket;
  ASSERT_TRUE(admission.admit(100'000, ticket));
  EXPECT_TRUE(ticket->may_go_on(Duration::seconds(10)));
  std::uint64_t turn = 0;
  admission.await(turn, [] { return false; });
  ticket->on_input();
  EXPECT_TRUE(ticket->may_go_on(Duration::seconds(3)));
  EXPECT_FALSE(ticket->may_go_on(Duration::seconds(3)));
}

}  // namespace
}  // namespace zraft::http
