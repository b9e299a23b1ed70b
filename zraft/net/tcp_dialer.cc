// SPDX-License-Identifier: Apache-2.0
//
// See tcp_dialer.h. The Attempt lives as long as a callback can reach it. An empty `done_` means that the attempt has
// ended or was cancelled.
#include "zraft/net/tcp_dialer.h"

#include <unistd.h>

#include <cerrno>
#include <system_error>
#include <utility>
#include <vector>

#include "zraft/net/tcp_socket.h"

namespace zraft::net {
namespace {

constexpr Duration patience = Duration::milliseconds(250);  // before the next address of a name is tried as well

}  // namespace

class TcpDialer::Attempt : public std::enable_shared_from_this<Attempt> {
 public:
  Attempt(EventLoop& loop, TcpResolver& resolver, std::string address, Duration timeout)
      : loop_(loop), resolver_(resolver), address_(std::move(address)), timeout_(timeout) {}
  ~Attempt() { close_all(); }
  Attempt(const Attempt&) = delete;
  Attempt& operator=(const Attempt&) = delete;

  void start(Done done);
  void give_up();
  void use_unix_socket() { is_unix_ = true; }

 private:
  void begin();
  void try_next();
  void wait_for(int socket);
  void on_connected(int socket, int error);
  void close(int socket);
  void close_all();
  void finish(Result<int> result);
  [[nodiscard]] std::unexpected<Error> failed(const std::string& why) const {
    return fail(Code::io, "cannot connect to " + address_ + ": " + why);
  }

  EventLoop& loop_;
  TcpResolver& resolver_;
  const std::string address_;
  const Duration timeout_;
  bool is_unix_ = false;
  Done done_;
  std::vector<int> sockets_;         // that are being connected
  std::vector<Endpoint> endpoints_;  // still to try, in reverse order
  int last_error_ = 0;
  node::TimerId timer_;       // the timeout
  node::TimerId next_timer_;  // starts the connection to the next address
};

void TcpDialer::Attempt::start(Done done) {
  done_ = std::move(done);
  timer_ = loop_.wake_at(loop_.now() + timeout_, [self = shared_from_this()] {
    self->finish(self->failed("no answer within " + std::to_string(self->timeout_.to_milliseconds()) + " ms"));
  });
  loop_.post([self = shared_from_this()] { self->begin(); });
}

void TcpDialer::Attempt::begin() {
  if (done_ == nullptr) return;
  if (is_unix_) {
    const auto endpoint = unix_endpoint(address_);
    if (!endpoint) return finish(fail(endpoint));
    endpoints_ = {*endpoint};
    return try_next();
  }
  auto address = parse_address(address_);
  if (!address) return finish(fail(address));
  if (address->port == 0) return finish(fail(Code::bad_request, address_ + ": invalid port; use the port of the node"));
  if (const auto endpoint = numeric_endpoint(*address)) {
    endpoints_ = {*endpoint};
    return try_next();
  }
  resolver_.find(*address, [self = shared_from_this()](const TcpResolver::Found& found) {
    if (self->done_ == nullptr) return;
    if (!found) return self->finish(self->failed(found.error().text));
    self->endpoints_.assign(found->rbegin(), found->rend());
    self->try_next();
  });
}

void TcpDialer::Attempt::try_next() {
  loop_.cancel(std::exchange(next_timer_, {}));
  if (endpoints_.empty()) {
    if (sockets_.empty()) finish(failed(std::system_category().message(last_error_)));
    return;
  }
  const Endpoint endpoint = endpoints_.back();
  endpoints_.pop_back();
  const int socket = ::socket(endpoint.family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (socket < 0) {
    last_error_ = errno;
    return try_next();
  }
  sockets_.push_back(socket);
  if (::connect(socket, endpoint.address(), endpoint.size) == 0) return on_connected(socket, 0);
  if (errno != EINPROGRESS) return on_connected(socket, errno);
  wait_for(socket);
}

void TcpDialer::Attempt::wait_for(int socket) {
  const bool is_watched = loop_.on_readable(socket, [self = shared_from_this(), socket] {
    int error = 0;
    socklen_t size = sizeof error;
    static_cast<void>(::getsockopt(socket, SOL_SOCKET, SO_ERROR, &error, &size));
    self->on_connected(socket, error);
  });
  if (!is_watched) return on_connected(socket, ENOMEM);
  loop_.report_writable(socket, true);
  if (endpoints_.empty()) return;
  next_timer_ = loop_.wake_at(loop_.now() + patience, [self = shared_from_this()] { self->try_next(); });
}

void TcpDialer::Attempt::on_connected(int socket, int error) {
  // If nothing listens on a local port, the kernel can choose the same port for this side. TCP then connects the
  // socket to itself.
  if (error == 0 && local_endpoint(socket) == remote_endpoint(socket)) error = ECONNREFUSED;
  if (error == 0) {
    loop_.forget(socket);
    std::erase(sockets_, socket);
    return finish(socket);
  }
  last_error_ = error;
  close(socket);
  try_next();
}

void TcpDialer::Attempt::close(int socket) {
  std::erase(sockets_, socket);
  loop_.forget(socket);
  ::close(socket);
}

void TcpDialer::Attempt::close_all() {
  while (!sockets_.empty()) close(sockets_.back());
}

void TcpDialer::Attempt::finish(Result<int> result) {
  Done done = std::exchange(done_, nullptr);
  if (done == nullptr) return;
  give_up();
  done(std::move(result));
}

void TcpDialer::Attempt::give_up() {
  done_ = nullptr;
  endpoints_.clear();
  close_all();
  loop_.cancel(timer_);
  loop_.cancel(next_timer_);
}

TcpDialer::TcpDialer(EventLoop& loop, TcpResolver& resolver, std::string address, Duration timeout)
    : attempt_(std::make_shared<Attempt>(loop, resolver, std::move(address), timeout)) {}

TcpDialer::~TcpDialer() { attempt_->give_up(); }

void TcpDialer::use_unix_socket() { attempt_->use_unix_socket(); }

void TcpDialer::start(Done done) { attempt_->start(std::move(done)); }

}  // namespace zraft::net
