// SPDX-License-Identifier: Apache-2.0
//
// How an AsyncClient finds the members and the leader of its group. It requests the status from a host that answers,
// and polls other hosts while the leader's answer is overdue.
#include <algorithm>
#include <map>
#include <set>

#include "zraft/client/connection.h"
#include "zraft/client/local_node.h"

namespace zraft::client {
namespace {

constexpr std::size_t others_asked = 2;  // how many further hosts each round of polling asks for the leader
constexpr Duration learning_interval = Duration::seconds(30);

// True if the member's status meets the consistency level of the query, so that the member can run the query now.
bool can_run(const net::PeerStatus& member, const net::Query& query) {
  switch (query.consistency) {
    case net::Consistency::stale: return true;
    case net::Consistency::after: return member.applied >= query.after;
    case net::Consistency::follower:
    case net::Consistency::bounded: return !member.leader.empty() && member.fetching.bytes_total == 0;
    case net::Consistency::linearizable:
    case net::Consistency::lease: break;
  }
  return member.is(net::MemberRole::leader);
}

}  // namespace

// Requests the list of members from a host that has just answered: at the first answer, then once per
// learning_interval.
void AsyncClient::learn_members(const std::string& host) {
  if (loop_.turn_time() < next_learning_) return;
  next_learning_ = loop_.now() + learning_interval;
  ask_who_leads(host);
}

// Polls other hosts for the leader. The pauses grow, so that many waiting clients do not overload the new leader.
void AsyncClient::look_around(Instant now, Instant overdue_since) {
  const Duration least = settings_.attempt_timeout / 8;
  const Duration pause = std::clamp((now - overdue_since) / 4, least, least * 4);
  next_look_ = now + Duration::nanoseconds(random_.between(pause.ns * 3 / 4, pause.ns * 5 / 4));
  std::set<std::string> asked;
  for (const auto& [host, connection] : connections_) {
    if (connection->owes_since() && connection->is_up()) asked.insert(host);
  }
  const std::size_t most = asked.size() + others_asked;
  for (std::size_t tried = 0; tried < hosts_.all().size() && asked.size() < most; ++tried) {
    const std::string& host = hosts_.next();
    if (is_usable(host)) asked.insert(host);
  }
  for (const std::string& host : asked) ask_who_leads(host);
}

void AsyncClient::ask_who_leads(const std::string& host) {
  const Instant deadline = loop_.now() + settings_.attempt_timeout;
  ask(host, net::GetStatus{settings_.group}, deadline, [this, host](const net::Reply& reply) {
    const auto* status = std::get_if<net::Status>(&reply.body);
    if (status == nullptr) return;
    judge_requests(host, *status);
    learn(*status);
  });
}

// Delays the retry of each request that `host` may still be working on, judging by its `status`. If `host` leads, all
// session writes are delayed, because a leader either answers a write or steps down. A retry would only queue behind
// the first attempt, and add to the leader's traffic.
void AsyncClient::judge_requests(const std::string& host, const net::Status& status) {
  const Instant now = loop_.now();
  const bool leads =
      std::ranges::any_of(status.peers, [](const auto& peer) { return peer.is(net::MemberRole::leader); });
  for (auto& [id, request] : requests_) {
    if (!request.is_out || request.host != host) continue;
    const bool is_of_session = std::holds_alternative<net::SessionWrite>(request.body) ||
                               std::holds_alternative<net::SessionWrites>(request.body);
    if (leads && is_of_session) request.vouched = now;
    const auto* query = std::get_if<net::Query>(&request.body);
    if (query == nullptr) continue;
    request.is_stuck = std::ranges::none_of(status.peers, [query](const auto& peer) { return can_run(peer, *query); });
    if (!request.is_stuck) request.vouched = now;
  }
}

// Requests the status of each host that is slow to answer a local query, one that needs no leader. look_around() does
// not cover such hosts, because it runs only when an answer from the leader is overdue.
void AsyncClient::probe_slow_readers(Instant now) {
  const Duration pause = settings_.attempt_timeout / 4;
  next_probe_ = now + pause;
  std::set<std::string> slow;
  for (const auto& [id, request] : requests_) {
    if (request.is_local && request.is_out && now - request.sent >= pause) slow.insert(request.host);
  }
  for (const std::string& host : slow) {
    const bool is_local = settings_.local_node != nullptr && settings_.local_node->has_address(host);
    if (is_local || connection(host).is_up()) ask_who_leads(host);
  }
}

void AsyncClient::learn(const net::Status& status) {
  for (const net::PeerStatus& peer : status.peers) {
    if (peer.is(net::MemberRole::leader) || (has_local_member() && peer.version != 0)) group_version_ = peer.version;
  }
  if (hosts_.take(status)) leave_deposed();
}

// Detects connections that may lead to the wrong node. If `reply` names a different node for a connected address, the
// client reconnects to that address. The client still accepts whichever node answers, because `reply` may be outdated.
void AsyncClient::look_for_wrong_nodes(const net::Reply& reply) {
  // For each connected address: true if `reply` names the node that the client is actually connected to.
  std::map<std::string, bool> is_named;
  const auto compare = [&](const std::string& text) {
    const auto peer = net::parse_peer(text);
    const auto found = peer ? connections_.find(peer->address) : connections_.end();
    if (found != connections_.end()) is_named[peer->address] |= found->second->node() == peer->name;
  };
  if (!reply.leader.empty()) compare(reply.leader);
  if (const auto* status = std::get_if<net::Status>(&reply.body)) {
    for (const net::PeerStatus& peer : status->peers) {
      for (const raft::Member& member : peer.membership.members) compare(member.peer);
    }
  }
  for (const auto& [address, is_right] : is_named) {
    if (!is_right) connection(address).suspect();
  }
}

// Closes each connection on which an answer is overdue, unless it leads to the current leader. Recognises the leader by
// its address or by its node name, because the client may know the leader by two addresses.
void AsyncClient::leave_deposed() {
  const std::string leader = hosts_.leader();
  const Instant late = loop_.now() - settings_.attempt_timeout / 8;
  std::vector<Connection*> deposed;
  for (const auto& [host, connection] : connections_) {
    const bool leads = host == leader || (connection->is_up() && connection->node() == hosts_.leader_name());
    if (!leads && connection->owes_since().value_or(Instant::never()) <= late) {
      deposed.push_back(connection.get());
    }
  }
  for (Connection* connection : deposed) {
    connection->give_up({Code::leader_changed, connection->host() + " does not answer, and " + leader + " leads"});
  }
}

}  // namespace zraft::client
