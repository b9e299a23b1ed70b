// SPDX-License-Identifier: Apache-2.0
//
// The baseline for a durable write on three replicas: the same bytes as Raft, and no consensus. The leader collects all
// requests that have arrived, sends them to both followers, writes them to its own disk, waits for one follower, and
// answers. Each replica writes a batch with one system call. Only one batch is in progress at a time.
//
//   floor follower PORT LOG
//   floor leader PORT LOG FOLLOWER_PORT FOLLOWER_PORT
//   floor load PORT CLIENTS CONNECTIONS VALUE_BYTES SECONDS
//
// A request is its length (u64), and then that many bytes. An answer is a u64.
#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "tally.h"

namespace {

constexpr std::uint64_t log_size = std::uint64_t{64} << 20;
constexpr std::size_t request_overhead = 32;  // for the key and the header of a log entry
constexpr std::size_t word = sizeof(std::uint64_t);

[[noreturn]] void fail(const char* what) {
  std::perror(what);
  std::exit(1);
}

void write_all(int fd, const void* data, std::size_t size) {
  for (const char* from = static_cast<const char*>(data); size > 0;) {
    const ssize_t written = write(fd, from, size);
    if (written <= 0) fail("write");
    from += written;
    size -= static_cast<std::size_t>(written);
  }
}

// Returns false at the end of the stream.
bool read_all(int fd, void* data, std::size_t size) {
  for (char* to = static_cast<char*>(data); size > 0;) {
    const ssize_t got = read(fd, to, size);
    if (got <= 0) return false;
    to += got;
    size -= static_cast<std::size_t>(got);
  }
  return true;
}

sockaddr_in address_of(const char* port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<std::uint16_t>(std::atoi(port)));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return address;
}

void send_at_once(int fd) {
  const int on = 1;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
}

