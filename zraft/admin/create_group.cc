// SPDX-License-Identifier: Apache-2.0
//
// Implements create_group() and restore_group() of async_admin.h. A creation is an object that exists until its
// callback is called.
#include <algorithm>
#include <map>
#include <memory>
#include <utility>

#include "zraft/admin/async_admin.h"
#include "zraft/admin/first_ids.h"
#include "zraft/base/move_only_function.h"
#include "zraft/base/versions.h"
#include "zraft/raft/lineage.h"

namespace zraft::client {
namespace {

class Creation : public std::enable_shared_from_this<Creation> {
 public:
  // `bring` is null if the group starts empty.
  Creation(node::Loop& loop, AsyncClient& session, NewGroup group, Bring bring, Instant deadline,
           MoveOnlyFunction<void(Result<>)> done)
      : loop_(loop),
        session_(session),
        group_(std::move(group)),
        bring_(std::move(bring)),
        deadline_(deadline),
        done_(std::move(done)) {}

  // `term`: of the state that the first peer brings.
  void start(Random random, raft::Term term = {}, std::uint32_t digest = 0) {
    group_id_ = draw_group_id(random);
    if (digest != 0) group_id_.value = (std::uint64_t{digest} << 32U) | (group_id_.value & UINT32_MAX);
    auto membership = membership_of(group_, [&, is_founder = bring_ != nullptr](const net::PeerName& peer) mutable {
      const bool is_first = std::exchange(is_founder, false);
      return is_first ? founder_id_of(group_id_, peer.name, term) : first_id_of(group_id_, peer.name);
    });
    if (!membership) return finish(fail(membership));
    membership_ = std::move(*membership);
    if (bring_ != nullptr) {
      membership_.removed = {raft::founder_mark(founder_id_of(group_id_, group_.peers.front(), term), term)};
    }
    unchecked_ = membership_.members;
    check();
  }

 private:
  using Then = std::function<void()>;

  [[nodiscard]] static std::string address_of(const raft::Member& member) {
    return net::parse_peer(member.peer)->address;
  }

  // Sends a request to the host of each member, and calls `then` when all have answered.
  template <class BodyOf>
  void ask_all(const std::vector<raft::Member>& members, BodyOf body_of, Instant deadline, Then then) {
    if (members.empty()) return then();
    auto left = std::make_shared<std::size_t>(members.size());
    for (const raft::Member& member : members) {
      ask(member, body_of(member), deadline, [left, then] {
        if (--*left == 0) then();
      });
    }
  }

  // A host that has passed the check can refuse for a moment: it has restarted, or `_roles` has no leader. The latter
  // is usual while that group itself is created.
  void ask(const raft::Member& member, const net::RequestBody& body, Instant deadline, const Then& then) {
    session_.ask(address_of(member), body, deadline, [=, this, self = shared_from_this()](const net::Reply& reply) {
      const bool waits = reply.error.code == Code::loading && !std::holds_alternative<net::CheckPeer>(body);
      if (waits && loop_.now() + (pause * 2) < deadline) {
        loop_.wake_at(loop_.now() + pause, [=] { self->ask(member, body, deadline, then); });
        return;
      }
      if (reply.error.code == Code::already_present && std::holds_alternative<net::StartPeer>(body)) {
        return accept_if_joined(member, reply.error, deadline, then);
      }
      note(member, reply.error);
      if (reply.error.code == Code::ok) version_ = std::min(version_, reply.newest);
      then();
    });
  }

  // A node that wants the group may have joined it by itself, with another id.
  void accept_if_joined(const raft::Member& member, const Error& refusal, Instant deadline, const Then& then) {
    const auto judge = [=, this, self = shared_from_this()](const net::Reply& reply) {
      const auto* const status = std::get_if<net::Status>(&reply.body);
      const auto is_it = [&](const auto& row) { return row.group_id == group_id_ && row.peer == member.peer; };
      if (status == nullptr || std::ranges::none_of(status->peers, is_it)) note(member, refusal);
      then();
    };
    session_.ask(address_of(member), net::GetStatus{group_.name}, deadline, judge);
  }

  void note(const raft::Member& member, const Error& error) {
    if (error.code == Code::ok) return;
    failed_.push_back(member);
    if (error.code == Code::conflict) in_use_.push_back(member);
    // A permanent error is more useful to the caller than a temporary one.
    if (first_error_ && (!may_pass(*first_error_) || may_pass(error))) return;
    first_error_ = Error{error.code, member.peer + ": " + error.text};
  }

