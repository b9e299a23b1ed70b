// SPDX-License-Identifier: Apache-2.0
//
// See forwarder.h.
#include "zraft/net/forwarder.h"

#include <utility>

#include "zraft/base/versions.h"
#include "zraft/net/frame.h"

namespace zraft::net {
namespace {

std::uint64_t id_of(Forwarder::Sender sender, std::uint32_t number) { return (std::uint64_t{sender} << 32U) | number; }

}  // namespace

void Forwarder::open(node::Link& entries, node::Link& control, std::uint16_t version) {
  entries_ = &entries;
  control_ = &control;
  version_ = version;
}

void Forwarder::close(const std::string& why) {
  as_node_.link.reset();
  as_front_end_.link.reset();
  loop_.cancel(std::exchange(timer_, {}));
  end(0, UINT64_MAX, why);
}

// Returns the link on which to send this request. Before protocol version 12, the other host grants rights per link,
// based on the link's hello message. Requests of clients and the node's own requests then need separate links.
node::Link& Forwarder::link_for(const Request& request, Lane lane) {
  if (version_ >= versions::v12) return lane == Lane::control ? *control_ : *entries_;
  AsClient& client = request.is_from_client ? as_front_end_ : as_node_;
  if (client.link == nullptr) {
    client.link = network_.connect(address_, &client);
    const Hello hello = hello_of_client({}, request.is_from_client ? Origin::front_end : Origin::node, version_);
    client.link->send(node::FrameKind::hello, {piece_of(encode(hello))});
  }
  return *client.link;
}

void Forwarder::send(Sender sender, Lane lane, Request&& request, Answer answer, Confirm confirm) {
  node::Link& link = link_for(request, lane);
  const auto is_too_slow = [this] {
    return Error{Code::busy, "the connection to " + address_ + " is too slow: send less"};
  };
  if (link.queued_bytes() > queue_bytes_max_) return refuse(std::move(answer), is_too_slow());
  request.id = id_of(sender, ++last_number_);
  request.is_for_leader = false;  // the receiver must not forward the request again
  Bytes body = encode(request, version_);
  if (body.size() > frame_body_max) return refuse(std::move(answer), too_large_for_frame(body.size()));
  const Instant deadline =
      request.timeout_ms == 0 ? Instant::never() : loop_.now() + Duration::milliseconds(request.timeout_ms);
  const std::size_t bytes = body.size();
  Held held{.id = request.id,
            .answer = std::move(answer),
            .body = std::move(body),
            .link = &link,
            .deadline = deadline,
            .confirm = std::move(confirm)};
  if (lane == Lane::control || (held_.empty() && !is_behind(link))) return pass_on(std::move(held));
  Flow flow = flow_of(request.body);
  flow.group = sender;
  held_.push(flow, bytes, std::move(held));
  while (!held_.empty() && link.queued_bytes() + held_.bytes() - held_.back().body.size() > queue_bytes_max_) {
    refuse(held_.pop_back().answer, is_too_slow());
  }
  release();
}

// True if new requests must wait here instead of being queued on the link. They wait only if the link's send queue is
// long and many bytes of forwarded requests are unanswered. Without the second condition, the log entries of other
// groups in that queue would be enough to hold requests back.
bool Forwarder::is_behind(const node::Link& link) const {
  return sent_bytes_ > backlog_max && link.queued_bytes() > backlog_max;
}

void Forwarder::pass_on(Held request) {
  sent_bytes_ += request.body.size();
  sent_.emplace(request.id, Sent{.answer = std::move(request.answer), .bytes = request.body.size()});
  request.link->send(node::FrameKind::request, {piece_of(std::move(request.body))});
}

void Forwarder::release() {
  loop_.cancel(std::exchange(timer_, {}));
  while (!held_.empty()) {
    const Instant deadline = held_.front().deadline;
    const bool is_late = deadline <= loop_.now();
    if (!is_late && is_behind(*held_.front().link)) {
      if (deadline != Instant::never()) timer_ = loop_.wake_at(deadline, [this] { release(); });
      return;
    }
    Held request = held_.pop_front();
    Result<> may = request.confirm ? request.confirm() : Result<>();
    if (is_late) may = fail(Code::timeout, "the connection to " + address_ + " is too slow");
    may ? pass_on(std::move(request)) : refuse(std::move(request.answer), std::move(may.error()));
  }
}

// Passes a reply to its request's Answer callback. The request is taken out of `sent_` first, because the callback may
// change `sent_` by sending or ending other requests.
Result<> Forwarder::take(const SharedBytes& body) {
  auto reply = decode_reply(*body, version_);
  if (!reply) return fail(reply.error().code, address_ + " sent an invalid " + reply.error().text);
  auto request = sent_.extract(reply->id);
  if (request.empty()) return {};
  sent_bytes_ -= std::exchange(request.mapped().bytes, 0);
  release();
  const bool goes_on = reply->is_early();
  request.mapped().answer(std::move(*reply));
  if (goes_on) sent_.insert(std::move(request));
  return {};
}

void Forwarder::give_up(Sender sender, const std::string& why) {
  end(id_of(sender, 0), id_of(sender, UINT32_MAX), why);
  release();
}

void Forwarder::AsClient::on_frame(node::FrameKind kind, const SharedBytes& body) {
  Result<> taken = fail(Code::corrupt, owner.address_ + " sent an unexpected frame");
  if (kind == node::FrameKind::reply) taken = owner.take(body);
  if (kind == node::FrameKind::hello) {
    const auto theirs = decode_hello(*body);
    if (theirs && theirs->role == Hello::Role::host) taken = check_identity(*theirs, link->principal());
  }
  if (!taken) on_closed(taken.error());
}

void Forwarder::AsClient::on_closed(const Error& why) { owner.close(why.text); }

void Forwarder::end(std::uint64_t first, std::uint64_t last, const std::string& why) {
  for (auto at = sent_.lower_bound(first); at != sent_.end() && at->first <= last; at = sent_.erase(at)) {
    sent_bytes_ -= at->second.bytes;
    refuse(std::move(at->second.answer), {Code::timeout_unknown_outcome, why});
  }
  for (Held& request : held_.take_if([=](const Held& one) { return first <= one.id && one.id <= last; })) {
    refuse(std::move(request.answer), {Code::timeout_unknown_outcome, why});
  }
}

void Forwarder::refuse(Answer answer, Error why) {
  loop_.post([answer = std::move(answer), why = std::move(why)]() mutable { answer({.error = std::move(why)}); });
}

}  // namespace zraft::net
