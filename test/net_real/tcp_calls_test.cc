// SPDX-License-Identifier: Apache-2.0
//
// Calls on several sockets together have the same results with and without io_uring.
#include "zraft/net/tcp_calls.h"

#include <gtest/gtest.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <string>
#include <vector>

#include "test/forbidden_call.h"

namespace zraft::net {
namespace {

using Sizes = std::vector<int>;
constexpr int header = frame_header_size;

class TcpCallsTest : public testing::TestWithParam<bool> {
 protected:
  TcpCallsTest() {
    for (auto& pair : pairs_) EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, pair.data()), 0);
  }
  ~TcpCallsTest() override {
    for (const auto& pair : pairs_) {
      for (const int end : pair) ::close(end);
    }
  }
  Sizes run() {
    const std::span<const int> results = calls_.run();
    return {results.begin(), results.end()};
  }

  std::array<std::array<int, 2>, 3> pairs_{};
  TcpCalls calls_{GetParam()};
};

TEST_P(TcpCallsTest, ReturnTheSizesAndErrorsInOrder) {
  std::array<SendQueue, 2> queues;
  queues[0].push(node::FrameKind::hello, {piece_of("one"), piece_of("two")});
  queues[1].push(node::FrameKind::hello, {piece_of("three")});
  calls_.send(pairs_[0][0], queues[0]);
  calls_.send(pairs_[1][0], queues[1]);
  EXPECT_EQ(run(), (Sizes{header + 6, header + 5}));

  std::array<std::array<char, 64>, 3> received{};
  for (std::size_t i = 0; i < pairs_.size(); ++i) calls_.receive(pairs_[i][1], received[i]);
  EXPECT_EQ(run(), (Sizes{header + 6, header + 5, -EAGAIN}));
  EXPECT_EQ(std::string(received[0].data() + frame_header_size), "onetwo");
  EXPECT_EQ(std::string(received[1].data() + frame_header_size), "three");
}

TEST_P(TcpCallsTest, ReportAClosedConnection) {
  SendQueue queue;
  queue.push(node::FrameKind::hello, {piece_of("lost")});
  ::shutdown(pairs_[0][1], SHUT_RDWR);
  std::array<char, 64> received{};
  calls_.send(pairs_[0][0], queue);
  calls_.receive(pairs_[0][0], received);
  EXPECT_EQ(run(), (Sizes{-EPIPE, 0}));
  EXPECT_EQ(run(), (Sizes{}));
}

TEST_P(TcpCallsTest, WorkWhereARingCanBeOpenedButNotUsed) {
  const bool has_run = zraft::test::run_with_forbidden_call(SYS_io_uring_enter, [this] {
    for (const auto& pair : pairs_) calls_.send(pair[0], "bytes");
    EXPECT_EQ(run(), (Sizes{5, 5, 5}));
  });
  if (!has_run) GTEST_SKIP() << "this system has no seccomp";
}

INSTANTIATE_TEST_SUITE_P(WithAndWithoutIoUring, TcpCallsTest, testing::Bool());

}  // namespace
}  // namespace zraft::net
