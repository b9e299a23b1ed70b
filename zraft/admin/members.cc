// SPDX-License-Identifier: Apache-2.0
//
// See members.h.
#include "zraft/client/members.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "zraft/admin/advice.h"
#include "zraft/admin/async_admin.h"
#include "zraft/admin/change_plan.h"
#include "zraft/admin/copy_gate.h"
#include "zraft/base/move_only_function.h"
#include "zraft/net/peer_name.h"
#include "zraft/raft/lineage.h"
#include "zraft/raft/quorum.h"

namespace zraft::client {
namespace {

constexpr Duration poll_interval = Duration::milliseconds(50);
constexpr int refusals_max = 3;  // give up when nodes have refused to delete, or to start, a member this many times

using Rows = std::vector<MemberStatus>;

// Reads the status of the group and does the next step, until the operation is complete or its deadline has passed.
class Polling : public std::enable_shared_from_this<Polling> {
 public:
  Polling(node::Loop& loop, AsyncClient& session, std::string group, Instant deadline)
      : loop_(loop), session_(session), group_(std::move(group)), deadline_(deadline) {}
  virtual ~Polling() = default;

  void act_for(net::Requesters requesters) { requesters_ = std::move(requesters); }
  void poll_status() {
    const Instant round_deadline = std::min(deadline_, loop_.now() + Duration::seconds(1));
    std::vector<std::string> hosts = session_.hosts();
    hosts.insert(hosts.end(), more_hosts_.begin(), more_hosts_.end());
    gather_status(
        loop_, session_, std::move(hosts), group_, round_deadline,
        [self = shared_from_this()](const Rows& rows) { self->take(rows); }, Former::leads_on);
  }

 protected:
  virtual void on_leader(const Rows& rows, const MemberStatus& leader) = 0;
  virtual void end(Error why) = 0;

  void poll_again(const std::string& why, Duration pause = poll_interval) {
    if (deadline_ <= loop_.now() + pause) {
      return end({Code::timeout, "not complete in time: " + why + "; it may still complete"});
    }
    loop_.wake_at(loop_.now() + pause, [self = shared_from_this()] { self->poll_status(); });
  }

  // Sends a request to `address`, and keeps this object alive until `then` was called.
  void ask(const std::string& address, net::RequestBody body, std::function<void(const net::Reply&)> then) {
    session_.ask(
        address, std::move(body), deadline_,
        [self = shared_from_this(), then = std::move(then)](const net::Reply& reply) { then(reply); }, requesters_);
  }

  node::Loop& loop_;
  AsyncClient& session_;
  const std::string group_;
  const Instant deadline_;
  net::Requesters requesters_;
  std::vector<std::string> more_hosts_;  // addresses to ask in addition to those that the client knows

 private:
  // Remembers the addresses of all members. The only node that the client knows may be the one being removed, and after
  // its removal that node no longer lists the others.
  void learn_members(const Rows& rows) {
    for (const MemberStatus& row : rows) {
      for (const raft::Member& member : row.status.membership.members) {
        const auto peer = net::parse_peer(member.peer);
        if (peer && !is_among(more_hosts_, peer->address)) more_hosts_.push_back(peer->address);
      }
    }
  }

  void take(const Rows& rows) {
    if (const Result<> named = check_group_name(group_); !named) return end(named.error());
    if (const Result<> one = check_one_group(rows); !one) return end(one.error());
    learn_members(rows);
    const bool is_anybody_there =
        std::ranges::any_of(rows, [](const MemberStatus& row) { return row.error.code == Code::ok; });
    if (const MemberStatus* leader = leader_of(rows)) return on_leader(rows, *leader);
    const bool is_unknown = !rows.empty() && std::ranges::all_of(rows, [](const MemberStatus& row) {
      return row.error.code == Code::not_found;
    });
    if (rows.empty() || is_unknown)
      return end({Code::not_found, "none of the nodes has a member of the group " + group_});
    poll_again(is_anybody_there ? "no member leads" : "no node answers: " + rows.front().error.text);
  }
};

// --- members ---

class Changing final : public Polling {
 public:
  Changing(node::Loop& loop, AsyncClient& session, ChangePlan plan, Instant deadline, Random random, Progress progress,
           MoveOnlyFunction<void(Result<>)> done)
      : Polling(loop, session, plan.change.group, deadline),
        plan_(std::move(plan)),
        random_(random),
        progress_(std::move(progress)),
        done_(std::move(done)) {
    for (const auto& [old, peer] : plan_.moves) more_hosts_.push_back(net::address_in(peer));
    for (const std::string& peer : change_.gone) {
      if (plan_.is_to_stay(peer)) more_hosts_.push_back(net::address_in(peer));
    }
  }

