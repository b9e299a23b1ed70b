// SPDX-License-Identifier: Apache-2.0
//
// Chooses the member that answers a query, and remembers what the answers have shown of the store. The revision that
// clients see at a node never decreases, even when the node restarts:
//   1. A member answers only after a leader has confirmed its state, once after each start.
//   2. The answer to a write waits until this node's member has applied it too (host::Group::should_await). So this
//      member can serve local reads without a majority.
//   3. If this node's member still lags, the leader answers, or the request fails.
//   4. A leader's answer without keys, such as that to a renewal, reports no revision that this member has not applied.
// The one exception: if a member lags (3) and is then cut off, it serves local reads from the state that it has.
// But a member never answers until it has applied each loss of permissions that it has forwarded
// (host/store/store_users.h).
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <variant>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/etcd/group/member_status.h"

namespace zraft::etcd {

// Returns the store's revision from an outcome or answer, or 0 if the message does not carry it.
template <class Message>
[[nodiscard]] kv::Revision revision_in(const Message& message) {
  const auto* refusal = std::get_if<kv::Refusal>(&message);
  if (refusal != nullptr && refusal->why == kv::Refusal::Why::compacted) return 0;
  return std::visit([](const auto& any) { return any.revision; }, message);
}

struct Question {
  Bytes query;
  net::Requesters requesters;
};

class MemberReads {
 public:
  // Requires: the references outlive this object, and `client` runs no callback after this object is destroyed.
  MemberReads(node::Loop& loop, client::AsyncClient& client, const GroupOptions& options, MemberStatus& status);

  // --- ways to send a query ---

  using Ask = void (MemberReads::*)(Question&& query, Instant deadline, Then<kv::RevisionAnswer> then);
  void ask_newest(Question&& query, Instant deadline, Then<kv::RevisionAnswer> then);  // linearizable
  void ask_leader(Question&& query, Instant deadline, Then<kv::RevisionAnswer> then);
  // Reads from this node's member. The answer has at least the revision highest_revision(). If this node has no member,
  // or its member lags, the leader answers.
  void ask_here(Question&& query, Instant deadline, Then<kv::RevisionAnswer> then);
  // Like ask_here(), but a member that is cut off answers even if it lags.
  void ask_local(Question&& query, Instant deadline, Then<kv::RevisionAnswer> then);
  // Like ask_leader(), for a query whose answer contains no keys, such as a lease renewal. If this node's member lags,
  // the revision in the answer is lowered to highest_revision(). So later local reads never report a lower revision.
  void ask_leader_keyless(Question&& query, Instant deadline, Then<kv::RevisionAnswer> then);
  // Asks only this node's member, however stale it is. The revision of the answer does not raise highest_revision().
  void ask_stale(Question&& query, Instant deadline, Then<kv::RevisionAnswer> then);
  // Sends a query that is answered as soon as the store changes after the revision answered(). Without a change, the
  // answer comes after half of the time until `deadline`. If this node's member lags, the query goes to the leader.
  void ask_after_change(Question&& query, Instant deadline, Then<kv::RevisionAnswer> then);
  // Asks this node's member. `then` gets nullopt if the member times out, or if its revision is below
  // highest_revision() and `may_lag` is false.
  void ask_member(Question&& query, net::Consistency consistency, Instant deadline,
                  MoveOnlyFunction<void(std::optional<StoreAnswer>)> then, bool may_lag = false);

  // --- what the answers have shown ---

  // highest_revision(): the highest revision in any answer, which clients may have seen. applied_here(): the highest
  // revision in an answer of this node's member. answered(): the revision of the last answer.
  [[nodiscard]] kv::Revision highest_revision() const { return shown_.highest; }
  [[nodiscard]] kv::Revision applied_here() const { return shown_.applied_here; }
  [[nodiscard]] kv::Revision answered() const { return shown_.answered; }
  void note_revision(kv::Revision revision) { shown_.highest = std::max(shown_.highest, revision); }
  // The members for which the alarm NOSPACE is raised.
  [[nodiscard]] const std::vector<std::uint64_t>& alarms() const { return shown_.alarms; }
  void note_alarm(std::uint64_t member);
  // True if etcd's authentication may be on. After authentication is turned on, the next status check (member_status.h)
  // sets this flag.
  [[nodiscard]] bool may_have_authentication() const { return shown_.may_have_authentication; }
  void note_authentication(bool is_on) { shown_.may_have_authentication = is_on; }
  [[nodiscard]] Status take_denial(const kv::Denied& denied);
  void forget_group() { shown_ = {}; }

 private:
  struct Shown {
    kv::Revision highest = 0;
    kv::Revision applied_here = 0;
    kv::Revision answered = 0;
    raft::Index answered_index = {};  // the log index that was reported together with `answered`
    std::vector<std::uint64_t> alarms = {};
    bool may_have_authentication = false;
  };

  // A local read that was forwarded to the leader, because this node's member could not answer it.
  struct Forwarded {
    Question query;
    Then<kv::RevisionAnswer> then;
    client::RequestNumber request = {};
    bool asks_member = false;
  };

  void ask_member_or(Ask other, Question&& query, Instant deadline, Then<kv::RevisionAnswer> then);
  void forward_local(Question&& query, Instant deadline, Then<kv::RevisionAnswer> then);
  void take_back(std::uint64_t number, Forwarded& read);
  [[nodiscard]] StoreAnswer decode(const Error& error, BytesView data);
  [[nodiscard]] StoreAnswer take_answer(const Error& error, BytesView data);
  [[nodiscard]] StoreAnswer take_answer(const net::Reply& reply);
  [[nodiscard]] Instant end_of_try(Instant deadline) const;

  node::Loop& loop_;
  client::AsyncClient& client_;
  const GroupOptions& options_;
  MemberStatus& status_;
  Shown shown_;
  std::map<std::uint64_t, Forwarded> forwarded_;
  std::uint64_t last_forwarded_ = 0;
  node::Lifetime lifetime_;
};

}  // namespace zraft::etcd
