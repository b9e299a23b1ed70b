// SPDX-License-Identifier: Apache-2.0
//
// Implements ensure_group() of async_admin.h. The nodes form the group by themselves (host/forming/forming.h). This
// code polls their status, and sends net::EnsureGroup to each node whose member knows no leader, until the group has a
// leader. NewGroup::if_unlisted says what happens if the group has no member on the caller's node.
#include <algorithm>
#include <map>
#include <memory>
#include <span>
#include <utility>

#include "zraft/admin/async_admin.h"
#include "zraft/admin/first_ids.h"
#include "zraft/base/move_only_function.h"
#include "zraft/net/address.h"
#include "zraft/net/peer_name.h"
#include "zraft/raft/lineage.h"

namespace zraft::client {
namespace {

constexpr Duration round_pause_min = Duration::milliseconds(20);
constexpr Duration round_pause_max = Duration::milliseconds(500);

class Ensuring : public std::enable_shared_from_this<Ensuring> {
 public:
  Ensuring(node::Loop& loop, AsyncClient& session, NewGroup group, Instant deadline, Random random,
           MoveOnlyFunction<void(Result<>)> done, std::string node)
      : loop_(loop),
        session_(session),
        group_(std::move(group)),
        deadline_(deadline),
        random_(random),
        done_(std::move(done)),
        node_(std::move(node)) {}

  void start() {
    if (!node_.empty()) peers_[session_.own_host()] = {};
    auto first = membership_of(group_, [this](const net::PeerName& peer) {
      peers_[peer.name == node_ ? session_.own_host() : peer.address] = peer.name + "@" + peer.address;
      return first_id_of({}, peer.name);
    });
    if (!first) return finish(fail(first));
    if (peers_.size() < group_.peers.size()) {
      return finish(
          fail(Code::bad_request, "two peers have the same name or address; each member needs a node of its own"));
    }
    first_ = std::move(*first);
    if (does(IfUnlisted::join) && (peers_.at(session_.own_host()).empty() || peers_.size() < 2)) {
      return finish(fail(Code::bad_request, "to join a group, list this node and some members among the peers"));
    }
    // A node that is told to join must never found the group, even if all members lose their disks. Only a voter of the
    // first membership can found it, so remove this node from those voters.
    if (does(IfUnlisted::join)) std::erase(first_.voters, first_id_of({}, node_));
    poll_nodes();
  }

 private:
  using IfUnlisted = NewGroup::IfUnlisted;

  [[nodiscard]] bool does(IfUnlisted what) const { return !node_.empty() && group_.if_unlisted == what; }
  static bool is_member(const MemberStatus& row) { return row.error.code == Code::ok && !row.status.backend.empty(); }
  static bool is_led(const MemberStatus& row) { return is_member(row) && !row.status.leader.empty(); }
  [[nodiscard]] bool is_own_host(const std::string& address) const {
    return !node_.empty() && address == session_.own_host();
  }
  [[nodiscard]] Instant soon(std::int64_t attempts = 1) const {
    return std::min(deadline_, loop_.now() + session_.attempt_timeout() * attempts);
  }

  // Starts one round of polling. `rows_` gets one row for each node that answers. If a node has several rows, the row
  // of a member that was not removed is preferred.
  void poll_nodes() {
    rows_.clear();
    missing_ = peers_.size();
    for (const auto& [address, peer] : peers_) {
      session_.ask(
          address, net::GetStatus{group_.name}, soon(),
          [self = shared_from_this(), address](net::Reply reply) { self->take_status(address, std::move(reply)); });
    }
  }