  // Asks all hosts whether they can start their peer. Retries temporary errors for half of the timeout, for example if
  // a host is still starting.
  void check() {
    ask_all(
        std::exchange(unchecked_, {}),
        [this](const raft::Member& member) {
          return net::CheckPeer{group_.name, member.peer, group_.backend};
        },
        deadline_,
        [this] {
          if (!first_error_) return on_checked();
          const Instant again = loop_.now() + pause;
          if (!may_pass(*first_error_) || deadline_ - again < again - begun_) {
            return finish(std::unexpected(*first_error_));
          }
          first_error_.reset();
          unchecked_ = std::exchange(failed_, {});
          loop_.wake_at(again, [self = shared_from_this()] { self->check(); });
        });
  }

  void on_checked() {
    std::vector<std::string> hosts;
    for (const std::string& peer : group_.peers) hosts.push_back(net::parse_peer(peer)->address);
    if (Result<> good = check_clusters(session_, hosts); !good) return finish(std::move(good));
    if (!membership_.notes.empty() && version_ < versions::v10) {
      return finish(fail(Code::unsupported, "notes need version 10 of the group: first upgrade zraft on all nodes"));
    }
    bring_ == nullptr ? start_peers() : bring_first();
  }

  [[nodiscard]] auto start_of() const {
    return [this](const raft::Member& member) {
      return net::StartPeer{group_.name, group_id_, group_.backend, member.id, member.peer, membership_, version_};
    };
  }

  // The first peer is started alone. So if several clients create the group at the same time, only one of them succeeds
  // there, and the others have not started anything.
  void start_peers() {
    const auto first = *std::ranges::min_element(membership_.members, {}, &raft::Member::peer);
    ask_all({first}, start_of(), deadline_, [this, first] {
      if (first_error_ && first_error_->code == Code::already_present) return finish(std::unexpected(*first_error_));
      std::vector<raft::Member> others = membership_.members;
      std::erase(others, first);
      if (first_error_ || others.empty()) return end_start();
      ask_all(others, start_of(), deadline_, [this] { end_start(); });
    });
  }

  // The other peers start with a membership that contains only the first one, so they cannot elect a leader with an
  // empty state. The first peer becomes the leader, and sends them the real membership.
  void bring_first() {
    const auto first = *std::ranges::find(membership_.members, group_.peers.front(), &raft::Member::peer);
    const Duration timeout = deadline_ - begun_;
    bring_({group_.name, group_id_, group_.backend, first.id, first.peer, membership_},
           [self = shared_from_this(), first, timeout](const Result<>& brought) {
             self->deadline_ = self->loop_.now() + timeout;
             self->note(first, brought ? Error{} : brought.error());
             self->first_error_ ? self->undo() : self->start_others(first);
           });
  }

  void start_others(const raft::Member& first) {
    std::vector<raft::Member> others = membership_.members;
    std::erase(others, first);
    if (others.empty()) return finish({});
    ask_all(
        others,
        [this, &first](const raft::Member& member) {
          return net::StartPeer{group_.name, group_id_, group_.backend, member.id, member.peer,
                                raft::membership_of({{first.id, first.peer}})};
        },
        deadline_, [this] { end_start(); });
  }

  void end_start() { first_error_ ? undo() : finish({}); }

  // A member refuses if it has taken part in an election. If a majority does, the group works. The peers that have
  // failed are then left alone, because they may still start. Otherwise they are undone too, as they may have started.
  void undo() {
    const Error why = *std::exchange(first_error_, std::nullopt);
    const std::vector<raft::Member> late = std::exchange(failed_, {});
    std::vector<raft::Member> others = membership_.members;
    std::erase_if(others, [&late](const raft::Member& member) { return std::ranges::count(late, member) != 0; });
    const auto undo_of = [this](const raft::Member& one) { return net::UndoPeer{group_.name, group_id_, one.id}; };
    in_use_.clear();
    ask_all(others, undo_of, deadline_ + Duration::seconds(1), [this, why, late, undo_of] {
      if (is_in_use()) return keep(why);
      ask_all(late, undo_of, deadline_ + Duration::seconds(2), [this, why] {
        if (is_in_use()) return keep(why);
        const std::string left =
            failed_.empty() ? "and no data remains" : "but data may remain at " + peers_in(failed_);
        finish(fail(why.code, why.text + "; the group was not created, " + left));
      });
    });
  }

