// SPDX-License-Identifier: Apache-2.0
//
// Seam: the state machine as MachineRunner uses it. The implementation, session/session_machine.h, adds sessions to the
// user's state machine. The functions have the same contracts as those of StateMachine. Each of them may call user
// code, and may therefore throw.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "zraft/node/guarded.h"
#include "zraft/node/large_state.h"
#include "zraft/node/settled.h"
#include "zraft/node/state_machine.h"
#include "zraft/raft/record.h"

namespace zraft::node {

struct OpenSession {
  SessionId session;
  Duration timeout;
};

// The result of applying one entry.
struct Outcome {
  Bytes result;  // for the client that proposed the entry
  // If the code is not ok, the entry had no effect at any member, and the client gets this error.
  Error refusal = {};
  std::vector<Change> changes = {};  // for watches
  SessionId ended = {};              // the session that this entry has ended; 0: none
  // Set at some entries: a digest of the state of this member. Members compare it at the same entry to detect
  // differences.
  std::optional<std::uint64_t> digest = {};
  OpenSession opened = {};  // the session that this entry has begun; its id is 0 if there is none
  raft::Index repeats = {};  // the earlier entry that has applied the same write, if it is known
  LongChanges long_changes = nullptr;  // if it is set, `changes` is empty
  Cause cause = Cause::none;           // of the refusal
};

// A session that seems to have expired. `seen` is the time of its last activity. The entry that ends the session
// contains this time, and has no effect if the session was active after it (P76).
struct Overdue {
  SessionId session;
  ClusterTime seen;
};
constexpr std::size_t sessions_shown = 100;  // in the status of a leader

struct Sessions {
  std::vector<Overdue> overdue;
  std::optional<ClusterTime> next;  // when another session may expire; empty: there is no other
  std::size_t open = 0;
  std::vector<OpenSession> first;  // those that may expire first, at most sessions_shown
  bool has_silent = false;         // some were not heard since a change of the leader
};

class Machine {
 public:
  virtual ~Machine() = default;
  // Applies a committed entry of any type, and fills the empty `outcome`. `context`: see Command. Errors: this member
  // cannot continue.
  virtual Result<> apply_into(const raft::Record& record, void* context, Outcome& outcome) = 0;
  Result<Outcome> apply(const raft::Record& record) {
    Outcome outcome;
    if (const Result<> applied = apply_into(record, nullptr, outcome); !applied) return fail(applied);
    return outcome;
  }
  // The entry is `data`, followed by `command` (Node::propose).
  [[nodiscard]] virtual Result<> admit(raft::EntryType type, BytesView data, BytesView command) const = 0;
  [[nodiscard]] virtual Result<Queried> query(BytesView query) const = 0;
  virtual Result<SnapshotTask> snapshot() = 0;
  virtual Result<> restore(SnapshotReader& reader) = 0;
  // Ends a batch of entries, or a restore. `applied`: the last entry that the state contains. Errors: like apply().
  virtual Result<> commit(raft::Index /*applied*/) { return {}; }
  // True if sync() makes the state durable. The log is then dropped without a snapshot.
  [[nodiscard]] virtual bool can_sync() const { return false; }
  virtual Result<> sync() { return {}; }  // errors: like apply()
  // The size of its own files after the last sync or restore. Thread-safe.
  [[nodiscard]] virtual std::uint64_t disk_bytes() const { return 0; }
  [[nodiscard]] virtual bool may_block() const = 0;
  // See large_state.h.
  [[nodiscard]] virtual LargeState* large_state() { return nullptr; }
  [[nodiscard]] virtual bool is_long(const raft::Record& /*record*/) const { return false; }
  // Thread-safe like admit(), and with the same arguments.
  [[nodiscard]] virtual bool adds_data(raft::EntryType /*type*/, BytesView /*data*/, BytesView /*command*/) const {
    return false;
  }
  // The same. True if the entry must be applied even after its caller has given up, because it ends a session or keeps
  // something else from expiring.
  [[nodiscard]] virtual bool is_vital(raft::EntryType /*type*/, BytesView /*data*/, BytesView /*command*/) const {
    return false;
  }

  [[nodiscard]] virtual Sessions sessions(ClusterTime now) const = 0;
};

// Calls a function after whose error or exception the machine cannot continue.
template <class Call>
auto vital(raft::Index index, Call call) -> decltype(call()) {
  bool has_returned = false;
  auto result = guarded([&] {
    auto returned = call();
    has_returned = true;
    return returned;
  });
  if (result) return result;
  const std::string why = "at index " + std::to_string(index.value) + " " + result.error().text;
  return has_returned ? fail(result.error().code, why) : fail(Code::stopped, why + "; fix it, then restart the node");
}

// Restores the machine from a snapshot that ends at `last`. Does not throw.
[[nodiscard]] inline Result<> restore_machine(Machine& machine, SnapshotReader& reader, raft::Index last) {
  const Result<> restored = guarded([&] { return machine.restore(reader); });
  return restored ? guarded([&] { return machine.commit(last); }) : restored;
}

}  // namespace zraft::node
