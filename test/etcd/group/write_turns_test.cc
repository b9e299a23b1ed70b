// SPDX-License-Identifier: Apache-2.0
//
// Which large writes of a node's clients are in flight.
#include "zraft/etcd/group/write_turns.h"

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>

#include "test/net/fake_network.h"

namespace zraft::etcd {
namespace {

class TurnsOfWrites : public ::testing::Test {
 protected:
  static constexpr std::size_t half_window = node::ByteWindow::bytes_min / 2;

  // Adds one write for each letter.
  void add(std::uint64_t connection, std::string_view letters, Duration timeout = Duration::seconds(60),
           const std::shared_ptr<const bool>& is_cancelled = std::make_shared<bool>()) {
    for (const char letter : letters) {
      const auto go_on = [this, letter](const Result<>& may) { (may ? sent_ : refused_[may.error().code]) += letter; };
      turns_.add(
          {.caller = connection},
          {.bytes = half_window, .deadline = loop_.now() + timeout, .is_cancelled = is_cancelled, .go_on = go_on});
    }
  }
  void end(int count, Duration took = {}) {
    for (; count > 0; --count) turns_.on_ended(half_window, took);
  }

  net::test::FakeLoop loop_;
  WriteTurns turns_{loop_};
  std::string sent_;
  std::map<Code, std::string> refused_;
};

TEST_F(TurnsOfWrites, AConnectionPassesTheBacklogOfAnother) {
  add(1, "abcdef");
  add(2, "X");
  EXPECT_EQ(sent_, "ab");
  end(3);
  EXPECT_EQ(sent_, "abcdX");
}

TEST_F(TurnsOfWrites, CancelledWritesLeaveSoonAndDoNotDelayTheirConnection) {
  const auto is_cancelled = std::make_shared<bool>();
  add(1, "abcdefghij");
  add(2, "-----", Duration::seconds(60), is_cancelled);
  *is_cancelled = true;
  loop_.advance(WriteTurns::sweep_interval);
  EXPECT_EQ(refused_[Code::cancelled], "-----");
  add(2, "X");
  end(3);
  EXPECT_EQ(sent_, "abcdX");
}

TEST_F(TurnsOfWrites, AWriteEndsAtItsDeadlineWhileNoOtherOneDoes) {
  add(1, "abc");
  add(2, "X", Duration::seconds(1));
  loop_.advance(Duration::seconds(1) + WriteTurns::sweep_interval);
  EXPECT_EQ(refused_[Code::timeout], "X");
  EXPECT_EQ(sent_, "ab");
}

TEST_F(TurnsOfWrites, AWriteThatWouldNotEndInTimeGivesItsTurnToTheNext) {
  add(1, "abc", Duration::seconds(1));
  loop_.advance(Duration::milliseconds(500));
  add(1, "d", Duration::seconds(1));
  end(1, Duration::milliseconds(500));
  EXPECT_EQ(refused_[Code::busy], "c");
  EXPECT_EQ(sent_, "abd");
}

TEST_F(TurnsOfWrites, MoreAreInFlightIfTheLeaderIsFarAway) {
  constexpr Duration far = Duration::milliseconds(100);
  turns_.note_time(Duration::milliseconds(1), raft::Term{1});
  turns_.note_time(far, raft::Term{2});
  add(1, std::string(100, 'w'));
  std::size_t ended = 0;
  for (int round = 0; round < 4; ++round) {
    loop_.advance(far);
    for (const std::size_t sent = sent_.size(); ended < sent; ++ended) end(1, far);
  }
  EXPECT_GE(sent_.size() - ended, 8U);
}

}  // namespace
}  // namespace zraft::etcd