  void take_status(const std::string& address, net::Reply reply) {
    auto* const status = std::get_if<net::Status>(&reply.body);
    if (status == nullptr && reply.error.code != Code::not_found) {
      if (why_.code == Code::ok) why_ = {reply.error.code, name_at(address) + reply.error.text};
      return end_node();
    }
    MemberStatus& row = rows_[address] = {.error = reply.error};
    for (net::PeerStatus& member : status == nullptr ? std::span<net::PeerStatus>() : status->peers) {
      if (!is_member(row) || !member.is(net::MemberRole::removed)) row.status = std::move(member);
    }
    has_earlier_node_ |= reply.newest < versions::v13;
    const bool is_told = !does(IfUnlisted::join) || (is_own_host(address) && has_seen_member_);
    if (is_led(row) || reply.newest < versions::v13 || !is_told) return end_node();
    net::EnsureGroup desired{group_.name,
                             group_.backend,
                             peers_.at(address),
                             first_,
                             group_.founds_with_majority,
                             is_own_host(address),
                             may_begin_again_ || (is_own_host(address) && is_first_round_)};
    // Allows three attempt timeouts, because the node first queries the other nodes, which may be silent.
    session_.ask(address, std::move(desired), soon(3), [self = shared_from_this(), address](const net::Reply& answer) {
      if (self->loop_.now() < self->deadline_ || !self->answers_.contains(address))
        self->answers_[address] = answer.error;
      self->may_begin_again_ |= self->is_own_host(address) && std::holds_alternative<net::Data>(answer.body);
      self->end_node();
    });
  }

  void end_node() {
    if (--missing_ == 0) judge();
  }

  void judge() {
    const auto any = [this](const auto& holds) {
      return std::ranges::any_of(rows_, [&holds](const auto& row) { return holds(row.second); });
    };
    const bool exists = any(is_member);
    if (does(IfUnlisted::join) && !has_seen_member_) {
      has_seen_member_ = exists;
      if (why_.code == Code::ok)
        why_ = {Code::timeout, "no peer has a member to join; start the first ones without join"};
      return exists ? poll_nodes() : poll_again();
    }
    is_new_ |= !exists;
    // Repeat the first round of requests at once if the caller's node has just allowed a destroyed group to be formed
    // again. The first requests to the other nodes did not carry that permission.
    if (std::exchange(is_first_round_, false) && may_begin_again_ && !node_.empty()) return poll_nodes();
    if (Result<> good = weigh_answers(exists); !good) return finish(std::move(good));
    const bool may_create = !exists && !does(IfUnlisted::join);
    if (may_create && has_earlier_node_ && rows_.size() == peers_.size()) return create();
    is_there_ = is_there_ || has_leader();
    if (is_there_ && lacks_listed_member()) {
      const net::PeerStatus* const leader = find_leader();
      if (leader != nullptr && !lists_own_host(*leader)) return join_or_fail();
      is_there_ = leader != nullptr && std::ranges::any_of(rows_, [this](const auto& row) {
                    return is_own_host(row.first) && is_member(row.second);
                  });
    }
    if (is_there_ && !awaits_voter()) return finish({});
    poll_again();
  }

  // True if a node has no leader, and has refused to found or join the group with a permanent error.
  [[nodiscard]] static bool is_final(const MemberStatus& row, const Error& answer) {
    return !is_led(row) && answer.code != Code::ok && !may_pass(answer);
  }

  // Fails if a node's answer is fatal for the call. Otherwise stores in `why_` the error to report at the deadline.
  [[nodiscard]] Result<> weigh_answers(bool exists) {
    std::vector<std::string> hosts;
    for (const auto& [address, row] : rows_) {
      hosts.push_back(address);
      const Error& answer = answers_[address];
      const bool is_last = is_final(row, answer);
      // not_found means that an operator has left this node out of the group. That does not end the call, because the
      // operator can still add the node before the deadline.
      const bool ends_call = is_last && answer.code != Code::not_found && (is_own_host(address) || !exists);
      if (ends_call) return fail(answer.code, name_at(address) + answer.text);
      if (!is_led(row) && !answer.text.empty() &&
          (why_.code == Code::ok || is_own_host(address) || (is_last && !exists))) {
        const bool lacks_node = !is_last && !exists && rows_.size() < peers_.size();
        why_ = {lacks_node ? Code::all_failed : answer.code, name_at(address) + answer.text};
      }
    }
    return exists ? Result<>() : check_clusters(session_, hosts);
  }

