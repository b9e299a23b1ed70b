// SPDX-License-Identifier: Apache-2.0
//
// Adds sessions to a state machine; a MachineRunner drives it. Each write of a session is applied once, and retries
// get the same answer (thesis 6.3). The entry that ends a session also deletes its ephemeral data (I30).
//
// The session table is replicated state. Each snapshot contains it as the file `zraft.sessions`. A state machine
// that keeps its state on disk stores the table atomically with its own state (machine_storage.h).
//
// The layer also keeps the versions of the group and of its program. It stops if either is later than it supports.
//
// Not thread-safe: one call at a time, as for the state machine.
#pragma once

#include <atomic>
#include <memory>

#include "zraft/base/versions.h"
#include "zraft/node/guarded.h"
#include "zraft/node/machine.h"
#include "zraft/session/bookmarks.h"
#include "zraft/session/machine_files.h"
#include "zraft/session/outcome_digest.h"
#include "zraft/session/session_table.h"

namespace zraft::session {

constexpr std::uint64_t entries_compared = 4'096;  // interval between two digests

// Errors: unsupported; the text says what to do.
[[nodiscard]] Result<> check_version(raft::Version version, raft::Version newest);
[[nodiscard]] Result<> check_program_version(std::uint32_t version, std::uint32_t newest);

// The member that a SessionMachine belongs to.
struct MachineSetup {
  std::uint32_t program_version = 0;  // the latest that is supported
  bool has_commands = false;          // in its log or its snapshots
  DiskPlace disk = {};
};

class SessionMachine final : public node::Machine {
 public:
  // Loads the session table if the state machine keeps its state on disk. `digest_interval`: see OutcomeDigest.
  // `newest`: the latest version that is supported. Errors: see MachineStorage::load().
  static Result<std::unique_ptr<SessionMachine>> open(std::unique_ptr<node::StateMachine> machine,
                                                      std::uint64_t digest_interval = entries_compared,
                                                      raft::Version newest = versions::newest,
                                                      MachineSetup setup = {});

  Result<> apply_into(const raft::Record& record, void* context, node::Outcome& outcome) override;
  Result<> apply_batch(const raft::Record& record, node::Outcomes& outcomes) override;
  [[nodiscard]] Result<> admit(raft::EntryType type, BytesView data, BytesView command) const override;
  void admit_batch(raft::EntryType type, const raft::Batch& batch, std::size_t& admitted) const override;
  [[nodiscard]] Result<node::Queried> query(BytesView query) const override;
  // Encodes the table immediately: about 80 bytes per session, plus the unacknowledged replies.
  Result<node::SnapshotTask> snapshot() override;
  Result<> restore(node::SnapshotReader& reader) override;
  // The same without the entries that may follow the state (replay.h).
  Result<> restore_state(node::SnapshotReader& reader);
  Result<> commit(raft::Index applied) override { return storage_->end_batch(applied, table_); }
  void after_job() noexcept override { machine_->after_batch_of_calls(); }
  [[nodiscard]] bool can_sync() const override { return storage_->can_sync(); }
  Result<> sync() override { return storage_->sync(); }
  [[nodiscard]] std::uint64_t disk_bytes() const override { return storage_->disk_bytes(); }
  // An exception counts as true, because the calls are then made off the loop.
  [[nodiscard]] bool may_block() const override {
    return node::guarded([this]() -> Result<bool> { return machine_->may_block(); }).value_or(true);
  }
  [[nodiscard]] node::LargeState* large_state() override { return large_state_; }
  [[nodiscard]] bool is_long(const raft::Record& record) const override;
  [[nodiscard]] bool adds_data(raft::EntryType type, BytesView data, BytesView command) const override;
  [[nodiscard]] bool outlives_deadline(raft::EntryType type, BytesView data, BytesView command) const override;
  [[nodiscard]] node::Sessions sessions(ClusterTime now) const override { return table_.look(now); }

  // What the state machine had on its disk when it was opened; see Stored.
  [[nodiscard]] raft::Index durable() const { return durable_; }
  [[nodiscard]] bool is_new() const { return is_new_; }
  [[nodiscard]] const std::optional<std::string>& doubt() const { return doubt_; }
  // Replaces the table. Errors: unsupported (its version is too new).
  [[nodiscard]] Result<> set_table(SessionTable table);
  [[nodiscard]] const node::StateMachine& machine() const { return *machine_; }
  [[nodiscard]] const SessionTable& table() const { return table_; }
  // The version of the group at the last applied entry. May be called on any thread.
  [[nodiscard]] raft::Version version() const { return version_; }
  [[nodiscard]] std::uint32_t program_version() const { return program_version_; }  // the same of its program
  [[nodiscard]] std::size_t table_memory() const { return table_memory_; }          // on any thread too

 private:
  SessionMachine(std::unique_ptr<node::StateMachine> machine, std::uint64_t digest_interval, raft::Version newest,
                 MachineSetup setup);

  [[nodiscard]] Result<> admit_command(BytesView command) const;
  [[nodiscard]] Result<> check_versions(raft::Version version, std::uint32_t program_version) const;
  [[nodiscard]] Result<> raise_versions(BytesView payload);
  void begin_entry(const node::LogEntry& entry);
  Result<> end_entry(raft::Index index, node::Outcome& outcome);
  Result<> add_to_digest(raft::Index index, node::Outcome& outcome);
  [[nodiscard]] node::LogEntry entry_of(const raft::Record& record) const;
  [[nodiscard]] node::Command command_of(const raft::Record& record) const;
  // Null: the write is refused.
  SessionTable::Entered* enter(Write write, BytesView client, const node::Command& command, node::Outcome& outcome);
  Result<> apply_write(SessionTable::Entered& session, const Write& write, node::Command& command,
                       node::Outcome& outcome);
  Result<> apply_by_type(const raft::Record& record, void* context, node::Outcome& outcome);
  Result<> apply_session(const raft::Record& record, node::Outcome& outcome);
  // `client`: see Sent.
  Result<> on(const Open& open, BytesView client, const raft::Record& record, node::Outcome& outcome);
  Result<> on(const KeepAlive& keep_alive, BytesView client, const raft::Record& record, node::Outcome& outcome);
  Result<> on(const Close& close, BytesView client, const raft::Record& record, node::Outcome& outcome);
  Result<> on(const Expire& expire, BytesView client, const raft::Record& record, node::Outcome& outcome);
  Result<> on(const Write& write, BytesView client, const raft::Record& record, node::Outcome& outcome);
  static Result<> on(const Compare&, BytesView, const raft::Record&, node::Outcome&) { return {}; }
  Result<> end(SessionId session, raft::Index index, node::Outcome& outcome);

  const std::unique_ptr<node::StateMachine> machine_;
  node::LargeState* const large_state_;  // of the machine; may be null
  const std::unique_ptr<MachineStorage> storage_;
  SessionTable table_{false};
  raft::Index durable_;
  bool is_new_ = false;
  std::optional<std::string> doubt_;
  OutcomeDigest digest_;
  const raft::Version newest_;
  const std::uint32_t program_newest_;
  std::atomic<raft::Version> version_ = versions::v3;  // that of the table, like the next one
  std::atomic<std::uint32_t> program_version_ = 0;
  std::atomic<std::size_t> table_memory_ = 0;
};

}  // namespace zraft::session