 private:
  void on_leader(const Rows& rows, const MemberStatus& leader) override {
    const raft::Membership& now = leader.status.membership;
    if (!std::exchange(is_begun_, true)) {
      if (Result<> good = begin_plan(plan_, with_promised_votes(now, statuses_in(rows))); !good)
        return end(good.error());
    }
    if (change_.is_dry_run) return finish(try_out(plan_, leader.status, rows));
    if (now.is_joint()) return wait("the previous change is being completed");
    if (const auto rival = has_removed_ ? std::nullopt : rival_of(plan_, now)) return give_way(rows, leader, *rival);
    if (!plan_.renewed.empty()) {
      const auto [peer, id] = *plan_.renewed.begin();
      return renew(rows, leader, peer, id);
    }
    for (const auto& [old, peer] : plan_.moves) {
      const raft::Member* member = member_at(now, old);
      if (member != nullptr && move(rows, leader, *member, peer)) return;
    }
    for (const auto* peers : {&change_.voters, &change_.learners}) {
      for (const std::string& peer : *peers) {
        const raft::Member* member = member_at(now, peer);
        if (member != nullptr && !is_among(taken_in_, peer)) taken_in_.push_back(peer);
        if (member == nullptr && is_among(taken_in_, peer)) {
          return end({Code::peers_changed, peer + " was removed by another change: check the members and try again"});
        }
        if (member == nullptr && !started_.contains(peer)) return check_and_start(leader, peer);
      }
    }
    // If a node has moved without its data, drop its old member in this step, so that the node is never listed twice.
    raft::Membership before = now;
    for (const auto& [old, peer] : plan_.moves) {
      const raft::Member* member = member_at(now, old);
      const bool is_lost = member != nullptr && !is_running(statuses_in(rows), leader.status.group_id, member->id);
      if (is_lost) erase_member(before, member->id);
    }
    const raft::Membership wanted = next_towards_goal(change_, before, started_);
    if (wanted != now) return change_voters(rows, leader, wanted);
    // Waits only for the new voters of this change, because a learner of another change may never catch up.
    const auto catches_up = [&now](const std::string& peer) {
      return is_among(now.promoting, member_at(now, peer)->id);
    };
    if (std::ranges::any_of(change_.voters, catches_up))
      return wait("the new members catch up", fetching_of(rows, now));
    if (!has_changed_) return check_members(rows, leader);
    confirm(rows, leader);
  }

  // Undoes this change and fails. Called when a concurrent change has already put `rival` in place of the member that
  // this change replaces. If both changes completed, the group would have an extra voter.
  void give_way(const Rows& rows, const MemberStatus& leader, const std::string& rival) {
    raft::Membership wanted = without_new_voters(plan_, leader.status.membership);
    if (wanted != leader.status.membership) return change_voters(rows, leader, std::move(wanted));
    finish(fail(Code::peers_changed, "another change, or the leader with a spare, has replaced the member by " + rival +
                                         " meanwhile. This change has added no voter: check the members"));
  }

  // Called if the membership is already as desired. Reports an error if one of the desired members is not running.
  void check_members(const Rows& rows, const MemberStatus& leader) {
    for (const auto* peers : {&change_.voters, &change_.learners}) {
      for (const std::string& peer : *peers) {
        const auto row = std::ranges::find(rows, peer, &MemberStatus::peer);
        if (row == rows.end() || row->error.code == Code::ok || change_.only_if) continue;
        const std::string text = peer + " is already a member, but " + row->error.text;
        if (row->error.code == Code::not_found) return end({Code::not_found, text});
        return poll_again(text + "; start its node, or see zraft health");
      }
    }
    confirm(rows, leader);
  }

