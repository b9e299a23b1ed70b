// SPDX-License-Identifier: Apache-2.0
//
// Handles what a shard receives from other hosts: their heartbeats, and the messages for its members.
#include <algorithm>
#include <tuple>
#include <utility>

#include "zraft/host/creations.h"
#include "zraft/host/shard.h"
#include "zraft/net/peer_mesh.h"
#include "zraft/raft/lineage.h"

namespace zraft::host {
namespace {

constexpr std::int64_t beats_per_timeout = 3;  // a host is down after an election timeout without a heartbeat
constexpr std::size_t woken_at_once = 50;
constexpr Duration wake_pause = Duration::milliseconds(10);
constexpr std::int64_t rest_after_late = 4;
constexpr Duration turn_away_pause = Duration::seconds(1);
constexpr std::size_t turned_away_max = 1'000;

// True if the member `peer` runs on the sender's host. The name still matches if the host has moved, and the address if
// the host was renamed. With TLS, only the name counts, because the certificate does not prove the address.
bool is_host_of(const Shard::Sender& sender, std::string_view peer) {
  const std::size_t at = peer.find('@');
  if (at == std::string_view::npos) return false;
  return peer.substr(0, at) == sender.name || (!sender.has_proved_name && peer.substr(at + 1) == sender.address);
}

}  // namespace

// Sends one heartbeat to each other host, on behalf of all groups. If another host is lost or has come back, wakes the
// members that depend on that host.
void Shard::beat() {
  const auto room = around_.room == nullptr ? std::nullopt : std::optional(around_.room->now());
  if (room) own_room_.note(room->total, 0, seams_.loop.now());
  for (const directories::PeerKey& key : mesh_->beat(room)) to_wake_.insert(key);
  if (wake_timer_ == node::TimerId{}) wake_some();
  relieve_memory();
  beat_timer_ =
      seams_.loop.wake_at(seams_.loop.now() + options_.election_timeout / beats_per_timeout, [this] { beat(); });
}

// Wakes the waiting members in batches. Woken groups send heartbeats and may elect a leader; thousands at once would
// delay each other's heartbeats and cause more elections. A late timer means that the loop is busy, so the next batch
// waits for a multiple of that delay.
void Shard::wake_some() {
  wake_timer_ = {};
  for (std::size_t n = 0; n < woken_at_once && !to_wake_.empty(); ++n) {
    const auto key = to_wake_.extract(to_wake_.begin()).value();
    if (const auto found = peers_.find(key); found != peers_.end()) found->second->node().wake();
  }
  if (to_wake_.empty()) return;
  wake_timer_ = seams_.loop.wake_at(seams_.loop.now() + wake_pause, [this, due = seams_.loop.now() + wake_pause] {
    const Duration late = seams_.loop.now() - due;
    if (late <= wake_pause) return wake_some();
    wake_timer_ = seams_.loop.wake_at(seams_.loop.now() + late * rest_after_late, [this] { wake_some(); });
  });
}

std::optional<monitoring::MemberLoad> Shard::load_of(const std::string& group) {
  const Group* const found = find(group);
  if (found == nullptr) return std::nullopt;
  return found->load(mesh_->links());
}

void Shard::heard_at(const Sender& sender) {
  if (mesh_ != nullptr) mesh_->heard_at(sender.address, sender.name);
}

void Shard::heard_beat(const net::Beat& beat) {
  if (mesh_ != nullptr) mesh_->heard_beat(beat);
}

Group* Shard::find(directories::PeerKey key) const {
  const auto found = std::ranges::lower_bound(by_key_, key, {}, &Keyed::first);
  return found != by_key_.end() && found->first == key ? found->second : nullptr;
}

void Shard::receive(net::PeerFrame frame, std::uint64_t link, const Sender& sender) {
  const directories::PeerKey key{frame.group, frame.message.to};
  Group* const found = find(key);
  if (found == nullptr) {
    const raft::Membership* const membership = quarantine_.membership_of(key);
    if (membership == nullptr) return turn_away(frame, link);
    if (!is_of_its_host(membership->find(frame.message.from), frame, link, sender)) return;
    return quarantine_.receive(key, frame.message, sender.address, sender.bulk_address);
  }
  Group& peer = *found;
  const bool is_known = peer.is_known_sender({link, frame.message.from});
  const raft::Member* from = is_known ? nullptr : peer.node().core().membership().find(frame.message.from);
  if (!is_of_its_host(from, frame, link, sender)) return;
  if (from != nullptr) peer.add_known_sender({link, frame.message.from});
  peer.count_received(frame.message.from, frame.received_bytes);
  peer.transport().hear(frame.message.from, sender.address);
  hand_over(peer, std::move(frame.message), sender);
}

// Turns the message away, and returns false, if the member `from` belongs to another host. Null: it is not known.
bool Shard::is_of_its_host(const raft::Member* from, const net::PeerFrame& frame, std::uint64_t link,
                           const Sender& sender) {
  if (from == nullptr || is_host_of(sender, from->peer)) return true;
  turn_away(frame, link,
            "node " + sender.name + " at " + sender.address + " sent a message of " + from->peer +
                ", which is another node's member");
  return false;
}

// Passes a message to the member. For a snapshot offer, first records where to fetch. The sender's address in the
// membership is preferred to its listen address, which may be unreachable or missing from its certificate.
void Shard::hand_over(Group& peer, raft::Message message, const Sender& sender) {
  if (std::holds_alternative<raft::OfferSnapshot>(message.body)) {
    std::string address = sender.bulk_address;
    if (address.empty()) {
      const auto named = net::parse_peer(peer.peer_of(message.from));
      address = named && peer.transport().reached_since(message.from) ? named->address : sender.address;
    }
    if (!address.empty()) peer.snapshots().learn(message.from, address);
  }
  peer.receive(std::move(message));
}

// Tells another host, at most once a second, why its messages are not accepted. Sends nothing while the addressed
// member is still loading or starting.
void Shard::turn_away(const net::PeerFrame& frame, std::uint64_t link, std::string why) {
  if (is_loading_) return;
  const Instant now = seams_.loop.now();
  const auto key = std::tuple(frame.group, frame.message.from, frame.message.to);
  if (turned_away_.size() >= turned_away_max) {
    std::erase_if(turned_away_, [now](const auto& one) { return turn_away_pause < now - one.second; });
    if (turned_away_.size() >= turned_away_max) return;
  }
  const auto [last, is_new] = turned_away_.try_emplace(key, now);
  if (!is_new && now - last->second < turn_away_pause) return;
  last->second = now;
  if (!why.empty()) {
    say(LogLevel::warning, "ignored messages: " + why);
    return turn_away_(link, {frame.group, frame.message.from, frame.message.to, std::move(why)});
  }
  const auto is_it = [&frame](const directories::CatalogueEntry& entry) {
    return entry.group_id == frame.group && entry.self == frame.message.to;
  };
  why = "node " + options_.name + " has no such member: it never existed there, or it was " + "destroyed";
  if (const auto entry = std::ranges::find_if(catalogue_, is_it); entry != catalogue_.end()) {
    if (!entry->is_removed) return;
    why = entry->peer + " was removed from the group " + entry->group;
  } else if (std::ranges::any_of(creations_->starting(), is_it)) {
    return;
  }
  turn_away_(link, {.group = frame.group, .from = frame.message.from, .to = frame.message.to, .why = std::move(why)});
}

std::optional<std::string> Shard::notice_for(raft::GroupId former) const {
  for (const auto& [key, peer] : by_key_) {
    if (!raft::continues(peer->node().core().membership(), former)) continue;
    return std::string(net::group_was_continued) + ", and now runs at " + peer->entry().peer;
  }
  return std::nullopt;
}

// Only a member can stop another one: the notice counts if this host has dialled the address of that member for it.
void Shard::take_rejection(const net::TurnedAwayEvent& event) {
  const directories::PeerKey key{event.group, event.from};
  const raft::Membership* const membership = membership_of(key);
  if (membership == nullptr) return;
  const directories::CatalogueEntry& entry = *entry_of(key);
  const raft::Member* const other = membership->find(event.to);
  const bool is_of_member = other != nullptr && other->peer.ends_with("@" + event.address);
  if (!is_of_member || !event.why.starts_with(net::group_was_continued)) {
    return say(LogLevel::warning,
               "group " + entry.group + ": " + event.address + " rejects messages of " + entry.peer + ": " + event.why);
  }
  say(LogLevel::error, "group " + entry.group + ": " + entry.peer + " stops for good, so that no second group takes " +
                           "writes: " + event.why + ", after a recovery or a forced new cluster");
  retire(key);
}

}  // namespace zraft::host
