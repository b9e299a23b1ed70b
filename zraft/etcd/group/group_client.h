// SPDX-License-Identifier: Apache-2.0
//
// The client through which the API's calls reach the group. Writes are applied exactly once, even if the leader
// changes. With TLS, each request is first checked against the roles of its sender. While etcd's authentication is on,
// the store checks the request too, and a denial becomes the status of the request.
//
// The first request begins the history of the store (kv/revisions.h). So a group whose clients do not use this API
// keeps none.
//
// The revision that clients see at a node never falls, not even when the node restarts:
//   1. A member answers only after a leader has confirmed its state, once after each start.
//   2. An answer of the leader waits until this node's member has applied it too, as in etcd. So this member can go on
//      without a majority.
// 3. If this node's member still lags, the leader answers, or the request fails.
#pragma once

#include <algorithm>
#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "zraft/base/random.h"
#include "zraft/client/async_client.h"
#include "zraft/client/exactly_once.h"
#include "zraft/etcd/group/answers.h"
#include "zraft/kv/account_table.h"
#include "zraft/kv/revisions.h"
#include "zraft/net/status.h"
#include "zraft/node/loop.h"
#include "zraft/node/network.h"

namespace zraft::etcd {

class GroupClient {
 public:
  // Records the outcome of a request in the audit log. Null: the request is not audited.
  using Audited = std::move_only_function<void(const Error& outcome)>;
  struct Options {
    std::string own_address = {};  // this node's "host:port"
    std::string name = "kv";       // the name of the group
    std::shared_ptr<net::TlsContext> tls = {};
    bool raises_alarm = false;  // raise NOSPACE when the store refuses a write because of its quota
    // If true, only this node's member is asked for the leader, because other nodes may have started another group.
    bool needs_own_member = false;
    // Checks the roles of a client, and calls `then` on the loop of this object. Null: there are no roles.
    std::function<void(const node::Principal& client, std::string from, net::RequestBody request,
                       std::move_only_function<void(Result<Audited>)> then)>
        authorise = {};
    // Returns true while reads and writes may skip `authorise`. Null: they never may.
    std::function<bool()> allows_all_keys = {};
    std::function<kv::Caller(const Answers&)> identify = {};  // null: every client is nobody
  };
  template <class Value>
  using Then = std::move_only_function<void(std::expected<Value, Status>)>;

  // Requires: the loop and the network outlive this object.
  GroupClient(node::Loop& loop, node::Network& network, Options options, Random random);

