// SPDX-License-Identifier: Apache-2.0
//
// See large_answers.h.
#include "zraft/host/links/large_answers.h"

#include <utility>
#include <variant>

#include "zraft/base/checksum.h"
#include "zraft/host/links/link_rules.h"
#include "zraft/net/forwarder.h"
#include "zraft/roles/access.h"

namespace zraft::host {

std::size_t bytes_of_answer(const net::Reply& reply) {
  if (const auto* data = std::get_if<net::Data>(&reply.body)) return data->data.size();
  const net::Results* const results = reply.results();
  if (results == nullptr) return 0;
  std::size_t bytes = 0;
  for (const node::Settled& one : results->each) bytes += one.result.size();
  return bytes;
}

net::Reply too_many_large_answers() {
  return {.error = {Code::busy, "too many large answers wait on this connection; ask for fewer at a time"}};
}

LargeAnswers::Asked LargeAnswers::note(const net::Request& request, bool is_of_host) const {
  Asked asked{.is_of_host = is_of_host,
              .is_query = std::holds_alternative<net::Query>(request.body) ||
                          std::holds_alternative<net::ReadLog>(request.body)};
  if (is_of_host && asked.is_query && request.timeout_ms != 0) {
    asked.deadline = loop_.now() + Duration::milliseconds(request.timeout_ms);
  }
  if (is_of_host) {
    asked.flow = net::flow_of(request.body);
    asked.flow.group = crc32c(roles::group_of(request.body));
  }
  return asked;
}

// Large answers must not overflow the send queue of a connection from another host: that would close the connection,
// which also carries Raft messages. So if the answer to a query could fill the queue, `busy` is sent instead. The
// answer to a write cannot be refused, because the write has already happened. If that answer could fill the queue, it
// goes straight to the connection, which enforces its own limit.
void LargeAnswers::answer(const Asked& asked, net::Reply&& reply) {
  const std::size_t bytes = asked.is_of_host || asked.is_query ? bytes_of_answer(reply) : 0;
  if (bytes <= small_message_bytes) return connection_.end_request(std::move(reply));
  const std::size_t waiting = connection_.queued_bytes() + held_.bytes();
  const bool is_half_full = asked.is_of_host && waiting > 0 && waiting + bytes > options_.link_queue_bytes_max / 2;
  const bool has_many = options_.query_queue_bytes_max != 0 && waiting > options_.query_queue_bytes_max;
  if (asked.is_query && (is_half_full || has_many)) {
    return connection_.end_request({.id = reply.id, .error = too_many_large_answers().error});
  }
  const bool is_behind = !held_.empty() || waiting > net::Forwarder::backlog_max;
  if (!asked.is_of_host || !is_behind || is_half_full) return connection_.end_request(std::move(reply));
  // A preliminary reply can be dropped, because the final reply to the same request repeats its results.
  if (reply.is_early()) return;
  held_.push(asked.flow, bytes, {.reply = std::move(reply), .deadline = asked.deadline});
  release();
}

void LargeAnswers::release() {
  if (held_.empty()) return;
  loop_.cancel(std::exchange(timer_, {}));
  const auto life = lifetime_.watch();
  while (!held_.empty()) {
    const bool is_late = held_.front().deadline <= loop_.now();
    if (!is_late && connection_.queued_bytes() > net::Forwarder::backlog_max) break;
    net::Reply reply = held_.pop_front().reply;
    if (is_late) reply = {.id = reply.id, .error = {Code::timeout, "the connection is too slow for the answer"}};
    connection_.end_request(std::move(reply));
    if (life.is_over()) return;
  }
  if (held_.empty() || held_.front().deadline == Instant::never()) return;
  timer_ = loop_.wake_at(held_.front().deadline, [this] { release(); });
}

}  // namespace zraft::host