  // True if a running node is about to become a voter, so that the call should wait for it.
  [[nodiscard]] bool awaits_voter() {
    return std::ranges::any_of(rows_, [this](const auto& one) {
      const auto& [address, row] = one;
      const Error& answer = answers_[address];
      const bool votes = is_led(row) && !row.status.is_joining() && !row.status.is(net::MemberRole::incomplete);
      if (is_new_ && !is_final(row, answer) && !votes && (is_member(row) || answer.code != Code::ok)) return true;
      const bool is_quick =
          row.status.is(net::MemberRole::learner, net::MemberRole::follower) && row.status.fetching.bytes_total == 0;
      return is_own_host(address) && is_quick && row.status.is_joining();
    });
  }

  // True if some node reports a leader. If the caller's node has or needs a member, a report counts only if it has that
  // member's group id and does not list the member as removed.
  [[nodiscard]] bool has_leader() {
    const auto own_host = node_.empty() ? rows_.end() : rows_.find(session_.own_host());
    if (!node_.empty() && own_host == rows_.end()) return false;
    const bool is_outside =
        own_host == rows_.end() || (!is_member(own_host->second) && answers_[own_host->first].code == Code::ok);
    return std::ranges::any_of(rows_, [&](const auto& one) {
      const net::PeerStatus& led = one.second.status;
      if (!is_led(one.second) || is_outside) return is_led(one.second);
      const net::PeerStatus& own = own_host->second.status;
      return led.group_id == own.group_id && !raft::was_removed(led.membership, own.self);
    });
  }

  [[nodiscard]] bool lists_own_host(const net::PeerStatus& status) const {
    const auto is_own = [this](const raft::Member& member) { return net::name_in(member.peer) == node_; };
    return std::ranges::any_of(status.membership.members, is_own);
  }

  // True if the caller's node must be in the group, but its local status does not list it as a member. The node may
  // have no member, a member that is still catching up, or a leftover of an interrupted join. Only the leader's
  // membership can tell these cases apart.
  [[nodiscard]] bool lacks_listed_member() const {
    const auto own_host = rows_.find(session_.own_host());
    return (does(IfUnlisted::fail) || does(IfUnlisted::join)) &&
           (own_host == rows_.end() || !lists_own_host(own_host->second.status));
  }

  // Returns the leader's status. If the leader has not answered, adds its address to `peers_` and returns null.
  [[nodiscard]] const net::PeerStatus* find_leader() {
    const net::PeerStatus* found = nullptr;
    for (const auto& [address, row] : rows_) {
      if (row.status.is(net::MemberRole::leader) && (found == nullptr || found->term < row.status.term))
        found = &row.status;
    }
    for (const auto& [address, row] : rows_) {
      const bool names_other = is_led(row) && net::name_in(row.status.leader) != node_;
      if (found == nullptr && names_other) peers_.try_emplace(net::address_in(row.status.leader), row.status.leader);
    }
    return found;
  }

  void join_or_fail() {
    if (does(IfUnlisted::fail)) {
      return finish(fail(Code::not_found, "the group " + group_.name + " exists, and has no member on the node " +
                                              node_ +
                                              ". To add one, list this node among the peers, and set the option "
                                              "if_unlisted to join"));
    }
    for (const auto& [address, row] : rows_) {
      if (is_led(row)) session_.learn_host(address);
    }
    MemberChange change{.group = group_.name,
                        .voters = {peers_.at(session_.own_host())},
                        .notes = own_of(group_.notes),
                        .is_only_if_needed = true};
    change_members(loop_, session_, std::move(change), deadline_, random_.fork(), nullptr,
                   [self = shared_from_this()](Result<> joined) { self->on_joined(std::move(joined)); });
  }

