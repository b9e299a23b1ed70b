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
#include "zraft/net/url.h"
#include "zraft/net/wire.h"

namespace zraft::etcd {
namespace {

// The first pause before the members are asked for their client addresses again. The pause is short so that a new
// member's address is learned early: if the member goes down before it has answered, its address stays unknown.
constexpr Duration address_pause_min = Duration::milliseconds(100);
constexpr Duration address_pause_max = Duration::seconds(5);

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
  group_.status().listen(lifetime_.watch(), [this] { on_status(); });
}

void ClientUrls::on_status() {
  const net::PeerStatus& member = group_.status().member();
  if (member.membership == asked_.first && member.leader == asked_.second) return;
  asked_ = {member.membership, member.leader};
  ask(address_pause_min);
}

// Requests the client addresses of all members. Repeats that with backoff while a member has never answered, or while
// the addresses are not saved. Also repeats it for some seconds if a member reports no address, because its port may
// open late.
void ClientUrls::ask(Duration pause) {
  refresh([this, pause] {
    group_.loop().cancel(std::exchange(timer_, {}));
    const auto is_known = [this, pause](const raft::Member& one) {
      return addresses_.contains(one.id) && (!addresses_.at(one.id).empty() || pause == address_pause_max);
    };
    if (std::ranges::all_of(asked_.first.members, is_known) && saved_ == text()) return;
    timer_ = group_.loop().wake_at(group_.loop().now() + pause,
                                   [this, pause] { ask(std::min(pause + pause / 2, address_pause_max)); });
  });
}

void ClientUrls::refresh(MoveOnlyFunction<void()> then) {
  const std::vector<raft::Member> members = group_.status().member().membership.members;
  if (members.empty()) return then();
  struct Round {
    std::size_t missing;
    MoveOnlyFunction<void()> then;
  };
  const auto round = std::make_shared<Round>(Round{members.size(), std::move(then)});
  for (const raft::Member& member : members) {
    const auto peer = net::parse_peer(member.peer);
    group_.client().ask(peer ? peer->address : member.peer, net::GetStatus{group_.options().name},
                        group_.loop().now() + group_.options().step_timeout() / 2,
                        [this, life = lifetime_.watch(), id = member.id, round](const net::Reply& reply) {
                          if (life.is_over()) return;
                          take(id, reply);
                          if (--round->missing > 0) return;
                          save();
                          round->then();
                        });
  }
}

// Records the address of the member `id`. Ignores a reply from a different member at the same peer address, and a reply
// from a loading node that has not opened its port yet.
void ClientUrls::take(raft::NodeId id, const net::Reply& reply) {
  const auto* status = std::get_if<net::Status>(&reply.body);
  if (status == nullptr) return;
  const auto found = std::ranges::find(status->peers, id, &net::PeerStatus::self);
  if (found == status->peers.end() || (found->is(net::MemberRole::loading) && found->etcd_address.empty())) return;
  addresses_[id] = found->etcd_address;
}

// Saves the addresses. Drops the addresses of former members, but only while this node is healthy: right after a start,
// this node's membership may be outdated.
void ClientUrls::save() {
  if (group_.status().problem().empty()) {
    std::erase_if(addresses_,
                  [this](const auto& one) { return group_.status().member().membership.find(one.first) == nullptr; });
  }
  if (std::string now = text(); now != saved_ && save_(now)) saved_ = std::move(now);
}

std::string ClientUrls::text() const {
  std::string lines;
  for (const auto& [id, address] : addresses_) {
    if (!address.empty()) lines += std::to_string(id.value) + " " + address + "\n";
  }
  return lines;
}

// If a node listens on all addresses, its URL gets the host of its peer address. A node that listens only on loopback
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
  return net::to_text(net::Url{.address = net::to_text(*address), .has_tls = group_.options().tls != nullptr});
}

}  // namespace zraft::etcd
