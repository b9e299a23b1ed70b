// SPDX-License-Identifier: Apache-2.0
//
// See inbound.h.
#include "zraft/host/inbound.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "zraft/host/account_door.h"
#include "zraft/host/moved_link.h"
#include "zraft/host/role_keeper.h"
#include "zraft/net/address.h"
#include "zraft/net/frame.h"
#include "zraft/roles/access.h"

namespace zraft::host {
namespace {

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

// A front end, or a host that forwards the requests of its own one.
bool is_of_node(const net::Hello& hello) {
  return hello.role == net::Hello::Role::host || hello.origin != net::Origin::outside;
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

// Only the client library sends objects, after its hello.
void Host::Inbound::on_object(std::any& object) {
  takes_objects_ = true;
  serve(std::any_cast<net::Request&&>(std::move(object)));
}

void Host::Inbound::on_closed(const Error& why) {
  if (why.code == Code::bad_request) {  // see net::FrameReader
    host_.on_call_of_etcd(remote_);
    return close();
  }
    // A closed connection is routine. An invalid frame is not.
  const LogLevel level = why.code == Code::io ? LogLevel::debug : LogLevel::warning;
  host_.say(level, "the connection from " + remote_ + " was closed: " + why.text);
  close();
}

void Host::Inbound::close() {
  host_.seams_.front().loop.cancel(std::exchange(hello_timer_, {}));
  load_->is_closed = true;
  watches_.end_all();
  if (fetch_ != nullptr) fetch_->give_up();
  fetch_.reset();
  snapshots_.reset();
  link_.reset();
  // The client that requested a restore cannot learn the result any more, so the restore is undone.
  if (restoring_) host_.serve({.body = *std::exchange(restoring_, {}), .outsider = outsider_}, [](net::Reply) {});
  host_.drop(id_);
}

Result<> Host::Inbound::take(node::FrameKind kind, const SharedBytes& body) {
  if (!theirs_) {
    if (kind == node::FrameKind::hello) return greet(body);
    return fail(Code::corrupt, "the first frame is not a hello; the sender is not zraft, or its data is corrupt");
  }
  const bool is_host = theirs_->role == net::Hello::Role::host;
  if (kind == node::FrameKind::request && (!is_host || version_ >= versions::v12)) {
    auto request = net::decode_request(*body, body);
    if (!request) return fail(request);
    serve(std::move(*request));
    return {};
  }
  if (kind == node::FrameKind::bulk) return serve_bulk(body);
  if (kind == node::FrameKind::beat && is_host) {
    const auto beat = net::decode_beat(*body);
    if (!beat) return fail(beat);
    host_.heard_beat(*beat);
    return {};
  }
  if (kind == node::FrameKind::peer && is_host) return route(net::decode_peer_frame(body));
  if (kind != node::FrameKind::peers || !is_host) return fail(Code::corrupt, "it sent an unexpected kind of frame");
  for (BytesView rest = *body; !rest.empty();) {
    if (Result<> routed = route(net::decode_message(net::take_message(rest))); !routed) return routed;
  }
  return {};
}

Result<> Host::Inbound::route(Result<net::PeerFrame> frame) {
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
  after_move_.emplace();
  host_.seams_.front().loop.post([this, shard, life = lifetime_.watch()] {
    if (life.is_over()) return;
    move_to(shard);
    auto waiting = std::exchange(after_move_, std::nullopt);
    for (LinkWatches::Task& task : *waiting) with_watches(std::move(task));
  });
}

void Host::Inbound::move_to(std::size_t shard) {
  if (link_ == nullptr || snapshots_ != nullptr || fetch_ != nullptr) return;  // transfers refer to the link
  MovedLink::Known known{.id = id_,
                         .remote = remote_,
                         .is_host = theirs_->role == net::Hello::Role::host,
                         .is_front_end = is_front_end(),
                         .is_in_budget = is_in_budget(),
                         .version = version_,
                         .rights = rights_,
                         .outsider = outsider_,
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
  if (Result<> admitted = host_.admit(id_, *theirs, link_->principal() != nullptr); !admitted) return admitted;
  host_.seams_.front().loop.cancel(std::exchange(hello_timer_, {}));
  link_->set_frame_bytes_max(std::numeric_limits<std::size_t>::max());
  if (theirs->role == net::Hello::Role::host) link_->set_of_host();
  sender_ = {.name = theirs->name,
             .has_proved_name = link_->principal() != nullptr,
             .address = reachable_at(theirs->address, remote_),
             .bulk_address = reachable_at(theirs->bulk_address, remote_)};
  theirs_ = std::move(*theirs);
  rights_ = present_rights();
  outsider_ = as_outsider();
  if (!sender_.address.empty()) host_.heard_at(sender_);
  return {};
}

void Host::Inbound::serve(net::Request&& request, bool may_wait) {
  const std::uint64_t id = request.id;
  if (load_->requests >= host_.options_.requests_per_link_max) {
    answer(
        {.id = id,
         .error = {Code::busy, "too many requests in progress on this connection (requests_per_link_max is " +
                                   std::to_string(host_.options_.requests_per_link_max) + "); wait for answers first"},
         .leader = {},
         .body = {}});
    return;
  }
  if (const auto* cancel = std::get_if<net::CancelWatch>(&request.body)) {
    cancel_watch(cancel->watch, id);
    return;
  }
  if (may_wait && needs_look(request.body)) return serve_after_look(std::move(request));
  Result<> allowed = is_open_to_all(request.body) ? Result<>() : check_peers_only();
  if (allowed) allowed = host_.check(rights_, link_->principal(), remote_, request.body);
  const bool is_audited = host_.audit_.includes(link_->principal(), request.body) && !is_front_end();
  if (allowed && is_audited && std::holds_alternative<net::SessionWrites>(request.body)) {
    allowed = std::unexpected(roles::only_single_writes());
  }
  if (!allowed) {
    answer({.id = id, .error = allowed.error(), .leader = {}, .body = {}});
    return;
  }
  auto memory = is_in_budget() ? take_memory(host_.options_, request.body, load_->requests) : nullptr;
  if (!memory) return answer({.id = id, .error = memory.error(), .leader = {}, .body = {}});
  roles::sign(rights_, link_->principal(), request.body);
  // The client may have been an admin only in the past. The roles then end when all their members are destroyed.
  auto* const destruction = std::get_if<net::DestroyPeer>(&request.body);
  if (destruction != nullptr && rights_.kind == roles::Rights::Kind::repairs) destruction->ends_group = false;
  request.outsider = outsider_;
  tie_to_link(request.body, load_);
  const bool is_watch = std::holds_alternative<net::Watch>(request.body);
  if (!is_placed_ && (is_watch || is_for_member(request.body))) place(host_.shard_of(roles::group_of(request.body)));
  ++load_->requests;
  if (is_watch) {
    watch(std::move(request), std::move(*memory));
    return;
  }
  Answer done = [this, id, asked = answers_.note(request, theirs_->role == net::Hello::Role::host),
                 memory = std::move(*memory), life = lifetime_.watch()](net::Reply&& reply) {
    if (life.is_over()) return;
    reply.id = id;
    answers_.answer(asked, std::move(reply));
  };
  if (is_audited) {
    done = [answer = std::move(done), audited = host_.audited(*link_->principal(), remote_, request.body)](
               net::Reply reply) mutable {
      audited(reply.error);
      answer(std::move(reply));
    };
  }
  if (auto* peer = std::get_if<net::RestorePeer>(&request.body)) {
    restore(std::move(*peer), std::move(done));
  } else {
    host_.serve(std::move(request), std::move(done));
  }
}

// True if the rights of the client depend on what the other nodes answer. A client repeats only reads and writes.
bool Host::Inbound::needs_look(const net::RequestBody& request) const {
  if (!host_.role_keeper_->can_look() || !roles::is_checked_by_port(roles::right_of(request).need)) return false;
  return rights_.kind == roles::Rights::Kind::unknown || host_.role_keeper_->must_ask_before(request);
}

void Host::Inbound::serve_after_look(net::Request request) {
  auto memory = is_in_budget() ? take_memory(host_.options_, request.body, load_->requests) : nullptr;
  if (!memory) return answer({.id = request.id, .error = memory.error(), .leader = {}, .body = {}});
  ++load_->requests;
  host_.role_keeper_->after_look([this, life = lifetime_.watch(), request = std::move(request),
                                  memory = std::move(*memory)]() mutable {
    if (life.is_over() || link_ == nullptr) return;
    memory.reset();
    --load_->requests;
    serve(std::move(request), /*may_wait=*/false);
  });
}

// The front ends of nodes limit the requests of their clients themselves.
bool Host::Inbound::is_in_budget() const {
  return (host_.options_.request_memory != nullptr || host_.options_.memory != nullptr) && !is_of_node(*theirs_);
}

bool Host::Inbound::is_front_end() const {
  const node::Principal* principal = link_->principal();
  return principal != nullptr && principal->may_be_host && is_of_node(*theirs_);
}

// Without names in certificates, whoever reaches the port can send Raft messages, and so has all keys anyway. A front
// end has the certificate of its node, which says nothing about its clients.
std::shared_ptr<const node::Principal> Host::Inbound::as_outsider() const {
  const bool speaks_as_node = theirs_->role == net::Hello::Role::host || theirs_->origin == net::Origin::node;
  if (link_->principal() == nullptr) return speaks_as_node ? nullptr : std::make_shared<node::Principal>();
  node::Principal client = *link_->principal();
  if (is_front_end()) client.common_name.clear();
  client.may_be_host = client.may_be_host && speaks_as_node;
  return std::make_shared<node::Principal>(std::move(client));
}

Result<> Host::Inbound::check_peers_only() const {
  if (!host_.options_.serves_only_peers || outsider_ == nullptr || outsider_->may_be_host) return {};
  return fail(Code::denied, "this port of node " + host_.options_.name +
                                " serves only other nodes (peers_only); use etcdctl with a client URL");
}

roles::Rights Host::Inbound::present_rights() const {
  return roles::rights_of(host_.roles_, link_->principal(), theirs_->role == net::Hello::Role::host || is_front_end());
}

void Host::Inbound::update_rights() {
  if (!theirs_ || link_ == nullptr) return;
  roles::Rights now = present_rights();
  if (now == rights_) return;
  const bool were_known = std::exchange(rights_, std::move(now)).kind != roles::Rights::Kind::unknown;
  if (shard_ != 0) MovedLink::set_rights(host_, shard_, id_, rights_);
  if (!were_known) return;
  if (snapshots_ != nullptr) return refuse(roles_have_changed);
  with_watches([](LinkWatches* watches) {
    if (watches != nullptr) watches->close_if_any(roles_have_changed);
  });
}

// Watches never move. Those of a connection that is about to move wait until it has arrived.
void Host::Inbound::with_watches(LinkWatches::Task task) {
  if (link_ == nullptr) return task(nullptr);
  if (after_move_) return after_move_->push_back(std::move(task));
  if (shard_ == 0) return task(&watches_);
  MovedLink::with_watches(host_, shard_, id_, std::move(task));
}

void Host::Inbound::watch(net::Request request, std::shared_ptr<const void> memory) {
  const std::size_t shard = host_.shard_of(roles::group_of(request.body));
  with_watches([request = std::move(request), shard, memory = std::move(memory)](LinkWatches* watches) mutable {
    if (watches != nullptr) watches->set(std::move(request), shard, std::move(memory));
  });
}

// A moved connection sends the answer after it has cancelled the watch, so no event follows the answer.
void Host::Inbound::cancel_watch(std::uint64_t watch, std::uint64_t request) {
  with_watches([watch](LinkWatches* watches) {
    if (watches != nullptr) watches->cancel(watch);
  });
  answer({.id = request, .error = {}, .leader = {}, .body = {}});
}

void Host::Inbound::restore(net::RestorePeer body, Answer answer) {
  if (restoring_) {
    return answer({.id = 0,
                   .error = {Code::busy, "a restore is in progress on this connection; use a separate connection"},
                   .leader = {},
                   .body = {}});
  }
  restoring_ = net::UndoPeer{.group = body.group, .group_id = body.group_id, .self = body.self};
  host_.restore(std::move(body), id_, outsider_,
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
      Result<> allowed = check_peers_only();
      roles::Rights rights = rights_;
      // A group must repair itself while the roles are unknown. For that, the newest ones on the disk count, if any.
      if (rights.kind == roles::Rights::Kind::unknown && theirs_->role == net::Hello::Role::host &&
          !host_.roles_.roles.empty()) {
        roles::KnownRoles newest = host_.roles_;
        newest.state = roles::KnownRoles::State::known;
        rights = roles::rights_of(newest, link_->principal(), /*speaks_as_host=*/true);
      }
      if (allowed) allowed = roles::check_snapshot_access(rights, link_->principal());
      if (allowed) return host_.open_snapshot(asked, outsider_, std::move(found));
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

void Host::Inbound::send(node::FrameKind kind, Pieces body) {
  if (link_ != nullptr) link_->send(kind, std::move(body));
}

void Host::Inbound::end_request(net::Reply&& reply) {
  if (!reply.is_early()) --load_->requests;
  answer(std::move(reply));
}

void Host::Inbound::answer(net::Reply&& reply) {
  if (link_ == nullptr) return;
  if (link_->queued_bytes() > host_.options_.link_queue_bytes_max) return refuse(reads_too_slowly);
  send_reply(*link_, std::move(reply), version_, takes_objects_);
}

}  // namespace zraft::host
