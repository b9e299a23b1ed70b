// SPDX-License-Identifier: Apache-2.0
//
// The interface of a replicated state machine, which the user of zraft implements. Each member has its own instance,
// and all instances receive the same commands in the same order.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "zraft/base/bytes.h"
#include "zraft/base/key_access.h"
#include "zraft/base/move_only_function.h"
#include "zraft/base/result.h"
#include "zraft/base/time.h"
#include "zraft/raft/numbers.h"

namespace zraft::node {

class DiskStateMachine;
class LargeState;

// A client's session. A later one has a larger id, below 2^53. The id is the index of the entry that opened it, plus a
// random number since version 12 of the group, so that another group with the same name has other ids.
struct SessionId {
  std::uint64_t value = 0;  // 0: none
  friend constexpr auto operator<=>(SessionId, SessionId) = default;
};

// Where a state machine with its own storage keeps its state.
struct MachinePlace {
  // The path of a directory of this member alone. zraft removes it when the member is destroyed. A StateMachine must
  // create it. Empty in zraft-sim, which has no real directories.
  std::string directory = {};
  std::string group = {};  // name
};

// A committed command.
struct Command {
  raft::Index index;          // rises with each command, possibly with gaps; it can serve as a version
  ClusterTime time;           // never goes back; the only clock that a state machine may use; not a date
  BytesView data;             // valid during the call, and as long as a copy of `buffer` exists
  SessionId session = {};     // of the client that wrote the command
  bool is_ephemeral = false;  // the written data belongs to the session, and is removed with it: expire()
  // The memory of a large command, which the log holds too. It contains little but `data`, so a state machine can keep
  // it instead of a copy. Null: copy what is needed. This differs between members, so no result may depend on it.
  std::shared_ptr<const void> buffer = {};
};

// An entry of the log, with or without a command.
struct LogEntry {
  raft::Index index;          // of the entry
  ClusterTime time;           // as in Command
  std::uint16_t version = 0;  // of the group (docs/versions.md), from this entry on
  // The first entry of a new leader. Also set in the empty entry that it adds for a member that has lost entries.
  bool begins_term = false;
  raft::Term term = {};  // of the entry
};

// A change of `key`, for watches. The state machine defines `event`, which is sent to the watching clients.
struct Change {
  Bytes key;
  Bytes event;
  friend bool operator==(const Change&, const Change&) = default;
};

// The result of StateMachine::apply().
struct Applied {
  Bytes result;                      // for the client that wrote the command
  std::vector<Change> changes = {};  // in the order in which they happened
  // Set if the machine cannot continue, for example because its own disk failed. This member then stops, and the
  // program is told (Options::on_member). After io, no_space and busy, the member starts again each second, with a new
  // state machine. After any other code, it stays stopped until the node restarts. An invalid command is not a failure:
  // it has an ordinary result, which is the same at every member.
  std::optional<Error> failure = {};
  // The command has changed nothing, and `result` says why. A session need not keep such a result if it is large. A
  // retry whose first answer was lost then gets too_large. Must be the same at every member.
  bool is_declined = false;
};

// The keys that a watch on a query observes: `key`, or with `is_prefix` all keys that start with it.
struct Watchable {
  Bytes key;
  bool is_prefix = false;
  friend bool operator==(const Watchable&, const Watchable&) = default;
};

// The answer of StateMachine::query().
struct Queried {
  Bytes result;                           // for the client
  std::vector<Watchable> watchable = {};  // none: the query cannot be watched
};

// Data of the session layer that a state machine with its own storage must keep. No `value`: the `key` is deleted.
struct SessionRecord {
  Bytes key;
  std::optional<Bytes> value;
  friend bool operator==(const SessionRecord&, const SessionRecord&) = default;
};

// A file of a snapshot whose name starts with this prefix is a *part*. Later snapshots can share a part instead of
// writing it again. A member does not fetch a part if it has one with the same name, size and checksums. So parts with
// the same name should have the same data, at all members and at all times.
constexpr BytesView snapshot_part_prefix = "zraft.part-";
struct SnapshotPart {
  std::string name;        // begins with snapshot_part_prefix
  std::uint64_t size = 0;  // in bytes
};

// A part that a state machine reads while it runs. It stays readable when its snapshot is removed. Any thread may call
// the functions, which block. Nothing verifies the data, so the state machine needs its own checksums.
class OpenPart {
 public:
  virtual ~OpenPart() = default;  // may block

