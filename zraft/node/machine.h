// SPDX-License-Identifier: Apache-2.0
//
// Seam: the state machine as MachineRunner uses it. The implementation, session/session_machine.h, adds sessions to the
// user's state machine. The functions have the same contracts as those of StateMachine. Each of them may call user
// code, and may therefore throw.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "zraft/node/guarded.h"
#include "zraft/node/large_state.h"
#include "zraft/node/outcomes.h"
#include "zraft/node/state_machine.h"
#include "zraft/raft/record.h"

namespace zraft::node {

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

// An entry of a batch, as the `data` and the `command` of Machine::admit().
[[nodiscard]] inline std::pair<BytesView, BytesView> parts_of(const raft::Batch& batch, BytesView command) {
  return batch.head.empty() ? std::pair(command, BytesView()) : std::pair(BytesView(batch.head), command);
}

class Machine {
 public:
  virtual ~Machine() = default;
  // Applies a record with one committed entry of any type, and fills the empty `outcome`. `context`: see Command.
  // Errors: this member cannot continue.
  virtual Result<> apply_into(const raft::Record& record, void* context, Outcome& outcome) = 0;
  Result<Outcome> apply(const raft::Record& record) {
    Outcome outcome;
    if (const Result<> applied = apply_into(record, nullptr, outcome); !applied) return fail(applied);
    return outcome;
  }
  // The same within a job, unless the job must end before this entry.
  Result<> apply_entry(const raft::Record& entry, void* context, Outcomes& outcomes);
  // Applies the entries of a batch from Outcomes::next() on, until the batch or the job ends.
  virtual Result<> apply_batch(const raft::Record& record, Outcomes& outcomes);
  // The entry is `data`, followed by `command` (Node::propose).
  [[nodiscard]] virtual Result<> admit(raft::EntryType type, BytesView data, BytesView command) const = 0;
  // Counts the entries up to the first one that admit() refuses. The count is also right after an exception.
  virtual void admit_batch(raft::EntryType type, const raft::Batch& batch, std::size_t& admitted) const;
  [[nodiscard]] virtual Result<Queried> query(BytesView query) const = 0;
  virtual Result<SnapshotTask> snapshot() = 0;
  virtual Result<> restore(SnapshotReader& reader) = 0;
  // Ends a batch of entries, or a restore. `applied`: the last entry that the state contains. Errors: like apply().
  virtual Result<> commit(raft::Index /*applied*/) { return {}; }
  virtual void after_job() noexcept {}  // on the worker, whatever the job has called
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
  [[nodiscard]] virtual bool outlives_deadline(raft::EntryType /*type*/, BytesView /*data*/,
                                               BytesView /*command*/) const {
    return false;
  }

  [[nodiscard]] virtual Sessions sessions(ClusterTime now) const = 0;
};

// Calls a function after whose error or exception the machine cannot continue. The call may advance `index`.
template <class Call>
auto call_or_stop(const raft::Index& index, Call call) -> decltype(call()) {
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
