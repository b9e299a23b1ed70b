// SPDX-License-Identifier: Apache-2.0
//
// Adds sessions to a state machine; a MachineRunner drives it. Each write of a session is applied once, and retries
// get the same answer (thesis 6.3). The entry that ends a session also deletes its ephemeral data (I30).
//
// The session table is replicated state. Each snapshot contains it as the file `zraft.sessions`. A state machine
// that keeps its state on disk stores the changes of the table atomically with the effects of each entry.
//
// The layer also keeps the version of the group. It stops if the group has a later version than this build supports.
//
// Not thread-safe: one call at a time, as for the state machine.
#pragma once

#include <atomic>
#include <memory>

#include "zraft/node/guarded.h"
#include "zraft/node/machine.h"
#include "zraft/session/outcome_digest.h"
#include "zraft/session/session_table.h"

namespace zraft::session {

constexpr const char* sessions_file = "zraft.sessions";
constexpr std::uint64_t entries_compared = 4'096;  // interval between two digests

// Errors: unsupported; the text says what to do.
[[nodiscard]] Result<> check_version(raft::Version version, raft::Version newest);

class SessionMachine final : public node::Machine {
 public:
  // Loads the session records if the state machine keeps its state on disk. `digest_interval`: see OutcomeDigest.
  // `newest`: the latest version that is supported. Errors: corrupt, io, unsupported.
  static Result<std::unique_ptr<SessionMachine>> open(std::unique_ptr<node::StateMachine> machine,
                                                      std::uint64_t digest_interval = entries_compared,
                                                      raft::Version newest = raft::version_newest);

  Result<node::Outcome> apply(const raft::Record& record) override;
  [[nodiscard]] Result<> admit(raft::EntryType type, BytesView data, BytesView command) const override;
  [[nodiscard]] Result<node::Queried> query(BytesView query) const override { return machine_->query(query); }
  // Encodes the table immediately: about 80 bytes per session, plus the unacknowledged replies.
  Result<node::SnapshotTask> snapshot() override;
  Result<> restore(node::SnapshotReader& reader) override;
  // An exception counts as true, because the calls are then made off the loop.
  [[nodiscard]] bool may_block() const override {
    return node::guarded([this]() -> Result<bool> { return machine_->may_block(); }).value_or(true);
  }
  [[nodiscard]] node::LargeState* large_state() override { return large_state_; }
  [[nodiscard]] bool is_long(const raft::Record& record) const override;
  [[nodiscard]] node::Sessions sessions(ClusterTime now) const override { return table_.look(now); }

  [[nodiscard]] raft::Index durable() const { return machine_->durable(); }
  [[nodiscard]] const node::StateMachine& machine() const { return *machine_; }
  [[nodiscard]] const SessionTable& table() const { return table_; }
  // The version of the group at the last applied entry. May be called on any thread.
  [[nodiscard]] raft::Version version() const { return version_; }

 private:
  SessionMachine(std::unique_ptr<node::StateMachine> machine, std::uint64_t digest_interval, raft::Version newest);

  [[nodiscard]] Result<> admit_command(BytesView command) const;
  [[nodiscard]] Result<> set_version(raft::Version version);
  Result<node::Outcome> apply_by_type(const raft::Record& record);
  Result<node::Outcome> apply_session(const raft::Record& record);
  // `client`: see Sent.
  Result<node::Outcome> on(const Open& open, BytesView client, const raft::Record& record);
  Result<node::Outcome> on(const KeepAlive& keep_alive, BytesView client, const raft::Record& record);
  Result<node::Outcome> on(const Close& close, BytesView client, const raft::Record& record);
  Result<node::Outcome> on(const Expire& expire, BytesView client, const raft::Record& record);
  Result<node::Outcome> on(const Write& write, BytesView client, const raft::Record& record);
  static Result<node::Outcome> on(const Compare&, BytesView, const raft::Record&) { return node::Outcome{}; }
  Result<node::Outcome> end(SessionId session, raft::Index index);

  const std::unique_ptr<node::StateMachine> machine_;
  node::LargeState* const large_state_;  // of the machine; may be null
  SessionTable table_;
  OutcomeDigest digest_;
  const raft::Version newest_;
  std::atomic<raft::Version> version_;  // that of the table
};

}  // namespace zraft::session
