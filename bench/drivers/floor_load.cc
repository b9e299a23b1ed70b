// SPDX-License-Identifier: Apache-2.0
//
// A baseline for counter_load.cc, with only the work that no design can avoid. It queues each command with its
// callback, checksums the batch, sends it to two followers over TCP, writes it durably three times, and applies each
// command three times. When the leader and one follower have the batch on disk, another thread runs the callbacks, as
// with a LocalMember. There are no elections, timeouts or snapshots, and no log in memory. Prints one line of JSON.
//
//   floor_load DIRECTORY 1 IN_FLIGHT BYTES SECONDS
#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <mutex>
#include <semaphore>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "zraft/base/checksum.h"
#include "zraft/base/move_only_function.h"

namespace zraft {
namespace {

constexpr std::size_t log_bytes = std::size_t{32} << 20;
constexpr std::size_t block_bytes = 4096;

void must(bool holds, const char* what) {
  if (holds) return;
  std::perror(what);
  std::_Exit(1);
}

// The header of a batch. The commands follow it, each preceded by its length.
struct Header {
  std::uint32_t checksum = 0;  // covers the rest of the batch
  std::uint32_t size = 0;
  std::uint64_t first = 0;
};
using Length = std::uint32_t;

template <class T>
T read_from(BytesView bytes) {
  T value{};
  std::memcpy(&value, bytes.data(), sizeof value);
  return value;
}

std::uint32_t checksum_of(BytesView batch) { return crc32c(batch.substr(sizeof Header::checksum)); }

class Replica {
 public:
  // Applies the commands of `batch`, unless it repeats an earlier batch.
  void apply(BytesView batch) {
    if (read_from<Header>(batch).first != next_) return;
    for (batch.remove_prefix(sizeof(Header)); !batch.empty(); ++next_) {
      const auto length = read_from<Length>(batch);
      machine_(batch.substr(sizeof length, length));
      batch.remove_prefix(sizeof length + length);
    }
  }
  [[nodiscard]] std::uint64_t next() const { return next_; }

 private:
  MoveOnlyFunction<void(BytesView)> machine_ = [count = std::uint64_t{0}](BytesView /*command*/) mutable { ++count; };
  std::uint64_t next_ = 0;
};

// Overwrites a file as a ring buffer, bypassing the page cache: the fastest durable write without special hardware.
class Log {
 public:
  explicit Log(const std::string& path)
      : file_(::open(path.c_str(), O_CREAT | O_RDWR | O_TRUNC | O_DIRECT | O_DSYNC | O_CLOEXEC, 0600)) {
    must(file_ >= 0, path.c_str());
    append(Bytes(log_bytes, 0));
  }

  void append(BytesView bytes) {
    const std::size_t size = (bytes.size() + block_bytes - 1) / block_bytes * block_bytes;
    must(size <= log_bytes, "too much is in flight");
    if (offset_ + size > log_bytes) offset_ = 0;
    std::memcpy(blocks_.data(), bytes.data(), bytes.size());
    must(std::cmp_equal(::pwrite(file_, blocks_.data(), size, static_cast<off_t>(offset_)), size), "pwrite");
    offset_ += size;
  }

 private:
  struct alignas(block_bytes) Block {
    std::array<char, block_bytes> bytes;
  };

