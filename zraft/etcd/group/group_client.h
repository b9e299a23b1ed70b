// SPDX-License-Identifier: Apache-2.0
//
// The reads and writes through which the API's calls reach the group. Writes are applied exactly once, even if the
// leader changes. All requests go to this node's member, which forwards those that need the leader
// (host/shard_forwarding.cc). GroupClient delegates to member_status.h, member_reads.h and callers.h.
//
// The first request makes the store start keeping a history (kv/revisions.h). So a group whose clients do not use this
// API keeps no history.
#pragma once

#include <cstdint>
#include <memory>

#include "zraft/base/move_only_function.h"
#include "zraft/base/random.h"
#include "zraft/client/writes/proposer.h"
#include "zraft/etcd/group/callers.h"
#include "zraft/etcd/group/write_turns.h"

namespace zraft::etcd {

class GroupClient {
 public:
  // Requires: the loop and the network outlive this object.
  GroupClient(node::Loop& loop, node::Network& network, GroupOptions options, Random random);

  // Writes the command exactly once. `caller`: the call that requests the write; null: this node itself. A refusal of
  // the store arrives as an outcome, not as a Status. The write is not retried after the call has ended.
  void write(const Answers* caller, const kv::RevisionCommand& command, Then<kv::RevisionOutcome> then);
  void write_encoded(const Answers* caller, Bytes command, Then<kv::RevisionOutcome> then);
  // Like write(), but not tied to a call, and not refused in an overload.
  void write_as(Sender sender, const kv::RevisionCommand& command, Then<kv::RevisionOutcome> then);
  // Like write(), but retries after the call has ended and through a loss of quorum. `caller` only names the writer.
  void write_patiently(const Answers* caller, const kv::RevisionCommand& command, Then<kv::RevisionOutcome> then);
  // Like write(), but the write outlives the client's call if it may already have reached the log. It is then retried
  // as in write_patiently(), so that `then` learns the outcome. Otherwise the end of the call cancels the write. This
  // function refuses the write while GroupOptions::patient_bytes is used up.
  void write_patiently_once_sent(const Answers& caller, const kv::RevisionCommand& command,
                                 Then<kv::RevisionOutcome> then);
  // Writes a command without waiting behind this node's other writes, by bypassing their exactly-once session.
  // Requires: the command is safe to apply twice, and its outcome contains no keys.
  void write_at_least_once(const Sender& sender, const kv::RevisionCommand& command, Then<kv::RevisionOutcome> then);

  // Linearizable read: sees every write that was acknowledged before.
  void read(const Answers* caller, const kv::RevisionQuery& query, Then<kv::RevisionAnswer> then) {
    read_by(&MemberReads::ask_newest, caller, query, std::move(then));
  }
  void read_by(MemberReads::Ask ask, const Answers* caller, const kv::RevisionQuery& query,
               Then<kv::RevisionAnswer> then);
  // Like read(), but not tied to a call, and without the early role check of Callers::refuse_early().
  void read_as(const Sender& sender, const kv::RevisionQuery& query, Then<kv::RevisionAnswer> then,
               MemberReads::Ask ask = &MemberReads::ask_newest);
  // Local read, which needs no leader: see MemberReads::ask_local().
  void read_here(const Answers* caller, const kv::RevisionQuery& query, Then<kv::RevisionAnswer> then);
  // Starts the store's history if necessary, then reads a kv::Overview locally. A new watch starts from its revision.
  void read_start_of_watch(Then<kv::RevisionAnswer> then);
  // Reads changes locally, in the name of this node. If a node of an older build may have to answer, `query.among` is
  // not sent. The answer may then have changes of other keys too, and whole revisions that exceed the page size.
  void read_changes(kv::ReadChanges query, Then<kv::RevisionAnswer> then);
  // Like read_changes(), but waits some seconds for the revision `query.from` to be applied.
  void await_changes(kv::ReadChanges query, Then<kv::RevisionAnswer> then);
  // Asks this node's member to hold, read or release a fixed state of the store (held_state.h). Never asks the leader.
  void ask_hold(const kv::Hold& hold, Then<kv::RevisionAnswer> then);
  // Returns kv::ReadAlarms, or kv::ReadOverview if the group is older than version 10 and cannot report alarms.
  [[nodiscard]] kv::RevisionQuery query_of_alarms() const;

