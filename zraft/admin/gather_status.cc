// SPDX-License-Identifier: Apache-2.0
//
// Collects the status of members from their nodes; see async_admin.h.
#include <algorithm>
#include <map>
#include <tuple>

#include "zraft/admin/advice.h"
#include "zraft/admin/async_admin.h"
#include "zraft/net/peer_name.h"

namespace zraft::client {
namespace {

constexpr std::size_t deletions_asked_max = 1'000;

class Gathering : public std::enable_shared_from_this<Gathering> {
 public:
  Gathering(AsyncClient& session, std::string group, Instant deadline, MoveOnlyFunction<void(ClusterStatus)> done,
            Former former, Reach reach)
      : session_(session),
        group_(std::move(group)),
        deadline_(deadline),
        done_(std::move(done)),
        former_(former),
        reach_(reach) {}

  void ask(const std::string& address) {
    if (!asked_.emplace(address, false).second) return;
    ++under_way_;
    session_.ask(address, net::GetStatus{group_}, deadline_,
                 [self = shared_from_this(), address](net::Reply reply) { self->take(address, std::move(reply)); });
  }

 private:
  void take(const std::string& address, net::Reply reply) {
    // `reply.leader` is set only by a host whose member was removed. It names a current member to query.
    if (const auto other = net::parse_peer(reply.leader); other && former_ == Former::leads_on) ask(other->address);
    const auto* status = std::get_if<net::Status>(&reply.body);
    if (reply.error.code == Code::ok && status != nullptr) {
      asked_[address] = true;
      take_node(address, *status);
      for (const net::PeerStatus& peer : status->peers) {
        rows_.push_back(
            {.peer = peer.peer, .host = status->host, .version = status->version, .status = peer, .address = address});
        for (const raft::Member& member : peer.membership.members) {
          const auto parsed = net::parse_peer(member.peer);
          if (!parsed) continue;
          named_[parsed->address].push_back(member.peer);
          ask(parsed->address);
        }
      }
    } else {
      const bool lacks_group = reply.error.code == Code::not_found;
      if (lacks_group && reach_ == Reach::cluster) ask_node(address, net::destroyed_in(reply));
      failures_[address] = std::move(reply);
    }
    end_one();
  }

  void end_one() {
    if (--under_way_ > 0) return;
    if (reach_ == Reach::cluster && group_.empty() && !std::exchange(has_asked_for_deletions_, true))
      ask_for_deletions();
    if (under_way_ == 0) finish();
  }

  void take_node(const std::string& address, const net::Status& status) {
    if (reach_ != Reach::cluster) return;
    nodes_[address].name = status.host;
    nodes_[address].status = status.node;
    // If only one group was requested, drop the node's general problem, which may be about another group.
    if (!group_.empty()) nodes_[address].status.problem.clear();
    for (const std::string& spare : status.node.spares) {
      const auto parsed = net::parse_peer(spare);
      if (!parsed) continue;
      named_[parsed->address].push_back(spare);
      ask(parsed->address);
    }
  }

  void ask_node(const std::string& address, net::Destroyed destroyed) {
    if (destroyed != net::Destroyed::nothing) nodes_[address].deleted.insert(group_);
    ++under_way_;
    session_.ask(address, net::GetNodeStatus{}, deadline_,
                 [self = shared_from_this(), address](const net::Reply& reply) {
                   if (const auto* status = std::get_if<net::Status>(&reply.body)) self->take_node(address, *status);
                   self->end_one();
                 });
  }

  // Finds the nodes that should have a member of a leaderless group but report none. Asks each of them whether an
  // operator has deleted that member. This takes a separate request, because a node reports a deletion only if the
  // request names the group.
  void ask_for_deletions() {
    std::set<std::string> led;
    std::set<std::pair<std::string, std::string>> present;  // (group, address) pairs; `absent` holds such pairs too
    std::set<std::pair<std::string, std::string>> absent;
    for (const MemberStatus& row : rows_) {
      if (!row.status.leader.empty()) led.insert(row.status.group);
      present.emplace(row.status.group, row.address);
    }
    for (const MemberStatus& row : rows_) {
      if (led.contains(row.status.group)) continue;
      for (const raft::Member& member : row.status.membership.members) {
        const std::pair place(row.status.group, net::address_in(member.peer));
        if (nodes_.contains(place.second) && !present.contains(place) && absent.size() < deletions_asked_max)
          absent.insert(place);
      }
    }
    under_way_ += absent.size();
    for (const auto& place : absent) {
      session_.ask(place.second, net::GetStatus{place.first}, deadline_,
                   [self = shared_from_this(), place](const net::Reply& reply) {
                     if (net::destroyed_in(reply) != net::Destroyed::nothing)
                       self->nodes_[place.second].deleted.insert(place.first);
                     self->end_one();
                   });
    }
  }

  void finish() {
    for (const auto& [address, reply] : failures_) {
      auto& peers = named_[address];
      std::ranges::sort(peers);
      const auto again = std::ranges::unique(peers);
      peers.erase(again.begin(), again.end());
      if (peers.empty()) peers.push_back(address);
      for (const std::string& peer : peers) {
        rows_.push_back({.peer = peer, .error = reply.error, .address = address});
        rows_.back().was_destroyed = net::destroyed_in(reply) != net::Destroyed::nothing;
        rows_.back().is_group_gone = net::destroyed_in(reply) == net::Destroyed::group;
        rows_.back().is_silent = reply.error.code == Code::timeout || reply.cause == node::Cause::silence;
        if (reply.error.code == Code::not_found && is_member(peer)) {
          rows_.back().error.text = problem_of_lost(group_, peer, leader_of(rows_) != nullptr);
        }
      }
    }
    // Sorts by all fields that can differ, because clang cannot compile std::stable_sort of this standard library.
    std::ranges::sort(rows_, {}, [](const MemberStatus& row) {
      return std::tuple(row.status.group, row.peer, row.host, row.error.text);
    });
    std::exchange(done_, nullptr)({std::move(rows_), std::move(nodes_)});
  }

