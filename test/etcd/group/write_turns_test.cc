// SPDX-License-Identifier: Apache-2.0
//
// Which large writes of a node's clients are in flight.
#include "zraft/etcd/group/write_turns.h"

#include <gtest/gtest.h>

#include <string>

#include "test/net/fake_network.h"

namespace zraft::etcd {
namespace {

class TurnsOfWrites : public ::testing::Test {
 protected:
  static constexpr std::size_t half_window = node::ByteWindow::bytes_min / 2;

  // Each letter is a write, and each dash one that is cancelled while it waits.
  void add(std::uint64_t connection, std::string_view letters) {
    for (const char letter : letters) {
      turns_.add({.caller = connection}, half_window, [this, letter] {
        if (letter != '-') sent_ += letter;
        return letter != '-';
      });
    }
  }

  net::test::FakeLoop loop_;
  WriteTurns turns_{loop_};
  std::string sent_;
};

TEST_F(TurnsOfWrites, AConnectionPassesTheBacklogOfAnother) {
  add(1, "abcdef");
  add(2, "X");
  EXPECT_EQ(sent_, "ab");
  for (int count = 0; count < 3; ++count) turns_.on_ended(half_window);
  EXPECT_EQ(sent_, "abcdX");
}

TEST_F(TurnsOfWrites, ACancelledWriteTakesNoRoom) {
  add(1, "ab---c");
  turns_.on_ended(half_window);
  EXPECT_EQ(sent_, "abc");
}

TEST_F(TurnsOfWrites, MoreAreInFlightIfTheLeaderIsFarAway) {
  constexpr Duration far = Duration::milliseconds(100);
  turns_.note_time(Duration::milliseconds(1), raft::Term{1});
  turns_.note_time(far, raft::Term{2});
  add(1, std::string(100, 'w'));
  std::size_t ended = 0;
  for (int round = 0; round < 4; ++round) {
    loop_.advance(far);
    for (const std::size_t sent = sent_.size(); ended < sent; ++ended) turns_.on_ended(half_window);
  }
  EXPECT_GE(sent_.size() - ended, 8U);
}

}  // namespace
}  // namespace zraft::etcd
