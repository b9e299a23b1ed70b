// SPDX-License-Identifier: Apache-2.0
//
// A blocking client of an HTTP server on this machine, for tests.
#pragma once

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <string>

namespace zraft::http {

inline bool connect(int socket, int port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<std::uint16_t>(port));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return ::connect(socket, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0;
}

// A connection to the server.
class Client {
 public:
  explicit Client(int port) : socket_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    EXPECT_TRUE(connect(socket_, port));
  }
  ~Client() { ::close(socket_); }
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  // Returns the status and the body, or "" if the connection ends. `header` has additional header lines.
  std::string put(const std::string& address, const std::string& body, const std::string& header = {}) {
    return send("PUT " + address + " HTTP/1.1\r\n" + header + "Content-Length: " + std::to_string(body.size()) +
                "\r\n\r\n" + body);
  }
  // Returns what arrives until the server closes the connection.
  std::string all_of(const std::string& request) {
    static_cast<void>(::send(socket_, request.data(), request.size(), MSG_NOSIGNAL));
    std::string answer;
    char part[65'536];
    for (ssize_t count = 0; (count = ::recv(socket_, part, sizeof part, 0)) > 0;) {
      answer.append(part, static_cast<std::size_t>(count));
    }
    return answer;
  }
  std::string send(const std::string& request) {
    write(request);
    return read();
  }
  void write(const std::string& request) {
    for (std::size_t sent = 0; sent < request.size();) {
      const ssize_t count = ::send(socket_, request.data() + sent, request.size() - sent, MSG_NOSIGNAL);
      if (count <= 0) break;
      sent += static_cast<std::size_t>(count);
    }
    if (end_after_sending) ::shutdown(socket_, SHUT_WR);
  }
  std::string read() {
    std::string answer;
    char part[65'536];
    for (;;) {
      const std::size_t end = answer.find("\r\n\r\n");
      const std::size_t length = answer.find("Content-Length: ");
      if (end != std::string::npos && answer.size() >= end + 4 + std::stoul(answer.substr(length + 16))) {
        return answer.substr(9, 4) + answer.substr(end + 4);
      }
      const ssize_t count = ::recv(socket_, part, sizeof part, 0);
      if (count <= 0) return "";
      answer.append(part, static_cast<std::size_t>(count));
    }
  }

  bool end_after_sending = false;

 private:
  const int socket_;
};

}  // namespace zraft::http
