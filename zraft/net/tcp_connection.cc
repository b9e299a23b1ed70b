// SPDX-License-Identifier: Apache-2.0
//
// See tcp_connection.h. All connections of a TcpConnections share one read buffer. A callback may close any connection,
// so the state is checked after each callback.
#include "zraft/net/tcp_connection.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <system_error>
#include <utility>

#include "zraft/net/tcp_socket.h"
#include "zraft/net/tcp_writer.h"

namespace zraft::net {
namespace {

constexpr std::size_t small_max = std::size_t{64} << 10;
// A small connection is never closed to free memory. To count as small, it may use at most `small_max` bytes, and at
// most 1/`small_share` of the memory limit for all inbound connections.
constexpr std::size_t small_share = 4'096;
// On a node that is short of memory, each inbound socket buffers only `few_unsent_bytes` of output, because socket
// buffers count towards a cgroup's memory limit. A node without a node::MemoryAccount is short of memory if its
// `inbound_bytes_max` is below this value.
constexpr std::size_t low_limit_bytes = std::size_t{64} << 20;
// A node with a node::MemoryAccount is short of memory if the account's limit is below this value (2.5 GiB).
constexpr std::int64_t little_memory = std::int64_t{5} << 29;
constexpr int few_unsent_bytes = 32 << 10;
// Limits on how much one connection sends at a time, so that the event loop serves other connections too.
constexpr std::size_t write_turn_max = std::size_t{4} << 20;
constexpr int fill_turn_max = 16;
constexpr int read_turn_max = 4;  // after this many reads in a row, other connections are served
constexpr char handshake_record = 0x16;

std::string host_in(const std::string& address) {
  const auto parsed = parse_address(address);
  return parsed ? parsed->host : address;
}

}  // namespace

TcpConnection::TcpConnection(std::shared_ptr<TcpConnections> shared, std::string remote, bool is_inbound)
    : shared_(std::move(shared)), remote_(std::move(remote)), is_inbound_(is_inbound) {
  if (is_inbound_) ++shared_->inbound;
}

TcpConnection::~TcpConnection() { shut(); }

// --- the beginning ---

void TcpConnection::dial(Duration timeout) {
  dialer_ = std::make_unique<TcpDialer>(shared_->loop, shared_->resolver, remote_, timeout);
  if (shared_->settings.is_unix) dialer_->use_unix_socket();
  dialer_->start([self = shared_from_this()](Result<int> socket) {
    self->dialer_.reset();
    if (!socket) return self->close(socket.error());
    self->open(*socket);
    if (self->is_open() && self->tls_ == nullptr) self->on_open();
  });
}

void TcpConnection::open(int socket, Encryption encryption) {
  socket_ = socket;
  state_ = State::open;
  set_options(socket_);
  if (!is_inbound_) use_short_timeout();
  const node::MemoryAccount* const account = shared_->settings.inbound_bytes_max.account();
  if (is_inbound_ && (account == nullptr ? shared_->bytes_max < low_limit_bytes : account->limit() < little_memory)) {
    ::setsockopt(socket_, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &few_unsent_bytes, sizeof few_unsent_bytes);
  }
  may_begin_tls_ = has_tls() && encryption == Encryption::by_client;
  if (has_tls() && encryption == Encryption::always && !begin_tls()) return;
  watch_socket();
}

// Returns false if the connection is closed.
bool TcpConnection::begin_tls() {
  auto tls =
      shared_->settings.tls->begin(!is_inbound_, shared_->loop.now(), shared_->settings.is_http, host_in(remote_));
  if (tls) {
    tls_ = std::move(*tls);
  } else {
    close(tls.error());
  }
  return is_open();
}

void TcpConnection::use_short_timeout() {
  if (!std::exchange(has_short_timeout_, true)) set_short_timeout(socket_, shared_->settings.dead_after, is_inbound_);
}

void TcpConnection::watch_socket() {
  if (queued_bytes() > 0) flush_soon();
  const bool is_watched = shared_->loop.on_readable(socket_, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->on_ready();
  });
  if (!is_watched) close_soon({Code::io, "cannot wait for data from " + remote_ + ": the kernel has no memory for it"});
}

