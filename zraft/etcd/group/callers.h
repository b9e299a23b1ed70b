// SPDX-License-Identifier: Apache-2.0
//
// Who sends a request, and what they may do. With TLS, the host checks each request against the roles of its sender.
// While etcd's authentication is on, the node signs each request with the name of its user, the store checks it, and a
// denial becomes the status of the request. A null caller is this node itself.
#pragma once

#include <deque>
#include <map>
#include <span>
#include <utility>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/etcd/group/member_reads.h"
#include "zraft/roles/role_followers.h"

namespace zraft::etcd {

class Callers {
 public:
  // Requires: the references outlive this object.
  Callers(node::Loop& loop, const GroupOptions& options, const MemberStatus& status, MemberReads& reads)
      : loop_(loop), options_(options), status_(status), reads_(reads) {}

  // --- roles ---

  using Checked = MoveOnlyFunction<void(Result<Audited>)>;
  // Checks whether the client may send this request. As in etcd, a write that names a lease needs the right for the
  // keys of the lease. `ask` reads them.
  void check(const Answers* caller, net::RequestBody request, Checked then,
             MemberReads::Ask ask = &MemberReads::ask_here);
  // Checks whether the client may read or delete all these keys, which must outlive the check.
  void check_keys(const Answers& caller, std::span<const Bytes> keys, bool deletes, Checked then) const;
  void permit(const Answers& caller, const roles::Right& right, Then<void> then) const;
  [[nodiscard]] bool needs_check(const Answers* caller) const;  // for a read or write of keys
  [[nodiscard]] roles::RoleFollowers& followers() { return followers_; }
  void on_roles_changed(const roles::HasLost& has_lost);

  // --- etcd's users ---

  [[nodiscard]] kv::Caller identify(const Answers* caller) const;
  // Asks the store, at this node, whether the caller has the rights in `needs`.
  void admit(const Answers& caller, const kv::Needs& needs, Then<kv::Admitted> then,
             MemberReads::Ask ask = &MemberReads::ask_local);
  // Asks whether the caller is a user. Status requests matter most during failures, so stale state of this node's
  // member is good enough. A node without a member admits everybody.
  void admit_to_status(const Answers& caller, Then<kv::Admitted> then);
  // True if a request about users failed only because this group does not support accounts.
  [[nodiscard]] bool lacks_accounts(const Status& why) const;

  // Calls `send` with the message and a callback. Older groups reject signatures, which only authentication needs. So a
  // node in doubt sends the message unsigned, and retries signed if the store denies it with `no_user`.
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
  void ask_as(const kv::Caller& who, Bytes&& query, Instant deadline, MemberReads::Ask ask,
              Then<kv::RevisionAnswer> then);

 private:
  struct Sender {
    node::Principal client;
    std::string from;
    MemberReads::Ask ask = nullptr;  // for the keys of its leases
  };
  void check_portions(const Sender& sender, std::span<const Bytes> keys, bool deletes, Checked then) const;
  void check_leases(const Sender& sender, std::vector<std::int64_t> leases, Checked then);
  void check_in_turn(const Sender& sender, std::vector<std::int64_t> leases, Checked then);
  void begin_turns();
  [[nodiscard]] bool has_accounts() const;

  node::Loop& loop_;
  const GroupOptions& options_;
  const MemberStatus& status_;
  MemberReads& reads_;
  roles::RoleFollowers followers_;
  // Whether a client may use a lease with many keys, and until when that holds. Otherwise each put would list them all.
  std::map<std::pair<std::string, std::int64_t>, std::pair<Result<>, Instant>> large_leases_;
  std::deque<node::Task> turns_;  // checks of leases that wait
  std::size_t in_turn_ = 0;
  node::Lifetime lifetime_;
};

}  // namespace zraft::etcd
