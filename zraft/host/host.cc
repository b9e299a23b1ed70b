// SPDX-License-Identifier: Apache-2.0
//
// Opens a host, and passes frames and requests to the shards and answers back. The host listens before its groups are
// loaded, so that early requests get the answer `loading`.
#include "zraft/host/host.h"

#include <algorithm>
#include <utility>

#include "zraft/admin/advice.h"
#include "zraft/base/versions.h"
#include "zraft/client/async_client.h"
#include "zraft/host/forming/formations.h"
#include "zraft/host/forming/missing_members.h"
#include "zraft/host/forming/spare_pause.h"
#include "zraft/host/forming/spares.h"
#include "zraft/host/links/link_rules.h"
#include "zraft/host/store/quota_manager.h"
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

std::shared_ptr<StoreMemoryPool> room_of(const Options& options) {
  if (options.quota_bytes == 0) return nullptr;
  return std::make_shared<StoreMemoryPool>(options.quota_bytes,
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
               .room = room_of(options)} {}

Host::~Host() {
  port_->close();
  spares_.reset();
  missing_.reset();
  pause_.reset();
  checker_.reset();
  listener_.reset();
  bulk_listener_.reset();
  if (links_ != nullptr) links_->close();
  shards_.close();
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
  Result<> begun = open_parts();
  if (begun) begun = listen(options_.listen, listener_);
  if (begun && !options_.snapshot_listen.empty()) begun = listen(options_.snapshot_listen, bulk_listener_);
  if (!begun) return begun;
  context_.say(LogLevel::info, options_.name + " listens on " + address() +
                                   (bulk_listener_ == nullptr ? "" : ", and on " + bulk_address() + " for snapshots"));
  LocalPort::Facts facts{.hello = hello(),
                         .address = address(),
                         .election_timeout = options_.election_timeout,
                         .query_queue_bytes_max = options_.query_queue_bytes_max,
                         .guard = context_.guard,
                         .names_nodes = context_.seams.front().names_nodes};
  if (options_.memory != nullptr && options_.memory->account != nullptr) {
    facts.posted_bytes_max = std::min(facts.posted_bytes_max, 2 * options_.memory->command_bytes_max());
  }
  for (const Seams& seams : context_.seams) facts.shards.push_back({&seams.loop, &seams.network});
  port_->open(*this, std::move(facts));
  shards_.load(hello(), [this](const Result<>& loaded) { on_loaded(loaded); });
  return {};
}

Result<> Host::open_parts() {
  const ShardEvents events{
      .failed = [this](const Error& why) { on_failed(why); },
      .turn_away =
          [this](std::uint64_t link, net::TurnedAway told) {
            if (missing_ != nullptr) missing_->on_turned_away(told.group);
            links_->turn_away(link, std::move(told));
          },
      .tell_watch = [this](std::size_t shard, const WatchNotification& told) { links_->deliver(shard, told); },
      .roles_read = [this](roles::KnownRoles roles) { access_->role_tracker().on_report(std::move(roles)); },
      .roots_read = [this](raft::GroupId id, const std::vector<Bytes>& all) {
        access_->role_tracker().on_roots(id, all);
      }};
  if (Result<> opened = shards_.open(events); !opened) return opened;
  std::vector<std::string> story;
  auto destroyed = directories::Destroyed::read(context_.seams.front().files, story);
  if (!destroyed) return fail(destroyed);
  for (const std::string& line : story) context_.say(LogLevel::warning, line);
  const HostParts parts{.host = context_, .shards = shards_, .services = *this};
  formations_ = std::make_unique<Formations>(parts, std::move(*destroyed));
  missing_ = std::make_unique<MissingMembers>(parts, *formations_);
  pause_ = std::make_unique<SparePause>(parts);
  if (Result<> opened = pause_->open(); !opened) return opened;
  access_ = std::make_unique<Access>(parts, *formations_);
  links_ = std::make_unique<Links>(parts, *access_);
  if (!options_.spares.empty()) spares_ = std::make_unique<Spares>(parts);
  return access_->role_tracker().open();
}

void Host::on_loaded(const Result<>& loaded) {
  if (has_failed_) return;
  has_failed_ = !loaded;
  if (loaded) {
    context_.say(LogLevel::info, options_.name + " has loaded its groups");
    access_->role_tracker().on_loaded();
  }
  if (options_.on_loaded) options_.on_loaded(loaded);
}

void Host::on_failed(const Error& why) {
  if (!std::exchange(has_failed_, true) && options_.on_failed) options_.on_failed(why);
}

void Host::announce_end() {
  shards_.at_each([](Shard& shard) {
    for (const auto& [key, peer] : shard.peers()) peer->node().announce_end();
  });
}

void Host::hand_over(MoveOnlyFunction<void()> done) {
  const auto left = std::make_shared<std::size_t>(shards().size());
  const auto one_done = [this, left, done = std::make_shared<node::Task>(std::move(done))] {
    // Gives clients that are about to contact this host time to learn the new leader before the connection closes.
    if (--*left == 0) loop().wake_at(loop().now() + farewell, std::move(*done));
  };
  const Duration timeout = std::min(options_.election_timeout * 2, hand_over_max);
  for (std::size_t number = 0; number < shards().size(); ++number) {
    shards_.at(number, [timeout, then = shards_.to_host(number, one_done)](Shard& shard) {
      shard.hand_over(shard.loop().now() + timeout, then);
    });
  }
}

std::string Host::address() const { return listener_ == nullptr ? options_.listen : listener_->address(); }

std::string Host::bulk_address() const { return bulk_listener_ == nullptr ? "" : bulk_listener_->address(); }

Result<> Host::listen(const std::string& address, std::unique_ptr<node::Listener>& listener) {
  auto opened = context_.seams.front().network.listen(address, std::bind_front(&Links::accept, links_.get()));
  if (!opened) return fail(opened);
  listener = std::move(*opened);
  return {};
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

std::unique_ptr<client::AsyncClient> Host::new_client() {
  const client::Settings settings{.hosts = {address()},
                                  .name = options_.name,
                                  .attempt_timeout = client::step_timeout_for(options_.election_timeout),
                                  .origin = net::Origin::node};
  return std::make_unique<client::AsyncClient>(loop(), context_.seams.front().network, settings,
                                               context_.random.fork());
}

std::map<directories::PeerKey, const Group*> Host::peers() const {
  std::map<directories::PeerKey, const Group*> all;
  for (const auto& shard : shards()) {
    for (const auto& [key, group] : shard->peers()) all.emplace(key, group);
  }
  return all;
}

monitoring::Load Host::load() const {
  monitoring::Load load;
  for (const auto& shard : shards()) load.measured += shard->measurements().read();
  if (options_.memory != nullptr) load.memory = options_.memory->account;
  links_->add_load(load);
  return load;
}

void Host::read_load(const std::string& group, TakeLoad then) {
  const auto read = [group](Shard& shard) {
    const Group* const member = shard.members().running(group);
    return member == nullptr ? std::nullopt : std::optional(member->load());
  };
  shards_.ask(shards_.shard_of(group), read, std::move(then));
}

// NOLINTNEXTLINE(misc-no-recursion): once for each shard
void Host::read_lag(TakeLag then, std::size_t first_shard, std::optional<std::uint64_t> so_far) {
  if (first_shard == shards().size()) return then(so_far);
  const auto read = [so_far](Shard& shard) {
    std::optional<std::uint64_t> largest = so_far;
    for (const auto& [key, member] : shard.peers()) largest = std::max(largest, member->lag());
    return largest;
  };
  shards_.ask(first_shard, read, [this, then = std::move(then), first_shard](std::optional<std::uint64_t> lag) mutable {
    read_lag(std::move(then), first_shard + 1, lag);
  });
}

// --- requests ---

// The shard decides the requests that concern keys, because it knows the state machine.
// NOLINTBEGIN(misc-no-recursion): through later tasks
void Host::serve(net::Request&& request, const roles::Caller& caller, Answer answer) {
  if (!roles::is_checked_by_port(roles::right_of(request.body).need)) {
    return route(std::move(request), caller, std::move(answer));
  }
  access_->admit(
      std::move(request), caller, [this, caller, answer = std::move(answer)](Result<net::Request> admitted) mutable {
        admitted ? route(std::move(*admitted), caller, std::move(answer)) : answer(reply_of(admitted.error()));
      });
}

void Host::route(net::Request&& request, const roles::Caller& caller, Answer answer) {
  if (is_loading() && is_of_creation(request.body)) return answer(shards_.still_loading());
  if (const auto* asked = std::get_if<net::GetStatus>(&request.body)) {
    answer = [this, life = lifetime_.watch(), of = asked->group, answer = std::move(answer)](net::Reply reply) mutable {
      if (!life.is_over()) complete_status(of, reply);
      answer(std::move(reply));
    };
  }
  if (std::holds_alternative<net::GetNodeStatus>(request.body)) {
    return answer(
        {.body = net::Status{.host = options_.name, .version = ZRAFT_VERSION, .peers = {}, .node = node_status()}});
  }
  if (const auto* body = std::get_if<net::PauseSpare>(&request.body))
    return pause_->on(*body, caller, std::move(answer));
  const std::string group = roles::group_of(request.body);
  if (is_of_creation(request.body) && formations_->is_held(group)) {
    return formations_->after_release(group,
                                      [this, later = std::move(request), caller, answer = std::move(answer)]() mutable {
                                        serve(std::move(later), caller, std::move(answer));
                                      });
  }
  if (const Result<> may = access_->role_tracker().check_start(request.body); !may) return answer(reply_of(may));
  if (const auto* body = std::get_if<net::StartPeer>(&request.body)) missing_->on_start(body->membership);
  if (const auto* body = std::get_if<net::EnsureGroup>(&request.body))
    return ensure_group(*body, caller, std::move(answer));
  if (formations_->announced().contains(group) && is_for_member(request.body) && !shards_.has(group)) {
    return answer(reply_of({Code::loading, "node " + options_.name + " waits to join its cluster; its log says why"}));
  }
  if (std::holds_alternative<net::DestroyPeer>(request.body))
    return destroy(std::move(request), caller, std::move(answer));
  if (std::holds_alternative<net::ChangeMembers>(request.body)) {
    return change_members(std::move(request), caller, std::move(answer));
  }
  shards_.serve(group, std::move(request), caller, std::move(answer));
}
// NOLINTEND(misc-no-recursion)

// Only the member of a store knows etcd's users.
void Host::ensure_group(const net::EnsureGroup& body, const roles::Caller& caller, Answer answer) {
  if (caller.sender() == nullptr || !shards_.has(body.group)) return formations_->on(body, std::move(answer));
  const std::size_t number = shards_.shard_of(body.group);
  auto then = [this, body, caller, answer = std::move(answer)](const Result<>& may) mutable {
    net::RequestBody request = body;
    const auto verdict = may ? context_.guard->admit(caller, request, loop().now()) : fail(may);
    verdict ? formations_->on(body, std::move(answer)) : answer(reply_of(verdict.error()));
  };
  shards_.at(number,
             [name = body.group, caller, then = shards_.to_host(number, std::move(then))](Shard& shard) mutable {
               shard.await_admin(shard.members().running(name), caller.sender().get(), std::move(then));
             });
}

// See role_members.h. Only the shard knows which members are new. The group may keep members whose hosts do not know
// the roles, for example a lost one that is about to be replaced.
void Host::change_members(net::Request request, const roles::Caller& caller, Answer answer) {
  const auto& body = std::get<net::ChangeMembers>(request.body);
  const roles::KnownRoles& known = access_->role_tracker().roles();
  if (body.group == roles::roles_group) {
    const auto leaving = context_.seams.front().names_nodes ? roles::leaving_admin(known, body.wanted) : std::nullopt;
    if (leaving) return answer(reply_of(access_->members().retire(*leaving)));
    return shards_.serve(roles::roles_group, std::move(request), caller, std::move(answer));
  }
  const std::size_t number = shards_.shard_of(body.group);
  auto without = roles::members_without_roles(known, body.wanted);
  Answer told = [this, life = lifetime_.watch(), wanted = body.wanted,
                 answer = std::move(answer)](net::Reply reply) mutable {
    if (!life.is_over() && reply.error.code == Code::ok) access_->members().on_changed(wanted);
    answer(std::move(reply));
  };
  shards_.at(number, [this, number, request = std::move(request), caller, without = std::move(without),
                      answer = std::move(told)](Shard& shard) mutable {
    const Group* const group = shard.members().running(roles::group_of(request.body));
    const auto added = std::ranges::find_if(without, [group](const raft::Member& member) {
      return group != nullptr && group->node().core().is_leader() && !group->node().core().membership().find(member.id);
    });
    if (added == without.end())
      return shard.serve(std::move(request), caller, shards_.answer_at_host(number, std::move(answer)));
    shards_.at_host(number, [this, member = *added, answer = std::move(answer)]() mutable {
      answer(reply_of(access_->members().enrol(member)));
    });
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

net::NodeStatus Host::node_status() const {
  return {.spares = options_.spares,
          .is_paused = pause_->is_paused(),
          .problem = missing_->problem(),
          .silent_peer = missing_->silent_peer()};
}

// Adds what the shards do not know.
void Host::complete_status(const std::string& group, net::Reply& reply) const {
  formations_->add_status(group, reply);
  auto* status = std::get_if<net::Status>(&reply.body);
  if (status == nullptr) return;
  links_->add_transfers(*status);
  status->node = node_status();
  for (net::PeerStatus& peer : status->peers) complete_member(peer);
}

void Host::complete_member(net::PeerStatus& peer) const {
  using enum net::MemberRole;
  const auto set_idle = [&peer](node::Obstacle obstacle, std::string why) {
    peer.condition.can_read = peer.condition.can_write = false;
    peer.condition.obstacle = obstacle;
    peer.condition.why = std::move(why);
  };
  if (ports_) peer.etcd_address = etcd_address_of(peer);
  peer.serves_only_peers = options_.serves_only_peers;
  if (peer.is(removed)) return set_idle(node::Obstacle::not_running, "it was removed from its group");
  if (peer.is(forming, founding, loading, damaged)) set_idle(node::Obstacle::not_running, client::problem_of(peer));
  const std::string of_roles = access_->role_tracker().problem(peer.group);
  if (peer.condition.can_read && access_->role_tracker().refuses_clients(peer.group))
    set_idle(node::Obstacle::no_roles, of_roles);
  if (!peer.problem.empty()) return;
  if (const auto known = problems_.find(peer.group); known != problems_.end()) peer.problem = known->second;
  if (peer.problem.empty() && ports_) peer.problem = ports_->problem;
  if (peer.problem.empty()) peer.problem = of_roles;
}

}  // namespace zraft::host