  // Returns less than `length` only at the end of the file. Errors: io.
  [[nodiscard]] virtual Result<Bytes> read(std::uint64_t offset, std::size_t length) const = 0;
  // Says that a read will follow, so that the disk can work on several at once.
  virtual void announce(std::uint64_t /*offset*/, std::size_t /*length*/) const {}
};

// The files of a snapshot that is being written. Used by one thread, off the loop. A file name has 1 to 64 of the
// characters a-z A-Z 0-9 . _ -, does not start with a dot, and is not `meta`. Folders with such names may precede it:
// "tables/a.db". Apart from parts, names that start with "zraft." are reserved. Errors of every function: bad_request
// (an invalid name), no_space, io, stopped (the member stops, and does not need the snapshot). After an error, the
// snapshot is discarded.
class SnapshotWriter {
 public:
  virtual ~SnapshotWriter() = default;
  // Starts a new file, to which append() then writes. A file may remain empty.
  virtual Result<> begin(const std::string& file) = 0;
  // Requires: begin() was called.
  virtual Result<> append(BytesView bytes) = 0;
  // For libraries that write files themselves: returns the path of an empty directory. All regular files and folders
  // that are in it when the task returns belong to the snapshot, with any names. Files may be hard links if nothing
  // writes to them any more. Errors: unsupported (the files are not those of the operating system).
  virtual Result<std::string> directory() = 0;
  // The parts of an earlier snapshot of this member, sorted by name. The present state follows from that snapshot.
  [[nodiscard]] virtual std::vector<SnapshotPart> earlier_parts() const { return {}; }
  // Adds one of earlier_parts() to this snapshot. Returns false if the part is damaged or cannot be linked: then write
  // its data again.
  [[nodiscard]] virtual bool share(const std::string& part) {
    static_cast<void>(part);
    return false;
  }
  // Once the snapshot is durable and verified, `opened` gets this part, on the thread of the task. `opened` is not
  // called after an error, or if the part cannot be opened.
  using PartOpened = MoveOnlyFunction<void(std::shared_ptr<const OpenPart>)>;
  virtual void open_part_later(const std::string& /*part*/, PartOpened /*opened*/) {}
  // The free space on the disk, in bytes.
  [[nodiscard]] virtual std::uint64_t free_disk_space() { return UINT64_MAX; }
};

// The files of a snapshot, with verified checksums. Used by one thread, off the loop.
class SnapshotReader {
 public:
  virtual ~SnapshotReader() = default;
  [[nodiscard]] virtual std::vector<std::string> files() const = 0;  // with their folders, sorted
  // Returns the size of a file. Errors: not_found.
  virtual Result<std::uint64_t> size(const std::string& file) = 0;
  // Returns less than `length` only at the end of the file. Errors: not_found, corrupt, io; stopped (the node stops, so
  // the restoration should end).
  virtual Result<Bytes> read(const std::string& file, std::uint64_t offset, std::size_t length) = 0;
  // The path of a directory that contains the files and folders until the restoration ends. They may be read and linked
  // to, but not changed. For a StateMachine, it may also contain files of zraft. Errors: unsupported, corrupt, io.
  virtual Result<std::string> directory() = 0;
  // Calls `job` for each number below `count`, and returns when all calls have ended. The calls may run on several
  // threads at the same time, so each must use only the reader that it gets.
  using Job = std::function<void(std::size_t number, SnapshotReader& reader)>;
  virtual void in_parallel(std::size_t count, const Job& job) {
    for (std::size_t number = 0; number < count; ++number) job(number, *this);
  }

  // Opens a part for reading after the restoration. Errors: unsupported (use read()), not_found, corrupt, io.
  virtual Result<std::shared_ptr<const OpenPart>> open_part(const std::string& /*part*/) {
    return fail(Code::unsupported, "this snapshot can be read only during the restoration");
  }
};

// Writes the state as it was when the task was created, even if more commands were applied since. The task runs at most
// once, and may be destroyed on any thread. After an error the snapshot is discarded, and retried later.
using SnapshotTask = MoveOnlyFunction<Result<>(SnapshotWriter&)>;

// For machines whose state fits into memory twice: a snapshot with one file, which contains `state`.
//
//   Result<SnapshotTask> snapshot() override { return snapshot_of(encode(accounts_)); }
[[nodiscard]] SnapshotTask snapshot_of(Bytes state);
// Returns the state from a snapshot of snapshot_of(). Errors: corrupt (another state machine has written it), io.
[[nodiscard]] Result<Bytes> state_of(SnapshotReader& reader);

// A replicated state machine, which you implement. After a restart, it is restored from the newest snapshot, if there
// is one, and receives the later commands again. Only one function runs at a time, except for admit(),
// version_needed() and the task of a snapshot. To keep the state on disk, implement a DiskStateMachine instead
// (disk_state_machine.h).
//
// A state machine must be deterministic: otherwise the data of the members differs. Its results depend only on the
// commands, and not on clocks, random numbers, addresses, the locale or the order of an unordered container.
class StateMachine {
 public:
  virtual ~StateMachine() = default;

  // Called at the start of every entry of the log, even if apply() and expire() are not called for it. For state
  // machines whose rules depend on the version of the group.
  virtual void begin_entry(const LogEntry& entry) { static_cast<void>(entry); }

