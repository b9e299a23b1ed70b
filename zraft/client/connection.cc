// SPDX-License-Identifier: Apache-2.0
//
// See connection.h.
#include "zraft/client/connection.h"

#include <algorithm>
#include <utility>

#include "zraft/base/versions.h"
#include "zraft/client/local_node.h"
#include "zraft/net/frame.h"

namespace zraft::client {

constexpr std::int64_t ignored_counted_max = 3;

const std::string& AsyncClient::cluster_of(const std::string& host) {
  const LocalNode* const local = settings_.local_node.get();
  return local != nullptr && local->has_address(host) ? local->hello().cluster : connection(host).cluster();
}

const std::string& AsyncClient::node_at(const std::string& host) {
  const LocalNode* const local = settings_.local_node.get();
  return local != nullptr && local->has_address(host) ? local->hello().name : connection(host).node();
}

std::uint64_t AsyncClient::run_at(const std::string& host) { return connection(host).run(); }

net::Hello AsyncClient::Connection::hello() const {
  return net::hello_of_client(session_.settings_.name, session_.settings_.origin);
}

void AsyncClient::Connection::open() {
  if (link_ != nullptr) return;
  opened_ = session_.loop_.now();
  link_ = session_.network_.connect(host_, this);
  link_->send(node::FrameKind::hello, {piece_of(net::encode(hello()))});
}

bool AsyncClient::Connection::is_ignored(Instant now) const {
  return link_ != nullptr && !is_up_ && now - opened_ >= session_.settings_.attempt_timeout * (ignored_ + 1);
}

void AsyncClient::Connection::note_progress(Instant now) {
  const Instant waiting_since = std::min(asked_at_.value_or(now), owed_.empty() ? now : owes_since_);
  if (!is_up_ || now - std::max(waiting_since, moved_) < session_.settings_.attempt_timeout / 8) return;
  const std::uint64_t progress = link_->progress();
  if (std::exchange(progress_, progress) == progress) return;
  moved_ = now;
  if (asked_at_) asked_at_ = now;
}

bool AsyncClient::Connection::is_silent(Instant now) const {
  return is_up_ && asked_at_ && now - *asked_at_ >= session_.settings_.attempt_timeout;
}

std::optional<Instant> AsyncClient::Connection::owes_since() const {
  if (link_ == nullptr) return std::nullopt;
  if (!is_up_) return waiting_.empty() ? std::nullopt : std::optional(opened_);
  return owed_.empty() ? std::nullopt : std::optional(owes_since_);
}

AsyncClient::Connection::Expects AsyncClient::Connection::expects_of(const Request& request) {
  if (request.is_at_local_member) return Expects::nothing;
  if (!request.is_pinned) return request.is_local ? Expects::a_sign : Expects::service;
  const bool is_short = std::holds_alternative<net::GetStatus>(request.body) ||
                        std::holds_alternative<net::GetNodeStatus>(request.body) ||
                        std::holds_alternative<net::CancelWatch>(request.body);
  return is_short ? Expects::a_sign : Expects::nothing;
}

// The version that a host needs for this request.
std::uint16_t AsyncClient::Connection::version_for(const net::RequestBody& body) {
  const auto* start = std::get_if<net::StartPeer>(&body);
  if (start != nullptr) return start->version;
  const auto* change = std::get_if<net::ChangeMembers>(&body);
  if (change != nullptr && change->lost != raft::NodeId{}) return versions::v14;
  if (std::holds_alternative<net::GetNodeStatus>(body) || std::holds_alternative<net::PauseSpare>(body))
    return versions::v14;
  if (std::holds_alternative<net::ReadLog>(body)) return versions::v14;
  if (std::holds_alternative<net::QueryChanges>(body)) return versions::v5;
  if (std::holds_alternative<net::EnsureGroup>(body)) return versions::v13;
  if (std::holds_alternative<net::AwaitStatus>(body)) return versions::v11;
  return std::holds_alternative<net::UpgradeGroup>(body) ? versions::v4 : 0;
}

// Ends a request that cannot be sent, as if the host had refused it.
void AsyncClient::Connection::refuse(std::uint64_t id, Error why) {
  net::Reply reply{.id = id, .error = std::move(why), .leader = {}, .body = {}};
  reply.newest = newest_;
  session_.loop_.post(
      [&session = session_, life = session_.lifetime_.watch(), host = host_, reply = std::move(reply)]() mutable {
        if (!life.is_over()) session.on_reply(host, std::move(reply));
      });
}

void AsyncClient::Connection::send(const net::Request& request, Expects expects) {
  const Instant now = session_.loop_.now();
  if (const std::uint16_t needed = version_for(request.body); newest_ < needed) {
    return refuse(request.id, {Code::unsupported, "this needs version " + std::to_string(needed) + ", and " + host_ +
                                                      " supports only version " + std::to_string(newest_) +
                                                      "; first upgrade zraft on this node"});
  }
  // Every member of the group knows these writes, so this host has none.
  const auto* write = std::get_if<net::SessionWrite>(&request.body);
  const bool is_new = write != nullptr ? write->is_ordered : std::holds_alternative<net::SessionWrites>(request.body);
  if (is_new && newest_ < versions::v11) {
    return refuse(request.id, {Code::not_found, host_ + " has no member of the group " + session_.group()});
  }
  Bytes body = net::encode(request, version_);
  if (body.size() > net::frame_body_max) return refuse(request.id, net::too_large_for_frame(body.size()));
  if (expects != Expects::nothing && !asked_at_) asked_at_ = now;
  if (expects == Expects::service) {
    if (owed_.empty()) owes_since_ = now;
    owed_.insert(owed_.end(), request.id);
  }
  link_->send(node::FrameKind::request, {piece_of(std::move(body))});
}

void AsyncClient::Connection::note_answer() {
  pause_ = {};
  usable_from_ = {};
}

void AsyncClient::Connection::avoid() {
  const Settings& settings = session_.settings_;
  pause_ = pause_.ns == 0 ? settings.pause_min : std::min(pause_ * 2, settings.pause_max);
  // Partly random, so that many clients do not reconnect at the same time.
  usable_from_ = session_.loop_.now() + Duration::nanoseconds(session_.random_.between(pause_.ns / 2, pause_.ns));
}

void AsyncClient::Connection::suspect() {
  const Instant now = session_.loop_.now();
  if (!is_up_ || !may_be_wrong_ || suspected_at_ || now - opened_ < session_.settings_.attempt_timeout) return;
  suspected_at_ = now;
  session_.arm_sweep();
}

void AsyncClient::Connection::leave_if_suspect(bool is_awaited) {
  if (!suspected_at_) return;
  if (is_awaited && session_.loop_.now() - *suspected_at_ < session_.settings_.attempt_timeout * 4) return;
  close({Code::io, host_ + " leads to the node " + node_ + ", which seems to be the wrong one"});
}

void AsyncClient::Connection::close(const Error& why) {
  if (link_ == nullptr) return;
  ignored_ = is_ignored(session_.loop_.now()) ? std::min(ignored_ + 1, ignored_counted_max) : 0;
  progress_ = 0;
  link_.reset();
  is_up_ = false;
  suspected_at_.reset();
  asked_at_.reset();
  owed_.clear();
  avoid();
  session_.on_lost(*this, why);
}

Result<> AsyncClient::Connection::greet(node::FrameKind kind, const SharedBytes& body) {
  if (kind != node::FrameKind::hello)
    return fail(Code::corrupt, host_ + " did not send a hello: check that zraftd listens there");
  const auto theirs = net::decode_hello(*body);
  if (!theirs) return fail(theirs.error().code, host_ + " sent an invalid " + theirs.error().text);
  if (theirs->role != net::Hello::Role::host) return fail(Code::wrong_owner, host_ + " is not a zraft node");
  const auto version = net::agree(hello(), *theirs);
  if (!version) return fail(version.error().code, host_ + ": " + version.error().text);
  version_ = *version;
  newest_ = theirs->version;
  cluster_ = theirs->cluster;
  node_ = theirs->name;
  run_ = theirs->run;
  may_be_wrong_ = !theirs->address.empty() && theirs->address != host_;
  const auto proved = net::check_identity(*theirs, link_->principal());
  if (!proved) return fail(proved.error().code, host_ + ": " + proved.error().text);
  return {};
}

void AsyncClient::Connection::on_frame(node::FrameKind kind, const SharedBytes& body) {
  asked_at_.reset();
  if (!is_up_) {
    if (const auto greeted = greet(kind, body); !greeted) return close(greeted.error());
    is_up_ = true;
    return session_.on_up(*this);
  }
  if (kind == node::FrameKind::watch_event) {
    auto event = net::decode_watch_event(*body);
    if (!event) return close({event.error().code, host_ + " sent an invalid " + event.error().text});
    return session_.on_event(host_, std::move(*event));
  }
  if (kind != node::FrameKind::reply) return close({Code::corrupt, host_ + " sent a frame of an unexpected kind"});
  auto reply = net::decode_reply(*body, version_);
  if (!reply) return close({reply.error().code, host_ + " sent an invalid " + reply.error().text});
  on_reply(std::move(*reply));
}

void AsyncClient::Connection::on_reply(net::Reply&& reply) {
  if (reply.is_early() ? owed_.contains(reply.id) : owed_.erase(reply.id) > 0) owes_since_ = session_.loop_.now();
  reply.newest = newest_;
  note_answer();
  session_.on_reply(host_, std::move(reply));
}

}  // namespace zraft::client
