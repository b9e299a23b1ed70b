// SPDX-License-Identifier: Apache-2.0
//
// Incoming connections: which are admitted, and the snapshots that are sent and received over them.
#include <algorithm>
#include <ranges>
#include <utility>

#include "zraft/host/forming/formations.h"
#include "zraft/host/host.h"
#include "zraft/host/inbound.h"
#include "zraft/host/role_keeper.h"
#include "zraft/net/connection_memory.h"
#include "zraft/roles/access.h"

namespace zraft::host {
namespace {

constexpr Duration shedding_interval = Duration::seconds(1);

// A front end sends the requests of its clients with the rights of a node.
roles::Rights rights_at_front_end(const roles::KnownRoles& known, const node::Principal& client) {
  return known.has_left ? roles::Rights{.kind = roles::Rights::Kind::unknown} : roles::rights_of(known, &client);
}

}  // namespace

void Host::accept(std::unique_ptr<node::Link> link) {
  const std::uint64_t id = ++last_inbound_;
  inbound_.emplace(id, std::make_unique<Inbound>(*this, id, std::move(link)));
  greeting_.insert(id);
  if (greeting_.size() > options_.greeting_links_max) {
    inbound_.at(*greeting_.begin())->refuse("too many connections have not sent a hello, and this one is the oldest");
  }
}

Result<> Host::admit(std::uint64_t inbound, const net::Hello& theirs, bool has_tls) {
  greeting_.erase(inbound);
  if (theirs.role == net::Hello::Role::host) {
    const std::size_t host_links = inbound_.size() - client_links_.size() - greeting_.size();
    if (host_links <= host_links_max) return {};
    return fail(Code::busy,
                "the limit of " + std::to_string(host_links_max) + " connections from other nodes is reached");
  }
  if (client_links_.size() >= options_.client_links_max) {
    return fail(Code::busy, "the limit of " + std::to_string(options_.client_links_max) +
                                " client connections is reached (client_links_max)");
  }
  node::Allowance::Share memory;
  if (options_.memory != nullptr && theirs.origin == net::Origin::outside) {
    memory = options_.memory->connections.take(net::connection_bytes + (has_tls ? net::tls_connection_bytes : 0));
    if (memory == nullptr) return fail(Code::busy, "this node has no memory for more connections");
    shed_clients_later();
  }
  client_links_.emplace(inbound, std::move(memory));
  return {};
}

void Host::shed_clients_later() {
  if (std::exchange(will_shed_clients_, true)) return;
  loop().wake_at(loop().now() + shedding_interval, [this, life = lifetime_.watch()] {
    if (!life.is_over()) shed_clients();
  });
}

// Closes the newest connections of outside clients while they, or their watches, hold memory that the stores need.
void Host::shed_clients() {
  will_shed_clients_ = false;
  const HostMemory& memory = *options_.memory;
  auto outsiders = client_links_ | std::views::filter([](const auto& one) { return one.second != nullptr; }) |
                   std::views::keys;
  if (!outsiders.empty()) shed_clients_later();
  if (memory.connections.surplus() == 0 && memory.watches.surplus() == 0) return;
  const std::vector<std::uint64_t> ids(outsiders.begin(), outsiders.end());
  for (const std::uint64_t id : ids | std::views::reverse) {
    if (memory.connections.surplus() > 0) {
      inbound_.at(id)->refuse(net::stores_need_memory);
      continue;
    }
    inbound_.at(id)->with_watches([all = memory.watches](LinkWatches* watches) {
      if (watches != nullptr && all.surplus() > 0) watches->close_if_any(net::stores_need_memory);
    });
  }
}

// The object is deleted in a later task, because one of its methods may be the caller.
void Host::drop(std::uint64_t inbound) {
  greeting_.erase(inbound);
  client_links_.erase(inbound);
  seams_.front().loop.post([this, inbound, life = lifetime_.watch()] {
    if (!life.is_over()) inbound_.erase(inbound);
  });
}

// With these errors, a client asks another node.
Result<KeyFinder> Host::keys_of(const net::RequestBody& request) const {
  const std::string& group = roles::group_of(request);
  const auto place = places_.find(group);
  if (place == places_.end()) return fail(Code::not_found, "node " + options_.name + " has no group " + group);
  if (place->second.keys) return *place->second.keys;
  return fail(Code::loading, "the group " + group + " does not run on node " + options_.name + "; try again");
}

Result<> Host::check(const roles::Rights& rights, const node::Principal* client, const std::string& from,
                     const net::RequestBody& request) {
  const bool is_limited = rights.kind != roles::Rights::Kind::everything;
  if (Result<> allowed = is_limited ? roles::check_access(rights, client, request, keys_of(request)) : Result<>();
      !allowed) {
    audit_.add_refusal(from, allowed.error());
    return allowed;
  }
  return roles::check_effect_on_roles(roles_, client, request);
}

Result<> Host::check_peers_only(const node::Principal* outsider) const {
  if (!options_.serves_only_peers || outsider == nullptr || outsider->may_be_host) return {};
  return fail(Code::denied, "this port of node " + options_.name +
                                " serves only other nodes (peers_only); use etcdctl with a client URL");
}

// True if the rights of the client depend on what the other nodes answer. A client repeats only reads and writes.
bool Host::needs_look(const roles::Rights& rights, const net::RequestBody& request) const {
  if (!role_keeper_->can_look() || !roles::is_checked_by_port(roles::right_of(request).need)) return false;
  return rights.kind == roles::Rights::Kind::unknown || role_keeper_->must_ask_before(request);
}

Result<> Host::admit(const roles::Rights& rights, const node::Principal* client, const std::string& from,
                     net::Request& request) {
  Result<> allowed = is_open_to_all(request.body) ? Result<>() : check_peers_only(request.outsider.get());
  if (allowed) allowed = check(rights, client, from, request.body);
  if (!allowed) return allowed;
  roles::sign(rights, client, request.body);
  // The client may have been an admin only in the past. The roles then end when all their members are destroyed.
  auto* const destruction = std::get_if<net::DestroyPeer>(&request.body);
  if (destruction != nullptr && rights.kind == roles::Rights::Kind::repairs) destruction->ends_group = false;
  return {};
}

void Host::serve_front_end(net::Request&& request, Answer answer, bool may_wait) {
  const node::Principal own{.names = {options_.name}, .may_be_host = true};
  const node::Principal* const client = seams_.front().names_nodes ? &own : nullptr;
  const roles::Rights rights = roles::rights_of(roles_, client, /*speaks_as_host=*/client != nullptr);
  if (may_wait && needs_look(rights, request.body)) {
    return role_keeper_->after_look([this, later = std::move(request), answer = std::move(answer)]() mutable {
      serve_front_end(std::move(later), std::move(answer), /*may_wait=*/false);
    });
  }
  const Result<> allowed = admit(rights, client, "this process", request);
  allowed ? serve(std::move(request), std::move(answer)) : answer(reply_of(allowed));
}

Result<Audited> Host::authorise(const node::Principal& client, const std::string& from, net::RequestBody& request) {
  const roles::Rights rights = rights_at_front_end(roles_, client);
  if (const Result<> allowed = check(rights, &client, from, request); !allowed) return fail(allowed);
  Audited audited = audit_.includes(&client, request) ? this->audited(client, from, request) : nullptr;
  roles::sign(rights, &client, request);
  return audited;
}

Result<> Host::permit(const node::Principal& client, const std::string& from, const roles::Right& right,
                      const std::string& group) {
  Result<> allowed = roles::check_right(rights_at_front_end(roles_, client), &client, right, group);
  if (!allowed && !from.empty()) audit_.add_refusal(from, allowed.error());
  return allowed;
}

void Host::when_roles_asked(node::Task task) {
  role_keeper_->is_starting() ? role_keeper_->after_look(std::move(task)) : task();
}

Audited Host::audited(const node::Principal& client, const std::string& from, const net::RequestBody& request) {
  return [this, life = lifetime_.watch(), client = text_of(client), from,
          what = roles::describe(request, keys_of(request))](const Error& outcome) {
    if (!life.is_over()) audit_.add(client, from, what, outcome);
  };
}

void Host::set_roles(roles::KnownRoles roles) {
  if (roles == roles_) return;
  const auto both = std::make_shared<std::pair<roles::KnownRoles, roles::KnownRoles>>(roles_, roles);
  roles_ = std::move(roles);
  const node::Principal anybody;
  *allows_all_keys_ = roles_.state == roles::KnownRoles::State::off && !audit_.includes(&anybody, net::Propose{});
  for (const auto& [id, inbound] : inbound_) inbound->update_rights();
  const roles::HasLost has_lost = [both](const node::Principal& client) {
    return !roles::includes(rights_at_front_end(both->second, client), rights_at_front_end(both->first, client));
  };
  std::erase_if(role_listeners_, [&has_lost](const auto& listener) { return !listener(has_lost); });
}

// With several shards, the answer is posted back to this loop, which owns the connection.
void Host::open_snapshot(const net::FetchSnapshot& asked, std::shared_ptr<const node::Principal> outsider,
                         snapshots::SnapshotSender::Found found) {
  const std::size_t number = shard_of(asked.group);
  at(number, [this, number, asked, outsider = std::move(outsider), life = lifetime_.watch(),
              found = std::move(found)](Shard& shard) mutable {
    shard.open_snapshot(asked, outsider.get(), [this, number, life, found = std::move(found)](auto opened) mutable {
      at_home(number, life, [found = std::move(found), opened = std::move(opened)]() mutable {
        found(std::move(opened));
      });
    });
  });
}

// The connection and the transfer belong to this loop. The new member belongs to the loop of its shard.
void Host::restore(net::RestorePeer body, std::uint64_t link, std::shared_ptr<const node::Principal> outsider,
                   Answer answer) {
  if (is_loading()) return answer(still_loading());
  const std::size_t number = claim(body.group, body.group_id);
  snapshots::SnapshotFetcher::Wanted wanted{
      .group = body.group_id, .self = body.self, .from = {}, .address = {}, .target = {}, .backend = body.backend};
  auto fetch = [this, number, link, life = lifetime_.watch(), wanted](std::string directory,
                                                                      Creations::Fetched fetched) mutable {
    wanted.target = std::make_shared<snapshots::SnapshotDirectory>(seams_[number].snapshot_files, std::move(directory));
    at_home(number, life, [this, number, link, wanted, fetched = std::move(fetched)]() mutable {
      fetch_over(link, number, std::move(wanted), std::move(fetched));
    });
  };
  const std::string group = body.group;
  change(number, group,
         [body = std::move(body), outsider = std::move(outsider), fetch = std::move(fetch)](Shard& shard,
                                                                                            Answer done) mutable {
           shard.restore(std::move(body), outsider.get(), std::move(fetch), std::move(done));
         },
         std::move(answer));
}

void Host::fetch_over(std::uint64_t link, std::size_t number, snapshots::SnapshotFetcher::Wanted wanted,
                      Creations::Fetched fetched) {
  auto told = [this, number, life = lifetime_.watch(),
               fetched = std::move(fetched)](Result<storage::SnapshotManifest> result) mutable {
    if (life.is_over()) return;
    at(number, [fetched = std::move(fetched), result = std::move(result)](Shard&) mutable {
      fetched(std::move(result));
    });
  };
  const auto found = inbound_.find(link);
  if (found == inbound_.end()) return told(fail(Code::stopped, "the connection that supplies the snapshot was closed"));
  found->second->fetch(std::move(wanted), std::move(told));
}

// The connections know the progress of the snapshots that are being sent, and the shards know the leaders.
void Host::add_transfers(net::Reply& reply) const {
  auto* status = std::get_if<net::Status>(&reply.body);
  if (status == nullptr) return;
  for (const auto& [id, inbound] : inbound_) {
    const auto sent = inbound->sending();
    if (!sent) continue;
    for (net::PeerStatus& peer : status->peers) {
      for (net::FollowerStatus& follower : peer.followers) {
        if (peer.group_id != sent->group || follower.id != sent->to || !follower.needs_snapshot) continue;
        follower.sending = {.index = sent->position.index,
                            .bytes = sent->bytes,
                            .bytes_total = sent->bytes_total,
                            .bytes_per_second = sent->bytes_per_second};
      }
    }
  }
}

// `group`: the one that was asked for; empty: all.
void Host::add_forming(const std::string& group, net::Reply& reply) const {
  const auto& all = formations_->announced();
  const auto [first, last] = group.empty() ? std::pair(all.begin(), all.end()) : all.equal_range(group);
  if (first != last && reply.error.code == Code::not_found) {
    reply = {.id = 0, .error = {}, .leader = {}, .body = net::Status{options_.name, ZRAFT_VERSION, {}}};
  }
  if (const auto destroyed = formations_->destroyed(group); destroyed && reply.error.code == Code::not_found) {
    const bool is_whole = destroyed->first != raft::GroupId{} && destroyed->second == raft::NodeId{};
    reply.body = net::Data{is_whole ? "group" : ""};
  }
  auto* status = std::get_if<net::Status>(&reply.body);
  if (status == nullptr || first == last) return;
  std::set<std::string> with_member;
  for (const net::PeerStatus& peer : status->peers) with_member.insert(peer.group);
  for (auto one = first; one != last; ++one) {
    if (!with_member.contains(one->first)) status->peers.push_back(one->second);
  }
}

Host::Callers Host::callers() const {
  Callers callers;
  for (const auto& [id, inbound] : inbound_) {
    if (!inbound->sender().address.empty()) callers.hosts.push_back(inbound->sender().address);
  }
  if (call_of_etcd_ && loop().now() - call_of_etcd_->at < Duration::seconds(2)) callers.etcd = call_of_etcd_->from;
  return callers;
}

// etcd connects dozens of times a second, as long as the operator takes to swap its last member.
void Host::on_call_of_etcd(const std::string& remote) {
  const Instant now = loop().now();
  const std::string from = remote.substr(0, remote.rfind(':'));
  const bool is_due = !call_of_etcd_ || now - call_of_etcd_->logged >= Duration::seconds(60);
  if (is_due) say(LogLevel::warning, "a member at " + from + " still runs etcd; swap it too");
  call_of_etcd_ = {.from = from, .at = now, .logged = is_due ? now : call_of_etcd_->logged};
}

monitoring::Load Host::load() const {
  monitoring::Load load;
  for (const auto& shard : shards_) load.measured += shard->measurements().read();
  if (options_.memory != nullptr) load.memory = options_.memory->account;
  load.client_links = client_links_.size();
  load.host_links = inbound_.size() - client_links_.size() - greeting_.size();
  for (const auto& [id, link] : inbound_) {
    load.requests += link->requests();
    load.queued_bytes += link->queued_bytes();
  }
  return load;
}

}  // namespace zraft::host