  [[nodiscard]] bool is_in_use() const { return in_use_.size() > membership_.members.size() / 2; }

  // A member that had started but not yet heard of the election was undone, so it is missing too.
  void keep(const Error& why) {
    std::vector<raft::Member> doubtful = membership_.members;
    std::erase_if(doubtful, [this](const raft::Member& member) { return std::ranges::count(in_use_, member) != 0; });
    finish(fail(why.code, why.text + "; the group has a leader and was kept, but may lack its member at " +
                              peers_in(doubtful) + ": repeat the command with --if-needed"));
  }

  [[nodiscard]] static std::string peers_in(const std::vector<raft::Member>& members) {
    std::string text;
    for (const raft::Member& member : members) text += (text.empty() ? "" : ", ") + member.peer;
    return text;
  }

  void finish(Result<> result) { std::exchange(done_, nullptr)(std::move(result)); }

  static constexpr Duration pause = Duration::milliseconds(50);

  node::Loop& loop_;
  AsyncClient& session_;
  const NewGroup group_;
  Bring bring_;
  const Instant begun_ = loop_.now();
  Instant deadline_;
  MoveOnlyFunction<void(Result<>)> done_;
  raft::GroupId group_id_;
  raft::Membership membership_;
  raft::Version version_ = versions::newest;  // that all hosts support
  std::vector<raft::Member> unchecked_;
  std::vector<raft::Member> failed_;
  std::vector<raft::Member> in_use_;  // members that have refused to be undone
  std::optional<Error> first_error_;
};

}  // namespace

Result<raft::Membership> membership_of(const NewGroup& group,
                                       const std::function<raft::NodeId(const net::PeerName&)>& id_of) {
  std::vector<raft::Member> members;
  std::map<raft::NodeId, std::string> notes;
  std::set<std::string> names;
  std::size_t found = 0;
  for (const std::string& peer : group.peers) {
    const auto parsed = net::parse_peer(peer);
    if (!parsed) return fail(parsed);
    // A name that occurs twice is refused later, with the actual name of the node.
    const raft::NodeId id = names.insert(parsed->name).second ? id_of(*parsed) : raft::NodeId{members.size() * 2};
    raft::Member& member = members.emplace_back(raft::Member{id, peer});
    if (group.priorities.contains(peer)) member.priority = group.priorities.at(peer);
    if (group.notes.contains(peer) && !group.notes.at(peer).empty()) notes[member.id] = group.notes.at(peer);
    found += group.priorities.count(peer) + group.notes.count(peer);
  }
  if (found != group.priorities.size() + group.notes.size()) {
    return fail(Code::bad_request, "a priority or a note is for none of the peers; name each as `peers` does");
  }
  raft::Membership membership = raft::membership_of(std::move(members));
  membership.notes = std::move(notes);
  if (const Result<> good = membership.valid(); !good) return fail(good);
  return membership;
}

Result<> check_clusters(AsyncClient& session, const std::vector<std::string>& hosts) {
  std::string first;  // with the name of a cluster
  for (const std::string& host : hosts) {
    const std::string& cluster = session.cluster_of(host);
    if (cluster.empty()) continue;
    if (first.empty()) first = host;
    if (const std::string& expected = session.cluster_of(first); cluster != expected) {
      return fail(Code::wrong_owner, host + " belongs to the cluster " + cluster + ", and " + first +
                                         " to the cluster " + expected +
                                         "; choose nodes of one cluster, or correct the setting cluster of one node");
    }
  }
  return {};
}

void create_group(node::Loop& loop, AsyncClient& session, NewGroup group, Instant deadline, Random random,
                  MoveOnlyFunction<void(Result<>)> done) {
  auto creation = std::make_shared<Creation>(loop, session, std::move(group), nullptr, deadline, std::move(done));
  loop.post([creation, random] { creation->start(random); });
}

void restore_group(node::Loop& loop, AsyncClient& session, NewGroup group, Bring bring, Duration timeout, Random random,
                   MoveOnlyFunction<void(Result<>)> done, raft::Term term, std::uint32_t digest) {
  auto creation = std::make_shared<Creation>(loop, session, std::move(group), std::move(bring), loop.now() + timeout,
                                             std::move(done));
  loop.post([creation, random, term, digest] { creation->start(random, term, digest); });
}

}  // namespace zraft::client
