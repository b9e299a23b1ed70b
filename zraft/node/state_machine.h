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
#include "zraft/node/older_forms.h"
#include "zraft/raft/numbers.h"

namespace zraft::node {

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
  raft::Term term = {};               // of the leader that has put it into the log
  std::uint32_t program_version = 0;  // that the group has reached at this command; see Options::program_version
  // What LocalMember::propose_in_term() has got with the command, such as its decoded form. Valid during the call. It
  // is null at all other members, and after a restart, so `data` must lead to the same result.
  void* context = nullptr;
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
  // program is told (GroupView). After io, no_space and busy, the member starts again each second, with a new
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

// A file of a snapshot whose name starts with this prefix is a *part*. Later snapshots can share a part instead of
// writing it again. A member does not fetch a part if it has one with the same name, size and checksums. So parts with
// the same name should have the same data, at all members and at all times.
constexpr BytesView snapshot_part_prefix = "zraft.part-";
struct SnapshotPart {
  std::string name;        // begins with snapshot_part_prefix
  std::uint64_t size = 0;  // in bytes
};

// The files of a snapshot that is being written. Used by one thread, off the loop. A file name has 1 to 64 of the
// characters a-z A-Z 0-9 . _ -, does not start with a dot, and is not `meta`. Folders with such names may precede it:
// "tables/a.db". Apart from parts, names that start with "zraft." are reserved. Errors of every function: bad_request
// (an invalid name), no_space, io, stopped (the member stops, and does not need the snapshot). After an error, the
// snapshot is discarded.
class SnapshotWriter : public StoreWriting {
 public:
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
};

// The files of a snapshot, with verified checksums. Used by one thread, off the loop.
class SnapshotReader : public StoreReading {
 public:
  [[nodiscard]] virtual std::vector<std::string> files() const = 0;  // with their folders, sorted
  // Returns the size of a file. Errors: not_found.
  virtual Result<std::uint64_t> size(const std::string& file) = 0;
  // Returns less than `length` only at the end of the file. Errors: not_found, corrupt, io; stopped (the node stops, so
  // the restoration should end).
  virtual Result<Bytes> read(const std::string& file, std::uint64_t offset, std::size_t length) = 0;
  // The path of a directory that contains the files and folders until the restoration ends. They may be read and linked
  // to, but not changed. Errors: unsupported, corrupt, io.
  virtual Result<std::string> directory() = 0;
  // Calls `job` for each number below `count`, and returns when all calls have ended. The calls may run on several
  // threads at the same time, so each must use only the reader that it gets.
  using Job = std::function<void(std::size_t number, SnapshotReader& reader)>;
  virtual void in_parallel(std::size_t count, const Job& job) {
    for (std::size_t number = 0; number < count; ++number) job(number, *this);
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

// A replicated state machine. You implement four functions: apply(), query(), snapshot() and restore(). After a
// restart, the machine is restored from the newest snapshot, if there is one, and receives the later commands again.
// Only one function runs at a time, except for admit() and the task of a snapshot. To keep the state on disk, implement
// a DiskStateMachine instead (disk_state_machine.h).
//
// A state machine must be deterministic: otherwise the data of the members differs. Its results depend only on the
// commands, and not on clocks, random numbers, addresses, the locale or the order of an unordered container.
class StateMachine : public OwnStorage {
 public:
  // Applies a committed command. An invalid command has an ordinary result, which is the same at every member. If this
  // function throws, this member stops until the node restarts; the log and the GroupView tell why.
  virtual Applied apply(const Command& command) = 0;

  // Reads the state without changing it. Commands wait meanwhile. A query whose timeout has passed, or whose connection
  // has closed, does not begin. Errors: bad_request (an invalid query). An exception counts as bad_request.
  [[nodiscard]] virtual Result<Queried> query(BytesView query) const = 0;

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

  // --- optional ---

  // Checks a command at the leader before it enters the log. An error or an exception rejects the command, which then
  // has no effect. The caller gets the error, with `busy` in place of `loading`, and bad_request in place of the codes
  // that would mean an effect. Limits that are settings of one process belong here and not into apply(), because they
  // may differ between members. This function may run at the same time as any other, so it must not use anything that
  // apply() changes.
  [[nodiscard]] virtual Result<> admit(BytesView command) const {
    static_cast<void>(command);
    return {};
  }

  // A session was closed or has expired: removes the data that belongs to it. Called once for each session, in the
  // order of the log, like a command. `result` is ignored.
  virtual Applied expire(raft::Index index, SessionId session) {
    static_cast<void>(index), static_cast<void>(session);
    return {};
  }

  // Says which keys a command or query touches. Called when the member starts. Without it, a role that is limited to a
  // prefix allows no command, query or watch.
  [[nodiscard]] virtual KeyFinder key_finder() const noexcept { return {}; }

  // A digest of the whole state, in constant time. Equal states have equal digests, in whatever order they were built.
  // Members compare their digests from time to time, to detect corruption and results that are not deterministic. 0:
  // there is no digest, and members compare only the results of commands.
  [[nodiscard]] virtual std::uint64_t state_digest() const { return 0; }

  // True: the functions run off the loop of the host, one at a time, so heartbeats and votes never wait for them.
  // Return false only if every call takes microseconds. The functions then run on the loop, which saves two switches of
  // threads for each batch of commands and queries.
  [[nodiscard]] virtual bool may_block() const { return true; }
};

}  // namespace zraft::node
