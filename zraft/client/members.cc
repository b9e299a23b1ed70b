// SPDX-License-Identifier: Apache-2.0
//
// See members.h.
#include "zraft/client/members.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "zraft/base/move_only_function.h"
#include "zraft/client/async_admin.h"

namespace zraft::client {
namespace {

constexpr Duration pause_between_looks = Duration::milliseconds(50);

using Rows = std::vector<MemberStatus>;

const raft::Member* member_at(const raft::Membership& membership, const std::string& peer) {
  const auto found = std::ranges::find(membership.members, peer, &raft::Member::peer);
  return found == membership.members.end() ? nullptr : &*found;
}

bool has(const std::vector<std::string>& list, const std::string& peer) {
  return std::ranges::find(list, peer) != list.end();
}
bool has(const std::vector<raft::NodeId>& list, raft::NodeId id) {
  return std::ranges::find(list, id) != list.end();
}
void insert(std::vector<raft::NodeId>& list, raft::NodeId id) {
  if (!has(list, id)) list.insert(std::ranges::lower_bound(list, id), id);
}

Result<> check_peers(const std::vector<std::string>& peers) {
  for (const std::string& peer : peers) {
    if (const auto parsed = net::parse_peer(peer); !parsed) return fail(parsed);
  }
  return {};
}

// Reads the status of the group and does the next step, until the operation is complete or its deadline has passed.
class Looking : public std::enable_shared_from_this<Looking> {
 public:
  Looking(node::Loop& loop, AsyncClient& session, std::string group, Instant deadline)
      : loop_(loop), session_(session), group_(std::move(group)), deadline_(deadline) {}
  virtual ~Looking() = default;

  void look() {
    const Instant patience = std::min(deadline_, loop_.now() + Duration::seconds(1));
    std::vector<std::string> hosts = session_.hosts();
    hosts.insert(hosts.end(), more_hosts_.begin(), more_hosts_.end());
    gather_status(
        loop_, session_, std::move(hosts), group_, patience,
        [self = shared_from_this()](Rows rows) { self->take(std::move(rows)); }, Former::leads_on);
  }

 protected:
  virtual void on_leader(const Rows& rows, const MemberStatus& leader) = 0;
  virtual void end(Error why) = 0;

  void look_again(const std::string& why, Duration pause = pause_between_looks) {
    waits_for_ = why;
    if (deadline_ <= loop_.now() + pause) {
      return end({Code::timeout, "not complete in time: " + waits_for_ + "; it may still complete"});
    }
    loop_.wake_at(loop_.now() + pause, [self = shared_from_this()] { self->look(); });
  }

  void ask_leader(const MemberStatus& leader, net::RequestBody body, std::function<void(const net::Reply&)> then) {
    session_.ask(leader.address, std::move(body), deadline_,
                 [self = shared_from_this(), then = std::move(then)](const net::Reply& reply) { then(reply); });
  }

  node::Loop& loop_;
  AsyncClient& session_;
  const std::string group_;
  const Instant deadline_;
  std::vector<std::string> more_hosts_;  // addresses to ask in addition to those that the client knows

 private:
  // The only known node may be the one to be removed. It then no longer names the others.
  void learn_members(const Rows& rows) {
    for (const MemberStatus& row : rows) {
      for (const raft::Member& member : row.status.membership.members) {
        const auto peer = net::parse_peer(member.peer);
        if (peer && !has(more_hosts_, peer->address)) more_hosts_.push_back(peer->address);
      }
    }
  }

  void take(const Rows& rows) {
    learn_members(rows);
    const bool is_anybody_there =
        std::ranges::any_of(rows, [](const MemberStatus& row) { return row.error.code == Code::ok; });
    if (const MemberStatus* leader = leader_of(rows)) return on_leader(rows, *leader);
    const bool is_unknown = !rows.empty() && std::ranges::all_of(rows, [](const MemberStatus& row) {
      return row.error.code == Code::not_found;
    });
    if (rows.empty() || is_unknown)
      return end({Code::not_found, "none of the nodes has a member of the group " + group_});
    look_again(is_anybody_there ? "no member leads" : "no node answers: " + rows.front().error.text);
  }

  std::string waits_for_;
};

// --- members ---

class Changing final : public Looking {
 public:
  Changing(node::Loop& loop, AsyncClient& session, MemberChange change, Instant deadline, Random random,
           Progress progress, MoveOnlyFunction<void(Result<>)> done)
      : Looking(loop, session, change.group, deadline),
        change_(std::move(change)),
        random_(random),
        progress_(std::move(progress)),
        done_(std::move(done)) {}

