// SPDX-License-Identifier: Apache-2.0
//
// See inbound.h.
#include "zraft/host/inbound.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "zraft/host/moved_link.h"
#include "zraft/net/address.h"
#include "zraft/net/frame.h"
#include "zraft/roles/access.h"

namespace zraft::host {
namespace {

constexpr const char* roles_have_changed = "the roles of its client have changed";
constexpr std::size_t hello_bytes_max = std::size_t{4} << 10;

// A host that listens on all interfaces is reached at the address from which it connected.
std::string reachable_at(const std::string& told, const std::string& remote) {
  auto address = net::parse_address(told);
  if (!address || address->port == 0) return {};
  if (address->host != "0.0.0.0" && address->host != "::") return told;
  const auto from = net::parse_address(remote);
  if (!from) return {};
  address->host = from->host;
  return net::to_text(*address);
}

}  // namespace

Host::Inbound::Inbound(Host& host, std::uint64_t id, std::unique_ptr<node::Link> link)
    : host_(host), id_(id), link_(std::move(link)) {
  link_->set_handler(this);
  link_->set_frame_bytes_max(hello_bytes_max);
  node::Loop& loop = host_.seams_.front().loop;
  hello_timer_ = loop.wake_at(loop.now() + host_.options_.hello_timeout,
                              [this] { refuse("no hello arrived within hello_timeout"); });
}

void Host::Inbound::refuse(const std::string& why) {
  if (link_ == nullptr) return;
  host_.say(LogLevel::warning, "closed the connection from " + remote_ + ": " + why);
  close();
}

void Host::Inbound::on_frame(node::FrameKind kind, const SharedBytes& body) {
  if (const Result<> taken = take(kind, body); !taken) refuse(taken.error().text);
}

void Host::Inbound::on_closed(const Error& why) {
    // A closed connection is routine. An invalid frame is not.
  const LogLevel level = why.code == Code::io ? LogLevel::debug : LogLevel::warning;
  host_.say(level, "the connection from " + remote_ + " was closed: " + why.text);
  close();
}

void Host::Inbound::close() {
  host_.seams_.front().loop.cancel(std::exchange(hello_timer_, {}));
  unwatch_all();
  if (fetch_ != nullptr) fetch_->give_up();
  fetch_.reset();
  snapshots_.reset();
  link_.reset();
  // The client that requested a restore cannot learn the result any more, so the restore is undone.
  if (restoring_) host_.serve({.id = 0, .timeout_ms = 0, .body = *std::exchange(restoring_, {})}, [](net::Reply) {});
  host_.drop(id_);
}

Result<> Host::Inbound::take(node::FrameKind kind, const SharedBytes& body) {
  if (!theirs_) {
    if (kind == node::FrameKind::hello) return greet(body);
    return fail(Code::corrupt, "the first frame is not a hello; the sender is not zraft, or its data is corrupt");
  }
  const bool is_host = theirs_->role == net::Hello::Role::host;
  if (kind == node::FrameKind::request && !is_host) return serve(body);
  if (kind == node::FrameKind::bulk) return serve_bulk(body);
  if (kind == node::FrameKind::beat && is_host) {
    const auto beat = net::decode_beat(*body);
    if (!beat) return fail(beat);
    host_.heard_beat(*beat);
    return {};
  }
  if (kind != node::FrameKind::peer || !is_host)
    return fail(Code::corrupt, "it sent an unexpected kind of frame");
  auto frame = net::decode_peer_frame(body);
  if (!frame) return fail(frame);
  if (!is_placed_) place(host_.shard_of(frame->group));
  host_.route(std::move(*frame), id_, sender_);
  return {};
}

// A client of the library works with one group. Another host has a connection for each of its shards, whose groups are
// on one shard here too if both hosts have had the same number of shards.
void Host::Inbound::place(std::size_t shard) {
  is_placed_ = true;
  if (shard == 0) return;
  host_.seams_.front().loop.post([this, shard, life = lifetime_.watch()] {
    if (!life.is_over()) move_to(shard);
  });
}

void Host::Inbound::move_to(std::size_t shard) {
  if (link_ == nullptr || snapshots_ != nullptr || fetch_ != nullptr) return;  // transfers refer to the link
  MovedLink::Known known{.id = id_,
                         .is_host = theirs_->role == net::Hello::Role::host,
                         .is_front_end = is_front_end(),
                         .version = version_,
                         .rights = rights_,
                         .sender = sender_,
                         .load = load_};
  if (MovedLink::move(host_, shard, link_, std::move(known))) shard_ = shard;
}

Result<> Host::Inbound::greet(const SharedBytes& body) {
  auto theirs = net::decode_hello(*body);
  if (!theirs) return fail(theirs);
  // Send our hello even if the versions do not match: it shows the other side why.
  const net::Hello ours = host_.hello();
  link_->send(node::FrameKind::hello, {piece_of(net::encode(ours))});
  const auto version = net::agree(ours, *theirs);
  if (!version) return fail(version);
  version_ = *version;
  // With TLS, a host must have a host certificate that contains its name.
  if (Result<> proved = net::check_identity(*theirs, link_->principal()); !proved) return proved;
  if (Result<> admitted = host_.admit(id_, theirs->role); !admitted) return admitted;
  host_.seams_.front().loop.cancel(std::exchange(hello_timer_, {}));
  link_->set_frame_bytes_max(std::numeric_limits<std::size_t>::max());
  sender_ = {.name = theirs->name,
             .has_proved_name = link_->principal() != nullptr,
             .address = reachable_at(theirs->address, remote_),
             .bulk_address = reachable_at(theirs->bulk_address, remote_)};
  theirs_ = std::move(*theirs);
  rights_ = roles::rights_of(host_.roles_, link_->principal());
  if (!sender_.address.empty()) host_.heard_at(sender_.address);
  return {};
}

Result<> Host::Inbound::serve(const SharedBytes& body) {
  auto request = net::decode_request(*body);
  if (!request) return fail(request);
  const std::uint64_t id = request->id;
  if (load_->requests >= host_.options_.requests_per_link_max) {
    answer(
        {.id = id,
         .error = {Code::busy, "too many requests in progress on this connection (requests_per_link_max is " +
                                   std::to_string(host_.options_.requests_per_link_max) + "); wait for answers first"},
         .leader = {},
         .body = {}});
    return {};
  }
  if (const auto* cancel = std::get_if<net::CancelWatch>(&request->body)) return cancel_watch(*cancel, id);
  if (const Result<> allowed = host_.check(rights_, link_->principal(), remote_, request->body); !allowed) {
    answer({.id = id, .error = allowed.error(), .leader = {}, .body = {}});
    return {};
  }
  roles::sign(rights_, link_->principal(), request->body);
  if (!is_placed_ && is_for_member(request->body)) place(host_.shard_of(roles::group_of(request->body)));
  ++load_->requests;
  Answer done = [this, id, life = lifetime_.watch()](net::Reply reply) {
    if (life.is_over()) return;
    --load_->requests;
    reply.id = id;
    answer(reply);
  };
  if (host_.audit_.includes(link_->principal(), request->body) && !is_front_end()) {
    done = [answer = std::move(done), audited = host_.audited(*link_->principal(), remote_, request->body)](
               net::Reply reply) mutable {
      audited(reply.error);
      answer(std::move(reply));
    };
  }
  if (auto* peer = std::get_if<net::RestorePeer>(&request->body)) {
    restore(std::move(*peer), std::move(done));
  } else if (std::holds_alternative<net::Watch>(request->body)) {
    watch(std::move(*request), std::move(done));
  } else {
    host_.serve(std::move(*request), std::move(done), id_);
  }
  return {};
}

bool Host::Inbound::is_front_end() const {
  const node::Principal* principal = link_->principal();
  return principal != nullptr && principal->may_be_host &&
         std::ranges::find(net::front_ends, theirs_->name) != net::front_ends.end();
}

void Host::Inbound::update_rights() {
  if (!theirs_ || link_ == nullptr) return;
  roles::Rights now = roles::rights_of(host_.roles_, link_->principal());
  if (now == rights_) return;
  const bool were_known = std::exchange(rights_, std::move(now)).kind != roles::Rights::Kind::unknown;
  if (shard_ != 0) MovedLink::set_rights(host_, shard_, id_, rights_);
  if (were_known && (!watches_.empty() || snapshots_ != nullptr)) refuse(roles_have_changed);
}

// A watch that is set after its connection has closed is removed again.
void Host::Inbound::watch(net::Request request, Answer answer) {
  const std::string group = std::get<net::Watch>(request.body).group;
  const session::WatchId watch{id_, request.id};
  host_.serve(
      std::move(request),
      [this, &host = host_, group, watch, host_life = host_.lifetime_.watch(), life = lifetime_.watch(),
       allowed_by = rights_, answer = std::move(answer)](net::Reply reply) mutable {
        const bool is_set = reply.error.code == Code::ok;
        if (life.is_over() || link_ == nullptr) {
          if (!is_set || host_life.is_over()) return;
          // Posted, because the watch is set after this callback has returned.
          return host.seams_.front().loop.post([&host, group, watch, life = host_life] {
            if (!life.is_over()) host.unwatch(group, watch);
          });
        }
        if (is_set) watches_.insert_or_assign(watch.request, group);
        if (is_set && allowed_by != rights_) return refuse(roles_have_changed);
        answer(std::move(reply));
      },
      id_);
}

Result<> Host::Inbound::cancel_watch(const net::CancelWatch& cancel, std::uint64_t id) {
  if (const auto found = watches_.find(cancel.watch); found != watches_.end()) {
    host_.unwatch(found->second, {id_, cancel.watch});
    watches_.erase(found);
  }
  answer({.id = id, .error = {}, .leader = {}, .body = {}});
  return {};
}

void Host::Inbound::tell(const WatchTold& told) {
  const auto found = watches_.find(told.watch.request);
  if (found == watches_.end() || link_ == nullptr) return;  // it has ended, and the client knows
  if (link_->queued_bytes() > host_.options_.watch_queue_bytes_max) return cut_off_watches();
  if (told.is_last) watches_.erase(found);
  send_event(told);
}

// Posted, because the caller may be iterating over its watches.
void Host::Inbound::unwatch_all() {
  if (watches_.empty()) return;
  host_.seams_.front().loop.post(
      [&host = host_, life = host_.lifetime_.watch(), link = id_, watches = std::exchange(watches_, {})] {
        if (life.is_over()) return;
        for (const auto& [request, group] : watches) host.unwatch(group, {link, request});
      });
}

void Host::Inbound::cut_off_watches() {
  host_.say(LogLevel::warning, remote_ + " reads watch events too slowly; its " +
                                   std::to_string(watches_.size()) + " watches were closed");
  for (const auto& [request, group] : watches_) {
    send_event({.watch = {id_, request},
                .what = net::WatchEvent::What::closed,
                .is_last = true,
                .index = {},
                .changes = nullptr,
                .error = {Code::busy, "watch events are read too slowly (watch_queue_bytes_max is reached); "
                                      "watch again from the last index received"}});
  }
  unwatch_all();
}

void Host::Inbound::send_event(const WatchTold& told) {
  net::WatchEvent event{.watch = told.watch.request,
                        .what = told.what,
                        .is_last = told.is_last,
                        .index = told.index,
                        .changes = {},
                        .error = told.error};
  Pieces body = told.changes == nullptr ? Pieces{piece_of(net::encode(event))}
                                        : net::encode(event, host_.encoded(told.changes));
  if (size_of(body) > net::frame_body_max) {
    event.what = net::WatchEvent::What::closed;
    event.is_last = true;
    event.error = {Code::too_large, "one write has changed " + std::to_string(size_of(body)) +
                                        " bytes that are watched, more than a message can have; read them, and watch "
                                        "again"};
    body = {piece_of(net::encode(event))};
    if (const auto found = watches_.extract(told.watch.request); !found.empty()) {
      // Posted, because the caller may be iterating over its watches.
      host_.seams_.front().loop.post(
          [&host = host_, life = host_.lifetime_.watch(), watch = told.watch, group = found.mapped()] {
            if (!life.is_over()) host.unwatch(group, watch);
          });
    }
  }
  link_->send(node::FrameKind::watch_event, std::move(body));
}

void Host::Inbound::restore(net::RestorePeer body, Answer answer) {
  if (restoring_) {
    return answer({.id = 0,
                   .error = {Code::busy, "a restore is in progress on this connection; use a separate connection"},
                   .leader = {},
                   .body = {}});
  }
  restoring_ = net::UndoPeer{.group = body.group, .group_id = body.group_id, .self = body.self};
  host_.restore(std::move(body), id_,
                [this, life = lifetime_.watch(), answer = std::move(answer)](net::Reply reply) mutable {
                  if (!life.is_over()) restoring_.reset();
                  answer(std::move(reply));
                });
}

void Host::Inbound::fetch(snapshots::SnapshotFetcher::Wanted wanted, snapshots::SnapshotFetcher::Done done) {
  if (link_ == nullptr) return done(fail(Code::stopped, "the connection that supplies the snapshot was closed"));
  const Host::Seams& seams = host_.seams_.front();
  wanted.address = remote_;
  const auto tell = [this, group = restoring_ ? restoring_->group : std::string()](LogLevel level,
                                                                                   std::string_view line) {
    host_.say(level, "group " + group + ": " + std::string(line));
  };
  fetch_ = std::make_unique<snapshots::InboundFetch>(
      snapshots::InboundFetch::Seams{.loop = seams.loop, .worker = seams.worker}, *link_, std::move(wanted),
      host_.random_.fork(), tell, std::move(done));
}

Result<> Host::Inbound::serve_bulk(const SharedBytes& body) {
  if (fetch_ != nullptr) return fetch_->on_message(body);
  if (snapshots_ == nullptr) {
    const auto lookup = [this](const net::FetchSnapshot& asked, snapshots::SnapshotSender::Found found) {
      const Result<> allowed = roles::check_snapshot_access(rights_, link_->principal());
      if (allowed) return host_.open_snapshot(asked, std::move(found));
      host_.audit_.add_refusal(remote_, allowed.error());
      found(fail(allowed));
    };
    snapshots_ =
        std::make_unique<snapshots::SnapshotSender>(host_.seams_.front().loop, *link_, host_.bulk_rate_, lookup);
  }
  return snapshots_->on_message(*body);
}

std::optional<snapshots::SnapshotSender::Progress> Host::Inbound::sending() const {
  return snapshots_ == nullptr ? std::nullopt : snapshots_->progress();
}

// Sends nothing if the other side has not read earlier frames yet. The notice will be repeated.
void Host::Inbound::turn_away(const net::TurnedAway& told) {
  if (link_ == nullptr || link_->queued_bytes() > 0) return;
  link_->send(node::FrameKind::turned_away, {piece_of(net::encode(told))});
}

void Host::Inbound::answer(const net::Reply& reply) {
  if (link_ == nullptr) return;
  if (link_->queued_bytes() > host_.options_.link_queue_bytes_max) return refuse(reads_too_slowly);
  link_->send(node::FrameKind::reply, frame_of(reply, version_));
}

}  // namespace zraft::host
