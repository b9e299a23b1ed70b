// SPDX-License-Identifier: Apache-2.0
//
// See tcp_acceptor.h. The callbacks of the loop own the state, because one of them may destroy the acceptor.
#include "zraft/net/tcp_acceptor.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>
#include <utility>

namespace zraft::net {
namespace {

constexpr int connections_per_turn = 64;

// A process that was killed leaves its socket behind.
void remove_dead_socket(const std::string& path, const Endpoint& endpoint) {
  struct stat status {};
  if (::lstat(path.c_str(), &status) != 0 || !S_ISSOCK(status.st_mode)) return;
  const int probe = ::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (probe < 0) return;
  if (::connect(probe, endpoint.address(), endpoint.size) != 0 && errno == ECONNREFUSED) ::unlink(path.c_str());
  ::close(probe);
}

}  // namespace

class TcpAcceptor::Listening : public std::enable_shared_from_this<Listening> {
 public:
  Listening(EventLoop& loop, Duration pause, Take take, Report report)
      : loop_(loop), pause_(pause), take_(std::move(take)), report_(std::move(report)) {}
  ~Listening() { stop(); }
  Listening(const Listening&) = delete;
  Listening& operator=(const Listening&) = delete;

  // Returns 0 or the error.
  [[nodiscard]] int open(const Endpoint& endpoint);
  void remove_at_end(std::string path) { path_ = std::move(path); }
  void wait();
  void stop();
  [[nodiscard]] std::uint16_t port() const { return local_endpoint(socket_).to_address().port; }

 private:
  void accept();
  void pause(int error);

  EventLoop& loop_;
  const Duration pause_;
  const Take take_;
  const Report report_;
  int socket_ = -1;
  std::string path_;  // of a Unix socket
  node::TimerId timer_;
};

int TcpAcceptor::Listening::open(const Endpoint& endpoint) {
  socket_ = ::socket(endpoint.family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  constexpr int on = 1;
  const bool is_open = socket_ >= 0 && ::setsockopt(socket_, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
                       ::bind(socket_, endpoint.address(), endpoint.size) == 0 && ::listen(socket_, SOMAXCONN) == 0;
  return is_open ? 0 : errno;
}

void TcpAcceptor::Listening::wait() {
  if (!loop_.on_readable(socket_, [self = shared_from_this()] { self->accept(); })) pause(ENOMEM);
}

void TcpAcceptor::Listening::accept() {
  for (int i = 0; i < connections_per_turn && socket_ >= 0; ++i) {
    Endpoint from{.size = sizeof(sockaddr_storage)};
    const int accepted =
        ::accept4(socket_, reinterpret_cast<sockaddr*>(&from.storage), &from.size, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (accepted >= 0) {
      take_(accepted, from);
    } else if (errno == EAGAIN || errno == EWOULDBLOCK) {
      return;
    } else if (errno != ECONNABORTED && errno != EINTR) {
      return pause(errno);
    }
  }
}

// Without file descriptors or memory, the connection stays in the kernel's queue. An immediate retry would spin.
void TcpAcceptor::Listening::pause(int error) {
  if (report_) report_(std::system_category().message(error));
  loop_.forget(socket_);
  timer_ = loop_.wake_at(loop_.now() + pause_, [self = shared_from_this()] { self->wait(); });
}

void TcpAcceptor::Listening::stop() {
  loop_.cancel(timer_);
  if (socket_ < 0) return;
  loop_.forget(socket_);
  if (!path_.empty()) ::unlink(path_.c_str());
  ::close(std::exchange(socket_, -1));
}

TcpAcceptor::TcpAcceptor(std::shared_ptr<Listening> listening, std::string address)
    : listening_(std::move(listening)), address_(std::move(address)) {}

TcpAcceptor::~TcpAcceptor() { listening_->stop(); }

Result<std::unique_ptr<TcpAcceptor>> TcpAcceptor::listen(EventLoop& loop, const std::string& address, Duration pause,
                                                         Take take, Report report) {
  auto wanted = parse_address(address);
  if (!wanted) return fail(wanted);
  const auto found = resolve(*wanted);
  if (!found) return fail(Code::io, "cannot listen on " + address + ": " + found.error().text);
  auto listening = std::make_shared<Listening>(loop, pause, std::move(take), std::move(report));
  int error = listening->open(found->front());
  // If the kernel has no IPv6, "all addresses" means those of IPv4.
  if (error == EAFNOSUPPORT && wanted->host == "::") {
    wanted->host = "0.0.0.0";
    if (const auto ipv4 = resolve(*wanted)) error = listening->open(ipv4->front());
  }
  if (error != 0) {
    return fail(Code::io, "cannot listen on " + address + ": " + std::system_category().message(error) +
                              "; choose an address of this machine and a port that no other process uses");
  }
  listening->wait();
  wanted->port = listening->port();
  return std::unique_ptr<TcpAcceptor>(new TcpAcceptor(std::move(listening), to_text(*wanted)));
}

Result<std::unique_ptr<TcpAcceptor>> TcpAcceptor::listen_at_path(EventLoop& loop, const std::string& path,
                                                                 Duration pause, Take take, Report report) {
  const auto endpoint = unix_endpoint(path);
  if (!endpoint) return fail(endpoint);
  remove_dead_socket(path, *endpoint);
  auto listening = std::make_shared<Listening>(loop, pause, std::move(take), std::move(report));
  if (const int error = listening->open(*endpoint); error != 0) {
    return fail(Code::io, "cannot listen on " + path + ": " + std::system_category().message(error) +
                              "; choose an unused path in a directory that this process may write");
  }
  listening->remove_at_end(path);
  listening->wait();
  return std::unique_ptr<TcpAcceptor>(new TcpAcceptor(std::move(listening), path));
}

}  // namespace zraft::net
