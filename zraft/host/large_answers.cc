// SPDX-License-Identifier: Apache-2.0
//
// See large_answers.h.
#include "zraft/host/large_answers.h"

#include <utility>
#include <variant>

#include "zraft/host/link_rules.h"
#include "zraft/net/forwarder.h"

namespace zraft::host {
namespace {

std::size_t bytes_of_answer(const net::Reply& reply) {
  const auto* data = std::get_if<net::Data>(&reply.body);
  return data == nullptr ? 0 : data->data.size();
}

}  // namespace

Instant LargeAnswers::deadline_of(std::uint32_t timeout_ms) const {
  return timeout_ms == 0 ? Instant::never() : loop_.now() + Duration::milliseconds(timeout_ms);
}

// The link of a host carries Raft too, so forwarded queries must never make it close.
void LargeAnswers::end_query(net::Reply&& reply, bool is_of_host, Instant deadline) {
  const std::size_t bytes = bytes_of_answer(reply);
  if (bytes <= small_message_bytes) return connection_.end_request(std::move(reply));
  const std::size_t waiting = connection_.queued_bytes() + held_bytes_;
  const bool is_full = (options_.query_queue_bytes_max != 0 && waiting > options_.query_queue_bytes_max) ||
                       (is_of_host && waiting > 0 && waiting + bytes > options_.link_queue_bytes_max / 2);
  if (is_full) {
    return connection_.end_request(
        {.id = reply.id,
         .error = {Code::busy, "too many large answers wait on this connection; ask for fewer at a time"}});
  }
  if (!is_of_host) return connection_.end_request(std::move(reply));
  held_bytes_ += bytes;
  held_.push_back({.reply = std::move(reply), .deadline = deadline});
  release();
}

void LargeAnswers::release() {
  const auto life = lifetime_.watch();
  while (!held_.empty()) {
    const bool is_late = held_.front().deadline <= loop_.now();
    if (!is_late && connection_.queued_bytes() > net::Forwarder::backlog_max) break;
    net::Reply reply = std::move(held_.front().reply);
    held_.pop_front();
    held_bytes_ -= bytes_of_answer(reply);
    if (is_late) reply = {.id = reply.id, .error = {Code::timeout, "the connection is too slow for the answer"}};
    connection_.end_request(std::move(reply));
    if (life.is_over()) return;
  }
  if (held_.empty() || timer_ != node::TimerId{}) return;
  timer_ = loop_.wake_at(loop_.now() + net::Forwarder::pause_while_behind, [this] {
    timer_ = {};
    release();
  });
}

}  // namespace zraft::host