int listen_on(const char* port) {
  const int fd = socket(AF_INET, SOCK_STREAM, 0);
  const int on = 1;
  setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  const sockaddr_in address = address_of(port);
  if (bind(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 || listen(fd, 1024) != 0) {
    fail("listen");
  }
  return fd;
}

int connect_to(const char* port) {
  const sockaddr_in address = address_of(port);
  for (int attempt = 0; attempt < 3000; ++attempt) {
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0) {
      send_at_once(fd);
      return fd;
    }
    close(fd);
    usleep(10'000);  // the other process is still preparing its log
  }
  fail("connect");
}

int accept_from(int listener) {
  const int fd = accept(listener, nullptr, nullptr);
  if (fd < 0) fail("accept");
  send_at_once(fd);
  return fd;
}

// A file that was written before, and is overwritten in a circle. Writes whole blocks past the cache, which is the
// fastest way to a durable write.
class Log {
 public:
  explicit Log(const char* path) : fd_(open(path, O_CREAT | O_RDWR | O_TRUNC | O_DIRECT | O_DSYNC, 0600)) {
    if (fd_ < 0) fail(path);
    const std::string zeros(batch_max, '\0');
    while (offset_ < log_size) append(zeros);
  }
  void append(std::string_view batch) {
    const std::size_t size = (batch.size() + block - 1) / block * block;
    if (size > batch_max) fail("a batch is too large");
    if (offset_ + size > log_size) offset_ = 0;
    std::memcpy(buffer_, batch.data(), batch.size());
    if (pwrite(fd_, buffer_, size, static_cast<off_t>(offset_)) != static_cast<ssize_t>(size)) fail("pwrite");
    offset_ += size;
  }

 private:
  static constexpr std::size_t block = 4096;
  static constexpr std::size_t batch_max = std::size_t{32} << 20;

  const int fd_;
  char* const buffer_ = static_cast<char*>(std::aligned_alloc(block, batch_max));
  std::uint64_t offset_ = 0;
};

void follow(const char* port, const char* path) {
  Log log(path);
  const int listener = listen_on(port);
  for (;;) {
    const int leader = accept_from(listener);
    std::string batch;
    for (std::uint64_t size = 0; read_all(leader, &size, word);) {
      batch.resize(size);
      if (!read_all(leader, batch.data(), size)) break;
      log.append(batch);
      write_all(leader, &size, word);
    }
    close(leader);
  }
}

class Leader {
 public:
  Leader(const char* port, const char* path, const char* first, const char* second)
      : log_(path), followers_{connect_to(first), connect_to(second)}, listener_(listen_on(port)) {
    watch(listener_);
  }

  [[noreturn]] void run() {
    std::array<epoll_event, 1024> events{};
    for (;;) {
      const int count = epoll_wait(epoll_, events.data(), static_cast<int>(events.size()), -1);
      batch_.assign(word, '\0');  // for its size
      for (int i = 0; i < count; ++i) {
        const int fd = events[static_cast<std::size_t>(i)].data.fd;
        fd == listener_ ? watch(accept_from(listener_)) : receive(fd);
      }
      if (batch_.size() == word) continue;
      replicate();
      for (auto& [fd, client] : clients_) {
        const std::string answers(client.requests * word, '\0');
        if (client.requests > 0) write_all(fd, answers.data(), answers.size());
        client.requests = 0;
      }
    }
  }

 private:
  struct Client {
    std::string input;         // the start of a request
    std::size_t requests = 0;  // in this batch
  };

  void watch(int fd) const {
    epoll_event event{};
    event.events = EPOLLIN;
    event.data.fd = fd;
    epoll_ctl(epoll_, EPOLL_CTL_ADD, fd, &event);
  }

  void receive(int fd) {
    const ssize_t got = read(fd, buffer_.data(), buffer_.size());
    if (got <= 0) {
      clients_.erase(fd);
      close(fd);
      return;
    }
    Client& client = clients_[fd];
    client.input.append(buffer_.data(), static_cast<std::size_t>(got));
    std::size_t used = 0;
    for (std::uint64_t size = 0; client.input.size() - used >= word; used += word + size) {
      std::memcpy(&size, client.input.data() + used, word);
      if (client.input.size() - used - word < size) break;
      ++client.requests;
    }
    batch_.append(client.input, 0, used);
    client.input.erase(0, used);
  }

  void replicate() {
    const std::uint64_t size = batch_.size() - word;
    std::memcpy(batch_.data(), &size, word);
    for (const int follower : followers_) write_all(follower, batch_.data(), batch_.size());
    log_.append(std::string_view(batch_).substr(word));
    ++sent_;
    while (acknowledged_[0] < sent_ && acknowledged_[1] < sent_) {
      std::array<pollfd, 2> waiting{{{followers_[0], POLLIN, 0}, {followers_[1], POLLIN, 0}}};
      poll(waiting.data(), waiting.size(), -1);
      for (std::size_t i = 0; i < waiting.size(); ++i) {
        std::uint64_t answer = 0;
        if (waiting[i].revents == 0) continue;
        if (!read_all(followers_[i], &answer, word)) fail("a follower");
        ++acknowledged_[i];
      }
    }
  }

  Log log_;
  const std::array<int, 2> followers_;
  const int listener_;
  const int epoll_ = epoll_create1(0);
  std::map<int, Client> clients_;
  std::string buffer_ = std::string(std::size_t{256} << 10, '\0');
  std::string batch_;
  std::uint64_t sent_ = 0;
  std::array<std::uint64_t, 2> acknowledged_{};
};

void load(const char* port, std::size_t clients, std::size_t connections, std::size_t value_bytes, double seconds) {
  const std::uint64_t size = request_overhead + value_bytes - word;
  std::string request(word + size, 'v');
  std::memcpy(request.data(), &size, word);
  const int epoll = epoll_create1(0);
  std::map<int, std::deque<Clock::time_point>> sent;
  const auto send = [&](int fd, std::size_t count) {
    std::string requests;
    sent[fd].insert(sent[fd].end(), count, Clock::now());
    for (std::size_t i = 0; i < count; ++i) requests += request;
    write_all(fd, requests.data(), requests.size());
  };
  const auto begin = Clock::now();
  for (std::size_t i = 0; i < connections; ++i) {
    epoll_event event{};
    event.events = EPOLLIN;
    event.data.fd = connect_to(port);
    epoll_ctl(epoll, EPOLL_CTL_ADD, event.data.fd, &event);
    send(event.data.fd, clients / connections);
  }
  Tally tally;
  std::array<epoll_event, 1024> events{};
  std::array<char, 1024 * word> answers{};
  while (Clock::now() - begin < std::chrono::duration<double>(seconds)) {
    const int count = epoll_wait(epoll, events.data(), static_cast<int>(events.size()), 100);
    for (int i = 0; i < count; ++i) {
      const int fd = events[static_cast<std::size_t>(i)].data.fd;
      const ssize_t got = read(fd, answers.data(), answers.size());
      if (got <= 0 || static_cast<std::size_t>(got) % word != 0) fail("the leader");
      const std::size_t answered = static_cast<std::size_t>(got) / word;
      const auto now = Clock::now();
      for (std::size_t n = 0; n < answered; ++n) {
        tally.add(sent[fd].front(), now);
        sent[fd].pop_front();
      }
      send(fd, answered);
    }
  }
  tally.print(Clock::now() - begin);
}

}  // namespace

int main(int count, char** words) {
  std::signal(SIGPIPE, SIG_IGN);
  const std::string_view role = count > 1 ? words[1] : "";
  if (role == "follower" && count == 4) {
    follow(words[2], words[3]);
  } else if (role == "leader" && count == 6) {
    Leader(words[2], words[3], words[4], words[5]).run();
  } else if (role == "load" && count == 7) {
    const auto number = [&](int at) { return static_cast<std::size_t>(std::atoll(words[at])); };
    load(words[2], number(3), number(4), number(5), std::atof(words[6]));
  } else {
    std::fputs("floor: invalid usage; see the comment at the start of bench/drivers/floor.cc\n", stderr);
    return 2;
  }
}
