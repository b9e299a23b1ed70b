// SPDX-License-Identifier: Apache-2.0
//
// Handles what a shard receives from other hosts: their heartbeats, and the messages for its members.
#include <algorithm>
#include <tuple>
#include <utility>

#include "zraft/host/members/member_parts.h"
#include "zraft/host/shard.h"
#include "zraft/host/store/quota_manager.h"
#include "zraft/raft/lineage.h"

namespace zraft::host {
namespace {

// How many heartbeats a host sends to each other host per election timeout. A host counts as down if none arrives for a
// whole timeout.
constexpr std::int64_t beats_per_timeout = 3;
constexpr std::size_t woken_at_once = 50;
constexpr Duration wake_pause = Duration::milliseconds(10);
constexpr std::int64_t rest_after_late = 4;
constexpr Duration turn_away_pause = Duration::seconds(1);
constexpr std::size_t turned_away_max = 1'000;
constexpr Duration disk_measurement_age = Duration::seconds(1);

// True if the member `peer` ("NAME@ADDRESS") runs on the sender's host. A match of either the name or the address is
// enough, so that a host may move or be renamed. With TLS the name must match, because a certificate does not prove the
// address.
bool is_host_of(const Shard::Sender& sender, std::string_view peer) {
  const std::size_t at = peer.find('@');
  if (at == std::string_view::npos) return false;
  return peer.substr(0, at) == sender.name || (!sender.has_proved_name && peer.substr(at + 1) == sender.address);
}

}  // namespace

// Sends one heartbeat to each other host, on behalf of all groups. If another host is lost or has come back, wakes the
// members that depend on that host.
void Shard::beat() {
  const auto room = context_.host.room == nullptr ? std::nullopt : std::optional(context_.host.room->now());
  if (room) context_.own_room.note(room->total, 0, loop_.now());
  const auto leaders = is_loading_ ? std::nullopt : balancer_.count();
  for (const directories::PeerKey& key : context_.mesh->beat(room, leaders)) wake_soon(key);
  if (leaders) balancer_.on_beat();
  relieve_memory();
  context_.wal->measure_disk(disk_measurement_age);
  after(options_.election_timeout / beats_per_timeout, [this] { beat(); });
}

void Shard::wake_soon(directories::PeerKey member) {
  to_wake_.insert(member);
  wake_some();
}

// Wakes the quiesced members in `to_wake_`, in batches. Thousands of groups woken at once would delay each other's
// heartbeats and cause needless elections. A late timer between two batches shows that the loop is busy. The next batch
// is then put off by a multiple of the timer's lateness.
void Shard::wake_some() {
  const bool begins_batch = woken_ == 0 && !to_wake_.empty();
  for (; woken_ < woken_at_once && !to_wake_.empty(); ++woken_) {
    Group* const member = members_.running(to_wake_.extract(to_wake_.begin()).value());
    if (member == nullptr) continue;
    member->node().wake();
    member->node().look_for_leader();
  }
  if (!begins_batch) return;
  const auto next_batch = [this] {
    woken_ = 0;
    wake_some();
  };
  after(wake_pause, [this, next_batch, due = loop_.now() + wake_pause] {
    const Duration late = loop_.now() - due;
    late <= wake_pause || woken_ < woken_at_once ? next_batch() : after(late * rest_after_late, next_batch);
  });
}

void Shard::after(Duration pause, node::Task task) {
  loop_.wake_at(loop_.now() + pause, while_alive(context_.lifetime, std::move(task)));
}

void Shard::receive(net::PeerFrame frame, std::uint64_t link, const Sender& sender) {
  const directories::PeerKey key{frame.group, frame.message.to};
  Group* const found = members_.running(key);
  if (found == nullptr) {
    const MemberRow* const damaged = members_.find(key);
    if (damaged == nullptr || damaged->repair == nullptr) return turn_away(frame, link);
    if (!is_of_its_host(damaged->membership()->find(frame.message.from), frame, link, sender)) return;
    return damaged->repair->receive(frame.message, sender.address, sender.bulk_address);
  }
  Group& peer = *found;
  const bool is_known = peer.is_known_sender({link, frame.message.from});
  const raft::Member* from = is_known ? nullptr : peer.node().core().membership().find(frame.message.from);
  if (!is_of_its_host(from, frame, link, sender)) return;
  if (from != nullptr) peer.add_known_sender({link, frame.message.from});
  peer.count_received(frame.message.from, frame.received_bytes);
  peer.transport().hear(frame.message.from, sender.address);
  deliver(peer, std::move(frame.message), sender.address, sender.bulk_address);
}

// Guards against a host that sends messages in the name of another host's member. Returns true if the member `from`
// runs on the sender's host, or is unknown (null). Otherwise rejects the message and returns false.
bool Shard::is_of_its_host(const raft::Member* from, const net::PeerFrame& frame, std::uint64_t link,
                           const Sender& sender) {
  if (from == nullptr || is_host_of(sender, from->peer)) return true;
  turn_away(frame, link,
            "node " + sender.name + " at " + sender.address + " sent a message of " + from->peer +
                ", which is another node's member");
  return false;
}

// Tells another host, at most once a second, why its messages are not accepted. Sends nothing while the addressed
// member is still loading or starting.
void Shard::turn_away(const net::PeerFrame& frame, std::uint64_t link, std::string why) {
  if (is_loading_) return;
  const Instant now = loop_.now();
  const auto key = std::tuple(frame.group, frame.message.from, frame.message.to);
  if (turned_away_.size() >= turned_away_max) {
    std::erase_if(turned_away_, [now](const auto& one) { return turn_away_pause < now - one.second; });
    if (turned_away_.size() >= turned_away_max) return;
  }
  const auto [last, is_new] = turned_away_.try_emplace(key, now);
  if (!is_new && now - last->second < turn_away_pause) return;
  last->second = now;
  const MemberRow* const member = members_.find({frame.group, frame.message.to});
  if (!why.empty()) {
    context_.host.say(LogLevel::warning, "ignored messages: " + why);
  } else if (member == nullptr || member->is<members::Ending>()) {
    why = "node " + options_.name + " has no such member: it never existed there, or it was destroyed";
  } else if (member->is<members::Removed>()) {
    why = member->entry.peer + " was removed from the group " + member->entry.group;
  }
  if (!why.empty())
    context_.events.turn_away(link, {frame.group, frame.message.from, frame.message.to, std::move(why)});
}

std::optional<std::string> Shard::notice_for(raft::GroupId former) const {
  for (const auto& [key, peer] : peers()) {
    if (!raft::continues(peer->node().core().membership(), former)) continue;
    return std::string(net::group_was_continued) + ", and now runs at " + peer->entry().peer;
  }
  return std::nullopt;
}

// Handles a notice that a remote member rejects the messages of a local member. Usually the notice is only logged. With
// `was_continued`, it says that the group was recovered without the local member, which then stops for good. Such a
// notice is believed only if it comes from the remote member's address in the membership.
void Shard::take_rejection(const net::TurnedAwayEvent& event) {
  const directories::PeerKey key{event.group, event.from};
  const MemberRow* const member = members_.find(key);
  if (member == nullptr || member->membership() == nullptr) return;
  const directories::CatalogueEntry entry = member->current_entry();
  const raft::Member* const other = member->membership()->find(event.to);
  const bool is_of_member = other != nullptr && other->peer.ends_with("@" + event.address);
  if (!is_of_member || !event.was_continued) {
    return context_.host.say(LogLevel::warning, "group " + entry.group + ": " + event.address +
                                                    " rejects messages of " + entry.peer + ": " + event.why);
  }
  context_.host.say(LogLevel::error, "group " + entry.group + ": " + entry.peer +
                                         " stops for good, so that no second group takes " + "writes: " + event.why +
                                         ", after a recovery or a forced new cluster");
  members_.remove(key);
}

}  // namespace zraft::host
