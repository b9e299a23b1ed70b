// SPDX-License-Identifier: Apache-2.0
//
// A link with delay, limited bandwidth and loss for TCP over IPv4, on kernels without netem. It reads each packet from
// a TUN device, and writes it back later or drops it. tools/harness/slow_links.py routes loopback traffic through the
// device.
//
// Each listening port stands for a machine, which has one inbound and one outbound line. A line drops packets that
// would queue for longer than a round trip, or 50 ms if that is more.
//
//   slow_link DEVICE ROUND_TRIP_MS MBIT_PER_SECOND LOSS_PERCENT
#include <fcntl.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <random>
#include <set>
#include <string>
#include <string_view>
#include <utility>

namespace {

using Clock = std::chrono::steady_clock;
using Seconds = std::chrono::duration<double>;

class SlowLink {
 public:
  SlowLink(int device, Seconds round_trip, double bytes_per_second, double loss)
      : device_(device), round_trip_(round_trip), bytes_per_second_(bytes_per_second), is_lost_(loss) {}

  void take_turn() {
    const auto wait = packets_.empty() ? std::chrono::seconds(1) : packets_.begin()->first - Clock::now();
    const auto ns = std::max<std::int64_t>(std::chrono::nanoseconds(wait).count(), 0);
    const timespec timeout{.tv_sec = ns / 1'000'000'000, .tv_nsec = ns % 1'000'000'000};
    pollfd readable{.fd = device_, .events = POLLIN, .revents = 0};
    ::ppoll(&readable, 1, &timeout, nullptr);
    for (ssize_t size = 0; (size = ::read(device_, buffer_.data(), buffer_.size())) > 0;) {
      take({buffer_.data(), static_cast<std::size_t>(size)});
    }
    while (!packets_.empty() && packets_.begin()->first <= Clock::now()) {
      const std::string packet = std::move(packets_.extract(packets_.begin()).mapped());
      if (::write(device_, packet.data(), packet.size()) < 0) std::perror("slow_link");
    }
  }

 private:
  using Line = std::pair<unsigned, bool>;  // the port, and true for its inbound line

  Line line_of(std::string_view packet) {
    const auto byte = [packet](std::size_t at) {
      return at < packet.size() ? static_cast<unsigned char>(packet[at]) : 0U;
    };
    const std::size_t tcp = std::size_t{byte(0) & 0x0fU} * 4;
    const unsigned from = (byte(tcp) << 8U) | byte(tcp + 1);
    const unsigned to = (byte(tcp + 2) << 8U) | byte(tcp + 3);
    constexpr unsigned syn = 0x02;
    constexpr unsigned ack = 0x10;
    if ((byte(tcp + 13) & (syn | ack)) == syn) listening_.insert(to);
    return listening_.contains(to) ? Line{to, true} : Line{from, false};
  }

  void take(std::string_view packet) {
    const Clock::time_point now = Clock::now();
    Clock::time_point& free_at = free_at_[line_of(packet)];
    if (is_lost_(random_) || free_at - now > std::max(round_trip_, Seconds(0.05))) return;
    const Seconds sending(static_cast<double>(packet.size()) / bytes_per_second_);
    free_at = std::max(free_at, now) + std::chrono::duration_cast<Clock::duration>(sending);
    packets_.emplace(free_at + std::chrono::duration_cast<Clock::duration>(round_trip_ / 2), packet);
  }

  const int device_;
  const Seconds round_trip_;
  const double bytes_per_second_;
  std::bernoulli_distribution is_lost_;
  std::mt19937 random_;
  std::set<unsigned> listening_;
  std::map<Line, Clock::time_point> free_at_;
  std::multimap<Clock::time_point, std::string> packets_;  // by the time of their arrival
  std::array<char, 1 << 16> buffer_{};
};

}  // namespace

int main(int count, char** words) {
  if (count != 5) {
    static_cast<void>(std::fputs("usage: slow_link DEVICE ROUND_TRIP_MS MBIT_PER_SECOND LOSS_PERCENT\n", stderr));
    return 2;
  }
  ifreq request{};
  request.ifr_flags = IFF_TUN | IFF_NO_PI;
  std::string_view(words[1]).copy(request.ifr_name, IFNAMSIZ - 1);
  const int device = ::open("/dev/net/tun", O_RDWR | O_NONBLOCK);
  if (device < 0 || ::ioctl(device, TUNSETIFF, &request) != 0) {
    std::perror("slow_link: cannot open the TUN device");
    return 1;
  }
  ::prctl(PR_SET_TIMERSLACK, 1);
  const auto number = [words](int at) { return std::strtod(words[at], nullptr); };
  SlowLink link(device, Seconds(number(2) / 1e3), number(3) * 1e6 / 8, number(4) / 100);
  for (;;) link.take_turn();
}
