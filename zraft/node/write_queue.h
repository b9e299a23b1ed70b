// SPDX-License-Identifier: Apache-2.0
//
// The writes of clients on their way into the log of a leader. An entry in the log is applied even if nobody waits for
// it any more, and delays all later reads and writes. So the log gets only as many unapplied entries as the state
// machine applies in `unapplied_time_max`, and only as many bytes as disks and links need (byte_window.h). Further
// writes wait here, where they can still be refused, and where their callers take turns (base/fair_queue.h).
//
// The limit for unapplied entries (the allowance) follows the speed of the last batch. It falls at once, but rises only
// with the number of applied commands, because a few quick commands say little about the next thousand. A fast machine
// never reaches the limit. Large writes also pause here while they arrive faster than a snapshot saves them. Entries
// that do not come through this queue, such as keep-alives, do not count.
//
// Everything runs on the loop. No callback runs before the function that received it returns.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "zraft/base/fair_queue.h"
#include "zraft/base/queue.h"
#include "zraft/node/allowance.h"
#include "zraft/node/byte_window.h"
#include "zraft/node/node.h"
#include "zraft/node/round_trip.h"

namespace zraft::node {

constexpr Duration unapplied_time_max = Duration::milliseconds(250);

class WriteQueue {
 public:
  static constexpr std::size_t allowance_first = 32;

  // `memory` limits the waiting writes of all groups; null means no limit. Requires: the arguments outlive this object.
  WriteQueue(Loop& loop, Node& node, const Allowance* memory = nullptr) : loop_(loop), node_(node), memory_(memory) {}
  ~WriteQueue();  // refuses the writes that wait
  WriteQueue(const WriteQueue&) = delete;
  WriteQueue& operator=(const WriteQueue&) = delete;
  WriteQueue(WriteQueue&&) = delete;
  WriteQueue& operator=(WriteQueue&&) = delete;

  // Like Node::propose() and propose_all(), but the write may wait here. `flow` identifies the caller; callers take
  // turns. A waiting write gets `busy` as soon as it cannot meet its deadline, unless Machine::outlives_deadline()
  // holds for it. If too many writes wait, the newest write of the caller with the longest backlog gets `busy`.
  void propose(const Flow& flow, raft::EntryType type, Bytes data, Instant deadline, Done done, Piece command = {},
               Binding binding = {});
  void propose_all(const Flow& flow, raft::EntryType type, raft::Batch batch, Instant deadline, Done done);
  // The values of Flow::kind, which says what Flow::caller identifies: a session, a connection (`link`), or a caller
  // inside this process (`handle`). `barrier` is used only by the flow `after_all`.
  enum Kind : std::uint8_t { session, link, handle, barrier };
  // A write of this flow enters the log after all writes that are already waiting. A full queue does not refuse it.
  static constexpr Flow after_all{.kind = barrier};

  // Call when the state machine has applied a batch of `commands` commands in the time `took`. May be called inside a
  // callback of the node.
  void on_applied(std::size_t commands, Duration took);

  [[nodiscard]] bool is_empty() const { return waiting_.empty(); }

 private:
  class Parts;
  struct Waiting {
    Flow flow;
    raft::EntryType type = raft::EntryType::command;
    Bytes data = {};
    Instant deadline = {};
    Done done = nullptr;  // the caller's callback; if the entries are proposed in parts, it moves to `parts`
    Piece command = {};
    Binding binding = {};
    // The next three fields are for propose_all(), whose entries may enter the log in several parts.
    raft::Batch batch = {};  // the entries that still wait
    std::shared_ptr<Parts> parts = nullptr;
    std::size_t proposed = 0;
    std::size_t bytes = data.size() + command.bytes.size() + batch.bytes();
    // True if the write must be applied even after its deadline (Machine::outlives_deadline). It is determined only
    // once the write is late.
    bool outlives_deadline = false;
  };

  // Entries that follow each other in the log.
  struct Run {
    raft::Index after;
    raft::Index last;
  };

  [[nodiscard]] std::size_t unapplied() const { return std::min(in_runs_, node_.unapplied()); }
  [[nodiscard]] std::size_t room_for(std::size_t bytes) const;  // how many entries may enter the log now
  [[nodiscard]] bool fits(std::size_t bytes) const { return window_.has_room_for(bytes, node_.unapplied_bytes()); }
  [[nodiscard]] bool is_overfull() const;
  [[nodiscard]] Instant earliest_answer() const;
  [[nodiscard]] bool is_too_late(Waiting& write, Instant earliest) const;
  void note_next_entries(std::size_t count, std::size_t bytes);
  void forget_applied();
  void keep(Waiting write);
  // Returns the time that the state machine needs for one command, converted to bytes, because `waiting_` measures the
  // cost of a write in bytes.
  [[nodiscard]] std::uint64_t command_cost() const;
  void enqueue(Waiting write);
  void refuse_excess();
  void count_memory();
  void refuse(Waiting write, const char* why);
  void release();
  // Proposes up to `count_max` entries of the write to the node. Returns false if some of its entries still wait.
  [[nodiscard]] bool pass_on(Waiting& write, std::size_t count_max);
  void arm();
  void sweep();

  Loop& loop_;
  Node& node_;
  const Allowance* const memory_;
  std::unique_ptr<Allowance::Charge> charge_;  // counts the waiting writes against `memory_`; null while none waits
  ByteWindow window_;
  RoundTrip round_trip_{loop_, node_};
  std::size_t allowance_ = allowance_first;  // how many entries from this queue may be in the log and not yet applied
  Duration cost_;                            // the state machine's time per command in the last batch
  Duration lasting_cost_;                    // the lower `cost_` of the last two batches
  Queue<Run> runs_;                          // the index ranges of the unapplied entries that came from this queue
  std::size_t in_runs_ = 0;
  FairQueue<Waiting> waiting_;
  // The lowest command_cost() with which a write was queued since `waiting_` was last empty.
  std::uint64_t lowest_command_cost_ = 0;
  bool is_release_posted_ = false;
  TimerId timer_;
  Lifetime lifetime_;
};

}  // namespace zraft::node