  // Applies a committed command. An invalid command has an ordinary result, which is the same at every member. If this
  // function throws, this member stops until the node restarts; the log, `status` and Options::on_member tell why.
  virtual Applied apply(const Command& command) = 0;

  // A session was closed or has expired: removes the data that belongs to it. Called once for each session, in the
  // order of the log, like a command. `result` is ignored.
  virtual Applied expire(raft::Index index, SessionId session) {
    static_cast<void>(index), static_cast<void>(session);
    return {};
  }

  // Checks a command at the leader before it enters the log. An error or an exception rejects the command, which then
  // has no effect. Limits that are settings of one process belong here and not into apply(), because they may differ
  // between members. This function may run at the same time as any other, so it must not use anything that
  // apply() changes.
  [[nodiscard]] virtual Result<> admit(BytesView command) const {
    static_cast<void>(command);
    return {};
  }

  // The version of the group (docs/versions.md) that all members need to apply this command alike. Before the group has
  // it, the command is refused. For state machines whose commands have changed. Thread-safe like admit().
  [[nodiscard]] virtual std::uint16_t version_needed(BytesView command) const {
    static_cast<void>(command);
    return 0;
  }

  // Says which keys a command or query touches. Called when the member starts. Without it, a role that is limited to a
  // prefix allows no command, query or watch.
  [[nodiscard]] virtual KeyFinder key_finder() const noexcept { return {}; }

  // Reads the state without changing it. Commands wait meanwhile. A query whose timeout has passed, or whose connection
  // has closed, does not begin. Errors: bad_request (an invalid query). An exception counts as bad_request.
  [[nodiscard]] virtual Result<Queried> query(BytesView query) const = 0;

  // A digest of the whole state, in constant time. Equal states have equal digests, in whatever order they were built.
  // Members compare their digests from time to time, to detect corruption and results that are not deterministic. 0:
  // there is no digest, and members compare only the results of commands.
  [[nodiscard]] virtual std::uint64_t state_digest() const { return 0; }

  // Captures the current state, quickly, and returns a task that writes it. Members with the same state should write
  // the same bytes, so that a transfer can be resumed with another member. Errors: unsupported (the machine has no
  // snapshots: its log is never dropped, and a new member receives all of it).
  virtual Result<SnapshotTask> snapshot() {
    return fail(Code::unsupported, "this state machine has no snapshots: implement snapshot() and restore()");
  }

  // Replaces the whole state by that of a snapshot. Runs off the loop, and no other function runs meanwhile. After an
  // error, the machine is not used any more.
  virtual Result<> restore(SnapshotReader& reader) {
    static_cast<void>(reader);
    return fail(Code::unsupported, "this state machine has no snapshots: implement snapshot() and restore()");
  }

  // --- for state machines with their own storage: all four functions, or none; a DiskStateMachine is simpler ---
  //
  // At each start, zraft compares the index and the records with its snapshot and its log. If they differ, it logs the
  // function that is wrong, and restores the newest snapshot. Without a snapshot, the member does not run until it has
  // fetched one.

  // True if the machine keeps its state on disk, and so implements the functions below.
  [[nodiscard]] virtual bool is_on_disk() const { return false; }
  // Returns the last entry up to which all effects are durable. These entries are not applied again. Called before
  // anything is applied, and before and after each restore().
  [[nodiscard]] virtual raft::Index durable() const;
  // Called at the end of every entry of the log, even if apply() and expire() were not called for it. Their effects,
  // the records in `aside`, and the index must become durable atomically: after a crash, all of them are there or none.
  // No query runs between apply() and this call. An error is a failure, like Applied::failure. If durable() is 0, the
  // first call may have the index 0 and no records.
  virtual Result<> commit(raft::Index index, const std::vector<SessionRecord>& aside);
  // Calls `show` for each session record that was not deleted, sorted by key. Called once, after durable(). Snapshots
  // contain the session records, so restore() replaces them too. Errors: those of the disk.
  virtual Result<> load_session_records(const std::function<void(BytesView key, BytesView value)>& show) const {
    static_cast<void>(show);
    return {};
  }

  // True: the functions run off the loop of the host, one at a time, so heartbeats and votes never wait for them.
  // Return false only if every call takes microseconds. The functions then run on the loop, which saves two switches of
  // threads for each batch of commands and queries.
  [[nodiscard]] virtual bool may_block() const { return true; }
  // For the built-in store: tells which of its tasks are long, and how much memory it uses. Null: none is long.
  [[nodiscard]] virtual LargeState* large_state() noexcept { return nullptr; }
  // For as_state_machine(): the machine that this one stands for. A cast would fail in a program without RTTI.
  [[nodiscard]] virtual DiskStateMachine* disk_machine() noexcept { return nullptr; }
};

}  // namespace zraft::node