  // Confirms that the final membership is in force, by sending a ChangeMembers that changes nothing. That request
  // succeeds only with a quorum. The status alone is no proof: it may come from a deposed leader, or show a membership
  // that is never committed. If the client may not send ChangeMembers, a weaker proof is accepted: the membership is
  // committed, and a quorum reports the leader's term.
  void confirm(const Rows& rows, const MemberStatus& leader) {
    const net::PeerStatus& status = leader.status;
    const bool is_committed = status.membership_index <= status.commit;
    if (has_committed_ && is_committed) return finish({});
    const auto has_its_term = [&](raft::NodeId id) {
      return std::ranges::any_of(rows, [&](const MemberStatus& row) {
        return row.error.code == Code::ok && row.status.self == id && row.status.term == status.term;
      });
    };
    const bool is_shown = is_committed && status.membership.valid() && raft::is_quorum(status.membership, has_its_term);
    ask(leader.address, net::ChangeMembers{group_, status.membership_index, status.membership},
        [this, is_shown](const net::Reply& reply) {
          const Code code = reply.error.code;
          code == Code::ok || (code == Code::denied && is_shown) ? finish({}) : poll_again(reply.error.text);
        });
  }

  // Handles a node that has moved to `peer`. If the node at the new address has the member's data, changes only the
  // address in the membership. If it has no data, returns false, and the node then joins as a new member.
  bool move(const Rows& rows, const MemberStatus& leader, const raft::Member& member, const std::string& peer) {
    const std::string address = net::address_in(peer);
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

  // Returns the old data on the node of `peer` that must be deleted before a new member can start there. Excludes the
  // new member itself, which an interrupted change may have started already.
  [[nodiscard]] static std::vector<const MemberStatus*> old_copies(const Rows& rows, const MemberStatus& leader,
                                                                   const std::string& peer, raft::NodeId id) {
    const raft::Membership& now = leader.status.membership;
    std::vector<const MemberStatus*> copies;
    for (const MemberStatus& row : rows) {
      const net::PeerStatus& there = row.status;
      if (row.error.code != Code::ok || row.peer != peer || there.backend.empty()) continue;
      const bool is_ours = there.group_id == leader.status.group_id && !there.is(net::MemberRole::removed);
      if (!is_ours || there.self == id || is_among(now.removed, there.self)) copies.push_back(&row);
    }
    return copies;
  }

  // Replaces the member `id` by an empty member on the same node. The steps: delete the old data, start the new member,
  // demote the old member, and swap the two in the membership. `id` is 0 if the old member is already removed.
  void renew(const Rows& rows, const MemberStatus& leader, const std::string& peer, raft::NodeId id) {
    const raft::Membership& now = leader.status.membership;
    const raft::Member* const listed = member_at(now, peer);
    const bool works =
        change_.is_only_if_needed && listed != nullptr && is_running(statuses_in(rows), leader.status.group_id, id);
    if (works || (listed != nullptr && listed->id != id)) return end_renewal(peer);
    for (const MemberStatus& row : rows) {
      if (row.address != net::address_in(peer) || row.error.code == Code::not_found) continue;
      if (row.error.code != Code::ok) return wait(peer + ": " + row.error.text);
      if (row.status.is(net::MemberRole::loading)) return wait(peer + " is loading its data");
    }
    if (leader.status.self == id) return hand_over(leader);
    if (const auto copies = old_copies(rows, leader, peer, id); !copies.empty()) {
      return delete_copy(rows, leader, *copies.front());
    }
    if (listed == nullptr) return end_renewal(peer);
    if (!is_among(emptied_, peer)) return keep_empty(leader, peer, id);
    MemberStatus without = leader;
    erase_member(without.status.membership, id);
    if (!started_.contains(peer)) return check_and_start(without, peer);
    raft::Membership demoted = now;
    const bool votes = std::erase(demoted.voters, id) != 0;
    change_voters(rows, leader, votes ? demoted : with_new_members(change_, without.status.membership, started_));
  }

  void end_renewal(const std::string& peer) {
    plan_.renewed.erase(peer);
    poll_status();
  }

  void hand_over(const MemberStatus& leader) {
    report_progress({"transferring the leadership", {}});
    ask(leader.address, net::TransferLeadership{group_, {}}, [this](const net::Reply& reply) {
      if (reply.error.code == Code::denied) return end(reply.error);
      poll_again(reply.error.code == Code::ok ? "the new leader is being elected" : reply.error.text);
    });
  }

  // Deletes the data of `copy`. Retries a refusal, which may be due to an election or another deletion that is ending.
  void delete_copy(const Rows& rows, const MemberStatus& leader, const MemberStatus& copy) {
    const raft::Membership& now = leader.status.membership;
    // With two voters, the majority needs both, so remove the member from the group before deleting its data.
    if (copy.status.group_id == leader.status.group_id && now.is_voter(copy.status.self) && now.voters.size() == 2) {
      raft::Membership without = now;
      erase_member(without, copy.status.self);
      return change_voters(rows, leader, std::move(without));
    }
    report_progress({"deleting the old data of " + copy.peer, {}});
    destroy_copy(
        session_, rows, copy, {.is_checked = !change_.is_forced}, deadline_,
        [self = shared_from_this(), this, peer = copy.peer](const Result<>& gone) {
          has_taken_step_ = has_taken_step_ || gone.has_value();
          if (gone) return poll_status();
          const Code code = gone.error().code;
          if (code == Code::conflict && ++refusals_ < refusals_max) {
            const Duration pause = Duration::nanoseconds(random_.between(0, poll_interval.ns * 4));
            if (loop_.now() + pause < deadline_) return poll_again(gone.error().text, pause);
          }
          if (code == Code::conflict || code == Code::denied) return end(gone.error());
          poll_again(peer + ": " + gone.error().text);
        },
        requesters_);
  }

  // Makes the node of `peer` record that its member `id` was destroyed. Otherwise a node that is configured to form the
  // group automatically would start that member again.
  void keep_empty(const MemberStatus& leader, const std::string& peer, raft::NodeId id) {
    const net::DestroyPeer body{.group = group_, .group_id = leader.status.group_id, .self = id, .is_checked = true};
    ask(net::address_in(peer), body, [this, peer](const net::Reply& reply) {
      if (reply.error.code == Code::denied) return end(reply.error);
      if (reply.error.code != Code::ok) return poll_again(peer + ": " + reply.error.text);
      emptied_.push_back(peer);
      poll_status();
    });
  }

  // Queries the node's status before starting `peer`, because check_clusters() needs a reply from the node.
  void check_and_start(const MemberStatus& leader, const std::string& peer) {
    report_progress({"starting " + peer, {}});
    const std::string address = net::address_in(peer);
    ask(address, net::GetStatus{group_}, [this, leader, peer, address](const net::Reply& reply) {
      if (may_pass(reply.error)) return poll_again(peer + ": " + reply.error.text);
      const Result<> good = check_clusters(session_, {leader.address, address});
      if (!good) return end(good.error());
      const auto* status = std::get_if<net::Status>(&reply.body);
      const net::Status there = status == nullptr ? net::Status() : *status;
      const auto old = std::ranges::find_if(there.peers, [&leader](const net::PeerStatus& copy) {
        return raft::continues(leader.status.membership, copy.group_id);
      });
      if (old == there.peers.end() || there.host != net::name_in(peer))
        return start_peer(leader, peer, id_for(there, leader, peer));
      delete_former_copy(leader, {.peer = old->peer, .host = there.host, .status = *old, .address = address});
    });
  }

  // Deletes `copy`, a member from before a recovery, if the recovered group has all of that member's writes. The client
  // makes this check, because the node of `copy` cannot find the recovered group if all nodes have moved.
  void delete_former_copy(const MemberStatus& leader, const MemberStatus& copy) {
    if (copy.status.is(net::MemberRole::loading)) return wait(copy.peer + " is loading its data");
    if (is_within_recovery(copy.status, leader.status)) return delete_copy({leader, copy}, leader, copy);
    end({Code::already_present,
         "node " + copy.host +
             " has a copy from before the recovery, which may have writes that the group lacks. See: " +
             shell_line(command_of(copy.address + "," + leader.address, "health", {}))});
  }

  // Returns the id for the new member on the node of `peer`. If `status` shows a member that an interrupted change has
  // started but not added, returns that member's id. Otherwise returns a new random id. Reusing the id of an earlier
  // attempt would be unsafe: the node may have a member with that id in another data directory.
  [[nodiscard]] raft::NodeId id_for(const net::Status& status, const MemberStatus& leader, const std::string& peer) {
    const raft::NodeId old = plan_.renewed.contains(peer) ? plan_.renewed.at(peer) : raft::NodeId{};
    for (const net::PeerStatus& there : status.peers) {
      const bool is_one = there.peer == peer && there.group_id == leader.status.group_id && there.self != old;
      if (is_one && !is_among(leader.status.membership.removed, there.self)) return there.self;
    }
    if (old == raft::NodeId{}) return {random_.next() | 1};
    return successor_of(old, is_among(change_.voters, peer), random_.next());
  }

  // Starts the member `id` on the node of `peer`. First sends CheckPeer, so that the node can reject a wrong node name
  // in `peer`. An "already present" reply to CheckPeer is ignored. StartPeer repeats that check, and can tell a retried
  // request from a real conflict.
  void start_peer(const MemberStatus& leader, const std::string& peer, raft::NodeId id) {
    ask(net::address_in(peer), net::CheckPeer{.group = group_, .peer = peer, .backend = leader.status.backend},
        [this, leader, peer, id](const net::Reply& reply) {
          if (reply.error.code == Code::bad_request) return end(reply.error);
          if (may_pass(reply.error)) return poll_again(peer + ": " + reply.error.text);
          start_checked(leader, peer, id);
        });
  }

  void start_checked(const MemberStatus& leader, const std::string& peer, raft::NodeId id) {
    net::StartPeer body{.group = group_,
                        .group_id = leader.status.group_id,
                        .backend = leader.status.backend,
                        .self = id,
                        .peer = peer,
                        .membership = leader.status.membership,
                        .version = leader.status.version};
    ask(net::address_in(peer), std::move(body), [this, peer, id](const net::Reply& reply) {
      const Code code = reply.error.code;
      if (code == Code::ok) {
        started_[peer] = id;
        return poll_status();
      }
      // Retry after already_present: a member may just have been started there, and this change may be able to use it.
      const bool may_be_usable = code == Code::already_present && ++refused_starts_ < refusals_max;
      const std::string text = peer + ": " + reply.error.text;
      if (may_pass(reply.error) || may_be_usable) return poll_again(text);
      end({code, text});
    });
  }

  // Proposes `wanted` only if a majority of its voters works. The leader makes this check too, but less promptly: it
  // counts a dead voter as alive for an election timeout after the voter's last reply.
  void change_voters(const Rows& rows, const MemberStatus& leader, raft::Membership wanted) {
    const bool is_safe = wanted.voters == leader.status.membership.voters || would_work(wanted, leader.status, rows);
    is_safe ? change_to(leader, std::move(wanted)) : wait("too few of the remaining voters work; see zraft health");
  }

  void change_to(const MemberStatus& leader, raft::Membership wanted) {
    report_progress({"changing the members", {}});
    has_changed_ = true;
    const bool removes = std::ranges::any_of(change_.gone, [&](const std::string& peer) {
      return member_at(leader.status.membership, peer) != nullptr && member_at(wanted, peer) == nullptr;
    });
    ask(leader.address, net::ChangeMembers{group_, leader.status.membership_index, std::move(wanted)},
        [this, removes](const net::Reply& reply) {
          const Code code = reply.error.code;
          const bool may_hold = code == Code::ok || code == Code::timeout_unknown_outcome;
          has_taken_step_ = has_taken_step_ || may_hold;
          has_removed_ = has_removed_ || (removes && (may_hold || code == Code::leader_changed));
          has_committed_ = code == Code::ok;
          if (code == Code::ok) return poll_status();
          const bool is_final =
              code == Code::bad_request || code == Code::unsupported || code == Code::stopped || code == Code::denied;
          if (is_final) return end(reply.error);
          poll_again(reply.error.text);
        });
  }

  // Returns the snapshot transfers of the members that are to become voters.
  static std::vector<Waiting::Fetching> fetching_of(const Rows& rows, const raft::Membership& now) {
    std::vector<Waiting::Fetching> found;
    for (const MemberStatus& row : rows) {
      const bool is_fetching = row.error.code == Code::ok && row.status.fetching.bytes_total != 0;
      if (is_fetching && is_among(now.promoting, row.status.self)) found.push_back({row.peer, row.status.fetching});
    }
    return found;
  }

  void wait(const std::string& what, std::vector<Waiting::Fetching> fetching = {}) {
    report_progress({what, std::move(fetching)});
    poll_again(what);
  }
  void report_progress(const Waiting& waiting) {
    if (waiting == reported_) return;
    reported_ = waiting;
    if (progress_) progress_(waiting);
  }
  void end(Error why) override {
    if (has_taken_step_) why.text += "; earlier steps of this change have taken effect";
    finish(std::unexpected(std::move(why)));
  }
  void finish(Result<> result) { std::exchange(done_, nullptr)(std::move(result)); }

  ChangePlan plan_;
  const MemberChange& change_ = plan_.change;
  Random random_;
  const Progress progress_;
  MoveOnlyFunction<void(Result<>)> done_;
  bool is_begun_ = false;
  int refusals_ = 0;
  int refused_starts_ = 0;
  bool has_removed_ = false;          // true if this operation may have removed a peer in `change_.gone`
  bool has_changed_ = false;          // this operation has requested a membership change
  bool has_committed_ = false;        // the last requested membership change has succeeded
  bool has_taken_step_ = false;       // a membership change may have taken effect, or data was deleted
  std::vector<std::string> emptied_;  // the peers whose nodes have recorded the old member as destroyed
  IdsOfPeers started_;
  std::vector<std::string> taken_in_;  // the peers of this change that the membership has listed at some point
  Waiting reported_;
};

// --- the leader ---

class Transferring final : public Polling {
 public:
  Transferring(node::Loop& loop, AsyncClient& session, std::string group, std::string peer, Instant deadline,
               MoveOnlyFunction<void(Result<std::string>)> done)
      : Polling(loop, session, std::move(group), deadline), peer_(std::move(peer)), done_(std::move(done)) {}

