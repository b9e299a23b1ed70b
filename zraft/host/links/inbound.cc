// SPDX-License-Identifier: Apache-2.0
//
// See inbound.h.
#include "zraft/host/links/inbound.h"

#include <limits>
#include <utility>

#include "zraft/host/links/moved_link.h"
#include "zraft/net/address.h"
#include "zraft/roles/access.h"

namespace zraft::host {
namespace {

constexpr std::size_t hello_bytes_max = std::size_t{4} << 10;

// Returns the address at which to reach a host. Normally that is `told`, the listen address that the host has
// announced. If `told` is a wildcard, its IP address is replaced by that of `remote`, the source of the connection.
std::string reachable_at(const std::string& told, const std::string& remote) {
  auto address = net::parse_address(told);
  if (!address || address->port == 0) return {};
  if (address->host != "0.0.0.0" && address->host != "::") return told;
  const auto from = net::parse_address(remote);
  if (!from) return {};
  address->host = from->host;
  return net::to_text(*address);
}

// True if the hello is from another host, or from a client inside a node, such as the one behind its etcd API.
bool is_of_node(const net::Hello& hello) {
  return hello.role == net::Hello::Role::host || hello.origin != net::Origin::outside;
}

}  // namespace

Inbound::Inbound(Links& links, std::uint64_t id, std::unique_ptr<node::Link> link)
    : ServedLink(links, 0, nullptr,
                 {.link = id, .address = link->remote(), .caller = {std::make_shared<node::Principal>(), {}}}) {
  link_ = std::move(link);
  link_->set_handler(this);
  link_->set_frame_bytes_max(hello_bytes_max);
  node::Loop& loop = host_.loop();
  hello_timer_ = loop.wake_at(loop.now() + host_.options.hello_timeout,
                              [this] { refuse("no hello arrived within hello_timeout"); });
}

void Inbound::refuse(const std::string& why) {
  if (link_ == nullptr) return;
  host_.say(LogLevel::warning, "closed the connection from " + remote_.address + ": " + why);
  close();
}

void Inbound::on_frame(node::FrameKind kind, const SharedBytes& body) {
  if (const Result<> taken = take(kind, body); !taken) refuse(taken.error().text);
}

void Inbound::on_closed(const Error& why) {
  if (why.code == Code::bad_request) {  // the other side is an etcd member
    links_.on_call_of_etcd(remote_.address);
    return close();
  }
  // A closed connection is routine, so it is logged at debug level. Other causes, such as an invalid frame, get a
  // warning.
  const LogLevel level = why.code == Code::io ? LogLevel::debug : LogLevel::warning;
  host_.say(level, "the connection from " + remote_.address + " was closed: " + why.text);
  close();
}

void Inbound::close() {
  host_.loop().cancel(std::exchange(hello_timer_, {}));
  remote_.load->is_closed = true;
  watches_.end_all();
  if (fetch_ != nullptr) fetch_->give_up();
  fetch_.reset();
  snapshots_.reset();
  link_.reset();
  // The client that requested a restore cannot learn the result any more, so the restore is undone.
  if (restoring_)
    services_.serve({.body = *std::exchange(restoring_, {})}, {remote_.caller.sender(), {}}, [](const net::Reply&) {});
  links_.drop(remote_.link);
}

Result<> Inbound::take(node::FrameKind kind, const SharedBytes& body) {
  if (!has_greeted_) {
    if (kind == node::FrameKind::hello) return greet(body);
    return fail(Code::corrupt, "the first frame is not a hello; the sender is not zraft, or its data is corrupt");
  }
  const bool is_host = remote_.is_host;
  if (kind == node::FrameKind::request && may_send_requests()) {
    auto request = net::decode_request(*body, body);
    if (!request) return fail(request);
    serve(std::move(*request));
    return {};
  }
  if (kind == node::FrameKind::bulk) return serve_bulk(body);
  if (kind == node::FrameKind::beat && is_host) {
    const auto beat = net::decode_beat(*body);
    if (!beat) return fail(beat);
    // A beat is the periodic heartbeat between two hosts. One shard of the other host has sent it, but it counts for
    // the groups of all shards, so every shard here gets it.
    shards_.at_each([beat = *beat](Shard& shard) {
      if (shard.mesh() != nullptr) shard.mesh()->heard_beat(beat);
    });
    return {};
  }
  if (kind == node::FrameKind::peer && is_host) return route(net::decode_peer_frame(body));
  if (kind != node::FrameKind::peers || !is_host) return fail(Code::corrupt, "it sent an unexpected kind of frame");
  for (BytesView rest = *body; !rest.empty();) {
    if (Result<> routed = route(net::decode_message(net::take_message(rest))); !routed) return routed;
  }
  return {};
}

Result<> Inbound::route(Result<net::PeerFrame> frame) {
  if (!frame) return fail(frame);
  const std::size_t shard = shards_.shard_of(frame->group);
  if (!is_placed_) place(shard);
  if (shard == 0) {
    shards_.all().front()->receive(std::move(*frame), remote_.link, remote_.sender);
  } else {
    shards_.at(shard, [frame = std::move(*frame), link = remote_.link, sender = remote_.sender](Shard& there) mutable {
      there.receive(std::move(frame), link, sender);
    });
  }
  return {};
}

// Moves the connection to `shard`, the target of its first message or request. Later ones probably go there too:
//   - A client of the library works with one group.
//   - Another host opens one connection for each of its shards. If both hosts have had the same number of shards,
//     groups that share a shard on that host also share a shard here.
void Inbound::place(std::size_t shard) {
  is_placed_ = true;
  if (shard == 0) return;
  after_move_.emplace();
  host_.loop().post([this, shard, life = lifetime_.watch()] {
    if (life.is_over()) return;
    // A connection with a snapshot transfer cannot move to another shard, because the transfer holds a reference to
    // `link_`.
    const bool may_move = link_ != nullptr && snapshots_ == nullptr && fetch_ == nullptr;
    if (may_move && MovedLink::move(links_, shard, link_, remote_)) shard_ = shard;
    auto waiting = std::exchange(after_move_, std::nullopt);
    for (LinkWatches::Task& task : *waiting) with_watches(std::move(task));
  });
}

Result<> Inbound::greet(const SharedBytes& body) {
  auto theirs = net::decode_hello(*body);
  if (!theirs) return fail(theirs);
  // Send our hello even if the versions do not match, so that the other side can see why it is refused.
  const net::Hello ours = services_.hello();
  link_->send(node::FrameKind::hello, {piece_of(net::encode(ours))});
  const auto version = net::agree(ours, *theirs);
  if (!version) return fail(version);
  remote_.version = *version;
  // With TLS, a host must have a host certificate that contains its name.
  if (Result<> proved = net::check_identity(*theirs, link_->principal()); !proved) return proved;
  if (Result<> admitted = links_.admit(remote_.link, *theirs, link_->principal() != nullptr); !admitted)
    return admitted;
  host_.loop().cancel(std::exchange(hello_timer_, {}));
  link_->set_frame_bytes_max(std::numeric_limits<std::size_t>::max());
  if (theirs->role == net::Hello::Role::host) link_->set_of_host();
  remote_.sender = {.name = theirs->name,
                    .has_proved_name = link_->principal() != nullptr,
                    .address = reachable_at(theirs->address, remote_.address),
                    .bulk_address = reachable_at(theirs->bulk_address, remote_.address)};
  has_greeted_ = true;
  remote_.is_host = theirs->role == net::Hello::Role::host;
  remote_.is_front_end = link_->principal() != nullptr && link_->principal()->may_be_host && is_of_node(*theirs);
  // Requests from other nodes do not count against the memory limits here, because those nodes already limit the
  // requests of their own clients.
  remote_.is_in_budget =
      (host_.options.request_memory != nullptr || host_.options.memory != nullptr) && !is_of_node(*theirs);
  remote_.caller = caller_of(*theirs);
  rights_ = present_rights();
  if (remote_.sender.address.empty()) return {};
  access_.role_tracker().on_unknown_sender();
  shards_.at_each([sender = remote_.sender](Shard& shard) {
    if (shard.mesh() != nullptr) shard.mesh()->heard_at(sender.address, sender.name);
  });
  return {};
}

void Inbound::serve(net::Request&& request) {
  const std::uint64_t id = request.id;
  if (has_too_many_requests()) {
    const std::string limit = "requests_per_link_max is " + std::to_string(host_.options.requests_per_link_max);
    const std::string why = "too many requests in progress on this connection (" + limit + "); wait for answers first";
    return send_answer({.id = id, .error = {Code::busy, why}});
  }
  if (const auto* cancel = std::get_if<net::CancelWatch>(&request.body)) return cancel_watch(cancel->watch, id);
  const bool is_logged = is_audited(request.body);
  Result<> allowed;
  // Checks the rights of an audited request early, so that a refusal is not logged a second time as the request's
  // result. An audited batch of writes is refused, because the audit log needs a record for each write.
  if (is_logged) {
    const auto early =
        host_.guard->admit(remote_.caller, request.body, host_.loop().now(), shards_.keys_of(request.body));
    if (!early && early.error().code == Code::denied) allowed = fail(early);
    if (allowed && std::holds_alternative<net::SessionWrites>(request.body)) {
      allowed = std::unexpected(roles::only_single_writes());
    }
  }
  auto memory = allowed ? begin_request(request) : fail(allowed);
  if (!memory) return send_answer({.id = id, .error = memory.error()});
  const bool is_watch = std::holds_alternative<net::Watch>(request.body);
  if (!is_placed_ && (is_watch || is_for_member(request.body))) place(shards_.shard_of(roles::group_of(request.body)));
  if (is_watch) return watch(std::move(request), std::move(*memory));
  Answer done = answer_of(request, std::move(*memory));
  if (is_logged) {
    done = [answer = std::move(done),
            audited = host_.guard->audited(*remote_.caller.requesters().front(), request.body,
                                           shards_.keys_of(request.body))](net::Reply reply) mutable {
      audited(reply.error);
      answer(std::move(reply));
    };
  }
  if (!std::holds_alternative<net::RestorePeer>(request.body)) {
    return services_.serve(std::move(request), remote_.caller, std::move(done));
  }
  access_.admit(std::move(request), remote_.caller,
                while_alive(lifetime_, [this, done = std::move(done)](const Result<net::Request>& admitted) mutable {
                  if (!admitted) return done(reply_of(admitted.error()));
                  if (is_open()) restore(std::get<net::RestorePeer>(admitted->body), std::move(done));
                }));
}

// Builds the Caller, the identity whose rights are checked for the requests of this connection.
//   - If the connection has no certificate with a name, a sender's claim to be a node is believed. Nothing is lost by
//     that: anyone who reaches the port could already get all keys by sending Raft messages.
//   - For a front end (a node's HTTP or etcd API), the certificate's common name is cleared. That name identifies the
//     node, not the clients behind the front end.
roles::Caller Inbound::caller_of(const net::Hello& theirs) const {
  const bool speaks_as_node = remote_.is_host || theirs.origin == net::Origin::node;
  if (link_->principal() == nullptr) {
    return {speaks_as_node ? nullptr : std::make_shared<node::Principal>(), {}, remote_.link};
  }
  node::Principal sender = *link_->principal();
  if (remote_.is_front_end) sender.common_name.clear();
  sender.may_be_host = sender.may_be_host && speaks_as_node;
  using Way = net::Requester::Way;
  const Way way = remote_.is_host || remote_.is_front_end ? Way::link_of_node : Way::link;
  return {std::make_shared<node::Principal>(std::move(sender)),
          {std::make_shared<net::Requester>(*link_->principal(), remote_.address, way)},
          remote_.link};
}

roles::Rights Inbound::present_rights() const {
  const net::Requesters& client = remote_.caller.requesters();
  return client.empty() ? roles::Rights() : roles::rights_of(access_.role_tracker().roles(), *client.front());
}

void Inbound::update_rights() {
  if (!has_greeted_ || link_ == nullptr) return;
  roles::Rights now = present_rights();
  if (now == rights_) return;
  const bool were_known = std::exchange(rights_, std::move(now)).kind != roles::Rights::Kind::unknown;
  if (restoring_ && rights_.kind == roles::Rights::Kind::by_rules && !roles::is_admin(rights_)) {
    return refuse(roles_have_changed);
  }
  if (!were_known) return;
  if (snapshots_ != nullptr) return refuse(roles_have_changed);
  with_watches([](LinkWatches* watches) {
    if (watches != nullptr) watches->close_if_any(roles_have_changed);
  });
}

// Watches never move between loops. So if the connection is about to move, the task waits until it has moved.
void Inbound::with_watches(LinkWatches::Task task) {
  if (link_ == nullptr) return task(nullptr);
  if (after_move_) return after_move_->push_back(std::move(task));
  if (shard_ == 0) return task(&watches_);
  shards_.at(shard_, [&moved = links_.moved_to(shard_), id = remote_.link, task = std::move(task)](Shard&) mutable {
    const auto found = moved.find(id);
    task(found == moved.end() ? nullptr : &found->second->watches());
  });
}

void Inbound::watch(net::Request request, std::shared_ptr<const void> memory) {
  const std::size_t shard = shards_.shard_of(roles::group_of(request.body));
  with_watches([request = std::move(request), shard, memory = std::move(memory)](LinkWatches* watches) mutable {
    if (watches != nullptr) watches->set(std::move(request), shard, std::move(memory));
  });
}

// No event of the watch follows the answer, even if the connection has moved: its shard cancels the watch before it
// sends the answer. This holds only if the Watch request itself has been answered already.
void Inbound::cancel_watch(std::uint64_t watch, std::uint64_t request) {
  with_watches([watch](LinkWatches* watches) {
    if (watches != nullptr) watches->cancel(watch);
  });
  send_answer({.id = request});
}

void Inbound::restore(const net::RestorePeer& body, Answer answer) {
  if (restoring_) {
    return answer(reply_of({Code::busy, "a restore is in progress on this connection; use a separate connection"}));
  }
  restoring_ = net::UndoPeer{.group = body.group, .group_id = body.group_id, .self = body.self};
  const auto fetch_here = [this, life = lifetime_.watch()](auto wanted, snapshots::SnapshotFetcher::Done done) {
    if (!life.is_over() && is_open()) return fetch(std::move(wanted), std::move(done));
    done(fail(Code::stopped, "the connection that supplies the snapshot was closed"));
  };
  shards_.restore(body, remote_.caller.sender(), fetch_here,
                  [this, life = lifetime_.watch(), answer = std::move(answer)](net::Reply reply) mutable {
                    if (!life.is_over()) restoring_.reset();
                    answer(std::move(reply));
                  });
}

void Inbound::fetch(snapshots::SnapshotFetcher::Wanted wanted, snapshots::SnapshotFetcher::Done done) {
  wanted.address = remote_.address;
  const auto tell = [this, group = restoring_ ? restoring_->group : std::string()](LogLevel level,
                                                                                   std::string_view line) {
    host_.say(level, "group " + group + ": " + std::string(line));
  };
  fetch_ = std::make_unique<snapshots::InboundFetch>(
      snapshots::InboundFetch::Seams{.loop = host_.loop(), .worker = host_.seams.front().worker}, *link_,
      std::move(wanted), host_.random.fork(), tell, std::move(done));
}

Result<> Inbound::serve_bulk(const SharedBytes& body) {
  if (fetch_ != nullptr) return fetch_->on_message(body);
  if (snapshots_ == nullptr) {
    const auto lookup = [this](const net::FetchSnapshot& asked, snapshots::SnapshotSender::Found found) {
      const std::size_t number = shards_.shard_of(asked.group);
      shards_.at(number, [asked, caller = remote_.caller, found = shards_.to_host(number, std::move(found))](
                             Shard& shard) mutable { shard.open_snapshot(asked, caller, std::move(found)); });
    };
    snapshots_ = std::make_unique<snapshots::SnapshotSender>(host_.loop(), *link_, links_.bulk_rate(), lookup);
  }
  return snapshots_->on_message(*body);
}

std::optional<snapshots::SnapshotSender::Progress> Inbound::sending() const {
  return snapshots_ == nullptr ? std::nullopt : snapshots_->progress();
}

// Tells the sender that no member here accepts its message. Sends nothing if earlier frames are still queued, which is
// safe because the sender's next message triggers the same notice.
void Inbound::turn_away(const net::TurnedAway& told) {
  if (link_ == nullptr || link_->queued_bytes() > 0) return;
  link_->send(node::FrameKind::turned_away, {piece_of(net::encode(told))});
}

}  // namespace zraft::host
