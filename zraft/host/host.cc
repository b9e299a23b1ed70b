// SPDX-License-Identifier: Apache-2.0
//
// Opens a host, and passes frames and requests to the shards and answers back. The host listens before its groups are
// loaded, so that early requests get the answer `loading`.
#include "zraft/host/host.h"

#include <algorithm>
#include <utility>

#include "zraft/base/versions.h"
#include "zraft/client/async_client.h"
#include "zraft/host/forming/formations.h"
#include "zraft/host/forming/spares.h"
#include "zraft/host/inbound.h"
#include "zraft/host/links/link_rules.h"
#include "zraft/host/links/link_watches.h"
#include "zraft/host/links/moved_link.h"
#include "zraft/host/role_keeper.h"
#include "zraft/host/store/store_keeper.h"
#include "zraft/net/address.h"
#include "zraft/roles/access.h"

namespace zraft::host {
namespace {

constexpr Duration hand_over_max = Duration::seconds(10);
constexpr Duration farewell = Duration::milliseconds(50);

// These requests create or remove members, so all shards must be loaded first.
bool is_of_creation(const net::RequestBody& body) {
  return std::holds_alternative<net::CheckPeer>(body) || std::holds_alternative<net::StartPeer>(body) ||
         std::holds_alternative<net::UndoPeer>(body) || std::holds_alternative<net::DestroyPeer>(body);
}

Options with_defaults(Options options) {
  if (options.heartbeat_interval.ns == 0) options.heartbeat_interval = options.election_timeout / 5;
  if (options.request_timeout.ns == 0) options.request_timeout = options.election_timeout * 2;
  // A slow watcher should lose its watches, but not its connection.
  options.watch_queue_bytes_max = std::min(options.watch_queue_bytes_max, options.link_queue_bytes_max / 2);
  if (options.entries_compared == 0) options.entries_compared = session::entries_compared;
  if (options.version == 0) options.version = versions::newest;
  if (versions::is_unreleased(options.version)) options.version = versions::v5;
  if (options.quiesce_after.ns == 0) options.quiesce_after = options.election_timeout * 2;
  return options;
}

std::shared_ptr<SharedRoom> room_of(const Options& options) {
  if (options.quota_bytes == 0) return nullptr;
  return std::make_shared<SharedRoom>(options.quota_bytes,
                                      options.memory == nullptr ? nullptr : options.memory->account);
}

}  // namespace

std::vector<Error> problems_of(const Options& options) {
  std::vector<Error> problems;
  const auto expect = [&problems](bool holds, const std::string& text) {
    if (!holds) problems.push_back({Code::bad_request, text});
  };
  expect(net::is_name(options.name),
         "invalid name \"" + options.name + "\": use 1 to 64 of the characters a-z A-Z 0-9 . _ -");
  expect(options.cluster.empty() || net::is_name(options.cluster),
         "invalid cluster \"" + options.cluster + "\": use 1 to 64 of the characters a-z A-Z 0-9 . _ -");
  const auto address = net::parse_address(options.listen);
  if (!address) expect(false, "listen: " + address.error().text);
  if (!options.snapshot_listen.empty()) {
    const auto bulk = net::parse_address(options.snapshot_listen);
    if (!bulk) expect(false, "snapshot_listen: " + bulk.error().text);
  }
  expect(options.election_timeout >= Duration::milliseconds(10),
         "election_timeout is less than 10 ms; set it to at least ten times the network round trip");
  expect(options.heartbeat_interval * 2 <= options.election_timeout,
         "heartbeat_interval is more than half of election_timeout; set it to a fifth");
  expect(options.command_bytes_max > 0 && options.command_bytes_max <= raft::record_payload_max,
         "command_bytes_max is " + std::to_string(options.command_bytes_max) + "; it must be from 1 to " +
             std::to_string(raft::record_payload_max));
  for (const std::string& spare : options.spares) {
    if (const auto peer = net::parse_peer(spare); !peer) expect(false, "spares: " + peer.error().text);
  }
  expect(options.spares.empty() || options.spare_after >= options.election_timeout * 4,
         "spare_after is less than four election timeouts; set it to more than a restart of a node takes");
  return problems;
}

Host::Host(std::vector<Seams> seams, Options options, Backends backends, LogSink log_sink, Watcher* watcher)
    : context_{.seams = std::move(seams),
               .options = with_defaults(options),
               .backends = std::move(backends),
               .log_sink = std::move(log_sink),
               .watcher = watcher,
               .room = room_of(options)},
      moved_(seams_.size()),
      audit_(seams_.front().loop, options_.audit, context_.log_sink),
      bulk_rate_(seams_.front().loop, options_.snapshot_rate),
      last_told_(seams_.size()) {}

Host::~Host() {
  port_->close();
  spares_.reset();
  checker_.reset();
  listener_.reset();
  bulk_listener_.reset();
  inbound_.clear();
  for (auto& links : moved_) links.clear();
  shards_.clear();
  formations_.reset();
  role_keeper_.reset();
}

Result<std::unique_ptr<Host>> Host::open(std::vector<Seams> seams, Options options, Backends backends,
                                         LogSink log_sink, Watcher* watcher) {
  std::unique_ptr<Host> host(
      new Host(std::move(seams), std::move(options), std::move(backends), std::move(log_sink), watcher));
  if (Result<> started = host->start(); !started) return fail(started);
  return host;
}

Result<> Host::start() {
  const std::vector<Error> problems = problems_of(options_);
  if (!problems.empty()) return std::unexpected(problems.front());
  if (Result<> good = check_shards(); !good) return good;
  if (Result<> opened = open_shards(); !opened) return opened;
  std::vector<std::string> story;
  auto destroyed = directories::Destroyed::read(seams_.front().files, story);
  if (!destroyed) return fail(destroyed);
  for (const std::string& line : story) say(LogLevel::warning, line);
  formations_ = std::make_unique<Formations>(*this, std::move(*destroyed));
  role_keeper_ = std::make_unique<RoleKeeper>(*this);
  if (Result<> opened = role_keeper_->open(); !opened) return opened;
  if (!options_.spares.empty()) spares_ = std::make_unique<Spares>(*this);
  auto listener = listen(options_.listen);
  if (!listener) return fail(listener);
  listener_ = std::move(*listener);
  if (!options_.snapshot_listen.empty()) {
    auto bulk_listener = listen(options_.snapshot_listen);
    if (!bulk_listener) return fail(bulk_listener);
    bulk_listener_ = std::move(*bulk_listener);
  }
  say(LogLevel::info, options_.name + " listens on " + address() +
                          (bulk_listener_ == nullptr ? "" : ", and on " + bulk_address() + " for snapshots"));
  LocalPort::Facts facts{.hello = hello(),
                         .address = address(),
                         .election_timeout = options_.election_timeout,
                         .query_queue_bytes_max = options_.query_queue_bytes_max,
                         .serves_only_peers = options_.serves_only_peers,
                         .names_nodes = seams_.front().names_nodes,
                         .shards = {}};
  if (options_.memory != nullptr && options_.memory->account != nullptr) {
    facts.posted_bytes_max = std::min(facts.posted_bytes_max, 2 * options_.memory->command_bytes_max());
  }
  for (const Seams& seams : seams_) facts.shards.push_back({&seams.loop, &seams.network});
  port_->open(*this, std::move(facts));
  loading_ = shards_.size();
  for (std::size_t number = 0; number < shards_.size(); ++number) {
    at(number, [this, number, life = lifetime_.watch(), ours = hello()](Shard& shard) {
      shard.load(ours, [this, number, life](Result<> loaded) {
        at_home(number, life, [this, loaded = std::move(loaded)] { on_shard_loaded(loaded); });
      });
    });
  }
  return {};
}

// Refuses a number of shards that would leave out existing groups.
Result<> Host::check_shards() const {
  if (seams_.empty() || seams_.size() > directories::shards_max) {
    return fail(Code::bad_request, "the number of shards must be from 1 to " + std::to_string(directories::shards_max));
  }
  for (std::size_t beyond = directories::shards_max; beyond > seams_.size(); --beyond) {
    const auto catalogue =
        directories::read_catalogue(seams_.front().files, directories::directory_of_shard(beyond - 1));
    if (!catalogue) return fail(catalogue);
    if (catalogue->empty()) continue;
    return fail(Code::bad_request, "shards is " + std::to_string(seams_.size()) + ", but this data uses " +
                                       std::to_string(beyond) + " shards; set shards to " + std::to_string(beyond) +
                                       " or more");
  }
  return {};
}

Result<> Host::open_shards() {
  for (std::size_t number = 0; number < seams_.size(); ++number) {
    ShardEvents events;
    events.failed = [this, number, life = lifetime_.watch()](const Error& why) {
      at_home(number, life, [this, why] { on_failed(why); });
    };
    events.turn_away = [this, number, life = lifetime_.watch()](std::uint64_t link, net::TurnedAway told) {
      at_home(number, life, [this, link, told = std::move(told)] { turn_away(link, told); });
    };
    events.tell_watch = [this, number](const WatchTold& told) { LinkWatches::deliver(*this, number, told); };
    events.roles_read = [this, number, life = lifetime_.watch()](roles::KnownRoles roles) {
      at_home(number, life, [this, roles = std::move(roles)]() mutable { role_keeper_->on_report(std::move(roles)); });
    };
    events.roots_read = [this, number, life = lifetime_.watch()](raft::GroupId group, std::vector<Bytes> users) {
      at_home(number, life, [this, group, users = std::move(users)] { role_keeper_->on_roots(group, users); });
    };
    events.member_runs = [this, number, life = lifetime_.watch()](const std::string& group, KeyFinder keys) {
      at_home(number, life, [this, group, keys] {
        if (const auto place = places_.find(group); place != places_.end()) place->second.keys = keys;
      });
    };
    auto opened = Shard::open(context_, number, random_.fork(), std::move(events));
    if (!opened) return fail(opened);
    shards_.push_back(std::move(*opened));
  }
  for (std::size_t number = 0; number < shards_.size(); ++number) {
    for (const directories::CatalogueEntry& entry : shards_[number]->catalogue()) {
      places_.try_emplace(entry.group, Place{.shard = number, .ids = {}}).first->second.ids.insert(entry.group_id);
      shards_by_id_.try_emplace(entry.group_id, number);
      port_->set_shard(entry.group, places_.at(entry.group).shard);
    }
  }
  return {};
}

void Host::on_shard_loaded(const Result<>& loaded) {
  if (has_failed_) return;
  if (!loaded) {
    has_failed_ = true;
    if (options_.on_loaded) options_.on_loaded(loaded);
    return;
  }
  if (--loading_ > 0) return;
  say(LogLevel::info, options_.name + " has loaded its groups");
  role_keeper_->on_loaded();
  if (options_.on_loaded) options_.on_loaded({});
}

void Host::on_failed(const Error& why) {
  if (std::exchange(has_failed_, true)) return;
  if (options_.on_failed) options_.on_failed(why);
}

void Host::announce_end() {
  for (std::size_t number = 0; number < shards_.size(); ++number) {
    at(number, [](Shard& shard) {
      for (const auto& [key, peer] : shard.peers()) peer->node().announce_end();
    });
  }
}

void Host::hand_over(MoveOnlyFunction<void()> done) {
  struct Gathering {
    std::size_t left;
    MoveOnlyFunction<void()> done;
  };
  const auto gathering = std::make_shared<Gathering>(Gathering{.left = shards_.size(), .done = std::move(done)});
  for (std::size_t number = 0; number < shards_.size(); ++number) {
    at(number, [this, number, gathering, life = lifetime_.watch()](Shard& shard) {
      const Instant deadline = shard.loop().now() + std::min(options_.election_timeout * 2, hand_over_max);
      shard.hand_over(deadline, [this, number, gathering, life] {
        at_home(number, life, [this, gathering] {
          if (--gathering->left > 0) return;
          // Gives clients that are about to contact this host time to learn the new leader before the connection
          // closes.
          node::Loop& loop = seams_.front().loop;
          loop.wake_at(loop.now() + farewell, [gathering] { gathering->done(); });
        });
      });
    });
  }
}

net::Reply Host::still_loading() const {
  return reply_of({Code::loading, "node " + options_.name + " is starting; try again"});
}

std::string Host::address() const { return listener_ == nullptr ? options_.listen : listener_->address(); }

std::string Host::bulk_address() const { return bulk_listener_ == nullptr ? "" : bulk_listener_->address(); }

Result<std::unique_ptr<node::Listener>> Host::listen(const std::string& address) {
  return seams_.front().network.listen(address,
                                       [this](std::unique_ptr<node::Link> link) { accept(std::move(link)); });
}

// Before the host listens, the port may still be 0. Such an address is not sent to others.
net::Hello Host::hello() const {
  const std::string here = options_.advertised.empty() ? address() : options_.advertised;
  const auto parsed = net::parse_address(here);
  return {.version = options_.version,
          .role = net::Hello::Role::host,
          .cluster = options_.cluster,
          .name = options_.name,
          .address = parsed && parsed->port != 0 ? here : std::string(),
          .run = context_.run,
          .bulk_address = bulk_address()};
}

client::Settings Host::client_settings() const {
  return {.hosts = {address()},
          .name = options_.name,
          .attempt_timeout = client::patience_for(options_.election_timeout),
          .origin = net::Origin::node};
}

void Host::say(LogLevel level, const std::string& text) const { context_.say(level, text); }

std::map<directories::PeerKey, const Group*> Host::peers() const {
  std::map<directories::PeerKey, const Group*> all;
  for (const auto& shard : shards_) {
    for (const auto& [key, group] : shard->peers()) all.emplace(key, group);
  }
  return all;
}

const Group* Host::find_peer(directories::PeerKey key) const {
  for (const auto& shard : shards_) {
    if (const Group* const member = shard->members().running(key)) return member;
  }
  return nullptr;
}

// --- frames and answers ---

void Host::route(net::PeerFrame frame, std::uint64_t link, const Shard::Sender& sender) {
  const std::size_t shard = shard_of(frame.group);
  if (shard == 0) return shards_.front()->receive(std::move(frame), link, sender);
  at(shard, [frame = std::move(frame), link, sender](Shard& there) mutable {
    there.receive(std::move(frame), link, sender);
  });
}

// First asks the shards, from `number` on, whether one of their groups continues that of the sender.
void Host::turn_away(std::uint64_t link, net::TurnedAway told, std::size_t number) {
  if (number == shards_.size()) {
    role_keeper_->on_stranger();
    if (const auto found = inbound_.find(link); found != inbound_.end()) found->second->turn_away(told);
    return;
  }
  at(number, [this, link, number, told = std::move(told), life = lifetime_.watch()](Shard& shard) mutable {
    if (auto notice = shard.notice_for(told.group)) told.why = std::move(*notice);
    at_home(number, life, [this, link, number, told = std::move(told)] { turn_away(link, told, number + 1); });
  });
}

const Piece& Host::encoded(std::size_t shard, const std::shared_ptr<const std::vector<node::Change>>& changes) {
  Told& last = last_told_[shard];
  if (last.changes != changes) last = {.changes = changes, .bytes = net::encode_changes(*changes)};
  return last.bytes;
}

// A heartbeat of another host counts for the groups of all shards, although one shard of that host sent it.
void Host::heard_beat(const net::Beat& beat) {
  for (std::size_t number = 0; number < shards_.size(); ++number) {
    at(number, [beat](Shard& shard) { shard.heard_beat(beat); });
  }
}

void Host::read_load(const std::string& group, TakeLoad then) {
  const std::size_t number = shard_of(group);
  at(number, [this, number, group, life = lifetime_.watch(), then = std::move(then)](Shard& shard) mutable {
    at_home(number, life, [load = shard.load_of(group), then = std::move(then)]() mutable { then(std::move(load)); });
  });
}

void Host::heard_at(const Shard::Sender& sender) {
  role_keeper_->on_stranger();
  for (std::size_t number = 0; number < shards_.size(); ++number) {
    at(number, [sender](Shard& shard) { shard.heard_at(sender); });
  }
}

// --- shards ---

void Host::at(std::size_t number, Task task) {
  if (number == 0) return task(*shards_.front());
  post_to(number, std::move(task));
}

void Host::post_to(std::size_t number, Task task) {
  Shard& shard = *shards_[number];
  shard.loop().post([&shard, life = shard.watch(), task = std::move(task)]() mutable {
    if (!life.is_over()) task(shard);
  });
}

// Runs a task on the host's loop. Called on the loop of shard `from`.
void Host::at_home(std::size_t from, const node::Lifetime::Watch& life, node::Task task) {
  if (from == 0) return task();
  seams_.front().loop.post([life, task = std::move(task)]() mutable {
    if (!life.is_over()) task();
  });
}

std::size_t Host::shard_of(raft::GroupId group) const {
  if (shards_.size() == 1) return 0;
  const auto known = shards_by_id_.find(group);
  return known == shards_by_id_.end() ? group.value % shards_.size() : known->second;
}

// Any shard can report that a group does not exist, so shard 0 does.
std::size_t Host::shard_of(const std::string& group) const {
  if (shards_.size() == 1) return 0;
  const auto known = places_.find(group);
  return known == places_.end() ? 0 : known->second.shard;
}

// Two groups with the same name must not exist here. The first request reserves the name for its shard. Later requests
// go to the same shard, which refuses them, or creates the new group if the former one has just been destroyed. The
// name stays reserved while that shard has the group.
std::size_t Host::claim(const std::string& group, raft::GroupId id) {
  Place& place = places_.try_emplace(group, Place{.shard = shard_of(id), .ids = {}}).first->second;
  place.ids.insert(id);
  shards_by_id_.try_emplace(id, place.shard);
  port_->set_shard(group, place.shard);
  return place.shard;
}

// A counted request holds the entry, so it is still there. `there`: the groups with this name that the shard has.
void Host::settle(const std::string& group, std::set<raft::GroupId> there) {
  const auto place = places_.find(group);
  if (--place->second.under_way > 0) return;
  for (const raft::GroupId id : place->second.ids) {
    if (!there.contains(id)) shards_by_id_.erase(id);
  }
  if (there.empty()) {
    port_->set_shard(group, 0);
    places_.erase(place);
  } else {
    place->second.ids = std::move(there);
  }
}

// --- requests ---

void Host::serve(net::Request&& request, Answer answer) {
  if (is_loading() && is_of_creation(request.body)) return answer(still_loading());
  if (role_keeper_->must_ask_before(request.body)) {
    return role_keeper_->after_look([this, later = std::move(request), answer = std::move(answer)]() mutable {
      serve(std::move(later), std::move(answer));
    });
  }
  if (const auto* asked = std::get_if<net::GetStatus>(&request.body)) {
    answer = [this, life = lifetime_.watch(), of = asked->group, answer = std::move(answer)](net::Reply reply) mutable {
      if (!life.is_over()) add_forming(of, reply);
      if (!life.is_over()) add_transfers(reply);
      if (!life.is_over()) add_ports(reply);
      answer(std::move(reply));
    };
  }
  if (const auto* body = std::get_if<net::GetStatus>(&request.body); body != nullptr && body->group.empty()) {
    return serve_of_all(std::move(request), std::move(answer));
  }
  const std::string group = roles::group_of(request.body);
  if (is_of_creation(request.body) && formations_->is_held(group)) {
    return formations_->after_release(group, [this, later = std::move(request), answer = std::move(answer)]() mutable {
      serve(std::move(later), std::move(answer));
    });
  }
  if (const Result<> may = role_keeper_->check_start(request.body); !may) return answer(reply_of(may));
  if (const auto* body = std::get_if<net::EnsureGroup>(&request.body)) return formations_->on(*body, std::move(answer));
  if (formations_->announced().contains(group) && is_for_member(request.body) && !places_.contains(group)) {
    return answer(reply_of({Code::loading, "node " + options_.name + " waits to join its cluster; its log says why"}));
  }
  if (const auto* body = std::get_if<net::StartPeer>(&request.body)) {
    if (body->is_incomplete && formations_->has_destroyed(*body)) {
      return answer(reply_of({Code::conflict, "the member " + body->peer + " was destroyed on purpose"}));
    }
    const std::size_t shard = claim(body->group, body->group_id);
    return serve_change(shard, group, std::move(request), std::move(answer));
  }
  if (const auto* body = std::get_if<net::UndoPeer>(&request.body)) {
    const std::size_t shard = shard_of(body->group_id);
    if (!shards_by_id_.contains(body->group_id)) {
      // The StartPeer may still arrive, and go to the shard of another group with this name. So all shards must know.
      for (std::size_t other = 0; other < shards_.size(); ++other) {
        if (other != shard) serve_at(other, request, [](const net::Reply&) {});
      }
    }
    return serve_change(shard, group, std::move(request), std::move(answer));
  }
  if (std::holds_alternative<net::DestroyPeer>(request.body)) return destroy(std::move(request), std::move(answer));
  const std::size_t shard = shard_of(group);
  if (std::holds_alternative<net::ChangeMembers>(request.body) && group != roles::roles_group) {
    return change_members(shard, std::move(request), std::move(answer));
  }
  if (shard == 0) return shards_.front()->serve(std::move(request), std::move(answer));
  serve_at(shard, std::move(request), std::move(answer));
}

// The node of a new member first joins the group `_roles`. Only the shard knows which members are new.
void Host::change_members(std::size_t shard, net::Request request, Answer answer) {
  const auto without = roles::members_without_roles(roles_, std::get<net::ChangeMembers>(request.body).wanted);
  Answer told = [this, life = lifetime_.watch(), without, answer = std::move(answer)](net::Reply reply) mutable {
    const auto refused = std::ranges::find(without, reply.error, roles::has_no_roles);
    if (refused != without.end() && !life.is_over()) reply.error = role_keeper_->enrol(*refused);
    answer(std::move(reply));
  };
  at(shard, [request = std::move(request), without, told = to_here(shard, std::move(told))](Shard& there) mutable {
    there.change_members(std::move(request), without, std::move(told));
  });
}

// Clients look for the host of an address in the certificate. It has at least the name of the node.
std::string Host::etcd_address_of(const net::PeerStatus& member) const {
  auto address = net::parse_address(ports_->etcd_address);
  const auto peer = net::parse_peer(member.peer);
  if (!ports_->is_in_certificate || !address || !peer) return ports_->etcd_address;
  const bool is_any = address->host == "0.0.0.0" || address->host == "::";
  const auto reached = is_any ? net::parse_address(peer->address) : address;
  if (!reached || ports_->is_in_certificate(reached->host)) return ports_->etcd_address;
  address->host = options_.name;
  return net::to_text(*address);
}

void Host::add_ports(net::Reply& reply) const {
  auto* status = std::get_if<net::Status>(&reply.body);
  if (status == nullptr) return;
  for (net::PeerStatus& peer : status->peers) {
    if (ports_) peer.etcd_address = etcd_address_of(peer);
    peer.serves_only_peers = options_.serves_only_peers;
    if (!peer.problem.empty() || peer.is(net::MemberRole::removed)) continue;
    if (const auto known = problems_.find(peer.group); known != problems_.end()) peer.problem = known->second;
    if (peer.problem.empty() && ports_) peer.problem = ports_->problem;
    if (peer.problem.empty()) peer.problem = role_keeper_->problem(peer.group);
  }
}

void Host::serve_at(std::size_t number, net::Request request, Answer answer) {
  at(number, [request = std::move(request), answer = to_here(number, std::move(answer))](Shard& shard) mutable {
    shard.serve(std::move(request), std::move(answer));
  });
}

// Wraps `answer`, so that it is called on the host's loop.
Host::Answer Host::to_here(std::size_t from, Answer answer) {
  if (from == 0) return answer;
  auto shared = std::make_shared<Answer>(std::move(answer));
  return [this, from, life = lifetime_.watch(), shared = std::move(shared)](net::Reply reply) mutable {
    auto to = reply.is_early() ? shared : std::move(shared);
    at_home(from, life, [to = std::move(to), reply = std::move(reply)]() mutable { (*to)(std::move(reply)); });
  };
}

// Serves a request that may create or remove a group.
void Host::serve_change(std::size_t number, const std::string& group, net::Request request, Answer answer) {
  change(number, group,
         [request = std::move(request)](Shard& shard, Answer done) mutable {
           shard.serve(std::move(request), std::move(done));
         },
         std::move(answer));
}

void Host::change(std::size_t number, const std::string& group, Change change, Answer answer) {
  const auto place = places_.find(group);
  const bool is_counted = place != places_.end() && place->second.shard == number;
  if (is_counted) ++place->second.under_way;
  at(number, [this, number, group, is_counted, life = lifetime_.watch(), change = std::move(change),
              answer = std::move(answer)](Shard& shard) mutable {
    change(shard, [this, number, group, is_counted, life, &shard, shard_life = shard.watch(),
                   answer = std::move(answer)](net::Reply reply) mutable {
      // The name stays with this shard until its former state machine has ended: no other shard waits for that.
      if (is_counted && !shard_life.is_over()) {
        shard.members().when_settled(group, [this, number, group, life, &shard] {
          at_home(number, life, [this, group, there = shard.members().ids_of(group)] { settle(group, there); });
        });
      }
      at_home(number, life,
              [answer = std::move(answer), reply = std::move(reply)]() mutable { answer(std::move(reply)); });
    });
  });
}

// Collects the status of all groups from all shards.
void Host::serve_of_all(net::Request request, Answer answer) {
  struct Gathering {
    std::vector<net::Reply> replies;
    std::size_t left;
    Answer answer;
  };
  auto gathering = std::make_shared<Gathering>(Gathering{
      .replies = std::vector<net::Reply>(shards_.size()), .left = shards_.size(), .answer = std::move(answer)});
  for (std::size_t number = 0; number < shards_.size(); ++number) {
    serve_at(number, request, [gathering, number](net::Reply reply) {
      gathering->replies[number] = std::move(reply);
      if (--gathering->left > 0) return;
      net::Reply all = std::move(gathering->replies.front());
      net::Status& status = std::get<net::Status>(all.body);
      for (std::size_t other = 1; other < gathering->replies.size(); ++other) {
        std::ranges::move(std::get<net::Status>(gathering->replies[other].body).peers,
                          std::back_inserter(status.peers));
      }
      gathering->answer(std::move(all));
    });
  }
}

}  // namespace zraft::host
