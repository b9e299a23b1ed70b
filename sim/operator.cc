// SPDX-License-Identifier: Apache-2.0
//
// See operator.h.
#include "sim/operator.h"

#include <utility>

namespace zraft::sim {

Operator::Operator(World& world, Fabric& fabric, HostId id, std::vector<std::string> hosts)
    : world_(world),
      fabric_(fabric),
      random_(world.fork()),
      process_(world.start(id, 0)),
      loop_(world, process_),
      network_(fabric, process_, world.name_of(id)),
      session_(loop_, network_, {.hosts = std::move(hosts), .name = "simulated operator"}, random_.fork()) {}

Operator::~Operator() {
  world_.kill(process_);
  fabric_.on_end(process_, Ending::killed);
}

void Operator::create(const std::string& group, std::vector<std::string> peers, Duration patience,
                      std::function<void(Result<>)> done, const std::string& backend) {
  client::create_group(loop_, session_, {.name = group, .peers = std::move(peers), .backend = backend},
                       loop_.now() + patience, random_.fork(), std::move(done));
}

void Operator::ensure(client::NewGroup group, Duration patience, std::function<void(Result<>)> done) {
  client::ensure_group(loop_, session_, std::move(group), loop_.now() + patience, random_.fork(), std::move(done));
}

// As an earlier release would have done it, but without faults.
void Operator::create_with_version(const std::string& group, const std::vector<std::string>& peers,
                                   raft::Version version, std::function<void(Result<>)> done) {
  std::vector<raft::Member> members;
  for (const std::string& peer : peers) members.push_back({{random_.next() | 1}, peer});
  net::StartPeer start{.group = group,
                       .group_id = {random_.next() | 1},
                       .backend = "memory",
                       .self = {},
                       .peer = {},
                       .membership = raft::membership_of(members),
                       .version = version};
  const auto missing = std::make_shared<std::size_t>(members.size());
  for (const raft::Member& member : members) {
    start.self = member.id;
    start.peer = member.peer;
    session_.ask(member.peer.substr(member.peer.find('@') + 1), start, loop_.now() + Duration::seconds(10),
                 [missing, done](const net::Reply& reply) {
                   if (reply.error.code != Code::ok) return done(std::unexpected(reply.error));
                   if (--*missing == 0) done({});
                 });
  }
}

// Only the leader accepts it.
void Operator::upgrade_after(Duration pause, const std::string& group, const std::vector<std::string>& hosts) {
  loop_.wake_at(loop_.now() + pause, [this, group, hosts] {
    if (!wants_upgrades_) return;
    for (const std::string& host : hosts) {
      session_.ask(host, net::UpgradeGroup{group}, loop_.now() + Duration::seconds(1),
                   [this](const net::Reply& reply) { upgrades_ += reply.error.code == Code::ok ? 1 : 0; });
    }
  });
}

void Operator::change(client::MemberChange change, Duration patience, std::function<void(Result<>)> done) {
  client::change_members(loop_, session_, std::move(change), loop_.now() + patience, random_.fork(), {},
                         std::move(done));
}

void Operator::transfer(const std::string& group, const std::string& peer, Duration patience,
                        std::function<void(Result<std::string>)> done) {
  client::transfer_leadership(loop_, session_, group, peer, loop_.now() + patience, std::move(done));
}

void Operator::destroy(const std::string& group, const std::string& peer, Duration patience,
                       std::function<void(Result<>)> done) {
  client::destroy(loop_, session_, {.group = group, .peer = peer.empty() ? std::nullopt : std::optional(peer)},
                  loop_.now() + patience,
                  [done = std::move(done)](const auto& gone) { done(gone ? Result<>() : fail(gone)); });
}

}  // namespace zraft::sim
