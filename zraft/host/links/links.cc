// SPDX-License-Identifier: Apache-2.0
//
// See links.h.
#include "zraft/host/links/links.h"

#include <ranges>
#include <utility>

#include "zraft/host/links/inbound.h"
#include "zraft/host/links/moved_link.h"
#include "zraft/net/connection_memory.h"

namespace zraft::host {
namespace {

constexpr Duration shedding_interval = Duration::seconds(1);

}  // namespace

Links::Links(const HostParts& parts, Access& access)
    : parts_(parts), access_(access), moved_(parts.host.seams.size()), last_encoded_(parts.host.seams.size()) {
  access.listen([this](const roles::HasLost& /*has_lost*/) {
    for (const auto& [id, inbound] : inbound_) inbound->update_rights();
    return true;
  });
}

Links::~Links() = default;

void Links::close() {
  inbound_.clear();
  for (Moved& links : moved_) links.clear();
}

void Links::accept(std::unique_ptr<node::Link> link) {
  const std::uint64_t id = ++last_id_;
  inbound_.emplace(id, std::make_unique<Inbound>(*this, id, std::move(link)));
  greeting_.insert(id);
  if (greeting_.size() > options_.greeting_links_max) {
    inbound_.at(*greeting_.begin())->refuse("too many connections have not sent a hello, and this one is the oldest");
  }
}

Result<> Links::admit(std::uint64_t link, const net::Hello& theirs, bool has_tls) {
  greeting_.erase(link);
  if (theirs.role == net::Hello::Role::host) {
    if (host_links() > host_links_max) {
      return fail(Code::busy,
                  "the limit of " + std::to_string(host_links_max) + " connections from other nodes is reached");
    }
    runs_.emplace(link, theirs.run);
    count_link_of(theirs.run, /*is_open=*/true);
    return {};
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
  client_links_.emplace(link, std::move(memory));
  return {};
}

// Counts the connections from the remote process with the id `run`. Notifies each shard's mesh (the shard's connections
// to other hosts) when that process opens its first connection or closes its last one.
void Links::count_link_of(std::uint64_t run, bool is_open) {
  std::size_t& count = links_of_run_[run];
  if (is_open ? count++ > 0 : --count > 0) return;
  if (!is_open) links_of_run_.erase(run);
  parts_.shards.at_each([run, is_open](Shard& shard) {
    if (shard.mesh() != nullptr) shard.mesh()->set_connected(run, is_open);
  });
}

void Links::shed_clients_later() {
  if (std::exchange(will_shed_clients_, true)) return;
  loop_.wake_at(loop_.now() + shedding_interval, while_alive(lifetime_, [this] { shed_clients(); }));
}

// Closes client connections, newest first, while they or their watches hold memory that the stores need. Connections
// from other nodes and from front ends stay open.
void Links::shed_clients() {
  will_shed_clients_ = false;
  const HostMemory& memory = *options_.memory;
  auto clients =
      client_links_ | std::views::filter([](const auto& one) { return one.second != nullptr; }) | std::views::keys;
  if (!clients.empty()) shed_clients_later();
  if (memory.connections.surplus() == 0 && memory.watches.surplus() == 0) return;
  const std::vector<std::uint64_t> ids(clients.begin(), clients.end());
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

// Deletes the Inbound in a later task, because one of its own methods may be the caller.
void Links::drop(std::uint64_t link) {
  greeting_.erase(link);
  client_links_.erase(link);
  if (const auto run = runs_.extract(link)) count_link_of(run.mapped(), /*is_open=*/false);
  loop_.post(while_alive(lifetime_, [this, link] { inbound_.erase(link); }));
}

Inbound* Links::find(std::uint64_t link) const {
  const auto found = inbound_.find(link);
  return found == inbound_.end() ? nullptr : found->second.get();
}

// First asks each shard, from `first_shard` on, whether a recovery has replaced the sender's group with a group on that
// shard. If so, the sender is told of the recovery, instead of the reason in `told.why`.
void Links::turn_away(std::uint64_t link, net::TurnedAway told, std::size_t first_shard) {
  if (first_shard == moved_.size()) {
    access_.role_tracker().on_unknown_sender();
    if (Inbound* const inbound = find(link)) inbound->turn_away(told);
    return;
  }
  const auto question = [former = told.group](const Shard& shard) { return shard.notice_for(former); };
  parts_.shards.ask(first_shard, question, [this, link, told, first_shard](std::optional<std::string> notice) mutable {
    if (notice) told.why = std::move(*notice);
    turn_away(link, std::move(told), first_shard + 1);
  });
}

LinkWatches* Links::watches_at(std::size_t shard, std::uint64_t link) const {
  if (shard == 0) {
    Inbound* const inbound = find(link);
    return inbound == nullptr ? nullptr : inbound->watches_here();
  }
  const auto found = moved_[shard].find(link);
  return found == moved_[shard].end() ? nullptr : &found->second->watches();
}

void Links::with_watches(std::size_t from, std::uint64_t link, LinkWatches::Task task) {
  if (LinkWatches* const here = watches_at(from, link)) return task(here);
  parts_.shards.at_host(from, [this, link, task = std::move(task)]() mutable {
    Inbound* const inbound = find(link);
    inbound == nullptr ? task(nullptr) : inbound->with_watches(std::move(task));
  });
}

// If the watch is on this loop, delivers the event without posting a task. A task for each event would make a write
// with many watches 10% slower.
void Links::deliver(std::size_t from, const WatchNotification& told) {
  if (LinkWatches* const here = watches_at(from, told.watch.link)) return here->tell(told);
  with_watches(from, told.watch.link, [told](LinkWatches* watches) {
    if (watches != nullptr) watches->tell(told);
  });
}

const Piece& Links::encoded(std::size_t shard, const std::shared_ptr<const std::vector<node::Change>>& changes) {
  Encoded& last = last_encoded_[shard];
  if (last.changes != changes) last = {.changes = changes, .bytes = net::encode_changes(*changes)};
  return last.bytes;
}

// Adds the progress of outgoing snapshots to the followers that are listed in `status`. The shards, which fill in the
// rest of `status`, do not know that progress.
void Links::add_transfers(net::Status& status) const {
  for (const auto& [id, inbound] : inbound_) {
    const auto sent = inbound->sending();
    if (!sent) continue;
    for (net::PeerStatus& peer : status.peers) {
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

Callers Links::callers() const {
  Callers callers;
  for (const auto& [id, inbound] : inbound_) {
    if (!inbound->remote().sender.address.empty()) callers.hosts.push_back(inbound->remote().sender.address);
  }
  if (call_of_etcd_ && loop_.now() - call_of_etcd_->at < Duration::seconds(2)) callers.etcd = call_of_etcd_->from;
  return callers;
}

// Records that an etcd member has connected. The warning is logged at most once a minute, because etcd members connect
// dozens of times a second while their cluster is being migrated to zraft.
void Links::on_call_of_etcd(const std::string& remote) {
  const Instant now = loop_.now();
  const std::string from = remote.substr(0, remote.rfind(':'));
  const bool is_due = !call_of_etcd_ || now - call_of_etcd_->logged >= Duration::seconds(60);
  if (is_due) parts_.host.say(LogLevel::warning, "a member at " + from + " still runs etcd; swap it too");
  call_of_etcd_ = {.from = from, .at = now, .logged = is_due ? now : call_of_etcd_->logged};
}

void Links::add_load(monitoring::Load& load) const {
  load.client_links = client_links_.size();
  load.host_links = host_links();
  for (const auto& [id, link] : inbound_) {
    load.requests += link->remote().load->requests;
    load.queued_bytes += link->queued_bytes();
  }
}

}  // namespace zraft::host
