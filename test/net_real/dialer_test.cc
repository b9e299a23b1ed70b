// SPDX-License-Identifier: Apache-2.0
//
// Connecting to host names whose lookups and addresses are decided by the test.
#include <sys/syscall.h>
#include <unistd.h>

#include <future>

#include "test/forbidden_call.h"
#include "test/net_real/real_world.h"
#include "zraft/net/tcp_acceptor.h"
#include "zraft/net/tcp_dialer.h"

namespace zraft::net::test {
namespace {

Endpoint endpoint_of(const std::string& address) { return *numeric_endpoint(*parse_address(address)); }

class DialerTest : public testing::Test {
 protected:
  DialerTest() {
    loop_.on_loop([this] {
      acceptor_ = *TcpAcceptor::listen(*loop_, "127.0.0.1:0", Duration::milliseconds(1),
                                       [](int socket, const Endpoint&) { ::close(socket); });
    });
  }
  ~DialerTest() override {
    loop_.on_loop([this] {
      dialers_.clear();
      resolver_.reset();
      acceptor_.reset();
    });
  }

  void resolve_with(TcpResolver::LookUp look_up) {
    loop_.on_loop([&] { resolver_ = std::make_unique<TcpResolver>(*loop_, std::move(look_up)); });
  }
  std::future<Error> dial(const std::string& address) {
    std::promise<Error> promise;
    auto future = promise.get_future();
    loop_.on_loop([&] {
      dialers_.push_back(std::make_unique<TcpDialer>(*loop_, *resolver_, address, Duration::seconds(15)));
      dialers_.back()->start([promise = std::move(promise)](Result<int> socket) mutable {
        if (socket) ::close(*socket);
        promise.set_value(socket ? Error{} : socket.error());
      });
    });
    return future;
  }

  RealLoop loop_;
  std::unique_ptr<TcpAcceptor> acceptor_;
  std::unique_ptr<TcpResolver> resolver_;
  std::vector<std::unique_ptr<TcpDialer>> dialers_;
};

TEST_F(DialerTest, ANameThatDnsDoesNotAnswerDelaysNoOther) {
  std::promise<void> answered;
  std::atomic<int> lookups = 0;
  resolve_with([&, dns = answered.get_future().share()](const Address& address) -> TcpResolver::Found {
    if (address.host != "bad") return std::vector{endpoint_of(acceptor_->address())};
    ++lookups;
    dns.wait();
    return fail(Code::io, "no such name");
  });
  std::vector<std::future<Error>> bad;
  for (int i = 0; i < 20; ++i) bad.push_back(dial("bad:1"));
  EXPECT_EQ(dial("good:1").get(), Error{});
  answered.set_value();
  for (auto& one : bad) EXPECT_NE(one.get().text.find("no such name"), std::string::npos);
  EXPECT_EQ(lookups, 1) << "they share a lookup";
}

TEST_F(DialerTest, MoreNamesThanThreadsAreLookedUpInTurn) {
  resolve_with([this](const Address&) -> TcpResolver::Found { return std::vector{endpoint_of(acceptor_->address())}; });
  std::vector<std::future<Error>> all;
  for (std::size_t i = 0; i < TcpResolver::lookups_max * 3; ++i) all.push_back(dial("n" + std::to_string(i) + ":1"));
  for (auto& one : all) EXPECT_EQ(one.get(), Error{});
}

TEST_F(DialerTest, AnAddressThatDoesNotAnswerDoesNotUseUpTheTimeout) {
  const FullListener blocked;
  resolve_with([&](const Address&) -> TcpResolver::Found {
    return std::vector{endpoint_of(blocked.address()), endpoint_of(acceptor_->address())};
  });
  const auto begun = std::chrono::steady_clock::now();
  EXPECT_EQ(dial("both:1").get(), Error{});
  EXPECT_LT(std::chrono::steady_clock::now() - begun, std::chrono::seconds(10));
}

TEST_F(DialerTest, TheEndOfTheResolverDoesNotWaitForDns) {
  std::promise<void> answered;
  std::promise<void> over;
  resolve_with([&, dns = answered.get_future().share()](const Address&) -> TcpResolver::Found {
    dns.wait();
    over.set_value();
    return fail(Code::io, "too late");
  });
  auto never = dial("bad:1");
  loop_.on_loop([this] {
    dialers_.clear();
    resolver_.reset();
  });
  EXPECT_THROW(never.get(), std::future_error) << "the callback was destroyed";
  answered.set_value();
  over.get_future().wait();
}

TEST(TcpAcceptor, ListensOnAllAddressesAlsoIfTheKernelHasNoIpv6) {
  const auto listen = [] {
    const auto loop = EventLoop::open().value();
    const auto take = [](int socket, const Endpoint&) { ::close(socket); };
    const auto all = TcpAcceptor::listen(*loop, "[::]:0", Duration::seconds(1), take);
    ASSERT_TRUE(all) << all.error().text;
    EXPECT_TRUE((*all)->address().starts_with("0.0.0.0:"));
    EXPECT_FALSE(TcpAcceptor::listen(*loop, "[::1]:0", Duration::seconds(1), take));
  };
  if (!zraft::test::run_with_forbidden_call(SYS_socket, listen, EAFNOSUPPORT, AF_INET6)) {
    GTEST_SKIP() << "this system has no seccomp";
  }
}

}  // namespace
}  // namespace zraft::net::test
