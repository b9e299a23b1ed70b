// SPDX-License-Identifier: Apache-2.0
//
// A real connection, with and without TLS, moves between two loops while both sides send.
#include <gtest/gtest.h>

#include <array>
#include <memory>
#include <string>

#include "test/net_real/real_world.h"
#include "test/net_real/tls_files.h"

namespace zraft::net {
namespace {

class MovingLink : public testing::TestWithParam<bool> {
 protected:
  void SetUp() override {
    NetworkSettings settings;
    if (GetParam()) settings.tls = *TlsContext::load(authority_.issue({.name = "n1"}));
    for (std::size_t at = 0; at < loops_.size(); ++at) {
      loops_[at].on_loop([&] { networks_[at] = std::make_unique<TcpNetwork>(*loops_[at], settings); });
    }
    loops_[0].on_loop([this] {
      listener_ = *networks_[0]->listen("127.0.0.1:0", [this](std::unique_ptr<node::Link> link) {
        link->set_handler(&server_);
        accepted_ = std::move(link);
      });
      dialled_ = networks_[0]->connect(listener_->address(), &client_);
      dialled_->send(node::FrameKind::hello, {piece_of("hello")});
    });
    server_.wait_frames(1);
  }
  void TearDown() override {
    loops_[here_].on_loop([this] { accepted_.reset(); });
    loops_[0].on_loop([this] {
      dialled_.reset();
      listener_.reset();
    });
    for (std::size_t at = 0; at < loops_.size(); ++at) loops_[at].on_loop([&] { networks_[at].reset(); });
  }

  std::array<test::RealLoop, 2> loops_;
  std::array<std::unique_ptr<TcpNetwork>, 2> networks_;
  std::size_t here_ = 0;  // the index of the loop that owns the accepted link
  const test::Authority authority_{"ca"};
  test::Recorder server_;
  test::Recorder client_;
  std::unique_ptr<node::Listener> listener_;
  std::unique_ptr<node::Link> accepted_;
  std::unique_ptr<node::Link> dialled_;
};

// The frames are larger than a socket's buffer, so most moves happen with one frame partly received and one partly
// sent.
TEST_P(MovingLink, LosesNoFrameInEitherDirection) {
  constexpr std::size_t moves = 9;
  const auto frame = [](std::size_t number) { return Bytes(5'000'000 + number, static_cast<char>(number)); };
  for (std::size_t number = 1; number <= moves; ++number) {
    loops_[0].on_loop([&] { dialled_->send(node::FrameKind::request, {piece_of(frame(number))}); });
    loops_[here_].on_loop([&] {
      accepted_->send(node::FrameKind::reply, {piece_of(frame(number))});
      ASSERT_TRUE(accepted_->suspend());
      EXPECT_EQ(networks_[here_]->inbound(), 0U);
    });
    here_ = 1 - here_;
    loops_[here_].on_loop([&] { accepted_->resume(*loops_[here_], *networks_[here_], &server_); });
  }
  const auto requests = server_.wait_frames(1 + moves);
  const auto replies = client_.wait_frames(moves);
  for (std::size_t number = 1; number <= moves; ++number) {
    EXPECT_TRUE(*requests.at(number).second == frame(number)) << number;
    EXPECT_TRUE(*replies.at(number - 1).second == frame(number)) << number;
  }
  EXPECT_EQ(loops_[here_].on_loop([this] { return accepted_->principal() != nullptr; }), GetParam());
}

TEST_P(MovingLink, ClosesIfItIsDestroyedOnItsWay) {
  ASSERT_TRUE(loops_[0].on_loop([this] { return accepted_->suspend(); }));
  accepted_.reset();
  EXPECT_EQ(client_.wait_closed().code, Code::io);
}

TEST_P(MovingLink, LearnsAfterwardsThatTheOtherSideHasClosed) {
  loops_[0].on_loop([this] {
    ASSERT_TRUE(accepted_->suspend());
    dialled_.reset();
  });
  here_ = 1;
  loops_[1].on_loop([this] { accepted_->resume(*loops_[1], *networks_[1], &server_); });
  EXPECT_EQ(server_.wait_closed().code, Code::io);
}

INSTANTIATE_TEST_SUITE_P(Tcp, MovingLink, testing::Bool(), [](const auto& tls) { return tls.param ? "Tls" : "Plain"; });

}  // namespace
}  // namespace zraft::net
