// SPDX-License-Identifier: Apache-2.0
//
// See systemd.h.
#include "server/systemd.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstdlib>
#include <cstring>
#include <mutex>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>

#include "zraft/base/printable.h"
#include "zraft/http/pages.h"
#include "zraft/net/wire.h"
#include "zraft/node/thread_name.h"

namespace zraft::server {
namespace {

constexpr std::chrono::milliseconds ready_patience{10'000};
constexpr std::chrono::milliseconds ready_pause{10};
constexpr std::chrono::milliseconds status_pause{1'000};
constexpr std::chrono::milliseconds status_pause_for_each{2};  // member, whose status costs its loop time
constexpr std::size_t status_bytes_max = 1'000;

// Errors are ignored: systemd restarts a service that it does not hear from.
void notify(std::string_view state) {
  const char* path = std::getenv("NOTIFY_SOCKET");
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  const std::size_t length = path == nullptr ? 0 : std::strlen(path);
  if (length == 0 || length >= sizeof address.sun_path) return;
  std::memcpy(address.sun_path, path, length);
  if (path[0] == '@') address.sun_path[0] = '\0';  // an abstract socket
  const int socket = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (socket < 0) return;
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + length);
  (void)::sendto(socket, state.data(), state.size(), MSG_NOSIGNAL, reinterpret_cast<const sockaddr*>(&address), size);
  ::close(socket);
}

// 0: there is no watchdog.
std::chrono::microseconds watchdog_period() {
  const char* period = std::getenv("WATCHDOG_USEC");
  return std::chrono::microseconds(period == nullptr ? 0 : std::strtoll(period, nullptr, 10));
}

}  // namespace

std::jthread notify_systemd(host::EmbeddedHost& host, const std::atomic<bool>& is_ready) {
  if (std::getenv("NOTIFY_SOCKET") == nullptr) return {};
  return std::jthread([&host, &is_ready](const std::stop_token& stop) {
    node::name_thread("systemd");
    std::mutex mutex;
    std::condition_variable_any ends;
    std::unique_lock lock(mutex);
    const auto goes_on = [&](std::chrono::microseconds pause) {
      return !ends.wait_for(lock, stop, pause, [&stop] { return stop.stop_requested(); });
    };
    for (auto left = ready_patience; !is_ready && left.count() > 0; left -= ready_pause) {
      if (!goes_on(ready_pause)) return;
    }
    notify("READY=1");
    const std::chrono::microseconds watchdog_pause = watchdog_period() / 2;
    std::string told;
    std::chrono::microseconds pause{};
    do {
      // Every loop contributes to the answer. If one hangs, the call does not return.
      const net::Reply reply = host.call(net::GetStatus{}, Duration::seconds(1));
      if (reply.error.code == Code::stopped) return;
      const auto* const status = std::get_if<net::Status>(&reply.body);
      const std::string line =
          printable(status == nullptr ? reply.error.text : http::summary_of(*status)).substr(0, status_bytes_max);
      if (watchdog_pause.count() > 0) notify("WATCHDOG=1");
      if (std::exchange(told, line) != line) notify("STATUS=" + line);
      pause = status_pause + (status == nullptr ? 0 : std::ssize(status->peers)) * status_pause_for_each;
      if (watchdog_pause.count() > 0) pause = std::min(pause, watchdog_pause);
    } while (goes_on(pause));
  });
}

}  // namespace zraft::server
