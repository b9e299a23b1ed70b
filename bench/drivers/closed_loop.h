// SPDX-License-Identifier: Apache-2.0
//
// The closed loop of `zraft bench` for other protocols: N clients share M connections, and each sends its next request
// when the previous one was answered. One thread serves all connections, and requests that become ready together share
// a system call. So at the same rate, a request costs this load generator about as much as it costs `zraft bench`, and
// the processor is left to the servers.
//
// A Protocol writes requests into its `out`, and calls the callback `answered` for each answer that it reads.
#pragma once

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <random>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tally.h"

[[noreturn]] inline void give_up(const std::string& why) {
  std::fprintf(stderr, "load generator: %s\n", why.c_str());
  std::exit(1);
}

struct Load {
  std::vector<std::string> hosts;
  std::size_t clients = 0;
  std::size_t connections = 0;
  std::string value;
  std::size_t keys = 0;
  double seconds = 0;
  bool is_put = true;
};

inline Load load_of(int count, char** words) {
  if (count != 8) give_up("usage: HOST:PORT,... CLIENTS CONNECTIONS VALUE_BYTES KEYS SECONDS put|get");
  const auto number = [&](int at) { return static_cast<std::size_t>(std::atoll(words[at])); };
  Load load{.hosts = {},
            .clients = number(2),
            .connections = number(3),
            .value = std::string(number(4), 'v'),
            .keys = number(5),
            .seconds = std::atof(words[6]),
            .is_put = std::strcmp(words[7], "put") == 0};
  for (std::string_view rest = words[1]; !rest.empty();) {
    const std::size_t comma = std::min(rest.find(','), rest.size());
    load.hosts.emplace_back(rest.substr(0, comma));
    rest.remove_prefix(std::min(comma + 1, rest.size()));
  }
  return load;
}

inline std::string key_of(std::size_t number) {
  std::array<char, 32> text;
  return {text.data(), static_cast<std::size_t>(std::snprintf(text.data(), text.size(), "key%08zu", number))};
}

// Connects to "host:port" and waits until that has succeeded.
inline int connect_to(const std::string& host) {
  const std::size_t colon = host.rfind(':');
  addrinfo wanted{};
  wanted.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (::getaddrinfo(host.substr(0, colon).c_str(), host.c_str() + colon + 1, &wanted, &found) != 0) {
    give_up("cannot resolve " + host);
  }
  const int socket = ::socket(found->ai_family, SOCK_STREAM, 0);
  const int connected = ::connect(socket, found->ai_addr, found->ai_addrlen);
  ::freeaddrinfo(found);
  if (connected != 0) give_up("cannot connect to " + host);
  const int on = 1;
  ::setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  return socket;
}

inline void send_all(int socket, std::string& out) {
  for (std::size_t sent = 0; sent < out.size();) {
    const ssize_t written = ::send(socket, out.data() + sent, out.size() - sent, MSG_NOSIGNAL);
    if (written <= 0) give_up(std::string("cannot send: ") + std::strerror(errno));
    sent += static_cast<std::size_t>(written);
  }
  out.clear();
}

// Requires of Protocol: a constructor from a connected socket and the load; `out`, the bytes to send;
// request(client, key) and read(bytes, answered), which calls answered(client, is_ok).
template <class Protocol>
class Loop {
 public:
  explicit Loop(Load load) : load_(std::move(load)), epoll_(::epoll_create1(0)) {
    for (std::size_t at = 0; at < load_.connections; ++at) {
      const int socket = connect_to(load_.hosts[at % load_.hosts.size()]);
      connections_.push_back({socket, std::make_unique<Protocol>(socket, load_)});
      epoll_event event{.events = EPOLLIN, .data = {.u64 = at}};
      ::epoll_ctl(epoll_, EPOLL_CTL_ADD, socket, &event);
    }
    begun_.resize(load_.clients);
  }

  void run() {
    const auto begin = Clock::now();
    const auto end = begin + std::chrono::duration_cast<Clock::duration>(std::chrono::duration<double>(load_.seconds));
    for (std::size_t client = 0; client < load_.clients; ++client) next(client);
    for (Connection& one : connections_) send_all(one.socket, one.protocol->out);
    std::array<epoll_event, 256> events;
    while (Clock::now() < end) {
      const int ready = ::epoll_wait(epoll_, events.data(), static_cast<int>(events.size()), 100);
      for (int at = 0; at < ready; ++at) serve(connections_[events[static_cast<std::size_t>(at)].data.u64]);
    }
    tally_.print(Clock::now() - begin);
  }

 private:
  struct Connection {
    int socket;
    std::unique_ptr<Protocol> protocol;
  };

  void next(std::size_t client) {
    begun_[client] = Clock::now();
    connections_[client % connections_.size()].protocol->request(client, key_of(random_() % load_.keys));
  }

  void serve(Connection& connection) {
    const ssize_t count = ::recv(connection.socket, buffer_.data(), buffer_.size(), MSG_DONTWAIT);
    if (count < 0 && errno == EAGAIN) return;
    if (count <= 0) give_up("the server closed a connection");
    connection.protocol->read({buffer_.data(), static_cast<std::size_t>(count)}, [&](std::size_t client, bool is_ok) {
      if (is_ok) {
        tally_.add(begun_[client], Clock::now());
      } else {
        ++tally_.errors;
      }
      next(client);
    });
    send_all(connection.socket, connection.protocol->out);
  }

  const Load load_;
  const int epoll_;
  std::vector<Connection> connections_;
  std::vector<Clock::time_point> begun_;  // for each client, when its request in progress began
  std::minstd_rand random_{1};
  Tally tally_;
  std::vector<char> buffer_ = std::vector<char>(std::size_t{256} << 10);
};