void TcpConnection::on_ready() {
  const bool can_write = std::exchange(is_waiting_to_write_, false);
  if (can_write) {
    shared_->loop.report_ready(socket_, wants_input(), false);
    flush();  // if the socket was reported because of an error, flush() detects that
  }
  if (is_open() && !(can_write && (is_input_over_ || is_paused_))) read_soon();
}

// --- moving to another loop ---

TcpConnection::Detached::~Detached() {
  if (socket >= 0) ::close(socket);
}

// This object cannot itself move to the other loop, because tasks of this loop may still refer to it. So only its
// socket and state move, and a new object adopts them.
void TcpConnection::detach(Detached& to) {
  shared_->loop.forget(socket_);
  to.socket = std::exchange(socket_, -1);
  to.tls = std::move(tls_);
  to.queue = std::move(queue_);
  to.is_of_host = is_of_host_;
  shut();
}

void TcpConnection::attach(Detached& from) {
  socket_ = std::exchange(from.socket, -1);
  state_ = State::open;
  tls_ = std::move(from.tls);
  queue_ = std::move(from.queue);
  is_of_host_ = from.is_of_host;
  watch_socket();
  count_memory();
}

// --- many connections in one turn ---

// Adds the connection to `to_flush` at most once, even if flush() runs meanwhile. A connection that is twice in one
// batch would send the same bytes twice.
void TcpConnection::flush_soon() {
  if (!is_open() || is_waiting_to_write_ || std::exchange(is_flush_wanted_, true)) return;
  shared_->to_flush.push_back(weak_from_this());
  if (shared_->to_flush.size() == 1) shared_->loop.post([shared = shared_] { flush_together(*shared); });
}

// Queues at most one read per connection. The loop may report the socket again before the posted task has run, and two
// reads of one connection in the same batch would mix up its bytes.
void TcpConnection::read_soon() {
  if (std::exchange(is_read_wanted_, true)) return;
  shared_->to_read.push_back(weak_from_this());
  if (shared_->to_read.size() == 1) shared_->loop.post([shared = shared_] { read_together(*shared); });
}

// Fills `shared.taken` with the next open connections of `shared.serving`, as many as can share one system call.
// Returns false if none is left.
bool TcpConnection::take_some(TcpConnections& shared, std::size_t& next) {
  shared.taken.clear();
  for (; next < shared.serving.size() && shared.taken.size() < TcpCalls::calls_max; ++next) {
    auto connection = shared.serving[next].lock();
    if (connection && connection->is_open()) shared.taken.push_back(std::move(connection));
  }
  if (shared.taken.empty()) shared.serving.clear();
  return !shared.taken.empty();
}

void TcpConnection::flush_together(TcpConnections& shared) {
  shared.serving.swap(shared.to_flush);
  const auto& connections = shared.taken;
  std::vector<TcpConnection*>& senders = shared.senders;
  for (std::size_t next = 0; take_some(shared, next); senders.clear()) {
    for (const auto& one : connections) {
      if (one->prepare_send()) senders.push_back(one.get());
    }
    const std::span<const int> sizes = shared.calls.run();
    for (std::size_t at = 0; at < senders.size(); ++at) {
      if (sizes[at] > 0) senders[at]->on_sent(static_cast<std::size_t>(sizes[at]));
    }
    for (const auto& one : connections) {
      one->is_flush_wanted_ = false;
      one->flush();  // sends the rest, and handles errors
    }
  }
}

