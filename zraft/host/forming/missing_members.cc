// SPDX-License-Identifier: Apache-2.0
//
// See missing_members.h.
#include "zraft/host/forming/missing_members.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "zraft/net/peer_name.h"

namespace zraft::host {
namespace {

constexpr Duration survey_pause = Duration::seconds(1);
// The pause between two polls is at least this value times the number of members that the other nodes report.
constexpr Duration survey_pause_for_each = Duration::milliseconds(2);
constexpr Duration turned_away_memory = Duration::seconds(30);
constexpr std::size_t turned_away_max = 100'000;
// The delay before a missing member is logged. A client or the embedding program may still be starting that member.
constexpr Duration warning_delay = Duration::seconds(10);
constexpr std::size_t names_told_max = 3;

}  // namespace

// Polls the other nodes when this node starts its first member. A node with `serves_only_peers` (one that was started
// with etcd's flags) does not poll, because it can have only one group.
void MissingMembers::on_start(const raft::Membership& membership) {
  if (std::exchange(has_started_member_, true) || parts_.host.options.serves_only_peers) return;
  for (const raft::Member& member : membership.members) {
    if (net::name_in(member.peer) != parts_.host.options.name) addresses_.insert(net::address_in(member.peer));
  }
  is_first_poll_ = true;
  poll();
}

void MissingMembers::on_turned_away(raft::GroupId group) {
  if (parts_.shards.has(group) || parts_.host.options.serves_only_peers) return;
  if (forget_at_ <= loop_.now()) {
    turned_away_.clear();
    forget_at_ = loop_.now() + turned_away_memory;
  }
  if (turned_away_.size() < turned_away_max && turned_away_.insert(group).second) poll();
}

std::string MissingMembers::problem() const {
  std::string names;
  std::size_t count = 0;
  for (const auto& [group, peer] : missing_) {
    if (has_member_of(group)) continue;
    if (++count <= names_told_max) names += (count == 1 ? "" : ", ") + group;
  }
  if (count == 0) return is_first_poll_ ? "this node is asking the others which groups it belongs to" : "";
  if (count > names_told_max) names += " and " + std::to_string(count - names_told_max) + " more";
  const std::string silent = silent_peer();
  return "this node has no data for these groups, which count it as a voter: " + names +
         (silent.empty() ? ". Mount its disk and restart it, or see zraft health"
                         : ". " + silent +
                               " said so, and no longer answers: start its node. If the groups are gone for good, "
                               "restart this node");
}

std::string MissingMembers::silent_peer() const {
  for (const auto& [group, peer] : missing_) {
    if (!has_member_of(group) && silent_.contains(net::address_in(peer))) return peer;
  }
  return {};
}

// A group that this node is still founding or joining counts too, because `formations_` already reports that wait.
bool MissingMembers::has_member_of(const std::string& group) const {
  return parts_.shards.has(group) || formations_.announced().contains(group);
}

void MissingMembers::poll() {
  must_poll_again_ = std::exchange(is_polling_, true);
  if (must_poll_again_) return;
  std::set<std::string> addresses = addresses_;
  for (std::string& caller : parts_.services.callers().hosts) addresses.insert(std::move(caller));
  for (const auto& [group, peer] : missing_) addresses.insert(net::address_in(peer));
  client_ = parts_.services.new_client();
  survey_nodes(loop_, *client_, {}, addresses, while_alive(lifetime_, std::bind_front(&MissingMembers::take, this)),
               parts_.host.options.cluster);
}

// Updates `missing_` from a poll. If a node does not answer, its earlier reports are kept, except for the groups that
// another node has reported on in this poll.
void MissingMembers::take(const Survey& survey, const std::set<std::string>& silent) {
  std::map<raft::GroupId, Statuses> by_id;
  for (const net::PeerStatus& row : survey.others) by_id[row.group_id].push_back(row);
  std::erase_if(missing_, [&silent](const auto& one) { return !silent.contains(net::address_in(one.second)); });
  for (const net::PeerStatus& row : survey.others) missing_.erase(row.group);
  for (const auto& [id, rows] : by_id) {
    const net::PeerStatus* const best = client::best_informed(rows, id);
    if (best != nullptr && is_missing(*best)) missing_.emplace(best->group, best->peer);
  }
  std::erase_if(missing_, [this](const auto& one) { return parts_.shards.has(one.first); });
  addresses_.clear();
  silent_ = silent;
  is_first_poll_ = false;
  if (problem().empty()) {
    warn_at_.reset();
  } else if (!warn_at_) {
    warn_at_ = loop_.now() + warning_delay;
  } else if (*warn_at_ <= loop_.now()) {
    warn_at_ = Instant::never();
    parts_.host.say(LogLevel::warning, problem());
  }
  timer_ =
      loop_.wake_at(loop_.now() + std::max(survey_pause, survey_pause_for_each * std::ssize(survey.others)), [this] {
        timer_ = {};
        client_.reset();
        is_polling_ = false;
        if (must_poll_again_ || !missing_.empty()) poll();
      });
}

// True if `other` lists this node as a voter. Returns false if the group was destroyed here and `other` has no leader,
// because `other` may be a leftover on a node that was down when the group was destroyed.
bool MissingMembers::is_missing(const net::PeerStatus& other) const {
  if (client::is_candidate(other)) return false;
  const std::optional<directories::PeerKey> destroyed = formations_.destroyed(other.group);
  if (destroyed && destroyed->first == other.group_id && other.leader.empty()) return false;
  return std::ranges::any_of(other.membership.members, [&](const raft::Member& member) {
    return net::name_in(member.peer) == parts_.host.options.name && other.membership.will_vote(member.id);
  });
}

}  // namespace zraft::host