  // True if the membership of another member contains this peer.
  [[nodiscard]] bool is_member(const std::string& peer) const {
    return std::ranges::any_of(rows_, [&peer](const MemberStatus& row) {
      return std::ranges::find(row.status.membership.members, peer, &raft::Member::peer) !=
             row.status.membership.members.end();
    });
  }

  AsyncClient& session_;
  const std::string group_;
  const Instant deadline_;
  MoveOnlyFunction<void(ClusterStatus)> done_;
  const Former former_;
  const Reach reach_;
  bool has_asked_for_deletions_ = false;
  std::size_t under_way_ = 0;
  std::map<std::string, bool> asked_;
  std::map<std::string, net::Reply> failures_;
  // For each address, the members and spare nodes that the replies list at that address.
  std::map<std::string, std::vector<std::string>> named_;
  std::vector<MemberStatus> rows_;
  std::map<std::string, NodeReport> nodes_;
};

void begin_gathering(node::Loop& loop, AsyncClient& session, std::vector<std::string> hosts, const Scope& group,
                     Instant deadline, MoveOnlyFunction<void(ClusterStatus)> done, Former former, Reach reach) {
  const auto* const name = std::get_if<std::string>(&group);
  if (const Result<> good = name == nullptr ? Result<>() : check_group_name(*name); !good) {
    return loop.post([good, done = std::move(done)]() mutable { done({.members = {{.error = good.error()}}}); });
  }
  auto gathering =
      std::make_shared<Gathering>(session, name == nullptr ? "" : *name, deadline, std::move(done), former, reach);
  loop.post([gathering, hosts = std::move(hosts)] {
    for (const std::string& host : hosts) gathering->ask(host);
  });
}

}  // namespace

Result<> check_group_name(const std::string& group) {
  if (!group.empty()) return {};
  return fail(Code::bad_request, "the name of the group is empty; nothing was changed");
}

void gather_status(node::Loop& loop, AsyncClient& session, std::vector<std::string> hosts, const Scope& group,
                   Instant deadline, MoveOnlyFunction<void(std::vector<MemberStatus>)> done, Former former) {
  auto take = [done = std::move(done)](ClusterStatus found) mutable { done(std::move(found.members)); };
  begin_gathering(loop, session, std::move(hosts), group, deadline, std::move(take), former, Reach::members);
}

void StatusReader::gather(node::Loop& loop, AsyncClient& session, Instant deadline,
                          MoveOnlyFunction<void(ClusterStatus)> done) {
  std::vector<std::string> hosts = given_;
  hosts.insert(hosts.end(), met_.begin(), met_.end());
  auto take = [this, done = std::move(done)](ClusterStatus found) mutable {
    for (const MemberStatus& row : found.members) {
      if (row.error.code == Code::ok) met_.insert(row.address);
    }
    // Drop the rows of hosts that failed, unless a member still lists them or the caller has named them.
    std::erase_if(found.members, [this](const MemberStatus& row) {
      const bool is_unnamed = row.error.code != Code::ok && row.peer == row.address;
      return is_unnamed && std::ranges::find(given_, row.address) == given_.end();
    });
    found.hosts = given_;
    done(std::move(found));
  };
  begin_gathering(loop, session, std::move(hosts), group_, deadline, std::move(take), Former::leads_on, reach_);
}

// NOLINTBEGIN(misc-no-recursion): through a callback
void gather_patiently(node::Loop& loop, AsyncClient& session, StatusReader& reader, Instant deadline,
                      MoveOnlyFunction<void(ClusterStatus)> done, ClusterStatus before) {
  auto take = [&, deadline, before = std::move(before), done = std::move(done)](ClusterStatus found) mutable {
    const auto silent = std::ranges::count_if(found.members, &MemberStatus::is_silent);
    if (silent == 0) return done(std::move(found));
    if (loop.now() < deadline) return gather_patiently(loop, session, reader, deadline, std::move(done), found);
    // The deadline may have cut this round short. So return the previous round, unless that round had more silent nodes
    // than this one.
    const bool was_better =
        !before.members.empty() && std::ranges::count_if(before.members, &MemberStatus::is_silent) <= silent;
    done(was_better ? before : found);
  };
  reader.gather(loop, session, deadline, std::move(take));
}
// NOLINTEND(misc-no-recursion)

std::vector<net::PeerStatus> statuses_in(const std::vector<MemberStatus>& rows) {
  std::vector<net::PeerStatus> statuses;
  for (const MemberStatus& row : rows) {
    if (row.error.code == Code::ok) statuses.push_back(row.status);
  }
  return statuses;
}

Result<> check_one_group(const std::vector<MemberStatus>& rows) {
  const MemberStatus* first = nullptr;
  for (const MemberStatus& row : rows) {
    if (row.error.code != Code::ok || row.status.leader.empty()) continue;
    if (first == nullptr) first = &row;
    if (first->status.group_id == row.status.group_id) continue;
    return fail(Code::conflict, "two groups with the name " + row.status.group + " have leaders, " +
                                    first->status.leader + " and " + row.status.leader +
                                    "; name only the nodes of one as hosts, or see zraft health");
  }
  return {};
}

}  // namespace zraft::client
