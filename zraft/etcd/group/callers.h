// SPDX-License-Identifier: Apache-2.0
//
// Identifies and authorizes the client of a request. Each read and write names its Sender. The node's guard
// (roles/guard.h) checks the client's roles. While etcd's authentication is on, the node signs each request with the
// name of its user, the store checks that user's permissions, and a denial becomes the status of the request. A null
// caller stands for this node itself.
#pragma once

#include <utility>

#include "zraft/base/move_only_function.h"
#include "zraft/etcd/group/member_reads.h"
#include "zraft/etcd/group/statuses.h"
#include "zraft/roles/role_followers.h"

namespace zraft::etcd {

class Callers {
 public:
  // Requires: the references outlive this object.
  Callers(node::Loop& loop, const GroupOptions& options, const MemberStatus& status, MemberReads& reads)
      : loop_(loop), options_(options), status_(status), reads_(reads) {}

  [[nodiscard]] Sender identify(const Answers* caller) const;

  // --- roles ---

  // Checks the sender's zraft roles before the request is sent to the group (Guard::refuse_early()), and fails if they
  // forbid it. On success, returns the callback that writes the request's outcome to the audit log; it may be null.
  [[nodiscard]] Result<Audited> refuse_early(const Sender& sender, const net::RequestBody& request) const;
  // True if refuse_early() may refuse or log this sender's reads and writes of keys. If false, it need not be called.
  [[nodiscard]] bool may_refuse_early(const Sender& sender) const;
  // Passes the error to `then` in a later task, because callers of a read or write do not expect a synchronous
  // callback.
  template <class Value>
  void refuse_later(Status why, Then<Value>&& then) const {
    loop_.post([life = lifetime_.watch(), why = std::move(why), then = std::move(then)]() mutable {
      if (!life.is_over()) then(std::unexpected(std::move(why)));
    });
  }
  // Checks the caller's roles for a request that the etcd port serves itself, such as a watch.
  [[nodiscard]] Result<> decide(const Answers& caller, net::RequestBody request) const;
  void permit(const Answers& caller, const roles::Right& right, Then<void> then) const;
  [[nodiscard]] roles::RoleSubscribers& role_subscribers() { return role_subscribers_; }

  // --- etcd's users ---

  // Asks the store, at this node, whether the caller has the rights in `needs`.
  void admit(const Answers& caller, const kv::Needs& needs, Then<kv::Admitted> then,
             MemberReads::Ask ask = &MemberReads::ask_local);
  // Checks that the caller is a valid user. Status requests matter most during failures, so the check accepts stale
  // state of this node's member. A node without a member admits everybody.
  void admit_to_status(const Answers& caller, Then<kv::Admitted> then);
  // True if a request about users failed only because this group does not support accounts.
  [[nodiscard]] bool lacks_accounts(const Status& why) const;

  // Calls `send(message, callback)`, and signs the message if needed: it adds `who` as the user whose permissions the
  // store checks. Older groups reject signed messages. So if this node is unsure whether to sign, it first sends the
  // message unsigned. If the store answers `no_user`, the message is signed and sent again.
  template <class Value, class Send>
  void send_as(const kv::Caller& who, Bytes&& message, const Send& send, Then<Value>&& then) const {
    if (who.kind == kv::Caller::Kind::nobody) return send(std::move(message), std::move(then));
    const bool is_sure = who.kind == kv::Caller::Kind::node ? reads_.may_have_authentication() : has_accounts();
    if (is_sure) return send(kv::signed_by(who, message), std::move(then));
    send(Bytes(message), [who, message, send, then = std::move(then)](std::expected<Value, Status> result) mutable {
      if (result || result.error().denial != kv::Denial::no_user) return then(std::move(result));
      send(kv::signed_by(who, message), std::move(then));
    });
  }
  void ask_as(const Sender& who, Bytes&& query, Instant deadline, MemberReads::Ask ask, Then<kv::RevisionAnswer> then);

 private:
  [[nodiscard]] static net::Requesters requesters_of(const Answers& caller);
  [[nodiscard]] bool has_accounts() const;

  node::Loop& loop_;
  const GroupOptions& options_;
  const MemberStatus& status_;
  MemberReads& reads_;
  roles::RoleSubscribers role_subscribers_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::etcd