 private:
  void on_leader(const Rows&, const MemberStatus& leader) override {
    const raft::Member* target = member_at(leader.status.membership, peer_);
    if (!peer_.empty() && target == nullptr) return end({Code::bad_request, peer_ + " is not a member of " + group_});
    const bool is_done = peer_.empty() ? is_asked_ && leader.peer != first_leader_ : leader.peer == peer_;
    if (is_done && target != nullptr && !has_transferred_ && leader.status.version >= versions::v14) {
      // The target is already the leader. Send the request anyway, because it marks the leader as chosen by a client.
      // Automatic leader balancing does not move such a leader.
      return ask(leader.address, net::TransferLeadership{group_, target->id}, [this](const net::Reply& reply) {
        const bool may_move = reply.error.code == Code::busy || reply.error.code == Code::not_leader;
        may_move ? poll_again(reply.error.text) : std::exchange(done_, nullptr)(peer_);
      });
    }
    if (is_done) return std::exchange(done_, nullptr)(leader.peer);
    const raft::Membership& members = leader.status.membership;
    if (target != nullptr && is_among(members.promoting, target->id))
      return poll_again(peer_ + " has not caught up yet");
    if (!is_asked_ && members.voters.size() == 1 && !members.is_joint()) {
      return end({Code::bad_request, leader.peer + " is the only voter of " + group_ + ": no other member can lead"});
    }
    if (!is_asked_) first_leader_ = leader.peer;
    is_asked_ = true;
    ask(leader.address, net::TransferLeadership{group_, target == nullptr ? raft::NodeId{} : target->id},
        [this, asked = loop_.now()](const net::Reply& reply) {
          const Code code = reply.error.code;
          if (code == Code::bad_request || code == Code::denied) return end(reply.error);
          has_transferred_ = code == Code::ok;
          if (has_transferred_) return poll_again("the new leader is being elected");
          // The leader accepts no writes during a transfer. After a timeout, pause so that it can serve writes.
          const Duration pause = code == Code::timeout ? (loop_.now() - asked) * 3 : Duration{};
          poll_again(reply.error.text, std::max(pause, poll_interval));
        });
  }
  void end(Error why) override { std::exchange(done_, nullptr)(std::unexpected(std::move(why))); }

  const std::string peer_;
  MoveOnlyFunction<void(Result<std::string>)> done_;
  bool is_asked_ = false;
  bool has_transferred_ = false;  // the last request for a transfer has succeeded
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
                    Progress progress, MoveOnlyFunction<void(Result<>)> done, net::Requesters requesters) {
  Result<ChangePlan> plan = plan_of(std::move(change));
  if (!plan) return loop.post([why = plan.error(), done = std::move(done)]() mutable { done(std::unexpected(why)); });
  auto changing = std::make_shared<Changing>(loop, session, std::move(*plan), deadline, random, std::move(progress),
                                             std::move(done));
  changing->act_for(std::move(requesters));
  loop.post([changing] { changing->poll_status(); });
}

void transfer_leadership(node::Loop& loop, AsyncClient& session, std::string group, std::string peer, Instant deadline,
                         MoveOnlyFunction<void(Result<std::string>)> done, net::Requesters requesters) {
  auto transferring =
      std::make_shared<Transferring>(loop, session, std::move(group), std::move(peer), deadline, std::move(done));
  transferring->act_for(std::move(requesters));
  loop.post([transferring] { transferring->poll_status(); });
}

}  // namespace zraft::client
