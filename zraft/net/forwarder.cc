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
  as_outsider_.link.reset();
  end(waiting_.begin(), waiting_.end(), why);
}

// An older host takes the rights of a client from its name.
node::Link& Forwarder::link_for(const Request& request, Lane lane) {
  if (version_ >= versions::v12) return lane == Lane::control ? *control_ : *entries_;
  AsClient& client = request.is_of_outsider ? as_outsider_ : as_node_;
  if (client.link == nullptr) {
    client.link = network_.connect(address_, &client);
    const char* const name = request.is_of_outsider ? http_front_end : etcd_front_end;
    const Hello hello{.version = version_, .role = Hello::Role::client, .name = name};
    client.link->send(node::FrameKind::hello, {piece_of(encode(hello))});
  }
  return *client.link;
}

void Forwarder::send(Sender sender, Lane lane, Request&& request, Answer answer) {
  node::Link& link = link_for(request, lane);
  if (link.queued_bytes() > queue_bytes_max_) {
    return refuse(std::move(answer), {Code::busy, "the connection to " + address_ + " is too slow: send less"});
  }
  request.id = id_of(sender, ++last_number_);
  request.is_for_leader = false;  // a request makes one hop
  Bytes body = encode(request, version_);
  if (body.size() > frame_body_max) return refuse(std::move(answer), too_large_for_frame(body.size()));
  waiting_.insert_or_assign(request.id, std::move(answer));
  link.send(node::FrameKind::request, {piece_of(std::move(body))});
}

// An answer may send or end other requests, so it is outside of the list while it runs.
Result<> Forwarder::take(const SharedBytes& body) {
  auto reply = decode_reply(*body, version_);
  if (!reply) return fail(reply.error().code, address_ + " sent an invalid " + reply.error().text);
  auto request = waiting_.extract(reply->id);
  if (request.empty()) return {};
  const bool goes_on = reply->is_early();
  request.mapped()(std::move(*reply));
  if (goes_on) waiting_.insert(std::move(request));
  return {};
}

void Forwarder::give_up(Sender sender, const std::string& why) {
  end(waiting_.lower_bound(id_of(sender, 0)), waiting_.upper_bound(id_of(sender, UINT32_MAX)), why);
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

void Forwarder::end(Waiting::iterator first, Waiting::iterator last, const std::string& why) {
  for (auto at = first; at != last; ++at) refuse(std::move(at->second), {Code::timeout_unknown_outcome, why});
  waiting_.erase(first, last);
}

void Forwarder::refuse(Answer answer, Error why) {
  loop_.post([answer = std::move(answer), why = std::move(why)]() mutable { answer({.error = std::move(why)}); });
}

}  // namespace zraft::net
