// SPDX-License-Identifier: Apache-2.0
//
// See served_link.h.
#include "zraft/host/links/served_link.h"

#include <utility>

#include "zraft/net/frame.h"

namespace zraft::host {

ServedLink::ServedLink(Links& links, std::size_t shard, std::unique_ptr<node::Link> link, Remote remote)
    : links_(links),
      owning_shard_(shard),
      link_(std::move(link)),
      remote_(std::move(remote)),
      answers_(host_.seams[shard].loop, host_.options,
               {.queued_bytes = [this] { return queued_bytes(); },
                .end_request = [this](net::Reply&& reply) { end_request(std::move(reply)); }}) {}

bool ServedLink::has_too_many_requests() const { return remote_.load->requests >= host_.options.requests_per_link_max; }

bool ServedLink::is_audited(const net::RequestBody& request) const {
  return !remote_.is_front_end && !remote_.caller.requesters().empty() && host_.guard->is_audited(request);
}

// Also gives a query the connection's `is_closed` flag, so that the query can be skipped if its client has gone.
Result<std::shared_ptr<const void>> ServedLink::begin_request(net::Request& request) {
  auto memory = remote_.is_in_budget ? take_memory(host_.options, request.body, remote_.load->requests) : nullptr;
  if (!memory) return memory;
  if (auto* query = std::get_if<net::Query>(&request.body))
    query->is_abandoned = {remote_.load, &remote_.load->is_closed};
  ++remote_.load->requests;
  return memory;
}

Answer ServedLink::answer_of(const net::Request& request, std::shared_ptr<const void> memory) {
  return [this, id = request.id, asked = answers_.note(request, remote_.is_host), memory = std::move(memory),
          life = lifetime_.watch()](net::Reply&& reply) {
    if (life.is_over()) return;
    reply.id = id;
    answers_.answer(asked, std::move(reply));
  };
}

void ServedLink::end_request(net::Reply&& reply) {
  if (!reply.is_early()) --remote_.load->requests;
  send_answer(std::move(reply));
}

void ServedLink::send_answer(net::Reply&& reply) {
  if (link_ == nullptr || (reply.is_early() && remote_.version < versions::v12)) return;
  if (link_->queued_bytes() > host_.options.link_queue_bytes_max) {
    return refuse("it reads its answers too slowly (link_queue_bytes_max is reached)");
  }
  Bytes body = net::encode(reply, remote_.version);
  if (body.size() > net::frame_body_max) {
    if (reply.is_early()) return;
    net::Reply instead = answer_is_too_large(body.size());
    instead.id = reply.id;
    body = net::encode(instead, remote_.version);
  }
  send(node::FrameKind::reply, {piece_of(std::move(body))});
}

void ServedLink::send(node::FrameKind kind, Pieces body) {
  if (link_ == nullptr) return;
  link_->send(kind, std::move(body));
  publish_queue();
}

void ServedLink::on_sent() {
  publish_queue();
  answers_.release();
}

void ServedLink::publish_queue() const {
  if (owning_shard_ != 0) remote_.load->queued_bytes = queued_bytes();
}

}  // namespace zraft::host