  void start() {
    for (const auto* peers : {&change_.voters, &change_.learners, &change_.gone}) {
      if (Result<> good = check_peers(*peers); !good) return end(good.error());
    }
    for (const auto& [peer, note] : change_.notes) {
      if (!note.empty() && note.size() <= raft::note_bytes_max) continue;
      return end({Code::bad_request, "the note of " + peer + " has " + std::to_string(note.size()) +
                                         " bytes: give 1 to " + std::to_string(raft::note_bytes_max)});
    }
    find_moves();
    look();
  }

 private:
  void on_leader(const Rows& rows, const MemberStatus& leader) override {
    const raft::Membership& now = leader.status.membership;
    if (!is_begun_) {
      if (Result<> good = begin(now); !good) return end(good.error());
    }
    if (now.is_joint()) return wait("the previous change is being completed");
    if (!renewed_.empty()) return renew(leader, renewed_.begin()->first, renewed_.begin()->second);
    for (const auto& [old, peer] : moves_) {
      const raft::Member* member = member_at(now, old);
      if (member != nullptr && move(rows, leader, *member, peer)) return;
    }
    for (const auto* peers : {&change_.voters, &change_.learners}) {
      for (const std::string& peer : *peers) {
        const raft::Member* member = member_at(now, peer);
        if (member != nullptr && !has(taken_in_, peer)) taken_in_.push_back(peer);
        if (member == nullptr && has(taken_in_, peer)) {
          return end({Code::peers_changed, peer + " was removed by another change: check the members and try again"});
        }
        if (member == nullptr && !started_.contains(peer)) return check_and_start(leader, peer);
      }
    }
    const raft::Membership wanted = next_towards_goal(now);
    if (wanted != now) return change_to(leader, wanted);
    if (!now.promoting.empty()) return wait("the new members catch up", fetching_of(rows, now));
    if (!has_changed_) return check_members(rows);
    finish({});
  }

  // The membership was as desired from the start. Reports an error if a desired member does not run.
  void check_members(const Rows& rows) {
    for (const auto* peers : {&change_.voters, &change_.learners}) {
      for (const std::string& peer : *peers) {
        const auto row = std::ranges::find(rows, peer, &MemberStatus::peer);
        if (row == rows.end() || row->error.code == Code::ok || change_.only_if) continue;
        const std::string text = peer + " is already a member, but " + row->error.text;
        if (row->error.code == Code::not_found) return end({Code::not_found, text});
        return look_again(text + "; if its data is lost, replace it with itself");
      }
    }
    finish({});
  }

  // A peer to remove and a peer to add with the same name are one node whose address may have changed.
  void find_moves() {
    for (const std::string& old : change_.only_if ? *change_.only_if : change_.gone) {
      const auto before = net::parse_peer(old);
      if (!before || is_to_stay(old)) continue;
      for (const auto* peers : {&change_.voters, &change_.learners}) {
        for (const std::string& peer : *peers) {
          const auto after = net::parse_peer(peer);
          if (after->name != before->name) continue;
          moves_.emplace(old, peer);
          more_hosts_.push_back(after->address);
        }
      }
    }
  }

  // If the node at the new address has the data of the member, only its address in the membership changes. If it has no
  // data, this returns false, and it joins as a new member.
  bool move(const Rows& rows, const MemberStatus& leader, const raft::Member& member, const std::string& peer) {
    const std::string address = net::parse_peer(peer)->address;
    for (const MemberStatus& row : rows) {
      if (row.address != address || row.error.code == Code::not_found) continue;
      if (row.error.code != Code::ok) {
        wait(peer + ": " + row.error.text);
        return true;
      }
      if (row.status.self != member.id || row.status.group_id != leader.status.group_id) continue;
      raft::Membership wanted = leader.status.membership;
      std::ranges::find(wanted.members, member.id, &raft::Member::id)->peer = peer;
      change_to(leader, std::move(wanted));
      return true;
    }
    return false;
  }

