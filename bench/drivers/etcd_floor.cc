// SPDX-License-Identifier: Apache-2.0
//
// Shows the highest rate that an etcd client can reach: this server answers each call at once with an empty message,
// and stores nothing. It implements only as much of HTTP/2 as Go's client needs for unary calls, and acknowledges no
// ping.
//
//   etcd_floor PORT
//
// A frame: length (3 bytes, big-endian), type (1), flags (1), stream (4), and then that many bytes.
#include <netinet/in.h>

#include <map>

#include "closed_loop.h"

namespace {

using namespace std::string_view_literals;

enum class Type : char { data = 0, headers = 1, settings = 4, window_update = 8 };
constexpr char ends_stream = 1;
constexpr char acknowledges = 1;
constexpr char ends_headers = 4;
constexpr std::size_t preface_size = 24;
constexpr std::size_t head_size = 9;
constexpr std::string_view no_stream = "\0\0\0\0"sv;

// Requires: the content has less than 256 bytes.
void add_frame(std::string& out, Type type, char flags, std::string_view stream, std::string_view content) {
  out += {'\0', '\0', static_cast<char>(content.size()), static_cast<char>(type), flags};
  out += stream;
  out += content;
}

void add_answer(std::string& out, std::string_view stream) {
  // HPACK: field 8 of the static table (status 200), then name 31 (content-type) with a value of 16 bytes.
  add_frame(out, Type::headers, ends_headers, stream, "\210\017\020\020application/grpc");
  add_frame(out, Type::data, 0, stream, "\0\0\0\0\0"sv);
  add_frame(out, Type::headers, ends_headers | ends_stream, stream, "\0\013grpc-status\0010"sv);
}

struct Connection {
  std::string input;
  std::size_t used = preface_size;  // the bytes of `input` that are already consumed

  // Adds the answers to all complete frames.
  void answer(std::string& out) {
    while (used + head_size <= input.size()) {
      const std::string_view head = std::string_view(input).substr(used, head_size);
      std::size_t size = 0;
      for (const char byte : head.substr(0, 3)) size = size << 8 | static_cast<unsigned char>(byte);
      if (used + head_size + size > input.size()) break;
      used += head_size + size;
      const Type type{head[3]};
      if (type == Type::settings && (head[4] & acknowledges) == 0) add_frame(out, type, acknowledges, no_stream, "");
      if (type == Type::data && (head[4] & ends_stream) != 0) add_answer(out, head.substr(5));
    }
    if (used <= input.size()) input.erase(0, std::exchange(used, 0));
  }
};

int listen_on(const char* port) {
  const int listener = ::socket(AF_INET, SOCK_STREAM, 0);
  if (listener < 0) give_up(std::string("cannot open a socket: ") + std::strerror(errno));
  const int on = 1;
  ::setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  ::setsockopt(listener, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);  // accepted connections inherit this option
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<std::uint16_t>(std::strtol(port, nullptr, 10)));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  if (::bind(listener, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 ||
      ::listen(listener, SOMAXCONN) != 0) {
    give_up(std::string("cannot listen on port ") + port + ": " + std::strerror(errno));
  }
  return listener;
}

void watch(int epoll, int socket) {
  epoll_event event{.events = EPOLLIN, .data = {.fd = socket}};
  ::epoll_ctl(epoll, EPOLL_CTL_ADD, socket, &event);
}

}  // namespace

int main(int count, char** words) {
  if (count != 2) give_up("usage: etcd_floor PORT");
  const int listener = listen_on(words[1]);
  const int epoll = ::epoll_create1(0);
  watch(epoll, listener);
  std::map<int, Connection> connections;
  std::array<epoll_event, 256> events{};
  std::array<char, 16'384> buffer{};
  for (std::string out;;) {
    const int ready = ::epoll_wait(epoll, events.data(), static_cast<int>(events.size()), -1);
    for (int at = 0; at < ready; ++at) {
      int socket = events[static_cast<std::size_t>(at)].data.fd;
      if (socket == listener) {
        socket = ::accept(listener, nullptr, nullptr);
        if (socket < 0) give_up(std::string("cannot accept a connection: ") + std::strerror(errno));
        watch(epoll, socket);
        add_frame(out, Type::settings, 0, no_stream, "");
        add_frame(out, Type::window_update, 0, no_stream, "\x7f\0\0\0"sv);  // enough for a whole run
      } else if (const ssize_t size = ::recv(socket, buffer.data(), buffer.size(), 0); size > 0) {
        Connection& connection = connections[socket];
        connection.input.append(buffer.data(), static_cast<std::size_t>(size));
        connection.answer(out);
      } else {
        connections.erase(socket);
        ::close(socket);
      }
      // After a failure, the next recv() fails too.
      if (!out.empty()) ::send(socket, out.data(), out.size(), MSG_NOSIGNAL);
      out.clear();
    }
  }
}