void TcpConnection::read_together(TcpConnections& shared) {
  shared.serving.swap(shared.to_read);
  const auto& connections = shared.taken;
  for (std::size_t next = 0; take_some(shared, next);) {
    for (const auto& one : connections) one->is_read_wanted_ = false;
    if (connections.size() == 1) {
      static_cast<void>(connections.front()->read());
      continue;
    }
    const auto part = [&](std::size_t at) {
      return std::span(shared.parts.get() + at * TcpConnections::part_size, TcpConnections::part_size);
    };
    for (std::size_t at = 0; at < connections.size(); ++at) shared.calls.receive(connections[at]->socket_, part(at));
    const std::span<const int> sizes = shared.calls.run();
    for (std::size_t at = 0; at < connections.size(); ++at) {
      TcpConnection& one = *connections[at];
      if (!one.is_open()) continue;  // closed by a callback of another connection
      if (one.on_received(sizes[at], part(at)) == Next::read_more) static_cast<void>(one.read());
    }
  }
}

// --- output ---

// Adds a send of the next bytes to the shared batch. Returns false if there are none, or if only flush() can send them.
bool TcpConnection::prepare_send() {
  if (is_waiting_to_write_ || (queue_.is_empty() && !fill() && tls_ == nullptr)) return false;
  if (tls_ != nullptr) {
    if (!encrypt_queue(queue_, write_turn_max, *tls_) || tls_->output().empty()) return false;
    shared_->calls.send(socket_, tls_->output());
  } else {
    if (queue_.next_file()) return false;
    shared_->calls.send(socket_, queue_);
  }
  return true;
}

void TcpConnection::on_sent(std::size_t size) {
  if (tls_ != nullptr) {
    tls_->remove_output(size);
  } else {
    queue_.consume(size);
  }
}

std::size_t TcpConnection::undelivered_bytes() const {
  return queued_bytes() + (is_open() ? net::undelivered_bytes(socket_) : 0);
}

Result<bool> TcpConnection::write() { return write_queue(socket_, queue_, write_turn_max, tls_.get()); }

void TcpConnection::flush() {
  if (!is_open() || is_waiting_to_write_) return;
  Result<bool> written = write();
  for (int turn = 0; written && *written && queue_.is_empty() && fill() && turn < fill_turn_max; ++turn) {
    written = write();
  }
  count_memory();
  watch_delivery();
  if (!written) {  // the send has failed: read what the peer has already sent, and then close
    if (read()) close({Code::io, "the connection to " + remote_ + " failed: " + written.error().text});
    return;
  }
  if (!*written) {
    is_waiting_to_write_ = true;
    shared_->loop.report_ready(socket_, wants_input(), true);
  } else if (queue_.is_empty()) {
    on_all_sent();
  } else if (tls_ == nullptr || tls_->is_ready()) {
    flush_soon();
  }
  on_flushed();
}

// Closes an inbound connection if the peer stops acknowledging data. TCP_USER_TIMEOUT cannot do this job, because it
// would also close the connection of a peer that merely reads a snapshot slowly.
void TcpConnection::watch_delivery() {
  if (!is_inbound_ || !has_short_timeout_ || delivery_timer_ != node::TimerId{}) return;
  EventLoop& loop = shared_->loop;
  delivery_timer_ = loop.wake_at(loop.now() + shared_->settings.dead_after, [weak = weak_from_this()] {
    const auto self = weak.lock();
    if (!self || !self->is_open()) return;
    self->delivery_timer_ = {};
    const Delivery delivery = delivery_of(self->socket_);
    if (delivery == Delivery::in_progress || self->is_waiting_to_write_) self->watch_delivery();
    if (delivery == Delivery::failed) self->close({Code::io, self->remote_ + " does not answer"});
  });
}

// --- input ---

void TcpConnection::pause_input(bool is_paused) {
  if (std::exchange(is_paused_, is_paused) == is_paused) return;
  shared_->loop.report_ready(socket_, wants_input(), is_waiting_to_write_);
}