  // Calls `then` as soon as this node runs a member, and MemberStatus::problem() is empty.
  void await_ready(MoveOnlyFunction<void()> then);
  // Fills in all but the revision of an etcdserverpb::ResponseHeader.
  template <class Header>
  void complete(Header& header) const {
    header.set_cluster_id(status_.cluster_id());
    header.set_member_id(status_.member_id());
    header.set_raft_term(status_.term().value);
  }
  // Returns an id for a new lease. The id is random, so a client cannot renew another cluster's lease with it.
  [[nodiscard]] std::int64_t draw_lease() { return random_.between(1, INT64_MAX - 1); }
  // pending_writes() is the number of writes that are queued or in flight. failed_writes() is the total number of
  // writes that have ended without a confirmation by the group.
  [[nodiscard]] std::uint64_t pending_writes() const { return pending_writes_ + turns_.waiting(); }
  [[nodiscard]] std::uint64_t failed_writes() const { return failed_writes_; }

  [[nodiscard]] MemberStatus& status() { return status_; }
  [[nodiscard]] const MemberStatus& status() const { return status_; }
  [[nodiscard]] const MemberReads& reads() const { return reads_; }
  [[nodiscard]] Callers& callers() { return callers_; }
  [[nodiscard]] node::Lifetime::Watch life() const { return lifetime_.watch(); }
  [[nodiscard]] node::Loop& loop() { return loop_; }
  [[nodiscard]] client::AsyncClient& client() { return client_; }
  [[nodiscard]] const GroupOptions& options() const { return options_; }

 private:
  enum class History : std::uint8_t {
    unwanted,  // no client has used the etcd API, so the store need not keep a history of revisions
    wanted,
    begun,
    // The group was destroyed and created again, so its history must be started again. probe() starts it, because there
    // may be no client request to do so: the clients may only be waiting on their watches.
    replaced,
  };
  struct WriteInProgress {
    Instant deadline;
    Sender sender;
    Audited audited;
    bool has_left = false;  // the client's call has ended
    // True if the write is not tied to a call, like a lease renewal, or may outlive its call. Such a write bypasses
    // the overload limit of `writes_`.
    bool is_own = false;
    std::uint64_t number = 0;  // identifies the write in `writes_`
  };

  // Calls `then` once the store keeps a history of revisions, and the member's status has been read.
  void begin(Instant deadline, Then<void> then);
  void begin_history(Instant deadline, Then<void> then);
  void probe(MoveOnlyFunction<void(bool is_current)> then);

  // `caller`: the call whose end cancels the write; may be null. `outlives_call`: cancel only while the write cannot
  // have reached the log, as in write_patiently_once_sent().
  void send(const Answers* caller, Sender&& who, Bytes&& command, Instant deadline, Then<kv::RevisionOutcome>&& then,
            bool outlives_call = false);
  void send_patiently(const Answers* caller, Sender&& who, Bytes&& command, Then<kv::RevisionOutcome>&& then);
  void send_in_turn(const std::shared_ptr<WriteInProgress>& write, const Flow& flow, Bytes&& command,
                    Then<kv::RevisionOutcome>&& then);
  void send_now(const std::shared_ptr<WriteInProgress>& write, Bytes&& command, Then<kv::RevisionOutcome>&& then);
  [[nodiscard]] std::expected<kv::RevisionOutcome, Status> decode(const client::Outcome& outcome);
  void take_outcome(const client::Outcome& outcome, Instant deadline, Then<kv::RevisionOutcome>& then);

  void begin_and_ask(const Sender& who, Bytes&& query, Instant deadline, MemberReads::Ask ask,
                     Then<kv::RevisionAnswer> then);
  [[nodiscard]] Bytes encode_for_any_build(kv::ReadChanges query) const;

  node::Loop& loop_;
  const GroupOptions options_;
  client::AsyncClient client_;
  client::Proposer writes_;
  WriteTurns turns_{loop_};
  Random random_;
  MemberStatus status_;
  MemberReads reads_{loop_, client_, options_, status_};
  Callers callers_{loop_, options_, status_, reads_};
  History history_ = History::unwanted;
  std::uint64_t pending_writes_ = 0;
  std::uint64_t failed_writes_ = 0;
  node::Lifetime lifetime_;
};

}  // namespace zraft::etcd
