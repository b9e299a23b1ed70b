// SPDX-License-Identifier: Apache-2.0
//
// Collects the status of members from their nodes; see async_admin.h.
#include <algorithm>
#include <map>
#include <tuple>

#include "zraft/admin/advice.h"
#include "zraft/admin/async_admin.h"

namespace zraft::client {
namespace {

class Gathering : public std::enable_shared_from_this<Gathering> {
 public:
  Gathering(AsyncClient& session, std::string group, Instant deadline,
            MoveOnlyFunction<void(std::vector<MemberStatus>)> done, Former former)
      : session_(session), group_(std::move(group)), deadline_(deadline), done_(std::move(done)), former_(former) {}

  void ask(const std::string& address) {
    if (!asked_.emplace(address, false).second) return;
    ++under_way_;
    session_.ask(address, net::GetStatus{group_}, deadline_,
                 [self = shared_from_this(), address](net::Reply reply) { self->take(address, std::move(reply)); });
  }

 private:
  void take(const std::string& address, net::Reply reply) {
    // Only a host whose member was removed names another one.
    if (const auto other = net::parse_peer(reply.leader); other && former_ == Former::leads_on) ask(other->address);
    const auto* status = std::get_if<net::Status>(&reply.body);
    if (reply.error.code == Code::ok && status != nullptr) {
      asked_[address] = true;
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
      failures_[address] = std::move(reply);
    }
    if (--under_way_ == 0) finish();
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
    // Compares all fields that can differ, because clang cannot compile stable_sort of this standard library.
    std::ranges::sort(rows_, {}, [](const MemberStatus& row) {
      return std::tuple(row.status.group, row.peer, row.host, row.error.text);
    });
    std::exchange(done_, nullptr)(std::move(rows_));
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
  MoveOnlyFunction<void(std::vector<MemberStatus>)> done_;
  const Former former_;
  std::size_t under_way_ = 0;
  std::map<std::string, bool> asked_;
  std::map<std::string, net::Reply> failures_;
  std::map<std::string, std::vector<std::string>> named_;  // peers at each address, according to the memberships
  std::vector<MemberStatus> rows_;
};

}  // namespace

Result<> check_group_name(const std::string& group) {
  if (!group.empty()) return {};
  return fail(Code::bad_request, "the name of the group is empty; nothing was changed");
}

void gather_status(node::Loop& loop, AsyncClient& session, std::vector<std::string> hosts, Scope group,
                   Instant deadline, MoveOnlyFunction<void(std::vector<MemberStatus>)> done, Former former) {
  const auto* const name = std::get_if<std::string>(&group);
  if (const Result<> good = name == nullptr ? Result<>() : check_group_name(*name); !good) {
    return loop.post([good, done = std::move(done)]() mutable { done({{.error = good.error()}}); });
  }
  auto gathering =
      std::make_shared<Gathering>(session, name == nullptr ? "" : *name, deadline, std::move(done), former);
  loop.post([gathering, hosts = std::move(hosts)] {
    for (const std::string& host : hosts) gathering->ask(host);
  });
}

void StatusReader::gather(node::Loop& loop, AsyncClient& session, Instant deadline,
                          MoveOnlyFunction<void(std::vector<MemberStatus>)> done) {
  std::vector<std::string> hosts = given_;
  hosts.insert(hosts.end(), met_.begin(), met_.end());
  auto take = [this, done = std::move(done)](std::vector<MemberStatus> rows) mutable {
    for (const MemberStatus& row : rows) {
      if (row.error.code == Code::ok) met_.insert(row.address);
    }
    // A host that fails, and that no member names any more, concerns nobody.
    std::erase_if(rows, [this](const MemberStatus& row) {
      const bool is_unnamed = row.error.code != Code::ok && row.peer == row.address;
      return is_unnamed && std::ranges::find(given_, row.address) == given_.end();
    });
    done(std::move(rows));
  };
  gather_status(loop, session, std::move(hosts), group_, deadline, std::move(take), Former::leads_on);
}

// NOLINTBEGIN(misc-no-recursion): through a callback
void gather_patiently(node::Loop& loop, AsyncClient& session, StatusReader& reader, Instant deadline,
                      MoveOnlyFunction<void(std::vector<MemberStatus>)> done, std::vector<MemberStatus> before) {
  auto take = [&, deadline, before = std::move(before),
               done = std::move(done)](std::vector<MemberStatus> rows) mutable {
    const auto silent = std::ranges::count_if(rows, &MemberStatus::is_silent);
    if (silent == 0) return done(std::move(rows));
    if (loop.now() < deadline) return gather_patiently(loop, session, reader, deadline, std::move(done), rows);
    // The deadline may have cut this round short.
    done(!before.empty() && std::ranges::count_if(before, &MemberStatus::is_silent) <= silent ? before : rows);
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