  // A member that lost its data is removed, then the rest of its data is deleted, and then it is added with a new id.
  void renew(const MemberStatus& leader, const std::string& peer, raft::NodeId id) {
    raft::Membership wanted = leader.status.membership;
    if (wanted.find(id) != nullptr) {
      std::erase(wanted.voters, id);
      std::erase(wanted.promoting, id);
      std::erase_if(wanted.members, [id](const raft::Member& one) { return one.id == id; });
      return change_to(leader, std::move(wanted));
    }
    tell({"deleting the old data of " + peer, {}});
    session_.ask(net::parse_peer(peer)->address, net::DestroyPeer{group_, leader.status.group_id, id}, deadline_,
                 [self = shared_from_this(), this, peer](const net::Reply& reply) {
                   if (reply.error.code != Code::ok) return look_again(peer + ": " + reply.error.text);
                   renewed_.erase(peer);
                   look();
                 });
  }

  // Checks the change against the current membership.
  Result<> begin(const raft::Membership& now) {
    if (change_.only_if) {
      std::vector<std::string> old = *change_.only_if;
      std::vector<std::string> found;
      for (const raft::Member& member : now.members) found.push_back(member.peer);
      std::ranges::sort(old);
      std::ranges::sort(found);
      if (old != found) {
        std::string names;
        for (const std::string& peer : found) names += (names.empty() ? "" : ", ") + peer;
        return fail(Code::peers_changed, "the current members are not the expected ones: they are " + names);
      }
      for (const std::string& peer : found) {
        if (!has(change_.voters, peer)) change_.gone.push_back(peer);
      }
    }
    for (const std::string& peer : change_.gone) {
      if (is_to_stay(peer)) {
        // If it is not a member, an earlier attempt has removed it, and it must only be added.
        if (const raft::Member* member = member_at(now, peer)) renewed_.emplace(peer, member->id);
      } else if (member_at(now, peer) == nullptr) {
        return fail(Code::bad_request, peer + " is not a member of " + group_);
      }
    }
    for (const auto& [peer, priority] : change_.priorities) {
      if (member_at(now, peer) == nullptr) return fail(Code::bad_request, peer + " is not a member of " + group_);
    }
    for (const std::string& peer : change_.present) {
      if (member_at(now, peer) == nullptr) return fail(Code::bad_request, peer + " is not a member of " + group_);
    }
    if (!change_.notes.empty() && now.notes.contains({})) {
      return fail(Code::bad_request, "the notes of " + group_ + " describe its members for etcd; use `etcdctl member`");
    }
    for (const auto& [peer, note] : change_.notes) {
      if (member_at(now, peer) != nullptr || is_to_stay(peer)) continue;
      return fail(Code::bad_request, peer + " is not a member of " + group_);
    }
    std::erase_if(change_.gone, [this](const std::string& peer) { return is_to_stay(peer); });
    const bool is_any_new = std::ranges::any_of(
        change_.voters, [this](const std::string& peer) { return !renewed_.contains(peer); });
    const bool is_any_left = is_any_new || std::ranges::any_of(now.voters, [&](raft::NodeId id) {
      const std::string& peer = now.find(id)->peer;
      return !has(change_.gone, peer) && !has(change_.learners, peer) && !renewed_.contains(peer);
    });
    if (!is_any_left) return fail(Code::bad_request, "no voter would remain: to delete the group, destroy it");
    is_begun_ = true;
    return {};
  }

  [[nodiscard]] bool is_to_stay(const std::string& peer) const {
    return has(change_.voters, peer) || has(change_.learners, peer);
  }

  // Returns the membership after the next step. Old members are removed only when all new voters vote.
  raft::Membership next_towards_goal(const raft::Membership& now) const {
    raft::Membership wanted = now;
    for (const auto* peers : {&change_.voters, &change_.learners}) {
      for (const std::string& peer : *peers) {
        if (member_at(now, peer) != nullptr) continue;
        const raft::Member member{.id = started_.at(peer), .peer = peer};
        wanted.members.insert(std::ranges::lower_bound(wanted.members, member.id, {}, &raft::Member::id), member);
      }
    }
    bool do_all_vote = true;
    for (const std::string& peer : change_.voters) {
      const raft::NodeId id = member_at(wanted, peer)->id;
      if (has(now.voters, id)) continue;
      insert(wanted.promoting, id);
      do_all_vote = false;
    }
    for (raft::Member& member : wanted.members) {
      if (const auto found = change_.priorities.find(member.peer); found != change_.priorities.end()) {
        member.priority = found->second;
      }
      if (const auto found = change_.notes.find(member.peer); found != change_.notes.end()) {
        wanted.notes[member.id] = found->second;
      }
    }
    if (!do_all_vote) return wanted;
    for (const std::string& peer : change_.learners) {
      std::erase(wanted.voters, member_at(wanted, peer)->id);
      std::erase(wanted.promoting, member_at(wanted, peer)->id);
    }
    for (const std::string& peer : change_.gone) {
      const raft::Member* member = member_at(wanted, peer);
      if (member == nullptr) continue;
      const raft::NodeId id = member->id;
      std::erase(wanted.voters, id);
      std::erase(wanted.promoting, id);
      std::erase_if(wanted.members, [id](const raft::Member& one) { return one.id == id; });
    }
    return wanted;
  }