  // Sets the priority of the joined node in a second change, because only an existing member can get a priority.
  void on_joined(Result<> joined) {
    if (!joined && joined.error().code == Code::denied) {
      joined.error().text += ". With roles, no node may add itself: run zraft add as an admin";
    }
    MemberChange change{.group = group_.name, .priorities = own_of(group_.priorities)};
    if (!joined || change.priorities.empty()) return finish(std::move(joined));
    change_members(loop_, session_, std::move(change), deadline_, random_.fork(), nullptr,
                   std::exchange(done_, nullptr));
  }

  template <class Value>
  [[nodiscard]] std::map<std::string, Value> own_of(std::map<std::string, Value> by_peer) const {
    std::erase_if(by_peer, [this](const auto& one) { return net::name_in(one.first) != node_; });
    return by_peer;
  }

  // Creates the group from the client, because nodes before version 13 do not form a group by themselves.
  void create() {
    create_group(loop_, session_, group_, deadline_, random_.fork(), [self = shared_from_this()](Result<> created) {
      const Code code = created ? Code::ok : created.error().code;
      const bool goes_on = code == Code::ok || code == Code::already_present || code == Code::busy;
      goes_on ? self->poll_again() : self->finish(std::move(created));
    });
  }

  void poll_again() {
    const Duration pause = std::clamp((loop_.now() - begun_) / 8, round_pause_min, round_pause_max);
    const Instant next = loop_.now() + Duration::nanoseconds(random_.between(pause.ns / 2, pause.ns));
    if (next < deadline_) {
      last_why_ = std::exchange(why_, {});
      loop_.wake_at(next, [self = shared_from_this()] { self->poll_nodes(); });
      return;
    }
    Error why = why_.code == Code::ok || loop_.now() >= deadline_ ? last_why_ : why_;
    if (why.code == Code::ok) why = {Code::timeout, "see `zraft status`"};
    if (why.code != Code::not_found) why.text = "the group " + group_.name + " has no leader yet: " + why.text;
    finish(is_there_ ? Result<>() : std::unexpected(why));
  }

  [[nodiscard]] std::string name_at(const std::string& address) const {
    return peers_.at(address).empty() ? "" : peers_.at(address) + ": ";
  }
  void finish(Result<> result) { std::exchange(done_, nullptr)(std::move(result)); }

  node::Loop& loop_;
  AsyncClient& session_;
  const NewGroup group_;
  const Instant begun_ = loop_.now();
  const Instant deadline_;
  Random random_;
  MoveOnlyFunction<void(Result<>)> done_;
  const std::string node_;
  // Whether the nodes may form a group that was destroyed earlier. Always true if the caller is outside a node.
  // Otherwise the answer of the caller's own node decides.
  bool may_begin_again_ = node_.empty();
  // True once some node has reported a member of the group. Used only if the caller's node is to join the group.
  bool has_seen_member_ = false;
  bool is_first_round_ = true;
  raft::Membership first_;
  // Maps each address to poll to its peer. The peer is empty for the caller's node if that node is not among the peers.
  std::map<std::string, std::string> peers_;
  std::map<std::string, MemberStatus> rows_;
  std::map<std::string, Error> answers_;  // each node's answer to net::EnsureGroup, by address
  std::size_t missing_ = 0;
  Error why_;
  Error last_why_;
  bool is_new_ = false;
  bool is_there_ = false;
  bool has_earlier_node_ = false;
};

}  // namespace

void ensure_group(node::Loop& loop, AsyncClient& session, NewGroup group, Instant deadline, Random random,
                  MoveOnlyFunction<void(Result<>)> done, std::string node) {
  auto ensuring =
      std::make_shared<Ensuring>(loop, session, std::move(group), deadline, random, std::move(done), std::move(node));
  loop.post([ensuring] { ensuring->start(); });
}

}  // namespace zraft::client
