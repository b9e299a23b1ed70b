// SPDX-License-Identifier: Apache-2.0
//
// See leader_history.h.
#include "zraft/monitoring/leader_history.h"

#include <algorithm>
#include <string_view>
#include <utility>

namespace zraft::monitoring {
namespace {

// "n1" of "n1@host:port".
std::string short_name(std::string_view peer) { return std::string(peer.substr(0, peer.find('@'))); }

}  // namespace

std::optional<Measurements::Cause> LeaderHistory::on_event(const raft::Event& event, const std::string& self,
                                                           const std::string& peer, Instant heard, Instant now) {
  using Kind = raft::Event::Kind;
  using Cause = Measurements::Cause;
  switch (event.kind) {
    case Kind::finds_leader_gone:
      why_ = short_name(leader_) + " had closed its connections, and refused new ones";
      is_leader_gone_ = true;
      return std::nullopt;
    case Kind::asks_for_pre_votes:
      if (!leader_.empty() && !is_leader_gone_) {
        why_ = short_name(leader_) + " was silent for " + std::to_string((now - heard).to_milliseconds()) + " ms";
      } else if (why_.empty()) {
        why_ = "no leader was known";
      }
      return std::nullopt;
    case Kind::asks_for_votes:
      if (event.why[0] != '\0') {
        why_ = short_name(leader_) + " handed over the leadership";
        return Cause::handover;
      }
      return leader_.empty() ? Cause::no_leader : Cause::leader_silent;
    case Kind::leads:
      add({.at = now, .term = event.term, .leader = self, .why = std::exchange(why_, {})});
      leader_.clear();
      is_leader_gone_ = false;
      return std::nullopt;
    case Kind::follows:
      add({.at = now, .term = event.term, .leader = peer, .why = {}});
      leader_ = peer;
      is_leader_gone_ = false;
      why_.clear();
      return std::nullopt;
    case Kind::steps_down:
      // A later term says by itself that this one is over.
      if (changes_.empty() || changes_.back().term != event.term) return std::nullopt;
      add({.at = now, .term = event.term, .leader = {}, .why = short_name(self) + " stepped down: " + event.why});
      why_ = changes_.back().why;
      return std::nullopt;
    default: return std::nullopt;
  }
}

void LeaderHistory::add(Change change) {
  if (!change.leader.empty() && (changes_.empty() || changes_.back().term != change.term)) ++leaders_seen_;
  if (changes_.size() == changes_max) changes_.pop_front();
  changes_.push_back(std::move(change));
}

std::vector<net::LeaderChange> LeaderHistory::changes(Instant now) const {
  std::vector<net::LeaderChange> list;
  for (const Change& change : changes_) {
    const auto ago_ms = static_cast<std::uint64_t>(std::max<std::int64_t>((now - change.at).to_milliseconds(), 0));
    list.push_back({.term = change.term, .leader = change.leader, .ago_ms = ago_ms, .why = change.why});
  }
  return list;
}

}  // namespace zraft::monitoring
