// SPDX-License-Identifier: Apache-2.0
//
// See connection.h.
#include "zraft/http/connection.h"

#include <algorithm>
#include <array>
#include <ctime>
#include <utility>

#include "zraft/http/connections.h"
#include "zraft/http/http1_session.h"
#include "zraft/net/connection_memory.h"

namespace zraft::http {
namespace {

// Every connection may hold this many bytes of unread answers. Below this amount, its client counts as keeping up.
constexpr std::size_t small_backlog_bytes = std::size_t{16} << 10;
// Socket buffers hold less than this. So if this much was written to a connection, its client must be reading.
constexpr std::size_t proof_of_reading_bytes = std::size_t{512} << 10;
// Output up to this size may be only a ping, so it does not count as progress of a client that has unread answers.
constexpr std::size_t control_bytes_max = 64;

}  // namespace

Connection::Connection(Connections& all, std::shared_ptr<net::TcpConnections> shared, std::string remote, bool is_spare,
                       std::size_t own_bytes)
    : TcpConnection(std::move(shared), std::move(remote), true),
      all_(all),
      is_spare_(is_spare),
      own_bytes_(all.application().limits().connection_bytes, own_bytes) {}

Result<> Connection::take(BytesView input) {
  // The last answer is sent, so discard further input. It may be the rest of a refused request.
  if (is_finished_) return {};
  if (protocol_ == nullptr && !choose_protocol(input)) return {};
  const Bytes first = std::exchange(first_bytes_, {});
  if ((first.empty() || protocol_->receive(first)) && (input.empty() || protocol_->receive(input))) return {};
  return fail(Code::bad_request, remote() + " sent something else than HTTP");
}

// Chooses HTTP/1.1 or HTTP/2 from the first bytes. Returns false if more bytes are needed.
bool Connection::choose_protocol(BytesView& input) {
  constexpr BytesView http2 = "PRI ";  // no method of HTTP/1.1 begins like this
  const std::size_t taken = std::min(http2.size() - first_bytes_.size(), input.size());
  first_bytes_ += input.substr(0, taken);
  input.remove_prefix(taken);
  if (first_bytes_ == http2) {
    protocol_ = all_.application().begin_http2(*this);
  } else if (http2.starts_with(first_bytes_)) {
    return false;
  }
  if (protocol_ != nullptr) own_bytes_.add(net::http2_connection_bytes);
  if (protocol_ == nullptr) protocol_ = std::make_unique<Http1Session>(all_.application(), *this);
  return true;
}

const node::Principal* Connection::client() const { return principal() != nullptr ? principal() : all_.stranger(); }

void Connection::want_flush() {
  count_unread();
  count_memory();
  flush_soon();
}

void Connection::pause(bool is_paused) {
  if (is_open()) pause_input(is_paused);
}

void Connection::count_unread() {
  if (!all_.application().limits().stall_time) return;
  const std::size_t bytes = protocol_ == nullptr ? 0 : protocol_->unread_bytes();
  all_.count_unread(std::exchange(unread_bytes_, bytes), bytes);
}

std::size_t Connection::memory() const {
  if (protocol_ == nullptr) return 0;
  return protocol_->memory() - (all_.application().limits().stall_time ? protocol_->unread_bytes() : 0);
}

// True if this connection may queue more output. The unread answers of all connections together must be below:
//   - half of their limit, if this client has a backlog, so that a slow client does not delay the others;
//   - three quarters of the limit, if this client has no backlog, but has got less than `proof_of_reading_bytes`;
//   - the whole limit otherwise.
bool Connection::has_room() const {
  const std::size_t quarters = unread_bytes_ >= small_backlog_bytes      ? 2
                               : written_bytes_ < proof_of_reading_bytes ? 3
                                                                         : 4;
  return all_.unread_bytes() < all_.application().limits().unread_bytes_max() / 4 * quarters;
}

bool Connection::can_hold(std::size_t size) const {
  return unread_bytes_ + size <= small_backlog_bytes ||
         all_.unread_bytes() / 2 < all_.application().limits().unread_bytes_max();
}

// Returns the current date in the format of RFC 9110, 5.6.7. The names are English: the process never sets a locale.
std::string Connection::date() const {
  const std::time_t now = std::time(nullptr);
  std::tm parts{};
  ::gmtime_r(&now, &parts);
  std::array<char, 32> text{};
  return {text.data(), std::strftime(text.data(), text.size(), "%a, %d %b %Y %H:%M:%S GMT", &parts)};
}

bool Connection::fill() {
  if (protocol_ == nullptr || is_finished_) return false;
  Bytes out;
  protocol_->produce(out, all_.write_size());
  count_unread();
  if (out.empty()) return false;
  if (out.size() > control_bytes_max) stalled_ = {};
  written_bytes_ += out.size();
  all_.application().limits().room_for_answers()->notify();
  queue().push(std::move(out));
  return true;
}

// Closes only the sending side. If the socket were fully closed, further bytes from the client would cause a TCP reset,
// and the client's kernel could drop the answer.
void Connection::on_all_sent() {
  if (protocol_ == nullptr || !protocol_->is_over() || std::exchange(is_finished_, true)) return;
  pause(false);
  waited_ = {};
  end_output();
}

bool Connection::end_input() {
  if (protocol_ == nullptr || is_finished_) return false;
  const bool has_answer = protocol_->end_input();
  return has_answer || queued_bytes() > 0;
}

std::optional<Duration> Connection::silence() const {
  // Never report a spare connection as idle. It is above the port's connection limit, so closing it frees no slot.
  if (is_spare_) return std::nullopt;
  return protocol_ == nullptr || is_finished_ ? std::optional(waited_) : protocol_->silence();
}

bool Connection::is_stalled() {
  const Limits& limits = all_.application().limits();
  count_unread();
  stalled_ = unread_bytes_ > small_backlog_bytes ? stalled_ + limits.check_interval : Duration{};
  return limits.stall_time && stalled_ > *limits.stall_time && all_.unread_bytes() > limits.unread_bytes_max() / 2;
}

void Connection::check(Instant now) {
  const Limits& limits = all_.application().limits();
  if (is_spare_) age_ = age_ + limits.check_interval;
  if (age_ > limits.spare_time) return close({Code::timeout, "the time of a spare connection is over"});
  if (is_stalled()) {
    return close({Code::busy, "closed the connection to " + remote() + ": it has read nothing for " +
                                  std::to_string(stalled_.ns / 1'000'000) + " ms, and other clients need the " +
                                  std::to_string(unread_bytes_) + " bytes of its answers"});
  }
  if (protocol_ != nullptr && !is_finished_) {
    if (!protocol_->check(now)) close({Code::timeout, remote() + " was silent for too long"});
    return;
  }
  waited_ = waited_ + limits.check_interval;
  if (waited_ > limits.request_time) close({Code::timeout, remote() + " was silent for too long"});
}

void Connection::drain_clients() {
  if (protocol_ != nullptr) protocol_->drain_clients();
}

void Connection::stop() {
  if (protocol_ != nullptr) protocol_->stop();
  flush();
}

void Connection::on_closed(const Error& why) {
  const std::unique_ptr<Protocol> destroyed = std::exchange(protocol_, nullptr);
  count_unread();
  own_bytes_.set(0);
  if (why.code == Code::busy || why.code == Code::wrong_owner) all_.log(why.text);
  all_.remove(*this);
}

}  // namespace zraft::http
