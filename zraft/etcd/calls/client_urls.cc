// SPDX-License-Identifier: Apache-2.0
//
// See client_urls.h.
#include "zraft/etcd/calls/client_urls.h"

#include <algorithm>
#include <charconv>
#include <memory>
#include <utility>
#include <variant>

#include "zraft/net/address.h"
#include "zraft/net/wire.h"

namespace zraft::etcd {
namespace {

constexpr Duration address_time = Duration::milliseconds(500);              // timeout for a member's answer
constexpr Duration membership_look_interval = Duration::milliseconds(100);  // a new member may die soon
constexpr Duration unknown_address_interval = Duration::seconds(1);  // or at each look while the membership is this new
constexpr Duration known_address_interval = Duration::seconds(5);

bool is_loopback(const std::string& host) { return host.starts_with("127.") || host == "localhost" || host == "::1"; }

}  // namespace

ClientUrls::ClientUrls(GroupClient& group, std::string_view saved, Save save)
    : group_(group), save_(std::move(save)), saved_(saved) {
  // Ignores a last line without a line feed, because it may be truncated.
  for (std::size_t end = saved.find('\n'); end != std::string_view::npos; end = saved.find('\n')) {
    const std::string_view line = saved.substr(0, end);
    saved.remove_prefix(end + 1);
    raft::NodeId id;
    const char* const after = std::from_chars(line.data(), line.data() + line.size(), id.value).ptr;
    const std::string_view rest(after, line.data() + line.size());
    if (rest.starts_with(' ') && net::parse_address(rest.substr(1))) addresses_[id] = rest.substr(1);
  }
  group_.loop().post([this, life = lifetime_.watch()] {
    if (!life.is_over()) look();
  });
}

void ClientUrls::look() {
  const Instant now = group_.loop().now();
  const raft::Membership& membership = group_.member().membership;
  const bool knows_all =
      std::ranges::all_of(membership.members, [this](const raft::Member& one) { return addresses_.contains(one.id); });
  const bool has_changed = membership != asked_;
  if (has_changed) changed_at_ = now;
  const bool is_urgent = has_changed || (!knows_all && now - changed_at_ < unknown_address_interval);
  if (is_urgent || now - asked_at_ >= (knows_all ? known_address_interval : unknown_address_interval)) {
    asked_ = membership;
    asked_at_ = now;
    refresh([] {});
  }
  group_.loop().wake_at(now + membership_look_interval, [this, life = lifetime_.watch()] {
    if (life.is_over()) return;
    group_.learn_member([this, life] {
      if (!life.is_over()) look();
    });
  });
}

void ClientUrls::refresh(std::move_only_function<void()> then) {
  const std::vector<raft::Member> members = group_.member().membership.members;
  if (members.empty()) return then();
  struct Round {
    std::size_t missing;
    std::move_only_function<void()> then;
  };
  const auto round = std::make_shared<Round>(Round{members.size(), std::move(then)});
  for (const raft::Member& member : members) {
    const auto peer = net::parse_peer(member.peer);
    group_.client().ask(peer ? peer->address : member.peer, net::GetStatus{group_.options().name},
                        group_.loop().now() + address_time,
                        [this, life = lifetime_.watch(), id = member.id, round](const net::Reply& reply) {
                          if (life.is_over()) return;
                          take(id, reply);
                          if (--round->missing > 0) return;
                          save();
                          round->then();
                        });
  }
}

// Ignores the reply of another member at the same address, and of a loading node that has not opened its port yet.
void ClientUrls::take(raft::NodeId id, const net::Reply& reply) {
  const auto* status = std::get_if<net::Status>(&reply.body);
  if (status == nullptr) return;
  const auto found = std::ranges::find(status->peers, id, &net::PeerStatus::self);
  if (found == status->peers.end() || (found->role == "loading" && found->etcd_address.empty())) return;
  addresses_[id] = found->etcd_address;
}

// Drops former members only while this node is healthy: a member that has just started may have an old membership.
void ClientUrls::save() {
  if (group_.problem().empty()) {
    std::erase_if(addresses_,
                  [this](const auto& one) { return group_.member().membership.find(one.first) == nullptr; });
  }
  std::string text;
  for (const auto& [id, address] : addresses_) {
    if (!address.empty()) text += std::to_string(id.value) + " " + address + "\n";
  }
  if (text != saved_ && save_(text)) saved_ = std::move(text);
}

// A node that listens on all addresses is reached at the host in its peer name. A node that listens only on loopback
// gets no URL, unless its peer address is loopback too.
std::string ClientUrls::url_of(const raft::Member& member) const {
  const auto found = addresses_.find(member.id);
  const auto named = net::parse_peer(member.peer);
  if (found == addresses_.end() || !named) return {};
  auto address = net::parse_address(found->second);
  const auto peer = net::parse_address(named->address);
  if (!address || !peer) return {};
  if (address->host == "0.0.0.0" || address->host == "::") address->host = peer->host;
  if (is_loopback(address->host) && !is_loopback(peer->host)) return {};
  return (group_.options().tls != nullptr ? "https://" : "http://") + net::to_text(*address);
}

}  // namespace zraft::etcd