  // Request timeout. The request then ends with `Unavailable`, so its client tries another node. etcd uses 7 seconds.
  static constexpr Duration request_time = Duration::milliseconds(6'500);

  // `caller`: the call that requests the write; null: this node itself. A refusal of the store arrives as an outcome,
  // not as a Status. The write is not retried after the call has ended.
  void write(const Answers* caller, const kv::RevisionCommand& command, Then<kv::RevisionOutcome> then);
  void write_encoded(const Answers* caller, Bytes command, Then<kv::RevisionOutcome> then);
  // Like write(), for a command that check() has already allowed. `audited` may be null.
  void write_allowed(const Answers* caller, const kv::RevisionCommand& command, Audited audited,
                     Then<kv::RevisionOutcome> then);
  // Like write(), but retries after the call has ended and through a loss of quorum. `caller` only names the writer.
  void write_patiently(const Answers* caller, const kv::RevisionCommand& command, Then<kv::RevisionOutcome> then);
  // Linearizable read: sees every write that was acknowledged before.
  void read(const Answers* caller, const kv::RevisionQuery& query, Then<kv::RevisionAnswer> then);
  // Like read(), but skips check().
  void read_allowed(const Answers* caller, const kv::RevisionQuery& query, Then<kv::RevisionAnswer> then);
  // Local read: sees what this node has applied, and every revision that this object has reported. Needs no leader. If
  // this node has no member of the group, or its member lags, the leader answers.
  void read_here(const Answers* caller, const kv::RevisionQuery& query, Then<kv::RevisionAnswer> then);
  // Uses read() if a leader answers at once, otherwise read_here(). Meant for requests that etcd serves locally,
  // because etcd's members learn of a write sooner than zraft's.
  void read_newest(const Answers* caller, const kv::RevisionQuery& query, Then<kv::RevisionAnswer> then);
  // read_here() for this node itself. A node of an older build answers with whole revisions, whatever their size.
  void read_changes(kv::ReadChanges query, Then<kv::RevisionAnswer> then);
  // Like read_changes(), but waits some seconds for the first revision to be applied here. If this node's member lags,
  // the request waits at the leader.
  void await_changes(kv::ReadChanges query, Then<kv::RevisionAnswer> then);
  // Asks this node's member, and nobody else. The revision of the answer does not count as told.
  void ask_hold(const kv::Hold& hold, Then<kv::RevisionAnswer> then);
  // Checks whether the client may send this request. `caller`: see write().
  void check(const Answers* caller, net::RequestBody request, std::move_only_function<void(Result<Audited>)> then);

  // --- etcd's users ---

  // Asks the store, as read_here() does, whether the caller has the rights in `needs`.
  void admit(const Answers& caller, const kv::Needs& needs, Then<kv::Admitted> then);
  // Asks whether the caller is a user. Status requests matter most during failures, so stale state of this node's
  // member is good enough. A node without a member admits everybody.
  void admit_to_status(const Answers& caller, Then<kv::Admitted> then);
  // True if a request about users failed only because this group does not support accounts.
  [[nodiscard]] bool lacks_accounts(const Status& why) const;
  // Becomes true within a second after authentication is turned on.
  [[nodiscard]] bool may_have_authentication() const { return may_have_authentication_; }

  class AccountReader {
   public:
    virtual ~AccountReader() = default;
    // Called before any answer of read_changes() or await_changes() that was read under the new accounts. The callback
    // must not add or remove a reader.
    virtual void on_accounts_changed() = 0;
  };
  void add_reader(AccountReader& reader) { account_readers_.insert(&reader); }
  void remove_reader(AccountReader& reader) { account_readers_.erase(&reader); }
  [[nodiscard]] const kv::AccountTable& accounts() const { return accounts_; }
  // Calls `then` when the change count of accounts() has reached `changes`.
  void await_accounts(std::uint64_t changes, Then<void> then);

  // Fills in all but the revision of an etcdserverpb::ResponseHeader.
  template <class Header>
  void complete(Header& header) const {
    header.set_cluster_id(cluster_id_);
    header.set_member_id(member_.self.value);
    header.set_raft_term(term().value);
  }
  // Returns a term that is at least the term of every answer so far.
  [[nodiscard]] raft::Term term() const { return std::max(member_.term, client_.term()); }
  // The highest revision in any answer so far, and the highest in an answer of this node's own member.
  [[nodiscard]] kv::Revision told() const { return told_; }
  [[nodiscard]] kv::Revision applied_here() const { return applied_here_; }
  // Returns an id for a new lease. The id is random, so a client cannot renew another cluster's lease with it.
  [[nodiscard]] std::int64_t draw_lease();
  // Status of this node's member, or else of the leader or another node's member. Refreshed every second.
  [[nodiscard]] const net::PeerStatus& member() const { return member_; }
  // Refreshes member() now.
  void learn_member(std::move_only_function<void()> then);
  // Calls `then` as soon as this node runs a member, and problem() is empty.
  void await_ready(std::move_only_function<void()> then);
  // The members for which the alarm NOSPACE is raised. Refreshed with member(), and by each read of the alarms.
  [[nodiscard]] const std::vector<std::uint64_t>& alarms() const { return alarms_; }
  [[nodiscard]] kv::RevisionQuery query_of_alarms() const;               // suits the group's version
  [[nodiscard]] bool has_member() const { return has_member_; }          // this node runs a member
  [[nodiscard]] const std::string& absence() const { return absence_; }  // why no member runs here, if known
  [[nodiscard]] bool leads() const { return has_member_ && member_.role == "leader"; }
  // Returns why this node cannot serve clients now, or an empty string if it can.
  [[nodiscard]] std::string problem() const;
  // Like problem(), but only for problems that concern the leader.
  [[nodiscard]] std::string leader_problem() const;
  // Counts of this object's writes: those in flight, and those that the group has not confirmed.
  [[nodiscard]] std::uint64_t pending_writes() const { return pending_writes_; }
  [[nodiscard]] std::uint64_t failed_writes() const { return failed_writes_; }
  // Increases when the group is replaced by another group with the same name.
  [[nodiscard]] std::uint64_t generation() const { return generation_; }

  [[nodiscard]] node::Lifetime::Watch life() const { return lifetime_.watch(); }
  [[nodiscard]] node::Loop& loop() { return loop_; }
  [[nodiscard]] client::AsyncClient& client() { return client_; }
  [[nodiscard]] const Options& options() const { return options_; }

 private:
  using Answer = std::expected<kv::RevisionAnswer, Status>;
  struct WriteInProgress {
    Instant deadline;
    Audited audited;
    bool has_left = false;     // the caller has gone
    std::uint64_t number = 0;  // identifies the write in `writes_`
  };
  struct Unapplied {
    kv::Revision revision = 0;
    std::move_only_function<void()> then;
  };
  struct AwaitingAccounts {
    std::uint64_t changes = 0;
    Then<void> then;
  };
  // A state of the store, and the last log entry that it includes.
  struct Moment {
    kv::Revision revision = 0;
    raft::Index index = {};
  };

  // Calls `then` once the history has begun and the member is known.
  void begin(Instant deadline, Then<void> then);
  [[nodiscard]] bool needs_check(const Answers* caller) const;
  void begin_history(Instant deadline, Then<void> then);
  void send(const Answers* caller, const kv::Caller& who, Bytes&& command, Instant deadline, Audited audited,
            Then<kv::RevisionOutcome>&& then);
  void send_now(const std::shared_ptr<WriteInProgress>& write, const kv::Caller& who, Bytes&& command,
                Then<kv::RevisionOutcome>&& then);
  void take_outcome(const client::Outcome& outcome, Instant deadline, Then<kv::RevisionOutcome>& then);
  void raise_alarm(Instant deadline, std::move_only_function<void()> then);
  // One of the ask_*() functions, which route a read to a member.
  using Ask = void (GroupClient::*)(Bytes&& query, Instant deadline, Then<kv::RevisionAnswer> then);
  void check_and_ask(const Answers* caller, const kv::RevisionQuery& query, Ask ask, Then<kv::RevisionAnswer> then);
  void ask_as(const kv::Caller& who, Bytes&& query, Instant deadline, Ask ask, Then<kv::RevisionAnswer> then);
  void ask_linearizable(Bytes&& query, Instant deadline, Then<kv::RevisionAnswer> then);
  void ask_newest_or_here(Bytes&& query, Instant deadline, Then<kv::RevisionAnswer> then);
  void ask_newest(Bytes&& query, Instant deadline, Then<kv::RevisionAnswer> then);
  void ask_here(Bytes&& query, Instant deadline, Then<kv::RevisionAnswer> then);
  // `then` gets nothing if this node's member times out, or answers with a revision that is too old.
  void ask_member(Bytes&& query, net::Consistency consistency, Instant deadline,
                  std::move_only_function<void(std::optional<Answer>)> then);
  void ask_leader(Bytes&& query, Instant deadline, Then<kv::RevisionAnswer> then);
  void ask_after(raft::Index after, Bytes query, Then<kv::RevisionAnswer> then);
  [[nodiscard]] Answer take_answer(const Error& error, BytesView data);
  [[nodiscard]] Answer take_answer(const net::Reply& reply);
  // Calls `then` when this node's member has applied the revision, or cannot do so soon.
  void await_applied(kv::Revision revision, Instant deadline, std::move_only_function<void()> then);
  // Returns true, and counts the revision as told, if await_applied() would not wait.
  [[nodiscard]] bool tell_at_once(kv::Revision revision, Instant deadline);
  void catch_up();
  [[nodiscard]] Instant deadline_of_member(Instant deadline) const;
  [[nodiscard]] Error too_old() const;
  [[nodiscard]] std::string another_node();
  void refresh();
  [[nodiscard]] Instant deadline_of(const Answers* caller) const;

  [[nodiscard]] kv::Caller identify(const Answers* caller) const;
  [[nodiscard]] bool has_accounts() const;
  // Calls `send` with the message and a callback. Older groups reject signatures, which only authentication needs. So a
  // node in doubt sends the message unsigned, and retries signed if the store denies it with `no_user`.
  template <class Value, class Send>
  void send_as(const kv::Caller& who, Bytes&& message, const Send& send, Then<Value>&& then) {
    if (who.kind == kv::Caller::Kind::nobody) return send(std::move(message), std::move(then));
    const bool is_sure = who.kind == kv::Caller::Kind::node ? may_have_authentication_ : has_accounts();
    if (is_sure) return send(kv::signed_by(who, message), std::move(then));
    send(Bytes(message), [who, message, send, then = std::move(then)](std::expected<Value, Status> result) mutable {
      if (result || result.error().denial != kv::Denial::no_user) return then(std::move(result));
      send(kv::signed_by(who, message), std::move(then));
    });
  }
  [[nodiscard]] Status take_denial(const kv::Denied& denied);
  void read_accounts();
  [[nodiscard]] Then<kv::RevisionAnswer> after_accounts(Then<kv::RevisionAnswer> then);

  node::Loop& loop_;
  const Options options_;
  client::AsyncClient client_;
  client::ExactlyOnce writes_;
  bool has_begun_ = false;
  bool is_used_ = false;      // a client has used this API
  bool is_replaced_ = false;  // the group was replaced, and the new history has not begun
  Random random_;
  kv::Revision told_ = 0;
  kv::Revision applied_here_ = 0;
  Moment answered_;                   // the state of the member that answered last
  std::vector<Unapplied> unapplied_;  // answers that wait for this node's member
  bool is_catching_up_ = false;       // the member is catching up with the leader for `unapplied_`
  bool is_current_ = false;           // the member answers in time, and has every reported revision
  bool is_stalled_ = false;           // the member has not applied what was committed at the refresh before
  raft::Index committed_;             // the commit index at the last refresh
  std::uint64_t generation_ = 0;
  std::uint64_t pending_writes_ = 0;
  std::uint64_t failed_writes_ = 0;
  net::PeerStatus member_;
  std::string absence_;
  std::uint64_t cluster_id_ = 0;
  std::vector<std::uint64_t> alarms_;
  bool has_member_ = false;       // this node runs a member
  bool does_leader_tell_ = true;  // false: the last request for another member's status failed
  std::size_t next_node_ = 0;     // the next node to ask for its member's status
  Instant learnt_;                // when a member last reported its status
  bool may_have_authentication_ = false;
  kv::AccountTable accounts_;
  std::set<AccountReader*> account_readers_;
  std::vector<AwaitingAccounts> awaiting_accounts_;  // not empty while a read of the accounts is in flight
  node::Lifetime lifetime_;
};

}  // namespace zraft::etcd