  // The cluster of the node is known when it has answered a request.
  void check_and_start(const MemberStatus& leader, const std::string& peer) {
    tell({"starting " + peer, {}});
    const std::string address = net::parse_peer(peer)->address;
    session_.ask(address, net::GetStatus{group_}, deadline_,
                 [self = shared_from_this(), this, leader, peer, address](const net::Reply& reply) {
                   if (may_pass(reply.error)) return look_again(peer + ": " + reply.error.text);
                   const Result<> good = check_clusters(session_, {leader.address, address});
                   if (!good) return end(good.error());
                   if (const auto* status = std::get_if<net::Status>(&reply.body)) use_started(*status, leader, peer);
                   start_peer(leader, peer);
                 });
  }

  // An interrupted change may have started this peer without adding it to the group. It keeps its id.
  void use_started(const net::Status& status, const MemberStatus& leader, const std::string& peer) {
    for (const net::PeerStatus& there : status.peers) {
      const bool is_one = there.peer == peer && there.group_id == leader.status.group_id;
      if (is_one && !has(leader.status.membership.removed, there.self)) ids_.try_emplace(peer, there.self);
    }
  }

  // The node refuses a peer with another name than its own. Whether it has the peer already is left to StartPeer, which
  // accepts the retry of a lost request.
  void start_peer(const MemberStatus& leader, const std::string& peer) {
    session_.ask(net::parse_peer(peer)->address,
                 net::CheckPeer{.group = group_, .peer = peer, .backend = leader.status.backend}, deadline_,
                 [self = shared_from_this(), this, leader, peer](const net::Reply& reply) {
                   if (reply.error.code == Code::bad_request) return end(reply.error);
                   if (may_pass(reply.error)) return look_again(peer + ": " + reply.error.text);
                   start_checked(leader, peer);
                 });
  }

  void start_checked(const MemberStatus& leader, const std::string& peer) {
    net::StartPeer body{.group = group_,
                        .group_id = leader.status.group_id,
                        .backend = leader.status.backend,
                        .self = ids_.try_emplace(peer, raft::NodeId{random_.next() | 1}).first->second,
                        .peer = peer,
                        .membership = leader.status.membership,
                        .version = leader.status.version};
    const raft::NodeId id = body.self;
    session_.ask(net::parse_peer(peer)->address, std::move(body), deadline_,
                 [self = shared_from_this(), this, peer, id](const net::Reply& reply) {
                   const Code code = reply.error.code;
                   if (code == Code::ok) {
                     started_[peer] = id;
                     return look();
                   }
                   const std::string text = peer + ": " + reply.error.text;
                   if (may_pass(reply.error)) return look_again(text);
                   end({code, text});
                 });
  }

  void change_to(const MemberStatus& leader, raft::Membership wanted) {
    tell({"changing the members", {}});
    has_changed_ = true;
    ask_leader(leader, net::ChangeMembers{group_, leader.status.membership_index, std::move(wanted)},
               [this](const net::Reply& reply) {
                 const Code code = reply.error.code;
                 if (code == Code::ok) return look();
                 const bool is_final = code == Code::bad_request || code == Code::unsupported ||
                                       code == Code::stopped || code == Code::denied;
                 if (is_final) return end(reply.error);
                 look_again(reply.error.text);
               });
  }

  // Returns the snapshot transfers of the members that are to become voters.
  static std::vector<Waiting::Fetching> fetching_of(const Rows& rows, const raft::Membership& now) {
    std::vector<Waiting::Fetching> found;
    for (const MemberStatus& row : rows) {
      const bool is_fetching = row.error.code == Code::ok && row.status.fetching.bytes_total != 0;
      if (is_fetching && has(now.promoting, row.status.self)) found.push_back({row.peer, row.status.fetching});
    }
    return found;
  }

