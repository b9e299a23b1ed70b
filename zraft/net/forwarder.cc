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
Forwarder::Sender sender_of(std::uint64_t id) { return static_cast<Forwarder::Sender>(id >> 32U); }

}  // namespace

void Forwarder::open(node::Link& entries, node::Link& control, std::uint16_t version) {
  entries_ = &entries;
  control_ = &control;
  version_ = version;
}

void Forwarder::close(const std::string& why) {
  as_node_.link.reset();
  as_outsider_.link.reset();
  loop_.cancel(std::exchange(timer_, {}));
  end(0, UINT64_MAX, why);
}

// An older host takes the rights of a client from its hello.
node::Link& Forwarder::link_for(const Request& request, Lane lane) {
  if (version_ >= versions::v12) return lane == Lane::control ? *control_ : *entries_;
  AsClient& client = request.is_of_outsider ? as_outsider_ : as_node_;
  if (client.link == nullptr) {
    client.link = network_.connect(address_, &client);
    const Hello hello = hello_of_client({}, request.is_of_outsider ? Origin::front_end : Origin::node, version_);
    client.link->send(node::FrameKind::hello, {piece_of(encode(hello))});
  }
  return *client.link;
}

void Forwarder::send(Sender sender, Lane lane, Request&& request, Answer answer, Confirm confirm) {
  node::Link& link = link_for(request, lane);
  if (link.queued_bytes() + (lane == Lane::control ? 0 : held_bytes_) > queue_bytes_max_) {
    return refuse(std::move(answer), {Code::busy, "the connection to " + address_ + " is too slow: send less"});
  }
  request.id = id_of(sender, ++last_number_);
  request.is_for_leader = false;  // a request makes one hop
  Bytes body = encode(request, version_);
  if (body.size() > frame_body_max) return refuse(std::move(answer), too_large_for_frame(body.size()));
  const Instant deadline =
      request.timeout_ms == 0 ? Instant::never() : loop_.now() + Duration::milliseconds(request.timeout_ms);
  Held held{.answer = std::move(answer),
            .body = std::move(body),
            .link = &link,
            .deadline = deadline,
            .confirm = std::move(confirm)};
  if (lane == Lane::control || (held_.empty() && !is_behind(link))) return pass_on(request.id, std::move(held));
  held_bytes_ += held.body.size();
  held_.emplace(request.id, std::move(held));
  release();
}

// The entries of other groups alone do not hold a request up.
bool Forwarder::is_behind(const node::Link& link) const {
  return sent_bytes_ > backlog_max && link.queued_bytes() > backlog_max;
}

void Forwarder::pass_on(std::uint64_t id, Held request) {
  sent_bytes_ += request.body.size();
  sent_.emplace(id, Sent{.answer = std::move(request.answer), .bytes = request.body.size()});
  request.link->send(node::FrameKind::request, {piece_of(std::move(request.body))});
}

void Forwarder::release() {
  loop_.cancel(std::exchange(timer_, {}));
  while (!held_.empty()) {
    auto next = held_.lower_bound(id_of(turn_bytes_ < backlog_max ? turn_ : turn_ + 1, 0));
    if (next == held_.end()) next = held_.begin();
    const bool is_late = next->second.deadline <= loop_.now();
    if (!is_late && is_behind(*next->second.link)) {
      if (next->second.deadline != Instant::never())
        timer_ = loop_.wake_at(next->second.deadline, [this] { release(); });
      return;
    }
    auto request = held_.extract(next);
    held_bytes_ -= request.mapped().body.size();
    Result<> may = request.mapped().confirm ? request.mapped().confirm() : Result<>();
    if (is_late) may = fail(Code::timeout, "the connection to " + address_ + " is too slow");
    if (!may) {
      refuse(std::move(request.mapped().answer), std::move(may.error()));
      continue;
    }
    const Sender sender = sender_of(request.key());
    if (std::exchange(turn_, sender) != sender) turn_bytes_ = 0;
    turn_bytes_ += request.mapped().body.size();
    pass_on(request.key(), std::move(request.mapped()));
  }
}

// An answer may send or end other requests, so it is outside of the list while it runs.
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
  for (auto at = held_.lower_bound(first); at != held_.end() && at->first <= last; at = held_.erase(at)) {
    held_bytes_ -= at->second.body.size();
    refuse(std::move(at->second.answer), {Code::timeout_unknown_outcome, why});
  }
}

void Forwarder::refuse(Answer answer, Error why) {
  loop_.post([answer = std::move(answer), why = std::move(why)]() mutable { answer({.error = std::move(why)}); });
}

}  // namespace zraft::net
