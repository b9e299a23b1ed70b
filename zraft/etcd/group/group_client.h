// SPDX-License-Identifier: Apache-2.0
//
// The group whose keys the API serves, as its calls see it. Writes are applied exactly once, whichever member leads
// meanwhile. With TLS, each request is first checked against the roles of the client that sent it. While
// etcd's authentication is on, the store checks it too, and its denial is the status of the request.
//
// The first request begins the history of the store (kv/revisions.h). So a group whose clients do not use this API
// keeps none.
//
// The revision that clients see at a node never falls, not even when the node restarts:
//   1. A member answers only after a leader has confirmed its state, once after each start.
//   2. An answer of the leader waits until this node's member has applied it too, as in etcd. So this member can go on
//      without a majority.
//   3. If the member is behind all the same, the leader answers, or nobody.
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
  // Takes the outcome of a request, for the audit log. Null: the log does not include it.
  using Audited = std::move_only_function<void(const Error& outcome)>;
  struct Options {
    std::string own_address = {};  // of this node, "host:port"
    std::string name = "kv";       // of the group
    std::shared_ptr<net::TlsContext> tls = {};
    bool raises_alarm = false;  // when the store refuses a write because of its quota
    // Only the member on this node names the leader. The nodes of the other members may have begun another group.
    bool needs_own_member = false;
    // Checks the roles of a client, and calls `then` on the loop of this object. Null: there are no roles.
    std::function<void(const node::Principal& client, std::string from, net::RequestBody request,
                       std::move_only_function<void(Result<Audited>)> then)>
        authorise = {};
    // True while reads and writes need not be passed to `authorise`. Null: never.
    std::function<bool()> allows_all_keys = {};
    std::function<kv::Caller(const Answers&)> identify = {};  // null: every client is nobody
  };
  template <class Value>
  using Then = std::move_only_function<void(std::expected<Value, Status>)>;

  // The loop and the network must outlive it.
  GroupClient(node::Loop& loop, node::Network& network, Options options, Random random);

  // A request that takes longer ends with `Unavailable`, so that its client asks another node. etcd takes 7 seconds.
  static constexpr Duration request_time = Duration::milliseconds(6'500);

  // `caller`: the call for which this is done; null: this node itself. A refusal of the store is no status. The write
  // is not sent again after the call has ended.
  void write(const Answers* caller, const kv::RevisionCommand& command, Then<kv::RevisionOutcome> then);
  void write_encoded(const Answers* caller, Bytes command, Then<kv::RevisionOutcome> then);
  // The same after check() has allowed it. `audited` may be null.
  void write_allowed(const Answers* caller, const kv::RevisionCommand& command, Audited audited,
                     Then<kv::RevisionOutcome> then);
  // A write that outlasts its call and a time without a majority. `caller` only tells who writes.
  void write_patiently(const Answers* caller, const kv::RevisionCommand& command, Then<kv::RevisionOutcome> then);
  // Sees every write that was answered before.
  void read(const Answers* caller, const kv::RevisionQuery& query, Then<kv::RevisionAnswer> then);
  // The same without check().
  void read_allowed(const Answers* caller, const kv::RevisionQuery& query, Then<kv::RevisionAnswer> then);
  // Sees what this node has applied, and every revision that an answer of this object has named. Needs no leader. If
  // the node has no member of the group, or one that is behind, the leader answers.
  void read_here(const Answers* caller, const kv::RevisionQuery& query, Then<kv::RevisionAnswer> then);
  // For what etcd serves locally, where its members know of a write sooner than ours: read() if a leader answers at
  // once, otherwise read_here().
  void read_newest(const Answers* caller, const kv::RevisionQuery& query, Then<kv::RevisionAnswer> then);
  // read_here() for this node itself. A node of an older build answers with whole revisions, whatever their size.
  void read_changes(kv::ReadChanges query, Then<kv::RevisionAnswer> then);
  // The same, but waits until the first revision is applied here, or for some seconds. If this node's member cannot
  // follow, it waits at the leader.
  void await_changes(kv::ReadChanges query, Then<kv::RevisionAnswer> then);
  // Checks whether the client may send this request. `caller`: see write().
  void check(const Answers* caller, net::RequestBody request, std::move_only_function<void(Result<Audited>)> then);

  // --- etcd's users ---

  // Asks the store, as read_here() does, whether the caller has what is needed.
  void admit(const Answers& caller, const kv::Needs& needs, Then<kv::Admitted> then);
  // Asks whether the caller is a user. A status matters most while something is wrong, so whatever state this node's
  // member has is good enough, and without one everybody is admitted.
  void admit_to_status(const Answers& caller, Then<kv::Admitted> then);
  // Whether a request about users has failed only because this group cannot have any.
  [[nodiscard]] bool lacks_accounts(const Status& why) const;
  // Becomes true within a second after authentication is turned on.
  [[nodiscard]] bool may_have_authentication() const { return may_have_authentication_; }

  class AccountReader {
   public:
    virtual ~AccountReader() = default;
    // Called before any answer of read_changes() or await_changes() that was read under the new accounts. It must not
    // add or remove a reader.
    virtual void on_accounts_changed() = 0;
  };
  void add_reader(AccountReader& reader) { account_readers_.insert(&reader); }
  void remove_reader(AccountReader& reader) { account_readers_.erase(&reader); }
  [[nodiscard]] const kv::AccountTable& accounts() const { return accounts_; }
  // Calls `then` when accounts() has at least so many changes.
  void await_accounts(std::uint64_t changes, Then<void> then);

  // Fills in all but the revision of an etcdserverpb::ResponseHeader.
  template <class Header>
  void complete(Header& header) const {
    header.set_cluster_id(cluster_id_);
    header.set_member_id(member_.self.value);
    header.set_raft_term(term().value);
  }
  // At least the term of each answer so far.
  [[nodiscard]] raft::Term term() const { return std::max(member_.term, client_.term()); }
  // The greatest revision in an answer so far, and in one of this node's own member.
  [[nodiscard]] kv::Revision told() const { return told_; }
  [[nodiscard]] kv::Revision applied_here() const { return applied_here_; }
  // For a new lease. It is random, so a client cannot renew a lease of another cluster with it.
  [[nodiscard]] std::int64_t draw_lease();
  // The member on this node; without one, that of the leader, or of another node. Refreshed every second.
  [[nodiscard]] const net::PeerStatus& member() const { return member_; }
  // Refreshes member() now.
  void learn_member(std::move_only_function<void()> then);
  // Calls `then` as soon as this node runs a member, and problem() is empty.
  void await_ready(std::move_only_function<void()> then);
  // The members in whose names the alarm NOSPACE is raised. Refreshed with member(), and by each read of them.
  [[nodiscard]] const std::vector<std::uint64_t>& alarms() const { return alarms_; }
  [[nodiscard]] kv::RevisionQuery query_of_alarms() const;               // that the group understands
  [[nodiscard]] bool has_member() const { return has_member_; }          // that runs on this node
  [[nodiscard]] const std::string& absence() const { return absence_; }  // why none does, if the node has told it
  [[nodiscard]] bool leads() const { return has_member_ && member_.role == "leader"; }
  // Why this node cannot serve clients now; empty: it can.
  [[nodiscard]] std::string problem() const;
  // The part of it that concerns the leader.
  [[nodiscard]] std::string leader_problem() const;
  // Writes of this object that have no outcome yet, and those that the group has not confirmed.
  [[nodiscard]] std::uint64_t pending_writes() const { return pending_writes_; }
  [[nodiscard]] std::uint64_t failed_writes() const { return failed_writes_; }
  // Rises when another group has got the name of this one.
  [[nodiscard]] std::uint64_t generation() const { return generation_; }

  [[nodiscard]] node::Loop& loop() { return loop_; }
  [[nodiscard]] client::AsyncClient& client() { return client_; }
  [[nodiscard]] const Options& options() const { return options_; }

 private:
  using Answer = std::expected<kv::RevisionAnswer, Status>;
  struct WriteInProgress {
    Instant deadline;
    Audited audited;
    bool has_left = false;     // its caller
    std::uint64_t number = 0;  // in `writes_`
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
  // A way to the store for a read.
  using Ask = void (GroupClient::*)(Bytes&& query, Instant deadline, Then<kv::RevisionAnswer> then);
  void check_and_ask(const Answers* caller, const kv::RevisionQuery& query, Ask ask, Then<kv::RevisionAnswer> then);
  void ask_as(const kv::Caller& who, Bytes&& query, Instant deadline, Ask ask, Then<kv::RevisionAnswer> then);
  void ask_linearizable(Bytes&& query, Instant deadline, Then<kv::RevisionAnswer> then);
  void ask_newest_or_here(Bytes&& query, Instant deadline, Then<kv::RevisionAnswer> then);
  void ask_newest(Bytes&& query, Instant deadline, Then<kv::RevisionAnswer> then);
  void ask_here(Bytes&& query, Instant deadline, Then<kv::RevisionAnswer> then);
  // `then` gets nothing if this node's member cannot answer in time, or only with an older revision than it should.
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
  // Calls `send` with the message and a callback. Older groups do not understand a signature, and it is needless while
  // authentication is off. So if this node is in doubt, it signs only after the store has asked who is calling.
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
  bool is_used_ = false;      // by a client of this API
  bool is_replaced_ = false;  // by a group whose history is yet to begin
  Random random_;
  kv::Revision told_ = 0;
  kv::Revision applied_here_ = 0;
  Moment answered_;                   // by the member that has answered last
  std::vector<Unapplied> unapplied_;  // answers that wait for this node's member
  bool is_catching_up_ = false;       // the member is asking the leader for them
  bool is_current_ = false;           // the member answers in time, with all that was told
  bool is_stalled_ = false;           // the member has not applied what was committed at the refresh before
  raft::Index committed_;             // at the last refresh
  std::uint64_t generation_ = 0;
  std::uint64_t pending_writes_ = 0;
  std::uint64_t failed_writes_ = 0;
  net::PeerStatus member_;
  std::string absence_;
  std::uint64_t cluster_id_ = 0;
  std::vector<std::uint64_t> alarms_;
  bool has_member_ = false;       // on this node
  bool does_leader_tell_ = true;  // false: the last answer about another member was none
  std::size_t next_node_ = 0;     // to ask about its member
  Instant learnt_;                // when a member has told its state last
  bool may_have_authentication_ = false;
  kv::AccountTable accounts_;
  std::set<AccountReader*> account_readers_;
  std::vector<AwaitingAccounts> awaiting_accounts_;  // not empty while they are read
  node::Lifetime lifetime_;
};

}  // namespace zraft::etcd
