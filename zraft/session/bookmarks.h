// SPDX-License-Identifier: Apache-2.0
//
// Drives the storage of a DiskStateMachine. Each batch ends with a bookmark:
//
//   8 bytes "zraftbmk", u16 format (1), u64 owner, u64 index, the session table, u32 checksum of all bytes before it
//
// Since group version 12, sessions that each bookmark would otherwise repeat move to a journal (session_journal.h). The
// format is then 2, and has these fields in place of the table:
//
//   the end of the journal: u8 file, u64 size, u32 checksum, u64 index; the changes of the table since then
//
// The bookmark is read back after the first commit and after each sync. A snapshot has the bookmark of its state in the
// file `zraft.bookmark`, so a restore shows whether the snapshot was written from that state.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "zraft/node/disk_state_machine.h"
#include "zraft/session/machine_storage.h"
#include "zraft/session/session_journal.h"

namespace zraft::session {

// Describes where a member's DiskStateMachine stores its state, and what the node knows about that state.
struct DiskPlace {
  node::MachinePlace place = {};
  std::uint64_t owner = 0;  // identifies the member and its group, to detect a state that belongs to another member
  // True if the stored state may contain applied commands: the member has commands in its log or snapshot, and the
  // state machine's directory has files.
  bool has_history = false;
  bool is_restoring = false;  // a restore has begun, and has not ended
  // Stores `is_restoring` durably. If this function is null, the flag is not stored.
  std::function<Result<>(bool is_restoring)> set_restoring = nullptr;
  JournalFiles journal = {};
  std::function<std::uint64_t()> measure = nullptr;  // returns the size of the directory in bytes
};

struct Bookmark {
  std::uint64_t owner = 0;
  raft::Index index;
  SessionTable table;  // the sessions; empty if they are stored in the journal file instead
  std::optional<JournalEnd> journal = {};
  Bytes changes = {};  // with a journal: the encoded session changes that are newer than the journal
};
[[nodiscard]] Bytes encode_bookmark(std::uint64_t owner, raft::Index index, const SessionTable& table);
// Decodes a bookmark; the bytes need not be valid. Errors: corrupt, unsupported.
[[nodiscard]] Result<Bookmark> decode_bookmark(BytesView bytes);

class Bookmarks final : public MachineStorage {
 public:
  // Requires: the machine outlives this object.
  Bookmarks(node::DiskStateMachine& machine, DiskPlace place) : machine_(machine), place_(std::move(place)) {}

  Result<Stored> load() override;
  [[nodiscard]] bool takes_records() const override { return false; }
  Result<> end_entry(raft::Index /*index*/, SessionTable& /*table*/) override { return {}; }
  Result<> end_batch(raft::Index index, SessionTable& table) override;
  [[nodiscard]] bool can_sync() const override { return true; }
  Result<> sync() override;
  [[nodiscard]] std::uint64_t disk_bytes() const override { return disk_bytes_; }
  Result<node::SnapshotTask> snapshot() override;
  Result<> restore(node::SnapshotReader& reader) override;

 private:
  [[nodiscard]] Result<> load_journal(Bookmark& bookmark);
  [[nodiscard]] Result<> write_journal_if_due(raft::Index index, SessionTable& table, BytesView sessions);
  [[nodiscard]] Result<> read_back();
  [[nodiscard]] Result<> set_restoring(bool is_restoring);

  node::DiskStateMachine& machine_;
  DiskPlace place_;
  Bytes bookmark_;  // the bytes (applied index and sessions) last passed to DiskStateMachine::commit()
  bool is_read_back_ = false;
  std::optional<JournalEnd> journal_;
  // The bytes of session data that commits have stored since the sessions were last written to the journal file.
  std::uint64_t repeated_bytes_ = 0;
  std::atomic<std::uint64_t> disk_bytes_ = 0;
};

}  // namespace zraft::session
