// SPDX-License-Identifier: Apache-2.0
//
// Handles a DestroyPeer request at the host: checks the client's rights, checks that the data may be deleted
// (admin/copy_gate.h), records the deletion on disk, and passes the request to the shard. Meanwhile, other requests
// that create or remove a member of the group wait.
#include <algorithm>
#include <iterator>
#include <utility>

#include "zraft/admin/async_admin.h"
#include "zraft/admin/copy_gate.h"
#include "zraft/host/forming/formations.h"
#include "zraft/host/host.h"
#include "zraft/net/peer_name.h"
#include "zraft/raft/lineage.h"

namespace zraft::host {
namespace {

const Error needs_root{Code::denied,
                       "this member does not run, and has last known no such user with the role root; use the "
                       "certificate of root"};

}  // namespace

// Destroys a member. The deletion is first recorded on disk, so that after a crash the node knows that the member was
// destroyed on purpose. The caller's rights are checked before that record is written. The later steps run with the
// node's own rights.
void Host::destroy(net::Request request, const roles::Caller& caller, Answer answer) {
  const auto body = std::get<net::DestroyPeer>(request.body);
  // Refuses an empty group name, which clients before version 13 sent to mean "all groups".
  if (const Result<> named = client::check_group_name(body.group); !named) return answer(reply_of(named));
  formations_->hold(body.group);
  auto go_on = [this, caller, own = net::Request{.timeout_ms = request.timeout_ms, .body = body},
                answer = std::move(answer)](const Result<>& may) mutable {
    const auto verdict = may ? context_.guard->admit(caller, own.body, loop().now()) : fail(may);
    const auto allowed = std::get<net::DestroyPeer>(own.body);
    if (!verdict) {
      if (may) mark_as_being_destroyed({allowed.group_id, allowed.self}, false);
      answer(reply_of(verdict.error()));
      return formations_->release(allowed.group);
    }
    Answer reply_to = [this, life = lifetime_.watch(), allowed, answer = std::move(answer)](net::Reply reply) mutable {
      if (!life.is_over()) mark_as_being_destroyed({allowed.group_id, allowed.self}, false);
      answer(std::move(reply));
    };
    formations_->on(allowed, [this, group = allowed.group, own = std::move(own),
                              reply_to = std::move(reply_to)](Result<> saved) mutable {
      saved ? shards_.serve(group, std::move(own), roles::Caller::this_node(), std::move(reply_to))
            : reply_to(reply_of(saved));
      formations_->release(group);
    });
  };
  auto check_copy = [this, body, timeout_ms = request.timeout_ms,
                     go_on = std::move(go_on)](const Result<>& may) mutable {
    may&& body.is_checked ? check_deletion(body, timeout_ms, std::move(go_on)) : go_on(may);
  };
  if (caller.sender() == nullptr && !request.is_from_client) return check_copy({});
  check_user(std::move(request), caller, std::move(check_copy));
}

// Checks that the caller's etcd user may destroy the member. Only the shard knows the etcd users. So this function
// sends the shard a DestroyPeer whose condition never holds: the shard checks the user, and deletes nothing.
void Host::check_user(net::Request request, const roles::Caller& caller, MoveOnlyFunction<void(const Result<>&)> then) {
  auto& body = std::get<net::DestroyPeer>(request.body);
  body.only_at = raft::Index{UINT64_MAX};
  const directories::PeerKey key{body.group_id, body.self};
  const std::size_t number = shards_.shard_of(key.first);
  Answer reply_to = shards_.answer_at_host(number, [then = std::move(then)](const net::Reply& reply) mutable {
    then(reply.error.code == Code::conflict ? Result<>() : std::unexpected(reply.error));
  });
  const bool was_root = access_->role_tracker().was_root(key.first, caller.sender().get());
  shards_.at(number, [was_root, key, request = std::move(request), caller,
                      reply_to = std::move(reply_to)](Shard& shard) mutable {
    const MemberRow* const member = shard.members().find(key);
    const bool is_at_rest = member != nullptr && member->is<members::Removed, members::Damaged>();
    is_at_rest && !was_root ? reply_to(reply_of(needs_root))
                            : shard.serve(std::move(request), caller, std::move(reply_to));
  });
}

void Host::mark_as_being_destroyed(directories::PeerKey key, bool is_marked) {
  shards_.at(shards_.shard_of(key.first), [key, is_marked](Shard& shard) {
    if (MemberRow* const member = shard.members().find(key)) member->is_being_destroyed = is_marked;
  });
}

// Marks the member as being destroyed, and only then queries the other members. So if two members are destroyed at the
// same time, at least one of the two checks sees the other member's mark.
void Host::check_deletion(const net::DestroyPeer& body, std::uint32_t timeout_ms,
                          MoveOnlyFunction<void(const Result<>&)> then) {
  const directories::PeerKey key{body.group_id, body.self};
  mark_as_being_destroyed(key, true);
  const auto judged = std::make_shared<MoveOnlyFunction<void(const Result<>&)>>(std::move(then));
  const auto end = [this, key, judged](const Result<>& may) {
    if (!may) mark_as_being_destroyed(key, false);
    (*judged)(may);
  };
  const auto read_copy = [key](Shard& shard) -> std::optional<net::PeerStatus> {
    const MemberRow* const member = shard.members().find(key);
    if (member == nullptr || member->is<members::Creating, members::Ending>()) return std::nullopt;
    net::PeerStatus copy = shard.status_of(*member);
    if (member->kept) copy.membership = member->kept->membership;
    return copy;
  };
  shards_.ask(shards_.shard_of(key.first), read_copy,
              [this, timeout_ms, end](const auto& copy) { copy ? ask_about(*copy, timeout_ms, end) : end({}); });
}

// Asks the other members whether `copy`, this node's member, may be deleted. If so, a second round of queries announces
// the deletion, and its answers are checked again. This guards against a concurrent membership change: either the
// second answers show the change, or the member that makes the change has heard of the deletion.
void Host::ask_about(const net::PeerStatus& copy, std::uint32_t timeout_ms,
                     const std::function<void(const Result<>&)>& then) {
  if (client::is_needless(copy, {})) return then({});
  std::set<std::string> addresses;
  for (const raft::Member& member : copy.membership.members) {
    if (member.id != copy.self) addresses.insert(net::address_in(member.peer));
  }
  // A member that cannot run reports no membership, so also query the nodes that connect to this host.
  for (std::string& caller : callers().hosts) addresses.insert(std::move(caller));
  if (checker_ == nullptr) checker_ = new_client();
  Duration timeout = checker_->attempt_timeout();
  if (timeout_ms != 0) timeout = std::min(timeout, Duration::milliseconds(timeout_ms) / 2);
  const auto judge = [copy](Survey survey, const std::set<std::string>& silent) {
    survey.others.push_back(copy);
    net::PeerStatus& own = survey.others.back();
    // A member in the state `removed` may still hold the only copy of some writes, if the group was recovered from an
    // older copy. The answers would reveal such a recovery, provided that all nodes answer and one of them still runs
    // the group. Only then is the membership cleared below, which makes check_deletion() trust the state `removed`.
    const bool is_found = std::ranges::any_of(survey.others, [&own](const net::PeerStatus& row) {
      const bool is_same = row.group_id == own.group_id || raft::continues(row.membership, own.group_id);
      return is_same && !row.is(net::MemberRole::removed);
    });
    if (own.is(net::MemberRole::removed) && silent.empty() && is_found) own.membership = {};
    return client::check_deletion(own, survey.others);
  };
  const auto announce = [this, copy, addresses, timeout, judge, then](Survey survey, const auto& silent) {
    const Result<> may = judge(std::move(survey), silent);
    if (!may || copy.is(net::MemberRole::removed)) return then(may);
    std::set<std::string> answering;
    std::ranges::set_difference(addresses, silent, std::inserter(answering, answering.end()));
    serve({.body = net::GetStatus{copy.group, copy.self}}, roles::Caller::this_node(),
          [](const net::Reply& /*reply*/) {});
    survey_nodes(
        loop(), *checker_, {copy.group, copy.self}, answering,
        [judge, then](Survey again, const auto& late) { then(judge(std::move(again), late)); }, options_.cluster,
        timeout);
  };
  survey_nodes(loop(), *checker_, {copy.group}, addresses, announce, options_.cluster, timeout);
}

}  // namespace zraft::host
