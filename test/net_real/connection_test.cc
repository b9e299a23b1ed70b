// SPDX-License-Identifier: Apache-2.0
//
// One TcpConnection, without a protocol on top of it.
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>

#include "test/net_real/real_world.h"
#include "zraft/net/tcp_connection.h"

namespace zraft::net {
namespace {

class BareConnection final : public TcpConnection {
 public:
  explicit BareConnection(EventLoop& loop)
      : TcpConnection(std::make_shared<TcpConnections>(loop, TcpConnections::Settings{}), "other", false) {}
  using TcpConnection::flush;
  void send(Bytes bytes) {
    queue().push(std::move(bytes));
    flush_soon();
  }

 private:
  Result<> take(BytesView /*input*/) override { return {}; }
  [[nodiscard]] std::size_t memory() const override { return 0; }
  void on_closed(const Error& /*why*/) override {}
};

// The loop flushes a connection when its socket becomes writable, which can happen before the posted flush runs.
TEST(TcpConnection, SendsItsBytesOnceIfItIsFlushedInBetween) {
  std::array<int, 2> sockets{};
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, sockets.data()), 0);
  test::RealLoop loop;
  const auto connection = loop.on_loop([&] {
    auto made = std::make_shared<BareConnection>(*loop);
    made->open(sockets[0]);
    made->send("first ");
    made->flush();
    made->send("second");
    return made;
  });
  loop.on_loop([&] { connection->close({}); });
  std::array<char, 100> received{};
  EXPECT_GT(::read(sockets[1], received.data(), received.size() - 1), 0);
  EXPECT_STREQ(received.data(), "first second");
  ::close(sockets[1]);
}

}  // namespace
}  // namespace zraft::net
