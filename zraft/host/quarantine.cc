// SPDX-License-Identifier: Apache-2.0
//
// See quarantine.h.
#include "zraft/host/quarantine.h"

#include <algorithm>
#include <set>
#include <utility>

#include "zraft/host/links/link_rules.h"
#include "zraft/storage/recovery.h"

namespace zraft::host {
namespace {

constexpr Duration pause_min = Duration::seconds(1);
constexpr Duration pause_max = Duration::seconds(10);
constexpr Duration patience_with_gap = Duration::seconds(10);
constexpr std::uint64_t term_step_max = std::uint64_t{1} << 32;  // the same as in raft::Core

// The newest membership in the log.
raft::LogWindow::Placed newest_membership(const raft::Recovered& recovered) {
  const std::vector<raft::Record>& entries = storage::last_entries(recovered);
  for (auto record = entries.rbegin(); record != entries.rend(); ++record) {
    if (record->type() != raft::EntryType::membership) continue;
    if (auto membership = raft::decode_membership(record->payload())) return {record->index(), std::move(*membership)};
  }
  return {recovered.base.membership_index, recovered.base.membership};
}

}  // namespace

Quarantine::~Quarantine() {
  for (const auto& [key, peer] : peers_) loop_.cancel(peer.timer);
}

void Quarantine::add(const directories::CatalogueEntry& entry, PreparedPeer prepared) {
  const directories::PeerKey key{entry.group_id, entry.self};
  const bool may_pass = Quarantine::may_pass(prepared.problem->code);
  // The pause grows only after a snapshot that did not help, because fetching one is expensive.
  Peer& peer = peers_[key];
  const Duration pause = peer.pause = may_pass ? pause_min : std::clamp(peer.pause * 2, pause_min, pause_max);
  peer.is_starting = false;
  peer.entry = entry;
  peer.why = *prepared.problem;
  peer.recovered = std::move(prepared.recovered);
  peer.damaged = std::move(prepared.damaged);
  peer.lacks_snapshot = prepared.lacks_snapshot;
  peer.snapshot_min = std::max(prepared.snapshot_min, peer.recovered.snapshot_min());
  // The first attempt starts at once.
  peer.next = pause == pause_min ? loop_.now() : loop_.now() + pause;
  if (peer.transport == nullptr) {
    raft::LogWindow::Placed newest = newest_membership(peer.recovered);
    for (const storage::SnapshotManifest& one : prepared.snapshots) {
      const bool is_newer = one.group == entry.group_id && newest.index < one.meta.membership_index;
      if (is_newer) newest = {one.meta.membership_index, one.meta.membership};
    }
    peer.transport = owner_.transport_of(entry);
    peer.transport->connect(newest.membership.members);
    peer.bystander = std::make_unique<Bystander>(loop_, *peer.transport, entry.self, std::move(newest),
                                                 election_timeout_, [this, key] { owner_.removed(key); });
  }
  if (may_pass) {
    peer.timer = loop_.wake_at(loop_.now() + pause, [this, key] { restart(key); });
  } else if (peer.lacks_snapshot) {
    peer.timer = loop_.wake_at(peer.next, [this, key] { ask(key); });
  }
}

// The group may be quiesced, so that no member sends anything. A pre-vote request with an empty log changes nothing and
// is always answered.
void Quarantine::ask(directories::PeerKey key) {
  Peer& peer = peers_.at(key);
  peer.timer = loop_.wake_at(loop_.now() + pause_min, [this, key] { ask(key); });
  if (peer.snapshots != nullptr && peer.snapshots->is_served()) return;
  const raft::Term term = peer.recovered.hard_state.term;
  std::set<raft::NodeId> others{peer.last_heard.value_or(key.second)};
  for (const raft::Member& member : peer.bystander->membership().members) others.insert(member.id);
  others.erase(key.second);
  for (const raft::NodeId other : others) {
    peer.transport->send({.from = key.second,
                          .to = other,
                          .term = term,
                          .body = raft::RequestPreVote{.proposed = next(term), .last = {}, .membership = {}}});
  }
}

const raft::Recovered* Quarantine::log_of(directories::PeerKey key) const {
  const auto found = peers_.find(key);
  return found == peers_.end() ? nullptr : &found->second.recovered;
}

const raft::Membership* Quarantine::membership_of(directories::PeerKey key) const {
  const auto found = peers_.find(key);
  return found == peers_.end() ? nullptr : &found->second.bystander->membership();
}

const Error* Quarantine::find(directories::PeerKey key) const {
  const auto found = peers_.find(key);
  return found == peers_.end() || found->second.is_starting ? nullptr : &found->second.why;
}

std::optional<snapshots::SnapshotFetcher::Progress> Quarantine::fetching(directories::PeerKey key) const {
  const auto found = peers_.find(key);
  return found == peers_.end() || found->second.snapshots == nullptr ? std::nullopt
                                                                     : found->second.snapshots->fetching();
}

std::vector<Error> Quarantine::problems() const {
  std::vector<Error> all;
  for (const auto& [key, peer] : peers_) {
    if (!peer.is_starting) all.push_back(peer.why);
  }
  return all;
}

std::vector<directories::PeerKey> Quarantine::with_gaps() const {
  std::vector<directories::PeerKey> keys;
  for (const auto& [key, peer] : peers_) {
    if (storage::has_gap(peer.recovered)) keys.push_back(key);
  }
  return keys;
}

// The store cannot tell who else may read it.
std::optional<raft::GroupId> Quarantine::log_to_offer(directories::PeerKey key, raft::NodeId to,
                                                      const node::Principal* outsider) const {
  const auto found = peers_.find(key);
  if (found == peers_.end() || !found->second.lacks_snapshot) return std::nullopt;
  const std::vector<raft::Member>& members = found->second.bystander->membership().members;
  const auto asker = std::ranges::find(members, to, &raft::Member::id);
  if (asker == members.end() || (outsider != nullptr && !is_node_of(*asker, *outsider))) return std::nullopt;
  return found->second.entry.log;
}

// Requests a snapshot from any member that sends a message, not only from the leader. A snapshot contains only
// committed entries. If most members have lost their snapshots, no leader can be elected until they are repaired.
void Quarantine::receive(directories::PeerKey key, const raft::Message& message, const std::string& host,
                         const std::string& bulk_address) {
  Peer& peer = peers_.at(key);
  peer.transport->hear(message.from, host);
  peer.last_heard = message.from;
  peer.bystander->receive(message);
  const std::string& address = bulk_address.empty() ? host : bulk_address;
  if (!peer.lacks_snapshot || address.empty()) return;
  const raft::Term term = peer.recovered.hard_state.term;
  if (message.term < term || term_step_max < message.term.value - term.value || loop_.now() < peer.next) return;
  if (peer.is_writing) return;
  // A snapshot from a later term than that of the log would be refused, so the new term is written first.
  if (peer.snapshots == nullptr || term < message.term) return fetch(peer, message, address);
  // Another member may have another snapshot, so that the transfer would begin again.
  if (peer.snapshots->is_served()) return peer.led_since.reset();
  if (raft::is_of_leader(message) && storage::has_gap(peer.recovered)) {
    if (!peer.led_since) peer.led_since = loop_.now();
    if (patience_with_gap <= loop_.now() - *peer.led_since) return give_up_gap(peer);
  }
  // What has arrived may have repaired this member's own snapshot.
  if (peer.snapshots->is_stuck()) return restart_soon(key);
  // The member that was asked before may be gone, or have no snapshot that reaches the log.
  peer.snapshots->learn(message.from, address);
  peer.snapshots->fetch({.from = message.from, .last = {}, .term = peer.recovered.hard_state.term}, {});
}

// Writes the new term first. Otherwise the next start would refuse a snapshot from a later term than that of the log. A
// running member would also adopt the term of this message.
void Quarantine::fetch(Peer& peer, const raft::Message& message, const std::string& address) {
  const directories::PeerKey key{peer.entry.group_id, peer.entry.self};
  peer.is_writing = true;
  peer.log = owner_.log_of(peer.entry);
  raft::Write write;
  if (peer.recovered.hard_state.term < message.term) {
    peer.recovered.hard_state.term = message.term;
    peer.recovered.hard_state.vote.reset();
    write.hard_state = peer.recovered.hard_state;
  }
  // On success and on failure: start again and check the files.
  const auto fetched = [this, key](const Result<raft::SnapshotMeta>&) { restart_soon(key); };
  const auto written = [this, key, from = message.from, term = peer.recovered.hard_state.term, address,
                        fetched](const Result<>& how) {
    const auto found = peers_.find(key);
    if (!how || found == peers_.end()) return;  // if the log failed, the host stops
    Peer& ready = found->second;
    // It may have been started again meanwhile.
    if (term != ready.recovered.hard_state.term || !std::exchange(ready.is_writing, false)) return;
    if (ready.snapshots == nullptr) {
      ready.snapshots = owner_.snapshots_of(
          ready.entry, {.complete = {}, .damaged = ready.damaged, .index_min = ready.snapshot_min});
    }
    ready.snapshots->learn(from, address);
    ready.snapshots->fetch({.from = from, .last = {}, .term = ready.recovered.hard_state.term}, fetched);
  };
  peer.log->write(std::move(write), node::Durability::durable, [life = lifetime_.watch(), written](Result<> how) {
    if (!life.is_over()) written(how);
  });
}

// The leader has all committed entries. The write also lets the log remove the damaged files.
void Quarantine::give_up_gap(Peer& peer) {
  const directories::PeerKey key{peer.entry.group_id, peer.entry.self};
  raft::Recovered& log = peer.recovered;
  log.hard_state.is_incomplete = true;
  log.later.clear();
  log.lost_up_to = {};
  peer.is_writing = true;
  peer.log->write({.hard_state = log.hard_state, .truncate_from = next(log.base.last.index)}, node::Durability::durable,
                  [this, key, life = lifetime_.watch()](const Result<>& how) {
                    if (how && !life.is_over()) restart_soon(key);
                  });
}

// Posted, because the caller may be the member's transport or its snapshots.
void Quarantine::restart_soon(directories::PeerKey key) {
  loop_.post([this, key, life = lifetime_.watch()] {
    if (!life.is_over()) restart(key);
  });
}

void Quarantine::restart(directories::PeerKey key) {
  const auto found = peers_.find(key);
  if (found == peers_.end() || std::exchange(found->second.is_starting, true)) return;
  Peer& peer = found->second;
  loop_.cancel(peer.timer);
  peer.snapshots.reset();
  peer.lacks_snapshot = peer.is_writing = false;
  owner_.start_again(peer.entry, peer.recovered);
}

std::shared_ptr<snapshots::TaskQueue> Quarantine::remove(directories::PeerKey key) {
  const auto peer = peers_.extract(key);
  if (peer.empty()) return nullptr;
  loop_.cancel(peer.mapped().timer);
  return peer.mapped().snapshots == nullptr ? nullptr : peer.mapped().snapshots->tasks();
}

}  // namespace zraft::host
