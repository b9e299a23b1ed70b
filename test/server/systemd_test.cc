// SPDX-License-Identifier: Apache-2.0
//
// What systemd receives from a node: that it serves, and then, only while its event loop runs, that it is alive.
#include "server/systemd.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <future>
#include <string>

#include "zraft/host/host.h"

namespace zraft::server {
namespace {

class SystemdTest : public ::testing::Test {
 protected:
  SystemdTest() {
    std::string name = (std::filesystem::temp_directory_path() / "zraft-systemd-XXXXXX").string();
    place_ = ::mkdtemp(name.data());
    const std::string path = (place_ / "notify").string();
    sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
    path.copy(address.sun_path, sizeof address.sun_path - 1);
    EXPECT_EQ(::bind(socket_, reinterpret_cast<const sockaddr*>(&address), sizeof address), 0);
    ::setenv("NOTIFY_SOCKET", path.c_str(), 1);
    ::setenv("WATCHDOG_USEC", "20000", 1);
  }
  ~SystemdTest() override {
    ::unsetenv("NOTIFY_SOCKET");
    ::unsetenv("WATCHDOG_USEC");
    ::close(socket_);
    std::filesystem::remove_all(place_);
  }

  // Empty: nothing arrived in this time.
  [[nodiscard]] std::string next_within(std::chrono::milliseconds time) const {
    const timeval limit{.tv_sec = time.count() / 1000, .tv_usec = time.count() % 1000 * 1000};
    ::setsockopt(socket_, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
    char text[64];
    const ssize_t size = ::recv(socket_, text, sizeof text, 0);
    return size < 0 ? std::string() : std::string(text, static_cast<std::size_t>(size));
  }

  std::filesystem::path place_;
  const int socket_ = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
};

TEST_F(SystemdTest, ReportsReadinessAndAHangingLoop) {
  auto host = host::EmbeddedHost::start(
      {.host = {.name = "n1", .listen = "127.0.0.1:0"}, .data_dir = (place_ / "n1").string()}, {}, nullptr);
  ASSERT_TRUE(host) << host.error().text;
  const std::atomic<bool> is_ready = true;
  const std::jthread watchdog = notify_systemd(**host, is_ready);
  EXPECT_EQ(next_within(std::chrono::seconds(10)), "READY=1");
  EXPECT_EQ(next_within(std::chrono::seconds(10)), "WATCHDOG=1");
  EXPECT_TRUE(next_within(std::chrono::seconds(10)).starts_with("STATUS=not ready: this node has no member"));

  std::promise<void> hangs;
  std::promise<void> release;
  (*host)->post([&hangs, end = release.get_future()](host::Host&) mutable {
    hangs.set_value();
    end.wait();
  });
  hangs.get_future().wait();
  while (!next_within(std::chrono::milliseconds(100)).empty()) {
  }
  EXPECT_EQ(next_within(std::chrono::milliseconds(100)), "");
  release.set_value();
  EXPECT_EQ(next_within(std::chrono::seconds(10)), "WATCHDOG=1");
}

}  // namespace
}  // namespace zraft::server