  int file_;
  std::vector<Block> blocks_ = std::vector<Block>(log_bytes / block_bytes);
  std::size_t offset_ = 0;
};

void send_all(int socket, const void* data, std::size_t size) {
  for (BytesView rest(static_cast<const char*>(data), size); !rest.empty();) {
    const ssize_t sent = ::send(socket, rest.data(), rest.size(), 0);
    must(sent > 0, "send");
    rest.remove_prefix(static_cast<std::size_t>(sent));
  }
}

std::size_t receive(int socket, void* to, std::size_t size) {
  const ssize_t received = ::recv(socket, to, size, 0);
  must(received > 0, "recv");
  return static_cast<std::size_t>(received);
}

// The loop of a follower: it makes one durable write for all batches that have arrived. It applies them at once; a real
// follower applies them one message later, at the same cost.
[[noreturn]] void follow(int socket, Log log) {
  Replica replica;
  Bytes input(log_bytes, 0);
  for (std::size_t held = 0;;) {
    held += receive(socket, &input[held], input.size() - held);
    BytesView rest(input.data(), held);
    while (rest.size() >= sizeof(Header) && rest.size() >= read_from<Header>(rest).size) {
      const BytesView batch = rest.substr(0, read_from<Header>(rest).size);
      must(read_from<Header>(batch).checksum == checksum_of(batch), "checksum");
      replica.apply(batch);
      rest.remove_prefix(batch.size());
    }
    if (rest.size() == held) continue;
    log.append({input.data(), held - rest.size()});
    const std::uint64_t next = replica.next();
    send_all(socket, &next, sizeof next);
    held = rest.size();
    std::memmove(input.data(), rest.data(), held);
  }
}

// Starts a follower thread, and returns the leader's end of the connection to it.
int start_follower(const std::string& path) {
  sockaddr_in address{.sin_family = AF_INET, .sin_port = 0, .sin_addr = {htonl(INADDR_LOOPBACK)}, .sin_zero = {}};
  auto* const any = reinterpret_cast<sockaddr*>(&address);
  socklen_t size = sizeof address;
  const int listener = ::socket(AF_INET, SOCK_STREAM, 0);
  const int here = ::socket(AF_INET, SOCK_STREAM, 0);
  must(listener >= 0 && here >= 0 && ::bind(listener, any, size) == 0 && ::listen(listener, 1) == 0, "listen");
  must(::getsockname(listener, any, &size) == 0 && ::connect(here, any, size) == 0, "connect");
  const int there = ::accept(listener, nullptr, nullptr);
  const int on = 1;
  for (const int end : {here, there}) ::setsockopt(end, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  std::thread(follow, there, Log(path)).detach();
  return here;
}

class Leader {
 public:
  Leader(const std::string& directory, Bytes command)
      : command_(std::move(command)),
        followers_{{{.fd = start_follower(directory + "/n1"), .events = POLLIN, .revents = 0},
                    {.fd = start_follower(directory + "/n2"), .events = POLLIN, .revents = 0}}},
        log_(directory + "/n0") {}

  // Queues one command. Its callback proposes the next command, so the number in flight stays constant.
  void propose() {
    const std::lock_guard lock(mutex_);
    const auto length = static_cast<Length>(command_.size());
    const std::size_t at = std::exchange(queued_.size, queued_.size + sizeof length + length);
    if (queued_.size > queued_.bytes.size()) queued_.bytes.resize(2 * queued_.size);
    std::memcpy(&queued_.bytes[at], &length, sizeof length);
    command_.copy(&queued_.bytes[at + sizeof length], length);
    queued_.callbacks.emplace_back([this] {
      done_.store(done_.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
      propose();
    });
  }

  // The loop of the leader. All commands in flight form one batch: a second batch would only halve each write.
  [[noreturn]] void run() {
    std::thread([this] { answer(); }).detach();
    for (;;) {
      const BytesView bytes = seal();
      for (const pollfd& follower : followers_) send_all(follower.fd, bytes.data(), bytes.size());
      log_.append(bytes);
      while (acknowledged_ < replica_.next() + batch_.callbacks.size()) hear();
      replica_.apply(bytes);
      is_committed_.release();
      is_answered_.acquire();
    }
  }

  [[nodiscard]] double done() const { return static_cast<double>(done_); }

 private:
  struct Batch {
    Bytes bytes = Bytes(block_bytes, 0);
    std::size_t size = sizeof(Header);
    std::vector<MoveOnlyFunction<void()>> callbacks;
  };

  BytesView seal() {
    const std::lock_guard lock(mutex_);
    std::swap(batch_, queued_);
    const BytesView bytes(batch_.bytes.data(), batch_.size);
    Header header{.size = static_cast<std::uint32_t>(batch_.size), .first = replica_.next()};
    std::memcpy(batch_.bytes.data(), &header, sizeof header);
    header.checksum = checksum_of(bytes);
    std::memcpy(batch_.bytes.data(), &header, sizeof header);
    return bytes;
  }

  void hear() {
    must(::poll(followers_.data(), followers_.size(), -1) > 0, "poll");
    for (const pollfd& follower : followers_) {
      if (follower.revents == 0) continue;
      std::array<std::uint64_t, 64> answers{};
      const std::size_t size = receive(follower.fd, answers.data(), sizeof answers);
      must(size % sizeof(std::uint64_t) == 0, "a part of an answer");
      acknowledged_ = std::max(acknowledged_, answers.at((size / sizeof(std::uint64_t)) - 1));
    }
  }

  [[noreturn]] void answer() {
    for (;;) {
      is_committed_.acquire();
      for (auto& callback : batch_.callbacks) callback();
      batch_.callbacks.clear();
      batch_.size = sizeof(Header);
      is_answered_.release();
    }
  }

  const Bytes command_;
  std::array<pollfd, 2> followers_;
  Log log_;
  Replica replica_;
  std::uint64_t acknowledged_ = 0;
  Batch batch_;
  std::binary_semaphore is_committed_{0};
  std::binary_semaphore is_answered_{0};
  std::atomic<std::uint64_t> done_ = 0;
  std::mutex mutex_;  // guards the member below
  Batch queued_;
};

double processor_microseconds() {
  rusage usage{};
  ::getrusage(RUSAGE_SELF, &usage);
  return static_cast<double>(((usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) * 1'000'000) + usage.ru_utime.tv_usec +
                             usage.ru_stime.tv_usec);
}

}  // namespace
}  // namespace zraft

int main(int count, char** words) {
  using Clock = std::chrono::steady_clock;
  zraft::must(count == 6, "invalid usage; see the comment at the start of bench/drivers/floor_load.cc");
  zraft::Leader leader(words[1], zraft::Bytes(std::strtoul(words[4], nullptr, 10), 'x'));
  for (auto left = std::strtoul(words[3], nullptr, 10); left > 0; --left) leader.propose();
  std::thread([&leader] { leader.run(); }).detach();
  std::this_thread::sleep_for(std::chrono::seconds(1));
  const auto began = Clock::now();
  const double before = leader.done();
  const double processor = zraft::processor_microseconds();
  std::this_thread::sleep_for(std::chrono::duration<double>(std::strtod(words[5], nullptr)));
  const double commands = leader.done() - before;
  std::printf("{\"per_second\":%.1f,\"cpu_us\":%.2f}\n",
              commands / std::chrono::duration<double>(Clock::now() - began).count(),
              (zraft::processor_microseconds() - processor) / commands);
  static_cast<void>(std::fflush(stdout));
  std::_Exit(0);  // the load is still running
}