// Reads the available data, in at most `read_turn_max` calls. Returns false if the connection is closed.
// While inbound connections hold much memory, HTTP connections use smaller reads. That limits the memory of a waiting
// request, which keeps all bytes that were read together with its header.
bool TcpConnection::read() {
  std::span<char> buffer = shared_->read_buffer;
  if (shared_->settings.is_http && shared_->inbound_bytes > shared_->bytes_max / 4) {
    buffer = buffer.first(TcpConnections::part_size);
  }
  for (int turn = 0; turn < read_turn_max; ++turn) {
    const ssize_t size = ::recv(socket_, buffer.data(), buffer.size(), 0);
    const Next next = on_received(size < 0 ? -errno : size, buffer);
    if (next != Next::read_more) return next == Next::wait;
  }
  return true;
}

// Handles the result of one recv(). `size` is the number of bytes received into `buffer`, or -errno.
TcpConnection::Next TcpConnection::on_received(std::ptrdiff_t size, std::span<char> buffer) {
  if (size == -EAGAIN || size == -EWOULDBLOCK) return Next::wait;
  if (size == -EINTR) return Next::read_more;
  if (size == 0 && !std::exchange(is_input_over_, true) && end_input()) {
    shared_->loop.report_ready(socket_, false, is_waiting_to_write_);
    return Next::wait;
  }
  if (size <= 0) {
    const auto error = std::error_code(static_cast<int>(-size), std::system_category());
    close(
        {Code::io, size == 0 ? remote_ + end_text() : "the connection to " + remote_ + " failed: " + error.message()});
    return Next::nothing;
  }
  const BytesView input(buffer.data(), static_cast<std::size_t>(size));
  if (std::exchange(may_begin_tls_, false) && input.front() == handshake_record && !begin_tls()) return Next::nothing;
  if (!(tls_ == nullptr ? give(input) : decrypt(input))) return Next::nothing;
  count_memory();
  if (!may_grow(0)) {
    close(Error(*evicted_));
    return Next::nothing;
  }
  return input.size() < buffer.size() || is_paused_ ? Next::wait : Next::read_more;
}

std::string TcpConnection::end_text() const {
  if (tls_ == nullptr || tls_->is_ready()) return " closed the connection";
  return " closed the connection during the TLS handshake; check that TLS is on there";
}

// Passes input through TLS, including the handshake. Returns false if the connection is closed.
bool TcpConnection::decrypt(BytesView input) {
  const bool was_ready = tls_->is_ready();
  for (std::array<char, TlsStream::record_max> plain;;) {
    const bool is_handshake = !tls_->is_ready();
    const auto size = tls_->read(input, plain);
    if (!size) {
      static_cast<void>(write());  // sends the TLS alert to the other side
      close({size.error().code, remote_ + " " + size.error().text});
      return false;
    }
    if (is_handshake && tls_->is_ready() && is_inbound_ && !shared_->settings.is_unix) check_address();
    if (*size == 0) break;
    if (!give(BytesView(plain.data(), *size))) return false;
  }
  if (queued_bytes() > 0) flush_soon();
  if (!was_ready && tls_->is_ready() && !is_inbound_) on_open();
  return is_open();
}

void TcpConnection::check_address() {
  const std::string ip = host_in(remote_);
  const auto names = tls_->names_to_resolve(ip);
  if (!names) return;
  held_.emplace();
  shared_->loop.report_ready(socket_, false, is_waiting_to_write_);
  shared_->resolver.confirm(ip, *names, [weak = weak_from_this()](const TcpResolver::Found& found) {
    if (const auto self = weak.lock(); self && self->is_open()) self->on_address_checked(found.has_value());
  });
}

void TcpConnection::on_address_checked(bool is_good) {
  if (!is_good) {
    return close({Code::wrong_owner, remote_ + " has a certificate for other addresses than this one; add it to the " +
                                         "certificate, or set tls_identity to server_address here"});
  }
  const Bytes input = std::exchange(held_, std::nullopt).value_or(Bytes());
  shared_->loop.report_ready(socket_, wants_input(), is_waiting_to_write_);
  if (input.empty() || give(input)) count_memory();
}

// Passes decrypted or plain input to take(). While check_address() resolves the names in the peer's certificate,
// buffers the input instead. Returns false if the connection is closed.
bool TcpConnection::give(BytesView input) {
  if (held_) {
    held_->append(input);
    return true;
  }
  if (const Result<> taken = take(input); !taken) close(taken.error());
  return is_open();
}