  void wait(const std::string& what, std::vector<Waiting::Fetching> fetching = {}) {
    tell({what, std::move(fetching)});
    look_again(what);
  }
  void tell(const Waiting& waiting) {
    if (waiting == told_) return;
    told_ = waiting;
    if (progress_) progress_(waiting);
  }
  void end(Error why) override { finish(std::unexpected(std::move(why))); }
  void finish(Result<> result) { std::exchange(done_, nullptr)(std::move(result)); }

  MemberChange change_;
  Random random_;
  const Progress progress_;
  MoveOnlyFunction<void(Result<>)> done_;
  bool is_begun_ = false;
  bool has_changed_ = false;                     // this operation has changed the membership
  std::map<std::string, std::string> moves_;     // from the old peer to the new one
  std::map<std::string, raft::NodeId> renewed_;  // members that lost their data, not removed yet
  // One id for each new peer, so that starting it again after a lost answer succeeds.
  std::map<std::string, raft::NodeId> ids_;
  std::map<std::string, raft::NodeId> started_;
  std::vector<std::string> taken_in_;  // peers that have become members
  Waiting told_;
};

// --- the leader ---

class Transferring final : public Looking {
 public:
  Transferring(node::Loop& loop, AsyncClient& session, std::string group, std::string peer, Instant deadline,
               MoveOnlyFunction<void(Result<std::string>)> done)
      : Looking(loop, session, std::move(group), deadline), peer_(std::move(peer)), done_(std::move(done)) {}

 private:
  void on_leader(const Rows&, const MemberStatus& leader) override {
    const raft::Member* target = member_at(leader.status.membership, peer_);
    if (!peer_.empty() && target == nullptr) return end({Code::bad_request, peer_ + " is not a member of " + group_});
    const bool is_done = peer_.empty() ? is_asked_ && leader.peer != first_leader_ : leader.peer == peer_;
    if (is_done) return std::exchange(done_, nullptr)(leader.peer);
    const raft::Membership& members = leader.status.membership;
    if (!is_asked_ && members.voters.size() == 1 && !members.is_joint()) {
      return end({Code::bad_request, leader.peer + " is the only voter of " + group_ + ": no other member can lead"});
    }
    if (!is_asked_) first_leader_ = leader.peer;
    is_asked_ = true;
    ask_leader(leader, net::TransferLeadership{group_, target == nullptr ? raft::NodeId{} : target->id},
               [this, asked = loop_.now()](const net::Reply& reply) {
                 const Code code = reply.error.code;
                 if (code == Code::bad_request || code == Code::denied) return end(reply.error);
                 if (code == Code::ok) return look_again("the new leader is being elected");
                 // The leader takes no writes during an attempt, so it gets time for them before the next one.
                 const Duration pause = code == Code::timeout ? (loop_.now() - asked) * 3 : Duration{};
                 look_again(reply.error.text, std::max(pause, pause_between_looks));
               });
  }
  void end(Error why) override { std::exchange(done_, nullptr)(std::unexpected(std::move(why))); }

  const std::string peer_;
  MoveOnlyFunction<void(Result<std::string>)> done_;
  bool is_asked_ = false;
  std::string first_leader_;
};

}  // namespace

const MemberStatus* leader_of(const Rows& rows) {
  const MemberStatus* found = nullptr;
  for (const MemberStatus& row : rows) {
    if (row.error.code != Code::ok || !row.status.is(net::MemberRole::leader)) continue;
    if (found == nullptr || found->status.term < row.status.term) found = &row;
  }
  return found;
}

void change_members(node::Loop& loop, AsyncClient& session, MemberChange change, Instant deadline, Random random,
                    Progress progress, MoveOnlyFunction<void(Result<>)> done) {
  auto changing = std::make_shared<Changing>(loop, session, std::move(change), deadline, random, std::move(progress),
                                             std::move(done));
  loop.post([changing] { changing->start(); });
}

void transfer_leadership(node::Loop& loop, AsyncClient& session, std::string group, std::string peer, Instant deadline,
                         MoveOnlyFunction<void(Result<std::string>)> done) {
  auto transferring = std::make_shared<Transferring>(loop, session, std::move(group), std::move(peer), deadline,
                                                     std::move(done));
  loop.post([transferring] { transferring->look(); });
}

}  // namespace zraft::client
