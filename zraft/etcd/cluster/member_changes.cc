// SPDX-License-Identifier: Apache-2.0
//
// See member_changes.h.
#include "zraft/etcd/cluster/member_changes.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "zraft/admin/change_plan.h"
#include "zraft/etcd/group/notes.h"
#include "zraft/etcd/group/statuses.h"

namespace zraft::etcd {
namespace {

// A voter counts as in contact after its connection has lasted this long. This is one second less than etcd's 5 s,
// because a zraft node may try to reconnect only once a second.
constexpr std::uint64_t steady_contact_ms = 4'000;
constexpr std::uint64_t missing_share = 10;  // a learner may miss 1/10 of the log when it is promoted

// Counts of the members that etcd's clients see as voters, including future voters that are still catching up.
struct Voters {
  std::size_t all = 0;
  std::size_t started = 0;
  std::size_t in_contact = 0;
};

std::optional<std::uint64_t> contact_ms(const net::PeerStatus& from, raft::NodeId id) {
  const auto contact = std::ranges::find(from.contacts, id, &net::Contact::id);
  return contact == from.contacts.end() ? std::nullopt : std::optional(contact->since_ms);
}

// True if the member `id` is running. Usually that means it is connected to `here`, the member that received the
// client's request. A member that has just started may not be connected to `here` yet. So it also counts as running if
// it connected to the leader less than `steady_contact_ms` ago.
bool runs(raft::NodeId id, const net::PeerStatus& leader, const net::PeerStatus& here) {
  return id == here.self || contact_ms(here, id) ||
         contact_ms(leader, id).value_or(steady_contact_ms) < steady_contact_ms;
}

Voters voters_of(const raft::Membership& membership, const net::PeerStatus& here, std::uint64_t except = 0) {
  Voters voters;
  for (const Member& member : members_of(membership)) {
    if (member.is_learner || member.id == except) continue;
    const raft::NodeId id = find_by_public_id(membership, member.id)->id;
    const bool is_steady = contact_ms(here, id).value_or(0) >= steady_contact_ms;
    ++voters.all;
    voters.started += member.name.empty() ? 0U : 1U;
    voters.in_contact += is_steady || id == here.self ? 1U : 0U;
  }
  return voters;
}

std::size_t majority_of(std::size_t voters) { return voters / 2 + 1; }

bool is_taken(const raft::Membership& membership, const Member& wanted) {
  for (const Member& other : members_of(membership)) {
    for (const std::string& theirs : other.peer_urls) {
      const auto is_same = [&theirs](const std::string& url) { return address_of_url(url) == address_of_url(theirs); };
      if (other.id != wanted.id && std::ranges::any_of(wanted.peer_urls, is_same)) return true;
    }
  }
  return false;
}

void insert_id(std::vector<raft::NodeId>& ids, raft::NodeId id) {
  if (!std::ranges::binary_search(ids, id)) ids.insert(std::ranges::lower_bound(ids, id), id);
}

Changed with_member(raft::Membership membership, const Member& member, std::string_view node, bool awaits_vote) {
  const Result<> put = put_member(membership, member, node, awaits_vote);
  if (!put) return std::unexpected(status_of(put.error()));
  return membership;
}

}  // namespace

Changed with_added(const net::PeerStatus& leader, const Member& member, const ChangeRules& rules) {
  const raft::Membership& now = leader.membership;
  if (find_by_public_id(now, member.id) != nullptr) return now;  // an earlier attempt has added it
  if (!address_of_urls(member.peer_urls)) return std::unexpected(statuses::bad_urls);
  const Voters voters = voters_of(now, rules.here);
  if (rules.is_strict && voters.all > 1) {
    const std::size_t needed = majority_of(voters.all + 1);
    if (!member.is_learner && voters.started < needed) return std::unexpected(statuses::not_enough_started);
    if (voters.in_contact < needed) return std::unexpected(statuses::unhealthy);
  }
  if (is_taken(now, member)) return std::unexpected(statuses::peer_url_exists);
  if (member.is_learner && now.members.size() - voters.all >= rules.learners_max) {
    return std::unexpected(statuses::too_many_learners);
  }
  return with_member(now, member, {}, !member.is_learner);
}

Changed with_removed(const net::PeerStatus& leader, std::uint64_t id, const ChangeRules& rules) {
  raft::Membership wanted = leader.membership;
  const raft::Member* member = find_by_public_id(wanted, id);
  if (member == nullptr) return std::unexpected(statuses::member_not_found);
  if (rules.is_strict && !member_of(wanted, *member).is_learner) {
    const Voters others = voters_of(wanted, rules.here, id);
    if (others.started < majority_of(others.all)) return std::unexpected(statuses::not_enough_started);
    if (runs(member->id, leader, rules.here) && voters_of(wanted, rules.here).in_contact <= majority_of(others.all)) {
      return std::unexpected(statuses::unhealthy);
    }
  }
  client::erase_member(wanted, member->id);
  if (wanted.voters.empty()) return std::unexpected(statuses::not_enough_started);
  return wanted;
}

Changed with_promoted(const net::PeerStatus& leader, std::uint64_t id, const ChangeRules& rules) {
  raft::Membership wanted = leader.membership;
  const raft::Member* member = find_by_public_id(wanted, id);
  if (member == nullptr) return std::unexpected(statuses::member_not_found);
  if (!member_of(wanted, *member).is_learner) return std::unexpected(statuses::not_learner);
  const auto progress = std::ranges::find(leader.followers, member->id, &net::FollowerStatus::id);
  const bool is_in_step = progress != leader.followers.end() && progress->is_replicating &&
                          progress->match.value >= leader.commit.value - leader.commit.value / missing_share;
  if (!is_in_step || !contact_ms(leader, member->id)) return std::unexpected(statuses::learner_not_ready);
  const Voters voters = voters_of(wanted, rules.here);
  if (rules.is_strict && voters.started + 1 < majority_of(voters.all + 1)) {
    return std::unexpected(statuses::not_enough_started);
  }
  insert_id(wanted.voters, member->id);
  return wanted;
}

Changed with_peer_urls(const net::PeerStatus& leader, std::uint64_t id, std::vector<std::string> urls) {
  const raft::Membership& now = leader.membership;
  const raft::Member* present = find_by_public_id(now, id);
  if (present == nullptr) return std::unexpected(statuses::member_not_found);
  Member member = member_of(now, *present);
  member.peer_urls = std::move(urls);
  if (!address_of_urls(member.peer_urls)) return std::unexpected(statuses::bad_urls);
  if (is_taken(now, member)) return std::unexpected(statuses::peer_url_exists);
  return with_member(now, member, present->peer.substr(0, present->peer.find('@')),
                     member_note_of(now, *present).awaits_vote);
}

Changed with_started(const net::PeerStatus& leader, const Member& member, const std::string& node) {
  raft::Membership wanted = leader.membership;
  const raft::Member* present = find_by_public_id(wanted, member.id);
  if (present == nullptr) return std::unexpected(statuses::member_not_found);
  const bool has_tls = !member.peer_urls.empty() && member.peer_urls.front().starts_with("https");
  Member started = member_of(wanted, *present, has_tls ? "https://" : "http://");
  started.name = member.name;
  started.client_urls = member.client_urls;
  if (member_note_of(wanted, *present).awaits_vote && !wanted.is_voter(present->id)) {
    insert_id(wanted.promoting, present->id);
  }
  return with_member(std::move(wanted), started, node, false);
}

}  // namespace zraft::etcd