// --- memory ---

std::size_t TcpConnection::small_bytes() const { return std::min(small_max, shared_->bytes_max / small_share); }

// Updates the memory count of an inbound connection. If all inbound connections together exceed their limit, closes the
// largest one, unless it is within small_bytes().
// One large incomplete frame from another node is exempt from the count. Otherwise a log entry larger than the limit
// could never arrive, and a leader with more memory would resend it for ever.
void TcpConnection::count_memory() {
  if (!is_inbound_ || is_closed()) return;
  const std::size_t input = memory();
  if (shared_->exempt == this) shared_->exempt = nullptr;
  if (shared_->exempt == nullptr && input > shared_->bytes_max / 2 && is_of_host_) shared_->exempt = this;
  const std::size_t bytes = queued_bytes() + (shared_->exempt == this ? 0 : input);
  if (bytes == counted_bytes_) return;
  forget_memory();
  (evicted_ ? shared_->evicted_bytes : shared_->inbound_bytes) += bytes;
  counted_bytes_ = bytes;
  charge_memory();
  if (evicted_ || bytes <= small_bytes()) return;
  shared_->large.insert(this);
  if (shared_->inbound_bytes <= shared_->bytes_max) return;
  (*std::ranges::max_element(shared_->large, {}, &TcpConnection::counted_bytes_))->evict();
}

// If inbound connections use more than 3/2 of their limit, evicts the connection that wants to grow. Evicting other
// connections would not stop the growth, because evict() frees their memory only in a later task.
bool TcpConnection::may_grow(std::size_t size) {
  const bool is_overdrawn = (shared_->evicted_bytes + shared_->inbound_bytes) / 3 > shared_->bytes_max / 2;
  if (is_overdrawn && is_inbound_ && !evicted_ && counted_bytes_ + size > small_max) evict();
  return !evicted_;
}

void TcpConnection::evict() {
  const std::size_t bytes = counted_bytes_;
  forget_memory();  // takes the bytes out of `inbound_bytes`, so that they cause no second eviction
  evicted_ = std::make_unique<Error>(
      Error{Code::busy, "closed the connection to " + remote_ + ": it used " + std::to_string(bytes) +
                            " bytes, and all connections together may use " + std::to_string(shared_->bytes_max) +
                            shared_->settings.advice});
  shared_->evicted_bytes += counted_bytes_ = bytes;
  close_soon(*evicted_);
}

void TcpConnection::forget_memory() {
  (evicted_ ? shared_->evicted_bytes : shared_->inbound_bytes) -= std::exchange(counted_bytes_, 0);
  shared_->large.erase(this);
}

void TcpConnection::charge_memory() {
  if (!shared_->charge.set_roughly(shared_->inbound_bytes + shared_->evicted_bytes)) return;
  shared_->bytes_max = shared_->settings.inbound_bytes_max.size();
}

// --- the end ---

void TcpConnection::close_soon(const Error& why) {
  shared_->loop.post([self = shared_from_this(), why] { self->close(why); });
}

// The caller must keep this object alive.
void TcpConnection::close(const Error& why) {
  if (is_closed()) return;
  shut();
  on_closed(why);
}

void TcpConnection::end_output() const { ::shutdown(socket_, SHUT_WR); }

void TcpConnection::leave() {
  if (is_open() && !is_waiting_to_write_) static_cast<void>(write());
  shut();
}

void TcpConnection::shut() {
  if (is_closed()) return;
  state_ = State::closed;
  if (is_inbound_) --shared_->inbound;
  if (shared_->exempt == this) shared_->exempt = nullptr;
  forget_memory();
  charge_memory();
  dialer_.reset();
  queue_ = {};
  shared_->loop.cancel(delivery_timer_);
  if (socket_ < 0) return;
  shared_->loop.forget(socket_);
  ::shutdown(socket_, SHUT_WR);
  ::close(socket_);
}

}  // namespace zraft::net
