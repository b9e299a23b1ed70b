// SPDX-License-Identifier: Apache-2.0
//
// See hosts.h.
#include "zraft/client/hosts.h"

#include <algorithm>
#include <utility>

#include "zraft/base/check.h"

namespace zraft::client {
namespace {

constexpr std::size_t hosts_max = 64;

}  // namespace

Hosts::Hosts(std::vector<std::string> given, std::size_t first, bool learns)
    : given_(std::move(given)), learns_(learns), all_(given_) {
  CHECK(!all_.empty(), "a client knows at least one host");
  next_ = first % all_.size();
}

const std::string& Hosts::next() {
  const std::string& host = all_[next_];
  next_ = (next_ + 1) % all_.size();
  return host;
}

void Hosts::forget_leader(const std::string& host) {
  if (leader_ == host) leader_.clear();
}

void Hosts::follow(const std::string& host, const std::string& peer) {
  const auto leader = net::parse_peer(peer);
  if (!leader || leader->address == host) return forget_leader(host);
  leader_ = leader->address;
  learn(leader_);
}

bool Hosts::take(const net::Status& status) {
  const net::PeerStatus* newest = nullptr;
  for (const net::PeerStatus& peer : status.peers) {
    if (!peer.leader.empty() && (newest == nullptr || newest->term < peer.term)) newest = &peer;
  }
  if (newest == nullptr || newest->term < term_) return false;
  const auto leader = net::parse_peer(newest->leader);
  if (!leader) return false;
  term_ = newest->term;
  leader_name_ = leader->name;
  leader_ = leader->address;
  all_ = given_;
  for (const raft::Member& member : newest->membership.members) {
    if (const auto peer = net::parse_peer(member.peer)) learn(peer->address);
  }
  next_ %= all_.size();
  return true;
}

void Hosts::learn(const std::string& address) {
  const bool is_new = std::ranges::find(all_, address) == all_.end();
  if (learns_ && is_new && all_.size() < hosts_max) all_.push_back(address);
}

}  // namespace zraft::client
